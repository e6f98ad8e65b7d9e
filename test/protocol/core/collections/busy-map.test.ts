import { expect } from "vitest";
import { BusyMap } from "../../../../src/protocol/core/collections/busy-map.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { seededRuns } from "../../../support/seeded.ts";

seededRuns("a busy map has the entries of a plain one, in the same order", 1, (randomSeed) => {
  const random = seededRandom(randomSeed);
  const [busy, plain] = [new BusyMap<number, number>(), new Map<number, number>()];
  for (let step = 0; step < 5_000; step++) {
    const key = random.below(100);
    if (random.below(2) === 0) expect(busy.current.delete(key)).toBe(plain.delete(key));
    else for (const map of [busy, plain]) map.set(key, step);
    expect([busy.current.get(key), busy.current.size]).toEqual([plain.get(key), plain.size]);
  }
  expect([[...busy.current.keys()], [...busy.current.values()]]).toEqual([[...plain.keys()], [...plain.values()]]);
});
