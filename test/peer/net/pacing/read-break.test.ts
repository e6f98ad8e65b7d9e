import { afterEach, expect, test, vi } from "vitest";
import { ReadBreak } from "../../../../src/peer/net/pacing/read-break.ts";

const world = vi.hoisted(() => ({ nowMs: 0, onSleep() {} }));
vi.mock("node:timers/promises", async (original) => ({
  ...(await original()),
  async setTimeout(forMs) {
    world.nowMs += forMs;
    world.onSleep();
  },
}));

afterEach(() => vi.restoreAllMocks());

/** The length of the break after a handler of one second, while bulk data arrives for some time. */
async function breakMs(arrivesForMs) {
  const readBreak = new ReadBreak();
  vi.spyOn(performance, "now").mockImplementation(() => world.nowMs);
  world.nowMs = 0;
  world.onSleep = () => world.nowMs < arrivesForMs && readBreak.bulkRead();
  world.onSleep();
  await readBreak.take(1_000);
  return world.nowMs;
}

test("without bulk data, the next handler waits for no timer", async () => {
  expect(await breakMs(0)).toBe(0);
});

test("the next handler waits until bulk data stops arriving", async () => {
  expect(await breakMs(35)).toBe(40);
});

test("an endless stream delays the next handler by a tenth of the previous handler's duration", async () => {
  expect(await breakMs(Number.POSITIVE_INFINITY)).toBe(100);
});
