import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { version } from "../../../src/peer/observe/version.ts";

test("peers report the package's version", () => {
  expect(version).toBe(JSON.parse(readFileSync("package.json", "utf8")).version);
});
