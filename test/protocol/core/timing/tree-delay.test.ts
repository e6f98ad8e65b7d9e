import { expect, test } from "vitest";
import { TreeDelay } from "../../../../src/protocol/core/timing/tree-delay.ts";
import { spreadIdOf } from "../../../support/numbered.ts";

/** Batches of eight origins, ten a second, whose clocks are an hour apart. */
function carry(delay: TreeDelay, from: number, to: number, oneWayMs: number) {
  for (let now = from; now < to; now += 100) {
    const origin = (now / 100) % 8;
    delay.arrived(now, { origin: spreadIdOf(origin), publishedAt: now - oneWayMs + 3_600_000 * (origin - 4) });
  }
}

test("a constant delay from clock skew or a long path does not count as queueing", () => {
  const delay = new TreeDelay();
  carry(delay, 0, 10_000, 400);
  expect(delay.delayMs(10_000)).toBe(0);
});

test("a queue is measured within seconds, and forgotten when nothing comes", () => {
  const delay = new TreeDelay();
  carry(delay, 0, 10_000, 400);
  carry(delay, 10_000, 14_000, 3_400);
  expect(delay.delayMs(14_000)).toBeGreaterThan(2_800);
  expect(delay.delayMs(14_000)).toBeLessThanOrEqual(3_000);
  expect(delay.delayMs(19_000)).toBe(0);
});

test("a clock that is set back by 5 s looks like a queue for three minutes at most", () => {
  const delay = new TreeDelay();
  carry(delay, 0, 10_000, 0);
  carry(delay, 10_000, 190_000, 5_000);
  expect(delay.delayMs(190_000)).toBeLessThan(10);
});

test("a clock that is set back by an hour is not mistaken for a queue", () => {
  const delay = new TreeDelay();
  carry(delay, 0, 10_000, 0);
  carry(delay, 10_000, 12_000, 3_600_000);
  expect(delay.delayMs(12_000)).toBe(0);
});
