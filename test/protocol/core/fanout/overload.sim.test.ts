/** An overloaded network must not answer its delays with more work. */

import { expect, onTestFinished, test, vi } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { Session } from "../../../../src/protocol/core/session/session.ts";
import { StraightWorld, settled, upTo } from "./streams.ts";

/** Lets a peer run for a millisecond in every 200, like one of many processes on a full machine. */
async function starve(world: StraightWorld, peer: Peer, forMs: number, atEach = () => {}) {
  const { process } = world.of(peer);
  for (let leftMs = forMs; leftMs > 0; leftMs -= 200) {
    atEach();
    await world.run(1);
    process.freeze();
    await world.run(199);
    process.thaw();
  }
}

test("a publisher builds its links one after the other, and no message waits for one", async () => {
  const { world } = await settled(24);
  await world.run(20_000);
  const newcomer = world.add();
  // Its search for neighbors dials too.
  await world.run(3_000);
  const readers = world.peers.map((peer) => world.read(peer));
  const dials = () => newcomer.counters().dials!;
  const before = dials();
  void world.publish(newcomer, "news");
  await world.run(50);
  expect([readers.map(({ got }) => got), dials()]).toEqual([readers.map(() => [1]), before]);
  const steps: number[] = [];
  for (let step = 0; step < 100; step++) {
    const earlier = dials();
    await world.run(50);
    steps.push(dials() - earlier);
  }
  expect(steps.filter((count) => count > 0).length).toBeGreaterThan(15);
  expect(Math.max(...steps)).toBeLessThanOrEqual(2);
  world.frames = [];
  await world.stream(newcomer, 1, 100);
  expect([world.count(["straight"]), world.count(["gossip"])]).toEqual([24, 0]);
});

test("a tree carries a batch only to subscribers that have no direct link to its publisher", async () => {
  const { world, publisher } = await settled(24);
  await world.stream(publisher, 10, 1_000);
  const stranger = world.strangerTo(publisher);
  const { got } = world.read(stranger, "news", { history: "none" });
  await world.run(100);
  world.separate(publisher, stranger);
  await world.stream(publisher, 20, 500);
  const before = got.length;
  world.frames = [];
  await world.stream(publisher, 4, 50);
  expect(got.length - before).toBe(4);
  expect(world.count(["straight"])).toBe(4 * 22);
  expect(world.count(["gossip"], stranger)).toBeGreaterThanOrEqual(4);
  expect(world.count(["gossip"])).toBeLessThanOrEqual(4 * 5);
});

test("when an ack is late, five more receivers are asked instead of all", async () => {
  const { world, publisher } = await settled(16);
  const others = world.peers.filter((peer) => peer !== publisher);
  for (const peer of others) world.of(peer).process.freeze();
  void world.publish(publisher, "news").catch(() => {});
  await world.run(400);
  expect(world.count(["straight-receipt"])).toBe(5);
});

test("readers that stall together cause one request for announcements", async () => {
  const { world, publisher } = await settled(16);
  const neighbors = publisher.neighbors().map(({ id }) => id);
  const strangers = world.peers.filter((peer) => peer !== publisher && !neighbors.includes(peer.id)).slice(0, 6);
  const readers = strangers.map((peer) => world.read(peer));
  await world.run(20);
  for (const peer of strangers) world.separate(publisher, peer);
  // The request goes out after four seconds, and the readers then fetch the message.
  await world.stream(publisher, 1, 5_000);
  for (const { got } of readers) expect(got).toEqual([1]);
  expect(
    world.count(
      ["spread"],
      world.peers.find(({ id }) => id === neighbors[0]),
    ),
  ).toBe(1);
});

test("a starved publisher waits longer for its readers before it starts repairs", async () => {
  const { world, publisher } = await settled(12);
  const stranger = world.strangerTo(publisher);
  const { got } = world.read(stranger);
  const publish = () => void world.publish(publisher, "news");
  await starve(world, publisher, 2_000, publish);
  world.frames = [];
  world.network.cut(stranger.address, publisher.address);
  await starve(world, publisher, 5_000, publish);
  expect(world.count(["spread", "gossip"])).toBe(0);
  expect(got).toEqual(upTo(35));
});

test("a starved publisher does not mistake a frozen receiver for a full uplink", async () => {
  const { world, publisher } = await settled(16);
  const readers = new Map(world.peers.map((peer) => [peer, world.read(peer)]));
  const publish = () => void world.publish(publisher, "news", { bytes: 20_000 });
  await starve(world, publisher, 2_000, publish);
  const asked = world.frames.findLast(({ message }) => message.type === "straight" && message.wantsReceipt);
  const acker = world.peers.find(({ address }) => address === asked.to);
  world.of(acker).process.freeze();
  readers.delete(acker);
  await starve(world, publisher, 3_000, publish);
  await world.run(10_000);
  expect(world.count(["gossip"])).toBe(0);
  for (const { got } of readers.values()) expect(got).toEqual(upTo(25));
});

