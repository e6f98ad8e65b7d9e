import { expect, test } from "vitest";
import { JoinRateLimiter } from "../../../src/core/directory/join-rate-limiter.js";
import type { Neighbor } from "../../../src/core/model/identity.js";

const start = 1_700_000_000_000;
const [one, other, third] = [1, 2, 3].map((link) => ({ link }) as Neighbor) as [Neighbor, Neighbor, Neighbor];

/** How many of `count` peers a neighbor may introduce at once to a peer that has `known` members. */
function introduced(to: JoinRateLimiter, now: number, neighbor: Neighbor, count: number, known = 5): number {
  let taken = 0;
  for (let i = 0; i < count; i++) if (to.take(now, neighbor, known + taken)) taken++;
  return taken;
}

test("a neighbor's introductions of new peers are rate-limited, and its replacement inherits that limit", () => {
  const introductions = new JoinRateLimiter();
  const first = introduced(introductions, start, one, 20_000);
  expect(first).toBeGreaterThan(500);
  expect(first).toBeLessThan(900);
  introductions.neighborDown(one);
  expect(introduced(introductions, start + 1_000, other, 20_000)).toBeLessThan(50);
  expect(introduced(introductions, start + 1_000, third, 20_000)).toBe(first);
});

test("a new peer accepts the full member list from one neighbor, or from the next if that one is lost", () => {
  const introductions = new JoinRateLimiter();
  expect(introduced(introductions, start, one, 20_000, 1)).toBe(20_000);
  expect(introduced(introductions, start + 100, other, 20_000)).toBeLessThan(1_000);
  introductions.neighborDown(one);
  expect(introduced(introductions, start + 200, third, 20_000)).toBe(20_000);
  expect(introduced(introductions, start + 20_000, third, 20_000)).toBeLessThan(1_000);
});
