/**
 * Compares systems on a machine whose speed varies: all stay running, and take short turns under the same load.
 *
 * The order of the turns alternates and rotates, also during the warm-up, and within a round all systems get the same
 * load. Figures are medians across rounds, except that a p99 is taken over the samples of all rounds. A ratio is the
 * median of the per-round ratios, with its quartiles. If these enclose 1, the run shows no clear difference.
 *
 * - Latency runs from the call to each subscriber other than the publisher, or to the response. At full speed, every
 *   61st message is timed.
 * - CPU, write system calls and resident memory come from `/proc`, and include the broker. Counting stops 50 ms after a
 *   turn, or once late messages have arrived, so raise `--seconds` to include work that is deferred for longer. At full
 *   speed, writes include four progress reports per subscriber and window, so do not compare them with a small
 *   `--window`.
 * - Missing deliveries have not arrived 10 s after their turn. They are summed over all rounds and the warm-up. The run
 *   fails if the current checkout misses or repeats a delivery, or rejects a call.
 */

import { join } from "node:path";
import { sum } from "../statistics.ts";
import { hasRequests, type Systems, select, withBaseline, withoutStackTraces } from "../systems/catalog.ts";
import { availableOf } from "../systems/install.ts";
import { prepare } from "../systems/setup.ts";
import { delayedNetwork } from "./delay/namespaces.ts";
import { Group } from "./group.ts";
import { type AssignedRole, atRate, topologyOf } from "./loads.ts";
import type { Measured } from "./measured.ts";
import { loopback, type Network } from "./network.ts";
import { Player } from "./player.ts";
import { orderOf, rounded } from "./rounds.ts";
import { type Played, type Row, rowsOf } from "./rows.ts";
import { BenchError, inWorkspace } from "./workspace.ts";

/** Traffic, and how long it runs. */
export interface Load {
  readonly name: string;
  readonly roles: readonly AssignedRole[];
  readonly turnMs: number;
  readonly warmUpMs: number;
  /** Multiplies the rates in the warm-up, so that V8 optimizes as in a service that has run for minutes. */
  readonly warmUpSpeed?: number;
}

/** Systems that run at the same time. */
export interface Comparison {
  readonly systems: Systems;
  readonly load: Load;
  /** Runs each process in a network namespace, with this one-way delay to all others. */
  readonly delayMs?: number | undefined;
}

/** The flags that all benchmarks of the harness have. */
export interface HarnessOptions {
  readonly rounds: number;
  /** False leaves out the systems that need `bench/rivals`. */
  readonly rivals: boolean;
  /** The folder of another build. */
  readonly baseline?: string;
  /** The workers' Node.js binary. */
  readonly node: string;
  /** The random seed of the first round. Later rounds count up from it. */
  readonly randomSeed: number;
  /** The folder for CPU profiles. */
  readonly profile?: string;
  readonly progress: (line: string) => void;
}

interface Context extends HarnessOptions {
  readonly folder: string;
  readonly signal: AbortSignal;
}

interface Running {
  readonly systems: Systems;
  readonly players: readonly Player[];
  readonly network: Network;
}

/** One system under one load, with its results so far. */
interface Entry {
  readonly name: string;
  readonly player: Player;
  readonly warmUps: Measured[];
  readonly turns: Measured[];
}

const worker = new URL("./worker.mjs", import.meta.url);
const warmUpTurnMs = 1_000;

/**
 * Runs one comparison after the other.
 *
 * @throws BenchError if there is nothing to measure, a process fails, or a signal stops the run
 */
export function runHarness(comparisons: readonly Comparison[], options: HarnessOptions): Promise<Row[]> {
  return inWorkspace(async (folder, signal) => {
    const rows: Row[] = [];
    for (const comparison of comparisons) rows.push(...(await compare(comparison, { ...options, folder, signal })));
    if (rows.length === 0) throw new BenchError("none of the chosen systems can run the chosen loads");
    return rows;
  });
}

async function compare(comparison: Comparison, context: Context): Promise<Row[]> {
  const { load, delayMs } = comparison;
  const { folder, node, profile, progress } = context;
  const { roles } = load;
  const topology = topologyOf(roles);
  const systems = systemsOf(comparison, context);
  const network = delayMs === undefined ? loopback : await delayedNetwork(roles.length, delayMs);
  const signal = AbortSignal.any([context.signal, network.failure]);
  const players: Player[] = [];
  try {
    for (const [name, system] of Object.entries(systems)) {
      progress(`${load.name}, ${roles.length} peers: starting ${name}`);
      const setup = await prepare(system, folder, progress, network.broker.ip);
      const profileDir = profile && join(profile, `${load.name}-${roles.length}-${topology.payloadBytes}-${name}`);
      const group = new Group({ name, setup, topology, network, worker, node, profileDir, signal });
      players.push(new Player(group, progress));
      await group.start();
    }
    return await play(load, { systems, players, network }, context);
  } finally {
    for (const { group } of players) await group.end();
    network.close();
  }
}

function systemsOf({ systems, load }: Comparison, { rivals, baseline, progress }: Context): Systems {
  const capable = select(systems, (_name, system) => !isRequest(load) || hasRequests(system));
  const available = availableOf(capable, rivals, progress);
  const tuned = isAtFullSpeed(load) ? withoutStackTraces(available) : available;
  return baseline === undefined ? tuned : withBaseline(tuned, baseline);
}

function isAtFullSpeed({ roles }: Load): boolean {
  return roles.some(({ pace }) => pace === "awaited" || pace === "full");
}

function isRequest({ roles }: Load): boolean {
  return roles.some(({ calls }) => calls !== undefined);
}

async function play(load: Load, { systems, players, network }: Running, context: Context): Promise<Row[]> {
  const { rounds, randomSeed, progress } = context;
  const entries = players.map((player): Entry => ({ name: player.group.plan.name, player, warmUps: [], turns: [] }));
  await warmUp(entries, load, progress);

  // The delay during the warm-up does not count.
  network.takeDelayMs();
  for (let round = 0; round < rounds; round++) {
    progress(`${load.name}: round ${round + 1} of ${rounds}`);
    for (const { player, turns } of orderOf(entries, round)) {
      turns.push(await player.turn(load.roles, load.turnMs, randomSeed + round));
    }
  }
  const delayMs = rounded(network.takeDelayMs() ?? Number.NaN);

  const peers = load.roles.length;
  const played = new Map<string, Played>();
  for (const { name, player, warmUps, turns } of entries) {
    const heapKiB = rounded(sum(await player.group.orderAll<number>("heapGrowth")) / peers / 1_024);
    played.set(name, { node: await player.group.order<string>(0, "version"), heapKiB, warmUps, turns });
  }
  const bytes = topologyOf(load.roles).payloadBytes;
  return rowsOf({ load: load.name, peers, bytes, isRequest: isRequest(load), delayMs }, systems, played);
}

/** The warm-up takes turns too. Otherwise the first system would be idle, and cool down, while the others warm up. */
async function warmUp(entries: readonly Entry[], load: Load, progress: Context["progress"]): Promise<void> {
  const { warmUpMs, warmUpSpeed = 1, roles } = load;
  const rounds = Math.ceil(warmUpMs / warmUpTurnMs);
  for (let round = 0; round < rounds; round++) {
    progress(`${load.name}: warm-up ${round + 1} of ${rounds}`);
    for (const { player, warmUps } of entries) {
      warmUps.push(await player.turn(atRate(roles, warmUpSpeed), warmUpTurnMs, -1 - round));
    }
  }
}
