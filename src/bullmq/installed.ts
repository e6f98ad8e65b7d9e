/**
 * Finds the copies of BullMQ that this process has loaded or could load. A bundled application may have none on disk.
 */
import { join, resolve } from "node:path";

/** A package of BullMQ on disk. */
export interface InstalledCopy {
  readonly version: string;
  load(): unknown;
}

/** Matches a module that all classes of every BullMQ version load, and captures the directory of its package. */
const baseModule = /^(.+)[/\\]dist[/\\](?:cjs|esm)[/\\]classes[/\\]queue-base\.js$/;

/** Gets `createRequire` at run time, because bundlers rewrite an import of it, or warn that they can't. */
function requireFrom(file: string): NodeJS.Require {
  return process.getBuiltinModule("node:module").createRequire(file);
}

/** Returns undefined for any error. A missing package or permission only means that the version is unknown. */
function attempt<Value>(find: () => Value): Value | undefined {
  try {
    return find();
  } catch {
    return undefined;
  }
}

function copyFrom(file: string): InstalledCopy {
  const require = requireFrom(file);
  return { version: require("bullmq/package.json").version, load: () => require("bullmq") };
}

/**
 * The copy that the main script would import. Under a process manager, the main script is the manager's own, so the
 * fallback is the copy that the working directory resolves to.
 */
export function applicationCopy(): InstalledCopy | undefined {
  return (
    // Resolving the script follows links, such as those in `node_modules/.bin`.
    attempt(() => copyFrom(requireFrom(resolve("index.js")).resolve(process.argv[1]!))) ??
    attempt(() => copyFrom(resolve("index.js")))
  );
}

/** The versions of the copies that this process has loaded. */
export function loadedVersions(): string[] {
  const find = (): string[] => {
    const require = requireFrom(resolve("index.js"));
    return Object.keys(require.cache).flatMap((file) => {
      const folder = baseModule.exec(file)?.[1];
      const manifest = folder === undefined ? undefined : require(join(folder, "package.json"));
      return manifest?.name === "bullmq" ? [manifest.version] : [];
    });
  };
  return attempt(find) ?? [];
}
