import { describe, expect, test } from "vitest";
import { type PublishConfig, peerDefaults } from "../../src/core/config.js";
import type { LinkId } from "../../src/core/effects.js";
import { BandwidthEstimator } from "../../src/core/fanout/bandwidth-estimator.js";
import { type Batch, NewBatch } from "../../src/core/model/batch.js";
import type { PeerId } from "../../src/core/model/identity.js";
import { Publisher, type PublisherEvent } from "../../src/core/publish/publisher.js";
import { neighborOf } from "../support/numbered.js";
import { partIo } from "./part-io.js";
import { runUnder } from "./timing/loads.js";

interface Scene {
  readonly publisher: Publisher;
  readonly log: string[];
  /** The slots of all neighbors. */
  slots: number[];
  isAlone: boolean;
  hasRoom: boolean;
  publish(token: number, options?: { bytes?: number; allowAlone?: boolean; ack?: boolean; now?: number }): void;
  /** Lets time pass until then. */
  run(until: number): void;
}

const all = [0, 1, 2].map((slot) => neighborOf(slot, (100 + slot) as LinkId));

function scene(config: Partial<PublishConfig> = {}): Scene {
  const log: string[] = [];
  const world = { slots: [0, 1], isAlone: false, hasRoom: true, log } as unknown as Scene;
  const neighbors = () => world.slots.map((slot) => Object.assign(all[slot]!, { isCongested: !world.hasRoom }));
  let seq = 0;
  const { io, run } = partIo<PublisherEvent>((_now, event) => {
    if (event.type === "publish-failed") log.push(`failed ${event.token} ${event.code}`);
    else log.push(`published ${event.token} #${event.batch.seq} to ${event.neighbors}`);
  });
  Object.defineProperty(io, "neighbors", { get: neighbors });
  const publisher = new Publisher(
    { ...peerDefaults.publish, ...config },
    {
      links: { progressAt: Number.NEGATIVE_INFINITY, pooledConnectionOf: () => undefined },
      own: {
        next: (_at, contents) => new NewBatch({ ...own(++seq), publishedAt: 0, address: "a:1" as never }, contents),
        has: ({ origin }) => origin === ("0" as PeerId),
      },
      plumtree: {
        publish(_now, batch) {
          log.push(`spread #${batch.seq}`);
          return neighbors();
        },
        keep() {},
        resend: (_now, { slot }, batch) => log.push(`resend #${batch.seq} to ${slot}`),
      },
      fanout: {
        bandwidth: new BandwidthEstimator(5),
        sender: { hasCapacity: () => true, inTransfer: () => new Set() },
        publish: () => undefined,
        publishUnretained: () => 0,
      },
      keepalive: { request: (_now, { slot }, mark) => log.push(`request ${slot} ${mark}`) },
      isAlone: () => world.isAlone,
      listsOthers: () => false,
      hasSilentSuspect: () => false,
    },
    io,
  );
  return Object.assign(world, {
    publisher,
    timers: io.timers,
    run: (until: number) => run(until),
    publish(token: number, { bytes = 10, allowAlone = false, ack = true, now = 0 } = {}) {
      publisher.publish(now, { token, contents: [{ topic: "t", payload: new Uint8Array(bytes) }], allowAlone, ack });
    },
  });
}

/** A batch of the publisher's own. */
function own(seq: number): Batch {
  return { origin: "0", epoch: 1, seq } as unknown as Batch;
}

