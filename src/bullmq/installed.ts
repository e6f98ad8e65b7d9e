/** Finds the copies of BullMQ around this process. In an application's bundle there may be none to find. */
import { join, resolve } from "node:path";

/** A package of BullMQ on disk. */
export interface InstalledCopy {
  readonly version: string;
  load(): unknown;
}

/** A module that every version has, and that each of its classes needs. */
const baseModule = /^(.+)[/\\]dist[/\\](?:cjs|esm)[/\\]classes[/\\]queue-base\.js$/;

/** Bundlers rewrite an imported `createRequire`, or warn that they can't. */
function requireFrom(file: string): NodeJS.Require {
  return process.getBuiltinModule("node:module").createRequire(file);
}

/** Whatever fails, from a missing package to a missing permission, only means that nothing is known. */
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
 * The copy that the main script would import. A process manager has its own script in that place, so the working
 * directory comes next.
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
