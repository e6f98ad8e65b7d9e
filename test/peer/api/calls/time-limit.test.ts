import { expect, test } from "vitest";
import { timeLimit } from "../../../../src/peer/api/options/limits.ts";

test("a timeout that is given as a numeric string counts as that number", () => {
  expect(timeLimit("5000")).toBe(5_000);
  expect(() => timeLimit("soon")).toThrow("timeoutMs must be a number above 0, not soon");
});
