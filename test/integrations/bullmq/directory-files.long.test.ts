/** BullMQ's queues in a data directory. */
import { expect, test } from "vitest";
import { listQueues, localQueues, openQueue } from "../../../src/durable/queue/index.ts";
import { createPeer, type Peer, type PeerOptions } from "../../../src/index.ts";
import { type BackendOptions, createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { bullOn } from "./world.ts";

const bullOf = (peer: Peer, options?: BackendOptions) => bullOn(createBackendFactory(peer, options));
const stores = (peer: Peer) => localQueues(peer).some(({ role }) => role === "leader");

async function startPeer(options?: PeerOptions) {
  const peer = closedAtEnd(await createPeer(options));
  peer.on("storage", () => {});
  return peer;
}

test("an obliterated queue is deleted, and stored again for a later client", async () => {
  const dataDir = tempFolder();
  const peer = await startPeer({ dataDir });
  const mail = bullOf(peer).queue();
  await mail.add("job", 1);
  await mail.obliterate();
  await mail.close();
  await expect.poll(() => listQueues(peer)).toEqual([]);
  await (await openQueue(await startPeer({ dataDir }), "bull:mail")).add("2");
  await peer.close();
  expect(
    await bullOf(await startPeer({ dataDir }))
      .queue()
      .getWaitingCount(),
  ).toBe(1);
});

test("nothing remains of an obliterated queue, and its name can be used again", async () => {
  const dataDir = tempFolder();
  const peer = await startPeer({ dataDir });
  const { queue } = bullOf(peer);
  const mail = queue();
  await mail.add("job", 1);
  await mail.obliterate();
  await mail.close();
  await until(() => localQueues(peer).length === 0, "the queue is gone");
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
