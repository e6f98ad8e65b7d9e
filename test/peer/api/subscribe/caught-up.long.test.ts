import { expect, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { createTestNetwork, type TestNetworkOptions } from "../../../../src/sim/test-network.ts";
import { seededRuns } from "../../../support/seeded.ts";

seededRuns("a late joiner has all retained messages when caughtUp resolves", 2, async (randomSeed) => {
  const network = await createTestNetwork({ randomSeed, peers: 8, lossRate: 0.05 });
  const peers = [...network.peers];
  const published: Promise<unknown>[] = [];
  for (let i = 0; i < 400; i++) {
    published.push(peers[i % 8]!.publish("orders", `${i} ${"x".repeat(i * 10)}`));
    if (i % 50 === 0) await network.advance(20);
  }
  await network.until(Promise.all(published));
  await network.advance(10_000);
  const late = network.addPeer();
  let isFirst = false;
  late.on("alone", () => {
    isFirst = true;
  });
  // It goes on meanwhile.
  const publishing = peers[1]!.publish("orders", "new");
  await network.until(late.caughtUp());
  // It has lost so many packets that it found nobody.
  if (isFirst) return;
  const orders = late.subscribe("orders");
  expect(orders.buffered).toBeGreaterThanOrEqual(400);
  await network.until(publishing);
  // At once from then on.
  await late.caughtUp();
});

test("the first peer has nothing to replay, and caughtUp rejects if the peer closes first", async () => {
  const network = await createTestNetwork({ peers: 1 });
  const [first] = network.peers as [Peer];
  await network.until(first.caughtUp());
  const late = network.addPeer();
  const waiting = late.caughtUp();
  const closing = late.close();
  await expect(waiting).rejects.toMatchObject({ code: "closed" });
  await network.until(closing);
});

/** One peer that keeps messages of 20,000 bytes. */
async function withPast(count: number, options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ peers: 1, ...options });
  const first = network.peers[0]!;
  const publish = () => first.publish("old", new Uint8Array(20_000), { allowAlone: true });
  await network.until(Promise.all(Array.from({ length: count }, publish)));
  return { network, first };
}

async function pastOf(peer: Peer): Promise<number> {
  await peer.caughtUp();
  return peer.subscribe("old").buffered;
}

test("a newcomer waits for a neighbor that pauses", async () => {
  const { network, first } = await withPast(1);
  const past = pastOf(network.addPeer());
  await network.until(() => first.neighbors().length > 0);
  network.freeze(first);
  await network.advance(2_200);
  network.thaw(first);
  expect(await network.until(past)).toBe(1);
});

seededRuns("newcomers that find each other first all wait for the replay", 2, async (randomSeed) => {
  const { network } = await withPast(60, { randomSeed, seeds: 1 });
  // The seed must know the first peer.
  await network.advance(1_000);
  const pasts = Array.from({ length: 12 }, () => pastOf(network.addPeer()));
  expect(await network.until(Promise.all(pasts))).toEqual(pasts.map(() => 60));
});

seededRuns("peers that are all new catch up", 2, async (randomSeed) => {
  const network = await createTestNetwork({ randomSeed, peers: 0, seeds: 3 });
  const pasts = Array.from({ length: 6 }, () => pastOf(network.addPeer()));
  expect(await network.until(Promise.all(pasts), { limitMs: 3_000 })).toEqual(pasts.map(() => 0));
});

test("messages behind deleted ones can be read when the newcomer has caught up", async () => {
  const { network } = await withPast(30, { config: { history: { retainedPerOriginMax: 9 } } });
  expect(await network.until(pastOf(network.addPeer()))).toBe(9);
});

test("a message that expires during the join ends the wait", async () => {
  for (let afterMs = 700; afterMs < 1_000; afterMs += 20) {
    const { network } = await withPast(1, { config: { history: { retainedMaxAgeMs: 1_000 } } });
    await network.advance(afterMs);
    const late = network.addPeer();
    await network.until(late.caughtUp(), { limitMs: 3_000 });
    expect(late.counters().gaps).toBe(0);
  }
});

test.each([1, 3])("a death in mid-transfer ends in the messages or a gap (%i old peers)", async (peers) => {
  const { network } = await withPast(200, { peers });
  await network.advance(2_000);
  const late = network.addPeer();
  await network.until(() => late.counters().delivered > 0);
  network.crash(network.peers.find(({ id }) => id === late.neighbors()[0]!.id)!);
  const count = await network.until(pastOf(late));
  expect([count + late.counters().gaps, count === 200]).toEqual([200, peers > 1]);
});

test.each(["left", "died"])("a peer alone for minutes passes on messages from a peer that %s", async (end) => {
  const { network, first } = await withPast(2, { peers: 2 });
  if (end === "left") await network.until(first.close());
  else network.crash(first);
  await network.advance(360_000);
  expect(await network.until(pastOf(network.addPeer()), { limitMs: 5_000 })).toBe(2);
});

seededRuns("newcomers that want no history get none, even if they find each other first", 4, async (randomSeed) => {
  const network = await createTestNetwork({ randomSeed, peers: 3, config: { reconcile: { history: "none" } } });
  for (let i = 0; i < 30; i++) await network.until(network.peers[i % 3]!.publish("old", `${i}`));
  const late = Array.from({ length: 6 }, () => network.addPeer());
  await network.advance(10_000);
  expect(late.map((peer) => peer.counters().delivered)).toEqual(late.map(() => 0));
  const news = late.map((peer) => peer.subscribe("new"));
  await network.until(network.peers[0]!.publish("new", "x"));
  await network.advance(3_000);
  expect(news.map(({ buffered }) => buffered)).toEqual(late.map(() => 1));
});
