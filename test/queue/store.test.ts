import { expect, test } from "vitest";
import { sample, seededRandom } from "../../src/core/random.js";
import { RangeSet } from "../../src/queue/model/range-set.js";
import { Store } from "../../src/queue/model/store.js";
import { seededRuns } from "../support/seeded.js";

seededRuns("ranges that are added in any order merge into one", 10, (randomSeed) => {
  const random = seededRandom(randomSeed);
  const all = Array.from({ length: 60 }, (_, index) => index + 1);
  const [ranges, model] = [new RangeSet(), new Set<number>()];
  let count = 0;
  for (const first of sample(random, all, 60)) {
    const last = Math.min(60, first + random.below(5));
    count += ranges.add(first, last);
    for (let number = first; number <= last; number++) model.add(number);
    expect(all.filter((one) => ranges.has(one) !== model.has(one))).toEqual([]);
  }
  expect([count, ranges.bounds]).toEqual([1, [1, 60]]);
});

test("completion records are kept for only the last 10,000 producers without jobs", () => {
  const store = new Store();
  for (let at = 1; at <= 12_000; at++) {
    store.apply({ type: "done", producer: `p${at}`, seq: 1, last: 20, at });
    for (const record of store.expirations(at)) store.apply(record);
  }
  expect([...store.snapshot()].filter(({ type }) => type === "done")).toHaveLength(10_000);
  expect([store.horizon, store.knows({ producer: "p2001", seq: 20 })]).toEqual([2_000, true]);
});
