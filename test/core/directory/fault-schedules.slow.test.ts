import { expect } from "vitest";
import { FaultSchedule } from "../../support/core/fault-schedule.js";
import { seededRuns } from "../../support/seeded.js";

const runs = process.env.HEARSAY_LONG ? 1_000 : 8;
/** After the last fault. */
const settleMs = 10_000;

seededRuns("directories are equal, and true, ten seconds after any faults end", runs, (randomSeed) => {
  const schedule = new FaultSchedule(randomSeed);
  const { world } = schedule;
  schedule.run();
  world.network.run(settleMs);
  expect(world.directoryFaults()).toEqual([]);
  expect(schedule.longDeaths()).toEqual([]);
});
