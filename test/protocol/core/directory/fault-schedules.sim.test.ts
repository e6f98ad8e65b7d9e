import { expect, test } from "vitest";
import { peerConfig } from "../../../../src/protocol/core/config.ts";
import { FaultSchedule } from "../../../support/core/fault-schedule.ts";
import { newsOf } from "../../../support/core/peer-world.ts";
import { seededRuns } from "../../../support/seeded.ts";

/** After the last fault. */
const settleMs = 10_000;

/**
 * The faults about unresponsive peers that have outlived every witness of their death. The others can't know how often
 * such a peer has died, so flap damping treats it as flapping.
 */
function unwitnessedDeaths({ world: { peers }, unresponsive }: FaultSchedule): string[] {
  return peers
    .filter(({ id }) => unresponsive.has(id))
    .filter(({ id }) => !peers.some((other) => newsOf(other).some((one) => one.id === id && one.type === "dead")))
    .flatMap(({ address }) => peers.map((other) => `${address} is dead to ${other.address}`));
}

function expectConvergence(randomSeed: number): void {
  const schedule = new FaultSchedule(randomSeed);
  const { world } = schedule;
  schedule.run();
  world.network.run(settleMs);
  const damped = unwitnessedDeaths(schedule);
  expect(world.directoryFaults().filter((fault) => !damped.includes(fault))).toEqual([]);
  expect(schedule.longDeaths()).toEqual([]);
  expect(world.agreesWithin(peerConfig({}).directory.flapDampingMs), "after flap damping").toBe(true);
}

seededRuns("member lists are equal and correct ten seconds after any faults end", 3, expectConvergence);

test("a peer that has outlived the witnesses of its death is readmitted after flap damping", () =>
  expectConvergence(607));
