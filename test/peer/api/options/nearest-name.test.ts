import { expect, test } from "vitest";
import { nearestName } from "../../../../src/peer/api/options/nearest-name.ts";

const known = ["dataDir", "secret", "seeds", "service"];

test.each([
  ["datadir", "dataDir"],
  ["DATA_DIR", "dataDir"],
  ["secert", "secret"],
  ["secrets", "secret"],
  ["seed", "seeds"],
  ["password", undefined],
  ["", undefined],
])("the name nearest to %j is %j", (given, nearest) => {
  expect(nearestName(given, known)).toBe(nearest);
});

test("the caller decides how many edits are a typing error", () => {
  expect(nearestName("secert", known, 1)).toBeUndefined();
  expect(nearestName("dataDirectory", known, 6)).toBe("dataDir");
});
