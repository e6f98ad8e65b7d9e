import { describe, expect, test } from "vitest";
import { json } from "../../../../src/peer/api/messages/payload.ts";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";
import { seededRuns } from "../../../support/seeded.ts";

const name = "settings";

/** What a peer holds, as one text to compare. */
function latestAt(peer: Peer): string {
  const entries = peer
    .latest(name)
    .entries()
    .map((value) => `${value.key}=${value.text()}`);
  return entries.sort().join(" ");
}

function presentAt(peer: Peer): string {
  const present = peer
    .presence("room")
    .list()
    .map(({ key, peer: { id } }) => `${key}@${id!.slice(0, 6)}`);
  return present.sort().join(" ");
}

describe("the latest values", () => {
  test("are the same on all peers, including one that joins long after the writes", async () => {
    const network = await createTestNetwork({ peers: 5 });
    const [first, second] = network.peers as [Peer, Peer];
    await network.until(first.latest(name).ready());
    for (let i = 0; i < 500; i++) first.latest(name).set(`key ${i}`, json({ i }));
    await network.advance(1_000);
    second.latest(name).set("key 1", "changed");
    second.latest(name).delete("key 2");
    await network.advance(3_600_000);
    const late = network.addPeer();
    const values = late.latest(name);
    await network.until(values.ready());
    expect([values.entries().length, values.get("key 1")?.text(), values.get("key 2")]).toEqual([
      499,
      "changed",
      undefined,
    ]);
    expect(values.get("key 7")?.json()).toEqual({ i: 7 });
  });

  test("survive a restart of all peers in a file, and deleted keys stay deleted", async () => {
    const network = await createTestNetwork({ peers: 3 });
    const [first, second] = network.peers as [Peer, Peer];
    await network.until(first.latest(name).ready());
    const [a, b] = [first.latest(name, { file: "a" }), second.latest(name, { file: "b" })];
    expect(() => first.latest(name, { file: "b" })).toThrow("already keeps the map");
    a.set("color", "red");
    a.set("size", "3");
    await network.advance(1_000);
    // The first does not hear of the rest.
    await network.until(first.close());
    b.delete("size");
    b.set("color", "blue");
    await network.advance(1_000);
    for (const peer of [...network.peers]) await network.until(peer.close());
    const again = network.addPeer();
    const other = network.addPeer();
    const values = again.latest(name, { file: "a" });
    await network.until(values.ready());
    expect(latestAt(again)).toBe("color=red size=3");
    await network.until(other.latest(name, { file: "b" }).ready());
    await network.advance(1_000);
    expect([latestAt(again), latestAt(other)]).toEqual(["color=blue", "color=blue"]);
    // A peer without a file gets the value too.
    const late = network.addPeer();
    await network.until(late.latest(name).ready());
    expect(latestAt(late)).toBe("color=blue");
  });

  test("report changes with each key's value at the time of reading", async () => {
    const network = await createTestNetwork({ peers: 3 });
    await network.advance(3_000);
    const [first, , last] = network.peers as [Peer, Peer, Peer];
    const changes = last.latest(name).changes();
    for (const color of ["red", "green", "blue"]) first.latest(name).set("color", color);
    first.latest(name).set("size", "3");
    await network.advance(1_000);
    const told = async () => (await network.until(changes.next())).value!;
    expect((await told()).value?.text()).toBe("blue");
    expect((await told()).key).toBe("size");
    last.latest(name).delete("color");
    const { value, before } = await told();
    expect([value, before?.text()]).toEqual([undefined, "blue"]);
    const waiting = [changes.next(), changes.next()];
    await network.close();
    const end = { done: true, value: undefined };
    expect(await Promise.all([...waiting, changes.next()])).toEqual([end, end, end]);
  });
});

test("a default never overrides a value that any peer has set earlier", async () => {
  const network = await createTestNetwork({ peers: 3 });
  await network.advance(3_000);
  const [first, second] = network.peers as [Peer, Peer];
  // Like a process that has restarted, and has found nobody yet.
  network.partition([first]);
  second.latest(name).set("color", "red");
  await network.advance(1_000);
  first.latest(name).setDefault("color", "blue");
  first.latest(name).setDefault("size", "3");
  first.latest(name).setDefault("size", "4");
  expect(latestAt(first)).toBe("color=blue size=3");
  network.heal();
  await network.advance(90_000);
  expect(network.peers.map(latestAt)).toEqual(Array(3).fill("color=red size=3"));
  await network.close();
});

test("a value can be read through a proxy, frozen, and spread", async () => {
  const network = await createTestNetwork({ peers: 1 });
  const values = network.peers[0]!.latest(name);
  values.set("color", "red");
  const value = new Proxy(Object.freeze(values.get("color")!), {});
  expect([value.text(), String(value.payload), String({ ...value }.payload)]).toEqual(["red", "red", "red"]);
});

