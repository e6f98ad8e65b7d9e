import { expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { CatchUp } from "../../../../src/protocol/core/history/catch-up.ts";
import { History } from "../../../../src/protocol/core/history/history.ts";
import { partIo } from "../../../support/component/context.ts";
import { batch, idOf, neighborOf } from "../../../support/numbered.ts";

const { reconcile } = peerDefaults;
const { holeAfterMs } = reconcile;

test.each([
  ["is given up", holeAfterMs],
  ["arrives", 20_000 + holeAfterMs],
])("if an awaited message %s after 20 s, catch-up stops waiting for unavailable ones at %d ms", (what, endMs) => {
  const history = new History(peerDefaults.history);
  const ends = [];
  const { io, run } = partIo((now) => ends.push(now));
  const gaps = {
    settled: () => [],
    expected: () => [],
    report: (now, { origin, epoch }, seqs) => history.skip(now, origin, epoch, seqs),
    askAbout() {},
    onBacklogKnown() {},
  };
  const parts = { history, gaps, sequencer: { holdsUpTo: () => false } };
  const catchUp = new CatchUp(reconcile, { ...parts, isSearching: () => false }, io);
  const neighbor = neighborOf(0, 1);
  catchUp.neighborUp(0, neighbor);
  const epochs = [1, 2].map((origin) => ({ origin: idOf(origin), epoch: 1, seen: [1, 5], kept: [1, 5] }));
  catchUp.onInventory(0, { type: "inventory", isAll: true, epochs });
  run(20_000);
  if (what === "is given up") history.skip(20_000, idOf(1), 1, [1, 1]);
  else if (history.add(20_000, batch(1, 1, 1), 1, 0)) catchUp.arrived(batch(1, 1, 1));
  run(3 * holeAfterMs, 20_000);
  expect(ends).toHaveLength(1);
  expect(ends[0] - endMs).toBeGreaterThanOrEqual(0);
  expect(ends[0] - endMs).toBeLessThan(100);
});
