/** The files of BullMQ's queues in a data directory. */
import { readdirSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { DiskFile } from "../../../src/durable/queue/file/disk-file.ts";
import { localQueues, openQueue } from "../../../src/durable/queue/index.ts";
import { createPeer, type Peer, type PeerOptions } from "../../../src/index.ts";
import { type BackendOptions, createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { bullOn } from "./world.ts";

const filesIn = (folder: string) => readdirSync(folder).filter((file) => file.endsWith(".queue"));
const bullOf = (peer: Peer, options?: BackendOptions) => bullOn(createBackendFactory(peer, options));
const stores = (peer: Peer) => localQueues(peer).some(({ role }) => role === "leader");

async function startPeer(options?: PeerOptions) {
  const peer = closedAtEnd(await createPeer(options));
  peer.on("storage", () => {});
  return peer;
}

test("the file of an obliterated queue is deleted, and written again for a later client", async () => {
  const dataDir = tempFolder();
  const peer = await startPeer({ dataDir });
  const mail = bullOf(peer).queue();
  await mail.add("job", 1);
  await mail.obliterate();
  await mail.close();
  await until(() => filesIn(dataDir).length === 0, "the file is deleted");
  await (await openQueue(await startPeer({ dataDir }), "bull:mail")).add("2");
  await peer.close();
  expect(
    await bullOf(await startPeer({ dataDir }))
      .queue()
      .getWaitingCount(),
  ).toBe(1);
});

test("a failure to close the deleted file of an obliterated queue is reported", async () => {
  const peer = await startPeer({ dataDir: tempFolder() });
  const reports = [];
  peer.on("storage", (report) => reports.push(report.message));
  const mail = bullOf(peer).queue();
  await mail.add("job", 1);
  const { close: closeFile } = DiskFile.prototype;
  const close = vi.spyOn(DiskFile.prototype, "close").mockImplementationOnce(async function (this: DiskFile) {
    await closeFile.call(this);
    throw new Error("the disk has failed");
  });
  onTestFinished(() => close.mockRestore());
  await mail.obliterate();
  await mail.close();
  await until(() => close.mock.calls.length > 0, "the file is closed");
  await peer.close();
  await expect.poll(() => reports).toEqual([expect.stringMatching(/cannot close .*the disk has failed/)]);
});

test("nothing remains of an obliterated queue, and its name can be used again", async () => {
  const dataDir = tempFolder();
  const peer = await startPeer({ dataDir });
  const { queue } = bullOf(peer);
  const mail = queue();
  await mail.add("job", 1);
  await mail.obliterate();
  await mail.close();
  await until(
    () => !readdirSync(dataDir).some((file) => file.includes(".queue")) && localQueues(peer).length === 0,
    "the replica and its lock are gone",
  );
  await (await openQueue(await startPeer({ dataDir }), "bull:mail")).add("2");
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

test("a factory's dataDir is refused with the step that keeps its jobs", async () => {
  const [dataDir, other] = [tempFolder(), tempFolder()];
  const refusal = (step: string) =>
    expect.objectContaining({ code: "bad-option", message: expect.stringContaining(step) });
  const [bare, peer] = [await startPeer(), await startPeer({ dataDir })];
  expect(() => bullOf(bare, { dataDir, store: true })).toThrow(
    refusal(`pass dataDir: ${JSON.stringify(dataDir)} to createPeer`),
  );
  expect(() => bullOf(peer, { dataDir })).toThrow(refusal("remove it"));
  expect(() => bullOf(peer, { dataDir: other })).toThrow(refusal(`move the .queue files from ${other} into`));
});
