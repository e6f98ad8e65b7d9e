/** The rules of turns and heartbeats, for one keepalive whose neighbors are scripted. */
import { describe, expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { Keepalive, type KeepaliveEvent } from "../../../../src/protocol/core/links/keepalive.ts";
import { isRoundRobinNonce, noncesMax } from "../../../../src/protocol/core/links/probe-nonces.ts";
import type { Neighbor } from "../../../../src/protocol/core/model/identity.ts";
import {
  type Ack,
  type Heartbeat,
  heartbeatCapability,
  type Probe,
} from "../../../../src/protocol/core/model/message.ts";
import { partIo } from "../../../support/component/context.ts";
import { addressOf, idOf } from "../../../support/numbered.ts";

type Frame = Probe | Ack | Heartbeat;

const peerCounts = { unknown: 0, four: 4, small: 12, large: 24 };

interface Options {
  readonly size?: keyof typeof peerCounts;
  readonly count?: number;
  /** Whether the neighbor in slot 0 runs a release without heartbeats. */
  readonly hasOldNeighbor?: boolean;
  /** The time between the heartbeats of two neighbors. */
  readonly spacingMs?: number;
  readonly probeTimeoutMs?: number;
}

const stepMs = 10;

/** Each neighbor answers probes within a step, and sends a heartbeat every five seconds. */
class Scene {
  readonly keepalive: Keepalive;
  readonly neighbors: Neighbor[];
  /** The slots of neighbors that send nothing. */
  readonly muted = new Set<number>();
  /** The slots of neighbors that only answer probes. */
  readonly withoutHeartbeats = new Set<number>();
  sent: { readonly at: number; readonly slot: number; readonly frame: Frame }[] = [];
  events: { readonly at: number; readonly event: KeepaliveEvent }[] = [];
  now = 0;
  readonly io;
  readonly #spacingMs: number;
  readonly #unanswered: [slot: number, nonce: number][] = [];

  /** Ends at 30 s, long after the peer has become calm, with empty records. */
  constructor({ size = "small", count = 5, hasOldNeighbor = false, spacingMs = 1_000, ...tuning }: Options = {}) {
    this.#spacingMs = spacingMs;
    if (hasOldNeighbor) this.withoutHeartbeats.add(0);
    this.io = partIo<KeepaliveEvent>((at, event) => {
      this.events.push({ at, event });
      if (event.type === "silent") this.keepalive.neighborDown(at, event.neighbor);
    }).io;
    const send: typeof this.io.send = (slot, message) => {
      this.sent.push({ at: this.now, slot, frame: message as Frame });
      if (message.type === "probe") this.#unanswered.push([slot, message.nonce]);
    };
    this.keepalive = new Keepalive({ ...peerDefaults.links, ...tuning }, { ...this.io, send }, () => peerCounts[size]);
    this.neighbors = Array.from({ length: count }, (_, slot) => {
      const capabilities = hasOldNeighbor && slot === 0 ? 0 : heartbeatCapability;
      const contact = { id: idOf(slot + 1), address: addressOf(slot + 1) };
      return { slot, link: slot, since: 0, epoch: 0, ip: "", rttMs: 0, capabilities, contact };
    });
    for (const neighbor of this.neighbors) this.keepalive.neighborUp(0, neighbor);
    this.run(30_000);
    this.clear();
  }

  run(forMs: number): void {
    for (const endAt = this.now + forMs; this.now < endAt;) {
      this.now += stepMs;
      for (const [slot, nonce] of this.#unanswered.splice(0))
        if (!this.muted.has(slot)) this.receive(slot, { type: "ack", nonce });
      for (const { slot } of this.neighbors) {
        const isDue = this.now % 5_000 === 500 + slot * this.#spacingMs;
        if (isDue && !this.withoutHeartbeats.has(slot) && !this.muted.has(slot))
          this.receive(slot, { type: "heartbeat", nextMs: 5_000 });
      }
      if (this.io.timers.next <= this.now) this.io.timers.run(this.now);
    }
  }

  receive(slot: number, frame: Frame): void {
    this.keepalive.onFrame(this.now, this.neighbors[slot]!);
    this.keepalive.receive(this.now, this.neighbors[slot]!, frame);
  }

  /** The neighbor in slot 0 answers a probe after 300 ms. */
  answerLate(): void {
    this.keepalive.probeNow(this.now, this.neighbors[0]!);
    const [[, nonce]] = this.#unanswered.splice(-1) as [[number, number]];
    this.run(300);
    this.receive(0, { type: "ack", nonce });
  }

  clear(): void {
    this.sent = [];
    this.events = [];
  }

  /** When frames of this type were sent, to one neighbor or to all. */
  timesOf(type: Frame["type"], slot?: number): number[] {
    return this.sent.filter((one) => one.frame.type === type && (slot ?? one.slot) === one.slot).map(({ at }) => at);
  }

  /** The `nextMs` of all heartbeats, to one neighbor or to all. */
  announced(slot?: number): number[] {
    return this.sent.flatMap((one) =>
      one.frame.type === "heartbeat" && (slot ?? one.slot) === one.slot ? one.frame.nextMs : [],
    );
  }

  get roundRobinProbes(): number {
    return this.sent.filter(({ frame }) => frame.type === "probe" && isRoundRobinNonce(frame.nonce)).length;
  }

  eventTimes(type: KeepaliveEvent["type"]): number[] {
    return this.events.filter(({ event }) => event.type === type).map(({ at }) => at);
  }
}

describe("taking turns", () => {
  test.each(["small", "large"] as const)(
    "a calm peer of a %s network sends one heartbeat per second, and measures each link once in eight rounds",
    (size) => {
      const scene = new Scene({ size });
      scene.run(80_000);
      expect(scene.timesOf("heartbeat")).toHaveLength(80);
      for (const { slot } of scene.neighbors) expect(scene.timesOf("probe", slot)).toHaveLength(2);
      expect(scene.neighbors.some((one) => scene.keepalive.hasLostTouch(scene.now, one))).toBe(false);
    },
  );

  test.each([3, 4])("the turns of %i neighbors are one second apart too", (count) => {
    const scene = new Scene({ count });
    scene.run(12_000);
    expect(scene.announced()).toEqual(Array(12).fill(count * 1_000));
  });

  test.each<[string, Options]>([
    ["has only two neighbors", { count: 2 }],
    ["is one of four peers", { size: "four", count: 3 }],
    ["lists only its neighbors", { size: "unknown" }],
  ])("a peer takes no turns if it %s", (_why, options) => {
    const scene = new Scene(options);
    scene.run(10_000);
    expect(scene.sent.every(({ frame }) => frame.type === "probe" && !isRoundRobinNonce(frame.nonce))).toBe(true);
    expect(scene.timesOf("probe", 0).length).toBeGreaterThanOrEqual(8);
  });

  test.each<[string, (scene: Scene) => void]>([
    ["a late ack", (scene) => scene.answerLate()],
    ["the loss of a neighbor", (scene) => scene.keepalive.neighborDown(scene.now, scene.neighbors.pop()!)],
    [
      "a stall",
      (scene) => {
        scene.now += 1_300;
        scene.io.timers.run(scene.now);
      },
    ],
  ])("after %s, a peer of a small network stops its turns for ten seconds, and tells all neighbors", (_what, cause) => {
    const scene = new Scene();
    cause(scene);
    for (const { slot } of scene.neighbors) expect(scene.announced(slot).at(-1)).toBe(0);
    scene.clear();
    scene.run(9_900);
    expect(scene.announced()).toEqual([]);
    for (const { slot } of scene.neighbors) expect(scene.timesOf("probe", slot).length).toBeGreaterThanOrEqual(8);
    scene.run(1_200);
    for (const { slot } of scene.neighbors) expect(scene.announced(slot)[0]).toBeGreaterThan(0);
  });

  test("an overloaded peer of a small network stops its turns", () => {
    const scene = new Scene();
    scene.io.load.penalize(scene.now);
    scene.run(1_500);
    expect(scene.announced()).toEqual([0, 0, 0, 0, 0]);
  });

  test("after a late ack, a peer of a large network keeps its turns, and probes in each", () => {
    const scene = new Scene({ size: "large" });
    scene.answerLate();
    scene.clear();
    scene.run(9_000);
    expect(scene.announced()).toEqual([]);
    expect(scene.roundRobinProbes).toBe(9);
  });

  test.each([
    ["small", 3_000],
    ["large", 5_000],
  ] as const)("in a %s network, a busy link is probed every %i ms", (size, everyMs) => {
    const scene = new Scene({ size });
    for (let i = 0; i < 330; i++) {
      scene.run(100);
      scene.keepalive.onFrame(scene.now, scene.neighbors[0]!);
    }
    expect(scene.timesOf("probe", 0).length).toBeGreaterThanOrEqual(30_000 / everyMs);
  });

  test("some link is confirmed every two seconds, even if all heartbeats arrive together", () => {
    const scene = new Scene({ spacingMs: 0 });
    for (let i = 0; i < 200; i++) {
      scene.run(100);
      expect(scene.keepalive.hasSureNeighbor(scene.now)).toBe(true);
    }
  });
});

describe("waiting for turns", () => {
  test("a neighbor is probed and reported 100 ms after its missed turn, and dropped after three probes", () => {
    const scene = new Scene();
    scene.muted.add(4);
    scene.run(10_000);
    expect(scene.timesOf("probe", 4)[0]).toBe(34_600);
    expect(scene.eventTimes("turn-missed")).toEqual([34_600]);
    expect(scene.eventTimes("probe-missed")).toEqual([35_200]);
    expect(scene.eventTimes("silent")).toHaveLength(1);
    expect(scene.announced(0)).toContain(0);
  });

  test.each(["ack", "heartbeat"] as const)(
    "a neighbor that falls silent again after one %s is reported again",
    (type) => {
      const scene = new Scene();
      scene.muted.add(4);
      scene.run(4_700);
      const { nonce } = scene.sent.findLast(({ slot }) => slot === 4)!.frame as Probe;
      scene.receive(4, type === "ack" ? { type, nonce } : { type, nextMs: 1_000 });
      scene.run(4_000);
      expect(scene.eventTimes("turn-missed")).toEqual([34_600, expect.any(Number)]);
    },
  );

  test("a neighbor that misses a probe before its turn is reported at once", () => {
    const scene = new Scene();
    scene.muted.add(3);
    scene.keepalive.probeNow(scene.now, scene.neighbors[3]!);
    scene.run(5_000);
    expect(scene.eventTimes("turn-missed")).toEqual([30_600]);
  });

  test.each([
    ["a calm peer reports a missed turn after half a probe timeout", false, 34_900],
    ["a troubled peer reports a missed turn only with the missed probe", true, 35_200],
  ])("in a large network, %s", (_what, isTroubled, at) => {
    const scene = new Scene({ size: "large" });
    scene.muted.add(4);
    scene.run(3_700);
    if (isTroubled) scene.answerLate();
    scene.run(6_000);
    expect(scene.eventTimes("turn-missed")).toEqual([at]);
  });

  test("heartbeats that wait unread after a stall do not count as missed", () => {
    const scene = new Scene();
    scene.now += 2_000;
    scene.io.timers.run(scene.now);
    for (const slot of [0, 1]) scene.receive(slot, { type: "heartbeat", nextMs: 5_000 });
    scene.run(1_000);
    expect(scene.eventTimes("turn-missed")).toEqual([]);
  });

  test.each([
    ["has stopped its turns", 0],
    ["announces a longer round than ours", 10_000],
  ])("a neighbor that %s is probed after a second of silence", (_why, nextMs) => {
    const scene = new Scene();
    scene.receive(4, { type: "heartbeat", nextMs });
    scene.run(4_000);
    expect(scene.timesOf("probe", 4).length).toBeGreaterThanOrEqual(4);
  });

  test.each([
    ["sent heartbeats until just now gets a full check", 0, 0],
    ["has long sent round-robin probes is confirmed silent by one missed probe", 2, 1],
  ])("an accused neighbor that %s", (_what, rounds, confirmations) => {
    const scene = new Scene({ size: "large" });
    scene.withoutHeartbeats.add(4);
    scene.receive(4, { type: "heartbeat", nextMs: 0 });
    for (let round = 1; round <= rounds; round++) {
      scene.run(4_900);
      scene.receive(4, { type: "probe", nonce: noncesMax + round });
    }
    while (scene.timesOf("probe", 4).at(-1) !== scene.now - stepMs) scene.run(stepMs);
    scene.muted.add(4);
    scene.run(2_000);
    scene.keepalive.onAccused(scene.now, scene.neighbors[4]!.contact.id, peerDefaults.directory.checkTimeoutMs);
    scene.run(700);
    expect(scene.eventTimes("probe-missed")).toHaveLength(1);
    expect(scene.eventTimes("confirmed-silent")).toHaveLength(confirmations);
  });

  test("a probe request makes a peer probe its silent neighbors", () => {
    const scene = new Scene();
    scene.keepalive.onProbeRequest(scene.now);
    expect(scene.timesOf("probe", 2)).toEqual([scene.now]);
    expect(scene.timesOf("probe", 4)).toEqual([]);
  });

  test("a neighbor that repeats a probe is probed back, because it may hear nothing", () => {
    const scene = new Scene({ size: "large" });
    scene.receive(4, { type: "probe", nonce: 7 });
    expect(scene.timesOf("probe")).toEqual([]);
    scene.receive(4, { type: "probe", nonce: 7 });
    expect(scene.timesOf("probe", 4)).toEqual([scene.now]);
  });
});

describe("what a heartbeat confirms", () => {
  test("a silent neighbor is kept for 2.8 s after it was sent a heartbeat", () => {
    const scene = new Scene({ size: "large" });
    while (scene.timesOf("heartbeat", 4).length === 0) scene.run(stepMs);
    const heartbeatAt = scene.now;
    scene.muted.add(4);
    scene.keepalive.probeNow(scene.now, scene.neighbors[4]!);
    scene.run(4_000);
    expect(scene.eventTimes("silent")[0]! - heartbeatAt).toBeGreaterThanOrEqual(2_800);
  });

  test("a silent neighbor gets no heartbeats and is dropped, even if the probe timeout is long", () => {
    const scene = new Scene({ probeTimeoutMs: 20_000 });
    scene.muted.add(4);
    scene.run(25_000);
    scene.clear();
    scene.run(65_000);
    expect(scene.announced(4)).toEqual([]);
    expect(scene.eventTimes("silent")).toHaveLength(1);
  });

  test.each([
    ["before", false],
    ["after", true],
  ])("a heartbeat that is read %s the timers at the end of a stall confirms nothing", (_when, haveTimersRun) => {
    const scene = new Scene();
    scene.now += 3_000;
    if (haveTimersRun) scene.io.timers.run(scene.now);
    scene.receive(0, { type: "heartbeat", nextMs: 5_000 });
    expect(scene.keepalive.hasSureNeighbor(scene.now)).toBe(false);
    scene.run(stepMs);
    expect(scene.keepalive.hasSureNeighbor(scene.now)).toBe(true);
  });

  test("in a small network, a pause of five seconds loses touch even with the neighbor that was heard last", () => {
    const scene = new Scene();
    expect(scene.keepalive.hasLostTouch(scene.now + 4_000, scene.neighbors[4]!)).toBe(false);
    expect(scene.keepalive.hasLostTouch(scene.now + 5_000, scene.neighbors[4]!)).toBe(true);
  });
});
