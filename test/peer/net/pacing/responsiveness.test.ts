import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { Responsiveness } from "../../../../src/peer/net/pacing/responsiveness.ts";
import { Ticker, type TickListener } from "../../../../src/peer/net/pacing/ticker.ts";
import { now } from "../../../../src/peer/net/platform/clock.ts";

/** `pass` lets the event loop wait and then work, before the next input. `run` does so without inputs. */
function watched() {
  let [at, idleMs, tickAt, ticks] = [0, 0, 0, 0];
  let listener: TickListener | undefined;
  const watch = new Responsiveness(at, () => idleMs, {
    add: (added) => ([listener, tickAt] = [added, at + 45]),
    delete: () => (listener = undefined),
  });
  const pass = (waitMs: number, workMs: number): number => {
    idleMs += waitMs;
    at += waitMs + workMs;
    watch.onInput(at);
    return watch.responsiveMs;
  };
  /** @param isStarved - whether the process gets no CPU during the wait, so that no tick can end it */
  const run = (waitMs: number, workMs: number, isStarved = false): void => {
    const tick = (): void => {
      if (listener === undefined || at < tickAt) return;
      const lateMs = at - tickAt;
      [tickAt, ticks] = [at + 45, ticks + 1];
      listener(at, lateMs);
    };
    for (let ms = 0; ms < waitMs; ms++) {
      [at, idleMs] = [at + 1, idleMs + 1];
      if (!isStarved) tick();
    }
    at += workMs;
    tick();
  };
  /** Alternates waits and work for this many seconds, with an input after each second. */
  const work = (seconds: number, waitMs: number, workMs: number): number => {
    for (let second = 0; second < seconds; second++) {
      for (const end = at + 1_000; at < end;) run(waitMs, workMs);
      pass(0, 0);
    }
    return watch.responsiveMs;
  };
  return { watch, pass, run, work, ticks: () => ticks };
}

test("a process stays responsive through long waits and short work", () => {
  const { pass } = watched();
  expect([pass(990, 10), pass(20, 80), pass(20, 80)]).toEqual([1_000, 1_100, 1_200]);
});

test("a block counts although no timer was due during it", () => {
  const { pass } = watched();
  expect([pass(1_000, 0), pass(500, 200), pass(300, 0)]).toEqual([1_000, 0, 300]);
});

test("a block counts although the application calls the core during it", () => {
  const { pass } = watched();
  expect([pass(1_000, 0), pass(0, 40), pass(0, 40), pass(0, 40)]).toEqual([1_000, 1_040, 1_080, 0]);
});

test("a late timer counts as a block, because the wait for a CPU looks like idle time", () => {
  const { watch, pass } = watched();
  pass(1_000, 0);
  watch.onTimer(1_000, 5);
  expect(watch.responsiveMs).toBe(1_000);
  watch.onTimer(1_000, 60);
  expect(watch.responsiveMs).toBe(0);
});

test.each([
  [7, 13],
  [15, 5],
  [60, 140],
])("a process that works for %i ms after each %i ms is responsive", (workMs, waitMs) => {
  expect(watched().work(12, waitMs, workMs)).toBeGreaterThan(10_000);
});

test.each([
  ["a block", 0, 100, false],
  ["a wait for a CPU", 100, 0, true],
])("%s counts although the process also works in short slices", (_name, waitMs, workMs, isStarved) => {
  const { run, work } = watched();
  work(12, 13, 7);
  run(waitMs, workMs, isStarved);
  expect(work(1, 13, 7)).toBeLessThan(1_100);
});

test("an idle process gets no ticks, and one that has become idle gets none after two seconds", () => {
  const { work, ticks } = watched();
  work(10, 99, 1);
  expect(ticks()).toBe(0);
  work(3, 13, 7);
  work(2, 99, 1);
  const before = ticks();
  work(10, 99, 1);
  expect([before > 0, ticks()]).toEqual([true, before]);
});

test("a stopped peer gets no ticks, although its process keeps working", () => {
  const { watch, work, ticks } = watched();
  work(3, 13, 7);
  watch.stop();
  const before = ticks();
  work(3, 13, 7);
  expect(ticks()).toBe(before);
});

test("a runtime that counts no idle time gets no ticks", () => {
  const { work, ticks } = watched();
  expect([work(3, 0, 20), ticks()]).toEqual([0, 0]);
});

test("all peers of a process share one timer, which ends with the last of them", () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const ticker = new Ticker(45);
  const listeners = [vi.fn(), vi.fn()];
  for (const listener of listeners) ticker.add(listener);
  vi.advanceTimersByTime(90);
  ticker.delete(listeners[0]);
  vi.advanceTimersByTime(45);
  expect([vi.getTimerCount(), ...listeners.map(({ mock }) => mock.calls.length)]).toEqual([1, 2, 3]);
  ticker.delete(listeners[1]);
  expect(vi.getTimerCount()).toBe(0);
});

test("the real event loop shows a block that uses no CPU", async () => {
  const watch = new Responsiveness(now());
  await sleep(20);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120);
  watch.onInput(now());
  watch.stop();
  expect(watch.responsiveMs).toBe(0);
});