describe("a publisher", () => {
  test("calls a message published when the first neighbor has taken it", () => {
    const world = scene();
    world.publish(1);
    expect(world.log).toEqual(["spread #1", "request 0 1"]);
    world.publisher.onBarrierAcked(5, all[0]!, 1);
    expect(world.log.slice(2)).toEqual(["published 1 #1 to 2"]);
    world.run(250);
    expect(world.log).toHaveLength(3);
  });

  test("asks one neighbor for an acknowledgement, the one that gave the last, and all when that one takes long", () => {
    const world = scene();
    world.publish(1);
    world.run(250);
    expect(world.log).toEqual(["spread #1", "request 0 1", "request 1 1"]);
    world.publisher.onBarrierAcked(260, all[1]!, 1);
    world.publish(2, { now: 300 });
    expect(world.log.slice(3)).toEqual(["published 1 #1 to 2", "spread #2", "request 1 2"]);
    // The one that was asked is gone: the other is asked at once.
    world.slots = [0];
    world.publisher.neighborDown(310, all[1]!);
    world.run(310);
    expect(world.log.slice(6)).toEqual(["request 0 2"]);
  });

  test("takes what a neighbor retains as acknowledged, but not what it has given up or has from others", () => {
    const world = scene();
    world.publish(1);
    world.publish(2);
    world.log.length = 0;
    const epochs = [
      { origin: "1", epoch: 1, seen: [1, 2], kept: [1, 2] },
      { origin: "0", epoch: 1, seen: [1, 2], kept: [2, 2] },
    ];
    world.publisher.onInventory(5, { type: "inventory", epochs });
    expect(world.log).toEqual(["published 2 #2 to 2"]);
  });

  test("resends the oldest batch first, even if it was served last", () => {
    const world = scene();
    world.slots = [0];
    world.publish(1);
    world.publish(2);
    world.publisher.onRepairSent(5, all[1]!, own(1));
    world.slots = [2];
    world.publisher.neighborDown(10, all[1]!);
    world.publisher.neighborDown(10, all[0]!);
    expect(world.log.filter((line) => line.startsWith("resend"))).toEqual(["resend #1 to 2", "resend #2 to 2"]);
  });

  test("fails nothing after a pause of its process before the acks that waited have been read", () => {
    const world = scene();
    world.publish(1);
    world.publish(2);
    world.run(1_000);
    world.timers.run(9_000);
    world.publisher.onBarrierAcked(9_001, all[0]!, 1);
    expect(world.log.at(-1)).toBe("published 1 #1 to 2");
    world.run(13_000);
    expect(world.log.at(-1)).toBe("failed 2 timeout");
  });

  test("keeps the longer time limit of an overload that ends while a message waits", () => {
    const world = scene();
    world.publish(1);
    world.timers.load.penalize(100);
    world.run(19_999);
    expect(world.timers.load.isOverloaded).toBe(false);
    expect(world.log).not.toContain("failed 1 timeout");
    world.run(20_000);
    world.publish(2, { now: 20_000 });
    world.run(25_000);
    expect(world.log.filter((line) => line.startsWith("failed"))).toEqual(["failed 1 timeout", "failed 2 timeout"]);
  });

  test("wakes about once a second for the timeouts of 200 messages under overload", () => {
    const { timers, publish, log } = scene();
    runUnder("overloaded", timers, 0, 19_000, (now) => now < 2_000 && now % 10 === 0 && publish(now, { now }));
    expect(runUnder("overloaded", timers, 19_000, 24_000)).toBeLessThanOrEqual(5);
    expect(log.filter((line) => line.startsWith("failed"))).toHaveLength(200);
  });

  test("waits when the window is full, and goes on in order as it empties", () => {
    const world = scene({ windowMaxBytes: 100 });
    for (const token of [1, 2, 3]) world.publish(token, { bytes: 60 });
    expect(world.log.filter((line) => line.startsWith("spread"))).toEqual(["spread #1"]);
    world.publisher.onBarrierAcked(5, all[0]!, 1);
    expect(world.log.filter((line) => line.startsWith("spread"))).toEqual(["spread #1", "spread #2"]);
    world.publisher.onBarrierAcked(9, all[0]!, 2);
    world.publisher.onBarrierAcked(12, all[0]!, 3);
    expect(world.log.filter((line) => line.startsWith("published"))).toHaveLength(3);
  });

  test("takes a message larger than the window when nothing else is under way", () => {
    const world = scene({ windowMaxBytes: 100 });
    world.publish(1, { bytes: 1_000 });
    expect(world.log[0]).toBe("spread #1");
  });

  test("refuses what finds too many waiting, and lets no wait go on for ever", () => {
    const world = scene({ waitingMax: 2, publishTimeoutMs: 1_000 });
    world.hasRoom = false;
    for (const token of [1, 2, 3]) world.publish(token);
    expect(world.log).toEqual(["failed 3 busy"]);
    world.run(1_000);
    expect(world.log.slice(1)).toEqual(["failed 1 timeout", "failed 2 timeout"]);
    world.hasRoom = true;
    world.publish(4, { now: 1_000 });
    world.run(2_000);
    expect(world.log.at(-1)).toBe("failed 4 timeout");
  });

  test("with allowAlone, a message is kept and counts as published when nobody acknowledges it in time", () => {
    const world = scene({ publishTimeoutMs: 1_000 });
    world.publish(1, { allowAlone: true });
    world.run(999);
    expect(world.log.at(-1)).not.toContain("published");
    world.run(1_000);
    expect(world.log.at(-1)).toBe("published 1 #1 to 0");
    world.hasRoom = false;
    world.publish(2, { now: 1_000, allowAlone: true });
    world.run(1_999);
    expect(world.log.at(-1)).toBe("published 1 #1 to 0");
    world.run(2_000);
    expect(world.log.at(-1)).toBe("published 2 #2 to 0");
  });

  test("without ack, calls it published when it is sent, and sends it again all the same if nobody has taken it", () => {
    const world = scene();
    world.publish(1, { ack: false });
    expect(world.log).toEqual(["spread #1", "published 1 #1 to 2", "request 0 1"]);
    world.slots = [2];
    for (const neighbor of all.slice(0, 2)) world.publisher.neighborDown(10, neighbor);
    expect(world.log.slice(3)).toContain("resend #1 to 2");
    world.publisher.onBarrierAcked(20, all[2]!, 9);
    expect(world.log.filter((line) => line.startsWith("published"))).toHaveLength(1);
  });

  test("alone: fails at once when there is nobody to turn to, waits while there may be, succeeds with allowAlone", () => {
    const world = scene();
    world.slots = [];
    world.publish(1);
    expect(world.log).toEqual([]);
    world.publish(2, { allowAlone: true });
    world.publisher.alone(5);
    expect(world.log).toEqual(["failed 1 alone", "spread #1", "published 2 #1 to 0"]);
    world.isAlone = true;
    world.publish(3);
    world.publish(4, { allowAlone: true });
    expect(world.log.slice(3)).toEqual(["failed 3 alone", "spread #2", "published 4 #2 to 0"]);
  });

  test("sends what only a lost neighbor may have to another; an older ack does not count for it", () => {
    const world = scene();
    world.slots = [0];
    world.publish(1);
    world.slots = [1];
    world.log.length = 0;
    world.publisher.neighborDown(3, all[0]!);
    expect(world.log).toEqual(["resend #1 to 1", "request 1 2"]);
    world.publisher.onBarrierAcked(4, all[1]!, 1);
    expect(world.log).toHaveLength(2);
    world.publisher.onBarrierAcked(5, all[1]!, 2);
    expect(world.log.at(-1)).toBe("published 1 #1 to 1");
  });

  test("a message counts when somebody has asked for it and taken it, whatever the one does that was sent it first", () => {
    const world = scene({ windowMax: 2 });
    world.slots = [0];
    world.publish(1);
    world.publish(2);
    world.publish(3);
    world.slots = [0, 1];
    world.run(250);
    world.publisher.onRepairSent(300, all[1]!, own(1));
    world.publisher.onRepairSent(300, all[1]!, own(2));
    world.publisher.onRepairSent(300, all[1]!, own(2));
    world.publisher.onRepairSent(300, all[0]!, own(1));
    expect(world.log).toEqual(["spread #1", "request 0 1", "spread #2", "request 0 2", "request 1 3", "request 1 4"]);
    world.publisher.onBarrierAcked(310, all[1]!, 4);
    expect(world.log.slice(6, 9)).toEqual(["published 1 #1 to 2", "published 2 #2 to 2", "spread #3"]);
  });

  test.each(["leaves", "stays silent"])(
    "asks the first holders again if one that has fetched the message %s",
    (how) => {
      const world = scene();
      world.publish(1);
      world.run(250);
      world.publisher.onRepairSent(300, all[2]!, own(1));
      world.publisher.onBarrierAcked(310, all[0]!, 1);
      if (how === "leaves") world.publisher.neighborDown(320, all[2]!);
      world.run(550);
      expect(world.log.slice(-2)).toEqual(["request 0 2", "request 1 2"]);
      world.publisher.onBarrierAcked(560, all[0]!, 2);
      expect(world.log.at(-1)).toBe("published 1 #1 to 3");
    },
  );

  test("keeps what was sent to a neighbor that died alone, and gives it to the next one", () => {
    const world = scene();
    world.slots = [0];
    world.publish(1);
    world.slots = [];
    world.publisher.neighborDown(3, all[0]!);
    world.slots = [2];
    world.publisher.neighborUp(4);
    expect(world.log.slice(2)).toEqual(["resend #1 to 2", "request 2 2"]);
  });

  test("fails everything open when the peer leaves, and whatever comes later", () => {
    const world = scene();
    world.publish(1);
    world.hasRoom = false;
    world.publish(2);
    world.publisher.leave(1);
    world.publish(3);
    expect(world.log.filter((line) => line.startsWith("failed"))).toEqual([
      "failed 2 left",
      "failed 1 left",
      "failed 3 left",
    ]);
  });
});
