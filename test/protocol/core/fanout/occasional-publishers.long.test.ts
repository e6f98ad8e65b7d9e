import { describe, expect, test } from "vitest";
import { ApiWorld, type ApiWorldOptions } from "../../../support/api/api-world.ts";

/** Peers that all listen to the topic `news`. */
async function fleet(size: number, options: ApiWorldOptions = {}) {
  const world = new ApiWorld({ latencyMs: [1, 2], ...options });
  const counts = { delivered: 0, gaps: 0 };
  for (let place = 0; place < size; place++) {
    const { peer } = world.start(place, [0]);
    peer.listen("news", () => void counts.delivered++);
    peer.on("gap", () => void counts.gaps++);
  }
  await world.run(10_000);
  const publisher = world.peers[20]!;
  /** Publishes, and returns how many peers the last message was sent to directly. */
  const publish = async (times: number, everyMs: number, payload: string | Uint8Array = "x"): Promise<number> => {
    for (let left = times; left > 0; left--) {
      world.frames = [];
      await world.until(publisher.publish("news", payload));
      await world.run(everyMs);
    }
    return world.count(["straight"]);
  };
  return { world, counts, publisher, publish };
}

test("among 33 peers, an occasional publisher uses a tree and dials nobody for it", async () => {
  const { counts, publisher, publish } = await fleet(33);
  const { dials } = publisher.counters();
  expect(await publish(6, 3_000)).toBe(0);
  expect(counts).toEqual({ delivered: 6 * 33, gaps: 0 });
  // Shuffles and health checks dial too.
  expect(publisher.counters().dials - dials).toBeLessThan(8);
});

test("among 32 peers, it connects to all others", async () => {
  const { publish } = await fleet(32);
  expect(await publish(3, 4_000)).toBe(31);
});

test("a steady publisher connects to all peers, and returns to a tree after five quiet minutes", async () => {
  const { world, counts, publisher, publish } = await fleet(33);
  const { inspection } = world.of(publisher).process.core;
  expect(inspection.sendsStraight).toBe(false);
  expect(await publish(60, 200)).toBe(32);
  expect(inspection.sendsStraight).toBe(true);
  expect(await publish(2, 140_000)).toBe(32);
  expect(await publish(2, 30_000)).toBe(0);
  expect(counts).toEqual({ delivered: 64 * 33, gaps: 0 });
});

describe("an occasional publisher that unretained messages have connected", () => {
  /** Connects the publisher to this many peers besides its neighbors. */
  async function connectedFleet(subscribers: number) {
    const all = await fleet(40);
    const { world, publisher } = all;
    const near = [publisher, ...publisher.neighbors()].map(({ address }) => address);
    const others = world.peers.filter(({ address }) => !near.includes(address));
    const connected = others.slice(0, subscribers);
    for (const peer of connected) peer.listen("cursor", () => {});
    await world.run(2_000);
    await world.until(publisher.publish("cursor", "x", { retain: false }));
    await world.run(5_000);
    return { ...all, connected };
  }

  test("to all peers uses those connections", async () => {
    const { counts, publish } = await connectedFleet(39);
    expect(await publish(3, 4_000)).toBe(39);
    expect(counts).toEqual({ delivered: 3 * 40, gaps: 0 });
  });

  test("to most peers uses those connections, and dials none of the rest", async () => {
    const { counts, publish } = await connectedFleet(27);
    const receivers = await publish(1, 4_000);
    expect(receivers).toBeGreaterThanOrEqual(27);
    expect(receivers).toBeLessThan(39);
    expect(await publish(5, 4_000)).toBe(receivers);
    expect(counts).toEqual({ delivered: 6 * 40, gaps: 0 });
  });

  test("returns to a tree when those messages stop, so that its own do not keep the connections open", async () => {
    const { counts, publish } = await connectedFleet(39);
    expect(await publish(20, 10_000)).toBe(39);
    expect(await publish(20, 10_000)).toBe(0);
    expect(counts).toEqual({ delivered: 40 * 40, gaps: 0 });
  });

  test("to a few peers uses a tree", async () => {
    const { counts, publish } = await connectedFleet(10);
    expect(await publish(3, 4_000)).toBe(0);
    expect(counts).toEqual({ delivered: 3 * 40, gaps: 0 });
  });

  test("reaches a newcomer, and a subscriber that was frozen", async () => {
    const { world, counts, publish, connected } = await connectedFleet(39);
    await publish(1, 3_000);
    const { process } = world.of(connected[3]!);
    process.freeze();
    void world.sleep(2_000).then(() => process.thaw());
    await publish(1, 5_000);
    expect(counts).toEqual({ delivered: 2 * 40, gaps: 0 });
    const heard = [];
    world.start(40, [0]).peer.listen("news", (message) => void heard.push(message.text()));
    await world.run(3_000);
    await publish(3, 4_000, "later");
    expect(heard.filter((text) => text === "later")).toHaveLength(3);
    expect(counts).toEqual({ delivered: 5 * 40, gaps: 0 });
  });

  test("delivers each message once if a burst follows", async () => {
    const { world, counts, publisher, publish } = await connectedFleet(27);
    await publish(3, 1_000);
    for (let left = 40; left > 0; left--) await world.until(publisher.publish("news", new Uint8Array(60_000)));
    await world.run(5_000);
    expect(counts).toEqual({ delivered: 43 * 40, gaps: 0 });
  });

  test.each(["drain", "close"] as const)("loses no message that a %s follows at once", async (end) => {
    const { world, counts, publisher } = await connectedFleet(27);
    publisher.enqueue("news", "last");
    await world.until(publisher[end]());
    await world.run(1_000);
    expect(counts).toEqual({ delivered: 40, gaps: 0 });
  });
});

