/** The files of deleted queues that a folder keeps. */
import { readdirSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { makePlaceFor } from "../../../../src/durable/queue/file/deleted-files.ts";
import { tempFolder } from "../../../support/cleanup.ts";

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

test("the stale files that were kept first make way, whatever their names and the times of their last writes", async () => {
  const folder = tempFolder();
  const names = ["c", "g", "a", "e", "b", "f", "d"];
  let keptAt = 0;
  for (const [index, name] of names.entries()) {
    const place = makePlaceFor(join(folder, `${name}.queue`), "stale");
    writeFileSync(place, "");
    // A file system's clock is coarse, so the file is touched until it is younger than the one before.
    const touch = () => {
      utimesSync(place, 100 - index, 100 - index);
      return statSync(place).ctimeMs;
    };
    await expect.poll(touch, { interval: 2 }).toBeGreaterThan(keptAt);
    keptAt = statSync(place).ctimeMs;
  }
  expect(readdirSync(folder).sort()).toEqual(["a", "b", "d", "e", "f"].map((name) => `${name}.queue.stale`));
});
