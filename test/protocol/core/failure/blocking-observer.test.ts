/** Handlers that block all the time delay a process's timeouts by some turns of its event loop, and no more. */
import { expect, test } from "vitest";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";

async function blocking(peers, blockMs, otherOptions = {}) {
  const network = await createTestNetwork({ peers: peers - 1, randomSeed: 1, latencyMs: [1, 2] });
  const [observer] = network.peers;
  const other = network.addPeer(otherOptions);
  const deaths = [];
  observer.on("dead", ({ peer }) => deaths.push(peer.id));
  const block = async (forMs) => {
    for (const end = network.now + forMs; network.now < end;) {
      await network.advance(0);
      network.freeze(observer);
      await network.advance(blockMs);
      network.thaw(observer);
      await network.advance(1);
    }
  };
  await network.advance(10_000);
  await block(15_000);
  return { network, observer, other, deaths, block };
}

// The probe, the check and the grace period each take their timeout under overload, or nine turns.
test.each([
  [2, 300, 15_000],
  [3, 300, 15_000],
  [2, 1_500, 45_000],
  [3, 1_500, 45_000],
])("one of %i peers that blocks for %i ms at a time detects a freeze within %i ms", async (peers, blockMs, limitMs) => {
  const { network, other, deaths, block } = await blocking(peers, blockMs);
  network.freeze(other);
  await block(limitMs);
  expect(deaths).toEqual([other.id]);
});

test("the publish and the flush of a peer that blocks time out if no peer acknowledges them", async () => {
  const { network, observer, other, block } = await blocking(2, 1_500, { maxPauseMs: 120_000 });
  network.freeze(other);
  const settings = observer.latest("settings");
  settings.set("key", "value");
  const codes = [];
  for (const call of [observer.publish("news", ""), settings.flush()]) call.catch(({ code }) => codes.push(code));
  await block(24_000);
  expect(codes).toEqual(["timeout", "timeout"]);
});
