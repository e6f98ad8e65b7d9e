import { describe, expect, test } from "vitest";
import { type HistoryConfig, type HistoryLimits, peerDefaults } from "../../../../src/protocol/core/config.ts";
import { gapOf, History } from "../../../../src/protocol/core/history/history.ts";
import { Sequencer } from "../../../../src/protocol/core/history/sequencer.ts";
import type { Batch } from "../../../../src/protocol/core/model/batch.ts";
import type { PeerId } from "../../../../src/protocol/core/model/identity.ts";
import type { Gap } from "../../../../src/protocol/core/peer-events.ts";
import { sample, seededRandom } from "../../../../src/protocol/core/random.ts";
import { batch, idOf } from "../../../support/numbered.ts";
import { seededRuns } from "../../../support/seeded.ts";

function make(config: Partial<HistoryConfig & HistoryLimits> = {}) {
  const limits = { ...peerDefaults.history, ...config };
  const released: Batch[] = [];
  const gaps: Gap[] = [];
  /** The released sequence numbers and the gaps, in the order in which an application gets them. */
  const told: (number | string)[] = [];
  const tell = (gap: Gap) => {
    gaps.push(gap);
    told.push(`gap ${gap.first}–${gap.last}`);
    sequencer.skipped(gap.origin, gap.epoch);
  };
  const history = new History(limits, undefined, (_now, gap) => tell(gap));
  const giveUp = (origin: PeerId, epoch: number, first: number, last: number) => {
    history.skip(0, origin, epoch, [first, last]);
    tell(gapOf(origin, epoch, first, last));
  };
  const sequencer: Sequencer = new Sequencer(limits, history, {
    ordered(one) {
      released.push(one);
      told.push(one.seq);
    },
    giveUp: (_now, { origin, epoch }, hole) => giveUp(origin, epoch, hole[0]!, hole[1]!),
  });
  const arrive = (one: Batch) => {
    if (history.add(0, one, 1, 0)) sequencer.arrived(0, one);
  };
  return { history, sequencer, released, gaps, told, arrive, giveUp, seqs: () => released.map(({ seq }) => seq) };
}

