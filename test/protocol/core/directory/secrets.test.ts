import { expect, test } from "vitest";
import { newsOf, PeerWorld } from "../../../support/core/peer-world.ts";

test("a change of accepted secrets reaches all peers without an application event", () => {
  const world = new PeerWorld(5).grow(12);
  const changed = world.any();
  const seen = () => world.peers.map((peer) => peer.core.peer(changed.id)!.secrets);
  expect(seen()).toEqual(world.peers.map(() => []));
  for (const peer of world.peers) peer.events.length = 0;
  for (const secrets of [["3f9c1a2b"], ["0077aa01", "3f9c1a2b"]]) {
    changed.call((core, now) => core.setProfile(now, { secrets }));
    world.run(2_000);
    expect(seen()).toEqual(world.peers.map(() => secrets));
  }
  expect(world.peers.flatMap(newsOf)).toEqual([]);
});
