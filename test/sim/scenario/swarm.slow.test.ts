/**
 * Networks, faults and workload drawn from a number each: all promises are kept. More of them with `HEARSAY_LONG=1`, and
 * any with `hearsay sim --swarm`.
 */
import { describe, expect, test } from "vitest";
import { runScenario } from "../../../src/sim/scenario/run.js";
import { swarmScenario } from "../../../src/sim/scenario/swarm.js";
import { regression } from "../../support/regressions.js";
import { seededRuns } from "../../support/seeded.js";

const runs = process.env.HEARSAY_LONG ? 3_000 : 10;

describe("the swarm", () => {
  seededRuns("random scenarios violate no guarantee", runs, (randomSeed) => {
    const { violations } = runScenario(swarmScenario(randomSeed));
    const again = `hearsay sim --swarm 1 --random-seed ${randomSeed} --without calls`;
    expect(violations, `the same in a terminal, with what contradicts it: ${again}`).toEqual([]);
  });

  test.each([1, 2])("loses no last message in silence when histories are full (%i)", (number) => {
    const drawn = regression(`full-histories-${number}`);
    const config = { ...drawn.config, broadcast: { straightPeersMax: 0 } };
    expect(runScenario({ ...drawn, config }).violations).toEqual([]);
  });

  test.each([
    ["tells a newcomer of expired messages if a thawed peer brings earlier ones", "expired-before-thaw"],
    ["lets a new network catch up while its neighbors keep changing", "changing-neighbors"],
    ["delivers the last unretained messages of a peer that has left once", "unretained-before-leave"],
  ])("%s", (_what, name) => {
    expect(runScenario(regression(name)).violations).toEqual([]);
  });

  test("gives a peer time to refute if packet loss makes it suspect at the very end", () => {
    expect(runScenario(regression("late-suspicion")).violations).toEqual([]);
  });
});
