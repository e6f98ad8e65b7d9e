import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, describe, expect, test, vi } from "vitest";
import { createTestBackendFactory } from "../../../src/integrations/bullmq/test/index.ts";
import defineCases from "./fake-timer-cases.cjs";
import { bullOn } from "./world.ts";

afterEach(() => void vi.useRealTimers());

describe("with Vitest's fake timers", () => {
  defineCases(test, createTestBackendFactory, {
    install: (now) => vi.useFakeTimers({ now }),
    uninstall: () => vi.useRealTimers(),
    set: (now) => vi.setSystemTime(now),
    skip: (ms) => vi.advanceTimersByTime(ms),
    advance: (ms) => vi.advanceTimersByTimeAsync(ms),
  });

  test("closing the last object leaves no timer, although a job is delayed", async () => {
    vi.useFakeTimers();
    const queue = bullOn(createTestBackendFactory()).queue();
    await queue.add("later", {}, { delay: 60_000 });
    expect(vi.getTimerCount()).toBeGreaterThan(0);
    await queue.close();
    expect(vi.getTimerCount()).toBe(0);
  });

  test("objects that were made under real timers follow the fake ones from their next call", async () => {
    const bull = bullOn(createTestBackendFactory());
    const [queue, runs] = [bull.queue(), []];
    bull.worker(async () => runs.push(Date.now()));
    await queue.add("first", {}, { delay: 3_600_000 });
    vi.useFakeTimers({ now: 0 });
    await queue.add("second", {}, { delay: 60_000 });
    await vi.advanceTimersByTimeAsync(3_600_000);
    expect(runs).toEqual([60_000, expect.any(Number)]);
  });

  test("a job is due on time although its delay exceeds the limit of setTimeout", async () => {
    vi.useFakeTimers();
    const bull = bullOn(createTestBackendFactory());
    const job = await bull.queue().add("later", {}, { delay: 2 ** 33 });
    const worker = bull.worker(null);
    await vi.advanceTimersByTimeAsync(2 ** 33 - 1);
    expect(await worker.getNextJob("token", { block: false })).toBeUndefined();
    await vi.advanceTimersByTimeAsync(1);
    expect(await worker.getNextJob("token", { block: false })).toMatchObject({ id: job.id });
  });

  test("real timers make a job due if only Date is faked", async () => {
    vi.useFakeTimers({ toFake: ["Date"] });
    const bull = bullOn(createTestBackendFactory());
    const completed = once(
      bull.worker(async () => "sent"),
      "completed",
    );
    await bull.queue().add("later", {}, { delay: 20 });
    expect((await completed)[1]).toBe("sent");
  });
});

describe("with real timers", () => {
  test("no job starts before its delay is over", async () => {
    const bull = bullOn(createTestBackendFactory());
    const [queue, events] = [bull.queue(), bull.events()];
    bull.worker(async (job) => Date.now() - job.timestamp - job.opts.delay);
    for (let delay = 1; delay <= 20; delay++) {
      const job = await queue.add("later", {}, { delay });
      expect(await job.waitUntilFinished(events)).toBeGreaterThanOrEqual(0);
    }
  });

  test("a loop that polls a job lets the timers of its processor run", async () => {
    const bull = bullOn(createTestBackendFactory());
    bull.worker(() => sleep(5, "sent"));
    const queue = bull.queue();
    const job = await queue.add("now", {});
    while (!(await job.isCompleted()));
    expect((await queue.getJob(job.id)).returnvalue).toBe("sent");
  });
});
