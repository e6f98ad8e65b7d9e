/**
 * Loads the queue code for a peer with a data directory. The peer must serve the directory's queue files even if its
 * application opens no queue.
 */
import { queueStorage } from "../api/data-directory.js";

/**
 * Imports the queue code by a computed path, which hides the import from bundlers. They would otherwise add the queues
 * to every program, or refuse to write a single file. So a bundle has the queue code only if the application imports
 * it, and a process without that code leaves the queue files to the directory's other processes.
 */
export async function loadQueues(): Promise<void> {
  if (queueStorage.start !== undefined) return;
  const path = ["..", "queue", "hearsay-storage.js"].join("/");
  await import(/* webpackIgnore: true */ /* @vite-ignore */ path).catch(() => {});
}
