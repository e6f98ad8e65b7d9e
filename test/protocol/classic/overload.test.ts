/** A classic peer whose own process is stalled or backlogged. `test/peer/net/classic-overload.long.test.ts` has real sockets. */
import { expect, test } from "vitest";
import { ClassicPeerCore, type ClassicPeerEvent } from "../../../src/protocol/classic/classic-peer-core.ts";
import { classicPeerDefaults } from "../../../src/protocol/core/classic.ts";
import type { Effects } from "../../../src/protocol/core/effects.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { ScriptedDriver } from "./scripted-driver.ts";
import { listing, others, seeds } from "./scripted-peer.ts";

const neighbor = others[0]!;

/** A peer that tests every 2 s, and whose neighbor has just stopped answering. */
function withFrozenNeighbor(driver: Pick<Effects<never, never>, "isBacklogged" | "eventLoopTurn"> = {}) {
  const config = { ...classicPeerDefaults, messages: 0, probeIntervalMs: 2_000 };
  const peer = new ScriptedDriver<ClassicPeerCore, ClassicPeerEvent>(
    (effects) => new ClassicPeerCore({ port: 6000 }, config, seededRandom(1), { ...effects, ...driver }),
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

test.each([
  [100, 7_500],
  [400, 7_600],
  [1_000, 13_000],
  [3_000, 35_000],
])("with turns of %i ms, a report needs three tests, but the ten turns of only one", (turnMs, reportedAt) => {
  const { peer, stall } = withFrozenNeighbor();
  while (peer.now < 60_000) stall(turnMs);
  expect(peer.eventsOf("silent").map(({ silences }) => silences)).toEqual([1, 2, 3]);
  expect(peer.eventsOf("dead")).toMatchObject([{ at: reportedAt }]);
});

test("an answer ends the count, although earlier tests are still open", () => {
  const { peer, stall } = withFrozenNeighbor();
  for (let turn = 0; turn < 5; turn++) stall(1_000);
  peer.conduct.set(neighbor, "answers");
  for (let turn = 0; turn < 30; turn++) stall(1_000);
  expect(peer.eventsOf("silent")).toEqual([]);
  expect(peer.core.links.all).toMatchObject([{ address: neighbor, silences: 0 }]);
});

test("a timeout does not end while the sockets are not polled", () => {
  let turn = 0;
  const { peer, misses } = withFrozenNeighbor({ eventLoopTurn: () => turn });
  peer.runTo(3_900);
  for (; turn < 8; peer.run(1)) turn++;
  expect(misses()).toEqual([]);
  turn++;
  peer.run(1);
  expect(misses()).toHaveLength(1);
});

test("a backlog of this process is no miss and causes no further tests, and the count begins when it ends", () => {
  let isBacklogged = true;
  const { peer, misses } = withFrozenNeighbor({ isBacklogged: () => isBacklogged });
  peer.runTo(60_000);
  expect(misses()).toEqual([]);
  expect(peer.eventsOf("testing").map(({ at }) => at)).toEqual([0, 2_000]);
  isBacklogged = false;
  peer.runTo(70_000);
  expect(misses()).toHaveLength(3);
  expect(peer.eventsOf("dead")).toHaveLength(1);
});
