/**
 * Loads the code of queues and stores, which `import "hearsay"` does not include. A peer must serve the files of its data
 * directory even if its application opens no queue, and its elections may need a store.
 */
import { keyStores } from "./api/data-directory.ts";

/**
 * Imports that code by a computed path, which hides the import from bundlers. They would otherwise add it to every
 * program, or refuse to write a single file. So a bundle has that code only if the application imports it, and a process
 * without it leaves the files to the directory's other processes. The path holds from this file and from a chunk of `lib`,
 * where the build changes its extension.
 */
export async function loadStorage(): Promise<void> {
  if (keyStores.open !== undefined) return;
  const path = ["..", "durable", "keys", "hearsay-storage.ts"].join("/");
  await import(/* webpackIgnore: true */ /* @vite-ignore */ path).catch(() => {
    keyStores.isMissing = true;
  });
}
