/** Scenarios that the swarm has found, and a few random ones. `npm run check -- --workload swarm` draws many more. */
import { describe, expect, test } from "vitest";
import { runScenario } from "../../../src/sim/scenario/run.ts";
import { swarmScenario } from "../../../src/sim/scenario/swarm.ts";
import { regression } from "../../support/regressions.ts";
import { seededRuns } from "../../support/seeded.ts";

describe("in a scenario that the swarm has found,", () => {
  test.each([1, 2])("a publisher's last message is not lost without a gap when histories are full (%i)", (number) => {
    const drawn = regression(`full-histories-${number}`);
    const config = { ...drawn.config, broadcast: { straightPeersMax: 0 } };
    expect(runScenario({ ...drawn, config }).violations).toEqual([]);
  });

  test.each([
    ["a new peer gets a gap for expired messages if a thawed peer brings earlier ones", "expired-before-thaw"],
    ["a new network catches up while its neighbors keep changing", "changing-neighbors"],
    ["the last unretained messages of a peer that has left are delivered once", "unretained-before-leave"],
  ])("%s", (_what, name) => {
    expect(runScenario(regression(name)).violations).toEqual([]);
  });

  test("a peer has time to refute if packet loss makes it suspect at the very end", () => {
    expect(runScenario(regression("late-suspicion")).violations).toEqual([]);
  });
});

seededRuns("random scenarios violate no guarantee", 4, (randomSeed) => {
  const { violations } = runScenario(swarmScenario(randomSeed));
  const again = `hearsay sim --swarm 1 --random-seed ${randomSeed}`;
  expect(violations, `the same in a terminal, with what contradicts it: ${again}`).toEqual([]);
});
