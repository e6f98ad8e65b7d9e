/**
 * Measures what one peer costs as its network grows, beside HashiCorp's memberlist.
 *
 * A fleet is one process in its own network namespace. Its peers use real sockets on loopback, encryption and default
 * settings. CPU time, bytes and heap are those of the process, divided by the peers that run at the end of the phase. So
 * they leave out the runtime itself, and the peers share compiled code and the cache of public keys.
 *
 * - `start`: all peers join at once.
 * - `idle`: nothing happens, after a pause in which upkeep slows down.
 * - `publish`: the peers take turns to publish 200 bytes, and all subscribe. memberlist has no such call.
 * - `restart`: some peers leave gracefully, one at a time, and a new one joins for each.
 * - `partition`: the halves of the fleet are cut off from each other. The time counts from the repair. The cut is
 *   made inside the process, so no connection waits for TCP's retransmission timer afterwards.
 * - `kill`: a third of the peers end without a word.
 *
 * Hearsay also publishes during the last three phases, and every message must reach every peer that still runs.
 *
 * One core can't run hundreds of peers in real time while they all start. So Hearsay's clock is stepped by default: see
 * `scale/stepped-clock.ts`. Its times are then those of a fleet that never lacks CPU. memberlist has the real clock, so
 * it needs an otherwise idle host. Where its own timers would overload that host, they are all stretched by one factor,
 * and its times are divided by that factor.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";
import { sourceIn } from "../tools/build/layers.ts";
import { killWithParent } from "./harness/watchdog.ts";
import { BenchError, inWorkspace, workerEnvironment } from "./harness/workspace.ts";
import type { FleetPlan } from "./scale/phases.ts";
import { rowOf, type ScaleRow, type ScaleSystem } from "./scale/rows.ts";

/** Options of the benchmark. */
export interface ScaleOptions extends Omit<FleetPlan, "peers"> {
  readonly peers: readonly number[];
  readonly systems: readonly ScaleSystem[];
  /** The clock of Hearsay's fleets. */
  readonly clock: "real" | "stepped";
  /** The largest fleet of memberlist that keeps its own timers. Those of larger ones are stretched in proportion. */
  readonly realTimePeers: number;
  /** The checkout that runs as `baseline`. */
  readonly baseline?: string | undefined;
  progress(line: string): void;
}

const root = fileURLToPath(new URL("..", import.meta.url));
/** Where Debian installs the sources of Go libraries. */
const goPath = "/usr/share/gocode";

/** Runs each system at each size. */
export function benchScale(options: ScaleOptions): Promise<ScaleRow[]> {
  const { peers: sizes, systems, clock: ownClock, realTimePeers, baseline, progress, ...script } = options;
  if (spawnSync("unshare", ["--net", "ip", "link"]).status !== 0)
    throw new BenchError("this benchmark needs root and iproute2, to give each fleet a network namespace");
  if (script.restarts + 3 > Math.min(...sizes))
    throw new BenchError("--restarts must leave three peers of the smallest fleet running");
  return inWorkspace(async (folder, signal) => {
    const commands = new Map<ScaleSystem, string[]>();
    for (const system of systems) {
      const checkout = system === "baseline" ? resolve(baseline!) : root;
      commands.set(
        system,
        system === "memberlist" ? buildMemberlist(folder) : await bundle(checkout, join(folder, system)),
      );
    }
    const rows: ScaleRow[] = [];
    for (const peers of sizes) {
      for (const [system, command] of commands) {
        const slowdown = Math.ceil(peers / realTimePeers);
        const isRival = system === "memberlist";
        const clock: ScaleRow["clock"] = !isRival ? ownClock : slowdown === 1 ? "real" : `slowed ${slowdown}×`;
        const argument = isRival ? String(slowdown) : clock;
        const plan: FleetPlan = { ...script, peers };
        for await (const line of linesOf([...command, JSON.stringify(plan), argument], signal)) {
          rows.push(rowOf({ system, peers, clock }, JSON.parse(line)));
          progress(`${peers} ${system}: ${line}`);
        }
      }
    }
    return rows;
  });
}

/** Bundles the fleet with the sources of a checkout, because it needs more than the public API. @returns its command */
async function bundle(checkout: string, folder: string): Promise<string[]> {
  if (!existsSync(join(checkout, "src"))) throw new BenchError(`${checkout} is not a checkout: it has no folder src`);
  mkdirSync(folder);
  copyFileSync(join(checkout, "package.json"), join(folder, "package.json"));
  const resolveId = (name: string, importer = ""): string | undefined =>
    relative(root, importer).startsWith("bench/") ? sourceIn(checkout, name) : undefined;
  await build({
    input: join(root, "bench/scale/hearsay.ts"),
    platform: "node",
    checks: { pluginTimings: false },
    plugins: [{ name: "checkout", resolveId }],
    output: { dir: join(folder, "lib") },
  });
  return [process.execPath, "--expose-gc", "--max-old-space-size=8192", join(folder, "lib/hearsay.js")];
}

/** @returns the command of memberlist's fleet */
function buildMemberlist(folder: string): string[] {
  const program = join(folder, "memberlist");
  const { status, stderr, error } = spawnSync("go", ["build", "-o", program, join(root, "bench/scale/memberlist.go")], {
    env: { ...process.env, GO111MODULE: "off", GOPATH: goPath, CGO_ENABLED: "0" },
    encoding: "utf8",
  });
  if (status === 0) return [program];
  const packages = "golang-go and golang-github-hashicorp-memberlist-dev";
  throw new BenchError(`memberlist needs Debian's ${packages}, or pass --no-rivals: ${error?.message ?? stderr}`);
}

/** Runs a fleet in a new network namespace, and yields what it prints. */
async function* linesOf(command: readonly string[], signal: AbortSignal): AsyncIterable<string> {
  signal.throwIfAborted();
  const script = 'ip link set lo up && ulimit -n "$(ulimit -Hn)" && exec "$@"';
  const child = spawn("unshare", ["--net", "sh", "-c", script, "fleet", ...command], {
    stdio: ["ignore", "pipe", "inherit"],
    env: workerEnvironment(),
  });
  killWithParent(child);
  const stop = (): boolean => child.kill("SIGKILL");
  signal.addEventListener("abort", stop);
  const exited = once(child, "exit");
  yield* createInterface({ input: child.stdout });
  const [code, killedBy] = await exited;
  signal.removeEventListener("abort", stop);
  signal.throwIfAborted();
  if (code !== 0) throw new BenchError(`a fleet has ended with ${code ?? killedBy}`);
}