test.each(["calls", "unretained messages"])(
  "an occasional publisher uses the connections of incoming %s",
  async (kind) => {
    const { world, counts, publisher, publish } = await fleet(40);
    publisher.listen("cursor", () => {});
    publisher.answer("ping", () => "pong");
    await world.run(2_000);
    for (const peer of world.peers.filter((one) => one !== publisher))
      await world.until(kind === "calls" ? peer.request("ping", "x") : peer.publish("cursor", "x", { retain: false }));
    await world.run(5_000);
    expect(await publish(3, 4_000)).toBe(39);
    await publish(35, 10_000);
    expect(await publish(1, 4_000)).toBe(0);
    expect(counts).toEqual({ delivered: 39 * 40, gaps: 0 });
  },
);

test("an occasional publisher with a zone sends one copy into each other zone", async () => {
  const zones = Array.from({ length: 33 }, (_none, place) => "abc"[place % 3]);
  const { world, publish } = await fleet(33, { zones });
  await publish(4, 4_000);
  const zoneAt = (address: string) => zones[world.peers.findIndex((peer) => peer.address === address)];
  const copies = world.frames.filter(({ message }) => "batch" in message);
  expect(copies.filter(({ from, to }) => zoneAt(from) !== zoneAt(to))).toHaveLength(2);
});

test("messages that are too large for direct fan-out don't make a publisher steady", async () => {
  const { counts, publish } = await fleet(33);
  await publish(3, 100, new Uint8Array(500_000));
  expect(await publish(3, 4_000)).toBe(0);
  expect(counts).toEqual({ delivered: 6 * 33, gaps: 0 });
});

test("a burst after a quiet time reaches a paused subscriber, and the peers below it on the tree", async () => {
  const { world, counts, publisher, publish } = await fleet(33, { tuning: { history: { retainedMaxBytes: 1e6 } } });
  await publish(3, 3_000);
  const isNearPublisher = (address: string) =>
    [publisher, ...publisher.neighbors()].some((one) => one.address === address);
  const forwarders = world.frames.flatMap(({ message, from }) => (message.type === "gossip" ? from : []));
  const paused = world.members.filter(
    ({ peer }) => forwarders.includes(peer.address) && !isNearPublisher(peer.address),
  );
  expect(paused).not.toHaveLength(0);
  for (const { process } of paused) {
    process.freeze();
    void world.sleep(1_500).then(() => process.thaw());
  }
  const row = new Uint8Array(60_000);
  for (let left = 400; left > 0; left--) await world.until(publisher.publish("news", row));
  await world.run(5_000);
  expect(counts).toEqual({ delivered: 403 * 33, gaps: 0 });
});

test("a burst reaches a subscriber that the publisher cannot dial, before retention runs out", async () => {
  const { world, counts, publisher, publish } = await fleet(33, { tuning: { history: { retainedMaxBytes: 8e6 } } });
  const near = [publisher, ...publisher.neighbors()].map(({ id }) => id);
  world.separate(publisher, world.peers.find(({ id }) => !near.includes(id))!);
  await publish(3, 3_000);
  const row = new Uint8Array(60_000);
  for (let left = 400; left > 0; left--) await world.until(publisher.publish("news", row));
  await world.run(30_000);
  expect(counts).toEqual({ delivered: 403 * 33, gaps: 0 });
  // If a peer counted twice in the audience, all receivers would announce each batch.
  const audiences = world.frames.flatMap(({ message }) => (message.type === "straight" ? message.audience : []));
  expect(new Set(audiences).size).toBe(1);
});

test.each(["drain", "close"] as const)("a message that is not awaited survives a %s right after it", async (end) => {
  const { world, counts, publisher, publish } = await fleet(33);
  await publish(1, 3_000);
  publisher.enqueue("news", "last");
  await world.until(publisher[end]());
  await world.run(1_000);
  expect(counts).toEqual({ delivered: 2 * 33, gaps: 0 });
});
