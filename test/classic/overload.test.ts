/** A classic peer whose own process is stalled or backlogged. `test/net/classic-overload.long.test.ts` has real sockets. */
import { expect, test } from "vitest";
import { ClassicPeerCore, type ClassicPeerEvent } from "../../src/classic/classic-peer-core.js";
import { classicPeerDefaults } from "../../src/core/classic.js";
import { seededRandom } from "../../src/core/random.js";
import { ScriptedDriver } from "./scripted-driver.js";
import { listing, others, seeds } from "./scripted-peer.js";

const neighbor = others[0]!;

/** A peer that tests every 2 s, and whose neighbor has just stopped answering. */
function withFrozenNeighbor(isBacklogged = () => false) {
  const config = { ...classicPeerDefaults, messages: 0, probeIntervalMs: 2_000 };
  const peer = new ScriptedDriver<ClassicPeerCore, ClassicPeerEvent>(
    (effects) => new ClassicPeerCore({ port: 6000 }, config, seededRandom(1), { ...effects, isBacklogged }),
  );
  peer.conduct.set(seeds[0]!, listing(neighbor));
  peer.core.start(0, [seeds[0]!]);
  peer.run(0);
  peer.conduct.set(neighbor, "frozen");
  peer.runTo(2_000);
  const misses = () => peer.eventsOf("silent").map(({ at }) => at);
  const stall = (forMs: number) => {
    peer.now += forMs;
    peer.run(0);
  };
  return { peer, misses, stall };
}

test("a process that keeps up reports a frozen neighbor after three timeouts", () => {
  const { peer, misses } = withFrozenNeighbor();
  peer.runTo(10_000);
  expect(misses()).toEqual([3_500, 5_500, 7_500]);
  expect(peer.eventsOf("dead")).toMatchObject([{ peer: neighbor, at: 7_500 }]);
});

test.each([300, 1_600, 60_000])("stalls of %i ms in each of the turns that a reply needs are no miss", (forMs) => {
  const { misses, stall } = withFrozenNeighbor();
  for (let turn = 0; turn < 8; turn++) stall(forMs);
  expect(misses()).toEqual([]);
});

test("a stall at the end of a timeout leaves time to read the reply", () => {
  const { peer, misses, stall } = withFrozenNeighbor();
  peer.runTo(3_400);
  stall(300);
  peer.runTo(5_000);
  expect(misses()).toEqual([4_200]);
});

test("a process that stalls all the time still reports a frozen neighbor after three misses", () => {
  const { peer, stall } = withFrozenNeighbor();
  for (let turn = 0; turn < 50; turn++) stall(1_000);
  expect(peer.eventsOf("silent").map(({ silences }) => silences)).toEqual([1, 2, 3]);
  expect(peer.eventsOf("dead")).toHaveLength(1);
});

test("a backlog of this process is no miss and causes no further tests, and the count begins when it ends", () => {
  let isBacklogged = true;
  const { peer, misses } = withFrozenNeighbor(() => isBacklogged);
  peer.runTo(60_000);
  expect(misses()).toEqual([]);
  expect(peer.eventsOf("testing").map(({ at }) => at)).toEqual([0, 2_000]);
  isBacklogged = false;
  peer.runTo(70_000);
  expect(misses()).toHaveLength(3);
  expect(peer.eventsOf("dead")).toHaveLength(1);
});
