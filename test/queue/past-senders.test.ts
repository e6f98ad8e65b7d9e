/** Processes that have called a queue and gone must not fill its replicas. */
import { expect, test } from "vitest";
import { openQueue } from "../../src/queue/index.js";
import { keyOf } from "../../src/queue/model/records.js";
import { listed, numbers, queueWorld } from "./world.js";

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
