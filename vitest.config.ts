/**
 * Which tests run when, and how. A file's suffix is its kind, and the scripts in package.json choose by `--mode`:
 *
 * - `.test.ts`, mode `quick`: virtual time, and quick tests on loopback. This is `npm test`.
 * - `.long.test.ts`, mode `long`: the same, in files that need more than about half a second of CPU, or wait for long.
 *   The mode includes the quick tests, so that each worker loads and compiles the library only once for both.
 * - `.sim.test.ts`, mode `sim`: saved regressions, large simulations and short fixed ranges of random seeds.
 * - `.system.test.ts`, mode `system`: processes, browsers, upgrades and manifests.
 *
 * The files in `test/search/` take too long for every run, so only `.ci/search` runs them. Its mode `search` finds every
 * file. So does `npx vitest run <file>`, which runs the sources instead of the build.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { LongFilesFirst } from "./test/support/long-files-first.ts";

const all = readdirSync("test", { recursive: true, encoding: "utf8" })
  .filter((name) => name.endsWith(".test.ts"))
  .map((name) => `test/${name.replaceAll("\\", "/")}`);

const kindOf = (path: string): string => /\.(long|sim|system)\.test\.ts$/.exec(path)?.[1] ?? "quick";
const ofKind = (kind: string): string[] =>
  all.filter((path) => kindOf(path) === kind && !path.startsWith("test/search/"));
const filesByMode: Record<string, string[]> = {
  quick: ofKind("quick"),
  long: [...ofKind("quick"), ...ofKind("long")],
  sim: ofKind("sim"),
  system: ofKind("system"),
  search: all,
};

/**
 * How many files run at once, chosen for two cores. Simulations only compute. Long tests often wait for sockets. Quick
 * tests wait less, and every further worker would compile the same code again. System tests wait too, but each starts
 * several processes, whose peers declare each other dead if they get too little CPU.
 */
const workersByMode: Record<string, number> = { quick: 3, long: 5, sim: 2, system: 3 };

/** Whether the pattern occurs in a test file, or in a helper that it imports from test/. */
function uses(path: string, pattern: RegExp): boolean {
  const paths = new Set([path]);
  for (const one of paths) {
    const text = readFileSync(one, "utf8");
    if (pattern.test(text)) return true;
    for (const [, name] of text.matchAll(/ from "(\.[^"]*\.ts)"/g)) {
      const helper = posix.join(posix.dirname(one), name!);
      if (helper.startsWith("test/") && existsSync(helper)) paths.add(helper);
    }
  }
  return false;
}

/** Whether a test mocks modules, which works only on the sources. */
const replacesModules = (path: string) => uses(path, /\bvi\.(?:mock|resetModules)\(/);

/**
 * Whether a test changes process-wide state, or expects a warning that is emitted once per process. Faking the clock
 * counts: the peers' clock never goes back, so it would stay ahead in later tests.
 */
const needsOwnProcess = (path: string) =>
  uses(
    path,
    /\bvi\.(?:stub|useFakeTimers|setSystemTime|spyOn\((?:process|Date|performance))|process\.on(?:ce)?\("warning"/,
  );

export default defineConfig(({ mode }) => {
  const left = new Set(filesByMode[mode] ?? all);
  /** Each file belongs to the first project that takes it. */
  const take = (wanted: (path: string) => boolean) => [...left].filter((path) => wanted(path) && left.delete(path));

  // Network settings in the developer's environment must not reach the tests or their child processes.
  const ofNetwork = [
    "DATA_DIR",
    "SEEDS",
    "PEERS",
    "LISTEN",
    "ADVERTISE",
    "SERVICE",
    "STABLE_NAME",
    "ZONE",
    "SECRET",
  ].map((name) => [`HEARSAY_${name}`, ""]);
  const timeoutMs = mode === "quick" || mode === "long" ? 150_000 : 900_000;
  const common = {
    // Tests start hundreds of processes. With extra certificates, each would take a tenth of a second to read them.
    env: {
      ...Object.fromEntries(ofNetwork),
      NODE_EXTRA_CA_CERTS: "",
    },
    setupFiles: [
      "test/support/own-network.ts",
      "test/support/warnings-to-console.ts",
      "test/support/equal-bytes.ts",
      "test/support/property-settings.ts",
    ],
    // This timeout only ends hangs. The waits in test/support/patience.ts expire earlier, and report what they waited
    // for.
    testTimeout: timeoutMs,
    hookTimeout: timeoutMs,
    // A failure on another machine leaves only its message, so that must show the values.
    chaiConfig: { truncateThreshold: 600 },
    expect: { poll: { timeout: 60_000 } },
    // Simulations create a lot of short-lived garbage, and the workers leave no core free for the collector's threads.
    execArgv: ["--min-semi-space-size=32", "--max-semi-space-size=64", "--single-threaded-gc"],
    maxWorkers: workersByMode[mode] ?? 2,
  };
  // Node.js loads the build directly. The sources run slower, because Vitest turns each use of an import into a call.
  const built = mode in filesByMode && {
    alias: [{ find: /^(?:\.\.\/)+src\/(.*)\.ts$/, replacement: fileURLToPath(new URL("dist/$1.js", import.meta.url)) }],
    server: { deps: { external: [/\/dist\//] } },
  };

  const projects = [
    { ...common, name: "mocking", include: take(replacesModules) },
    {
      ...common,
      ...built,
      name: "isolated",
      include: take((path) => kindOf(path) === "system" || needsOwnProcess(path)),
    },
    // These files share workers, and so reuse loaded modules and compiled code.
    { ...common, ...built, name: "shared", include: [...left], isolate: false },
  ];
  return {
    test: {
      ...(mode in filesByMode && { reporters: ["./test/support/brief-reporter.ts"] }),
      sequence: { sequencer: LongFilesFirst },
      projects: projects.filter(({ include }) => include.length > 0).map((test) => ({ test })),
    },
  };
});
