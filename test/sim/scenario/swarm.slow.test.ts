/** Scenarios that the swarm has found. `swarm/` runs the random ones. */
import { describe, expect, test } from "vitest";
import { runScenario } from "../../../src/sim/scenario/run.js";
import { regression } from "../../support/regressions.js";

describe("the swarm", () => {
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
