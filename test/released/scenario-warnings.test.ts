import { expect, test, vi } from "vitest";
import { runScenario, scenario } from "../../src/sim/index.js";

test("a scenario with retired tunables runs, and warns once", () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const report = runScenario(scenario({ peers: 3, forMs: 1_000, config: { registration: { asksMax: 2 } } }));
  expect(report.violations).toEqual([]);
  expect(warn.mock.calls.map(([message]) => message)).toEqual([expect.stringContaining("config.registration.asksMax")]);
});
