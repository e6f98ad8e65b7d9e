import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createPeer, createTestNetwork, type Peer, type PeerState, type TestNetwork } from "../../../../src/index.ts";
import { extensionKey } from "../../../../src/peer/api/extension.ts";
import { ownerOf, successionOf } from "../../../../src/peer/api/membership/ownership.ts";
import { PeerStates } from "../../../../src/protocol/core/directory/peer-states.ts";
import { inTime } from "../../../support/patience.ts";
import { peerWithWarnings } from "./warnings.ts";

const keys = Array.from({ length: 60 }, (_, index) => `key ${index}`);

async function started(network: TestNetwork, ...names: (string | undefined)[]): Promise<Peer[]> {
  const peers = names.map((stableName) => network.addPeer({ stableName }));
  await network.advance(3_000);
  return peers;
}

const idsOf = (states: readonly PeerState[]) => states.map(({ id }) => id);
const namesByKey = (peer: Peer) => keys.map((key) => peer.owners(key, 2).map(({ stableName }) => stableName));
const stateOf = (asked: Peer, about: Peer) => asked.peers().find(({ id }) => id === about.id)!;

function serve(peer: Peer): void {
  peer.answer("who", () => peer.id);
}

async function responders(network: TestNetwork, caller: Peer): Promise<string[]> {
  const answers = await network.until(Promise.all(keys.map((key) => caller.request("who", "", { key }))));
  return answers.map((answer) => answer.text());
}

/** Begins a drain that lasts until the returned function is called. */
async function draining(network: TestNetwork, peer: Peer): Promise<() => Promise<void>> {
  let release!: () => void;
  peer.onDrain(() => new Promise<void>((resolve) => (release = resolve)));
  const drained = peer.drain({ timeoutMs: 600_000 });
  drained.catch(() => {});
  await network.advance(1_000);
  return () => {
    release();
    return network.until(drained);
  };
}

function counted(peer: Peer): { count: number } {
  const events = { count: 0 };
  peer.on("ownership", () => events.count++);
  return events;
}

describe("owners", () => {
  test("all peers name the same distinct owners, beginning with the one of `owner`", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const peers = await started(network, undefined, undefined, undefined, "a", "b");
    for (const key of keys) {
      const ids = idsOf(peers[0]!.owners(key, 3));
      expect(new Set(ids).size).toBe(3);
      expect(ids[0]).toBe(peers[0]!.owner(key)!.id);
      for (const peer of peers) expect(idsOf(peer.owners(key, 3))).toEqual(ids);
    }
  });

  test("the successors of a key move up when its owner dies", async () => {
    await using network = await createTestNetwork({ peers: 5 });
    await network.advance(3_000);
    const [watcher, victim] = network.peers as Peer[];
    const before = keys.map((key) => idsOf(watcher!.owners(key, Number.POSITIVE_INFINITY)));
    network.crash(victim!);
    await network.until(watcher!.once("dead"));
    const after = keys.map((key) => idsOf(watcher!.owners(key, 9)));
    expect(after).toEqual(before.map((ids) => ids.filter((id) => id !== victim!.id)));
  });

  test("only peers that match the filter are owners, and no observers", async () => {
    await using network = await createTestNetwork({ peers: 2 });
    const cache = network.addPeer({ tags: { role: "cache" } });
    const observer = network.addPeer({ tags: { role: "cache" }, observer: true });
    expect(cache.owners("key", 2)).toEqual([]);
    await network.advance(3_000);
    expect(observer.owners("key", 9)).toHaveLength(3);
    expect(idsOf(observer.owners("key", 2, { where: { tags: { role: "cache" } } }))).toEqual([cache.id]);
    expect(idsOf(observer.owners("key", 2, { where: ({ tags }) => tags.role === "cache" }))).toEqual([cache.id]);
  });

  test("invalid arguments are refused by name", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const [peer] = network.peers;
    for (const count of [0, -1, 1.5, undefined, "2"]) expect(() => peer.owners("key", count)).toThrow(/count/);
    expect(() => peer.owners(7, 2)).toThrow("key must be a string");
    expect(() => peer.owners("key", 2, { tags: {} })).toThrow("there is no option tags");
    await peer.close();
    expect(() => peer.owners("key", 2)).toThrow("closed");
  });

  test("lookups don't rebuild the member list, and still return current states", async () => {
    await using network = await createTestNetwork({ peers: 4 });
    await network.advance(3_000);
    const [peer] = network.peers as [Peer];
    peer.owner("key");
    await network.advance(5_000);
    const current = peer.peers();
    const rebuilds = vi.spyOn(PeerStates.prototype, "all");
    onTestFinished(() => rebuilds.mockRestore());
    for (const key of keys) {
      expect(current).toEqual(expect.arrayContaining([peer.owner(key), ...peer.owners(key, 2)]));
      peer.follow(key, () => {});
    }
    expect(rebuilds).not.toHaveBeenCalled();
  });

  test("a filter by status sees a suspicion at once", async () => {
    await using network = await createTestNetwork({ peers: 3 });
    await network.advance(3_000);
    const [peer, frozen] = network.peers as [Peer, Peer];
    const alive = () => peer.owners("key", 3, { where: { status: "alive" } });
    expect(alive()).toHaveLength(3);
    network.freeze(frozen);
    await network.until(peer.once("suspect"));
    expect(alive()).toHaveLength(2);
    expect(peer.owners("key", 3)).toHaveLength(3);
  });
});

