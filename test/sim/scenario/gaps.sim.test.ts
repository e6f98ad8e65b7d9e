import { expect, test } from "vitest";
import { runScenario } from "../../../src/sim/scenario/run.ts";
import { regression } from "../../support/regressions.ts";

test("the gaps of a reader that its publisher rediscovers count no message twice", () => {
  expect(runScenario(regression("former-reader")).violations).toEqual([]);
});
