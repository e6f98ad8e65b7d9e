/** The file in which a folder keeps its endings and the names of obliterated queues. */
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { nameListAt } from "../../../../src/durable/queue/file/name-list.ts";
import { tempFolder } from "../../../support/cleanup.ts";

test("a write that fails leaves no temporary file", () => {
  const folder = tempFolder();
  const report = vi.fn();
  mkdirSync(join(folder, "list"));
  nameListAt(join(folder, "list"), report).write(["one"]);
  expect([readdirSync(folder), report.mock.calls.length]).toEqual([["list"], 1]);
});
