import { describe, expect, test } from "vitest";
import { newsOf, PeerWorld } from "../../../support/core/peer-world.ts";
import { testIsolation } from "./isolation.ts";

describe("a member list", () => {
  testIsolation(1);

  test.each([
    ["as itself, in its place", true, true],
    ["as itself, elsewhere", true, false],
    ["as somebody else, in its place", false, true],
    ["as somebody else, elsewhere", false, false],
  ])(
    "the member list recognizes a peer that starts again %s, even with its clock set back",
    (_how, isSame, isThere) => {
      for (const backMs of [0, 3_600_000]) {
        const world = new PeerWorld(12).grow(8);
        const peer = world.peers[3]!;
        world.kill(peer);
        world.run(100);
        world.start({
          ...(isSame ? { id: peer.id } : {}),
          ...(isThere ? { address: peer.address } : {}),
          epoch: world.now - backMs,
        });
        expect(world.agreesWithin(10_000)).toBe(true);
      }
    },
  );

  test.each([2, 6])("a peer that was stopped while its links broke is readmitted soon (%i peers)", (count) => {
    const world = new PeerWorld(15).grow(count);
    const stopped = world.peers[1]!;
    const others = world.peers.filter((peer) => peer !== stopped);
    const isDead = () => others.every((peer) => peer.core.peer(stopped.id)?.status === "dead");
    stopped.process.freeze();
    world.run(500);
    world.network.resetLinks(stopped.address);
    expect(world.network.runUntil(isDead, 60_000)).toBe(true);
    stopped.process.thaw();
    expect(world.agreesWithin(10_000)).toBe(true);
  });

  test("the member list distinguishes a graceful leave from a death", () => {
    const world = new PeerWorld(13).grow(8);
    const [leaver, victim] = [world.peers[2]!, world.peers[5]!];
    world.leave(leaver);
    world.kill(victim);
    world.run(3_000);
    for (const { core } of world.peers) {
      expect([core.peer(leaver.id)?.status, core.peer(victim.id)?.status]).toEqual(["left", "dead"]);
    }
  });

  test("dead and departed peers are forgotten, and stale member lists do not bring them back", () => {
    const world = new PeerWorld(14).grow(8);
    const [leaver, victim, sleeper] = [world.peers[2]!, world.peers[5]!, world.peers[7]!];
    sleeper.process.freeze();
    world.leave(leaver);
    world.kill(victim);
    world.run(700_000);
    for (const peer of world.peers) {
      if (peer === sleeper) continue;
      const ids = peer.core.peers().map(({ id }) => id);
      expect(ids).not.toContain(leaver.id);
      expect(ids).not.toContain(victim.id);
    }
    sleeper.process.thaw();
    world.run(30_000);
    expect(world.directoryFaults()).toEqual([]);
    for (const told of world.peers.map(newsOf)) {
      const back = told.filter(({ id, at }) => (id === leaver.id || id === victim.id) && at > world.now - 30_000);
      expect(back.map(({ type }) => type)).not.toContain("join");
    }
  });
});
