/** Processes that have called a queue and gone must not fill its replicas. */

import { Queue } from "bullmq";
import { expect, test } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { CallResults } from "../../../../src/durable/queue/model/call-results.ts";
import { HeapShare } from "../../../../src/durable/queue/model/heap-share.ts";
import { idOf, keyOf } from "../../../../src/durable/queue/model/records.ts";
import { createBackendFactory } from "../../../../src/integrations/bullmq/index.ts";
import { cluster } from "../support/cluster.ts";
import { watchStores } from "../support/stores.ts";
import { listed, numbers, queueWorld, scheduleOf } from "../support/world.ts";

test("a peer that opens a queue for each request is one producer, and each of its calls takes effect", async () => {
  const { network, client, replica } = await queueWorld();
  await replica({ copies: 1 });
  const peer = network.addPeer();
  async function request(payload) {
    const queue = await openQueue(peer, "mail");
    const id = await queue.add(payload);
    if (payload % 2 === 1) expect(await queue.remove(id)).toBe(true);
    await queue.close();
    return keyOf(id).producer;
  }
  const producers = new Set();
  for (const payload of numbers(6)) producers.add(await network.until(request(payload)));
  expect(await network.until(listed(client, "waiting"))).toEqual(["0", "2", "4"]);
  expect(producers.size).toBe(1);
});

test("a peer that keeps closing a queue in mid-call reuses its producer names once the calls return", async () => {
  const { network } = await queueWorld();
  const peer = network.addPeer();
  const factory = createBackendFactory(peer);
  await network.until(openQueue(network.addPeer(), "bull:mail", { store: true, copies: 1 }));
  const ids = [];
  for (const _ of numbers(20)) {
    const queue = new Queue("mail", { connection: {} }, factory);
    ids.push((await network.until(queue.add("job", 0).finally(() => queue.close()))).id);
  }
  expect(new Set(ids).size).toBe(20);
  expect(new Set(ids.map((id) => keyOf(id).producer)).size).toBeLessThanOrEqual(2);
});

test.each(["was a worker", "has an unanswered call"])(
  "a peer that %s opens the queue under a new name",
  async (how) => {
    const { network, start, replica } = await queueWorld();
    const leader = await replica({ copies: 1 });
    const { peer, queue, work } = await start();
    const before = await network.until(queue.add("job"));
    if (how === "was a worker") work();
    else {
      network.freeze(leader.peer);
      await expect(network.until(queue.pause({ waitMs: 100 }))).rejects.toMatchObject({ code: "timeout" });
    }
    await network.until(queue.close());
    network.thaw(leader.peer);
    const after = await network.until((await openQueue(peer, "mail")).add("job"));
    expect(keyOf(after).producer).not.toBe(keyOf(before).producer);
  },
);

const minuteMs = 60_000;
/** It has space for 78 producers without jobs, and for 31,250 bytes of results. */
const smallHeap = 1_000_000;
const sumOf = (stores, amountOf) => stores.reduce((sum, store) => sum + amountOf(store), 0);

/** Three replicas of two queues. Their stores are in the order of the replicas. */
async function tenantWorld() {
  const stores = watchStores();
  const { network, app, until } = await cluster("");
  // The directories would store this queue too.
  await until(app.queue.close());
  const names = ["one", "other"];
  async function replica(dataDir) {
    const peer = network.addPeer({ dataDir });
    HeapShare.of(scheduleOf(peer)).heapBytes = smallHeap;
    await until(Promise.all(names.map((name) => openQueue(peer, name))));
    await network.advance(1_000);
    return peer;
  }
  const peers = [await replica("a"), await replica("b"), await replica("c")];
  /** Listening makes the caller a member, so that it has a new name each time, as a script has. */
  async function script(name) {
    const queue = await openQueue(app.peer, name);
    await queue.listen(() => {});
    await queue.remove(await queue.add("job"));
    await queue.close();
  }
  async function scripts(count) {
    for (const _ of numbers(count)) await until(Promise.all(names.map(script)));
    await network.advance(1_000);
  }
  return { network, until, stores, peers, replica, scripts };
}

test("producers and results are bounded across queues, but stay for as long as their senders may resend", async () => {
  const { network, stores, scripts } = await tenantWorld();
  await scripts(130);
  await network.advance(2 * minuteMs);
  await scripts(1);
  for (const store of stores) expect([store.idleProducers, store.calls.records().length]).toEqual([131, 131]);
  await network.advance(11 * minuteMs);
  await scripts(1);
  expect(sumOf(stores, (store) => store.idleProducers) / 3).toBeLessThanOrEqual(78);
  expect(sumOf(stores, (store) => store.calls.bytes) / 3).toBeLessThan(32_000);
});

test.each([
  ["are rejected if their sender was forgotten", 130, "timeout"],
  ["succeed if it is remembered", 1, "done"],
])("calls that are resent after a long partition take effect once, and %s", async (_, scriptCount, outcome) => {
  const { network, until, stores, peers, scripts } = await tenantWorld();
  const others = [...network.peers];
  const peer = network.addPeer();
  const [queue, observer] = await until(Promise.all([peer, peers[0]].map((one) => openQueue(one, "one"))));
  await until(queue.counts());
  const patient = { waitMs: 60 * minuteMs };
  const calls = Promise.allSettled([queue.add("job", patient), queue.pause(patient)]);
  while (stores[0].size === 0 || !stores[0].pause.isPaused) await network.advance(1);
  network.partition([peer], others);
  await until(observer.remove(idOf(stores[0].jobs()[0].record)));
  await until(observer.resume());
  await scripts(scriptCount);
  for (const minutes of [2, 11]) await network.advance(minutes * minuteMs).then(() => scripts(1));
  network.heal();
  const outcomes = (await until(calls)).map((one) => (one.status === "rejected" ? one.reason.code : "done"));
  expect(await until(queue.status())).toMatchObject({ isPaused: false, counts: { waiting: 0 } });
  expect(outcomes).toEqual([outcome, outcome]);
});

test("a snapshot of the stored command results keeps the time up to which senders were forgotten", () => {
  const [results, copy] = [new CallResults(), new CallResults()];
  results.apply({ type: "calls", sender: "change a", last: 1, results: "{}" });
  for (const minutes of [1, 11]) results.shrink(0, minutes * minuteMs);
  for (const record of results.records()) copy.apply(record);
  expect([copy.get("change a"), copy.forgottenUntil]).toEqual([undefined, minuteMs]);
});

test("producers are not forgotten early while a replica is absent, so its old jobs do not become doubtful", async () => {
  const { network, until, stores, peers, replica, scripts } = await tenantWorld();
  const queue = await until(openQueue(peers[0], "one"));
  const id = await until(queue.add("job"));
  await network.advance(1_000);
  network.crash(peers[2]);
  await until(queue.remove(id));
  await scripts(60);
  await network.advance(15 * minuteMs);
  await replica("c");
  expect(await until(queue.status())).toMatchObject({ doubtfulJobs: 0 });
  expect(sumOf(stores.slice(0, 2), (store) => store.idleProducers)).toBeLessThanOrEqual(78);
});
