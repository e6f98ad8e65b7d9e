import { expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { Absence } from "../../../../src/protocol/core/history/absence.ts";
import { historyCapability } from "../../../../src/protocol/core/model/message.ts";
import { PeerWorld } from "../../../support/core/peer-world.ts";
import { idOf } from "../../../support/numbered.ts";

/** A peer that has known the network since the time 0. */
function scene() {
  const absence = new Absence(peerDefaults.links);
  let count = 0;
  const tell = (neighbor, knownForMs, isCaughtUp = true) =>
    absence.onWatermarks(neighbor, { type: "watermarks", knownForMs, isCaughtUp, marks: [] }, 0);
  /** A neighbor that comes at `since`. By default it has known the network as long as this peer. */
  const meet = (since, { knownForMs = since, rttMs = 0, isCaughtUp = true } = {}) => {
    const contact = { id: idOf(++count), address: `10.0.0.${count}:1` };
    const neighbor = { contact, epoch: 1, since, rttMs, capabilities: historyCapability };
    absence.neighborUp(neighbor);
    tell(neighbor, knownForMs, isCaughtUp);
    return neighbor;
  };
  return { absence, tell, meet };
}

test.each([
  ["the same beginning, as it looks after some hops", 300, false],
  ["a later beginning", 1_500, true],
])(
  "after a neighbor is lost at startup, absence detection handles a neighbor that reports %s",
  (_, knownSince, isUnwitnessed) => {
    const { absence, meet } = scene();
    absence.neighborDown(3_000, meet(20), true);
    const next = meet(9_000, { knownForMs: 9_000 - knownSince });
    expect(absence.confirmed(next, 9_000) !== undefined).toBe(isUnwitnessed);
  },
);

test("a handshake reply that is read late does not shorten the period that a neighbor has witnessed", () => {
  const { absence, meet } = scene();
  absence.neighborDown(8_000, meet(5_000), true);
  const next = meet(69_000, { rttMs: 60_000, knownForMs: 9_000 });
  expect(absence.confirmed(next, 69_000)).toBeUndefined();
});

test("only a neighbor's first watermarks decide whether it is a witness", () => {
  const { absence, tell, meet } = scene();
  const [lost, other] = [meet(5_000), meet(60_000)];
  absence.neighborDown(61_000, lost, true);
  tell(other, 10);
  expect(absence.confirmed(other, 62_000)).toBeUndefined();
});

test("a loss is reported once when only a recently joined neighbor replies after the last witness is lost", () => {
  const { absence, meet } = scene();
  const [first, last] = [meet(5_000), meet(6_000)];
  const newcomer = meet(60_000, { knownForMs: 100, isCaughtUp: false });
  absence.neighborDown(61_000, first, true);
  expect(absence.confirmed(newcomer, 61_500)).toBeUndefined();
  absence.neighborDown(62_000, last, true);
  expect(absence.confirmed(newcomer, 61_900)).toBeUndefined();
  expect(absence.confirmed(newcomer, 62_500)).toEqual({ origin: last.contact.id, epoch: 1, at: 6_000 });
  expect(absence.confirmed(newcomer, 63_500)).toBeUndefined();
});

test("a restarted network that has caught up is not a witness, even if other neighbors remain", () => {
  const { absence, meet } = scene();
  const [lost, other] = [meet(5_000), meet(6_000)];
  const successor = meet(60_000, { knownForMs: 20_000 });
  absence.neighborDown(61_000, lost, true);
  expect(absence.confirmed(other, 61_500)).toBeUndefined();
  expect(absence.confirmed(successor, 61_500)?.origin).toBe(lost.contact.id);
});

test("an overloaded peer, which probes less often, reports no gap when its only neighbor is killed and replaced", () => {
  // Each moment between two probes.
  for (let steps = 24; steps < 38; steps++) {
    const world = new PeerWorld(steps).grow(2);
    const [witness, publisher] = world.peers;
    for (let step = 0; step < steps; step++) {
      world.publish(publisher);
      witness.process.freeze();
      world.run(490);
      witness.process.thaw();
      world.run(10);
    }
    world.kill(publisher);
    world.run(2_000);
    world.grow(1);
    expect(witness.core.neighbors()).toHaveLength(1);
    expect(witness.events.filter(({ type }) => type === "gap")).toEqual([]);
  }
});
