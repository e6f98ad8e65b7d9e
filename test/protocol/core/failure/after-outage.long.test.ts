import { expect, test } from "vitest";
import { createTestNetwork, type TestNetwork } from "../../../../src/sim/test-network.ts";

/** Cuts every path, and lets time pass. Returns a growing list for each peer, of the ids that it declares dead. */
async function blackOut(network: TestNetwork, forMs: number): Promise<string[][]> {
  const deaths = network.peers.map((peer) => {
    const ids: string[] = [];
    peer.on("dead", (event) => ids.push(event.peer.id!));
    return ids;
  });
  await network.advance(10_000);
  network.partition(...network.peers.map((peer) => [peer]));
  await network.advance(forMs);
  return deaths;
}

test.each([
  { staying: 2, lost: 1, seeds: 0, forMs: 20_000 },
  { staying: 3, lost: 2, seeds: 0, forMs: 12_000 },
  { staying: 3, lost: 2, seeds: 3, forMs: 60_000 },
  { staying: 8, lost: 4, seeds: 0, forMs: 20_000 },
])(
  "$staying peers give up $lost lost ones within 9 s after an outage of $forMs ms",
  async ({ staying, lost, seeds, forMs }) => {
    for (const randomSeed of [1, 2, 3]) {
      await using network = await createTestNetwork({ peers: staying + lost, seeds, randomSeed, latencyMs: [1, 10] });
      const deaths = await blackOut(network, forMs);
      const missing = network.peers.slice(staying);
      for (const peer of missing) network.crash(peer);
      network.partition(missing);
      await network.advance(9_000);
      const expected = missing.map(({ id }) => id).sort();
      for (const ids of deaths.slice(0, staying)) expect(ids.sort()).toEqual(expected);
    }
  },
);

test.each([0, 2_000, 4_000])(
  "a peer that returns from an outage %i ms after the others stays a member",
  async (lateMs) => {
    for (const randomSeed of [1, 2, 3, 4]) {
      await using network = await createTestNetwork({ peers: 5, randomSeed, latencyMs: [1, 10] });
      const deaths = await blackOut(network, 20_000);
      network.partition([network.peers[4]!]);
      await network.advance(lateMs);
      network.heal();
      await network.advance(20_000);
      expect(deaths.flat()).toEqual([]);
    }
  },
);

test("a declared pause that begins at the end of an outage is not cut short by the outage's accusations", async () => {
  await using network = await createTestNetwork({ peers: 4, latencyMs: [1, 10] });
  const pausing = network.addPeer({ maxPauseMs: 20_000 });
  const deaths = await blackOut(network, 20_000);
  network.freeze(pausing);
  network.heal();
  await network.advance(18_000);
  network.thaw(pausing);
  await network.advance(10_000);
  expect(deaths.flat()).toEqual([]);
});
