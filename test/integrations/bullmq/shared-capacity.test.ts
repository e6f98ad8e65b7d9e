/** What operators see of a capacity that many queues share. */
import { expect, test } from "vitest";
import { numbers } from "../../durable/queue/support/world.ts";
import { jobsOf, virtualWorld } from "./virtual-world.ts";

const mail = "x".repeat(10_000);
/** Its share holds about 36 waiting jobs with the payload `mail`. */
const container = { heapBytes: 2_000_000, limitedBy: "container" } as const;

test("usage counts all queues of a heap, and each process warns once that they fill it", async () => {
  const { network, until, start } = await virtualWorld();
  const [store, client] = [await start({ store: true, copies: 1 }), await start()];
  store.heap.setLimit(container);
  const messages = [];
  for (const { peer } of [store, client])
    peer.on("queue-trouble", ({ cause, message }) => cause === "nearly-full" && messages.push(message));
  for (const name of numbers(16)) {
    await until(store.queue(name).waitUntilReady());
    await until(client.queue(name).addBulk(jobsOf(2, mail)));
  }
  await network.advance(30_000);
  const { usage, ownUsage } = await store.status("0");
  expect(usage).toBeGreaterThan(0.8);
  expect(usage).toBeCloseTo(16 * ownUsage);
  expect(messages).toEqual(Array(2).fill(expect.stringMatching(/at least 80% .* raise the container's memory limit/)));
});

test("the advice for a full queue names the limit of its smallest replica", async () => {
  const { network, until, cluster } = await virtualWorld();
  const { replicas, client, queue } = await cluster();
  replicas[1].heap.setLimit(container);
  await until(queue.add("job", mail));
  await network.advance(1_000);
  await expect(until(queue.addBulk(jobsOf(50, mail)))).rejects.toThrow("which the container's memory limit raises");
  expect(await client.status()).toMatchObject({ limitedBy: "container" });
});

test("a container that shrinks while it runs deletes no job", async () => {
  const { network, until, start } = await virtualWorld();
  const store = await start({ store: true, copies: 1 });
  const queue = store.queue();
  await until(queue.addBulk(jobsOf(60, mail)));
  await store.worker().run(20, "failed");
  store.heap.setLimit(container);
  await expect(until(queue.add("job", mail))).rejects.toMatchObject({ code: "busy" });
  await network.advance(5_000);
  expect(await until(queue.getJobCounts())).toMatchObject({ waiting: 40, failed: 20 });
});
