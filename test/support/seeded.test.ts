import { expect, test } from "vitest";
import { runSeeds, statistically } from "./seeded.ts";

/** Five runs, of which one may miss. The first `failures` of them call `fail`. */
const runWith = (failures: number, fail: () => void) =>
  runSeeds("runs", [1, 2, 3, 4, 5], (randomSeed) => (randomSeed <= failures ? fail() : undefined), 0.8);
const wrong = () => expect(1).toBe(2);
const broken = () => {
  throw new Error("invariant");
};

test("the share option tolerates statistical misses up to its limit", async () => {
  await expect(runWith(1, () => statistically(wrong))).resolves.toBeUndefined();
  await expect(runWith(2, () => statistically(wrong))).rejects.toThrow("HEARSAY_RANDOM_SEED=2 ");
});

test.each([
  ["other failed assertion", wrong],
  ["exception", broken],
  ["exception within a statistical check", () => statistically(broken)],
])("the share option tolerates no %s", async (_what, fail) => {
  await expect(runWith(1, fail)).rejects.toThrow("HEARSAY_RANDOM_SEED=1 ");
});