test("a publisher that stalls before it reads its acks does not mistake that for a full uplink", async () => {
  const { world, publisher, reader } = await settled(16);
  const { got } = world.read(reader);
  const { process } = world.of(publisher);
  for (const _ of upTo(3)) {
    void world.publish(publisher, "news", { bytes: 40_000 });
    await world.run(1);
    process.freeze();
    await world.run(700);
    process.thaw();
    await world.run(100);
  }
  await world.run(10_000);
  expect([got, world.count(["gossip"])]).toEqual([upTo(3), 0]);
});

test("a reader that never had a link fetches its messages at first, and trees take over only later", async () => {
  const { world, publisher } = await settled(9);
  const newcomer = world.add();
  world.separate(publisher, newcomer);
  const { got } = world.read(newcomer);
  await world.run(2_000);
  await world.stream(publisher, 20, 500);
  expect([got, world.count(["gossip"])]).toEqual([upTo(20), 0]);
  await world.stream(publisher, 30, 500);
  expect(got).toEqual(upTo(50));
  expect(world.count(["gossip"])).toBeGreaterThan(0);
});

test("publishers leave a newcomer time to catch up, and then dial it one after the other", async () => {
  const { world } = await settled(20);
  const publishers = world.peers;
  const publishAll = async () => {
    for (const peer of publishers) void world.publish(peer, "news");
    await world.run(1_000);
  };
  for (let second = 0; second < 30; second++) await publishAll();
  const newcomer = world.add();
  const { got } = world.read(newcomer);
  const links = [];
  for (let second = 0; second < 22; second++) {
    await publishAll();
    links.push(new Set(world.of(newcomer).process.linked()).size);
  }
  expect(links[13]).toBeLessThan(12);
  expect(links[15]).toBeLessThan(20);
  expect(links.at(-1)).toBe(20);
  expect(got.length).toBeGreaterThanOrEqual(21 * 20);
});

test("publishers do not wait for a peer that has started at about the same time", async () => {
  const { world } = await settled(20);
  const publishers = world.peers;
  await world.run(8_000);
  const last = world.add();
  for (let second = 0; second < 6; second++) {
    for (const peer of publishers) void world.publish(peer, "news");
    await world.run(1_000);
  }
  expect(new Set(world.of(last).process.linked()).size).toBe(20);
});

test("a starved caller sends requests on its pooled connections, and opens one more at a time", async () => {
  const { world, other: caller } = await settled(30);
  for (const peer of world.peers) if (peer !== caller) peer.answer("price", () => "");
  await world.run(20_000);
  await starve(world, caller, 1_000, () => void caller.request("price"));
  const dials = caller.counters().dials;
  const answers = [];
  await starve(world, caller, 2_000, () => answers.push(...upTo(16).map(() => caller.request("price"))));
  expect(await world.until(Promise.all(answers))).toHaveLength(160);
  // The rate limit allows one dial, and a second on credit.
  expect(caller.counters().dials - dials).toBe(2);
});

/** A starved caller, and responders to which it has no link. */
async function unlinkedCaller(count: number) {
  const { world, other: caller } = await settled(30);
  await world.run(20_000);
  const { process } = world.of(caller);
  const responders = world.peers.filter(({ id }) => !process.core.isLinkedTo(id)).slice(0, count);
  expect(responders).toHaveLength(count);
  const runs = responders.map(() => 0);
  for (const [index, peer] of responders.entries()) peer.answer("price", () => void runs[index]++);
  await starve(world, caller, 2_000);
  return { world, caller, responders, runs };
}

test.each([0, 1])("a starved caller's first request does not wait for stalled responder %i of two", async (stalled) => {
  const { world, caller, responders, runs } = await unlinkedCaller(2);
  const { process } = world.of(responders[stalled]);
  process.freeze();
  const outcome = caller.request("price", "", { timeoutMs: 4_000 }).catch((error) => error.code);
  await starve(world, caller, 4_000);
  process.thaw();
  await world.run(5_000);
  expect(await outcome).toMatchObject({ peer: { id: responders[1 - stalled].id } });
  expect([runs[stalled], runs[1 - stalled]]).toEqual([0, 1]);
});