describe("stable names", () => {
  test("names spread keys evenly, in an order that no release may change", () => {
    const peers = [0, 1, 2, 3].map((index) => ({ id: `${index}`.repeat(32), stableName: `cache-${index}` }));
    const counts = new Map();
    for (let index = 0; index < 8_000; index++) {
      const owner = ownerOf(`user:${index}`, peers);
      counts.set(owner, (counts.get(owner) ?? 0) + 1);
    }
    for (const peer of peers) expect(Math.abs(counts.get(peer) - 2_000)).toBeLessThan(150);
    const orders = keys.slice(0, 6).map((key) => Array.from(successionOf(key, peers), ({ id }) => id[0]).join(""));
    expect(orders).toMatchInlineSnapshot(`
      [
        "1023",
        "3120",
        "0213",
        "0123",
        "0231",
        "2310",
      ]
    `);
  });

  test("the member list shows the name, also after new tags, and hides its tag", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const [plain, named] = await started(network, undefined, "cache-0");
    named.setTags({ role: "cache" });
    await network.advance(1_000);
    expect(stateOf(plain, named).stableName).toBe("cache-0");
    expect(stateOf(plain, named).tags).toEqual({ role: "cache" });
    expect("stableName" in stateOf(named, plain)).toBe(false);
  });

  test("an invalid name, and the tag that carries it, are refused", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    for (const stableName of ["", "é".repeat(128), 7, null, "\ud800"]) {
      expect(() => network.addPeer({ stableName })).toThrow("stableName must be a name with 1 to 255 bytes");
    }
    expect(() => network.addPeer({ tags: { "hearsay.stableName": "a" } })).toThrow("use the option stableName");
  });

  test.each(["drain", "crash"])("after a %s and a restart, every key is back with its owners", async (how) => {
    await using network = await createTestNetwork({ peers: 0, seeds: 1 });
    const peers = await started(network, "a", "b", "c", "d");
    const before = namesByKey(peers[0]);
    for (const [index, stableName] of ["a", "b", "c", "d"].entries()) {
      if (how === "drain") await network.until(peers[index].drain());
      else network.crash(peers[index]);
      [peers[index]] = await started(network, stableName);
    }
    await network.advance(30_000);
    for (const peer of peers) expect(namesByKey(peer)).toEqual(before);
  });

  test("in a start-first deployment, the new process takes exactly the keys of the old one, quietly", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const [a, b, old] = await started(network, "a", "b", "c");
    const before = namesByKey(a);
    const [next] = await started(network, "c");
    const reports = [];
    for (const peer of [a, b, old, next]) {
      serve(peer);
      peer.on("duplicate-name", (event) => reports.push(event));
    }
    await network.advance(20_000);
    for (const peer of [a, old, next]) {
      expect(namesByKey(peer)).toEqual(before);
      expect(keys.flatMap((key) => idsOf(peer.owners(key, 4)))).not.toContain(old.id);
      expect(await responders(network, peer)).toEqual(keys.map((key) => peer.owner(key).id));
    }
    old.onDrain(() => new Promise(() => {}));
    await network.until(old.drain({ timeoutMs: 40_000 }).catch(() => {}));
    expect(namesByKey(a)).toEqual(before);
    expect(reports).toEqual([]);
  });

  test("if the newer of two namesakes drains, the older one has the keys again", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const [old] = await started(network, "a");
    const [next] = await started(network, "a");
    expect(idsOf(old.owners("key", 2))).toEqual([next.id]);
    await network.until(Promise.all([next.drain(), old.once("ownership")]));
    expect(idsOf(old.owners("key", 2))).toEqual([old.id]);
  });

  test("two processes that keep one name each report the other once", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const peers = await started(network, "a", "a", "b");
    peers.push(network.addPeer({ stableName: "b", observer: true }));
    const reports = peers.map(() => []);
    for (const [index, peer] of peers.entries()) peer.on("duplicate-name", (event) => reports[index].push(event));
    await network.advance(120_000);
    const about = ({ id, address }) => [{ stableName: "a", id, address, message: expect.stringContaining(address) }];
    expect(reports).toMatchObject([about(peers[1]), about(peers[0]), [], []]);
  });

  test("without a listener, a duplicate name is printed as a warning", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const [, warnings] = peerWithWarnings(network, { stableName: "a" });
    const [other] = await started(network, "a");
    await network.advance(30_000);
    expect(warnings).toEqual([expect.stringContaining(`${other.address} has the same stable name as this peer ("a")`)]);
  });

  test("a frozen predecessor that may pause for long is not reported, and owns nothing", async () => {
    await using network = await createTestNetwork({ peers: 2 });
    const old = network.addPeer({ stableName: "a", maxPauseMs: 90_000 });
    await network.advance(3_000);
    network.freeze(old);
    const [next] = await started(network, "a");
    const reports = [];
    next.on("duplicate-name", (event) => reports.push(event));
    await network.advance(60_000);
    expect(stateOf(next, old).status).toBe("suspect");
    expect(idsOf(next.owners("key", 9))).not.toContain(old.id);
    expect(reports).toEqual([]);
  });
});

