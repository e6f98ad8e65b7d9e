/** Loads the queues for a peer with a data directory, whose files must be served although the application has not opened them. */
import { queueStorage } from "../api/data-directory.js";

/**
 * A bundler that saw this import would add the queues to every program, or refuse to write a single file. So a bundle
 * has them only if it imports them itself, and a process without them leaves the directory to the others.
 */
export async function loadQueues(): Promise<void> {
  if (queueStorage.start !== undefined) return;
  const path = ["..", "queue", "hearsay-storage.js"].join("/");
  await import(/* webpackIgnore: true */ /* @vite-ignore */ path).catch(() => {});
}
