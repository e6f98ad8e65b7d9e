/** Keeps the queue's internal entry from making its importers load all that it lists. */
import type { Plugin } from "rolldown";

/**
 * A bundler runs each module that a file re-exports, in case it has side effects. Declaring the file free of them lets
 * each import go straight to the module that defines it.
 */
export function skipQueueEntry(): Plugin {
  return {
    name: "skip-queue-entry",
    transform: {
      filter: { id: /[/\\]durable[/\\]queue[/\\]internal\.ts$/ },
      handler: (code) => ({ code, moduleSideEffects: false }),
    },
  };
}
