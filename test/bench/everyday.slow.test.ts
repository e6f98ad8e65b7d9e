import { expect, test } from "vitest";
import { rolesOf } from "../../bench/everyday/loads.js";
import { rowsOf } from "../../bench/everyday/rows.js";
import type { Measured } from "../../bench/everyday/turn.js";

test.each([
  ["idle", 0],
  ["calm", 40 * 7],
  ["chat", 400 * 7],
  ["pairs", 800],
  ["bystander", 500],
  ["busy", 60 * 5],
] as const)("the load %s asks eight processes for %i deliveries a second", (load, perS) => {
  const roles = rolesOf(load, 8, { ratePercent: 100 });
  expect(roles.reduce((sum, { pace = 0, readers }) => sum + Number(pace) * readers.length, 0)).toBe(perS);
});

test("ratios compare turns of the same round, and a loss in one round is not hidden", () => {
  const turn = (p50Ms: number, missing = 0) => ({ p50Ms, missing }) as Measured;
  const rows = rowsOf(
    "calm",
    8,
    new Map([
      ["hearsay", [turn(2), turn(9, 5), turn(8)]],
      ["nats", [turn(1), turn(3), turn(4)]],
    ]),
  );
  expect(rows.find(({ figure }) => figure === "p50Ms")).toMatchObject({ value: 8, timesNats: 2, timesRelease: null });
  expect(rows.find(({ figure }) => figure === "missing")).toMatchObject({ value: 5, met: false });
});
