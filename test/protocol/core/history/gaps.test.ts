/** A hole delays all later messages of its publisher, so a peer must find out soon whether it can still be filled. */
import { expect, test, vi } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { Gaps } from "../../../../src/protocol/core/history/gaps.ts";
import { History } from "../../../../src/protocol/core/history/history.ts";
import { Inventory } from "../../../../src/protocol/core/history/inventory.ts";
import { RepairFetcher } from "../../../../src/protocol/core/history/repair-fetcher.ts";
import { partIo } from "../../../support/component/context.ts";
import { batch, idOf, neighborOf } from "../../../support/numbered.ts";

/**
 * A peer has messages 1 and 5 to 9. Its five neighbors answer each `ask` at once, and never complete a repair.
 *
 * @param transferUntil - until when bulk data keeps arriving from the first one
 */
function scene(transferUntil = Number.NEGATIVE_INFINITY) {
  let now = 0;
  const lost = [];
  const { io, sent, neighbors } = partIo((now, { type, gap }) => {
    if (type === "gap") lost.push({ at: now, seqs: [gap.first, gap.last] });
  });
  neighbors.push(...[1, 2, 3, 4, 5].map((slot) => neighborOf(slot, slot)));
  const history = new History(peerDefaults.history, io.timers);
  const downloadedAt = (id) =>
    id === neighbors[0].contact.id ? Math.min(now, transferUntil) : Number.NEGATIVE_INFINITY;
  const fetch = new RepairFetcher(history, io, undefined, downloadedAt);
  io.timers.add("fetch-missing", (now) => fetch.takeDue(now));
  const gaps = new Gaps(peerDefaults, history, fetch, () => true, io);
  const inventory = new Inventory({ history, fetch, gaps, isCaughtUp: () => true }, io);
  for (const seq of [1, 5, 6, 7, 8, 9]) history.add(0, batch(9, 1, seq), 1, 0);
  const askedAt = new Set();
  const list = (neighbor, kept) => {
    const epochs = [{ origin: idOf(9), epoch: 1, seen: kept.length > 0 ? [1, 9] : [], kept }];
    inventory.onInventory(now, neighbor, { type: "inventory", isAll: false, epochs });
  };
  /** @param keptBy - what the neighbor with this number retains. With nothing, it has not heard of the publisher. */
  const run = (until, keptBy) => {
    for (; now < until; now++) {
      io.timers.run(now);
      for (const [link] of sent.splice(0)) {
        askedAt.add(now);
        list(neighbors[link - 1], keptBy(link));
      }
    }
  };
  return { io, history, neighbors, list, run, lost, askedAt };
}

test("messages that are evicted after they were offered are reported at the next check", () => {
  const { run, lost } = scene();
  run(1_100, (link) => (link === 1 ? [2, 9] : [5, 9]));
  expect(lost).toEqual([]);
  run(10_000, () => [5, 9]);
  expect(lost).toEqual([{ at: 2_000, seqs: [2, 4] }]);
});

test("a repair that is evicted during its transfer is not reported before the transfer has ended", () => {
  const { neighbors, list, run, lost } = scene(2_400);
  list(neighbors[0], [2, 9]);
  run(900, () => []);
  list(neighbors[1], [2, 9]);
  list(neighbors[0], [5, 9]);
  run(1_100, (link) => (link === 2 ? [2, 9] : [5, 9]));
  run(10_000, () => [5, 9]);
  expect(lost).toEqual([{ at: 5_000, seqs: [2, 4] }]);
});

test("if all neighbors have evicted part of their offers, the gap is reported without asking each in turn", () => {
  const { history, neighbors, list, run, lost } = scene();
  run(600, () => []);
  for (const neighbor of neighbors) list(neighbor, [2, 9]);
  history.add(600, batch(9, 1, 4), 1, 0);
  run(10_000, () => [4, 9]);
  expect(lost).toEqual([{ at: 1_000, seqs: [2, 3] }]);
});

test.each([
  ["a whole offer", []],
  ["a part of an offer", [4]],
])("while the trees have a backlog, the eviction of %s is not reported early", (_what, arrived) => {
  const { io, history, neighbors, list, run, lost } = scene();
  vi.spyOn(io.delays, "backlogMs", "get").mockReturnValue(900);
  run(600, () => []);
  list(neighbors[0], [2, 9]);
  for (const seq of arrived) history.add(600, batch(9, 1, seq), 1, 0);
  run(1_100, () => (arrived.length > 0 ? [4, 9] : [2, 9]));
  run(10_000, () => [5, 9]);
  expect(lost.map((one) => one.at)).toEqual([6_000]);
});

test("failed requests cause no gap while a neighbor retains the messages", () => {
  const { run, lost } = scene();
  run(20_000, (link) => (link === 1 ? [2, 9] : [5, 9]));
  expect(lost).toEqual([]);
});

test("neighbors that know nothing of the messages are asked only every five seconds", () => {
  const { run, askedAt } = scene();
  run(12_000, () => []);
  expect([...askedAt]).toEqual([1_000, 6_000, 11_000]);
});
