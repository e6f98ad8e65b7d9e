/** What operators and failing disks do to a real file. */
import { existsSync, readFileSync, realpathSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { DiskFile } from "../../../../src/durable/queue/file/disk-file.ts";
import { Journal } from "../../../../src/durable/queue/file/journal.ts";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { createPeer } from "../../../../src/index.ts";
import { closedAtEnd, tempFolder } from "../../../support/cleanup.ts";
import { addBulk, readContent } from "../support/file-content.ts";
import { numbers } from "../support/world.ts";

const newFile = () => join(realpathSync(tempFolder()), "mail.queue");

async function start(file: string) {
  const peer = closedAtEnd(await createPeer({ dataDir: dirname(file) }));
  const messages: string[] = [];
  peer.on("storage", ({ message }) => messages.push(message));
  return { peer, messages, queue: await openQueue(peer, "mail") };
}

/** A replica goes on writing after it has confirmed a call, and a write in another thread would land in either version. */
function watchWrites() {
  const opened = vi.spyOn(Journal.prototype, "open");
  onTestFinished(() => opened.mockRestore());
  return async (change: () => void) => {
    while (opened.mock.contexts.some((journal) => (journal as Journal).isWriting)) await sleep(1);
    change();
  };
}

const restores: Record<string, (file: string, backup: Buffer) => void> = {
  overwritten: (file, backup) => writeFileSync(file, backup),
  replaced(file, backup) {
    renameSync(file, `${file}.old`);
    writeFileSync(file, backup);
  },
  "restored without its lock"(file, backup) {
    for (const path of [file, `${file}.lock`]) rmSync(path);
    writeFileSync(file, backup);
  },
  moved: (file) => renameSync(file, `${file}.old`),
};

test.each([
  ...Object.keys(restores).map((how) => [how, "close"]),
  ["overwritten", "add"],
  ["restored without its lock", "add"],
  ["replaced", "idle check"],
])("a file that is %s is noticed by the next %s, and both versions stay", async (how, next) => {
  const file = newFile();
  const betweenWrites = watchWrites();
  const { peer, queue, messages } = await start(file);
  await queue.add("a");
  const backup = readFileSync(file);
  await queue.add("b");
  await betweenWrites(() => restores[how]!(file, backup));
  if (next === "add") await queue.add("c");
  if (next === "idle check") await expect.poll(() => messages).not.toEqual([]);
  await peer.close();
  // A write notices the missing lock first, and a close may have a last record to write.
  const cause = how.includes("lock") ? /moved, overwritten|its lock file was deleted/ : /moved, overwritten/;
  await expect.poll(() => messages[0]).toMatch(cause);
  expect([...new Set((await readContent(readFileSync(file))).payloads)].join("")).toBe(next === "add" ? "abc" : "ab");
  if (how !== "moved") expect(readFileSync(`${file}.replaced`)).toEqual(backup);
});

async function* chunks(text: string, meanwhile = () => {}) {
  yield Buffer.from(text);
  meanwhile();
}

test("a backup that arrives during a compaction, or before the file is deleted, survives", async () => {
  const path = newFile();
  const file = new DiskFile(path, () => true);
  await file.open();
  await file.replace(chunks("old"));
  await file.replace(chunks("new", () => writeFileSync(path, "backup")));
  expect([readFileSync(path, "utf8"), readFileSync(`${path}.replaced`, "utf8")]).toEqual(["new", "backup"]);
  writeFileSync(path, "two");
  file.deleteOnClose();
  await file.close();
  expect(readFileSync(path, "utf8")).toBe("two");
});

test("touching a file is harmless", async () => {
  const file = newFile();
  const { peer, queue, messages } = await start(file);
  utimesSync(file, 1, 1);
  await queue.add("a");
  await peer.close();
  expect(messages).toEqual([]);
});

test("files are read in chunks, and a bad sector costs few jobs and is reported until its copy is gone", async () => {
  const file = newFile();
  const first = await start(file);
  await addBulk(
    first.peer,
    numbers(1_000).map((one) => one.padEnd(4_000)),
  );
  await first.peer.close();
  const handle = await open(file);
  await handle.close();
  const { read } = handle;
  let [largestBuffer, badAt] = [0, -1];
  const spy = vi.spyOn(Object.getPrototypeOf(handle), "read").mockImplementation(async function (
    this: unknown,
    ...args
  ) {
    const [bytes, , length, position] = args as [Buffer, number, number, number];
    largestBuffer = Math.max(largestBuffer, bytes.buffer.byteLength);
    if (position <= badAt && badAt < position + length) throw Object.assign(new Error("i/o error"), { code: "EIO" });
    return await Reflect.apply(read, this, args);
  });
  onTestFinished(() => spy.mockRestore());
  await (await start(file)).peer.close();
  badAt = 2_000_000;
  await (await start(file)).peer.close();
  badAt = -1;
  expect(largestBuffer).toBeLessThanOrEqual(2 ** 20);

  const { queue } = await start(file);
  const damagedFiles = async () => (await queue.status()).replicas[0]!.damagedFiles;
  expect((await queue.counts()).waiting).toBeGreaterThanOrEqual(996);
  expect(await damagedFiles()).toEqual([`${file}.damaged`]);
  rmSync(`${file}.damaged`);
  await expect.poll(damagedFiles).toBeUndefined();
});

test("a file that lacks only the write during which its lock was lost is not mistaken for a restored backup", async () => {
  const file = newFile();
  const betweenWrites = watchWrites();
  const { queue } = await start(file);
  await queue.add("written");
  await betweenWrites(() => {
    writeFileSync(`${file}.copy`, readFileSync(file));
    rmSync(`${file}.lock`);
    renameSync(`${file}.copy`, file);
  });
  await queue.add("unwritten");
  expect([(await queue.counts()).waiting, existsSync(`${file}.replaced`)]).toEqual([2, false]);
});
