import * as fc from "fast-check";
import { expect, test } from "vitest";
import { lastOfBatch } from "../../../src/protocol/core/model/batch.ts";
import { skippedMax } from "../../../src/protocol/core/publish/own-epoch.ts";
import { PeerWorld, type TestPeer } from "../../support/core/peer-world.ts";
import { propertyRuns } from "../../support/seeded.ts";
import { aimed, attack, type Names } from "../wire/aimed-messages.ts";

/**
 * Whether a batch was forged in this peer's name, too far ahead for it to skip. Others may report the numbers below lost.
 * Only signatures prevent that, and these peers have none: see the threat model in docs/operate/security.md.
 */
function hasTakenNumbersOf({ id, epoch }: TestPeer, said): boolean {
  return said.some(({ batch }) => batch?.origin === id && batch.epoch === epoch && lastOfBatch(batch) > skippedMax);
}

// All that is sent here is written and read: what cannot be written would end the run, and a link between real processes.
test("peers survive any frames from a neighbor, and send only encodable frames", async () => {
  await fc.assert(
    fc.property(attack, fc.nat({ max: 1_000 }), (messages, randomSeed) => {
      const world = new PeerWorld(randomSeed).grow(2, 500);
      const [one, other] = world.peers as [TestPeer, TestPeer];
      const foe = world.startFoe();
      world.run(500);
      const names: Names = { victim: { id: one.id, epoch: one.core.self.epoch }, friend: other.id };
      const said = messages.map(([message, choice]) => aimed(message, choice, names));
      foe.say(said);
      world.run(2_000);
      foe.process.crash();
      const keys = world.peers.map((peer) => {
        world.publish(peer);
        // The sequence number may be high, because an attacker has published in this peer's name.
        return peer.arrived.at(-1);
      });
      const heard = (reader, index) =>
        reader.arrived.includes(keys[index]!) ||
        (reader.core.counters.gaps > 0 && hasTakenNumbersOf(world.peers[index]!, said));
      const isHeard = () => heard(one, 1) && heard(other, 0);
      expect(world.network.runUntil(isHeard, 10_000)).toBe(true);
      for (const { arrived } of world.peers) expect(new Set(arrived).size).toBe(arrived.length);
    }),
    { numRuns: propertyRuns(60) },
  );
});
