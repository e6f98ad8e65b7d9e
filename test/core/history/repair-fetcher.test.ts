import { expect, test } from "vitest";
import { peerDefaults } from "../../../src/core/config.js";
import { History } from "../../../src/core/history/history.js";
import { noTree, RepairFetcher } from "../../../src/core/history/repair-fetcher.js";
import { type Neighbor, parsePeerId } from "../../../src/core/model/identity.js";
import { createTiming } from "../../../src/core/timing/timing.js";

test("another neighbor is asked immediately when the first no longer retains a message", () => {
  const fetch = new RepairFetcher(new History(peerDefaults.history), createTiming());
  const life = { origin: parsePeerId("ab".repeat(16))!, epoch: 1 };
  const [first, second] = [1, 2].map((link) => ({ link }) as Neighbor);
  for (const neighbor of [first!, second!]) fetch.add(0, neighbor, life, [3, 4], noTree, 0);
  expect(fetch.takeDue(0).map(({ neighbor, seqs }) => [neighbor, seqs])).toEqual([[first, [3, 4]]]);
  fetch.onInventory(1, second!, life, [4, 9]);
  expect(fetch.takeDue(1)).toEqual([]);
  fetch.onInventory(2, first!, life, [5, 9]);
  expect(fetch.takeDue(2).map(({ neighbor, seqs }) => [neighbor, seqs])).toEqual([[second, [3, 4]]]);
});
