/**
 * Networks, faults and workload drawn from a random seed each: all guarantees hold. More of them with `HEARSAY_LONG=1`,
 * and any with `hearsay sim --swarm`.
 *
 * Vitest runs a file on one core, and the long run computes for over an hour. So its random seeds are split over one
 * file for each worker.
 */
import { describe, expect } from "vitest";
import { runScenario } from "../../../../src/sim/scenario/run.js";
import { swarmScenario } from "../../../../src/sim/scenario/swarm.js";
import { seededRuns } from "../../../support/seeded.js";

const isLong = Boolean(process.env.HEARSAY_LONG);
const longRunsPerPart = 600;

/** Defines the test for one fifth of the random seeds 1 to 3,000. The short run uses only the start of the first part. */
export function swarmPart(part: 1 | 2 | 3 | 4 | 5): void {
  // The command that repeats a failure names the file of its part, and does not set `HEARSAY_LONG`.
  const isWanted = isLong || part === 1 || Boolean(process.env.HEARSAY_RANDOM_SEED);
  describe.runIf(isWanted)(`the swarm, part ${part}`, () => {
    const first = (part - 1) * longRunsPerPart + 1;
    seededRuns("random scenarios violate no guarantee", isLong ? longRunsPerPart : 10, expectNoViolation, { first });
  });
}

function expectNoViolation(randomSeed: number): void {
  const { violations } = runScenario(swarmScenario(randomSeed));
  const again = `hearsay sim --swarm 1 --random-seed ${randomSeed} --without calls`;
  expect(violations, `the same in a terminal, with what contradicts it: ${again}`).toEqual([]);
}
