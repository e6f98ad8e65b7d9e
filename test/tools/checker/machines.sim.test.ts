import { expect, test } from "vitest";
import { drawMachinePlan } from "../../../tools/checker/machines/draw-plan.js";
import { ownMachineLibrary } from "../../../tools/checker/machines/library.js";
import { simulateMachines } from "../../../tools/checker/machines/simulate.js";

const plan = { ...drawMachinePlan(0), operations: [{ do: "restart", role: "leader", gapMs: 1_000 }] } as const;

test("a rolling restart of three machines keeps all guarantees, and its saved plan repeats the run", async () => {
  const { violations, history, coverage } = await simulateMachines(plan);
  expect(violations).toEqual([]);
  expect(coverage.checked).toBeGreaterThan(0.9 * coverage.confirmed);
  expect((await simulateMachines(JSON.parse(JSON.stringify(plan)))).history.lines).toEqual(history.lines);
});

test("a queue whose reads find nothing violates the model, and has lost its delayed jobs", async () => {
  const openQueue = async (peer, name) =>
    Object.assign(await ownMachineLibrary.openQueue(peer, name), { get: async () => undefined });
  const { violations } = await simulateMachines(plan, { ...ownMachineLibrary, openQueue });
  expect(new Set(violations.map(({ promise }) => promise))).toEqual(new Set(["like a single server", "no job lost"]));
});

test.each([
  [0, true],
  [3_000, false],
])("a partition %i ms after the start of a third machine suspends the model: %s", async (afterMs, isExcused) => {
  const faults = [{ do: "partition", roles: ["leader"], afterMs, forMs: 8_000 }] as const;
  const grow = { do: "grow", to: 3, first: "before", role: "leader", gapMs: 0, faults } as const;
  const { violations, history } = await simulateMachines({ ...plan, machines: 2, operations: [grow] });
  expect(violations).toEqual([]);
  expect(history.lines.some((line) => line.event === "note" && /excused.*(order|reads)/.test(line.text))).toBe(
    isExcused,
  );
});
