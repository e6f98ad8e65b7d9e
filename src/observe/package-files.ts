/**
 * Finds the files that come with Hearsay, such as the playground.
 *
 * In an application's bundle, `import.meta.url` is that of the bundle, and the folders next to it are the
 * application's. They must be neither served nor run.
 */
import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { version } from "./version.js";

/**
 * The path of a file or folder of this package. Undefined if it does not exist, or if this code runs outside of its
 * package.
 *
 * @param path - relative to this module, which is two folders deep: in `src/observe`, `dist/observe`, or a folder of `lib`
 * @param exists - asked before a file is read. Deno may prompt at a terminal for the default
 */
export function packageFile(path: string, exists: (path: string) => boolean = existsSync): string | undefined {
  try {
    const manifestFile = fileURLToPath(new URL("../../package.json", import.meta.url));
    if (!exists(manifestFile)) return undefined;
    const manifest = JSON.parse(readFileSync(manifestFile, "utf8")) as Record<string, unknown>;
    if (manifest.name !== "hearsay" || manifest.version !== version) return undefined;
    const file = fileURLToPath(new URL(path, import.meta.url));
    return exists(file) ? file : undefined;
  } catch {
    // A bundle may have no manifest above it, and one in CommonJS has no `import.meta.url`.
    return undefined;
  }
}
