import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { NewBatch } from "../../../src/protocol/core/model/batch.ts";
import type { PeerId } from "../../../src/protocol/core/model/identity.ts";
import {
  heartbeatCapability,
  type Message,
  release3Bit,
  sessionCapability,
  topicsCapability,
} from "../../../src/protocol/core/model/message.ts";
import { encodeNative, nativePreamble } from "../../../src/protocol/wire/native.ts";
import { environment } from "../../../src/runtime/environment.ts";
import { aimed, attack, deadAddress, type Names } from "../../protocol/wire/aimed-messages.ts";
import { message as anyMessage, cut, cuts } from "../../protocol/wire/native-messages.ts";
import { until } from "../../support/patience.ts";
import { propertyRuns } from "../../support/seeded.ts";
import { Enemy, Trap } from "./enemy.ts";
import { PeerVictim, SeedVictim } from "./victims.ts";

const runs = propertyRuns(15);

/** A frame whose length field does not match its body. */
const lyingFrame = fc
  .tuple(anyMessage, fc.oneof(fc.nat({ max: 70_000 }), fc.nat({ max: 0xffff_ffff })))
  .map(([one, length]) => {
    const bytes = encodeNative(one).slice();
    new DataView(bytes.buffer, bytes.byteOffset).setUint32(0, length);
    return bytes;
  });

function namesOf({ friend }: PeerVictim, enemy: Enemy): Names {
  const { self, epoch } = enemy.victim;
  return { victim: { id: self.id, epoch }, friend: friend.id };
}

describe("a peer that speaks the native protocol", () => {
  let victim: PeerVictim;
  beforeEach(async () => {
    victim = await PeerVictim.start();
  });
  afterEach(async () => {
    await victim.close();
  });

  test("a peer survives arbitrary bytes after the preamble", async () => {
    const said = fc.oneof(fc.uint8Array({ maxLength: 300 }), lyingFrame);
    await fc.assert(
      fc.property(fc.array(said, { minLength: 1, maxLength: 4 }), cuts, async (pieces, places) => {
        const enemy = await Enemy.dial(victim.peer.address);
        for (const piece of cut(Buffer.concat([nativePreamble(), ...pieces]), places)) enemy.sayBytes(piece);
        enemy.socket.end();
        await enemy.isHungUp();
      }),
      { numRuns: runs },
    );
    await victim.serves();
    expect(victim.unlinks).toEqual([]);
  });

  test("a peer reports invalid bytes once, and closes the connection", async () => {
    const enemy = await Enemy.dial(victim.peer.address);
    enemy.sayHello().sayBytes(new Uint8Array(1_000).fill(0xff));
    await enemy.isHungUp();
    await victim.serves();
    expect(victim.turnedAway).toHaveLength(1);
  });

  test("a peer survives arbitrary messages after a hello, and closes the connection", async () => {
    await fc.assert(
      fc.property(attack, async (messages) => {
        const enemy = await Enemy.dial(victim.peer.address);
        enemy.sayHello();
        await enemy.hears("hello");
        const names = namesOf(victim, enemy);
        enemy.say(...messages.map(([one, choice]) => aimed(one, choice, names)));
        enemy.socket.end();
        await enemy.isHungUp();
      }),
      { numRuns: runs },
    );
    await victim.serves();
  });

  test("a peer survives arbitrary messages from a neighbor", async () => {
    await fc.assert(
      fc.property(attack, async (messages) => {
        const enemy = await Enemy.befriend(victim.peer.address);
        const names = namesOf(victim, enemy);
        for (const [one, choice] of messages) enemy.say(aimed(one, choice, names));
        await enemy.isDealtWith();
        enemy.socket.destroy();
        await victim.serves();
      }),
      { numRuns: runs },
    );
  });

  test("a peer forwards a message with the maximum hop count, and keeps its links", async () => {
    const enemy = await Enemy.befriend(victim.peer.address);
    const round = Number.MAX_SAFE_INTEGER;
    const { id, address } = enemy.self;
    const contents = [{ topic: "far", payload: Buffer.from("far") }];
    const batchOf = (seq: number) => new NewBatch({ origin: id, epoch: 1, seq, publishedAt: 1, address }, contents);
    const texts: string[] = [];
    void (async () => {
      for await (const message of victim.friend.subscribe("far")) texts.push(message.text());
    })();
    const record = { id, address, epoch: 1, incarnation: 1, hasLeft: false, tags: {}, secrets: [] };
    enemy.say({ type: "news", records: [record], ended: [], accusations: [] });
    enemy.say({ type: "gossip", tree: id, round, batch: batchOf(1) });
    enemy.say({ type: "repair", ageMs: round, round, batch: batchOf(2) });
    enemy.say({ type: "ihave", entries: [{ origin: id, epoch: 1, seq: 3, count: 1, tree: id }] });
    await enemy.isDealtWith();
    await until(() => texts.includes("far"), "the friend has it");
    await victim.serves();
    expect(victim.unlinks.filter((unlink) => unlink.includes(victim.friend.address))).toEqual([]);
  });

  test.each<[string, Message]>([
    [
      "a hello",
      {
        type: "hello",
        version: 1,
        network: environment.network,
        capabilities: sessionCapability | heartbeatCapability | release3Bit | topicsCapability,
        self: { id: "ab".repeat(16) as PeerId, address: deadAddress(1) },
        epoch: 1,
      },
    ],
    ["a request to be registered", { type: "register" }],
    [
      "an inventory that keeps what it has not seen",
      {
        type: "inventory",
        isAll: true,
        epochs: [{ origin: "f".repeat(32) as PeerId, epoch: 1, seen: [1, 2], kept: [3, 4] }],
      },
    ],
  ])("a peer reports the reason once when it drops a neighbor for %s", async (_what, message) => {
    const enemy = await Enemy.befriend(victim.peer.address);
    enemy.say(message);
    await enemy.isHungUp();
    await until(() => victim.unlinks.length > 0, "it is told");
    await victim.serves();
    expect(victim.unlinks).toEqual([`misbehaved ${enemy.self.address}`]);
  });

  test("a peer reports the reason once when it refuses a stranger's message", async () => {
    const enemy = await Enemy.dial(victim.peer.address);
    enemy.sayHello().say({ type: "probe", nonce: 1 }, { type: "probe", nonce: 2 });
    await enemy.isHungUp();
    await victim.serves();
    expect(victim.turnedAway).toEqual(["misbehaved"]);
  });
});