test("all requests that wait for a handshake share one second dial", async () => {
  const { world, caller, responders } = await unlinkedCaller(6);
  const { dials } = caller.counters();
  // Only the paths to the responders are slow. Late heartbeats elsewhere would add the dials of health checks.
  const [own, ...theirs] = [caller, ...responders].map((peer) => world.of(peer).process.address);
  const isSlow = (from, to) => from === own && theirs.includes(to);
  world.network.setLatencyDraw((_, from, to) => (isSlow(from, to) || isSlow(to, from) ? 900 : 5));
  const answers = upTo(20).map(() => caller.request("price", "", { timeoutMs: 20_000 }));
  await starve(world, caller, 1_200);
  expect(caller.counters().dials - dials).toBe(1);
  await starve(world, caller, 1_400);
  expect(caller.counters().dials - dials).toBe(2);
  world.network.setLatency([1, 1]);
  expect(await world.until(Promise.all(answers))).toHaveLength(20);
});

test.each([true, false])(
  "when queues are long, a caller dials only if all its connected responders are neighbors: %s",
  async (isSo) => {
    const { world, caller } = await unlinkedCaller(6);
    if (!isSo) await world.until(caller.request("price"));
    world.peers.find(({ id }) => id === caller.neighbors()[0].id).answer("price", () => "");
    world.network.setLatency([450, 450]);
    await starve(world, caller, 4_000);
    const { dials } = caller.counters();
    const answers = upTo(2).map(() => caller.request("price"));
    await starve(world, caller, 200);
    expect(caller.counters().dials - dials).toBe(Number(isSo));
    await world.until(Promise.all(answers));
  },
);

test("when queues are long, requests avoid neighbors, whose links also carry tree traffic", async () => {
  const { world, caller, runs } = await unlinkedCaller(1);
  await world.until(caller.request("price"));
  world.peers.find(({ id }) => id === caller.neighbors()[0].id).answer("price", () => "");
  world.network.setLatency([450, 450]);
  await starve(world, caller, 4_000);
  await world.until(Promise.all(upTo(10).map(() => caller.request("price"))));
  expect(runs).toEqual([11]);
});

test("an overloaded publisher batches its messages while a neighbor's acks are late", async () => {
  const { world, publisher } = await settled(16);
  const { got } = world.read(world.strangerTo(publisher));
  world.network.setLatency([300, 300]);
  await starve(world, publisher, 4_000);
  world.frames = [];
  const sent = [];
  await starve(world, publisher, 8_000, () => sent.push(world.publish(publisher, "news")));
  await world.until(Promise.all(sent));
  await world.run(3_000);
  const batches = new Set(world.frames.flatMap(({ message }) => message.batch?.seq ?? []));
  expect(got).toEqual(upTo(40));
  expect(batches.size).toBeLessThan(20);
});

test("an overloaded publisher does not delay infrequent messages", async () => {
  const { world, publisher } = await settled(16);
  const { got } = world.read(world.strangerTo(publisher));
  world.network.setLatency([400, 400]);
  await starve(world, publisher, 6_000);
  for (const count of upTo(4)) {
    void world.publish(publisher, "news");
    await starve(world, publisher, 1_000);
    expect(got).toEqual(upTo(count));
  }
});

test("starved peers close no idle link, because a request may wait unread on it", async () => {
  const world = new StraightWorld({});
  for (let count = 0; count < 20; count++) world.add();
  await world.run(60_000);
  const caller = world.peers[0]!;
  const responder = world.strangerTo(caller);
  responder.answer("price", () => "");
  await world.until(caller.request("price"));
  const processes = [caller, responder].map((peer) => world.of(peer).process);
  for (let turn = 0; turn < 300; turn++) {
    for (const process of processes) process.freeze();
    await world.run(299);
    for (const process of processes) process.thaw();
    await world.run(1);
  }
  expect(processes[0]!.linked()).toContain(responder.address);
  await world.run(30_000);
  expect(processes[0]!.linked()).not.toContain(responder.address);
});

test("earlier publishers of a topic do not all dial a new subscriber while it starts", async () => {
  const { world } = await settled(20);
  for (const peer of world.peers) void world.publish(peer, "live", { retain: false });
  await world.run(30_000);
  const newcomer = world.add();
  const { gaps } = world.read(newcomer, "live");
  const links = () => new Set(world.of(newcomer).process.linked()).size;
  // Its links alone would not tell, because its own search for neighbors makes up to a dozen.
  const dialed = vi.spyOn(Session.prototype, "dialSucceeded");
  onTestFinished(() => dialed.mockRestore());
  const dialsToIt = () => dialed.mock.contexts.filter(({ process }) => process.id === newcomer.id).length;
  await world.run(10_000);
  expect(dialsToIt()).toBe(0);
  await world.run(22_000);
  expect([links(), gaps]).toEqual([20, []]);
  expect(dialsToIt()).toBeGreaterThan(0);
});
