import { expect, test } from "vitest";
import { PeerWorld } from "../../../support/core/peer-world.ts";

/** Defines the tests of a peer that is cut off for this many hours. */
export function testIsolation(hours: number): void {
  test.each([
    ["with seeds", 3],
    ["without", 0],
  ])("a peer that was cut off for very long is listed again within a minute, %s", (_how, seeds) => {
    const world = new PeerWorld(11, { seeds }).grow(5);
    const lone = world.peers[2]!;
    world.network.partition([[lone.address]]);
    world.run(hours * 3_600_000);
    const others = world.peers.filter((peer) => peer !== lone);
    for (const peer of others) expect(peer.core.peer(lone.id)?.status).not.toBe("alive");
    world.network.heal();
    expect(world.agreesWithin(60_000)).toBe(true);
  });
}
