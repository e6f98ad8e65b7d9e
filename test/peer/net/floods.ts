/** Floods of hostile input, each of which checks that its victim keeps working. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { NewBatch } from "../../../src/protocol/core/model/batch.ts";
import type { Announcement, Message } from "../../../src/protocol/core/model/message.ts";
import { encodeNative } from "../../../src/protocol/wire/native.ts";
import { until } from "../../support/patience.ts";
import { Enemy, strangeId } from "./enemy.ts";
import { PeerVictim, SeedVictim } from "./victims.ts";

const most = Number.MAX_SAFE_INTEGER;
const origin = strangeId();

/** Opens connections, 50 at a time. */
export async function crowd(count: number, make: (index: number) => Promise<Enemy>): Promise<Enemy[]> {
  const enemies: Enemy[] = [];
  for (let i = 0; i < count; i += 50) {
    enemies.push(...(await Promise.all(Array.from({ length: Math.min(50, count - i) }, (_, k) => make(i + k)))));
  }
  return enemies;
}

/** Sends the messages, and returns the ratio of bytes received to bytes sent. */
export async function amplification(enemy: Enemy, messages: readonly Message[]): Promise<number> {
  const bytes = Buffer.concat(messages.map(encodeNative));
  await enemy.isDealtWith();
  const before = enemy.heardBytes;
  enemy.sayBytes(bytes);
  await enemy.isDealtWith();
  await sleep(1_500);
  return (enemy.heardBytes - before) / bytes.length;
}

/** Connections that send nothing. The oldest are closed, and neighbors and newcomers are still served. */
export async function silentCrowd(victim: PeerVictim, crowdSize: number): Promise<void> {
  const enemies = await crowd(crowdSize, () => Enemy.dial(victim.peer.address));
  await victim.serves();
  const newcomer = await PeerVictim.start({}, [victim.peer.address]);
  expect(newcomer.peer.neighbors().length).toBeGreaterThan(0);
  await newcomer.close();
  await until(() => enemies.every(({ isClosed }) => isClosed), "all silent ones are turned away");
  expect(victim.turnedAway.length).toBe(crowdSize);
  expect(new Set(victim.turnedAway)).toEqual(new Set(["too-many-silent", "took-too-long"]));
  expect(victim.unlinks.filter((unlink) => unlink.includes(victim.friend.address))).toEqual([]);
}

/** Connections that send only a hello. All are closed, and the neighbors are unaffected. */
export async function greetingCrowd(victim: PeerVictim, crowdSize: number): Promise<void> {
  const enemies = await crowd(crowdSize, async () => (await Enemy.dial(victim.peer.address)).sayHello());
  await victim.serves();
  await until(() => enemies.every(({ isClosed }) => isClosed), "all are turned away");
  const newcomer = await PeerVictim.start({}, [victim.peer.address]);
  expect(newcomer.peer.neighbors().length).toBeGreaterThan(0);
  await newcomer.close();
  for (const { socket } of enemies.splice(0)) socket.destroy();
  expect(victim.unlinks.filter((unlink) => unlink.includes(victim.friend.address))).toEqual([]);
}

/** Announcements of 2^53 messages each. They cause few requests, and any work per message would never end. */
export async function hugeAnnouncements(victim: PeerVictim): Promise<void> {
  const enemy = await Enemy.befriend(victim.peer.address);
  const entries: Announcement[] = Array.from({ length: 1_024 }, (_, index) => {
    return { origin: strangeId(), epoch: index, seq: 1, count: most, tree: origin, round: 1 };
  });
  const frames = Array.from({ length: 20 }, (): Message => ({ type: "ihave", entries: entries.slice(0, 900) }));
  const factor = await amplification(enemy, frames);
  await victim.serves();
  expect(factor).toBeLessThan(2);
}

/** Inventories of invented epochs, up to the highest sequence number. They cause few requests. */
export async function inventedInventories(victim: PeerVictim, count: number): Promise<void> {
  const enemy = await Enemy.befriend(victim.peer.address);
  const ranges = Array.from({ length: 200 }, (_, index) => [2 * index * 1_000 + 1, 2 * index * 1_000 + 500]).flat();
  const bounds = [...ranges, most - 5, most];
  const frames = Array.from({ length: count }, (_, index): Message => {
    const life = { origin: strangeId(), epoch: index, seen: bounds, kept: index % 2 === 0 ? bounds : [] };
    return { type: "inventory", isAll: true, epochs: [life] };
  });
  const factor = await amplification(enemy, frames);
  await victim.serves();
  expect(factor).toBeLessThan(3);
  expect(victim.unlinks).toEqual([]);
}

/** 20,000 unrequested repairs of the highest age. They are not retained, whether or not their publisher is a member. */
export async function expiredRepairs(victim: PeerVictim, publisher: "known" | "unknown"): Promise<void> {
  const enemy = await Enemy.befriend(victim.peer.address);
  const record = {
    id: origin,
    address: enemy.self.address,
    epoch: 1,
    incarnation: 1,
    hasLeft: false,
    tags: {},
    secrets: [],
  };
  if (publisher === "known") enemy.say({ type: "news", records: [record], ended: [], accusations: [] });
  const payload = new Uint8Array(1_000);
  for (let seq = 1; seq <= 20_000; seq++) {
    const head = { origin, epoch: 1, seq, publishedAt: 0, address: enemy.self.address };
    enemy.say({ type: "repair", ageMs: most, round: most, batch: new NewBatch(head, [{ topic: "old", payload }]) });
  }
  await enemy.isDealtWith();
  await victim.serves();
  const past = victim.peer.subscribe("old");
  expect(past.buffered).toBe(0);
  await past.return();
}

/** Unfinished conversations with a seed. All are closed, and registrations go on. */
export async function crowdAtSeed(crowdSize: number): Promise<void> {
  const seed = await SeedVictim.start();
  const enemies = await crowd(crowdSize, async (index) => {
    const enemy = await Enemy.dial(seed.address);
    return index % 2 === 0 ? enemy : enemy.sayHello();
  });
  await seed.serves();
  await until(() => enemies.every(({ isClosed }) => isClosed), "all are turned away");
  await until(() => seed.seed.connections === 0, "no connection is left");
  await seed.seed.close();
}

/** Publishes 8 MB for {@link unreadRepairs}. */
export async function fillHistory(victim: PeerVictim): Promise<void> {
  const payload = new Uint8Array(4_096).fill(7);
  for (let i = 0; i < 2_000; i++) await victim.peer.publish("bulk", payload);
}

/** A neighbor requests the whole history 2,000 times, and stops reading. */
export async function unreadRepairs(victim: PeerVictim): Promise<Enemy> {
  const enemy = await Enemy.befriend(victim.peer.address);
  await enemy.isDealtWith();
  const { self, epoch } = enemy.victim;
  enemy.socket.pause();
  for (let i = 0; i < 2_000; i++) {
    enemy.say({ type: "want", origin: self.id, epoch, seqs: [1, 2_000] });
  }
  return enemy;
}