describe("a peer that drains", () => {
  test.each([true, false])(
    "is marked in all member lists, without an update event (it answers: %s)",
    async (serves) => {
      await using network = await createTestNetwork({ peers: 0 });
      const [watcher, leaver] = await started(network, undefined, undefined);
      if (serves) serve(leaver);
      // The mark needs no room among the tags.
      leaver.setTags(Object.fromEntries(Array.from({ length: 64 }, (_, index) => [`tag${index}`, ""])));
      await network.advance(1_000);
      const updates = [];
      watcher.on("update", (event) => updates.push(event));
      expect(stateOf(watcher, leaver).isDraining).toBe(false);
      const finish = await draining(network, leaver);
      const [late] = await started(network, undefined);
      for (const peer of [watcher, leaver, late]) {
        expect(peer.peers({ where: { isDraining: true } })).toMatchObject([{ id: leaver.id, status: "alive" }]);
      }
      await finish();
      await network.advance(1_000);
      expect(stateOf(watcher, leaver)).toMatchObject({ status: "left", isDraining: false });
      expect(updates).toEqual([]);
    },
  );

  test("is left out by `owners` and by keyed requests, also its own, but not by `owner` and `follow`", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const peers = await started(network, undefined, undefined, undefined);
    const [watcher, leaver] = peers;
    for (const peer of peers) serve(peer);
    const before = keys.map((key) => watcher.owner(key).id);
    const key = keys[before.indexOf(leaver.id)];
    const [followed, filtered] = [[], []];
    watcher.follow(key, (owner) => followed.push(owner.id));
    watcher.follow(key, (owner) => filtered.push(owner.id), { where: { isDraining: false } });
    await draining(network, leaver);
    for (const peer of peers) {
      const owners = keys.map((one) => peer.owners(one, 1)[0].id);
      expect(owners).not.toContain(leaver.id);
      expect(await responders(network, peer)).toEqual(owners);
      expect(keys.map((one) => peer.owner(one).id)).toEqual(before);
    }
    expect(followed).toEqual([leaver.id]);
    expect(filtered).toEqual([leaver.id, watcher.owners(key, 1)[0].id]);
  });

  test("still gets its own keyed requests in a program that never calls `owners`", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const peers = await started(network, undefined, undefined, undefined);
    for (const peer of peers) serve(peer);
    await network.advance(1_000);
    const before = await responders(network, peers[0]);
    await draining(network, peers[0]);
    expect(await responders(network, peers[0])).toEqual(before);
  });

  test("answers its own keyed requests if no other peer can", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const [peer] = network.peers;
    serve(peer);
    await draining(network, peer);
    expect(peer.owners("key", 1)).toEqual([]);
    expect(await responders(network, peer)).toEqual(keys.map(() => peer.id));
  });
});

