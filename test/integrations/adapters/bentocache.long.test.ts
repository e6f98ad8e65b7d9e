import { Bus } from "@boringnode/bus";
import { BentoCache, bentostore } from "bentocache";
import { memoryDriver } from "bentocache/drivers/memory";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { HearsayTransport, hearsayBusDriver } from "../../../src/integrations/adapters/bentocache.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

let here: Peer;
let there: Peer;
beforeAll(async () => {
  [here, there] = (await linkedPeers(2)) as [Peer, Peer];
});

describe("a bus over a peer", () => {
  test("receives the messages of other buses but not its own, even on a shared peer", async () => {
    const buses = [here, here, there].map((peer) => new Bus(new HearsayTransport(peer)));
    const heard: unknown[][] = [[], [], []];
    for (const [index, bus] of buses.entries()) {
      await bus.subscribe("news", (payload) => void heard[index]!.push(payload));
    }
    const payload = { keys: ["a", "b::c"], type: "set" };
    expect(await buses[0]!.publish("news", payload)).toBe(true);
    await buses[2]!.publish("news", "last");
    await expect.poll(() => heard[1]).toEqual([payload, "last"]);
    await expect.poll(() => heard[0]).toEqual(["last"]);
    await expect.poll(() => heard[2]).toEqual([payload]);
    await Promise.all(buses.map((bus) => bus.disconnect()));
    await here.publish("still", "open");
  });

  test("ignores unsubscribed channels and malformed messages", async () => {
    const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    const [from, to] = [new Bus(new HearsayTransport(here)), new Bus(new HearsayTransport(there))];
    const heard: unknown[] = [];
    await to.subscribe("left", () => void heard.push("left"));
    await to.subscribe("kept", (payload) => void heard.push(payload));
    await to.unsubscribe("left");
    await from.publish("left", 1);
    await here.publish("bus/kept", "nonsense");
    await from.publish("kept", 2);
    await expect.poll(() => heard).toEqual([2]);
    expect(warned).toHaveBeenCalledOnce();
    warned.mockRestore();
    await Promise.all([from.disconnect(), to.disconnect()]);
  });
});

test("a set, delete or clear in one process invalidates the caches of the others", async () => {
  /** The database behind the caches. */
  const truth = new Map([["user:42", "Ann"]]);
  const caches = [here, there].map((peer) => {
    const store = bentostore().useL1Layer(memoryDriver()).useBus(hearsayBusDriver({ peer }));
    return new BentoCache({ default: "users", stores: { users: store } });
  });
  const [one, other] = caches as [(typeof caches)[0], (typeof caches)[0]];
  const read = (cache: typeof one) => cache.getOrSet({ key: "user:42", factory: () => truth.get("user:42")! });
  for (const [name, change] of [
    ["Bob", () => one.set({ key: "user:42", value: "Bob" })],
    ["Cat", () => one.delete({ key: "user:42" })],
    ["Dan", () => one.clear()],
  ] as const) {
    const before = await read(other);
    truth.set("user:42", name);
    expect(await read(other)).toBe(before);
    await change();
    await expect.poll(() => read(other)).toBe(name);
  }
  await Promise.all(caches.map((cache) => cache.disconnectAll()));
});

test.each(["bentocache", "shop:eu"])("after a gap, a cache with the prefix %s forgets everything", async (prefix) => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [one, other] = network.peers.map((peer) => {
    const store = bentostore().useL1Layer(memoryDriver()).useBus(hearsayBusDriver({ peer }));
    return new BentoCache({ default: "users", prefix, stores: { users: store } });
  });
  const places = [other!.namespace("a"), other!.namespace("b").namespace("c"), other!];
  const read = () => Promise.all(places.map((place) => place.get({ key: "key" })));
  for (const place of places) await place.set({ key: "key", value: "old" });
  await network.advance(1_000);
  network.partition([network.peers[1]!]);
  await one!.delete({ key: "key" });
  await network.advance(660_000);
  expect(await read()).toEqual(["old", "old", "old"]);
  network.heal();
  await network.until(network.peers[1]!.once("gap"), { limitMs: 300_000 });
  expect(await read()).toEqual([undefined, undefined, undefined]);
  await network.until(Promise.all([one!.disconnectAll(), other!.disconnectAll()]));
});

test.each(["bentocache", "shop:eu"])(
  "after a gap, a cache with the prefix %s forgets what it has only read, even beside another application",
  async (prefix) => {
    const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
    const [near, far] = network.peers as [Peer, Peer];
    const database = memoryDriver();
    let shared: ReturnType<typeof database.factory> | undefined;
    const secondLayer = { options: {}, factory: (config: never) => (shared ??= database.factory(config)) } as never;
    const cacheOf = (store: ReturnType<typeof bentostore>, prefix: string) =>
      new BentoCache({ default: "users", prefix, stores: { users: store } });
    const withBus = (peer: Peer) => bentostore().useL1Layer(memoryDriver()).useBus(hearsayBusDriver({ peer }));
    await cacheOf(bentostore().useL2Layer(secondLayer), prefix).set({ key: "key", value: "old" });
    const [writer, reader] = [near, far].map((peer) => cacheOf(withBus(peer).useL2Layer(secondLayer), prefix));
    await reader!.get({ key: "key" });
    await network.until(cacheOf(withBus(near), "shop:us").delete({ key: "key" }));
    await network.advance(1_000);
    network.partition([far]);
    await network.until(writer!.set({ key: "key", value: "new" }));
    await network.advance(660_000);
    expect(await reader!.get({ key: "key" })).toBe("old");
    network.heal();
    await network.until(far.once("gap"), { limitMs: 300_000 });
    await network.advance(1_000);
    expect(await reader!.get({ key: "key" })).toBe("new");
  },
);
