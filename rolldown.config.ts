import { existsSync, readFileSync } from "node:fs";
import { builtinModules } from "node:module";
import { dirname, resolve } from "node:path";
import type { BuildOptions } from "rolldown";
import { esmExternalRequirePlugin } from "rolldown/plugins";
import packageJson from "./package.json" with { type: "json" };
import { asciiOnly } from "./tools/build/ascii-only.ts";
import { declarations } from "./tools/build/declarations.ts";
import { embedDashboard } from "./tools/build/embed-dashboard.ts";
import { embedThread } from "./tools/build/embed-thread.ts";
import { importStorage, requireStorage } from "./tools/build/load-storage.ts";
import { isPackage, licenses, privateZod, withoutUnusedParts } from "./tools/build/packages.ts";
import { skipQueueEntry } from "./tools/build/skip-queue-entry.ts";

/** The paths of a module and of its transitive static imports, except type-only ones. */
function reach(entry: string, reached = new Set<string>()): ReadonlySet<string> {
  const path = resolve(entry);
  if (reached.has(path)) return reached;
  reached.add(path);
  const source = readFileSync(path, "utf8");
  for (const [, clause, from] of source.matchAll(/^(?:import|export)\s+([^;"]*?)(?:from\s+)?"(\.[^"]+)";/gms)) {
    if (!clause!.startsWith("type ")) reach(resolve(dirname(path), from!), reached);
  }
  return reached;
}

/** The modules that the CLI loads to print its help. */
const beginning = new Set([...reach("src/operate/cli/main.ts"), ...reach("src/operate/cli/run-command.ts")]);
const library = reach("src/index.ts");
/** Every entry checks the names of its options, so this small package joins the first chunk, and the adapters too. */
const isEditDistance = (id: string): boolean => /(?:^|[/\\])fastest-levenshtein(?:$|[/\\])/.test(id);
/** The library takes one function from this package, which tells a file's encoding from its byte order mark. */
const isDecoding = (id: string): boolean => /[/\\]@exodus[/\\]bytes[/\\]/.test(id);
/** The modules that scenarios load: the cores and the virtual network, which don't depend on Node.js. */
const simulator = reach("src/sim/index.ts");

const entries = {
  index: "src/index.ts",
  "sim/index": "src/sim/index.ts",
  "admin/index": "src/operate/admin/index.ts",
  "queue/index": "src/durable/queue/index.ts",
  "keys/index": "src/durable/keys/index.ts",
  "bullmq/index": "src/integrations/bullmq/index.ts",
  "bullmq/register/index": "src/integrations/bullmq/register/index.ts",
  "bullmq/test/index": "src/integrations/bullmq/test/index.ts",
  "redis/index": "src/integrations/redis/index.ts",
  "shards/index": "src/durable/shards/index.ts",
  // These adapters open stores, so they share the chunks of `hearsay/keys`.
  "adapters/express-rate-limit": "src/integrations/adapters/express-rate-limit.ts",
  "adapters/express-session": "src/integrations/adapters/express-session.ts",
  "adapters/keyv": "src/integrations/adapters/keyv.ts",
};
/** Each adapter is an entry point. The library that it adapts is not bundled, because its users have installed it. */
const adapters = Object.fromEntries(
  Object.keys(packageJson.exports).flatMap((name) => {
    const path = `src/integrations/adapters/${name.slice(2)}.ts`;
    return existsSync(path) && !Object.values(entries).includes(path) ? [[`adapters/${name.slice(2)}`, path]] : [];
  }),
);
/**
 * Every other library is bundled. The package must load where only its own folder can be read, and a dependency's next
 * release could stop Yarn from installing it, by asking for a newer Node.js.
 */
const installed = [/^(?:bullmq|express-session|keyv)(?:\/|$)/];
const common = {
  platform: "node",
  external: /^node:/,
  // On a busy machine, warnings about slow plugins mean nothing.
  checks: { pluginTimings: false },
  // The package's main file is CommonJS, for which every entry would load one more chunk, with the bundler's helpers.
  resolve: { alias: { "fastest-levenshtein": "fastest-levenshtein/esm/mod.js" } },
} as const;
const forAdapters = {
  ...common,
  external: (id: string) => isPackage(id) && !isEditDistance(id),
  input: { ...adapters, "otel/index": "src/integrations/otel/index.ts" },
} as const;
const entryNames = Object.keys({ ...entries, ...forAdapters.input });
const commonJs = {
  dir: "lib",
  format: "cjs",
  comments: true,
  minify: false,
  entryFileNames: "[name].cjs",
  chunkFileNames: "chunks/[name]-[hash].cjs",
} as const;

export default [
  // The package is bundled into a few files, because loading 150 small modules takes three times as long as running
  // their startup code. `dist` has the unbundled modules and their types, for benchmarks.
  {
    ...common,
    external: installed,
    // Otherwise an unused import of `node:module` stays among the bundler's helpers, and every entry loads them.
    // Every peer would also build the tables of encodings that it never uses.
    treeshake: { moduleSideEffects: (id, isExternal) => !isExternal && !isDecoding(id) },
    input: {
      ...entries,
      "cli/main": "src/operate/cli/main.ts",
      "durable/keys/hearsay-storage": "src/durable/keys/hearsay-storage.ts",
    },
    // Lets the bundler add exports to an entry file. A test checks that each entry exports the same names as its
    // source.
    preserveEntrySignatures: "allow-extension",
    plugins: [
      // Otherwise `require` comes from `import.meta.url`, which an application's bundle in CommonJS lacks.
      esmExternalRequirePlugin({ external: [/^node:/, ...builtinModules] }),
      embedDashboard(),
      embedThread(),
      importStorage(),
      skipQueueEntry(),
      withoutUnusedParts(),
      privateZod(),
      asciiOnly(library),
      licenses(),
    ],
    output: {
      dir: "lib",
      format: "esm",
      comments: true,
      minify: false,
      chunkFileNames: "chunks/[name]-[hash].js",
      // Each extra file adds a millisecond to startup, so the library stays in three chunks even though other entries
      // share parts of it. Only the third has socket and file code, and neither `hearsay/sim` nor the CLI's help loads
      // it.
      codeSplitting: {
        groups: [
          {
            name: "beginning",
            test: (id) => (library.has(id) && beginning.has(id)) || isEditDistance(id),
            includeDependenciesRecursively: false,
          },
          {
            name: "cores",
            test: (id) => library.has(id) && simulator.has(id),
            includeDependenciesRecursively: false,
          },
          {
            name: "library",
            test: (id) => library.has(id) || isDecoding(id),
            includeDependenciesRecursively: false,
          },
          // One chunk holds the flags of all commands. It excludes the entry, which awaits a command that may import
          // this chunk.
          {
            name: "commands",
            test: (id) => beginning.has(id) && !simulator.has(id) && id !== resolve("src/operate/cli/main.ts"),
            includeDependenciesRecursively: false,
          },
        ],
      },
    },
  },
  // CommonJS, for tools that can't load the ES modules: Jest, TypeScript's `node16` and old bundlers.
  {
    ...common,
    external: [/^node:/, ...installed],
    input: entries,
    plugins: [
      embedDashboard(),
      embedThread(),
      requireStorage(),
      skipQueueEntry(),
      withoutUnusedParts(),
      privateZod(),
      asciiOnly(library),
      declarations("dist", entryNames),
    ],
    output: {
      ...commonJs,
      // Without a group, the bundler's helpers land in the chunk of the admin endpoint, and every entry loads it.
      codeSplitting: { groups: [{ name: "packages", test: /[/\\]node_modules[/\\]/, entriesAware: true }] },
      chunkFileNames: ({ name }) => `chunks/${name.replace(/~.*/, "")}-[hash].cjs`,
    },
  },
  {
    ...forAdapters,
    output: { dir: "lib", format: "esm", comments: true, minify: false, chunkFileNames: "chunks/[name]-[hash].js" },
  },
  { ...forAdapters, plugins: [declarations("dist", entryNames)], output: commonJs },
] satisfies BuildOptions[];
