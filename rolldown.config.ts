import { existsSync, readFileSync } from "node:fs";
import { builtinModules } from "node:module";
import { dirname, resolve } from "node:path";
import type { BuildOptions } from "rolldown";
import { esmExternalRequirePlugin } from "rolldown/plugins";
import packageJson from "./package.json" with { type: "json" };
import { asciiOnly } from "./tools/build/ascii-only.js";
import { declarations } from "./tools/build/declarations.js";
import { embedDashboard } from "./tools/build/embed-dashboard.js";
import { isPackage, licenses, withoutUnusedParts } from "./tools/build/packages.js";
import { skipQueueEntry } from "./tools/build/skip-queue-entry.js";

/** All that one module needs at run time, itself included: what its imports lead to, but for those of types. */
function reach(entry: string, reached = new Set<string>()): ReadonlySet<string> {
  const path = resolve(entry);
  if (reached.has(path)) return reached;
  reached.add(path);
  const source = readFileSync(path, "utf8");
  for (const [, clause, from] of source.matchAll(/^(?:import|export)\s+([^;"]*?)(?:from\s+)?"(\.[^"]+)";/gms)) {
    if (!clause!.startsWith("type ")) reach(resolve(dirname(path), from!.replace(/\.js$/, ".ts")), reached);
  }
  return reached;
}

/** What the command line needs for its help. */
const beginning = reach("src/cli/main.ts");
const library = reach("src/index.ts");
/** What scenarios need: the cores and the virtual network, and nothing of Node.js. */
const simulator = reach("src/sim/index.ts");

const entries = {
  index: "src/index.ts",
  "sim/index": "src/sim/index.ts",
  "admin/index": "src/admin/index.ts",
  "queue/index": "src/queue/index.ts",
  "bullmq/index": "src/bullmq/index.ts",
  "bullmq/register/index": "src/bullmq/register/index.ts",
  "bullmq/test/index": "src/bullmq/test/index.ts",
  "redis/index": "src/redis/index.ts",
};
/** Each adapter is an entry; what it is for, its users have already. */
const adapters = Object.fromEntries(
  Object.keys(packageJson.exports).flatMap((name) => {
    const path = `src/adapters/${name.slice(2)}.ts`;
    return existsSync(path) ? [[`adapters/${name.slice(2)}`, path]] : [];
  }),
);
/** Users can't audit or update a bundled copy, so these packages and their subpaths are loaded from node_modules. */
const installed = [...Object.keys(packageJson.dependencies), "bullmq"].map((name) => new RegExp(`^${name}(?:/|$)`));
// On a busy machine, warnings about slow plugins mean nothing.
const common = { platform: "node", external: /^node:/, checks: { pluginTimings: false } } as const;
const forAdapters = {
  ...common,
  external: isPackage,
  input: { ...adapters, "otel/index": "src/otel/index.ts" },
} as const;
const commonJs = {
  dir: "lib",
  format: "cjs",
  comments: true,
  minify: false,
  entryFileNames: "[name].cjs",
  chunkFileNames: "chunks/[name]-[hash].cjs",
} as const;

export default [
  // What is installed is a few files: loading a hundred and fifty small ones took three times as long as all they do at the
  // start. `dist` has every module beside it, with its types, for benches.
  {
    ...common,
    external: installed,
    // Otherwise an unused import of `node:module` stays among the bundler's helpers, and every entry loads them.
    treeshake: { moduleSideEffects: "no-external" },
    input: { ...entries, "cli/main": "src/cli/main.ts", "queue/hearsay-storage": "src/queue/hearsay-storage.ts" },
    // Entries are files beside the chunks that hold their sources. A test sees to it that they export the same.
    preserveEntrySignatures: "allow-extension",
    plugins: [
      // Otherwise `require` comes from `import.meta.url`, which an application's bundle in CommonJS lacks.
      esmExternalRequirePlugin({ external: [/^node:/, ...builtinModules] }),
      embedDashboard(),
      skipQueueEntry(),
      withoutUnusedParts(),
      asciiOnly(library),
      licenses(),
    ],
    output: {
      dir: "lib",
      format: "esm",
      comments: true,
      minify: false,
      chunkFileNames: "chunks/[name]-[hash].js",
      // The library is three files, whoever else needs parts of it: each file more takes a millisecond at every start. Sockets
      // and files are in the last one alone, which neither `hearsay/sim` nor the command line's help loads.
      codeSplitting: {
        groups: [
          {
            name: "beginning",
            test: (id) => library.has(id) && beginning.has(id),
            includeDependenciesRecursively: false,
          },
          {
            name: "cores",
            test: (id) => library.has(id) && simulator.has(id),
            includeDependenciesRecursively: false,
          },
          { name: "library", test: (id) => library.has(id), includeDependenciesRecursively: false },
          // One file for the flags of all commands. Not the entry: it awaits a command, which may import this file.
          {
            name: "commands",
            test: (id) => beginning.has(id) && !simulator.has(id) && id !== resolve("src/cli/main.ts"),
            includeDependenciesRecursively: false,
          },
        ],
      },
    },
  },
  // For those who can't load the other one: Jest, TypeScript's `node16`, old bundlers.
  {
    ...common,
    external: [/^node:/, ...installed],
    input: entries,
    plugins: [embedDashboard(), skipQueueEntry(), withoutUnusedParts(), asciiOnly(library), declarations("dist")],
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
  { ...forAdapters, plugins: [declarations("dist")], output: commonJs },
] satisfies BuildOptions[];
