/** The queue of responders and workers, on a clock that only handlers move. */
import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { HandlerCost, RunQueue } from "../../../../src/peer/api/calls/run-queue.ts";
import { Schedule } from "../../../../src/peer/api/scheduling/schedule.ts";

function scene() {
  const seen = { now: 0, blockedMs: 0, blockedMaxMs: 0, answered: 0, late: 0, refused: 0, refusedLater: 0 };
  const loop = { onTurn() {} };
  const schedule = new Schedule();
  schedule.runner = {
    monotonicMs: () => seen.now,
    async nextTurn() {
      await turn();
      seen.blockedMs = 0;
      loop.onTurn();
    },
  } as never;
  const queue = new RunQueue(schedule);
  const cost = new HandlerCost();
  const add = (takesMs: number, timeoutMs: number, { sentAt = seen.now, awaits = 0, bytes = 0 } = {}) => {
    const addedAt = seen.now;
    const compute = () => {
      seen.now += takesMs;
      seen.blockedMs += takesMs;
      seen.blockedMaxMs = Math.max(seen.blockedMaxMs, seen.blockedMs);
      seen[seen.now - sentAt <= timeoutMs ? "answered" : "late"]++;
    };
    const computeLater = async () => {
      for (let i = 0; i < awaits; i++) await undefined;
      compute();
    };
    const begin = () => {
      if (awaits === 0) compute();
      else void computeLater();
      return awaits === 0 ? "done" : "async";
    };
    return queue.add({
      cost,
      bytes,
      timeoutMs,
      begin,
      refuse: () => seen[seen.now === addedAt ? "refused" : "refusedLater"]++,
    });
  };
  const idle = async () => {
    for (let before = -1; before !== seen.now; await turn(), await turn(), await turn()) before = seen.now;
  };
  return { seen, loop, queue, add, idle };
}

test.each([0, 1, 3])("a burst of handlers that compute after %i awaits yields to the event loop", async (awaits) => {
  const { seen, add, idle } = scene();
  for (let i = 0; i < 200; i++) add(40, 30_000, { awaits });
  await idle();
  expect(seen).toMatchObject({ answered: 200, blockedMaxMs: 40 });
});

test("slow calls of a handler that used to be cheap do not run back to back", async () => {
  const { seen, add, idle } = scene();
  for (let i = 0; i < 200; i++) add(0.001, 30_000);
  await idle();
  for (let i = 0; i < 4; i++) add(1_200, 30_000);
  await idle();
  expect(seen.answered).toBe(204);
  expect(seen.blockedMaxMs).toBeLessThan(2 * 1_200);
});

test("calls that come one by one within a turn share its slice", async () => {
  const { seen, add, idle } = scene();
  for (let i = 0; i < 20; i++) {
    add(40, 30_000);
    for (let microtask = 0; microtask < 5; microtask++) await undefined;
  }
  await idle();
  expect(seen).toMatchObject({ answered: 20, blockedMaxMs: 40 });
});

test("in a burst, a request starts only if it can be answered in time and was not cancelled", async () => {
  const { seen, queue, add, idle } = scene();
  queue.remove(add(5_000, 1_000)!);
  for (let i = 0; i < 100; i++) add(40, 1_000);
  await idle();
  expect(seen).toMatchObject({ answered: 22, late: 0, refusedLater: 78 });
});

test.each([300, 2_000, 30_000])("at twice the capacity, answers come within %i ms or not at all", async (timeoutMs) => {
  const { seen, loop, add, idle } = scene();
  let sentAt = 0;
  loop.onTurn = () => {
    for (; sentAt <= Math.min(seen.now, 60_000); sentAt += 20) add(40, timeoutMs, { sentAt });
  };
  loop.onTurn();
  add(40, timeoutMs);
  await idle();
  expect(seen.answered).toBeGreaterThan(0.99 * 1_500);
  expect(seen.refused).toBeGreaterThan(0.95 * 1_500);
  expect(seen.now).toBeLessThan(61_100);
});

test("queued calls are limited to 256 MiB", () => {
  const { seen, add } = scene();
  for (let i = 0; i < 260; i++) add(0, 30_000, { bytes: 1_048_576 });
  expect(seen.refused).toBe(4);
});

test.each([
  ["are preempted now and then", (call) => (call % 8 === 0 ? 250 : 0.5), 0.5, 40],
  ["compute", () => 25, 25, 2],
  ["block without computing", () => 500, 0, 3],
])("after a turn of 3 s, handlers that %s get their share of the next", async (_name, wallMsOf, usesMs, calls) => {
  const seen = { now: 0, usedMs: 0, calls: 0 };
  const turns = [];
  const { slices } = Object.assign(new Schedule(), {
    runner: {
      monotonicMs: () => seen.now,
      cpuMs: () => seen.usedMs,
      nextTurn: () => new Promise((resolve) => turns.push(resolve)),
    },
  });
  slices.run(() => {
    seen.now += 2;
  });
  await turn();
  seen.now += 3_000;
  for (let call = 0; call < 40; call++) {
    slices.run(() => {
      seen.now += wallMsOf(call);
      seen.usedMs += usesMs;
      seen.calls++;
    });
  }
  await turn();
  expect(seen.calls).toBe(0);
  turns.shift()();
  await turn();
  expect(seen.calls).toBe(calls);
});
