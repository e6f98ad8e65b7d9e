/**
 * Loads the queue code for a peer with a data directory. The peer must serve the directory's queue files even if its
 * application opens no queue.
 */
import { queueStorage } from "../api/data-directory.js";
import { warnOnce } from "../net/platform/process-warning.js";

/**
 * Imports the queue code by a computed path, which hides the import from bundlers. They would otherwise add the queues
 * to every program, or refuse to write a single file. So a bundle has the queue code only if the application imports
 * it, and a process without that code leaves the queue files to the directory's other processes.
 */
export async function loadQueues(): Promise<void> {
  if (queueStorage.start !== undefined) return;
  const path = ["..", "queue", "hearsay-storage.js"].join("/");
  await import(/* webpackIgnore: true */ /* @vite-ignore */ path).catch(warnOfDependency);
}

/**
 * Warns only if the import has failed because of `croner`, which means a broken installation. Other failures are
 * expected, because a bundle lacks the queue code on purpose.
 */
function warnOfDependency({ message, resource }: Error & { readonly resource?: string }): void {
  if (!/\bcroner\b/.test(`${message} ${resource}`)) return;
  warnOnce(
    "this process can't store the queues of its data directory, because the package croner can't be loaded: install Hearsay's dependencies, and allow reading node_modules",
  );
}
