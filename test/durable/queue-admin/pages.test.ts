/** The pages of jobs that the dashboard shows. */
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { listRange } from "../../../src/durable/queue-admin/pages.ts";
import { virtualWorld } from "../../integrations/bullmq/virtual-world.ts";
import { alone } from "../../integrations/bullmq/world.ts";
import { numbers, queueWorld } from "../queue/support/world.ts";

async function pageOf(...args: Parameters<typeof listRange>) {
  const jobs = [];
  for await (const job of listRange(...args)) jobs.push(job);
  return jobs;
}

test("a page is full even if jobs change state faster than a round trip", async () => {
  const { network, client, replica, add } = await queueWorld();
  const store = await replica({ copies: 1 });
  await add(numbers(3_000));
  store.work(1, 10);
  await network.advance(20);
  for (const state of ["waiting", "running"] as const) {
    const page = pageOf(network.peers[0]!, client, state, { offset: 0, limit: 5, isReversed: false });
    expect(await network.until(page)).toHaveLength(5);
  }
});

test("a range of large jobs takes several messages, in either order", async () => {
  const { network, client, replica, add } = await queueWorld();
  await replica({ copies: 1 });
  await add(numbers(12).map((number) => number.padEnd(100_000)));
  const page = pageOf(network.peers[0]!, client, "waiting", { offset: 2, limit: 7, isReversed: true });
  expect((await network.until(page)).map((job) => Number(job.text()))).toEqual([9, 8, 7, 6, 5, 4, 3]);
});

test("a BullMQ job name that is not a string is shown as a string", async () => {
  const { until, start } = await virtualWorld();
  const store = await start(alone);
  const { id } = await until(store.queue().add(42 as never, 0));
  expect((await until((await openQueue(store.peer, "bull:mail")).get(id!)))!.name).toBe("42");
});
