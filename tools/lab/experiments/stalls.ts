/**
 * Lifeguard's experiment (Dadgar, Phillips, Currey, *Lifeguard: local health awareness for more accurate failure
 * detection*, DSN-W 2018). Some of 128 peers stall together, again and again, for D milliseconds, with I milliseconds
 * between stalls. It counts how often a healthy peer is declared dead. Plain SWIM runs with the same schedule.
 *
 * In the paper, only sends and receives stall (`blocked`). Timers still fire, so suspicions expire, and their results
 * go out after the stall. A Node.js process stalls as a whole (`frozen`): its timers are late, and come first
 * afterwards.
 */
import { joinAddress } from "../../../src/protocol/core/model/address.ts";
import { type Random, sample, seededRandom } from "../../../src/protocol/core/random.ts";
import { VirtualNetwork } from "../../../src/sim/network.ts";
import type { VirtualProcess } from "../../../src/sim/process.ts";
import type { Progress, Values } from "./broadcast.ts";
import { Opinions } from "./opinions.ts";
import { SwimCore, type SwimMessage } from "./swim.ts";
import { ExperimentWorld } from "./world.ts";

/** How a process stalls. */
export type StallKind = "blocked" | "frozen";

/** A cell of the grid. */
export interface Stall {
  readonly kind: StallKind;
  readonly concurrent: number;
  readonly durationMs: number;
  readonly intervalMs: number;
}

/** How often a healthy peer was declared dead. */
export interface FalseDeaths {
  /** By any peer. The paper calls this FP. */
  readonly anywhere: number;
  /** By healthy peers. The paper calls this FP−. */
  readonly healthy: number;
}

const peersOfPaper = 128;
/** New cycles start within two minutes, as in the paper. */
const stallsMs = 120_000;
/** Time for the last suspicions to end. */
const restMs = 30_000;

/** The paper's grid, or a representative part of it. */
export function gridOf(kind: StallKind, isFull: boolean): Stall[] {
  const concurrents = isFull ? [1, 4, 8, 12, 16, 20, 24, 28, 32] : [4, 32];
  const durations = isFull ? [128, 512, 2_048, 8_192, 16_384, 32_768] : [128, 2_048, 16_384, 32_768];
  const intervals = isFull ? [1, 4, 16, 64, 256, 1_024, 4_096, 16_384] : [1, 64, 16_384];
  return concurrents.flatMap((concurrent) =>
    durations.flatMap((durationMs) => intervals.map((intervalMs) => ({ kind, concurrent, durationMs, intervalMs }))),
  );
}

/** Runs all cells of the grid, with our peers and with SWIM. */
export function stallsRun(randomSeed: number, kind: StallKind, isFull: boolean, progress: Progress): Values {
  const ours = new Total();
  const swim = new Total();
  const waiting = new Total();
  const cells = gridOf(kind, isFull);
  for (const [index, cell] of cells.entries()) {
    const one = oursUnder(randomSeed + index, cell);
    const other = swimUnder(randomSeed + index, cell, false);
    ours.add(one);
    swim.add(other);
    if (kind === "blocked") waiting.add(swimUnder(randomSeed + index, cell, true));
    const { concurrent, durationMs, intervalMs } = cell;
    progress(
      `${index + 1}/${cells.length}: ${concurrent} for ${durationMs} ms every ${intervalMs} ms: ${textOf(one)}; SWIM ${textOf(other)}`,
    );
  }
  return {
    [`stalls-${kind}-healthy`]: ours.healthy,
    [`stalls-${kind}-healthy-swim`]: swim.healthy,
    [`stalls-${kind}-anywhere`]: ours.anywhere,
    [`stalls-${kind}-anywhere-swim`]: swim.anywhere,
    ...(kind === "blocked" && {
      "false-deaths-of-swim": ours.healthy / swim.healthy,
      "stalls-blocked-healthy-swim-waiting": waiting.healthy,
      "stalls-blocked-anywhere-swim-waiting": waiting.anywhere,
    }),
  };
}

class Total implements FalseDeaths {
  anywhere = 0;
  healthy = 0;

  add({ anywhere, healthy }: FalseDeaths): void {
    this.anywhere += anywhere;
    this.healthy += healthy;
  }
}

function textOf({ anywhere, healthy }: FalseDeaths): string {
  return `${healthy} at the healthy, ${anywhere} in all`;
}

/** Counts how often our peers declare healthy peers dead. */
export function oursUnder(randomSeed: number, stall: Stall, peers = peersOfPaper): FalseDeaths {
  const opinions = new Opinions();
  const world = new ExperimentWorld(
    randomSeed,
    {},
    { told: (observer, event, at) => opinions.told(observer, event, at) },
  );
  world.grow(peers);
  opinions.forget();
  const stalled = sample(world.random, world.peers, stall.concurrent);
  stallTogether(
    world.network,
    stalled.map(({ process }) => process),
    stall,
  );
  const observers = new Set(stalled.map(({ index }) => index));
  const subjects = new Set(stalled.map(({ process }) => process.core.self.contact.id));
  const total = new Total();
  for (const { observer, subject, status } of opinions.verdicts) {
    if (status !== "dead" || subjects.has(subject)) continue;
    total.add({ anywhere: 1, healthy: observers.has(observer) ? 0 : 1 });
  }
  return total;
}

/**
 * Counts the same for SWIM.
 *
 * @param waits - whether a loop that sends while sends are blocked waits until they are possible, like the threads of
 * memberlist. Otherwise, the loops continue, and only their messages wait
 */
export function swimUnder(randomSeed: number, stall: Stall, waits: boolean, peers = peersOfPaper): FalseDeaths {
  const random = seededRandom(randomSeed);
  const network = new VirtualNetwork<SwimMessage>({ randomSeed });
  const addresses = Array.from({ length: peers }, (_, index) => joinAddress(`10.0.0.${index}`, 6000)!);
  const stalled = new Set(
    sample(
      random,
      addresses.map((_, index) => index),
      stall.concurrent,
    ),
  );
  const total = new Total();
  const processes = addresses.map((address, self) => {
    const post = (to: number, message: SwimMessage) => network.post(address, addresses[to]!, message);
    const died = (subject: number) => {
      if (!stalled.has(subject)) total.add({ anywhere: 1, healthy: stalled.has(self) ? 0 : 1 });
    };
    const isBlocked = () => waits && network.isBlocked(address);
    const make = (_: unknown, own: Random) => new SwimCore(self, peers, own, post, died, isBlocked);
    return network.start(address, make);
  });
  for (const process of processes) process.call((core, now) => core.start(now));
  network.run(20_000);
  stallTogether(
    network,
    [...stalled].map((index) => processes[index]!),
    stall,
  );
  return total;
}

function stallTogether(
  network: { run(forMs: number): void; readonly now: number },
  stalled: readonly Pick<VirtualProcess<unknown>, "block" | "unblock" | "freeze" | "thaw">[],
  { kind, durationMs, intervalMs }: Stall,
): void {
  const end = network.now + stallsMs;
  while (network.now < end) {
    for (const process of stalled) kind === "blocked" ? process.block() : process.freeze();
    network.run(durationMs);
    for (const process of stalled) kind === "blocked" ? process.unblock() : process.thaw();
    network.run(intervalMs);
  }
  network.run(restMs);
}
