/** Loads the queues for a peer with a data directory, whose files must be served although the application has not opened them. */
import { queueStorage } from "../api/data-directory.js";
import { warnOnce } from "../net/platform/process-warning.js";

/**
 * A bundler that saw this import would add the queues to every program, or refuse to write a single file. So a bundle
 * has them only if it imports them itself, and a process without them leaves the directory to the others.
 */
export async function loadQueues(): Promise<void> {
  if (queueStorage.start !== undefined) return;
  const path = ["..", "queue", "hearsay-storage.js"].join("/");
  await import(/* webpackIgnore: true */ /* @vite-ignore */ path).catch(warnOfDependency);
}

/** A bundle lacks the queues on purpose, but a package that can't load their dependency is broken. */
function warnOfDependency({ message, resource }: Error & { readonly resource?: string }): void {
  if (!/\bcroner\b/.test(`${message} ${resource}`)) return;
  warnOnce(
    "this process can't store the queues of its data directory, because the package croner can't be loaded: install Hearsay's dependencies, and allow reading node_modules",
  );
}
