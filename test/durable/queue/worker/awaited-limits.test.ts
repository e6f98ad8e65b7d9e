/** What holds back the jobs that a drain starts. */
import { expect, test } from "vitest";
import { run, shop } from "../support/shop.ts";
import { sleep } from "../support/world.ts";

test.each([
  ["concurrency", { concurrency: 1 }],
  ["rateLimit", { rateLimit: { max: 1, perMs: 300 } }],
])("the jobs that a drain starts keep to the queue's %s", async (_name, settings) => {
  const { network, app, orders, parcels, work, drain } = await shop();
  const starts = [];
  await network.until(parcels.configure(settings));
  function pack(): Promise<void> {
    starts.push(network.now);
    return sleep(app, 300);
  }
  work(parcels, pack, 3);
  work(orders, () => sleep(app, 200).then(() => Promise.all([..."abc"].map((text) => run(parcels, text)))));
  await network.until(orders.add("order"));
  await network.advance(100);
  await drain();
  expect(starts.map((at) => Math.floor((at - starts[0]) / 300))).toEqual([0, 1, 2]);
});

test("a drain leaves an awaited job to the worker of a process that stays, even if that is busy", async () => {
  const { network, app, all, orders, labels, done, work, drain } = await shop({ peers: 2 });
  const elsewhere = [];
  all[0][2].work((job) => {
    elsewhere.push(job.text());
    return sleep(network.peers[0], 1_000);
  });
  await network.until(labels.add("earlier"));
  await network.until(() => elsewhere.length > 0);
  work(labels);
  work(orders, () => sleep(app, 200).then(() => run(labels, "label")));
  await network.until(orders.add("order"));
  await network.advance(100);
  await drain();
  expect([done, elsewhere]).toEqual([["order"], ["earlier", "label"]]);
});
