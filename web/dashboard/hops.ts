/** Passes hops on to the graph. They are not kept in signals, because there may be thousands a second. */
import type { StreamEvent } from "../../src/operate/http/schemas.ts";

/** One hop of a message. */
export type HopEvent = Extract<StreamEvent, { type: "hop" }>;

const watchers = new Set<(hop: HopEvent) => void>();

/** Calls `watcher` with every new hop. Returns a function that unsubscribes. */
export function onHop(watcher: (hop: HopEvent) => void): () => void {
  watchers.add(watcher);
  return () => watchers.delete(watcher);
}

/** Passes a hop on to all watchers. */
export function emitHop(hop: HopEvent): void {
  for (const watcher of watchers) watcher(hop);
}