describe("the sequencer", () => {
  test("batches in order are released, and early ones are buffered", () => {
    const { arrive, seqs, sequencer } = make();
    for (const seq of [1, 2, 5, 4, 7]) arrive(batch(1, 1, seq));
    expect(seqs()).toEqual([1, 2]);
    expect(sequencer.size).toBe(3);
    expect(sequencer.hasReleased(batch(1, 1, 2))).toBe(true);
    expect(sequencer.hasReleased(batch(1, 1, 4))).toBe(false);
    arrive(batch(1, 1, 3));
    expect(seqs()).toEqual([1, 2, 3, 4, 5]);
    expect(sequencer.size).toBe(1);
  });

  test("each origin and epoch is ordered independently", () => {
    const { arrive, released } = make();
    for (const [origin, epoch, seq] of [
      [1, 1, 2],
      [1, 2, 1],
      [2, 1, 1],
      [1, 1, 1],
    ])
      arrive(batch(origin!, epoch!, seq!));
    expect(released.map(({ origin, epoch, seq }) => [Number.parseInt(origin, 16), epoch, seq])).toEqual([
      [1, 2, 1],
      [2, 1, 1],
      [1, 1, 1],
      [1, 1, 2],
    ]);
  });

  test("no message is released past a gap before the gap is reported", () => {
    const { arrive, giveUp, told } = make();
    for (const seq of [1, 3, 6, 9]) arrive(batch(1, 1, seq));
    giveUp(idOf(1), 1, 4, 5);
    expect(told).toEqual([1, "gap 4–5"]);
    arrive(batch(1, 1, 2));
    expect(told).toEqual([1, "gap 4–5", 2, 3, 6]);
    giveUp(idOf(1), 1, 7, 8);
    expect(told).toEqual([1, "gap 4–5", 2, 3, 6, "gap 7–8", 9]);
  });

  test("delivery resumes when a hole is given up", () => {
    const { history, sequencer, arrive, seqs } = make();
    for (const seq of [4, 5, 9]) arrive(batch(1, 1, seq));
    history.skip(0, idOf(1), 1, [1, 3]);
    sequencer.skipped(idOf(1), 1);
    expect(seqs()).toEqual([4, 5]);
    arrive(batch(1, 1, 6));
    expect(seqs()).toEqual([4, 5, 6]);
  });

  test("a buffered batch survives its eviction from the history", () => {
    const { arrive, seqs } = make({ retainedMax: 2 });
    for (let seq = 2; seq <= 30; seq++) arrive(batch(1, 1, seq));
    arrive(batch(1, 1, 1));
    expect(seqs()).toEqual(Array.from({ length: 30 }, (_, i) => i + 1));
  });

  test("a full reorder buffer gives up the oldest hole of the publisher that fills it", () => {
    for (const limit of [{ reorderMax: 10 }, { reorderMaxBytes: 2_000 }]) {
      const { sequencer, arrive, told, gaps } = make(limit);
      arrive(batch(2, 1, 5, 100));
      for (const seq of [3, 4, 6, 7, 8, 9, 10, 11, 12]) arrive(batch(1, 1, seq, 100));
      expect(sequencer.size).toBe(10);
      expect(told).toEqual([]);
      arrive(batch(1, 1, 13, 100));
      expect(told).toEqual(["gap 1–2", 3, 4]);
      expect(gaps.map(({ origin, count }) => [origin, count])).toEqual([[idOf(1), 2]]);
      expect(sequencer.size).toBe(9);
    }
  });

  test.each([
    { limit: { reorderMax: 3 }, loser: 1 },
    { limit: { reorderMaxBytes: 2_000 }, loser: 2 },
  ])("the publisher that uses most of the exceeded limit gets the gap: $limit", ({ limit, loser }) => {
    const { arrive, gaps } = make(limit);
    for (const seq of [2, 3, 4]) arrive(batch(1, 1, seq, 10));
    arrive(batch(2, 1, 2, 1_800));
    expect(gaps.map(({ origin }) => origin)).toEqual([idOf(loser)]);
  });

  test("released batches no longer count against their publisher", () => {
    const { arrive, gaps } = make({ reorderMax: 4 });
    for (const seq of [2, 3, 4, 9, 1]) arrive(batch(1, 1, seq));
    for (const seq of [2, 3, 4, 5]) arrive(batch(2, 1, seq));
    expect(gaps.map(({ origin }) => origin)).toEqual([idOf(2)]);
  });

  test("buffered batches are released when the history forgets their epoch", () => {
    const { sequencer, arrive, told } = make({ originsMax: 2 });
    arrive(batch(1, 1, 3));
    arrive(batch(2, 1, 1));
    arrive(batch(3, 1, 1));
    expect(told).toEqual([1, "gap 1–2", 3, 1]);
    expect(sequencer.size).toBe(0);
  });

  seededRuns("the sequencer releases each message once and in order, like a reference model", 67, (randomSeed) => {
    const random = seededRandom(randomSeed);
    const { history, sequencer, released, arrive } = make({ holesMax: 200 });
    const all: Batch[] = [];
    for (let origin = 1; origin <= 3; origin++) {
      for (const epoch of [1, 2]) {
        for (let seq = 1; seq <= 20; seq++) if (random.below(10) > 0) all.push(batch(origin, epoch, seq));
      }
    }
    const twins = new Map<string, { seen: Set<number>; arrived: Set<number>; next: number; order: number[] }>();
    const twinOf = (key: string) => {
      const twin = twins.get(key) ?? { seen: new Set(), arrived: new Set(), next: 1, order: [] };
      twins.set(key, twin);
      return twin;
    };
    const advance = (twin: ReturnType<typeof twinOf>) => {
      for (; twin.seen.has(twin.next); twin.next++) if (twin.arrived.has(twin.next)) twin.order.push(twin.next);
    };
    const twice = [...all, ...sample(random, all, 30)];
    for (const one of sample(random, twice, twice.length)) {
      const twin = twinOf(`${one.origin}/${one.epoch}`);
      if (!twin.seen.has(one.seq)) twin.arrived.add(one.seq);
      twin.seen.add(one.seq);
      advance(twin);
      arrive(one);
      if (random.below(8) === 0) {
        const first = 1 + random.below(20);
        for (let seq = first; seq <= first + 2; seq++) twin.seen.add(seq);
        advance(twin);
        history.skip(0, one.origin, one.epoch, [first, first + 2]);
        sequencer.skipped(one.origin, one.epoch);
      }
    }
    for (const [key, twin] of twins) {
      const order = released.filter(({ origin, epoch }) => `${origin}/${epoch}` === key).map(({ seq }) => seq);
      expect(order).toEqual(twin.order);
    }
  });
});