test("a peer survives arbitrary messages on a connection that it has dialed", async () => {
  await fc.assert(
    fc.property(attack, fc.boolean(), async (messages, isAccepting) => {
      // A peer dials known contacts again whenever it likes, and limits its dials. Only a new one dials predictably.
      const victim = await PeerVictim.start();
      try {
        const trap = await Trap.open();
        const caught = trap.catches();
        const inviter = await Enemy.dial(victim.peer.address);
        inviter.sayHello().say({ type: "shuffle", contacts: [{ id: trap.id, address: trap.address }] });
        const enemy = await caught;
        await enemy.sayHello().hears("neighbor-request");
        expect([enemy.victim.self.id, enemy.isClosed]).toEqual([victim.peer.id, false]);
        if (isAccepting) enemy.say({ type: "neighbor-reply", accepted: true });
        enemy.say(...messages.map(([one, choice]) => aimed(one, choice, namesOf(victim, enemy))));
        enemy.socket.end();
        await enemy.isHungUp();
        await victim.serves();
      } finally {
        await victim.close();
      }
    }),
    { numRuns: runs },
  );
});

describe("a seed that speaks the native protocol", () => {
  let victim: SeedVictim;
  beforeEach(async () => {
    victim = await SeedVictim.start();
  });
  afterEach(() => victim.seed.close());

  test("a seed survives arbitrary bytes and messages, and closes the connection", async () => {
    const said = fc.oneof(
      fc.uint8Array({ maxLength: 300 }),
      lyingFrame,
      fc.tuple(anyMessage, fc.nat({ max: 59 })).map(([one, choice]) => {
        const id = "ab".repeat(16) as PeerId;
        return encodeNative(aimed(one, choice, { victim: { id, epoch: 1 }, friend: id }));
      }),
    );
    await fc.assert(
      fc.property(
        fc.array(said, { minLength: 1, maxLength: 6 }),
        cuts,
        fc.boolean(),
        async (pieces, places, polite) => {
          const enemy = await Enemy.dial(victim.address);
          if (polite) enemy.sayHello();
          const bytes = Buffer.concat([...(polite ? [] : [nativePreamble()]), ...pieces]);
          for (const piece of cut(bytes, places)) enemy.sayBytes(piece);
          enemy.socket.end();
          await enemy.isHungUp();
        },
      ),
      { numRuns: 2 * runs },
    );
    await victim.serves();
  });
});
