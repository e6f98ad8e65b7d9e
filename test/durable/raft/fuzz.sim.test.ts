/** Many runs of the fuzzer. `npm run check -- --workload raft` runs any number. */
import { expect, test } from "vitest";
import { fuzzRaft } from "../../../tools/checker/raft/fuzz.ts";
import { seededRuns } from "../../support/seeded.ts";

seededRuns("a group stays safe under random faults, and then commits and falls silent", 3_000, (randomSeed) => {
  expect(fuzzRaft(randomSeed).elections).toBeGreaterThan(0);
});

test("the runs reach all that the fuzzer counts, such as snapshots, takeovers and recoveries", () => {
  const runs = Array.from({ length: 200 }, (_, index) => Object.entries(fuzzRaft(index + 1)));
  const byName = Object.entries(Object.groupBy(runs.flat(), ([name]) => name));
  const rare = byName.filter(([, counts]) => counts!.filter(([, count]) => count > 0).length < 10);
  expect(rare.map(([name]) => name)).toEqual([]);
});
