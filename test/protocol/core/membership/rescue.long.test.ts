/** A peer whose neighbors all fall silent at once. */
import { expect, test } from "vitest";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";

const neighborsOf = (peer) => peer.neighbors().map(({ id }) => id);

test.each([
  [12, "connected"],
  [12, "unconnected"],
  [20, "connected"],
])("writes of one of %i peers reach %s members soon after a partition cuts off its neighbors", async (size, kind) => {
  for (const randomSeed of [1, 2, 3]) {
    await using network = await createTestNetwork({ peers: size, randomSeed, latencyMs: [1, 3] });
    await network.advance(5_000);
    const writer = network.peers.findLast((peer) => peer.neighbors().length === 5)!;
    if (kind === "connected") await network.until(writer.ask("anything"));
    const near = network.peers.filter((peer) => peer !== writer && !neighborsOf(writer).includes(peer.id)).slice(-2);
    network.partition([writer, ...near]);
    writer.latest("settings").set("color", "red");
    writer.presence("room").track("ada");
    const flushes = Promise.all([writer.latest("settings").flush(), writer.presence("room").flush()]);
    await network.until(flushes, { limitMs: 2_500 });
    const hasBoth = (peer) => peer.latest("settings").get("color") && peer.presence("room").list().length === 1;
    expect(near.some(hasBoth)).toBe(true);
  }
});

test("a peer keeps its neighbors through a short outage of its own network", async () => {
  await using network = await createTestNetwork({ peers: 12, latencyMs: [1, 3] });
  await network.advance(5_000);
  const peer = network.peers.findLast((one) => one.neighbors().length === 5)!;
  const before = neighborsOf(peer);
  network.partition([peer]);
  await network.advance(6_000);
  expect(neighborsOf(peer)).toEqual(before);
});
