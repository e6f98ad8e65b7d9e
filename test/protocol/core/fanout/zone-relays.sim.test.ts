/** A batch enters each other zone once, and nothing that a relay does or suffers costs a message or its order. */
import { describe, expect, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import type { Straight } from "../../../../src/protocol/core/model/message.ts";
import { forgeryMarker } from "../../../../src/sim/scenario/forgeries.ts";
import { StraightWorld, upTo } from "./streams.ts";

/** Peers retain so little that repair can't hide a loss in a burst. */
const shortRetention = { history: { retainedMaxBytes: 2_000_000 } };
const fastLinks = { linkBytesPerS: 50_000_000 };

/** One peer for each letter, which names its zone; `-` is none. The first one publishes, and all others read. */
async function started(letters: string, tuning = {}, options = {}) {
  const zones = [...letters].map((letter) => (letter === "-" ? undefined : letter));
  const world = new StraightWorld(tuning, { zones, isSettlingByItself: false, ...options });
  for (const _zone of zones) {
    world.add();
    await world.run(50);
  }
  const [publisher, ...others] = world.peers as [Peer, ...Peer[]];
  const readers = new Map(others.map((peer) => [peer, world.read(peer)]));
  // The publisher and its relays open their connections.
  for (let round = 0; round < (zones.length > 13 ? 12 : 5); round++) {
    await world.run(2_500);
    world.frames = [];
    void publisher.publish("earlier", "");
  }
  await world.run(500);
  const zoneAt = (address: string) => zones[world.peers.findIndex((peer) => peer.address === address)];
  const straights = () =>
    world.frames.flatMap((one) => (one.message.type === "straight" ? { ...one, message: one.message } : []));
  const relayOf = (zone: string): Peer => {
    const { to } = straights().findLast((one) => one.message.passTo !== undefined && zoneAt(one.to) === zone)!;
    return world.peers.find(({ address }) => address === to)!;
  };
  const relay = zones[0] !== undefined && zones.includes("b") ? relayOf("b") : others[0]!;
  const member = others.find((peer) => peer !== relay && zoneAt(peer.address) === "b")!;
  world.frames = [];
  return {
    world,
    publisher,
    readers,
    relay,
    member,
    relayOf,
    inZone: (zone: string) => world.peers.filter(({ address }) => zoneAt(address) === zone),
    /** The frames with a batch that have entered a zone from outside, by any route. */
    entered: (zone: string | undefined) =>
      world.frames.filter(({ message, from, to }) => "batch" in message && zoneAt(to) === zone && zoneAt(from) !== zone)
        .length,
    expectAll(count: number, ...except: Peer[]): void {
      for (const [peer, { got, gaps }] of readers)
        if (!except.includes(peer)) expect({ got, gaps }).toEqual({ got: upTo(count), gaps: [] });
    },
  };
}

type Scene = Awaited<ReturnType<typeof started>>;

/** Publishes as fast as backpressure allows. @param meanwhile - runs every 50 ms, with the number published so far */
async function burst({ world, publisher }: Scene, count: number, meanwhile = async (_sent: number) => {}) {
  let sent = 0;
  const all = (async () => {
    for (; sent < count; sent++) await world.publish(publisher, "news", { bytes: 200_000, ack: false });
  })();
  for (let steps = 0; sent < count && steps < 2_000; steps++) {
    await meanwhile(sent);
    await world.run(50);
  }
  await world.until(all);
}

describe("without faults", () => {
  test.each([
    ["9 peers", "aaabbbccc"],
    ["30 peers", "abc".repeat(10)],
  ])("a message enters each other zone once, among %s", async (_name, letters) => {
    const scene = await started(letters);
    await scene.world.stream(scene.publisher, 100, 150);
    scene.expectAll(100);
    expect([..."abc"].map(scene.entered)).toEqual([0, 100, 100]);
    expect(scene.world.count(["ack-request"])).toBe(0);
  });

  test("a burst enters each other zone once, also with messages that would otherwise take a tree", async () => {
    const scene = await started("abc".repeat(5), shortRetention, { bandwidth: fastLinks });
    await burst(scene, 150);
    await scene.world.until(scene.world.publish(scene.publisher, "news", { bytes: 1_000_000 }));
    await scene.world.run(2_000);
    scene.expectAll(151);
    expect([..."bc"].map(scene.entered)).toEqual([151, 151]);
  });

  test("peers without a zone get their own copies, beside the relays", async () => {
    const scene = await started("abbb--");
    await scene.world.stream(scene.publisher, 10, 100);
    scene.expectAll(10);
    expect(["b", undefined].map(scene.entered)).toEqual([10, 20]);
  });

  test("a publisher without a zone uses no relay", async () => {
    const scene = await started("-bbb");
    await scene.world.stream(scene.publisher, 10, 100);
    scene.expectAll(10);
    expect(scene.entered("b")).toBe(30);
  });

  test("unretained messages go directly, and keep their place among the relayed ones", async () => {
    const scene = await started("abbb");
    for (let i = 0; i < 40; i++) await scene.world.stream(scene.publisher, 1, 1, { retain: i % 2 === 0 });
    await scene.world.run(100);
    scene.expectAll(40);
    expect(scene.entered("b")).toBe(20 + 3 * 20);
  });

  test("a publisher that closes right away sends no further copies", async () => {
    const scene = await started("abbb");
    await scene.world.stream(scene.publisher, 5, 1);
    await scene.world.until(scene.publisher.close());
    await scene.world.run(1_000);
    scene.expectAll(5);
    expect(scene.entered("b")).toBe(5);
  });
});

const faults: Record<string, (scene: Scene) => void> = {
  "is killed": ({ world, relay }) => world.of(relay).crash(),
  drains: ({ relay }) => void relay.drain(),
  freezes: ({ world, relay }) => world.of(relay).process.freeze(),
  "is cut off from the publisher": ({ world, relay, publisher }) => world.separate(relay, publisher),
  "loses its connections": ({ world, relay }) => world.network.resetLinks(relay.address),
};

describe.each(Object.entries(faults))("if a relay %s", (_name, strike) => {
  test("its zone has each message within a second, and later ones are relayed again", async () => {
    const scene = await started("aabbbb");
    await scene.world.stream(scene.publisher, 5, 20);
    strike(scene);
    await scene.world.stream(scene.publisher, 1, 20);
    await scene.world.stream(scene.publisher, 1, 20, { retain: false });
    await scene.world.run(900);
    scene.expectAll(7, scene.relay);
    await scene.world.stream(scene.publisher, 30, 500);
    scene.world.frames = [];
    await scene.world.stream(scene.publisher, 10, 100);
    scene.expectAll(47, scene.relay);
    const routes = scene.world.frames.flatMap(({ message, from, to }) =>
      message.type === "straight" && from === scene.publisher.address && to !== scene.relay.address ? [to] : [],
    );
    // One copy is for the publisher's own zone, and one for the next relay, unless the first has recovered.
    expect(routes.length).toBe(scene.relay.address === scene.relayOf("b").address ? 10 : 20);
  });

  test("in a burst, its zone loses nothing", async () => {
    const scene = await started("abbb", shortRetention, { bandwidth: fastLinks });
    let hasStruck = false;
    await burst(scene, 300, async (sent) => {
      if (sent >= 60 && !hasStruck) strike(scene);
      hasStruck ||= sent >= 60;
    });
    await scene.world.run(3_000);
    expect(hasStruck).toBe(true);
    scene.expectAll(300, scene.relay);
  });

  test("a publisher that closes at that moment still delivers its last messages", async () => {
    const scene = await started("abbb");
    strike(scene);
    await scene.world.stream(scene.publisher, 3, 0);
    await scene.world.stream(scene.publisher, 1, 0, { retain: false });
    await scene.world.until(scene.publisher.close());
    await scene.world.run(100);
    scene.expectAll(4, scene.relay);
  });
});

describe("a zone relay that keeps being late", () => {
  /**
   * Publishes steadily, while each busy peer is blocked for a part of every period.
   *
   * @returns the share of the messages that a peer other than those has not received after 60 ms
   */
  async function lateShare(scene: Scene, busy: Peer[], { forMs = 10_000, blockMs = 300, periodMs = 320, bytes = 4 }) {
    const { world, publisher, readers } = scene;
    const idle = [...readers].flatMap(([peer, { got }]) => (busy.includes(peer) ? [] : [got]));
    let [sent, late] = [0, 0];
    const before = Math.max(0, ...idle.map(({ length }) => length));
    for (let ms = 0; ms < forMs; ms += 20) {
      for (const { process } of busy.map((peer) => world.of(peer)))
        if (ms % periodMs < blockMs) process.freeze();
        else process.thaw();
      if (ms % 60 === 0) {
        if (idle.some(({ length }) => length < before + sent)) late++;
        void world.publish(publisher, "news", { bytes, ack: false });
        sent++;
      }
      await world.run(20);
    }
    for (const peer of busy) world.of(peer).process.thaw();
    await world.run(1_000);
    return late / sent;
  }

  test.each([
    ["almost always", "abbb", {}],
    ["a third of the time", "abbb", { periodMs: 900 }],
    ["in a stream of 1 MB/s", "aaabbb", { bytes: 60_000, blockMs: 360, periodMs: 400 }],
    ["among 18 peers, where its successor must dial first", "abc".repeat(6), {}],
  ])("hands over if it is blocked %s", async (_name, letters, pattern) => {
    const scene = await started(letters);
    expect(await lateShare(scene, [scene.relay], { ...pattern, forMs: 20_000 })).toBeGreaterThan(0);
    scene.world.frames = [];
    expect(await lateShare(scene, [scene.relay], { ...pattern, forMs: 6_000 })).toBe(0);
    expect(scene.relayOf("b")).not.toBe(scene.relay);
    expect(scene.entered("b")).toBe(100);
    scene.expectAll(434);
  });

  test("hands over to the only peer that is not busy", async () => {
    const scene = await started("abbbb");
    const busy = scene.inZone("b").filter((peer) => peer !== scene.member);
    await lateShare(scene, busy, { forMs: 20_000 });
    expect(await lateShare(scene, busy, { forMs: 3_000 })).toBe(0);
  });

  test("hands over to a subscriber before it tries other peers", async () => {
    for (const place of [0, 1, 2]) {
      const scene = await started("abbbb");
      const subscriber = scene.inZone("b").filter((peer) => peer !== scene.relay)[place]!;
      for (const [peer, { subscription }] of scene.readers) if (peer !== subscriber) await subscription.return();
      await lateShare(scene, [scene.relay], { forMs: 6_000 });
      expect(scene.relayOf("b")).toBe(subscriber);
    }
  });

  test("leaves its backlog to its successor, so that it crosses only once more", async () => {
    const scene = await started("abbbbbb");
    await lateShare(scene, [scene.relay], { forMs: 6_000 });
    const copies = new Map<number, number>();
    for (const { message, from } of scene.world.frames)
      if (message.type === "straight" && from === scene.publisher.address)
        copies.set(message.number, (copies.get(message.number) ?? 0) + 1);
    const repeated = [...copies.values()].filter((count) => count > 1);
    expect(new Set(repeated)).toEqual(new Set([2]));
    expect(repeated.length).toBeLessThan(10);
    scene.expectAll(100);
  });

  test("hands over less and less often if all peers of its zone are busy", async () => {
    const scene = await started("abbb");
    await lateShare(scene, scene.inZone("b"), { forMs: 60_000, blockMs: 260 });
    const relays = scene.world.frames.flatMap(({ message, to }) => (message.passTo === undefined ? [] : to));
    // The pauses take 2, 4, 8, 16 and 32 s.
    expect(relays.filter((to, index) => index > 0 && to !== relays[index - 1]).length).toBeLessThanOrEqual(5);
    scene.expectAll(1_000);
  });

  test("causes few direct copies while one successor after another dials its members", async () => {
    const scene = await started("abc".repeat(6));
    await lateShare(scene, scene.inZone("b"), { forMs: 60_000, blockMs: 260 });
    // Each of five handovers may send 2 s of messages directly to five members.
    expect(scene.entered("b")).toBeLessThan(1_000 + 5 * 34 * 5);
  });

  test("stays if its successor would have to get seconds of backlog again", async () => {
    const scene = await started("abbb");
    const { world, publisher } = scene;
    world.network.setBandwidth({ peerBytesPerS: 250_000 }, [publisher.address]);
    await world.stream(publisher, 5, 200);
    await world.stream(publisher, 80, 0, { bytes: 25_000 });
    await world.run(5_000);
    await world.stream(publisher, 1, 10_000);
    expect(scene.entered("b")).toBe(86);
    scene.expectAll(86);
  });

  test("stays if it is blocked only once in 5 s", async () => {
    const scene = await started("abbb");
    await lateShare(scene, [scene.relay], { periodMs: 5_000, forMs: 30_000 });
    expect(scene.entered("b")).toBe(500);
  });

  test("stays if the publisher reads its acks late, because it computes after each message", async () => {
    const scene = await started("abbb");
    const { process } = scene.world.of(scene.publisher);
    for (let i = 0; i < 50; i++) {
      await scene.world.stream(scene.publisher, 1, 1);
      process.freeze();
      await scene.world.run(130);
      process.thaw();
      await scene.world.run(500);
    }
    expect([scene.relayOf("b"), scene.entered("b")]).toEqual([scene.relay, 50]);
  });

  test.each([
    ["bursts fill it to 80%", { count: 20, bytes: 20_000, everyMs: 500, bytesPerS: 1_000_000 }, 0],
    ["it is too slow", { count: 1, bytes: 30_000, everyMs: 100, bytesPerS: 250_000 }, 1],
  ])("does not keep changing because of the publisher's uplink, if %s", async (_name, load, changes) => {
    const scene = await started("abbbbb");
    const { world, publisher } = scene;
    world.network.setBandwidth({ peerBytesPerS: load.bytesPerS }, [publisher.address]);
    for (let ms = 0; ms < 20_000; ms += load.everyMs) {
      await world.stream(publisher, load.count, 0, { bytes: load.bytes });
      await world.run(load.everyMs);
    }
    await world.run(10_000);
    const relays = new Set(world.frames.flatMap(({ message, to }) => (message.passTo === undefined ? [] : to)));
    const count = (load.count * 20_000) / load.everyMs;
    expect(relays.size).toBeLessThanOrEqual(1 + changes);
    expect(scene.entered("b")).toBeLessThan(1.05 * count);
    scene.expectAll(count);
  });
});

describe("a slow link", () => {
  /** Publishes 6 MB at once, which is too little for backpressure. */
  function publishAtOnce({ world, publisher }: Scene): void {
    for (let i = 0; i < 100; i++) void world.publish(publisher, "news", { bytes: 60_000, ack: false });
  }

  const limits: Record<string, (scene: Scene) => void> = {
    to: ({ world, relay }) => world.network.setIncomingBandwidth(relay.address, 1_500_000),
    from: ({ world, relay }) => world.network.setBandwidth({ peerBytesPerS: 3_000_000 }, [relay.address]),
  };

  test.each(Object.entries(limits))("%s a relay delays its zone by less than 1.5 s", async (_name, limit) => {
    const scene = await started("aabbb", {}, { bandwidth: fastLinks });
    limit(scene);
    publishAtOnce(scene);
    await scene.world.run(1_500);
    scene.expectAll(100, scene.relay);
  });

  test.each(["aabbb", "abbbbb"])("from the publisher causes no further copies in the zones %s", async (letters) => {
    const scene = await started(letters, {}, { bandwidth: { peerBytesPerS: 10_000_000 } });
    publishAtOnce(scene);
    await scene.world.run(5_000);
    scene.expectAll(100);
    expect(scene.entered("b")).toBe(100);
  });
});

describe("a peer behind a relay", () => {
  test("slows the publisher down if it is busy, and loses nothing", async () => {
    const scene = await started("abbb", shortRetention, { bandwidth: fastLinks });
    const { process } = scene.world.of(scene.member);
    let leadMax = 0;
    await burst(scene, 400, async (sent) => {
      process.freeze();
      scene.world.network.reportTurn(process, true);
      await scene.world.run(300);
      leadMax = Math.max(leadMax, sent - scene.readers.get(scene.member)!.got.length);
      process.thaw();
    });
    scene.world.network.reportTurn(process, false);
    await scene.world.run(5_000);
    scene.expectAll(400);
    expect(leadMax * 200_000).toBeLessThan(32 * 2 ** 20);
  });

  test("loses nothing of a burst if only the relay can't reach it", async () => {
    const scene = await started("abbb", shortRetention, { bandwidth: fastLinks });
    scene.world.separate(scene.relay, scene.member);
    await burst(scene, 300);
    await scene.world.run(3_000);
    scene.expectAll(300);
  });

  test.each([1, 3, 6, 9, 11, 14])(
    "gets a message within 3 s if it is cut off from the relay after %i others, whose ack is delayed",
    async (before) => {
      const scene = await started("abbb");
      await scene.world.run(2_000);
      await scene.world.stream(scene.publisher, before, 100);
      for (const peer of scene.inZone("b")) if (peer !== scene.member) scene.world.separate(peer, scene.member);
      await scene.world.stream(scene.publisher, 30, 100);
      expect(scene.readers.get(scene.member)!.got).toContain(before + 1);
    },
  );

  test("gets an unretained message within a second, although the relayed one before it is lost", async () => {
    const scene = await started("abbb");
    scene.world.separate(scene.relay, scene.member);
    await scene.world.stream(scene.publisher, 1, 10);
    await scene.world.stream(scene.publisher, 1, 900, { retain: false });
    scene.expectAll(2);
  });

  test("gets the unretained messages of a killed publisher, although they wait for one at a frozen relay", async () => {
    const scene = await started("aabbb");
    await scene.world.stream(scene.publisher, 1, 1_000, { retain: false });
    scene.world.of(scene.relay).process.freeze();
    for (const retain of [true, false, false]) await scene.world.stream(scene.publisher, 1, 50, { retain });
    scene.world.of(scene.publisher).crash();
    await scene.world.run(8_000);
    const { got, gaps } = scene.readers.get(scene.member)!;
    // Retained and unretained messages may overtake each other.
    expect([got.filter((number) => number !== 2), got.length, gaps]).toEqual([[1, 3, 4], 4, []]);
  });

  test("gets a batch at once if the relay has no connection to it", async () => {
    const scene = await started("abbb");
    scene.world.network.resetLinks(scene.member.address);
    await scene.world.run(6);
    scene.world.separate(scene.relay, scene.member);
    await scene.world.run(1_000);
    scene.world.frames = [];
    await scene.world.stream(scene.publisher, 1, 50);
    scene.expectAll(1);
    expect(scene.world.count(["pass-failed"])).toBe(1);
  });

  test("does not wait for a frozen relay when it collects the publishers' messages for a new neighbor", async () => {
    const scene = await started("abbb");
    scene.world.of(scene.relay).process.freeze();
    await scene.world.stream(scene.publisher, 1, 10);
    scene.world.start(scene.world.peers.length, [scene.world.peers.indexOf(scene.member)]);
    await scene.world.run(200);
    expect(scene.readers.get(scene.member)!.got).toEqual([1]);
  });

  test("gets all messages in order after its whole zone was cut off", async () => {
    const scene = await started("aabbbccc");
    const cutOff = scene.inZone("b");
    await scene.world.stream(scene.publisher, 5, 100);
    const groups = [cutOff, scene.world.peers.filter((peer) => !cutOff.includes(peer))];
    scene.world.network.partition(groups.map((peers) => peers.map(({ address }) => address)));
    await scene.world.stream(scene.publisher, 40, 500);
    scene.expectAll(45, ...cutOff);
    scene.world.network.heal();
    await scene.world.stream(scene.publisher, 60, 500);
    scene.world.frames = [];
    await scene.world.stream(scene.publisher, 10, 100);
    scene.expectAll(115);
    expect([..."bc"].map(scene.entered)).toEqual([10, 10]);
  });
});

describe("a relay that misbehaves", () => {
  /** Changes the frames that relays pass on. */
  function tamper({ world }: Scene, change: (frame: Straight) => Straight): void {
    world.alter = (message) =>
      message.type === "straight" && message.after !== undefined && message.batch.topics[0] === "news"
        ? change(message)
        : message;
  }

  test("can't change a message", async () => {
    const scene = await started("abbb");
    const contents = [forgeryMarker, "news"].map((topic) => ({ topic, payload: new Uint8Array(4).fill(9) }));
    tamper(scene, (frame) => ({ ...frame, batch: new NewBatch(frame.batch, contents) }));
    await scene.world.stream(scene.publisher, 5, 1_000);
    scene.expectAll(5);
  });

  test("can't make a peer discard the publisher's later frames", async () => {
    const scene = await started("abbb");
    tamper(scene, (frame) => ({ ...frame, number: 2 ** 40 }));
    await scene.world.stream(scene.publisher, 1, 100);
    scene.world.alter = (message) => message;
    await scene.world.stream(scene.publisher, 5, 100, { retain: false });
    scene.expectAll(6);
  });
});
