/**
 * Networks, faults and workload drawn from a number each: all promises are kept. More of them with `HEARSAY_LONG=1`, and
 * any with `hearsay sim --swarm`.
 */
import { describe, expect, test } from "vitest";
import { runScenario } from "../../src/sim/scenario/run.js";
import { swarmScenario } from "../../src/sim/scenario/swarm.js";
import { seededRuns } from "../seeded.js";

const runs = process.env.HEARSAY_LONG ? 3_000 : 10;
/** For faults that were found in runs whose work takes no time. */
const withoutOverload = { without: ["overload"] };

describe("the swarm", () => {
  seededRuns("breaks no promise", runs, (randomSeed) => {
    const { violations } = runScenario(swarmScenario(randomSeed));
    const again = `hearsay sim --swarm 1 --random-seed ${randomSeed} --without calls`;
    expect(violations, `the same in a terminal, with what contradicts it: ${again}`).toEqual([]);
  });

  test.each([30_013_560, 30_002_475])("loses no last message in silence when histories are full (%i)", (number) => {
    const drawn = swarmScenario(number, withoutOverload);
    const config = { ...drawn.config, broadcast: { straightPeersMax: 0 } };
    expect(runScenario({ ...drawn, config }).violations).toEqual([]);
  });

  test.each([
    ["tells a newcomer of expired messages if a thawed peer brings earlier ones", 10_238],
    ["lets a new network catch up while its neighbors keep changing", 10_306],
    ["delivers the last unretained messages of a peer that has left once", 40_596],
  ])("%s", (_what, number) => {
    expect(runScenario(swarmScenario(number, withoutOverload)).violations).toEqual([]);
  });

  test("gives a peer time to refute if packet loss makes it suspect at the very end", () => {
    expect(runScenario(swarmScenario(12_004_594, { peersMax: 8 })).violations).toEqual([]);
  });
});
