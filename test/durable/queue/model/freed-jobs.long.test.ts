/** Nothing may refer to the records of a job that is gone, whatever has happened while it was stored. */
import { expect, onTestFinished, test } from "vitest";
import { errorCharactersMax } from "../../../../src/durable/queue/model/records.ts";
import { Store } from "../../../../src/durable/queue/model/store.ts";
import { messageOf } from "../../../../src/durable/queue/worker/thrown.ts";
import { survivorsOf } from "../../../support/memory.ts";
import { cluster } from "../support/cluster.ts";
import { empty, listed, numbers } from "../support/world.ts";

/** Watches the records of jobs that any store gets. A spy would keep them as its arguments. */
function watchRecords() {
  const { apply } = Store.prototype;
  const byStore = new Map<Store, WeakRef<object>[]>();
  onTestFinished(() => void Object.assign(Store.prototype, { apply }));
  Store.prototype.apply = function (record) {
    if (!byStore.has(this)) byStore.set(this, []);
    if (["job", "state", "attribute"].includes(record.type)) byStore.get(this).push(new WeakRef(record));
    return apply.call(this, record);
  };
  // The store of a stopped process may still have its jobs.
  return () => [...byStore].flatMap(([store, records]) => (store.size === 0 && !store.isCleared ? records : []));
}

test.each(["drain", "crash"])("replicas free the jobs that they had when each restarted after a %s", async (end) => {
  const watched = watchRecords();
  const { network, replicas, app, start, until } = await cluster("abc");
  const ids = await until(Promise.all(numbers(100).map((one) => app.queue.add(one))));
  for (const [index, name] of [..."abc"].entries()) {
    if (end === "drain") await until(replicas[index].peer.drain());
    else network.crash(replicas[index].peer);
    await until(Promise.all(ids.map((id) => app.queue.update(id, { priority: index + 1 }))));
    await until(app.queue.add(name));
    replicas[index] = await start(name);
  }
  await until(listed(app.queue, "waiting"));
  app.queue.work((job) => job.log("line"), { concurrency: 20 });
  await network.advance(60_000);
  expect(await until(app.queue.counts())).toEqual(empty);
  expect(watched().length).toBeGreaterThan(600);
  expect(await survivorsOf(watched())).toBe(0);
});

test("a long error is truncated into a copy, so that the full message can be freed", () => {
  // No WeakRef can watch a string. But a slice would keep half of the last character, which the copy replaces.
  const head = "x".repeat(errorCharactersMax - 4);
  expect(messageOf(new Error(`${head}😀 and more`))).toBe(`${head}\ufffd...`);
});