test("a closed peer rejects writes with an error", async () => {
  const network = await createTestNetwork({ peers: 2 });
  const [peer] = network.peers as [Peer];
  const [values, room] = [peer.latest(name), peer.presence("room")];
  room.track("ann");
  await network.until(peer.close());
  expect(() => values.set("color", "red")).toThrow(expect.objectContaining({ code: "closed" }));
  expect(() => room.track("ann")).toThrow(expect.objectContaining({ code: "closed" }));
  expect(room.list()).toEqual([]);
  await expect(values.ready()).rejects.toMatchObject({ code: "closed" });
});

describe("presence", () => {
  test("can be read across all rooms with a common prefix", async () => {
    const network = await createTestNetwork({ peers: 2 });
    const [first, second] = network.peers as [Peer, Peer];
    first.presence("room:1").track("ann");
    const rooms = second.presence("room:*");
    first.presence("room:2").track("ann");
    second.presence("hall").track("bob");
    await network.advance(3_000);
    const shown = () => rooms.list().map(({ map, key }) => `${key} in ${map}`);
    expect(shown().sort()).toEqual(["ann in room:1", "ann in room:2"]);
    first.presence("room:1").untrack("ann");
    await network.advance(1_000);
    expect(shown()).toEqual(["ann in room:2"]);
    expect(() => rooms.track("eve")).toThrow("is a wildcard");
    expect(() => second.latest("config/*")).toThrow("can't end with *");
    await network.until(first.close());
    await network.advance(1_000);
    expect(shown()).toEqual([]);
  });

  test("is complete on a late joiner as soon as it is ready", async () => {
    const network = await createTestNetwork({ peers: 1 });
    for (let count = 1; count <= 12; count++) {
      const peer = network.peers.at(-1)!;
      const room = peer.presence("room");
      await network.until(room.ready());
      expect(room.list()).toHaveLength(count - 1);
      room.track(`user of ${peer.address}`);
      await network.advance(1_000);
      network.addPeer();
    }
  });

  test("disappears and returns with the peer that announced it", async () => {
    const network = await createTestNetwork({ peers: 6 });
    await network.advance(3_000);
    const [first, second, third] = network.peers as [Peer, Peer, Peer];
    for (const peer of [first, second, third]) peer.presence("room").track(`user of ${peer.address}`, "x");
    second.presence("room").track("ann");
    second.presence("room").untrack("ann");
    await network.advance(500);
    for (const peer of network.peers) expect(peer.presence("room").list()).toHaveLength(3);
    network.crash(second);
    await network.until(third.close());
    await network.advance(3_000);
    expect(
      first
        .presence("room")
        .list()
        .map(({ peer }) => peer.id),
    ).toEqual([first.id]);
    expect(presentAt(network.peers[4]!)).toBe(presentAt(first));
  });
});

describe("whatever happens to the network", () => {
  seededRuns("all peers converge, and presence lists exactly the live ones", 7, async (randomSeed) => {
    const network = await createTestNetwork({ randomSeed, peers: 8, seeds: 2 });
    const random = seededRandom(randomSeed);
    await network.advance(3_000);
    const living = new Set(network.peers);
    const frozen = new Set<Peer>();
    const any = () => [...living].filter((peer) => !frozen.has(peer))[random.below(living.size - frozen.size)]!;
    const rooms = new Map<Peer, Set<string>>([...living].map((peer) => [peer, new Set()]));
    for (let step = 0; step < 150; step++) {
      const peer = any();
      const key = `key ${random.below(10)}`;
      const dice = random.below(40);
      if (dice < 15) peer.latest(name).set(key, String(step));
      else if (dice < 18) peer.latest(name).delete(key);
      else if (dice < 26) {
        peer.presence("room").track(key);
        rooms.get(peer)!.add(key);
      } else if (dice < 30) {
        peer.presence("room").untrack(key);
        rooms.get(peer)!.delete(key);
      } else if (dice === 30 && living.size > 4) {
        living.delete(peer);
        network.crash(peer);
      } else if (dice === 31 && frozen.size < 2) {
        frozen.add(peer);
        network.freeze(peer);
      } else if (dice === 32) network.partition([...living].filter(() => random.below(2) === 0));
      else if (dice === 33) {
        const newcomer = network.addPeer();
        living.add(newcomer);
        rooms.set(newcomer, new Set());
      } else if (dice > 35) {
        network.heal();
        for (const one of frozen) network.thaw(one);
        frozen.clear();
      }
      await network.advance(random.below(500));
    }
    network.heal();
    for (const one of frozen) network.thaw(one);
    await network.advance(60_000);
    const [first] = living as unknown as [Peer];
    const expected = [...living].flatMap((peer) => [...rooms.get(peer)!].map((key) => `${key}@${peer.id.slice(0, 6)}`));
    for (const peer of living) {
      expect(latestAt(peer)).toBe(latestAt(first));
      expect(presentAt(peer)).toBe(expected.sort().join(" "));
    }
  });
});
