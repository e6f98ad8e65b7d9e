/** The file in which a folder keeps its endings and the names of obliterated queues. */
import { mkdirSync, readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { nameListAt } from "../../../src/queue/file/name-list.js";
import { tempFolder } from "../../support/cleanup.js";

vi.mock(import("node:fs"), async (original) => {
  const fs = await original();
  return { ...fs, renameSync: vi.fn(fs.renameSync) };
});

test("a list creates the folder of a factory that has stored no queue yet", async () => {
  const report = vi.fn();
  const list = nameListAt(join(tempFolder(), "new", "list"), report);
  list.write(["first"]);
  list.write(["first", "second"]);
  await expect.poll(list.read).toEqual(["first", "second"]);
  expect(report.mock.calls).toEqual([]);
});

test("two processes can write one list at the same moment", () => {
  const folder = tempFolder();
  const report = vi.fn();
  const [one, other] = [nameListAt(join(folder, "list"), report), nameListAt(join(folder, "list"), report)];
  vi.mocked(renameSync).mockImplementationOnce((from, to) => {
    other.write(["other"]);
    renameSync(from, to);
  });
  one.write(["one"]);
  expect([one.read(), readdirSync(folder), report.mock.calls]).toEqual([["one"], ["list"], []]);
});

test("a write that fails leaves no temporary file", () => {
  const folder = tempFolder();
  const report = vi.fn();
  mkdirSync(join(folder, "list"));
  nameListAt(join(folder, "list"), report).write(["one"]);
  expect([readdirSync(folder), report.mock.calls.length]).toEqual([["list"], 1]);
});
