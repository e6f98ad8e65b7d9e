/**
 * Finds the files that come with Hearsay, such as the playground.
 *
 * In an application's bundle, `import.meta.url` is that of the bundle, and the folders next to it are the
 * application's. They must be neither served nor run.
 */
import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** Asked before a file is read. Deno may prompt at a terminal for `existsSync`. */
type Exists = (path: string) => boolean;

/** Whether this code runs inside of its package. */
function isInPackage(exists: Exists): boolean {
  try {
    const file = fileURLToPath(new URL("../../package.json", import.meta.url));
    if (!exists(file)) return false;
    const { exports } = JSON.parse(readFileSync(file, "utf8")) as { exports?: object };
    // A publisher chooses the name and the version, so an entry point tells our manifest from an application's.
    return "./bullmq/register" in Object(exports);
  } catch {
    // A bundle may have no manifest above it, and one in CommonJS has no `import.meta.url`.
    return false;
  }
}

/**
 * The path of a file or folder of this package. Undefined if it does not exist, or if this code runs outside of its
 * package.
 *
 * @param path - relative to this module, which is two folders deep: in `src/operate`, `dist/operate`, or a folder of `lib`
 */
export function packageFile(path: string, exists: Exists = existsSync): string | undefined {
  if (!isInPackage(exists)) return undefined;
  const file = fileURLToPath(new URL(path, import.meta.url));
  return exists(file) ? file : undefined;
}
