/** A process crashes again and again, and its supervisor restarts it on the same address. */
import { expect, test } from "vitest";
import { PeerWorld } from "../support/peer-world.js";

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
