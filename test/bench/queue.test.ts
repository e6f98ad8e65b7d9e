import { expect, test } from "vitest";
import { inTurns, valuesOf } from "../../bench/queue/defaults/plan.ts";
import { row } from "../../bench/queue/rows.ts";

test("the systems take turns in changing order, and each gets the median of its own rounds", async () => {
  const turns: string[] = [];
  const medians = await inTurns(["a", "b"], 3, async (system) => ({ position: turns.push(system) }));
  expect(turns.join("")).toBe("abbaba");
  expect(medians).toEqual([{ position: 4 }, { position: 3 }]);
});

test("a row compares Hearsay with the chosen rival, and has no ratio if that rival has not run", () => {
  const backends = ["hearsay", "redis-everysec", "redis-always"] as const;
  expect(row("rate", valuesOf(backends, [6, 4, 2], "redis-always")).ratio).toBe(3);
  expect(row("rate", valuesOf(backends, [6, 4, 2], "postgres"), ["ratio", "≥", 1])).toMatchObject({
    ratio: null,
    met: null,
  });
});

test("a bound on the ratio to the baseline applies only when the baseline has run", () => {
  const goal = ["timesBaseline", "≤", 0.4] as const;
  expect(row("seconds", { hearsay: 1, baseline: 2 }, goal).met).toBe(false);
  expect(row("seconds", { hearsay: 1 }, goal).met).toBeNull();
});
