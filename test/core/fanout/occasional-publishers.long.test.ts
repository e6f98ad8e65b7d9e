import { expect, test } from "vitest";
import { ApiWorld, type ApiWorldOptions } from "../../support/api/api-world.js";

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

test.each(["drain", "close"] as const)("a message that is not awaited survives a %s right after it", async (end) => {
  const { world, counts, publisher, publish } = await fleet(33);
  await publish(1, 3_000);
  publisher.enqueue("news", "last");
  await world.until(publisher[end]());
  await world.run(1_000);
  expect(counts).toEqual({ delivered: 2 * 33, gaps: 0 });
});
