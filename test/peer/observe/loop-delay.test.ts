import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { LoopDelay } from "../../../src/peer/observe/loop-delay.ts";

/** The clock runs on during a stall, and timers do not. */
let stalledMs: number;
beforeEach(() => {
  stalledMs = 0;
  vi.useFakeTimers({ toFake: ["setTimeout", "Date"], now: 0 });
  vi.spyOn(performance, "now").mockImplementation(() => Date.now() + stalledMs);
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

test("a stall right after the first reading is reported for five to ten seconds", () => {
  const delay = new LoopDelay();
  expect(delay.read()).toBe(0);
  stalledMs += 300;
  vi.advanceTimersByTime(5_000);
  expect(delay.read()).toBe(300);
  vi.advanceTimersByTime(5_100);
  expect(delay.read()).toBe(0);
});

test("no timer runs while the delay is not being read", () => {
  const delay = new LoopDelay();
  expect(vi.getTimerCount()).toBe(0);
  delay.read();
  expect(vi.getTimerCount()).toBe(1);
  vi.advanceTimersByTime(20_000);
  expect(vi.getTimerCount()).toBe(0);
});
