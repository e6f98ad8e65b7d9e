/** The checker's workload for shared data directories. */
import { expect, test } from "vitest";
import { drawDirectoryPlan } from "../../../tools/checker/directories/draw-plan.js";
import { simulateDirectories } from "../../../tools/checker/directories/simulate.js";

test("the plans of CI have every layout and every kind of step", () => {
  const plans = Array.from({ length: 30 }, (_none, index) => drawDirectoryPlan(index + 1));
  const layouts = plans.map(({ directories, growth }) => (growth ? "growth" : directories.length));
  expect(new Set(layouts)).toEqual(new Set([1, 3, "growth"]));
  expect(new Set(plans.flatMap(({ steps }) => steps.map((step) => step.do)))).toEqual(
    new Set([
      "calls",
      "crash",
      "drain",
      "close",
      "retire",
      "freeze",
      "partition",
      "full-disk",
      "delete",
      "reset",
      "reset-pipes",
    ]),
  );
});

test("a plan keeps all guarantees, and runs deterministically", async () => {
  const [first, second] = [
    await simulateDirectories(drawDirectoryPlan(3)),
    await simulateDirectories(drawDirectoryPlan(3)),
  ];
  expect(first.violations).toEqual([]);
  expect(second.history.lines).toEqual(first.history.lines);
});
