import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { intersect } from "../../../../src/protocol/core/collections/ranges.ts";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { evictionGraceMs } from "../../../../src/protocol/core/history/eviction-buffer.ts";
import { type Dropped, History } from "../../../../src/protocol/core/history/history.ts";
import type { Gap } from "../../../../src/protocol/core/peer-events.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { Timers } from "../../../../src/protocol/core/timing/timers.ts";
import { batch, idOf } from "../../../support/numbered.ts";
import { seededRuns } from "../../../support/seeded.ts";

const config = { ...peerDefaults.history, retainedMax: 100, holesMax: 8, originsMax: 50 };
const keptOf = (history, origin, epoch) => history.epoch(origin, epoch)?.kept.bounds.slice() ?? [];

describe("the history", () => {
  test("the history accepts each message once, in any order", () => {
    const history = new History(config);
    for (const seq of [3, 1, 2, 3, 1]) history.add(0, batch(1, 1, seq), 1, 0);
    expect(history.size).toBe(3);
    expect(history.add(0, batch(1, 1, 2), 5, 0)).toBe(false);
    expect(history.get(batch(1, 1, 2))?.round).toBe(1);
    expect(history.retained().map(({ seq }) => seq)).toEqual([3, 1, 2]);
  });

  test("the history retains a bounded number of messages, and remembers the rest as seen", () => {
    const history = new History(config);
    for (let seq = 1; seq <= 5_000; seq++)
      expect(history.add(0, batch(seq % 3, 1, Math.ceil(seq / 3)), 1, 0)).toBe(true);
    expect(history.size).toBe(100);
    expect(history.has(batch(1, 1, 1))).toBe(true);
    expect(history.get(batch(1, 1, 1))).toBeUndefined();
    expect(history.get(batch(5_000 % 3, 1, Math.ceil(5_000 / 3)))).toBeDefined();
  });

  test.each([
    ["eviction", (history: History) => history.add(0, batch(1, 1, 3), 0, "self")],
    ["expiry", (history: History) => history.wake(2 * config.retainedMaxAgeMs)],
  ])("an own batch stays on offer after its %s, until its first ack", (_how, drop) => {
    const limits = { ...config, retainedMax: 1 };
    const dropped: number[] = [];
    const onDropped: Dropped = (_now, retained) => dropped.push(retained.batch.seq);
    const history = new History(limits, undefined, undefined, onDropped, ({ seq }) => seq <= 2);
    const offered = () => intersect(history.offered(idOf(1), 1, { since: 0, epoch: 0 }), [1, 2]);
    for (const seq of [1, 2]) history.add(0, batch(1, 1, seq), 0, "self");
    drop(history);
    expect([offered(), history.get(batch(1, 1, 2))?.batch.seq, dropped]).toEqual([[1, 2], 2, []]);
    const now = 2 * config.retainedMaxAgeMs;
    history.settled(now, batch(1, 1, 2), false);
    // The neighbor that has acknowledged this batch has yet to announce it.
    history.settled(now, batch(1, 1, 1), true);
    expect([offered(), history.get(batch(1, 1, 2)), dropped]).toEqual([[1, 1], undefined, [2, 1]]);
    history.wake(now + evictionGraceMs);
    expect(offered()).toEqual([]);
  });

  test("a quiet publisher's last batch survives a flood until its next one arrives", () => {
    const history = new History(config);
    for (const seq of [1, 2]) history.add(0, batch(1, 1, seq), 1, 0);
    for (let seq = 1; seq <= 500; seq++) history.add(0, batch(2, 1, seq), 1, 0);
    expect([history.size, keptOf(history, idOf(1), 1)]).toEqual([101, [2, 2]]);
    history.add(0, batch(1, 1, 3), 1, 0);
    expect([history.size, keptOf(history, idOf(1), 1)]).toEqual([100, [3, 3]]);
  });

  test("the last batches of epochs take at most half the byte limit, and are evicted for a full-size batch", () => {
    const history = new History({ ...config, retainedMax: 10, retainedMaxBytes: 10_000 });
    for (let origin = 2; origin <= 20; origin++) history.add(0, batch(origin, 1, 1, 900), 1, 0);
    for (let seq = 1; seq <= 50; seq++) history.add(0, batch(1, 1, seq, 10), 1, 0);
    expect([history.size, keptOf(history, idOf(1), 1)]).toEqual([15, [41, 50]]);
    history.add(0, batch(1, 1, 51, 9_900), 1, 0);
    expect([history.size, keptOf(history, idOf(1), 1)]).toEqual([1, [51, 51]]);
  });

  test("retention is limited by total bytes, and by the message count of each epoch", () => {
    const history = new History({ ...config, retainedMaxBytes: 10_000, retainedPerOriginMax: 5 });
    for (let seq = 1; seq <= 20; seq++) history.add(0, batch(1, 1, seq, 100), 1, 0);
    expect(keptOf(history, idOf(1), 1)).toEqual([16, 20]);
    expect(history.bytes).toBe(1_000);
    for (let origin = 2; origin <= 20; origin++) history.add(0, batch(origin, 1, 1, 900), 1, 0);
    expect(history.bytes).toBe(9_200);
    expect(keptOf(history, idOf(1), 1)).toEqual([20, 20]);
    expect(history.seen(idOf(1), 1)).toEqual([1, 20]);
  });

  test("old messages expire, and a repaired message ages from its publication", () => {
    const timers = new Timers();
    const history = new History({ ...config, retainedMaxAgeMs: 12_800 }, timers);
    history.add(100_000, batch(1, 1, 1), 1, 0);
    history.add(101_000, batch(1, 1, 2), 1, 0, 5_000);
    expect(history.add(101_000, batch(1, 1, 3), 1, 0, 13_000)).toBe(true);
    expect(keptOf(history, idOf(1), 1)).toEqual([1, 2]);
    expect(timers.next).toBe(96_000 + 12_800 + 100);
    history.wake(timers.next - 1);
    expect(history.size).toBe(2);
    history.wake(timers.next);
    expect(keptOf(history, idOf(1), 1)).toEqual([1, 1]);
    history.wake(timers.next);
    expect(history.size).toBe(0);
    expect(timers.next).toBe(Number.POSITIVE_INFINITY);
    expect(history.add(200_000, batch(1, 1, 2), 1, 0)).toBe(false);
  });

  test("the cost of skipping numbers depends on the number of ranges, not on their size", () => {
    const history = new History(config);
    history.add(0, batch(1, 1, 5), 1, 0);
    history.skip(0, idOf(1), 1, [1, 2, 7, 2 ** 53 - 1]);
    expect(history.seen(idOf(1), 1)).toEqual([1, 2, 5, 5, 7, 2 ** 53 - 1]);
    expect(history.frontier(idOf(1), 1)).toBe(2);
    expect(history.has(batch(1, 1, 1_000_000))).toBe(true);
    history.skip(0, idOf(2), 7, [1, 9]);
    expect(history.add(0, batch(2, 7, 9), 1, 0)).toBe(false);
    expect(history.add(0, batch(2, 7, 10), 1, 0)).toBe(true);
  });

  test("a hole schedules a check soon, and too many holes schedule one immediately", () => {
    const timers = new Timers();
    const history = new History({ ...config, holesMax: 3 }, timers);
    for (const seq of [3, 5, 7]) history.add(10, batch(1, 1, seq), 1, 0);
    expect(timers.get("give-up-holes").at).toBeGreaterThan(20);
    history.add(20, batch(1, 1, 9), 1, 0);
    expect(timers.get("give-up-holes").at).toBe(20);
    const [life] = history.holed;
    expect(history.hasTooManyHoles(life!)).toBe(true);
  });

  test("up to 250 epochs of an origin are retained, and the least recently heard is evicted first", () => {
    const lost: Gap[] = [];
    const history = new History({ ...config, retainedMax: 1_000 }, undefined, (_now, gap) => lost.push(gap));
    // The clock goes backwards.
    for (let life = 1; life <= 250; life++) expect(history.add(life, batch(1, 1_000 - life, 2), 1, 0)).toBe(true);
    history.add(300, batch(1, 999, 3), 1, 0);
    expect(history.size).toBe(251);
    expect(history.add(400, batch(1, 1, 1), 1, 0)).toBe(true);
    expect(keptOf(history, idOf(1), 999)).toEqual([2, 3]);
    expect(keptOf(history, idOf(1), 998)).toEqual([]);
    expect([...history.epochsOf(idOf(1))]).toHaveLength(250);
    expect(lost).toEqual([{ origin: idOf(1), epoch: 998, first: 1, last: 1, count: 1 }]);
    // The epoch's earlier messages still count as seen, and its later ones as new.
    expect(history.seen(idOf(1), 998)).toEqual([1, 2]);
    expect(history.add(500, batch(1, 998, 2), 1, 0)).toBe(false);
    expect(history.add(500, batch(1, 998, 3), 1, 0)).toBe(true);
    expect(history.frontier(idOf(1), 998)).toBe(3);
  });

  test("an epoch without retained messages shrinks to its last number once another epoch begins", () => {
    const lost: Gap[] = [];
    const history = new History({ ...config, retainedMaxAgeMs: 128 }, undefined, (_now, gap) => lost.push(gap));
    for (let epoch = 1; epoch <= 1_000; epoch++) {
      const now = epoch * 1_000;
      history.wake(now);
      for (const seq of [1, 2]) history.add(now, batch(1, epoch, seq), 1, 0);
    }
    expect([...history.allEpochs()]).toHaveLength(1);
    for (const epoch of [1, 999, 1_000]) expect(history.add(1_000_000, batch(1, epoch, 2), 1, 0)).toBe(false);
    expect(lost).toEqual([]);
  });

  test("the total number of epochs is bounded", () => {
    const history = new History(config);
    for (let epoch = 1; epoch <= 200; epoch++) {
      for (let origin = 1; origin <= 50; origin++) history.add(epoch, batch(origin, epoch, 2), 1, 0);
    }
    expect([...history.allEpochs()].length).toBeLessThanOrEqual(8 * config.originsMax);
    expect(history.size).toBe([...history.allEpochs()].length);
  });

  test("the number of origins is bounded, and the least recently heard is evicted first", () => {
    const history = new History(config);
    for (let origin = 1; origin <= 50; origin++) history.add(origin, batch(origin, 1, 1), 1, 0);
    history.add(60, batch(1, 1, 2), 1, 0);
    history.add(70, batch(51, 1, 1), 1, 0);
    expect(history.has(batch(1, 1, 1))).toBe(true);
    expect(history.has(batch(2, 1, 1))).toBe(false);
    expect(history.has(batch(51, 1, 1))).toBe(true);
    expect(history.versions.count).toBe(50);
  });

  seededRuns("the history and its digests match a reference model", 10, (randomSeed) => {
    const random = seededRandom(randomSeed);
    const config = { ...peerDefaults.history, retainedMax: 60, retainedPerOriginMax: 20, retainedMaxAgeMs: 1_280 };
    const history = new History(config);
    const seen = new Map<string, { origin: number; epoch: number; seqs: Set<number> }>();
    let now = 1_000_000;
    for (let step = 0; step < 600; step++) {
      now += random.below(10);
      const origin = random.below(6);
      const epoch = 1 + random.below(2);
      const seq = 1 + random.below(40);
      const life = seen.get(`${origin}/${epoch}`) ?? { origin, epoch, seqs: new Set() };
      seen.set(`${origin}/${epoch}`, life);
      const isNew = history.add(now, batch(origin, epoch, seq, random.below(50)), 1, 0, random.below(3) * 400);
      expect(isNew).toBe(!life.seqs.has(seq));
      life.seqs.add(seq);
      if (random.below(20) === 0) history.wake(now);
      if (random.below(20) === 0) {
        const first = 1 + random.below(40);
        history.skip(now, idOf(origin), epoch, [first, first + 2]);
        for (let i = 0; i < 3; i++) life.seqs.add(first + i);
      }
    }
    let kept = 0;
    for (const { origin, epoch, seqs } of seen.values()) {
      for (let seq = 1; seq <= 45; seq++) expect(history.has(batch(origin, epoch, seq))).toBe(seqs.has(seq));
      const bounds = keptOf(history, idOf(origin), epoch);
      for (let seq = 1; seq <= 45; seq++) {
        const isKept = bounds.some((first, i) => i % 2 === 0 && first <= seq && seq <= bounds[i + 1]!);
        expect(history.get(batch(origin, epoch, seq)) !== undefined).toBe(isKept);
        if (isKept) kept++;
      }
    }
    expect(kept).toBe(history.size);
    expect(history.retained()).toHaveLength(kept);
    // The last batch of each epoch may stay beyond the limit.
    expect(kept).toBeLessThanOrEqual(60 + seen.size);

    // A history that reaches the same state in one step per epoch has the same digests.
    const twin = new History(config);
    for (const { origin, epoch, kept } of history.allEpochs()) {
      if (kept.size === 0) continue;
      const bounds = history.seen(origin, epoch);
      const batches = history.retained().filter((one) => one.origin === origin && one.epoch === epoch);
      twin.add(now, batches[0]!, 1, 0);
      twin.skip(now, origin, epoch, bounds);
    }
    expect([...twin.versions.ids()].sort()).toEqual([...history.versions.ids()].sort());
    expect([twin.versions.lower, twin.versions.upper]).toEqual([history.versions.lower, history.versions.upper]);
  });

  test("huge claimed ranges cost the history little time and memory", async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.maxSafeNat(), fc.maxSafeNat()), { maxLength: 50 }), (pairs) => {
        const history = new History(config);
        for (const [a, b] of pairs) {
          history.skip(0, idOf(1), 1, [Math.min(a, b) + 1, Math.max(a, b) + 1]);
          history.add(0, batch(1, 1, a + 1), 1, 0);
        }
        expect(history.seen(idOf(1), 1).length).toBeLessThanOrEqual(2 * (config.holesMax + 1));
      }),
    );
  });
});
