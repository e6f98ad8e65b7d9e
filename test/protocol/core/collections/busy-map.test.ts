import { expect, test } from "vitest";
import { BusyMap, BusySet } from "../../../../src/protocol/core/collections/busy-map.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { seededRuns } from "../../../support/seeded.ts";

seededRuns("a busy map has the entries of a plain one, in the same order", 1, (randomSeed) => {
  const random = seededRandom(randomSeed);
  const [busy, plain] = [new BusyMap<number, number>(), new Map<number, number>()];
  for (let step = 0; step < 5_000; step++) {
    const key = random.below(100);
    if (random.below(2) === 0) expect(busy.delete(key)).toBe(plain.delete(key));
    else for (const map of [busy, plain]) map.set(key, step);
    expect([busy.get(key), busy.size]).toEqual([plain.get(key), plain.size]);
  }
  expect([[...busy.keys()], [...busy.values()]]).toEqual([[...plain.keys()], [...plain.values()]]);
});

test("an iteration of a busy set sees the items that are added and deleted meanwhile", () => {
  const visit = (items: BusySet<number> | Set<number>): number[] => {
    const seen: number[] = [];
    items.add(0);
    for (const item of items) {
      seen.push(item);
      if (item < 2_000) for (const next of [item + 1, item + 2]) items.add(next);
      for (const gone of [item, item + 1]) items.delete(gone);
    }
    return seen;
  };
  expect(visit(new BusySet())).toEqual(visit(new Set()));
});
