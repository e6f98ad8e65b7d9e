import {
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { DiskFile } from "../../../../src/durable/queue/file/disk-file.ts";
import { FileLock } from "../../../../src/durable/queue/file/lock.ts";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { createPeer } from "../../../../src/index.ts";
import { closedAtEnd, tempFolder } from "../../../support/cleanup.ts";

function temporaryFile() {
  const folder = realpathSync(tempFolder());
  return { folder, file: join(folder, "mail.queue") };
}

const diskFile = (path: string) => new DiskFile(path, () => true);

/** Opens a data directory, and collects the messages of its `storage` events. */
async function start(dataDir: string) {
  const peer = closedAtEnd(await createPeer({ dataDir }));
  const messages: string[] = [];
  peer.on("storage", ({ message }) => messages.push(message));
  return { peer, messages };
}

async function* chunks(text: string) {
  yield Buffer.from(text);
}

test("a real file serves one replica at a time, and survives a restart", async () => {
  const { folder } = temporaryFile();
  const link = join(tempFolder(), "link");
  symlinkSync(folder, link);
  mkdirSync(join(folder, "reports.queue"));
  const { peer: first } = await start(folder);
  const id = await (await openQueue(first, "mail")).add("hello");
  await expect(openQueue(first, "reports")).rejects.toThrow("not a regular file");
  const { peer: second } = await start(link);
  const queue = await openQueue(second, "mail");
  expect((await queue.status()).replicas).toMatchObject([{ id: first.id }]);
  await first.close();
  expect(await new Promise((resolve) => queue.work((job) => resolve([job.id, job.text()])))).toEqual([id, "hello"]);
  await second.drain();
  expect(readdirSync(folder).filter((name) => name.startsWith("mail"))).toEqual(["mail.queue"]);
});

test("a file that a running process has locked from outside the directory is refused, also through a link", async () => {
  const [{ file }, other] = [temporaryFile(), temporaryFile()];
  writeFileSync(file, "");
  const lock = new FileLock(file);
  onTestFinished(() => lock.release());
  // As release 1.2 locks the file of the option `file`.
  writeFileSync(`${file}.lock`, readFileSync(`${file}.lock`, "utf8").replace(',"kind":"shared"', ""));
  symlinkSync(file, other.file);
  await expect(openQueue((await start(other.folder)).peer, "mail")).rejects.toThrow("already uses it");
});

test("a process that refuses a file does not take the lock that another container has on it", async () => {
  const { folder, file } = temporaryFile();
  const { peer: writer } = await start(folder);
  await (await openQueue(writer, "mail")).add("x".repeat(40_000));
  await writer.close();
  const paths = [file, join(folder, "renamed.queue")];
  copyFileSync(file, paths[1]!);
  const lock = JSON.stringify({ pid: 1, host: "another-host" });
  for (const path of paths) writeFileSync(`${path}.lock`, lock);
  const peer = closedAtEnd(await createPeer({ dataDir: folder, config: { maxPayloadBytes: 32_768 } }));
  peer.on("storage", () => {});
  await expect(openQueue(peer, "renamed")).rejects.toThrow("holds the queue");
  await expect(openQueue(peer, "mail")).rejects.toThrow("raise maxPayload");
  expect(paths.map((path) => readFileSync(`${path}.lock`, "utf8"))).toEqual([lock, lock]);
});

test("damaged and deleted files are reported and written again", async () => {
  const { folder, file } = temporaryFile();
  writeFileSync(file, "garbage");
  const { peer, messages } = await start(folder);
  const queue = await openQueue(peer, "mail");
  expect(readFileSync(`${file}.damaged`, "utf8")).toBe("garbage");
  await queue.add("first");
  rmSync(file);
  await queue.add("second");
  expect(readFileSync(file, "latin1")).toMatch(/first.*second/s);
  await expect.poll(() => messages.join()).toMatch(/damaged.*deleted.*written again/);
});

test("an owner in another container loses the file, and acknowledges no further write", async () => {
  const { file } = temporaryFile();
  const [first, second] = [diskFile(file), diskFile(file)];
  await first.open();
  await first.replace(chunks("a"));
  writeFileSync(`${file}.lock`, JSON.stringify({ pid: process.pid, host: "another-host" }));
  await second.open();
  await second.replace(chunks("a"));
  await expect(first.append(Buffer.from("lost"))).rejects.toThrow("taken it over");
  await expect(first.replace(chunks("lost"))).rejects.toThrow("taken it over");
  await first.close();
  await second.append(Buffer.from("b"));
  await second.close();
  expect(readFileSync(file, "utf8")).toBe("ab");
});

test("the lock of an earlier process with the same id does not block a restart", async () => {
  const { file } = temporaryFile();
  const disk = diskFile(file);
  await disk.open();
  const lock = JSON.parse(readFileSync(`${file}.lock`, "utf8"));
  await disk.close();
  writeFileSync(`${file}.lock`, JSON.stringify({ ...lock, lockedAt: Date.now() - 1_000 * (process.uptime() + 1) }));
  await expect(disk.open()).resolves.toHaveLength(0);
  await disk.close();
});

test("a file that was truncated to no bytes is reported, and a new file in new directories is not", async () => {
  const { folder, file } = temporaryFile();
  writeFileSync(file, "");
  const { peer, messages } = await start(folder);
  await openQueue(peer, "mail");
  const fresh = await start(join(temporaryFile().folder, "a", "b"));
  await (await openQueue(fresh.peer, "reports")).add("job");
  expect(fresh.messages).toEqual([]);
  await expect.poll(() => messages).toEqual([expect.stringContaining(`${file} had no bytes`)]);
});

test.each(["a process warning", "a plain logger"])("%s gets the code of a storage event", async (receiver) => {
  const { folder, file } = temporaryFile();
  writeFileSync(file, "");
  const lines = [];
  const warn = (line) => void lines.push(line);
  const spy = vi.spyOn(process, "emitWarning").mockImplementation(warn);
  onTestFinished(() => spy.mockRestore());
  const logger = receiver === "a plain logger" ? { debug() {}, info() {}, warn, error: warn } : undefined;
  await using peer = await createPeer({ dataDir: folder, network: "storage-codes", logger });
  await openQueue(peer, "mail");
  await expect.poll(() => lines).toContainEqual(expect.stringMatching(/had no bytes.* \(file-empty\)$/));
});

test.each([
  ["is renewed stays taken", true, false],
  ["is no longer renewed is free", false, true],
])("a lock of another host that %s after 11 s", (_, renews, isFree) => {
  const { file } = temporaryFile();
  const clock = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  const disk = diskFile(file);
  expect(disk.isFree()).toBe(true);
  writeFileSync(`${file}.lock`, JSON.stringify({ pid: 1, host: "another-host" }));
  expect(disk.isFree()).toBe(false);
  if (renews) utimesSync(`${file}.lock`, 1, 1);
  clock.mockReturnValue(11_000);
  expect(disk.isFree()).toBe(isFree);
});

test("an owner renews its lock", async () => {
  const { file } = temporaryFile();
  const disk = diskFile(file);
  await disk.open();
  utimesSync(`${file}.lock`, 1, 1);
  await expect.poll(() => statSync(`${file}.lock`).mtimeMs).toBeGreaterThan(1_000);
  await disk.close();
});
