/** A process crashes again and again, and its supervisor restarts it on the same address. */
import { expect, test } from "vitest";
import { PeerWorld, type TestPeer } from "../../../support/core/peer-world.ts";

test("the only healthy peer dials a crashing one a few times per crash, however many ids it has had", () => {
  const world = new PeerWorld(1).grow(1);
  const { core } = world.peers[0]!;
  const address = world.newAddress();
  for (let crash = 0; crash < 30; crash++) {
    const before = core.counters.dials;
    const peer = world.start({ address });
    world.run(700);
    world.kill(peer);
    world.run(1_200);
    expect(core.counters.dials - before).toBeLessThan(10);
  }
});

const setups = [2, 3, 5].flatMap((peers) =>
  [0, 1].flatMap((seeds) => ["new", "same"].map((identity) => ({ peers, seeds, identity }))),
);

test.each(setups)(
  "all member lists are right soon after each restart ($peers peers, $seeds seeds, $identity identity)",
  ({ peers, seeds, identity }) => {
    const world = new PeerWorld(1, { seeds, network: { latencyMs: [1, 3] } }).grow(peers, 1_000);
    const restart = (downMs: number): void => {
      const peer: TestPeer = world.peers.at(-1)!;
      world.kill(peer);
      world.run(downMs);
      world.start({ address: peer.address, ...(identity === "same" && { id: peer.id }) });
    };
    for (const downMs of [1, 1, 100, 1, 1_000, 100, 1, 100]) {
      restart(downMs);
      // This process ends before its predecessor is declared dead.
      world.run(80);
      restart(downMs);
      expect(world.agreesWithin(700) ? [] : world.directoryFaults()).toEqual([]);
    }
  },
);

test("the only healthy peer needs no witness if all others crash together", () => {
  const world = new PeerWorld(1).grow(4);
  for (const peer of world.peers.slice(1)) world.kill(peer);
  expect(world.agreesWithin(5_000)).toBe(true);
});
