import { expect, test, vi } from "vitest";
import { JoinRateLimiter } from "../../../../src/protocol/core/directory/join-rate-limiter.ts";
import type { Neighbor } from "../../../../src/protocol/core/model/identity.ts";
import type { Message } from "../../../../src/protocol/core/model/message.ts";
import { PeerCore } from "../../../../src/protocol/core/peer-core.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";

const start = 1_700_000_000_000;
const neighbors = [1, 2, 3, 4, 5].map((link) => ({ link }) as Neighbor);
const [one, other, third] = neighbors as [Neighbor, Neighbor, Neighbor];

/** How many of 20,000 peers a neighbor may introduce at once to a peer that has `known` members. */
function introduced(to: JoinRateLimiter, now: number, neighbor: Neighbor, known = 5, isJoining = false): number {
  let taken = 0;
  for (let i = 0; i < 20_000; i++) if (to.take(now, neighbor, known + taken, isJoining)) taken++;
  return taken;
}

test("five neighbors together introduce 4,000 peers at once, and then 100 per second", () => {
  const limiter = new JoinRateLimiter();
  const total = (now: number) => neighbors.reduce((sum, neighbor) => sum + introduced(limiter, now, neighbor), 0);
  expect([total(start), total(start + 1_000)]).toEqual([4_000, 100]);
});

test("a neighbor that has used up its burst leaves the others theirs, and its replacement inherits its limit", () => {
  const limiter = new JoinRateLimiter();
  expect(introduced(limiter, start, one)).toBe(800);
  limiter.neighborDown(one);
  expect(introduced(limiter, start + 1_000, other)).toBeLessThan(50);
  expect(introduced(limiter, start + 1_000, third)).toBe(800);
});

test("a new peer accepts the full member list from one neighbor, or from the next if that one is lost", () => {
  const limiter = new JoinRateLimiter();
  expect(introduced(limiter, start, one, 1)).toBe(20_000);
  expect(introduced(limiter, start + 100, other)).toBe(800);
  limiter.neighborDown(one);
  expect(introduced(limiter, start + 200, third)).toBe(20_000);
  expect(introduced(limiter, start + 20_000, third)).toBeLessThan(1_000);
});

test("a joining peer accepts the full member list from any neighbor, unless its join drags on", () => {
  const limiter = new JoinRateLimiter();
  limiter.take(start, one, 1, true);
  expect(introduced(limiter, start + 100, other, 2, true)).toBe(20_000);
  expect(introduced(limiter, start + 20_000, other, 20_000, true)).toBe(800);
});

test.each([
  ["joins", 3_000, 3_000],
  ["has joined", 3_000, 800],
])("a peer that %s hears of %i peers from its second neighbor, and lists %i", async (phase, count, listed) => {
  await using network = await createTestNetwork({ peers: 3 });
  const records = Array.from({ length: count }, (_, number) => {
    const id = number.toString(16).padStart(32, "0");
    return { id, address: "10.9.0.1:5000", epoch: 1, incarnation: 1, hasLeft: false, tags: {}, secrets: [] };
  });
  const { receive } = PeerCore.prototype;
  const known = new Set(network.peers.map(({ id }) => id));
  const links = new Set<number>();
  let added: number | undefined;
  const spy = vi.spyOn(PeerCore.prototype, "receive").mockImplementation(function (this: PeerCore, now, link, message) {
    receive.call(this, now, link, message);
    if (known.has(this.self.contact.id) || added !== undefined) return;
    if (message.type === "news") links.add(link);
    if (!links.has(link) || link === [...links][0] || this.topics.knowsPeers !== (phase === "has joined")) return;
    const before = this.present;
    receive.call(this, now, link, { type: "news", records, ended: [], accusations: [] } as Message);
    added = this.present - before;
  });
  try {
    await network.addPeer();
    await network.until(() => added !== undefined);
  } finally {
    spy.mockRestore();
  }
  expect(Math.abs(added! - listed)).toBeLessThanOrEqual(known.size);
});
