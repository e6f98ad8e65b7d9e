import { describe, expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { Keepalive, type KeepaliveEvent } from "../../../../src/protocol/core/links/keepalive.ts";
import type { Contact, Neighbor } from "../../../../src/protocol/core/model/identity.ts";
import { partIo } from "../../../support/component/context.ts";

interface Scene {
  readonly watch: Keepalive;
  readonly sent: string[];
  readonly taken: [slot: number, mark: number][];
  readonly lost: [slot: number, why: string, at: number][];
  readonly doubted: [slot: number, at: number][];
  readonly away: number[];
  readonly acked: [slot: number, isInTime: boolean][];
  now: number;
  /** Lets time pass, waking the watch when it asks for it. */
  run(untilMs: number): void;
}

/** By slot. */
const neighbors = [0, 1, 2].map(
  (slot): Neighbor => ({ slot, link: slot + 7, since: 0, epoch: 0, ip: "", rttMs: 0, contact: {} as Contact }),
);

function scene(): Scene {
  const taken: [number, number][] = [];
  const lost: [number, string, number][] = [];
  const doubted: [number, number][] = [];
  const away: number[] = [];
  const acked: [number, boolean][] = [];
  const sent: string[] = [];
  const { io, run } = partIo<KeepaliveEvent>((now, event) => {
    if (event.type === "was-away") away.push(event.forMs);
    else if (event.type === "taken") taken.push([event.neighbor.slot, event.mark]);
    else if (event.type === "acked") acked.push([event.neighbor.slot, event.isInTime]);
    else if (event.type === "probe-missed") doubted.push([event.neighbor.slot, now]);
    else {
      lost.push([event.neighbor.slot, event.type, now]);
      watch.neighborDown(now, event.neighbor);
    }
  });
  const send: typeof io.send = (link, message) => {
    if (message.type === "probe" || message.type === "ack") sent.push(`${link} ${message.type} ${message.nonce}`);
  };
  const watch: Keepalive = new Keepalive(peerDefaults.links, { ...io, send });
  return {
    watch,
    sent,
    taken,
    lost,
    doubted,
    away,
    acked,
    now: 0,
    run(until) {
      run(until, this.now);
      this.now = until;
    },
  };
}

describe("keepalive", () => {
  test("a new neighbor is probed at once, and then seldom while it keeps sending", () => {
    const world = scene();
    world.watch.neighborUp(0, neighbors[0]!);
    world.watch.receive(3, neighbors[0]!, { type: "ack", nonce: 1 });
    expect(rttOf(world)).toBe(3);
    for (let now = 500; now <= 60_000; now += 500) {
      world.run(now);
      world.watch.onFrame(now, neighbors[0]!);
      const nonce = Number(world.sent.at(-1)!.split(" ")[2]);
      world.watch.receive(now, neighbors[0]!, { type: "ack", nonce });
    }
    // One in three seconds, to see whether it hears as well.
    expect(world.sent.length).toBeGreaterThan(10);
    expect(world.sent.length).toBeLessThanOrEqual(21);
    expect(world.lost).toEqual([]);
  });

  test("probes that are almost due are sent together, so that they share a wakeup", () => {
    const world = scene();
    for (const [slot, now] of [0, 150, 500].entries()) {
      world.run(now);
      world.watch.neighborUp(now, neighbors[slot]!);
      world.watch.receive(now, neighbors[slot]!, { type: "ack", nonce: slot + 1 });
    }
    world.sent.length = 0;
    // The second one would have to be asked 150 ms after the first, the third 350 ms after that.
    world.run(1_000);
    expect(world.sent).toEqual(["7 probe 4", "8 probe 5"]);
  });

  test("a silent neighbor is doubted after one probe and dropped after three, and a stopped one within 3 s", () => {
    const world = scene();
    world.watch.neighborUp(0, neighbors[2]!);
    world.run(60_000);
    expect(world.sent).toHaveLength(4);
    expect(world.doubted).toEqual([[2, 1_600]]);
    expect(world.lost).toEqual([[2, "silent", 2_800]]);
  });

  test("keepalive keeps a neighbor that answers its third probe", () => {
    const world = scene();
    world.watch.neighborUp(0, neighbors[0]!);
    world.run(2_700);
    expect(world.sent).toHaveLength(4);
    world.watch.onFrame(2_700, neighbors[0]!);
    world.watch.receive(2_700, neighbors[0]!, { type: "ack", nonce: 1 });
    // It may be the first one that is answered.
    expect(rttOf(world)).toBe(2_700);
    expect(world.acked).toEqual([[0, false]]);
    world.run(4_400);
    expect(world.lost).toEqual([]);
  });

  test("a retransmitted probe gives no round-trip sample", () => {
    const world = scene();
    world.watch.neighborUp(0, neighbors[0]!);
    answer(world, 170);
    world.watch.probeNow(world.now, neighbors[0]!);
    world.run(world.now + 1_800);
    // The first was held up, and is answered just after the second was sent.
    answer(world, 5);
    expect(rttOf(world)).toBe(170);
    world.watch.probeNow(world.now, neighbors[0]!);
    answer(world, 170);
    expect(world.acked).toEqual([true, false, true].map((isInTime) => [0, isInTime]));
  });

  test("keepalive adapts to a path that has become longer", () => {
    const world = scene();
    world.watch.neighborUp(0, neighbors[0]!);
    answer(world, 5);
    for (let i = 0; i < 60; i++) {
      world.watch.probeNow(world.now, neighbors[0]!);
      answer(world, 200);
    }
    expect(world.acked[1]).toEqual([0, false]);
    expect(world.acked.at(-1)).toEqual([0, true]);
  });

  test("keepalive does not blame neighbors for a stall of its own process", () => {
    const world = scene();
    world.watch.neighborUp(0, neighbors[0]!);
    world.watch.neighborUp(0, neighbors[1]!);
    world.run(1_500);
    world.now = 120_000;
    world.run(120_500);
    expect([world.doubted, world.lost, world.away.length]).toEqual([[], [], 1]);
    world.run(126_000);
    expect(world.lost).toEqual([]);
    world.watch.onFrame(126_000, neighbors[0]!);
    world.run(160_000);
    expect(world.lost.map(([slot]) => slot)).toEqual([1, 0]);
  });

  test("keepalive drops a neighbor as unresponsive if it sends data but never answers a probe", () => {
    const world = scene();
    world.watch.neighborUp(0, neighbors[0]!);
    for (let now = 500; now <= 10_000 && world.lost.length === 0; now += 500) {
      world.run(now);
      if (world.lost.length === 0) world.watch.onFrame(now, neighbors[0]!);
    }
    expect(world.lost).toEqual([[0, "unresponsive", 6_000]]);
  });

  test.each([1_500, 3_000])(
    "a neighbor that sends data %i ms after a probe is unresponsive if it has not acked by twice that time",
    (gapMs) => {
      const { watch } = scene();
      watch.neighborUp(0, neighbors[0]!);
      expect(watch.isUnresponsive(900, neighbors[0]!)).toBe(false);
      watch.onFrame(gapMs, neighbors[0]!);
      watch.onFrame(gapMs + 600, neighbors[0]!);
      // One that was stopped would hear by then.
      expect(watch.isUnresponsive(2 * gapMs - 1, neighbors[0]!)).toBe(false);
      expect(watch.isUnresponsive(2 * gapMs, neighbors[0]!)).toBe(true);
      watch.receive(2 * gapMs, neighbors[0]!, { type: "ack", nonce: 1 });
      expect(watch.isUnresponsive(2 * gapMs, neighbors[0]!)).toBe(false);
    },
  );

  test("probe timeouts grow while none of several neighbors answers", () => {
    const alone = scene();
    alone.watch.neighborUp(0, neighbors[0]!);
    alone.run(60_000);
    const several = scene();
    for (const slot of [0, 1, 2]) several.watch.neighborUp(0, neighbors[slot]!);
    several.run(2_000);
    expect(several.watch.isIsolated).toBe(true);
    several.run(60_000);
    expect(several.lost[0]![2]).toBeGreaterThan(alone.lost[0]![2]);
  });

  test("an ack that may have been retransmitted counts as late", () => {
    const world = scene();
    world.watch.neighborUp(0, neighbors[0]!);
    for (const [sentAt, afterMs] of [
      [0, 40],
      [100, 60],
      [1_000, 241],
    ] as const) {
      if (sentAt > 0) world.watch.probeNow(sentAt, neighbors[0]!);
      const nonce = Number(world.sent.at(-1)!.split(" ")[2]);
      world.watch.receive(sentAt + afterMs, neighbors[0]!, { type: "ack", nonce });
    }
    expect(world.acked.map(([, isInTime]) => isInTime)).toEqual([true, true, false]);
  });

  test("the link barrier sends one probe at a time, and its last mark covers all earlier ones", () => {
    const world = scene();
    world.watch.neighborUp(0, neighbors[0]!);
    world.watch.receive(1, neighbors[0]!, { type: "ack", nonce: 1 });
    world.sent.length = 0;
    world.watch.request(10, neighbors[0]!, 1);
    world.watch.request(11, neighbors[0]!, 2);
    world.watch.request(12, neighbors[0]!, 3);
    expect(world.sent).toEqual(["7 probe 2"]);
    world.watch.receive(50, neighbors[0]!, { type: "ack", nonce: 2 });
    expect(world.taken).toEqual([[0, 1]]);
    expect(world.sent).toEqual(["7 probe 2", "7 probe 3"]);
    world.watch.receive(60, neighbors[0]!, { type: "ack", nonce: 2 });
    expect(world.taken).toEqual([[0, 1]]);
    world.watch.receive(90, neighbors[0]!, { type: "ack", nonce: 3 });
    expect(world.taken).toEqual([
      [0, 1],
      [0, 3],
    ]);
    expect(world.sent).toHaveLength(2);
  });

  test("a pending liveness probe does not delay a barrier request", () => {
    const world = scene();
    world.watch.neighborUp(0, neighbors[0]!);
    world.watch.request(1, neighbors[0]!, 1);
    expect(world.sent).toEqual(["7 probe 1", "7 probe 2"]);
    world.watch.receive(3, neighbors[0]!, { type: "ack", nonce: 1 });
    expect(world.taken).toEqual([]);
    world.watch.receive(4, neighbors[0]!, { type: "ack", nonce: 2 });
    expect(world.taken).toEqual([[0, 1]]);
  });

  test("keepalive answers probes, and drops a neighbor that is congested for ten seconds", () => {
    const world = scene();
    world.watch.neighborUp(0, neighbors[0]!);
    world.watch.receive(0, neighbors[0]!, { type: "probe", nonce: 99 });
    expect(world.sent).toEqual(["7 probe 1", "7 ack 99"]);
    world.watch.onCongestion(100, neighbors[0]!, true);
    expect(world.watch.stateOf(neighbors[0]!).isCongested).toBe(true);
    for (let now = 500; now <= 15_000; now += 500) {
      world.run(now);
      if (world.lost.length === 0) world.watch.onFrame(now, neighbors[0]!);
    }
    expect(world.lost.map(([slot, why]) => [slot, why])).toEqual([[0, "slow"]]);
    expect(world.lost[0]![2]).toBeGreaterThanOrEqual(10_100);
  });
});

test("a congested neighbor's ten-second timeout starts at its last progress", () => {
  const world = scene();
  world.watch.neighborUp(0, neighbors[0]!);
  world.watch.onCongestion(0, neighbors[0]!, true);
  for (let now = 500; now <= 45_000; now += 500) {
    world.run(now);
    world.watch.onFrame(now, neighbors[0]!);
    if (now <= 30_000) world.watch.onProgress(now, neighbors[0]!);
  }
  expect(world.lost).toEqual([[0, "slow", 40_000]]);
});

test.each([
  ["without a pause", 500, false],
  ["only after a long pause", 7_000, true],
])("upload acks keep a neighbor in contact only if they are continuous (acks %s)", (_how, fromMs, hasLost) => {
  const world = scene();
  world.watch.neighborUp(0, neighbors[0]!);
  for (let now = fromMs; now <= 10_000; now += 500) world.watch.onUploadAcked(now, neighbors[0]!);
  expect(world.watch.hasLostTouch(10_000, neighbors[0]!)).toBe(hasLost);
});

test("a neighbor that streams and never answers a probe is dropped after two minutes", () => {
  const world = scene();
  world.watch.neighborUp(0, neighbors[0]!);
  for (let now = 500; now <= 150_000; now += 500) {
    world.run(now);
    world.watch.onFrame(now, neighbors[0]!);
    world.watch.onProgress(now, neighbors[0]!);
  }
  expect(world.lost).toEqual([[0, "unresponsive", 126_000]]);
});

test("no neighbor is dropped as slow when all links are congested", () => {
  for (const isAll of [true, false]) {
    const world = scene();
    world.watch.neighborUp(0, neighbors[0]!);
    world.watch.neighborUp(0, neighbors[1]!);
    world.watch.onCongestion(0, neighbors[0]!, true);
    if (isAll) world.watch.onCongestion(0, neighbors[1]!, true);
    for (let now = 100; now <= 15_000; now += 100) {
      world.run(now);
      for (const slot of [0, 1])
        if (world.lost.every(([one]) => one !== slot)) world.watch.onFrame(now, neighbors[slot]!);
      const asked = world.sent.findLast((line) => line.startsWith("8 probe"))!;
      world.watch.receive(now, neighbors[1]!, { type: "ack", nonce: Number(asked.split(" ")[2]) });
    }
    expect(world.lost.map(([slot, why]) => [slot, why])).toEqual(isAll ? [] : [[0, "slow"]]);
  }
});

/** The neighbor on slot 0 answers the last probe after `afterMs`. */
function answer(world: Scene, afterMs: number): void {
  world.now += afterMs;
  const nonce = Number(world.sent.at(-1)!.split(" ")[2]);
  world.watch.onFrame(world.now, neighbors[0]!);
  world.watch.receive(world.now, neighbors[0]!, { type: "ack", nonce });
}

function rttOf({ watch }: Scene): number | undefined {
  return watch.stateOf(neighbors[0]!).rttMs;
}
