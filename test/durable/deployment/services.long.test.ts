/** Named services have a deployment each, and share one set of names. */
import { expect, test } from "vitest";
import { listStores, openKeys } from "../../../src/durable/keys/index.ts";
import { deleteQueue, listQueues, openQueue, recoverQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../src/index.ts";

/** The services shop and billing, each on three machines. */
async function twoServices() {
  const network = await createTestNetwork({ peers: 1, latencyMs: [1, 2] });
  const events: { code: string; message: string }[] = [];
  const start = (service: string, names: string) =>
    [...names].map((dataDir) => {
      const peer = network.addPeer({ dataDir, service });
      peer.on("storage", (event) => events.push(event));
      peer.on("queue-trouble", () => {});
      return peer;
    });
  const [shop, billing] = [start("shop", "abc"), start("billing", "def")];
  await network.advance(5_000);
  const until = (call) => network.until(call, { limitMs: 120_000 });
  const votersOf = async (queue) => (await until(queue.status())).voting.voters.map(({ address }) => address).sort();
  return { network, start, shop, billing, events, until, votersOf };
}

const addressesOf = (peers) => peers.map(({ address }) => address).sort();

test("a queue lives in the service that has opened it first, and the other one is its client", async () => {
  const { shop, billing, until, votersOf } = await twoServices();
  const invoices = await until(openQueue(billing[0], "invoices"));
  await until(invoices.add("first"));
  const fromShop = await until(openQueue(shop[0], "invoices"));
  await until(fromShop.add("second"));
  expect(await votersOf(fromShop)).toEqual(addressesOf(billing));
  expect(await until(invoices.counts())).toMatchObject({ waiting: 2 });
});

test("two services that open a name at the same moment begin it once", async () => {
  const { network, shop, billing, until, events } = await twoServices();
  const stores = await until(Promise.all([shop[1], billing[1]].map((peer) => openKeys(peer, "shared"))));
  const counts = await until(Promise.all(stores.map((keys) => keys.increment("count"))));
  await network.advance(10_000);
  expect([counts.sort(), events]).toEqual([[1, 2], []]);
});

test("a queue of a service that is down waits, until an operator begins it again", async () => {
  const { network, shop, billing, until, votersOf } = await twoServices();
  await until((await until(openQueue(billing[0], "invoices"))).add("first"));
  await network.advance(1_000);
  for (const peer of billing) network.crash(peer);
  await network.advance(15_000);
  const invoices = await until(openQueue(shop[0], "invoices"));
  await expect(until(invoices.counts({ waitMs: 5_000 }))).rejects.toThrow("exists, but no running machine has it");
  await until(recoverQueue(invoices));
  await until(invoices.add("second"));
  expect(await votersOf(invoices)).toEqual(addressesOf(shop));
});

test.each([
  ["another service", false],
  ["new machines of that service, which wait for a first start", true],
])("one recovery begins all names of a lost service again, on %s", async (_, isNew) => {
  const { network, start, shop, billing, until } = await twoServices();
  const openBoth = (peer) => until(Promise.all([openQueue(peer, "invoices"), openKeys(peer, "rates")]));
  const write = ([invoices, rates]) => until(Promise.all([invoices.add("job"), rates.increment("count")]));
  await write(await openBoth(billing[0]));
  await network.advance(1_000);
  for (const peer of billing) network.crash(peer);
  await network.advance(15_000);
  const [peer] = isNew ? start("billing", "gh") : shop;
  const both = await openBoth(peer);
  const wait = isNew ? "waits for" : "exists, but no running machine has it";
  await expect(until(both[0].counts({ waitMs: 5_000 }))).rejects.toThrow(wait);
  await until(recoverQueue(both[0]));
  expect((await write(both))[1]).toBe(1);
});

test("a name that its service has deleted can be begun by another", async () => {
  const { shop, billing, until, votersOf } = await twoServices();
  const first = await until(openQueue(billing[0], "invoices"));
  await until(first.add("first"));
  await until(first.close());
  expect(await until(deleteQueue(billing[0], "invoices"))).toEqual({ isGone: true });
  const second = await until(openQueue(shop[0], "invoices"));
  await until(second.add("second"));
  expect(await votersOf(second)).toEqual(addressesOf(shop));
});

test("names that both sides of a partition have begun are merged into the earlier ones, and the later ones are kept", async () => {
  const { network, shop, billing, until, events, votersOf } = await twoServices();
  network.partition(billing);
  await network.advance(30_000);
  const sides = [];
  for (const [peer, side] of [
    [billing[0], "billing"],
    [shop[0], "shop"],
  ]) {
    const [queue, keys] = await until(Promise.all([openQueue(peer, "mail"), openKeys(peer, "app")]));
    await until(Promise.all([queue.add(side), keys.set("both", side), keys.set(side, true)]));
    sides.push({ queue, keys });
    await network.advance(1_000);
  }
  network.heal();
  await network.advance(90_000);
  const { queue, keys } = sides[1];
  const entries = await until(Array.fromAsync(keys.list()));
  expect(Object.fromEntries(entries.map(({ key, value }) => [key, value]))).toEqual({
    both: "billing",
    billing: true,
    shop: true,
  });
  expect([await votersOf(queue), (await until(queue.counts())).waiting]).toEqual([addressesOf(billing), 2]);
  const names = [...(await until(listQueues(shop[0]))), ...(await until(listStores(shop[0])))].map(({ name }) => name);
  expect(names).toEqual([
    "mail",
    expect.stringMatching(/^mail\.superseded-/),
    "app",
    expect.stringMatching(/^app\.superseded-/),
  ]);
  expect(events.map(({ code }) => code)).toEqual(["file-set-aside", "file-set-aside"]);
  const kept = await until(openKeys(shop[0], names[3]));
  expect((await until(kept.get("both"))).value).toBe("shop");
});
