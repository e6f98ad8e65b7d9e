/**
 * Which tests run when, and how. The scripts in package.json choose by `--mode`:
 *
 * - `fast`: the protocol, the API and the formats, without large networks. They run the sources, and need no build.
 * - `main`: all but the slow ones. This is `npm test`.
 * - `slow`: the rest.
 * - `gate`: the slow ones that protect the most. `.ci/run` runs `main` and these.
 * - `long`: all that read `HEARSAY_LONG`, with many more random seeds. `.ci/full` runs `main`, `slow` and these.
 *
 * A file's suffix chooses its tier:
 *
 * - `.test.ts`: `main`, and also `fast` in the folders that are listed below.
 * - `.heavy.test.ts`: `main` but not `fast`, because it computes for seconds.
 * - `.slow.test.ts`: `slow`. Large simulations, fuzzing, many processes, real timeouts, browsers or other runtimes.
 * - `.patient.test.ts`: `slow`, after the tests that compute. It has real deadlines, and needs a free CPU to meet them.
 * - `.alone.test.ts`: `slow`, with nothing else running, because it fills the machine.
 *
 * `npx vitest run <file>` has no such mode. It finds every test, and runs the sources.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";

const all = readdirSync("test", { recursive: true, encoding: "utf8" })
  .filter((name) => name.endsWith(".test.ts"))
  .map((name) => `test/${name.replaceAll("\\", "/")}`);

/** The test files whose paths in test/ begin with one of these texts. */
function under(...beginnings: string[]): string[] {
  return all.filter((path) => beginnings.some((beginning) => path.startsWith(`test/${beginning}`)));
}

const withSuffix = (suffix: string) => all.filter((path) => path.endsWith(`.${suffix}.test.ts`));
const patient = withSuffix("patient");
const alone = withSuffix("alone");
/** With `HEARSAY_LONG` these run 20 to 32 busy peers, which fill the machine. */
const aloneIfLong = under("net/guarantees/", "net/twenty-peers").filter((path) => patient.includes(path));
const slow = [...patient, ...alone, ...withSuffix("slow")];
const heavy = withSuffix("heavy");

const main = all.filter((path) => !slow.includes(path));
const fast = under("api/", "classic/", "core/", "seed/", "sim/", "web/", "wire/").filter(
  (path) => main.includes(path) && !heavy.includes(path),
);
const gate = under(
  // Programs, files and peers of earlier releases, and the original programs.
  "released/files",
  "types/types",
  "environments/upgrade",
  "environments/retired-releases",
  "queue/older-replicas",
  "interop/",
  // Accepted jobs and messages, and running handlers.
  "queue/replication",
  "bullmq/processes",
  "data-directory/processes",
  "core/fanout/backpressure",
  "api/shutdown/",
  "adapters/suite-shutdown",
  // What users install and see.
  "environments/installed",
  "web/queues-page",
).filter((path) => slow.includes(path));
const long = all.filter((path) => uses(path, /\bHEARSAY_LONG\b/));
const filesByMode: Record<string, string[]> = { fast, main, slow, gate, long };

/** Whether a test file has this pattern, or a helper in test/ that it imports. */
function uses(path: string, pattern: RegExp): boolean {
  const paths = new Set([path]);
  for (const one of paths) {
    const text = readFileSync(one, "utf8");
    if (pattern.test(text)) return true;
    for (const [, name] of text.matchAll(/ from "(\.[^"]*)\.js"/g)) {
      const helper = posix.join(posix.dirname(one), `${name}.ts`);
      if (helper.startsWith("test/") && existsSync(helper)) paths.add(helper);
    }
  }
  return false;
}

/** Whether a test replaces modules. That needs the sources. */
const replacesModules = (path: string) => uses(path, /\bvi\.(?:mock|resetModules)\(/);

/**
 * Whether a test changes its process, or expects a warning that a process gives only once. A false clock is such a
 * change: the peers' clock never goes back, so it stays ahead by each step.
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
  const isLong = mode === "long";
  const isAlone = (path: string) => alone.includes(path) || (isLong && aloneIfLong.includes(path));

  // What a developer's shell says of a network must not reach the tests, nor the programs that they start.
  const ofNetwork = ["DATA_DIR", "SEEDS", "PEERS", "LISTEN", "ADVERTISE", "SECRET"].map((name) => [
    `HEARSAY_${name}`,
    "",
  ]);
  const common = {
    // Tests start hundreds of processes. With extra certificates, each would take a tenth of a second to read them.
    env: {
      ...Object.fromEntries(ofNetwork),
      NODE_EXTRA_CA_CERTS: "",
      ...(isLong && { HEARSAY_LONG: "1" }),
      ...(mode === "gate" && { HEARSAY_GATE: "1" }),
    },
    setupFiles: [
      "test/support/own-network.ts",
      "test/support/unknown-options.ts",
      "test/support/equal-bytes.ts",
      "test/support/property-seed.ts",
    ],
    // Limits only end what hangs: a test that waits (see test/support/patience.ts) says for what, before its own time is over.
    testTimeout: isLong ? 900_000 : 150_000,
    hookTimeout: 150_000,
    // A failure on another machine leaves only its message, so that must show the values.
    chaiConfig: { truncateThreshold: 600 },
    expect: { poll: { timeout: 60_000 } },
    // Simulations make much short-lived garbage, and the workers leave no processor free for the collector's threads.
    execArgv: ["--min-semi-space-size=32", "--max-semi-space-size=64", "--single-threaded-gc"],
    // More than processors: many tests wait for processes of their own.
    maxWorkers: mode === "fast" ? 2 : 5,
    sequence: { groupOrder: 1 },
  };
  // Node.js loads the files that were just built. From the sources, Vitest turns each use of an import into a call.
  const built = ["main", "slow", "gate", "long"].includes(mode) && {
    alias: [{ find: /^(?:\.\.\/)+src\//, replacement: fileURLToPath(new URL("dist/", import.meta.url)) }],
    server: { deps: { external: [/\/dist\//] } },
  };
  const last = { maxWorkers: 3, sequence: { groupOrder: 2 } };
  const afterAll = { maxWorkers: 1, sequence: { groupOrder: 3 } };

  const projects = [
    { ...common, name: "mocking", include: take(replacesModules) },
    {
      ...common,
      ...built,
      ...last,
      name: "patient",
      include: take((path) => patient.includes(path) && !isAlone(path)),
    },
    { ...common, ...built, ...afterAll, name: "alone", include: take(isAlone) },
    { ...common, ...built, name: "isolated", include: take(needsOwnProcess) },
    // A worker runs one of these after the other, and keeps its imports and its compiled code.
    { ...common, ...built, name: "shared", include: [...left], isolate: false },
  ];
  return { test: { projects: projects.filter(({ include }) => include.length > 0).map((test) => ({ test })) } };
});
