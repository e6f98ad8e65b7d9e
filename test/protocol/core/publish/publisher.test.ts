import { describe, expect, test } from "vitest";
import { type PublishConfig, peerDefaults } from "../../../../src/protocol/core/config.ts";
import type { LinkId } from "../../../../src/protocol/core/effects.ts";
import { BandwidthEstimator } from "../../../../src/protocol/core/fanout/bandwidth-estimator.ts";
import { type Batch, NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import type { PeerId } from "../../../../src/protocol/core/model/identity.ts";
import { Publisher, type PublisherEvent } from "../../../../src/protocol/core/publish/publisher.ts";
import { partIo } from "../../../support/component/context.ts";
import { runUnder } from "../../../support/component/loads.ts";
import { neighborOf } from "../../../support/numbered.ts";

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
      history: { settled() {} },
      plumtree: {
        publish(_now, batch) {
          log.push(`spread #${batch.seq}`);
          return neighbors();
        },
        keep() {},
        resend: (_now, { slot }, batch) => log.push(`resend #${batch.seq} to ${slot}`),
      },
      fanout: {
        bandwidth: new BandwidthEstimator(5, io.load, () => 5),
        sender: { hasCapacity: () => true, inTransfer: () => new Set() },
        routes: { hasDirectRoute: () => false },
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
  test("a publish succeeds with the first neighbor's ack", () => {
    const world = scene();
    world.publish(1);
    expect(world.log).toEqual(["spread #1", "request 0 1"]);
    world.publisher.onBarrierAcked(5, all[0]!, 1);
    expect(world.log.slice(2)).toEqual(["published 1 #1 to 2"]);
    world.run(250);
    expect(world.log).toHaveLength(3);
  });

  test("the neighbor that acknowledged last is asked first, and all are asked if it is slow", () => {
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

  test("an inventory acknowledges our retained batches, but not skipped ones or those of other origins", () => {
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

  test("the oldest batch is resent first, even if it was repaired last", () => {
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

  test("after a process pause, no publish fails before the pending acks have been read", () => {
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

  test("a publish keeps its extended timeout if the overload ends while it waits", () => {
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

  test("under overload, 200 publish timeouts cause about one wake-up per second", () => {
    const { timers, publish, log } = scene();
    runUnder("overloaded", timers, 0, 19_000, (now) => now < 2_000 && now % 10 === 0 && publish(now, { now }));
    expect(runUnder("overloaded", timers, 19_000, 24_000)).toBeLessThanOrEqual(5);
    expect(log.filter((line) => line.startsWith("failed"))).toHaveLength(200);
  });

  test("publishes wait while the window is full, and resume in order", () => {
    const world = scene({ windowMaxBytes: 100 });
    for (const token of [1, 2, 3]) world.publish(token, { bytes: 60 });
    expect(world.log.filter((line) => line.startsWith("spread"))).toEqual(["spread #1"]);
    world.publisher.onBarrierAcked(5, all[0]!, 1);
    expect(world.log.filter((line) => line.startsWith("spread"))).toEqual(["spread #1", "spread #2"]);
    world.publisher.onBarrierAcked(9, all[0]!, 2);
    world.publisher.onBarrierAcked(12, all[0]!, 3);
    expect(world.log.filter((line) => line.startsWith("published"))).toHaveLength(3);
  });

  test("a message larger than the window is sent when nothing else is in flight", () => {
    const world = scene({ windowMaxBytes: 100 });
    world.publish(1, { bytes: 1_000 });
    expect(world.log[0]).toBe("spread #1");
  });

  test("a publish is rejected if too many are waiting, and every wait times out", () => {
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

  test("with allowAlone, a message is kept and counts as published when no peer acknowledges it in time", () => {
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

  test("a publish without ack succeeds when sent, but is still resent if no peer acknowledges it", () => {
    const world = scene();
    world.publish(1, { ack: false });
    expect(world.log).toEqual(["spread #1", "published 1 #1 to 2", "request 0 1"]);
    world.slots = [2];
    for (const neighbor of all.slice(0, 2)) world.publisher.neighborDown(10, neighbor);
    expect(world.log.slice(3)).toContain("resend #1 to 2");
    world.publisher.onBarrierAcked(20, all[2]!, 9);
    expect(world.log.filter((line) => line.startsWith("published"))).toHaveLength(1);
  });

  test("without neighbors, a publish waits while peers may exist and otherwise fails, unless allowAlone is set", () => {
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

  test("a batch sent only to a lost neighbor is resent, and older acks do not cover it", () => {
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

  test("a neighbor that fetched a batch can acknowledge it in place of the original receiver", () => {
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
    "the original receivers are asked for an ack again if a neighbor that fetched the message %s",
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

  test("a batch sent to the only neighbor before it died is resent to the next one", () => {
    const world = scene();
    world.slots = [0];
    world.publish(1);
    world.slots = [];
    world.publisher.neighborDown(3, all[0]!);
    world.slots = [2];
    world.publisher.neighborUp(4);
    expect(world.log.slice(2)).toEqual(["resend #1 to 2", "request 2 2"]);
  });

  test("leaving fails all pending and later publishes", () => {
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
