/** When a seed tests a peer, and what it takes to remove one. Leases last 25 s, and a test times out after 2 s. */
import { describe, expect, test } from "vitest";
import { helloOf, peerAddress } from "./registering-peers.ts";
import { ScriptedSeed } from "./scripted-seed.ts";

const peer = peerAddress(1);

describe("a reported peer", () => {
  test("is removed at the second timeout in a row", () => {
    const seed = new ScriptedSeed().register(peer, "frozen").report(peer);
    seed.runTo(20_000);
    expect(seed.dialTimes(peer)).toEqual([0, 2_000]);
    expect(seed.eventsOf("removed")).toMatchObject([{ at: 4_000, peer, evidence: "silent", reporters: 1 }]);
  });

  test("is kept if it answers after one timeout, and gets a new lease from then", () => {
    const seed = new ScriptedSeed().register(peer, "frozen").report(peer);
    seed.conduct.set(peer, "answers");
    seed.runTo(30_000);
    expect(seed.eventsOf("kept")).toMatchObject([{ at: 2_000, peer }]);
    expect(seed.dialTimes(peer)).toEqual([0, 2_000, 27_000]);
  });

  test("is not removed sooner if more reports arrive during a test", () => {
    const seed = new ScriptedSeed().register(peer, "frozen").report(peer).report(peer).report(peer);
    seed.runTo(20_000);
    expect(seed.dialTimes(peer)).toEqual([0, 2_000]);
    expect(seed.eventsOf("removed")).toMatchObject([{ at: 4_000 }]);
  });

  test("is not blamed while the seed has no sockets", () => {
    const seed = new ScriptedSeed().register(peer, "local").report(peer);
    seed.runTo(12_000);
    seed.conduct.set(peer, "answers");
    seed.runTo(20_000);
    expect(seed.dialTimes(peer)).toEqual([0, 5_000, 10_000, 15_000]);
    expect(seed.core.peers()).toEqual([peer]);
  });

  test("gets more time if the seed itself has stalled, because its answer may wait unread", () => {
    const seed = new ScriptedSeed().register(peer, "frozen").report(peer);
    seed.runTo(3_000);
    seed.now = 10_000;
    seed.runTo(20_000);
    // The second test had a second left, of which the stall has used one step of 200 ms.
    expect(seed.eventsOf("removed")).toMatchObject([{ at: 10_800 }]);
  });

  test("does not escape the test by registering, because others must be able to reach it", () => {
    const seed = new ScriptedSeed().register(peer, "local").report(peer).register(peer, "refused");
    seed.runTo(20_000);
    expect(seed.eventsOf("removed")).toMatchObject([{ at: 5_000, evidence: "refused", reporters: 1 }]);
  });

  test("counts as removed in later reports, until it registers again", () => {
    const seed = new ScriptedSeed().register(peer, "refused").report(peer).report(peer);
    seed.register(peer, "answers").report(peer);
    expect(seed.eventsOf("reported").map(({ known, wasRemoved }) => [known, wasRemoved])).toEqual([
      [true, undefined],
      [false, true],
      [true, undefined],
    ]);
  });
});

describe("at the end of its lease", () => {
  test("a native peer is removed at the third timeout, with pauses in between", () => {
    const seed = new ScriptedSeed();
    seed.conduct.set(peer, "frozen");
    seed.say(peer, ...helloOf(1, {}, { type: "register" }));
    seed.runTo(100_000);
    expect(seed.dialTimes(peer)).toEqual([25_000, 32_000, 39_000]);
    expect(seed.eventsOf("removed")).toMatchObject([{ at: 41_000, evidence: "silent", reporters: 0 }]);
  });

  test("a dead classic peer waits two more leases for a report, and is then tested a last time", () => {
    const seed = new ScriptedSeed().register(peer, "refused");
    seed.runTo(100_000);
    expect(seed.dialTimes(peer)).toEqual([25_000, 75_000]);
    expect(seed.eventsOf("removed")).toMatchObject([{ at: 75_000, evidence: "refused", reporters: 0 }]);
  });

  test("a report ends that wait", () => {
    const seed = new ScriptedSeed().register(peer, "refused");
    seed.runTo(30_000);
    expect(seed.report(peer).eventsOf("removed")).toMatchObject([{ at: 30_000, reporters: 1 }]);
  });

  test("a new registration cancels that wait, so a restarted peer is not removed for its predecessor's death", () => {
    const seed = new ScriptedSeed().register(peer, "refused");
    seed.runTo(74_000);
    // The original program registers before it listens.
    seed.register(peer, "refused").runTo(76_000);
    seed.conduct.set(peer, "answers");
    seed.runTo(100_000);
    expect(seed.dialTimes(peer)).toEqual([25_000, 99_000]);
    expect(seed.core.peers()).toEqual([peer]);
  });
});

test("a flood of reports opens 64 connections at a time, and is refused beyond 1,000 peers", () => {
  const seed = new ScriptedSeed();
  const peers = Array.from({ length: 1_001 }, (_none, index) => peerAddress(index));
  for (const one of peers) seed.register(one, "frozen").report(one);
  expect(seed.eventsOf("refused")).toMatchObject([{ what: "death-report", why: "reports-full" }]);
  expect(seed.report(peers[0]!).eventsOf("refused")).toHaveLength(1);
  // The first tests time out, and all the others are due.
  seed.runTo(2_000);
  expect(seed.openCalls).toBe(64);
  seed.runTo(70_000);
  expect(seed.core.peers()).toEqual([peers[1_000]]);
});
