import { describe, expect, test } from "vitest";
import { openStore } from "../../../src/durable/keys/internal.ts";
import { recoverQueue } from "../../../src/durable/queue/index.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { VirtualDisk } from "../../../src/sim/data-directory/virtual-disk.ts";
import { deployment, layouts, oneMachine, threeMachines } from "./support.ts";

/** The number of folders that a disk has set aside for a reason. */
const asidesOf = ({ replicaFiles }: VirtualDisk, reason: string) =>
  new Set(replicaFiles.map((name) => name.split("/")[1]).filter((folder) => folder?.startsWith(reason))).size;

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
  const { network, peers, open, until, leader, warnings, storedKeys } = await deployment(threeMachines);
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
  expect(threeMachines.dataDir.map(storedKeys)).toEqual([["new"], ["new"], ["new"]]);
  expect(warnings).toEqual([]);
});

test("a failover does not write the stored keys again", async () => {
  const { network, peers, open, until, leader, disk, running, storedKeys } = await deployment(threeMachines);
  const keys = await open(peers[0]!);
  await until(Promise.all(Array.from({ length: 200 }, (_, index) => keys.set(`k${index}`, "x".repeat(5_000)))));
  await network.advance(1_000);
  const left = ["a", "b", "c"].filter((_name, index) => peers[index] !== leader());
  const databases = () => left.flatMap((name) => disk(name).replicaFiles.filter((file) => file.endsWith(".db")));
  const before = databases();
  await until(keys.set("last", 1));
  network.crash(leader());
  await until((await open(running()[0]!)).set("next", 1));
  await network.advance(1_000);
  // A snapshot would have arrived as a database with a new name.
  expect(databases()).toEqual(before);
  expect(left.map((name) => storedKeys(name).length)).toEqual([202, 202]);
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

test("a damaged log loses no key, and is filled again from the whole copies", async () => {
  const { network, peers, open, until, start, disk, warnings, storedKeys } = await deployment(threeMachines);
  const keys = await open(peers[0]!);
  for (let index = 0; index < 40; index++) await until(keys.set(`k${index}`, "x".repeat(500)));
  await network.advance(1_000);
  for (const peer of peers) network.crash(peer);
  const file = disk("a").replicaFiles.findLast((name) => name.endsWith(".raft"))!;
  const bytes = disk("a").readReplicaFile(file);
  disk("a").writeReplicaFile(file, bytes.fill(0xff, bytes.length >> 1, (bytes.length >> 1) + 1_000));
  const again = ["a", "b", "c"].map((name) => start(name));
  await until((await open(again[0]!)).set("next", 1));
  await network.advance(5_000);
  expect(threeMachines.dataDir.map((name) => storedKeys(name).length)).toEqual([41, 41, 41]);
  expect(warnings.filter(({ code }) => code.startsWith("file-"))).toEqual([
    { code: "file-damaged", message: expect.stringContaining("a/hearsay.aside/damaged-1") },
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
      expect(threeMachines.dataDir.map((name) => asidesOf(disk(name), "superseded"))).toEqual([0, 1, 1]);
      expect(warnings.filter(({ code }) => code === "file-set-aside").map(({ message }) => message)).toEqual(
        others.map(() => expect.stringMatching(/hearsay keys list --data-dir [bc]\/hearsay.aside\/superseded-1/)),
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

  test("of two stores that began apart, the older one wins, and gets the keys that only the younger has", async () => {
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
    expect(await contentOf(keys)).toEqual({ room: "five moves", old: 1, new: 1 });
    expect(await until(keys.set("next", 1))).toBeGreaterThan(highest!);
    expect([..."abcde"].map((name) => asidesOf(disk(name), "superseded"))).toEqual([0, 0, 0, 1, 1]);
  });
});
