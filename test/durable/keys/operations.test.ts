import { describe, expect, it, onTestFinished } from "vitest";
import { deleteStore, listStores, localStores, recoverStore } from "../../../src/durable/keys/index.ts";
import { visitStore } from "../../../src/durable/keys/internal.ts";
import { deleteQueue, listQueues, openQueue, retireDirectory } from "../../../src/durable/queue/index.ts";
import type { TestNetworkOptions } from "../../../src/index.ts";
import type { QueueTroubleEvent } from "../../../src/peer/api/events/queue-trouble-event.ts";
import { deployment, layouts, oneMachine, threeMachines } from "./support.ts";

async function started(options: TestNetworkOptions) {
  const all = await deployment(options);
  onTestFinished(() => all.network.close());
  const peer = all.peers[0]!;
  const keys = await all.open(peer);
  await all.until(keys.set("color", "red"));
  return { ...all, peer, keys };
}

describe.each(layouts)("the stores of %s", (_name, layout) => {
  it("are listed apart from queues, with the leader's status", async () => {
    const { peer, keys, until, leader, network } = await started(layout);
    await until((await until(openQueue(peer, "mail"))).add("x"));
    await until(keys.lock("job"));
    await network.advance(1_000);
    expect(await until(listStores(peer))).toEqual([{ name: "app", replicas: layout === threeMachines ? 3 : 1 }]);
    expect((await until(listQueues(peer))).map(({ name }) => name)).toEqual(["mail"]);
    expect(localStores(leader())).toMatchObject([
      { name: "app", role: "leader", status: { name: "app", keys: 1, locks: 1 } },
    ]);
    expect(localStores(leader())[0]!.status!.bytes).toBeGreaterThan(160);
  });

  it("are not created by a visit", async () => {
    const { peer, until } = await started(layout);
    expect(await until(visitStore(peer, "app", {}, (store) => store.read("color")))).toMatchObject({ text: '"red"' });
    await expect(until(visitStore(peer, "typo", {}, (store) => store.read("color")))).rejects.toMatchObject({
      code: "no-responder",
      message: 'no replica of the store "typo" is running',
    });
    expect(await until(listStores(peer))).toHaveLength(1);
  });

  it("are deleted with their files, but not while a lock is held, nor as queues", async () => {
    const { peer, keys, until, open, network } = await started(layout);
    const lock = await until(keys.lock("job"));
    await expect(until(deleteStore(peer, "app"))).rejects.toMatchObject({ code: "busy" });
    await expect(until(deleteQueue(peer, "hearsay/keys/app"))).rejects.toMatchObject({ code: "bad-topic" });
    expect((await until(keys.get("color"))).value).toBe("red");
    await until(keys.close());
    expect(await until(deleteStore(peer, "app"))).toEqual({ isGone: true });
    await network.advance(1_000);
    expect(await until(listStores(peer))).toEqual([]);
    const again = await open(peer);
    expect((await until(again.get("color"))).value).toBeUndefined();
    expect((await until(again.lock("job"))).token).toBeGreaterThan(lock.token);
  });
});

it("recoverStore continues a store that has lost its majority, and no other", async () => {
  const { peer, peers, keys, until, network } = await started(threeMachines);
  await network.advance(20_000);
  await expect(until(recoverStore(peer, "app"))).rejects.toMatchObject({ code: "failed" });
  for (const other of peers.slice(1)) network.crash(other);
  await network.advance(30_000);
  expect(await until(recoverStore(peer, "app", { copies: 1 }))).toMatchObject({ copies: 1, missingReplicas: 0 });
  await until(keys.set("size", 3));
  expect((await until(keys.get("color"))).value).toBe("red");
});

it("a store without its majority is reported as a store, with the command that recovers it", async () => {
  const { peer, peers, network } = await started(threeMachines);
  const troubles: QueueTroubleEvent[] = [];
  peer.on("queue-trouble", (event) => troubles.push(event));
  await network.advance(20_000);
  for (const other of peers.slice(1)) network.crash(other);
  await network.advance(60_000);
  expect(troubles).toMatchObject([{ store: "app", cause: "missing-copies" }]);
  expect(troubles[0]!.message).toMatch(/^the store "app" waits for a majority .* run: hearsay keys recover app\./);
  expect(troubles[0]!.message).not.toMatch(/job|queue/);
});

it("a nearly full store warns until keys are deleted", async () => {
  const { peer, open, until, network } = await started(oneMachine);
  const messages: string[] = [];
  peer.on("queue-trouble", ({ message }) => messages.push(message));
  const small = await open(peer, "small", { maxBytes: 10_000 });
  await until(small.set("large", "x".repeat(8_500)));
  await network.advance(20_000);
  await until(small.delete("large"));
  await network.advance(20_000);
  expect(messages).toEqual([
    expect.stringContaining('the store "small" is at least 80% full (maxBytes is 10000): delete keys'),
    'the store "small" is no longer nearly full',
  ]);
});

it("retireDirectory moves the seats of stores, so that all old machines can go", async () => {
  const { peers, start, open, until, network } = await started(threeMachines);
  const [successor] = ["d", "e", "f"].map((dataDir) => start(dataDir));
  await network.advance(20_000);
  for (const peer of peers)
    expect(await until(retireDirectory(peer))).toMatchObject({ queues: [], stores: [{ name: "app" }] });
  for (const peer of peers) network.crash(peer);
  expect((await until((await open(successor!)).get("color", { waitMs: 120_000 }))).value).toBe("red");
});
