import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeEach, expect, test } from "vitest";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import type { PeerRecord, PeerState } from "../../../src/protocol/core/model/record.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { serve } from "../../support/ports.ts";
import { Enemy, strangeId } from "./enemy.ts";
import { Holdings } from "./holdings.ts";

let folder: string;
let peers: Peer[];
beforeEach(() => {
  folder = tempFolder();
  peers = [];
});

/** Starts another peer. `number` selects its identity file. */
async function start(number: number, ip = "127.0.0.1"): Promise<Peer> {
  const identity = join(folder, `${number}.pem`);
  const others = peers.map(({ address }) => address);
  const peer = await startTestPeer({ insecure: true, listen: { host: ip }, identity, peers: others });
  peers.push(peer);
  return peer;
}

async function startFive(): Promise<void> {
  for (let i = 0; i < 5; i++) await start(i);
  await until(() => peers.every((peer) => peer.peers().length === 5), "they know each other");
}

/** What each of the peers knows of one. */
function viewsOf(id: string): (PeerState | undefined)[] {
  return peers.map((peer) => peer.peers().find((state) => state.id === id));
}

test.each([
  ["the highest numbers that can be written", () => 2 ** 52],
  ["the highest numbers that are believed", () => Date.now() + 2 ** 45],
])("the victim of a forged goodbye with %s is soon alive everywhere, even after a restart", async (_name, highest) => {
  await startFive();
  const [first, victim] = peers as [Peer, Peer];
  const { id, address } = victim;
  const enemy = await Enemy.befriend(first.address);
  const isAlive = () => viewsOf(id).every((state) => state?.status === "alive" && state.address === address);
  const sayGoodbye = async () => {
    const number = highest();
    const record = { id, address, epoch: number, incarnation: number, hasLeft: true, tags: {}, secrets: [] };
    enemy.say({ type: "news", records: [record], ended: [], accusations: [] });
    await enemy.isDealtWith();
    // Time for the lie to reach all.
    await sleep(200);
  };
  await sayGoodbye();
  await until(isAlive, "it is alive for all");
  peers.splice(1, 1);
  await victim.close();
  await sayGoodbye();
  const again = await start(1);
  expect(again.id).toBe(id);
  await until(() => viewsOf(id).every((state) => state?.status === "alive"), "it is back for all");
});

test.each([
  ["at one address", () => "127.0.0.1", 10],
  // On Linux all of 127.0.0.0/8 leads to the same place. Each of five peers looks at some of them every second.
  ["each at another address", (index: number) => `127.1.${index >> 8}.${index & 255}`, 100],
])("of 20,000 forged peers, %s, only a few are accepted or dialed", async (_where, ipOf, dialsPerSecond) => {
  await startFive();
  let dials = 0;
  const target = createServer((socket) => {
    dials++;
    socket.destroy();
  });
  const port = await serve(target, "0.0.0.0");
  const enemy = await Enemy.befriend(peers[0]!.address);
  const text = "x".repeat(255);
  const tags = { a: text, b: text, c: text };
  const holdings = new Holdings();
  const from = performance.now();
  for (let sent = 0; sent < 20_000; sent += 50) {
    const epoch = Date.now();
    const records = Array.from({ length: 50 }, (_, index): PeerRecord => {
      const address = `${ipOf(sent + index)}:${port}` as Address;
      return { id: strangeId(), address, epoch, incarnation: epoch, hasLeft: false, tags, secrets: [] };
    });
    enemy.say({ type: "news", records, ended: [], accusations: [] });
  }
  await enemy.isDealtWith();
  // Time for the looks that follow.
  await sleep(3_000);
  target.close();
  const seconds = (performance.now() - from) / 1_000;
  expect(Math.max(...peers.map((peer) => peer.peers().length))).toBeLessThan(820 + 20 * seconds);
  expect(dials).toBeLessThan(20 + dialsPerSecond * seconds);
  // With 765 bytes of tags in each record, the five peers together keep less than 8 MB of them.
  enemy.socket.destroy();
  enemy.heard.length = 0;
  await holdings.freesReceived(10_000);
});

// Elsewhere a machine has but one loopback address.
test.skipIf(process.platform !== "linux")(
  "12 neighbor requests from one machine leave three of five slots to other machines",
  async () => {
    // Six peers: each has a place for all others.
    for (let i = 0; i < 6; i++) await start(i, `127.0.0.${11 + i}`);
    const victim = peers[3]!;
    await until(() => victim.neighbors().length === 5, "it has five neighbors");
    const enemies = new Set<string>();
    // Their advertised addresses differ, but only the source IP counts.
    for (let i = 0; i < 12; i++) {
      const enemy = await Enemy.befriend(victim.address, `127.0.${i + 1}.1:9` as Address, "127.0.0.66");
      enemies.add(enemy.self.id);
      const honest = victim.neighbors().filter(({ id }) => !enemies.has(id!));
      expect(honest.length).toBeGreaterThanOrEqual(3);
    }
  },
);
