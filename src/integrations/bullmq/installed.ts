/**
 * Finds the copies of BullMQ that this process has loaded or could load. A bundled application may have none on disk.
 */
import { join, resolve } from "node:path";
import type * as bullmq from "bullmq";

/** A package of BullMQ on disk. */
export interface InstalledCopy {
  readonly version: string;
  load(): unknown;
}

/** A package of BullMQ that this process has loaded. */
export interface LoadedCopy {
  readonly version: string;
  readonly folder: string;
  /** Undefined if only some of its modules are loaded, as in a sandboxed processor. */
  readonly exports: Partial<typeof bullmq> | undefined;
}

/** Matches a module that all classes of every BullMQ version load, and captures the directory of its package. */
const baseModule = /^(.+)[/\\]dist[/\\](?:cjs|esm)[/\\]classes[/\\]queue-base\.js$/;

/** Gets `createRequire` at run time, because bundlers rewrite an import of it, or warn that they can't. */
function requireFrom(file: string): NodeJS.Require {
  return process.getBuiltinModule("node:module").createRequire(file);
}

/** Returns undefined for any error. A missing package or permission only means that the answer is unknown. */
export function attempt<Value>(find: () => Value): Value | undefined {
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

/** The file that the process was started with, behind links such as those in `node_modules/.bin`. */
export function mainScript(): string | undefined {
  return attempt(() => requireFrom(resolve("index.js")).resolve(process.argv[1]!));
}

/**
 * The copy that the main script would import. Under a process manager, the main script is the manager's own, so the
 * fallback is the copy that the working directory resolves to.
 */
export function applicationCopy(): InstalledCopy | undefined {
  return attempt(() => copyFrom(mainScript()!)) ?? attempt(() => copyFrom(resolve("index.js")));
}

/** The CommonJS modules that this process has loaded. Node.js has no such list of ES modules. */
export function loadedFiles(): string[] {
  return attempt(() => Object.keys(requireFrom(resolve("index.js")).cache)) ?? [];
}

/** The copies that this process has loaded from disk. */
export function loadedCopies(): LoadedCopy[] {
  return loadedFiles().flatMap((file) => attempt(() => copyWith(file)) ?? []);
}

function copyWith(file: string): LoadedCopy | undefined {
  const folder = baseModule.exec(file)?.[1];
  if (folder === undefined) return undefined;
  const require = requireFrom(file);
  const { name, version } = require(join(folder, "package.json"));
  return name === "bullmq"
    ? { version, folder, exports: require.cache[join(file, "../../index.js")]?.exports }
    : undefined;
}

/** The versions of {@link loadedCopies}. */
export function loadedVersions(): string[] {
  return loadedCopies().map(({ version }) => version);
}
