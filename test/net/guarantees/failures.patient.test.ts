import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import type { Report, Streamed } from "../actor.js";
import { Actors, type Kind, type Played } from "../actors.js";
import { lackingOf, started, untilAll } from "../played.js";

const isLong = Boolean(process.env.HEARSAY_LONG);
const payloadBytes = 256;

describe.each<Kind>(["in one process", "as processes"])("peers %s", (kind) => {
  const actors = new Actors(kind);
  const sleepers = new Actors("as processes");

  // Each in the way that shows more; the long tests do both in both ways.
  const peers = isLong ? 20 : 8;
  test.runIf(isLong || kind === "as processes")(
    `half of ${peers} peers are killed in the middle of a stream: the others miss nothing of it`,
    async () => {
      const rate = isLong ? 500 : 200;
      const played = await started(actors, peers);
      const [source, ...others] = played as [Played, ...Played[]];
      const streaming = source.stream({ rate, forMs: 4_000, payloadBytes });
      await sleep(2_000);
      await Promise.all(others.filter((_one, index) => index % 2 === 0).map((one) => one.kill()));
      const survivors = [source, ...others.filter((_one, index) => index % 2 === 1)];
      const { published, failed } = await streaming;
      expect({ published, failed }).toEqual({ published: 4 * rate, failed: {} });
      const due = new Map([[source.id, published]]);
      const reports = await untilAll(survivors, (report) => lackingOf(report, due) === 0, "all of it has come");
      for (const { faults, gaps } of reports) expect({ faults, gaps }).toEqual({ faults: [], gaps: [] });
      if (isLong) console.log(kind, "killed half of 20:", JSON.stringify(reports.map(({ phase }) => phase.p99Ms)));
    },
  );

  const scene = sleepScene(kind);
  test.runIf(isLong || kind === "in one process")(
    `one of ${scene.peers} peers reads nothing for ${scene.sleepMs} ms: the others do not feel it, and it gets all`,
    async () => {
      const { rate, sleepMs, phaseMs } = scene;
      const options = { peer: { config: { history: { retainedPerOriginMax: scene.retained } } } };
      const [source, ...others] = (await started(actors, scene.peers - 1, options)) as [Played, ...Played[]];
      // A process is put to sleep as a whole, so this one has its own in both ways.
      const sleeper = await sleepers.start([source.address], options);
      await sleeper.join();
      const awake = [source, ...others];
      const warm = await warmed(source, rate);
      // Measuring takes longer on a busy machine, so the stream runs until both phases are over.
      const streaming = source.stream({ rate, forMs: Number.MAX_SAFE_INTEGER, payloadBytes });
      await sleep(1_000);
      const before = await phaseOf(kind, awake, phaseMs);
      sleeper.signal("SIGSTOP");
      const during = await phaseOf(kind, awake, sleepMs);
      sleeper.signal("SIGCONT");
      const wokeAt = performance.now();
      // The sleeper begins to catch up while new messages still arrive.
      if (isLong) await sleep(1_000);
      await source.endStream();
      const { published, failed } = await streaming;
      if (isLong) console.log(kind, JSON.stringify({ ...scene, published, failed, before, during }));
      expect([warm.failed, failed]).toEqual([{}, {}]);
      const due = new Map([[source.id, warm.published + published]]);
      const hasAll = (report: Report) => lackingOf(report, due) <= told(report);
      const [woken] = (await untilAll([sleeper], hasAll, "the sleeper has it all, or is told")) as [Report];
      const tookMs = performance.now() - wokeAt;
      const lost = told(woken);
      if (isLong) console.log(kind, JSON.stringify({ wokenInMs: Math.round(tookMs), lost, unlinks: woken.unlinks }));
      expect(woken.missed).toBe(lost);
      for (const { faults, gaps } of await untilAll(awake, hasAll, "the others have it")) {
        expect({ faults, gaps }).toEqual({ faults: [], gaps: [] });
      }
      if (isLong) {
        // Judged on a quiet machine only. Where a millisecond is the usual, one more is no harm.
        expect(tookMs).toBeLessThan(5_000);
        expect(during.rate).toBeGreaterThan(0.8 * Math.min(before.rate, rate));
        expect(during.medianMs).toBeLessThan(2 * before.medianMs + 20);
      }
      expect(during.usedBytes - before.usedBytes).toBeLessThan(10_000_000 * awake.length);
    },
  );
});

/**
 * Publishes ever more, until it is most of the rate. Thirty-two new processes on few cores are busy compiling themselves
 * for most of a minute: a sixth of their time still goes to that after forty seconds.
 */
async function warmed(source: Played, rate: number): Promise<Streamed> {
  if (!isLong) return source.stream({ rate: rate / 2, forMs: 500, payloadBytes });
  let published = 0;
  for (const share of [0.05, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7]) {
    const streamed = await source.stream({ rate: rate * share, forMs: 6_000, payloadBytes });
    if (Object.keys(streamed.failed).length > 0) return streamed;
    published += streamed.published;
  }
  return { published, failed: {} };
}

/** How many messages it was told that it will never have. */
function told({ gaps }: Report): number {
  return sumOf(gaps.map(({ count }) => count));
}

interface SleepScene {
  readonly peers: number;
  readonly rate: number;
  readonly sleepMs: number;
  readonly phaseMs: number;
  /** Messages that everybody keeps. The memory of the others is steady when they keep that many. */
  readonly retained: number;
}

function sleepScene(kind: Kind): SleepScene {
  // Two cores that are quiet deliver some 160,000 messages a second to processes of their own, and one process has one core;
  // see what yours can do.
  const rate = Number(process.env.HEARSAY_RATE ?? (kind === "as processes" ? 5_000 : 2_500));
  if (!isLong) return { peers: 5, rate: 400, sleepMs: 5_000, phaseMs: 2_000, retained: 10_000 };
  return { peers: 32, rate, sleepMs: 20_000, phaseMs: 10_000, retained: 10_000 };
}

interface PhaseOfAll {
  /** Messages a second, to one peer. */
  readonly rate: number;
  /** Of the peers' medians: the median. */
  readonly medianMs: number;
  readonly p99Ms: number;
  /** All processes together, in the end. */
  readonly rssBytes: number;
  /** The same after a collection of garbage: what the heap has grown to says more about the collector. */
  readonly usedBytes: number;
  /** Percent of one core, all processes together. */
  readonly cpuPercent: number;
}

/** What a while brings to these peers. */
async function phaseOf(kind: Kind, played: readonly Played[], ms: number): Promise<PhaseOfAll> {
  const begun = await Promise.all(played.map((one) => one.report()));
  await Promise.all(played.map((one) => one.beginPhase()));
  await sleep(ms);
  const reports = await Promise.all(played.map((one) => one.report()));
  // If all processes collect garbage at once, no reader acknowledges in time. The publisher then falls back to a tree,
  // which fills every peer's eviction buffer during the next phase. So they are measured one at a time.
  let usedBytes = 0;
  for (const one of kind === "as processes" ? played : played.slice(0, 1)) usedBytes += await one.usedBytes();
  const phases = reports.map(({ phase }) => phase);
  const cpuMs = reports.map((report, index) => (report.cpuMs - begun[index]!.cpuMs) / report.phase.ms);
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
