import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { Responsiveness } from "../../../src/net/pacing/responsiveness.js";
import { now } from "../../../src/net/platform/clock.js";

/** `pass` lets the event loop wait and then work, before the next input. */
function watched() {
  let [at, idleMs] = [0, 0];
  const watch = new Responsiveness(at, () => idleMs);
  const pass = (waitMs: number, workMs: number): number => {
    idleMs += waitMs;
    at += waitMs + workMs;
    watch.onInput(at);
    return watch.responsiveMs;
  };
  return { watch, pass };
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

test("the real event loop shows a block that uses no CPU", async () => {
  const watch = new Responsiveness(now());
  await sleep(20);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120);
  watch.onInput(now());
  expect(watch.responsiveMs).toBe(0);
});