describe("the event `ownership`", () => {
  test("comes once for each change that can move a key, and for no other", async () => {
    await using network = await createTestNetwork({ peers: 3 });
    await network.advance(3_000);
    const [watcher, other] = network.peers as [Peer, Peer];
    const events = counted(watcher);
    const eventsOf = async (change: () => unknown, forMs = 3_000) => {
      events.count = 0;
      await change();
      await network.advance(forMs);
      return events.count;
    };
    let peer: Peer;
    let finish: () => Promise<void>;
    expect(await eventsOf(() => (peer = network.addPeer()))).toBe(1);
    expect(await eventsOf(() => peer.setTags({ role: "cache" }))).toBe(1);
    expect(await eventsOf(() => watcher.setTags({ role: "cache" }))).toBe(1);
    expect(await eventsOf(() => serve(peer))).toBe(0);
    expect(await eventsOf(async () => (finish = await draining(network, peer)))).toBe(1);
    expect(await eventsOf(() => finish())).toBe(1);
    expect(await eventsOf(() => (peer = network.addPeer({ observer: true })))).toBe(0);
    expect(await eventsOf(() => network.until(peer.drain()))).toBe(0);
    const stall = async (event: "suspect" | "dead") => {
      network.freeze(other);
      await network.until(watcher.once(event));
      network.thaw(other);
      await network.until(watcher.once("alive"));
    };
    expect(await eventsOf(() => stall("suspect"))).toBe(2);
    expect(await eventsOf(() => stall("dead"))).toBe(3);
    expect(await eventsOf(() => network.crash(other), 30_000)).toBe(2);
    expect(await eventsOf(() => draining(network, watcher))).toBe(1);
  });

  test("a listener and a follower that filter by status see a suspicion and its end", async () => {
    await using network = await createTestNetwork({ peers: 3 });
    await network.advance(3_000);
    const [watcher, other] = network.peers as [Peer, Peer];
    const where = { status: "alive" } as const;
    const key = keys.find((one) => watcher.owner(one)!.id === other.id)!;
    const [sizes, followed] = [[], []];
    watcher.on("ownership", () => sizes.push(watcher.owners(key, 9, { where }).length));
    watcher.follow(key, (owner) => followed.push(owner.id === other.id), { where });
    network.freeze(other);
    await network.until(watcher.once("suspect"));
    network.thaw(other);
    await network.advance(3_000);
    expect(sizes).toEqual([2, 3]);
    expect(followed).toEqual([true, false, true]);
  });

  test("it comes when this peer's own address changes", async () => {
    await using network = await createTestNetwork({ peers: 2 });
    await network.advance(3_000);
    const [peer] = network.peers;
    const events = counted(peer);
    peer[extensionKey].schedule.runner.call((core, now) => core.setProfile(now, { address: "10.9.9.9:7946" }));
    await network.advance(1);
    expect(events.count).toBe(1);
  });

  test.each(["ownership", "leave"] as const)("no listener of %s runs once the peer refuses calls", async (type) => {
    await using network = await createTestNetwork({ peers: 2 });
    await network.advance(3_000);
    const [peer, other] = network.peers as [Peer, Peer];
    const calls = [];
    peer.on(type, () => calls.push(peer.isDraining));
    // The close waits for the acknowledgement of this message, and meanwhile hears that the other peer leaves.
    peer.publish("news", "bye").catch(() => {});
    peer.setTags({});
    const closed = peer.close({ timeoutMs: 1_000 });
    expect(() => peer.owners("key", 1)).toThrow("closed");
    void other.close();
    await network.until(closed);
    await network.advance(1_000);
    expect(calls).toEqual([]);
  });

  test.each(["dead", "leave"] as const)("a listener of %s that closes the peer silences no other", async (type) => {
    await using network = await createTestNetwork({ peers: 3 });
    await network.advance(3_000);
    const [peer, other, third] = network.peers as [Peer, Peer, Peer];
    const seen = [];
    peer.on(type, () => peer.close());
    peer.on(type, () => seen.push(idsOf(peer.owners("key", 9))));
    if (type === "dead") network.crash(other);
    else void other.close();
    await network.advance(30_000);
    expect(seen).toEqual([[third.id]]);
  });

  test("a peer that closes right after its start first delivers the events since the start", async () => {
    await using first = await createPeer();
    const second = await createPeer({ peers: [first.address] });
    const seen = [];
    second.on("join", () => seen.push(idsOf(second.owners("key", 9))));
    await second.close();
    expect(seen).toEqual([[first.id]]);
  });

  test("a joining peer gets its first one when the member list is whole", async () => {
    await using network = await createTestNetwork({ peers: 8 });
    await network.advance(3_000);
    const peer = network.addPeer();
    const sizes = [];
    peer.on("ownership", () => sizes.push(peer.owners("key", 99).length));
    await network.advance(3_000);
    expect(sizes).toEqual([9]);
  });

  test("a listener that is added right after the start gets the first one", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const events = counted(network.peers[0]);
    await network.advance(1_000);
    expect(events.count).toBe(1);
    await using first = await createPeer();
    await using second = await createPeer({ peers: [first.address] });
    await inTime(second.once("ownership"), "the event of a real peer");
    expect(second.owners("key", 2)).toHaveLength(2);
  });

  test.each([1, 2, 3, 4])("a listener's last view stays current through faults (seed %i)", async (randomSeed) => {
    await using network = await createTestNetwork({ peers: 5, seeds: 1, randomSeed });
    const views = new Map();
    const view = (peer: Peer) => idsOf(peer.owners("key", 9));
    for (const peer of network.peers) peer.on("ownership", () => views.set(peer, view(peer)));
    const [one, two, frozen, victim, last] = network.peers;
    const check = async (...peers: Peer[]) => {
      await network.advance(90_000);
      for (const peer of peers) expect(views.get(peer)).toEqual(view(peer));
    };
    network.partition([one, two]);
    await check(...network.peers);
    network.heal();
    await check(...network.peers);
    // After five minutes, a peer empties its member list and learns it again.
    network.freeze(frozen);
    network.crash(victim);
    await network.advance(320_000);
    network.thaw(frozen);
    await check(one, two, frozen, last);
    expect(views.get(frozen)).toHaveLength(4);
  });
});
