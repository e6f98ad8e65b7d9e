/** Processes that have called a queue and gone must not fill its replicas. */

import { Queue } from "bullmq";
import { expect, test } from "vitest";
import { localQueues, openQueue } from "../../../../src/durable/queue/index.ts";
import { keyOf } from "../../../../src/durable/queue/model/records.ts";
import { createBackendFactory } from "../../../../src/integrations/bullmq/index.ts";
import { cluster } from "../support/cluster.ts";
import { listed, numbers, queueWorld } from "../support/world.ts";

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

test.each([15, 90])("calls that are resent after a partition of %i minutes take effect only once", async (minutes) => {
  const { network, replicas, app, until } = await cluster("abc");
  const { queue, peer } = replicas[0];
  await until(app.queue.counts());
  const patient = { waitMs: 120 * minuteMs };
  const calls = Promise.allSettled([app.queue.add("job", { key: "k", ...patient }), app.queue.pause(patient)]);
  // The leader has the calls, and has yet to reply.
  await network.advance(1);
  network.partition([app.peer]);
  await network.until(() => localQueues(peer)[0].status.isPaused);
  expect(await until(queue.remove("k"))).toBe(true);
  await until(queue.resume());
  await network.advance(minutes * minuteMs);
  await until(queue.add("other").then((id) => queue.remove(id)));
  network.heal();
  const outcomes = (await until(calls)).map((one) => (one.status === "rejected" ? one.reason.code : "done"));
  expect(await until(app.queue.status())).toMatchObject({ isPaused: false, counts: { waiting: 0 } });
  expect(outcomes).toEqual(["done", "done"]);
});
