import { afterEach, expect, test, vi } from "vitest";
import { StallWatch } from "../../../../src/peer/net/pacing/stall-watch.ts";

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

test("the reported stall is the sum of the stalls before and since the last tick", () => {
  const { stalls, block, tickAfter } = watched();
  tickAfter(1_200);
  expect(stalls.stalledMs).toBe(1_200);
  block(700);
  expect(stalls.stalledMs).toBe(1_900);
  tickAfter(0);
  tickAfter(50);
  expect(stalls.stalledMs).toBe(0);
});

test("before the first tick, an unmeasured stall is assumed only for timed acks", () => {
  const { stalls } = watched();
  expect(stalls.stalledMs).toBe(0);
  stalls.timingAcks();
  expect([stalls.stalledMs, stalls.lastStallMs]).toEqual([3_000, 0]);
});

/** Ticks punctually until the timer stops. @returns the number of ticks */
function ticksUntilStopped({ tickAfter, isTicking }: ReturnType<typeof watched>): number {
  let ticks = 0;
  for (; isTicking(); ticks++) tickAfter(50);
  return ticks;
}

test("a single message costs two ticks", () => {
  expect(ticksUntilStopped(watched())).toBe(2);
});

test("the timer runs for as long as data keeps moving", () => {
  const { stalls, tickAfter } = watched();
  for (let tick = 0; tick < 300; tick++) {
    tickAfter(50);
    stalls.watch();
    expect(stalls.stalledMs).toBe(0);
  }
});

test("with timed acks, the timer runs through a pause of ten seconds, but later messages don't prolong that", () => {
  const watch = watched();
  watch.stalls.timingAcks();
  for (let tick = 0; tick < 100; tick++) watch.tickAfter(50);
  watch.stalls.watch();
  expect([watch.stalls.stalledMs, ticksUntilStopped(watch)]).toEqual([0, 100]);
});

test("in a process that keeps stalling, the timer stops ten seconds after the last bulk data", () => {
  const { stalls, tickAfter, isTicking } = watched();
  tickAfter(9_000);
  stalls.watch();
  tickAfter(9_000);
  expect(isTicking()).toBe(true);
  tickAfter(1_000);
  expect([isTicking(), stalls.stalledMs]).toEqual([false, 0]);
});
