/** The plans of the workload `machines` that delete a queue. Each seed with returning disks has found a fault. */
import { expect, test } from "vitest";
import { drawMachinePlan } from "../../../tools/checker/machines/draw-plan.ts";
import { ownMachineLibrary } from "../../../tools/checker/machines/library.ts";
import { simulateMachines } from "../../../tools/checker/machines/simulate.ts";

test.each([800_003, 800_004, 800_007, 800_009, 800_026, 802_120, 803_039])(
  "disks that return after a deletion keep all guarantees, with the seed %i",
  async (randomSeed) => expect((await simulateMachines(drawMachinePlan(randomSeed))).violations).toEqual([]),
);

test.each([840_004, 840_005, 840_006, 840_007])(
  "short-lived queues leave nothing behind, with the seed %i",
  async (randomSeed) => expect((await simulateMachines(drawMachinePlan(randomSeed))).violations).toEqual([]),
);

test("a second queue whose lists are empty has lost its jobs", async () => {
  const openQueue = async (peer, name, options) => {
    const queue = await ownMachineLibrary.openQueue(peer, name, options);
    return name === "tenant" ? Object.assign(queue, { list: async function* () {} }) : queue;
  };
  const { violations } = await simulateMachines(drawMachinePlan(800_007), { ...ownMachineLibrary, openQueue });
  expect(new Set(violations.map(({ promise }) => promise))).toEqual(new Set(["no job lost"]));
});
