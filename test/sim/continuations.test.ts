/** Virtual time must not pass while the application has microtasks pending, or it would continue in a frozen process. */
import { expect, test } from "vitest";
import { createTestNetwork } from "../../src/sim/test-network.ts";
import { simulatePeers } from "../../tools/checker/common/virtual-cluster.ts";

test.each([
  [
    "a flush",
    11,
    (peer) => {
      peer.latest("settings").set("key", "value");
      return peer.latest("settings").flush();
    },
  ],
  ["a listener's ready()", 10, (peer) => peer.listen("news", () => {}).ready()],
  ["findPeers()", 10, (peer) => peer.findPeers({ answers: "price" })],
])("the code after %s runs when the reply arrives, at %i ms", async (_name, replyMs, call) => {
  const network = await createTestNetwork({ peers: 2, randomSeed: 1, latencyMs: [5, 5] });
  await network.advance(10_000);
  const start = network.now;
  const tookMs = call(network.peers[0]).then(async () => {
    for (let turn = 0; turn < 5; turn++) await undefined;
    return network.now - start;
  });
  await network.advance(5_000);
  expect(await tookMs).toBe(replyMs);
});

test("the checker's application does not continue in a process that was suspended after a flush", async () => {
  const track = [{ kind: "track", key: "a", bytes: 1 }];
  const slot = { concurrency: 0, startMs: 0 };
  const { violations } = await simulatePeers({
    randomSeed: 1,
    latencyMaxMs: 1,
    bytesPerS: 12_500_000,
    seeds: 1,
    contacts: 0,
    slots: [slot, slot],
    steps: [
      { atMs: 10_000, slot: 0, do: "calls", stages: [track, track] },
      { atMs: 10_020, slot: 0, do: "suspend", forMs: 2_000 },
    ],
  });
  expect(violations).toEqual([]);
});
