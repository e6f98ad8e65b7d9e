import { expect, test } from "vitest";
import { PeerWorld } from "../../support/core/peer-world.ts";
import { addressOf } from "../../support/numbered.ts";

test("peers that know only an original seed meet over the classic protocol, and then switch to one native link per pair", () => {
  const world = new PeerWorld(3);
  world.startOriginalSeed();
  for (let i = 0; i < 4; i++) {
    world.start();
    world.run(500);
  }
  world.run(180_000);
  for (const { core } of world.peers) {
    const neighbors = core.neighbors();
    expect(neighbors.map(({ dialect }) => dialect)).not.toContain("classic");
    expect(neighbors.length).toBeGreaterThan(0);
    expect(new Set(neighbors.map(({ address }) => address)).size).toBe(neighbors.length);
  }
  const key = world.publish(world.peers[0]!, 2);
  world.run(5_000);
  expect(world.peers.map(({ ordered }) => ordered)).toEqual([[key], [key], [key], [key]]);
  for (const { core } of world.peers) expect([...core.retained("origin")[0]!.messages[0]!.payload]).toEqual([1, 1]);
});

test("a peer counts as the first of its network if it finds no peer, but not if it finds classic ones", () => {
  const original = addressOf(9);
  for (const listed of [[], [original]]) {
    const world = new PeerWorld(3);
    world.startOriginalSeed().core.list.push(...listed);
    world.startSpeaker(original);
    const { core, eventsOf } = world.start();
    world.run(30_000);
    expect(core.neighbors().map(({ address }) => address)).toEqual(listed);
    expect(eventsOf("joined")).toMatchObject([{ type: "joined", alone: listed.length === 0 }]);
  }
});
