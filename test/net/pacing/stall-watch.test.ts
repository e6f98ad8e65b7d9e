import { afterEach, expect, test, vi } from "vitest";
import { StallWatch } from "../../../src/net/pacing/stall-watch.js";

afterEach(() => vi.restoreAllMocks());

/** A watch whose clock and timer the test moves. */
function watched() {
  let [nowMs, due] = [0, undefined];
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  vi.spyOn(globalThis, "setTimeout").mockImplementation((callback) => {
    due = callback;
    return { unref: () => ({}) };
  });
  const stalls = new StallWatch();
  stalls.watch();
  const block = (forMs) => (nowMs += forMs);
  const tickAfter = (forMs) => {
    const tick = due;
    due = undefined;
    block(forMs);
    tick();
  };
  return { stalls, block, tickAfter, isTicking: () => due !== undefined };
}

test("punctual ticks show no stall", () => {
  const { stalls, block, tickAfter } = watched();
  tickAfter(52);
  block(40);
  expect(stalls.stalledMs).toBe(0);
});

test("bytes may have waited for the stall before the last tick, and for the one since", () => {
  const { stalls, block, tickAfter } = watched();
  tickAfter(1_200);
  expect(stalls.stalledMs).toBe(1_200);
  block(700);
  expect(stalls.stalledMs).toBe(1_900);
  tickAfter(0);
  tickAfter(50);
  expect(stalls.stalledMs).toBe(0);
});

test("the first bytes may have waited for a stall that nobody has measured", () => {
  const { stalls } = watched();
  expect([stalls.stalledMs, stalls.lastStallMs]).toEqual([3_000, 0]);
});

test("the timer stops ten seconds after the last bulk data", () => {
  const { stalls, tickAfter, isTicking } = watched();
  tickAfter(9_000);
  stalls.watch();
  tickAfter(9_000);
  expect(isTicking()).toBe(true);
  tickAfter(1_000);
  expect([isTicking(), stalls.stalledMs]).toEqual([false, 0]);
});
