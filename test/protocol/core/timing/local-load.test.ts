import { expect, test } from "vitest";
import { LocalLoad } from "../../../../src/protocol/core/timing/local-load.ts";
import { Timers } from "../../../../src/protocol/core/timing/timers.ts";

test.each([
  [1_000, 2_000],
  [5_000, 5_000],
  [60_000, 8_000],
])("an overload of %i ms ends after %i ms without load", (overloadMs, calmMs) => {
  const timers = new Timers();
  for (let now = 0; now <= overloadMs; now += 500) timers.load.penalize(now);
  timers.run(overloadMs + calmMs - 1);
  expect(timers.load.isOverloaded).toBe(true);
  timers.run(overloadMs + calmMs);
  expect(timers.load.isOverloaded).toBe(false);
});

test.each([
  [[5_000], 1],
  [[0, 100, 0, 0, 100, 0, 0, 100], 1],
  [[100, 100, 100], 4],
  [[100, 100, 100, 0, 0], 1],
])("timers that were %j ms late slow a peer down %i times", (lateness, slowdown) => {
  const timers = new Timers();
  const timer = timers.add("send-news", () => timer.clear());
  for (const [step, lateMs] of lateness.entries()) {
    timer.set(10_000 * step);
    timers.run(10_000 * step + lateMs);
  }
  expect(timers.load.scale(1)).toBe(slowdown);
});

test.each([
  [0, 1],
  [1_000, 128],
  [3_000, 512],
  [60_000, 1_024],
])("after %i ms of overload, coalesced timers are %i ms apart, until it is over", (overloadMs, gridMs) => {
  const timers = new Timers();
  for (let now = 0; now <= overloadMs; now += 500) timers.load.penalize(now);
  timers.run(overloadMs);
  const first = timers.load.coalesce(overloadMs);
  expect(first).toBeGreaterThanOrEqual(overloadMs);
  expect([timers.load.coalesce(first), timers.load.coalesce(first + 1)]).toEqual([first, first + gridMs]);
  expect(timers.load.coalesce(Infinity)).toBe(Infinity);
  timers.run(100_000);
  expect(timers.load.coalesce(100_001)).toBe(100_001);
});

test.each([
  ["still busy", 20, 8_000],
  ["calm in between", 0, 2_000],
])("an overload that returns to a process that was %s (timers %i ms late) lasts %i ms", (_name, lateMs, forMs) => {
  const load = new LocalLoad();
  load.penalize(0);
  for (let now = 500; now <= 10_000; now += 500) load.timerFired(now, lateMs);
  expect(load.isOverloaded).toBe(false);
  load.penalize(10_000);
  expect([load.scale(1, 10_000 + forMs - 1), load.scale(1, 10_000 + forMs)]).toEqual([4, 1]);
});

test("a stall extends the deadlines of waits in progress, but not of later waits", () => {
  const load = new LocalLoad();
  load.timerFired(0, 0);
  load.timerFired(60_000, 59_400);
  expect(load.deadline(0, 600)).toBe(60_550);
  expect(load.deadline(60_000, 600)).toBe(60_600);
});

test("a long stall is still found after a short one", () => {
  const load = new LocalLoad();
  load.timerFired(0, 0);
  load.timerFired(4_000, 3_900);
  load.timerFired(4_300, 200);
  expect([0, 1_000, 4_000, 4_300].map((since) => load.longestStallMs(since))).toEqual([3_950, 2_950, 250, 0]);
});

test("a deadline passes in a process that stalls at every turn", () => {
  const load = new LocalLoad();
  let now = 0;
  for (; now < load.deadline(0, 600) && now < 1e6; load.timerFired(now, 500)) now += 500;
  expect(now).toBe(24_000);
});

test("a wait that has seen an overload keeps its longer timeout", () => {
  const load = new LocalLoad();
  load.penalize(100);
  load.advance(10_000);
  expect([load.deadline(0, 5_000), load.deadline(10_000, 5_000)]).toEqual([20_000, 15_000]);
});
