/** The files of factories: those in a `dataDir` of their own, and those in the directory of their peer. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { extensionKey } from "../../src/api/extension.js";
import { type BackendOptions, createBackendFactory } from "../../src/bullmq/index.js";
import { createPeer, type Peer, type PeerOptions } from "../../src/index.js";
import { DiskFile } from "../../src/queue/file/disk-file.js";
import { Requests } from "../../src/queue/group/storage-requests.js";
import { localQueues, openQueue } from "../../src/queue/index.js";
import { closedAtEnd, tempFolder } from "../support/cleanup.js";
import { until } from "../support/patience.js";
import { bullOn } from "./world.js";

const filesIn = (folder: string) => readdirSync(folder).filter((file) => file.endsWith(".queue"));
const bullOf = (peer: Peer, options?: BackendOptions) => bullOn(createBackendFactory(peer, options));
const stores = (peer: Peer) => localQueues(peer).some(({ role }) => role === "leader");

async function startPeer(options?: PeerOptions) {
  const peer = closedAtEnd(await createPeer(options));
  peer.on("storage", () => {});
  return peer;
}

test("a factory opens its files at startup, and releases a file to a process that uses its queue", async () => {
  const options = { dataDir: tempFolder(), copies: 1 };
  const before = await startPeer();
  await bullOf(before, options).queue().add("job", 1);
  await before.drain();
  const other = await startPeer();
  const { queue } = bullOf(other, options);
  await until(() => stores(other), "the file is opened");

  const user = await startPeer();
  await bullOf(user, options).queue().add("job", 2);
  await expect(queue().add("job", 3)).rejects.toThrow("already uses it");
  await user.drain();
  expect(await queue().getWaitingCount()).toBe(2);
});

test("a stored queue and its file move to another factory of the same peer that uses the queue", async () => {
  const [first, second] = [tempFolder(), tempFolder()];
  const peer = await startPeer();
  bullOf(peer, { dataDir: first, copies: 1 });
  await bullOf(await startPeer({ peers: [peer.address] }))
    .queue()
    .add("job", 1);
  expect(await bullOf(peer, { dataDir: second, copies: 1 }).queue().getWaitingCount()).toBe(1);
  expect([filesIn(first), filesIn(second)]).toEqual([[], ["bull%3amail.queue"]]);
});

test("the file of an obliterated queue is deleted, and written again for a later client", async () => {
  const dataDir = tempFolder();
  const peer = await startPeer();
  const mail = bullOf(peer, { dataDir, copies: 1 }).queue();
  await mail.add("job", 1);
  await mail.obliterate();
  await mail.close();
  await until(() => filesIn(dataDir).length === 0, "the file is deleted");
  await (await openQueue(await startPeer({ peers: [peer.address] }), "bull:mail")).add("2");
  await peer.close();
  expect(
    await bullOf(await startPeer(), { dataDir, copies: 1 })
      .queue()
      .getWaitingCount(),
  ).toBe(1);
});

test("a failure to close the deleted file of an obliterated queue is reported", async () => {
  const peer = await startPeer();
  const reports = [];
  peer.on("storage", (report) => reports.push(report.message));
  const mail = bullOf(peer, { dataDir: tempFolder(), copies: 1 }).queue();
  await mail.add("job", 1);
  await startPeer({ peers: [peer.address] });
  await until(() => peer.peers().some(({ isSelf }) => !isSelf), "the peers have met");
  const close = vi.spyOn(DiskFile.prototype, "close").mockRejectedValueOnce(new Error("the disk has failed"));
  onTestFinished(() => close.mockRestore());
  await mail.obliterate();
  await mail.close();
  await until(() => close.mock.calls.length > 0, "the file is closed");
  await peer.close();
  await expect.poll(() => reports).toEqual([expect.stringMatching(/cannot close .*the disk has failed/)]);
});

test("nothing remains of an obliterated queue, and its name can be used again", async () => {
  const dataDir = tempFolder();
  const peer = await startPeer();
  const { queue } = bullOf(peer, { dataDir, copies: 1 });
  const mail = queue();
  await mail.add("job", 1);
  await mail.obliterate();
  await mail.close();
  await until(() => readdirSync(dataDir).length + localQueues(peer).length === 0, "the replica and its lock are gone");
  await (await openQueue(await startPeer({ peers: [peer.address] }), "bull:mail")).add("2");
  expect(await queue().getWaitingCount()).toBe(1);
});

test("with store: false, the other processes of the peer's directory store its queues", async () => {
  const dataDir = tempFolder();
  const producer = await startPeer({ dataDir });
  const { queue } = bullOf(producer, { store: false });
  const holder = await startPeer({ dataDir });
  await queue().add("job", 1);
  expect([stores(producer), stores(holder)]).toEqual([false, true]);
});

test("a factory's folder records the queue of another service, until its own application opens that queue", async () => {
  const dataDir = tempFolder();
  const mark = join(dataDir, "foreign", "bull%3amail");
  const owner = await startPeer();
  await bullOf(owner, { dataDir: tempFolder(), copies: 1 }).queue().add("job", 1);
  const other = bullOf(await startPeer({ peers: [owner.address] }), { dataDir, copies: 1 });
  await until(() => existsSync(mark), "the queue is marked");
  expect(await other.queue().getWaitingCount()).toBe(1);
  expect(existsSync(mark)).toBe(false);
});

test("a drain leaves a closed copy in the folder of a successor, and keeps its own file", async () => {
  const [before, after] = [tempFolder(), tempFolder()];
  const old = await startPeer();
  await bullOf(old, { dataDir: before, copies: 1 }).queue().add("job", 1);
  const peer = await startPeer({ peers: [old.address] });
  const next = bullOf(peer, { dataDir: after, copies: 1 });
  await next.queue("other").add("job", 2);
  await until(() => Requests.of(old, old[extensionKey]).factories.length === 2, "the factories have met");
  await old.drain();
  expect([filesIn(before), filesIn(after).sort()]).toEqual([
    ["bull%3amail.queue"],
    ["bull%3amail.queue", "bull%3aother.queue"],
  ]);
  expect(localQueues(peer).map(({ name }) => name)).toEqual(["bull:other"]);
  expect(await next.queue().getWaitingCount()).toBe(1);
});

test("a drain next to a successor on the same folder reports nothing", async () => {
  const options = { dataDir: tempFolder(), copies: 1 };
  const old = await startPeer();
  const reports = [];
  old.on("storage", (report) => reports.push(report));
  const { queue } = bullOf(old, options);
  const next = bullOf(await startPeer({ peers: [old.address] }), options);
  await queue().add("job", 1);
  await until(() => Requests.of(old, old[extensionKey]).factories.length === 2, "the factories have met");
  await old.drain();
  expect([await next.queue().getWaitingCount(), reports]).toEqual([1, []]);
});
