/** The files of deleted queues that a folder keeps. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { makePlaceFor } from "../../../src/queue/file/deleted-files.js";
import { tempFolder } from "../../support/cleanup.js";

test("missed deletions leave at most five files, and never cost a backup or another file its place", () => {
  const folder = tempFolder();
  const others = ["mail.queue", "mail.queue.restored", "notes.stale"];
  for (const name of others) writeFileSync(join(folder, name), "");
  for (let tenant = 0; tenant < 20; tenant++)
    for (const _again of [1, 2])
      writeFileSync(makePlaceFor(join(folder, `${tenant}.queue`), "stale"), "", { flag: "wx" });
  expect(readdirSync(folder)).toEqual(expect.arrayContaining([...others, "19.queue.stale"]));
  expect(readdirSync(folder)).toHaveLength(others.length + 5);
});
