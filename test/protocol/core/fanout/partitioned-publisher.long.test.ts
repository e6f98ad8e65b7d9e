import { expect, test } from "vitest";
import type { PublishOptions } from "../../../../src/index.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";

/**
 * Cuts a steady publisher off from all but two peers, neither of which is its neighbor. Returns the longest time that
 * a call, or its delivery to those two, has taken afterwards.
 */
async function slowestMs(size: number, randomSeed: number, options: PublishOptions): Promise<number> {
  await using network = await createTestNetwork({ peers: size, randomSeed, latencyMs: [1, 3] });
  const publisher = network.peers.at(-1)!;
  for (const peer of network.peers) peer.listen("news", () => {});
  for (let second = 0; second < size; second++) {
    await network.until(publisher.publish("news", "before"));
    await network.advance(1_000);
  }
  const neighbors = publisher.neighbors().map(({ id }) => id);
  const near = network.peers.filter((peer) => peer !== publisher && !neighbors.includes(peer.id)).slice(-2);
  const times: number[] = [];
  for (const peer of near) peer.listen("news", (message) => void times.push(network.now - Number(message.text())));
  network.partition([publisher, ...near]);
  const count = 30;
  for (let i = 0; i < count; i++) {
    const calledAt = network.now;
    publisher.publish("news", `${calledAt}`, options).then(
      () => times.push(network.now - calledAt),
      () => times.push(Number.POSITIVE_INFINITY),
    );
    await network.advance(500);
  }
  await network.until(() => times.length === count * (near.length + 1));
  return Math.max(...times);
}

test.each([
  [8, {}],
  [12, {}],
  [12, { ack: false }],
  [12, { retain: false }],
  [18, {}],
])(
  "a publisher of %i peers that has lost its neighbors serves its other connections at once (%j)",
  async (size, options) => {
    for (const randomSeed of [1, 2, 3]) expect(await slowestMs(size, randomSeed, options)).toBeLessThan(1_000);
  },
);

test("a peer that only its publisher can't reach gets messages through the others", async () => {
  await using network = await createTestNetwork({ peers: 4, latencyMs: [1, 3] });
  const [publisher, distant] = [network.peers[0]!, network.peers[1]!];
  const delays: number[] = [];
  distant.listen("news", (message) => void delays.push(network.now - Number(message.text())));
  await network.until(publisher.publish("news", `${network.now}`));
  network.cut(publisher, distant);
  network.cut(distant, publisher);
  for (let second = 0; second < 20; second++) {
    await network.until(publisher.publish("news", `${network.now}`));
    await network.advance(1_000);
  }
  expect(delays).toHaveLength(21);
  expect(Math.max(...delays.slice(-5))).toBeLessThan(50);
});
