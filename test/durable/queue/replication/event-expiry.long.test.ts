import { expect, test } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { cluster } from "../support/cluster.ts";
import { watchStores } from "../support/stores.ts";
import { numbers } from "../support/world.ts";

const minuteMs = 60_000;

test("all replicas free their events half an hour after the last listener has gone", async () => {
  const stores = watchStores();
  const { network, app, start, until } = await cluster("ab");
  let stop = await until(app.queue.listen(() => {}));
  await until(Promise.all(numbers(500).map((one) => app.queue.add(one))));
  stop();
  await network.advance(20 * minuteMs);
  stop = await until(app.queue.listen(() => {}));
  await network.advance(11 * minuteMs);
  stop();
  await start("c");
  expect(stores.map(({ events }) => events.size)).toEqual([1_000, 1_000, 1_000]);
  await network.advance(31 * minuteMs);
  for (const { events } of stores) expect(events.bytes).toBeLessThanOrEqual(65_536);
});

test("a queue of BullMQ keeps as many events for lastEventId as Redis does", async () => {
  const stores = watchStores();
  const { network, app, until } = await cluster("");
  const queue = await until(openQueue(app.peer, "bull:mail", { store: true, copies: 1 }));
  const stop = await until(queue.listen(() => {}));
  await until(Promise.all(numbers(5_100).map((one) => queue.add(one))));
  stop();
  await network.advance(31 * minuteMs);
  expect(stores[0].events.size).toBe(10_000);
});
