/**
 * Which tests run when, and how. The scripts in package.json choose by `--mode`:
 *
 * - `fast`: the protocol, the API and the formats, without large networks. They run the sources, and need no build.
 * - `main`: all but the slow ones. This is `npm test`.
 * - `slow`: the rest. `.ci/run` runs both.
 * - `long`: all, with many more random seeds.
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

/** Many peers, or many enemies, in real time. They mostly wait, and must not run beside tests that compute. */
const patient = [
  ...under("net/hostile.", "net/hostile-bounds", "net/promises-", "net/twenty-peers", "net/nat.", "bullmq/processes"),
  // Their programs have time limits, and need the processor to keep them.
  ...under("environments/upgrade", "environments/installed"),
];

/** Real processes that fill the machine. Nothing runs beside them. */
const alone = under("net/fleet.");

const slow = [
  ...patient,
  ...alone,
  // Many processes that wait for the timers of the classic protocol.
  ...under("interop/", "net/signals"),
  // Other runtimes, machines of their own, and the installed package.
  ...under("environments/", "deploy/image", "net/namespaces", "declarations"),
  // Every adapter beside its rival on Redis, and with other versions of its library.
  ...under("adapters/suite", "adapters/versions", "bullmq/differential", "queue/older-replicas"),
  // A browser.
  ...under("web/dashboard", "web/incident-page", "web/large-network", "web/playground", "web/story", "web/topics-page"),
  ...under("bullmq/integrations", "web/queues-page", "web/demo-page"),
  // Experiments, long simulations and planted bugs.
  ...under("lab/experiments", "lab/fleet-promises", "lab/run", "lab/stalls", "released/experiment"),
  ...under("sim/scenario-faults", "sim/swarm", "tools/fingerprint", "checker/"),
  // Large simulated networks, models and fuzzing.
  ...under("classic/bridge", "classic/overlay", "classic/slow-seed"),
  ...under("core/bootstrap", "core/directory.", "core/directory-", "core/directory/partitions"),
  ...under("core/fleet-joins", "core/overlay", "core/reconcile", "core/reused-address", "core/straight/overload"),
  ...under("sim/checker/queues", "sim/listed-peers"),
  ...under("sim/checker/checks", "sim/full-uplink", "sim/maps/first-copy", "sim/maps/model", "sim/max-pause"),
  ...under("sim/requests-model", "sim/scenario-", "sim/shared-maps", "sim/slow-drain", "sim/undialable"),
  ...under("sim/topics/gossip", "sim/topics/promises", "wire/classic.fuzz", "wire/native.fuzz"),
  ...under("classic/seed", "core/directory/forged-records", "core/hostile-neighbor", "core/straight/retained"),
  ...under("core/straight/uplink", "core/topics/subscription-filter", "sim/answers", "sim/calls/lost-cancels"),
  ...under("sim/calls/messages", "sim/maps/presence", "sim/requests.", "sim/scenario.", "sim/session-model"),
  ...under("queue/replication", "sim/slow-links", "sim/busy-receivers", "sim/narrow-bystanders", "web/chronicle"),
  // Dozens of processes each. The programs of the README run in `main`.
  ...under(
    "cli/doctor.",
    "cli/doctor-queues",
    "cli/http",
    "cli/life",
    "cli/native",
    "cli/output",
    "cli/peers",
    "cli/sim",
    "cli/spacetime",
  ),
  ...under("cli/queue", "examples", "pages", "redis/command-line", "redis/sidecars"),
  ...under(
    "cli/up",
    "deploy/pages",
    "deploy/workloads",
    "net/security/token-file",
    "redis/same-bytes",
    "runtime/duplicate-identity",
  ),
  // Real timeouts, or many megabytes.
  ...under("cli/network-faults", "net/bad-neighbor", "net/liveness", "net/security/links", "released/files"),
  ...under("api/awaited-loops", "redis/census", "redis/guards", "redis/network"),
  // The compiler, the bundler and the benchmarks.
  ...under("types/", "http/bundled", "bench/"),
];

/** Large or many simulated networks. Each of these files computes for seconds. */
const computing = [
  ...under("api/slices", "core/broadcast.", "core/crash-loops", "core/peer.", "core/registration"),
  ...under("core/straight/unretained", "sim/absence", "sim/burst", "sim/caught-up", "sim/checker/", "sim/faults"),
  ...under("sim/calls/handlers", "sim/calls/promises", "sim/calls/work-model", "sim/test-network"),
];

const main = all.filter((path) => !slow.includes(path));
const fast = under("api/", "classic/", "core/", "seed/", "sim/", "web/", "wire/").filter(
  (path) => main.includes(path) && !computing.includes(path),
);
const filesByMode: Record<string, string[]> = { fast, main, slow };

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

  // What a developer's shell says of a network must not reach the tests, nor the programs that they start.
  const ofNetwork = ["SEEDS", "PEERS", "LISTEN", "ADVERTISE", "SECRET"].map((name) => [`HEARSAY_${name}`, ""]);
  const common = {
    // Tests start hundreds of processes. With extra certificates, each would take a tenth of a second to read them.
    env: { ...Object.fromEntries(ofNetwork), NODE_EXTRA_CA_CERTS: "", ...(isLong && { HEARSAY_LONG: "1" }) },
    setupFiles: ["test/own-network.ts"],
    // Limits only end what hangs: a test that waits (see test/patience.ts) says for what, before its own time is over.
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
  const built = ["main", "slow", "long"].includes(mode) && {
    alias: [{ find: /^(?:\.\.\/)+src\//, replacement: fileURLToPath(new URL("dist/", import.meta.url)) }],
    server: { deps: { external: [/\/dist\//] } },
  };
  const last = { maxWorkers: 3, sequence: { groupOrder: 2 } };
  const afterAll = { maxWorkers: 1, sequence: { groupOrder: 3 } };

  const projects = [
    { ...common, name: "mocking", include: take(replacesModules) },
    { ...common, ...built, ...last, name: "patient", include: take((path) => patient.includes(path)) },
    { ...common, ...built, ...afterAll, name: "alone", include: take((path) => alone.includes(path)) },
    { ...common, ...built, name: "isolated", include: take(needsOwnProcess) },
    // A worker runs one of these after the other, and keeps its imports and its compiled code.
    { ...common, ...built, name: "shared", include: [...left], isolate: false },
  ];
  return { test: { projects: projects.filter(({ include }) => include.length > 0).map((test) => ({ test })) } };
});
