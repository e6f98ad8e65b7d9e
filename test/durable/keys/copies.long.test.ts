import { describe, expect, test } from "vitest";
import { openStore } from "../../../src/durable/keys/internal.ts";
import { asFileBytes } from "../../../src/durable/queue/file/file-bytes.ts";
import { load } from "../../../src/durable/queue/file/load.ts";
import { readHead } from "../../../src/durable/queue/file/read-head.ts";
import { recoverQueue } from "../../../src/durable/queue/index.ts";
import { Store } from "../../../src/durable/queue/model/store.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { deployment, layouts, oneMachine, replicaAt, threeMachines } from "./support.ts";

const file = "hearsay/keys/app";
const valuesIn = ({ keys }: Store) =>
  Object.fromEntries(Array.from(keys.index.from(""), ({ key, value }) => [key, JSON.parse(value)]));
const valuesAt = (peer: Peer) => valuesIn(replicaAt(peer)!.store);

async function valuesOfFile(bytes: Uint8Array) {
  const [content, store] = [asFileBytes(bytes), new Store()];
  await load(content, await readHead(content), store);
  return valuesIn(store);
}

describe.each(layouts)("on %s", (_name, layout) => {
  test("keys, deletions, lifetimes and the order of versions survive a power failure everywhere", async () => {
    const { network, peers, open, until, start, disk, contentOf, warnings } = await deployment(layout);
    const keys = await open(peers[0]!);
    await until(Promise.all([keys.set("kept", 1), keys.set("brief", 2, { ttlMs: 100_000 }), keys.set("gone", 3)]));
    const last = await until(keys.set("last", 4));
    await until(Promise.all([keys.delete("gone"), keys.delete("last")]));
    const names = [layout.dataDir!].flat();
    for (const peer of peers) network.crash(peer);
    for (const name of names) disk(name).losePower();
    await network.advance(30_000);
    const again = await open(names.map((name) => start(name))[0]!);
    expect(await contentOf(again)).toEqual({ kept: 1, brief: 2 });
    expect(await until(again.set("next", 5))).toBeGreaterThan(last!);
    await network.advance(70_000);
    expect(await contentOf(again)).toEqual({ kept: 1, next: 5 });
    expect(warnings).toEqual([]);
  });

  test("each increment counts once while the leaders crash", async () => {
    const { network, open, until, start, leader, peers } = await deployment(layout);
    const names = new Map(peers.map((peer, index) => [peer, [layout.dataDir!].flat().at(index) ?? "a"]));
    const keys = await open(start(layout === oneMachine ? "a" : undefined));
    await until(keys.get("ready"));
    const sums: number[] = [];
    let isOver = false;
    const count = async () => {
      while (!isOver) sums.push(await keys.increment("hits", { waitMs: 200_000 }));
    };
    const loops = Promise.all([count(), count(), count()]);
    for (let round = 0; round < 6 && names.has(leader()); round++) {
      await network.advance(7 + round);
      const victim = leader();
      const before = sums.length;
      network.crash(victim);
      names.set(start(names.get(victim)), names.get(victim)!);
      await network.until(() => sums.length > before + 30, { limitMs: 100_000 });
    }
    isOver = true;
    await until(loops);
    expect(sums.toSorted((one, other) => one - other)).toEqual(sums.map((_sum, index) => index + 1));
  });
});

test("a replica that was away learns of deletions, and a leader that was cut off drops its unconfirmed writes", async () => {
  const { network, peers, open, until, leader, warnings } = await deployment(threeMachines);
  await until((await open(peers[0]!)).set("old", 1));
  const cut = leader();
  const others = peers.filter((peer) => peer !== cut);
  const [alone, keys] = [await open(cut), await open(others[0]!)];
  network.partition([cut], others);
  await expect(until(alone.set("unconfirmed", 1))).rejects.toMatchObject({ code: "timeout" });
  await expect(until(alone.get("old"))).rejects.toMatchObject({ code: "timeout" });
  await until(Promise.all([keys.delete("old"), keys.set("new", 2)]));
  network.heal();
  await network.advance(60_000);
  expect(peers.map(valuesAt)).toEqual(peers.map(() => ({ new: 2 })));
  expect(warnings).toEqual([]);
});

test("a failover sends only the keys that differ", async () => {
  const { network, peers, open, until, leader, disk, running } = await deployment(threeMachines);
  const keys = await open(peers[0]!);
  await until(Promise.all(Array.from({ length: 200 }, (_, index) => keys.set(`k${index}`, "x".repeat(5_000)))));
  await network.advance(1_000);
  const left = ["a", "b", "c"].filter((_name, index) => peers[index] !== leader());
  const bytes = () => left.reduce((sum, name) => sum + disk(name).read(file).length, 0);
  const before = bytes();
  await until(keys.set("last", 1));
  network.crash(leader());
  await until((await open(running()[0]!)).set("next", 1));
  expect(bytes() - before).toBeLessThan(10_000);
  expect(running().map((peer) => Object.keys(valuesAt(peer)).length)).toEqual([202, 202]);
});

test("the keys move along when all machines are replaced, one at a time", async () => {
  const { network, peers, open, until, start, contentOf, warnings, running } = await deployment({
    ...threeMachines,
    seeds: 1,
  });
  await until((await open(peers[0]!)).set("old", 1));
  for (const [index, peer] of peers.entries()) {
    const keys = await open(start(`new-${index}`));
    await network.advance(5_000);
    await until(peer.drain());
    await until(keys.increment("moves"));
  }
  expect(await contentOf(await open(running()[0]!))).toEqual({ old: 1, moves: 3 });
  expect(warnings).toEqual([]);
});

