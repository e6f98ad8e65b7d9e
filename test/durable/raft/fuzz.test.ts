/** A few runs of the fuzzer. `fuzz.sim.test.ts` has many. */
import { expect, test } from "vitest";
import { fuzzRaft } from "../../../tools/checker/raft/fuzz.ts";
import { seededRuns } from "../../support/seeded.ts";

seededRuns("a group stays safe under random faults, and then commits and falls silent", 20, (randomSeed) => {
  expect(fuzzRaft(randomSeed).elections).toBeGreaterThan(0);
});

test("a run depends only on its seed", () => {
  expect(fuzzRaft(7)).toEqual(fuzzRaft(7));
  expect(fuzzRaft(7)).not.toEqual(fuzzRaft(8));
});
