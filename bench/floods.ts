/** Measures the time and memory that hostile input costs a peer. The sender shares its process, and counts too. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  expiredRepairs,
  fillHistory,
  greetingCrowd,
  hugeAnnouncements,
  inventedInventories,
  unreadRepairs,
} from "../test/net/floods.js";
import { PeerVictim } from "../test/net/victims.js";
import { bytesInUse, collectGarbage } from "../test/support/memory.js";
import { atMost, type Figure, type SceneRow } from "./scene-figures.js";

const memoryMaxKiB = 32_768;

const scenes: Readonly<Record<string, (victim: PeerVictim) => Promise<Figure[]>>> = {
  "3,000 connections with only a hello": (victim) => costOf(() => greetingCrowd(victim, 3_000), 5_000),
  "announcements of 2^53 messages": (victim) => costOf(() => hugeAnnouncements(victim), 2_000),
  "500 invented inventories": (victim) => costOf(() => inventedInventories(victim, 500), 2_000),
  "5,000 invented inventories": (victim) => costOf(() => inventedInventories(victim, 5_000), 5_000),
  "20,000 expired repairs": (victim) => costOf(() => expiredRepairs(victim, "unknown"), 5_000),
  "2,000 requests for 8 MB": repeatedRequests,
};

/** Returns all figures. Throws if a peer stops serving its honest neighbor. */
export async function benchFloods(progress: (line: string) => void): Promise<SceneRow[]> {
  const rows: SceneRow[] = [];
  for (const [scene, play] of Object.entries(scenes)) {
    progress(scene);
    const victim = await PeerVictim.start();
    const figures = await play(victim).finally(() => victim.close());
    rows.push(...figures.map((figure) => ({ scene, ...figure })));
  }
  return rows;
}

async function costOf(flood: () => Promise<void>, turnMaxMs: number): Promise<Figure[]> {
  const before = await settledKiB();
  let longestMs = 0;
  let last = process.cpuUsage();
  const timer = setInterval(() => {
    const { user, system } = process.cpuUsage(last);
    longestMs = Math.max(longestMs, (user + system) / 1_000);
    last = process.cpuUsage();
  }, 1);
  await flood().finally(() => clearInterval(timer));
  return [
    atMost("longest turn of the event loop, CPU ms", longestMs, turnMaxMs),
    atMost("memory kept, KiB", (await settledKiB()) - before, memoryMaxKiB),
  ];
}

async function repeatedRequests(victim: PeerVictim): Promise<Figure[]> {
  let slowestMs = 0;
  const serve = async (): Promise<void> => {
    const from = performance.now();
    await victim.serves();
    slowestMs = Math.max(slowestMs, performance.now() - from);
  };
  await fillHistory(victim);
  const before = await settledKiB();
  const enemy = await unreadRepairs(victim);
  await serve();
  const unreadKiB = (await settledKiB()) - before;
  enemy.socket.resume();
  for (let i = 0; i < 10; i++) await serve();
  return [
    atMost("memory while unread, KiB", unreadKiB, memoryMaxKiB),
    atMost("slowest honest message, ms", slowestMs, 3_000),
  ];
}

/** V8 frees buffers a moment after the collection that finds them, so this takes two. */
async function settledKiB(): Promise<number> {
  collectGarbage();
  await sleep(500);
  return bytesInUse() / 1_024;
}