test("empty machines wait for those that have the store, instead of starting it from nothing", async () => {
  const { network, peers, open, until, start } = await deployment({ ...threeMachines, seeds: 1 });
  await until((await open(peers[0]!)).set("moves", 5));
  for (const peer of peers) network.crash(peer);
  const [keys] = [await open(start("d")), await open(start("e"))];
  await expect(until(keys.get("moves"))).rejects.toMatchObject({ code: "timeout" });
  for (const name of ["a", "b", "c"]) start(name);
  expect((await until(keys.get("moves", { waitMs: 120_000 }))).value).toBe(5);
});

test("a damaged file loses only its own keys, and never replaces a whole copy", async () => {
  const { network, peers, open, until, start, disk, warnings } = await deployment(threeMachines);
  const keys = await open(peers[0]!);
  for (let index = 0; index < 40; index++) await until(keys.set(`k${index}`, "x".repeat(500)));
  await network.advance(1_000);
  for (const peer of peers) network.crash(peer);
  const bytes = disk("a").read(file);
  disk("a").write(file, bytes.fill(0xff, bytes.length / 2, bytes.length / 2 + 1_000));
  const again = ["a", "b", "c"].map((name) => start(name));
  await until((await open(again[0]!)).set("next", 1));
  await network.advance(5_000);
  expect(again.map((peer) => Object.keys(valuesAt(peer)).length)).toEqual([41, 41, 41]);
  expect(warnings.filter(({ code }) => code.startsWith("file-"))).toEqual([
    { code: "file-damaged", message: expect.stringMatching(/3\d keys were recovered/) },
  ]);
});

describe("copies that have diverged", () => {
  test.each(["at once", "after running by themselves"])(
    "the recovered copy wins whole when the others return %s, and theirs are set aside",
    async (when) => {
      const { network, peers, open, until, start, disk, warnings, contentOf } = await deployment(threeMachines);
      const [a, b, c] = peers as [Peer, Peer, Peer];
      await until((await open(a)).set("shared", 1));
      await network.advance(1_000);
      network.crash(a);
      const theirs = await open(b);
      await until(Promise.all([theirs.set("theirs", 2), theirs.set("shared", 2)]));
      await network.advance(1_000);
      for (const peer of [b, c]) network.crash(peer);
      const recovered = start("a");
      const client = await until(openStore(recovered, "app"));
      await until(recoverQueue(client.queue, { copies: 1 }));
      await until((await open(recovered)).set("ours", 3));
      if (when !== "at once") network.crash(recovered);
      const others = ["b", "c"].map((name) => start(name));
      let highest = 0;
      if (when !== "at once") {
        highest = (await until((await open(others[0]!)).set("theirs", 2, { waitMs: 100_000 })))!;
        start("a");
      }
      await network.advance(120_000);
      const keys = await open(others[0]!);
      expect(await contentOf(await open(others[1]!))).toEqual({ shared: 1, ours: 3 });
      expect(await until(keys.set("ours", 3))).toBeGreaterThan(highest);
      for (const name of ["b", "c"]) {
        const [[suffix, kept]] = disk(name).volume.aside;
        expect([suffix.endsWith(".superseded"), await valuesOfFile(kept)]).toEqual([true, { shared: 2, theirs: 2 }]);
      }
      expect(disk("a").volume.aside.size).toBe(0);
      expect(warnings.filter(({ code }) => code === "file-set-aside").map(({ message }) => message)).toEqual(
        others.map(() => expect.stringMatching(/^the store "app" had two copies .* a file with 2 keys was set aside/)),
      );
    },
  );

  test("the recovered copy also wins if it is that of a leader that was cut off, and has kept its term", async () => {
    const { network, peers, open, until, leader, contentOf } = await deployment(threeMachines);
    await until((await open(peers[0]!)).set("shared", 1));
    const cut = leader();
    const others = peers.filter((peer) => peer !== cut);
    const [ours, theirs] = [await open(cut), await open(others[0]!)];
    network.partition([cut], others);
    await until(theirs.set("theirs", 2));
    await network.advance(120_000);
    await until(recoverQueue((await until(openStore(cut, "app"))).queue, { copies: 1 }));
    await until(ours.set("ours", 3));
    network.heal();
    await network.advance(120_000);
    expect(await contentOf(theirs)).toEqual({ shared: 1, ours: 3 });
  });

  test("of two stores that were founded apart, the older one wins whole", async () => {
    const { network, peers, open, until, start, disk, contentOf } = await deployment(threeMachines);
    const old = await open(peers[0]!);
    await until(Promise.all([old.set("room", "five moves"), old.set("old", 1)]));
    await network.advance(1_000);
    for (const peer of peers) network.crash(peer);
    const fresh = ["d", "e"].map((name) => start(name));
    await until(recoverQueue((await until(openStore(fresh[0]!, "app"))).queue));
    const keys = await open(fresh[0]!);
    const highest = await until(keys.set("room", "one move"));
    await until(keys.set("new", 1));
    for (const name of ["a", "b", "c"]) start(name);
    await network.advance(120_000);
    expect(await contentOf(keys)).toEqual({ room: "five moves", old: 1 });
    expect(await until(keys.set("next", 1))).toBeGreaterThan(highest!);
    const kept = ["d", "e"].flatMap((name) => [...disk(name).volume.aside.values()]);
    expect(await Promise.all(kept.map(valuesOfFile))).toEqual(fresh.map(() => ({ room: "one move", new: 1 })));
  });
});
