/** One process is stopped during a stream. The tests and bench/recovery.ts share this scene. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Report, Streamed } from "../actor.ts";
import { type ActorBuild, Actors, type Kind, type Played } from "../actors.ts";
import { lackingOf, started, untilAll } from "../played.ts";

const payloadBytes = 256;
/** Messages that every peer retains. The memory of the running peers is steady when they have that many. */
const retained = 10_000;

/** The size of the network, its load, and the lengths of the phases. */
export interface StopScene {
  readonly peers: number;
  readonly rate: number;
  /** The load rises through these shares of the rate first, each for `warmUpStepMs`. */
  readonly warmUpShares: readonly number[];
  readonly warmUpStepMs: number;
  readonly beforeMs: number;
  readonly stopMs: number;
  /** How much longer the peer stays stopped after memory was measured. */
  readonly settleMs: number;
  /** How long new messages still arrive while the resumed peer catches up. */
  readonly afterMs: number;
}

/** What the peers saw. */
export interface StopOutcome {
  /** Failed publishes by code: of the warm-up, and of the stream. */
  readonly failed: readonly Streamed["failed"][];
  readonly before: PhaseOfAll;
  readonly during: PhaseOfAll;
  /** From resuming until the peer had every message, or a gap for it. */
  readonly caughtUpMs: number;
  readonly resumed: Report;
  readonly running: readonly Report[];
}

/** The scene of the tests. */
export const shortStop: StopScene = {
  peers: 5,
  rate: 400,
  warmUpShares: [0.5],
  warmUpStepMs: 500,
  beforeMs: 2_000,
  stopMs: 5_000,
  settleMs: 0,
  afterMs: 0,
};

/** The scene of the benchmark. It saturates two cores, so even its losses depend on the host. */
export function longStop(kind: Kind): StopScene {
  // Two idle cores deliver about 160,000 messages a second to separate processes, and a single process can use only one
  // core. Set `HEARSAY_RATE` to suit another machine.
  const rate = Number(process.env.HEARSAY_RATE ?? (kind === "as processes" ? 5_000 : 2_500));
  // On a few cores, 32 new processes spend most of a minute on JIT compilation. After 40 s, it still takes a sixth of
  // their time.
  const warmUpShares = [0.05, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7];
  // The others keep evicted batches in case the peer resumes soon. Memory is measured at the end of the stop, which
  // outlasts that: up to 10 s of announcements, 10 s in which the eviction buffer fills, and 15 s until it is empty.
  const stopMs = 35_000;
  // Measuring memory stalls all peers of a process at once. The publisher then counts as overloaded for up to 8 s, and
  // holds its last batch back for seconds. That must not count as the resumed peer's time to catch up.
  const settleMs = 10_000;
  return { peers: 32, rate, warmUpShares, warmUpStepMs: 6_000, beforeMs: 10_000, stopMs, settleMs, afterMs: 1_000 };
}

/** Rejects if a peer never gets a message, nor a gap for it. */
export async function playStoppedPeer(kind: Kind, scene: StopScene, build?: ActorBuild): Promise<StopOutcome> {
  const options = { peer: { config: { history: { retainedPerOriginMax: retained } } } };
  const awake = await started(new Actors(kind, build), scene.peers - 1, options);
  const source = awake[0]!;
  // SIGSTOP stops a whole process, so this peer has its own process in both layouts.
  const stopped = await new Actors("as processes", build).start([source.address], options);
  await stopped.join();
  const warm = await warmed(source, scene);
  // Measuring takes longer on a busy machine, so the stream runs until both phases are over.
  const streaming = source.stream({ rate: scene.rate, forMs: Number.MAX_SAFE_INTEGER, payloadBytes });
  await sleep(1_000);
  const before = await phaseOf(kind, awake, scene.beforeMs);
  stopped.signal("SIGSTOP");
  const during = await phaseOf(kind, awake, scene.stopMs);
  await sleep(scene.settleMs);
  stopped.signal("SIGCONT");
  const resumedAt = performance.now();
  await sleep(scene.afterMs);
  await source.endStream();
  const { published, failed } = await streaming;
  const due = new Map([[source.id, warm.published + published]]);
  const hasAll = (report: Report) => lackingOf(report, due) <= toldOf(report);
  const [resumed] = (await untilAll([stopped], hasAll, "the resumed peer has it all, or is told")) as [Report];
  const caughtUpMs = performance.now() - resumedAt;
  const running = await untilAll(awake, hasAll, "the others have it");
  return { failed: [warm.failed, failed], before, during, caughtUpMs, resumed, running };
}

/** The number of messages that `gap` events have reported as lost. */
export function toldOf({ gaps }: Report): number {
  return sumOf(gaps.map(({ count }) => count));
}

async function warmed(source: Played, { rate, warmUpShares, warmUpStepMs }: StopScene): Promise<Streamed> {
  let published = 0;
  for (const share of warmUpShares) {
    const streamed = await source.stream({ rate: rate * share, forMs: warmUpStepMs, payloadBytes });
    published += streamed.published;
    if (Object.keys(streamed.failed).length > 0) return { published, failed: streamed.failed };
  }
  return { published, failed: {} };
}

/** What the running peers saw in one phase. */
export interface PhaseOfAll {
  /** Messages a second, to one peer. */
  readonly rate: number;
  /** The median of the peers' median latencies. */
  readonly medianMs: number;
  readonly p99Ms: number;
  /** The resident memory of all processes at the end of the phase. */
  readonly rssBytes: number;
  /** Their memory in use after garbage collection. The size of the heap would mostly reflect the collector. */
  readonly usedBytes: number;
  /** Percent of one core, all processes together. */
  readonly cpuPercent: number;
}

/** Measures these peers for `ms` milliseconds. */
async function phaseOf(kind: Kind, played: readonly Played[], ms: number): Promise<PhaseOfAll> {
  const begun = await Promise.all(played.map((one) => one.report()));
  await Promise.all(played.map((one) => one.beginPhase()));
  await sleep(ms);
  const [reports, phases] = await Promise.all([
    Promise.all(played.map((one) => one.report())),
    Promise.all(played.map((one) => one.phase())),
  ]);
  // If all processes collect garbage at once, no reader acknowledges in time, and the repairs that follow would count
  // in the next phase. So they are measured one at a time.
  let usedBytes = 0;
  for (const one of kind === "as processes" ? played : played.slice(0, 1)) usedBytes += await one.usedBytes();
  const cpuMs = reports.map((report, index) => (report.cpuMs - begun[index]!.cpuMs) / phases[index]!.ms);
  const processes = kind === "as processes" ? 1 : played.length;
  return {
    rate: medianOf(phases.map((phase) => (1000 * phase.heard) / phase.ms)),
    medianMs: medianOf(phases.map((phase) => phase.medianMs ?? Number.POSITIVE_INFINITY)),
    p99Ms: medianOf(phases.map((phase) => phase.p99Ms ?? Number.POSITIVE_INFINITY)),
    rssBytes: sumOf(reports.map(({ rssBytes }) => rssBytes)) / processes,
    usedBytes,
    cpuPercent: Math.round((100 * sumOf(cpuMs)) / processes),
  };
}

function medianOf(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[Math.floor(values.length / 2)]!;
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}
