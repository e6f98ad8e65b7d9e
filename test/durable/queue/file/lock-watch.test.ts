import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { LockWatch } from "../../../../src/durable/queue/file/lock.ts";
import { tempFolder } from "../../../support/cleanup.ts";

test.each([
  ["is empty", ""],
  ["is incomplete", '{"pid":'],
])("a lock that %s and is not renewed becomes free", (_what, content) => {
  const file = join(tempFolder(), "mail.queue");
  writeFileSync(`${file}.lock`, content);
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const watch = new LockWatch(file);
  expect(watch.isFree()).toBe(false);
  now.mockReturnValue(10_000);
  expect(watch.isFree()).toBe(true);
});
