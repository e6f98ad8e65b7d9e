/** What hostile input costs a peer, in counts. */
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { History } from "../../../src/protocol/core/history/history.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { NewBatch } from "../../../src/protocol/core/model/batch.ts";
import type { PeerId } from "../../../src/protocol/core/model/identity.ts";
import type { Message } from "../../../src/protocol/core/model/message.ts";
import { until } from "../../support/patience.ts";
import { freePorts } from "../../support/ports.ts";
import { Enemy, strangeId } from "./enemy.ts";
import {
  amplification,
  crowd,
  crowdAtSeed,
  expiredRepairs,
  fillHistory,
  greetingCrowd,
  hugeAnnouncements,
  inventedInventories,
  silentCrowd,
  unreadRepairs,
} from "./floods.ts";
import { Holdings } from "./holdings.ts";
import { PeerVictim } from "./victims.ts";

let victim: PeerVictim;
beforeEach(async () => {
  victim = await PeerVictim.start();
});
afterEach(() => victim.close());

/** Invented peers, at ports where nothing listens. */
async function contacts(count: number) {
  return (await freePorts(count)).map((port) => ({ id: strangeId(), address: `127.0.0.1:${port}` as Address }));
}

describe("what strangers cost a peer", () => {
  test("600 silent connections are closed, and keep no honest peer out", () => silentCrowd(victim, 600));

  test("600 connections that send only a hello are closed and freed", async () => {
    const holdings = new Holdings();
    await greetingCrowd(victim, 600);
    await holdings.freesClosedConnections();
  });

  test("honest peers reconnect after a flood of joins", async () => {
    const join: Message = { type: "neighbor-request", priority: "high" };
    const dead = (await contacts(1))[0]!.address;
    const enemies = await crowd(200, async () => {
      const enemy = await Enemy.dial(victim.peer.address, dead);
      enemy.sayHello().say(join);
      return enemy;
    });
    await victim.serves();
    for (const { socket } of enemies) socket.destroy();
    await until(() => victim.peer.neighbors().some(({ id }) => id === victim.friend.id), "they are linked again");
    await victim.serves();
    expect(victim.peer.neighbors().length).toBeLessThanOrEqual(5);
  });

  test("a peer survives strangers' shuffles that list itself and unused addresses, and dials few of them", async () => {
    const inviter = await Enemy.befriend(victim.peer.address);
    const own = { id: victim.peer.id, address: victim.peer.address };
    for (let round = 0; round < 20; round++) {
      const forged = [own, ...(await contacts(62))];
      inviter.say({ type: "shuffle", contacts: forged });
      inviter.say({ type: "shuffle", contacts: forged });
      inviter.say({ type: "shuffle-reply", contacts: forged });
    }
    await inviter.isDealtWith();
    await victim.serves();
    expect(victim.peer.neighbors().some(({ id }) => id === victim.peer.id)).toBe(false);
  });
});

describe("what a neighbor costs a peer", () => {
  test("announcements of 2^53 messages cause few requests", () => hugeAnnouncements(victim));

  test("inventories of invented epochs cause few requests", () => inventedInventories(victim, 500));

  test("repeated bogus digests get rate-limited replies", async () => {
    const enemy = await Enemy.befriend(victim.peer.address);
    const sums = new Array<number>(16).fill(1);
    const parts = Array.from({ length: 16 }, (_, digit) => ({ prefix: digit.toString(16), sums }));
    const frames = Array.from({ length: 10_000 }, (): Message => ({ type: "sums", set: "messages", parts }));
    const factor = await amplification(enemy, frames);
    await victim.serves();
    expect(factor).toBeLessThan(10);
  });

  test("repeated requests for 8 MB queue little if the repairs are not read, and others are served", async () => {
    await fillHistory(victim);
    // Repairs wait in the core's send queue as well as in the socket, so count them as they leave the history.
    const lookups = vi.spyOn(History.prototype, "next");
    onTestFinished(() => lookups.mockRestore());
    const enemy = await unreadRepairs(victim);
    await until(() => lookups.mock.calls.length > 0, "the repairs begin");
    for (let i = 0; i < 10; i++) await victim.serves();
    expect(4_096 * lookups.mock.calls.length).toBeLessThan(2_000_000);
    enemy.socket.resume();
    await enemy.hears("repair");
    for (let i = 0; i < 10; i++) await victim.serves();
  });

  test.each([
    // The encoder keeps its last message, and the peers keep their records and the honest messages.
    ["known", 100],
    // Up to 4 MiB of batches wait for their publisher's record.
    ["unknown", 4_194],
  ])("of 20,000 expired repairs whose publisher is %s, at most %i stay in memory", async (publisher, keptMax) => {
    const holdings = new Holdings();
    await expiredRepairs(victim, publisher);
    await holdings.freesReceived(keptMax);
  });
});

describe("forged messages", () => {
  const forged = [{ topic: "forged", payload: new Uint8Array(3) }];

  test("a peer ignores messages forged in its own name, and keeps its links", async () => {
    const enemy = await Enemy.befriend(victim.peer.address);
    await victim.serves();
    const { self, epoch } = enemy.victim;
    const heard = victim.peer.subscribe("forged");
    const head = { origin: self.id, epoch, seq: 1_000, publishedAt: Date.now(), address: self.address };
    enemy.say({ type: "gossip", tree: self.id, round: 1, batch: new NewBatch(head, forged) });
    await enemy.isDealtWith();
    expect(heard.buffered).toBe(0);
    await victim.serves();
    // The enemy itself answers no probe.
    expect(victim.unlinks.filter((unlink) => unlink.includes(victim.friend.address))).toEqual([]);
  });

  test("after a neighbor gets messages forged in a peer's name, that peer continues with the next number", async () => {
    await victim.serves();
    const enemy = await Enemy.befriend(victim.friend.address);
    const victimId = victim.peer.id as PeerId;
    const spy = await Enemy.befriend(victim.peer.address);
    const { epoch } = spy.victim;
    spy.socket.destroy();
    const head = { origin: victimId, epoch, seq: 2, publishedAt: Date.now(), address: victim.peer.address };
    enemy.say({ type: "gossip", tree: victimId, round: 1, batch: new NewBatch(head, forged) });
    await enemy.isDealtWith();
    // Time for the forgery to spread.
    await sleep(500);
    expect(victim.unlinks.filter((unlink) => unlink.includes(victim.friend.address))).toEqual([]);
    await victim.serves();
  });
});

describe("what strangers cost a seed", () => {
  test("600 unfinished conversations do not hold up registrations", () => crowdAtSeed(600));
});
