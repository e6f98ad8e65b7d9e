/** A move that can't finish leaves a side running, and one that has finished stays finished. */
import { createRedisBackend, FlowProducer } from "bullmq";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { moveQueue } from "../../../src/integrations/bullmq/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { startRedisServer } from "../redis/redis-server.ts";
import {
  addNumbers,
  connections,
  crashMove,
  dataOf,
  day,
  hasServers,
  intercepted,
  nothing,
  numbers,
  open,
  runAll,
  startServers,
} from "./move-world.ts";
import { alone, bullOn, bullPeers } from "./world.ts";

const leapDay = { pattern: "0 0 29 2 *" };
const deleted = { opts: { removeOnComplete: true } };
const paused = (...queues) => Promise.all(queues.map((queue) => queue.isPaused()));
const small = async (limits) => (await bullPeers({ ...alone, ...limits }))[0].queue();

beforeAll(startServers);

describe.runIf(hasServers)("a backlog beyond the capacity", () => {
  test.each(["Redis", "PostgreSQL"])("stays on %s, and later calls move it in its order", async (kind) => {
    const [source, target] = [await open(kind), await small({ maxJobs: 40 })];
    await addNumbers(source, 100);
    expect(await moveQueue(source, target)).toMatchObject({
      isComplete: false,
      retryAfterMs: 1_000,
      moved: { jobs: 36 },
      left: { waiting: 64 },
      skipped: [{ kind: "job", id: "37", code: "refused" }],
    });
    expect(await paused(source, target)).toEqual([false, false]);
    const moved = [];
    for (const isComplete of [false, true]) {
      moved.push(...(await dataOf(target)));
      await target.drain();
      expect((await moveQueue(source, target)).isComplete).toBe(isComplete);
    }
    expect([...moved, ...(await dataOf(target))]).toEqual(numbers(100));
  });

  test("warns once, because a caller may ignore the report", async () => {
    const [source, target] = [await open("Redis"), await small({ maxJobs: 40 })];
    const emitWarning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    onTestFinished(() => emitWarning.mockRestore());
    const warnings = () => emitWarning.mock.calls.map(([text]) => `${text}`).filter((text) => /^moveQueue/.test(text));
    await addNumbers(source, 10);
    await moveQueue(source, target);
    expect(warnings()).toEqual([]);
    await addNumbers(source, 100);
    for (const _ of numbers(2)) await moveQueue(source, target);
    expect(warnings()).toEqual([expect.stringContaining(`has left jobs in the source queue "${source.name}"`)]);
  });

  test.each([{ maxJobs: 40 }, { maxBytes: 400_000 }])(
    "leaves space for the application within %j, however often that starts",
    async (limits) => {
      const [source, target] = [await open("Redis"), await small(limits)];
      const data = "x".repeat(10_000);
      await source.addBulk(numbers(100).map(() => ({ name: "job", data, opts: { delay: day } })));
      for (const _ of numbers(4)) await moveQueue(source, target);
      await target.upsertJobScheduler("new", { every: day });
      await target.add("new", data);
      expect((await source.count()) + (await target.count())).toBe(102);
    },
  );

  test.each([
    { jobs: 50, left: 0 },
    { jobs: 500, left: 500 },
  ])("of $jobs small jobs, $left stay if large jobs fill 91 % of the target", async ({ jobs, left }) => {
    const [source, target] = [await open("Redis"), await small({ maxBytes: 1_000_000 })];
    await target.addBulk(numbers(10).map(() => ({ name: "large", data: "x".repeat(91_000) })));
    await source.addBulk(
      numbers(jobs).map((n) => ({ name: "job", data: "x".repeat(500), opts: { delay: n % 2 && day } })),
    );
    expect(await moveQueue(source, target)).toMatchObject({ isComplete: left === 0, moved: { jobs: jobs - left } });
    expect([await source.count(), await paused(source, target)]).toEqual([left, [false, false]]);
  });

  test("ends at the first job that does not fit, even if smaller ones follow", async () => {
    const [source, target] = [await open("Redis"), await small({ maxBytes: 100_000 })];
    const all = numbers(16).map((n) => `${n}`.padEnd(n < 8 ? 30_000 : 1));
    await source.addBulk(all.map((data) => ({ name: "job", data })));
    expect(await moveQueue(source, target)).toMatchObject({
      moved: { jobs: 2 },
      skipped: [{ id: "3", code: "refused", message: expect.stringContaining("maxBytes is 100000") }],
    });
    expect([...(await dataOf(target)), ...(await dataOf(source))]).toEqual(all);
  });

  test("leaves each scheduler in one queue", async () => {
    const [source, target] = [await open("Redis"), await small({ maxJobs: 5 })];
    for (const n of numbers(4)) await source.upsertJobScheduler(`daily${n}`, { every: day });
    expect(await moveQueue(source, target)).toMatchObject({
      retryAfterMs: 1_000,
      skipped: [{ kind: "scheduler", code: "refused" }],
    });
    const counts = await Promise.all([source, target].map((queue) => queue.getJobSchedulersCount()));
    expect([counts, await paused(source, target)]).toEqual([
      [2, 2],
      [false, false],
    ]);
  });

  test("resumes the source if Redis runs out of memory in the middle of a batch", async () => {
    const { port } = await startRedisServer({ flags: ["--maxmemory", "4mb"] });
    const [source, target] = [await open("Hearsay"), bullOn(createRedisBackend, { host: "127.0.0.1", port }).queue()];
    await source.addBulk(numbers(600).map((n) => ({ name: `${n}`, data: "x".repeat(10_000) })));
    await expect(moveQueue(source, target)).rejects.toThrow("OOM");
    expect(await source.isPaused()).toBe(false);
    await (await target.getBackend().client).config("SET", "maxmemory", "0");
    const jobs = [...(await target.getWaiting()), ...(await source.getWaiting())];
    expect(jobs.map(({ name }) => Number(name)).sort((a, b) => a - b)).toEqual(numbers(600));
    expect((await moveQueue(source, target)).isComplete).toBe(true);
    expect(await target.count()).toBe(600);
  });
});

test.runIf(hasServers)("the error of a move says that Redis stays paused only if it does", async () => {
  const [source, target] = [await open("Redis"), await open("Hearsay")];
  await addNumbers(source, 3);
  const failingFrom = (method: string, hasFailed = false) =>
    intercepted(target, async (name, call) => {
      hasFailed ||= name === method;
      if (hasFailed) throw Object.assign(new Error("lost"), { code: "down" });
      return call();
    });
  await expect(moveQueue(source, failingFrom("getQueueMeta"))).rejects.toMatchObject({ message: "lost" });
  expect(await source.isPaused()).toBe(false);
  const note = expect.stringContaining(`lost. The source queue "${source.name}" stays paused`);
  // The second call fails before it has changed anything, and finds the pause of the first.
  for (const method of ["addJobs", "getQueueMeta"]) {
    await expect(moveQueue(source, failingFrom(method))).rejects.toMatchObject({
      code: "down",
      message: note,
      stack: note,
    });
    expect(await source.isPaused()).toBe(true);
  }
});

describe.runIf(hasServers).each([
  ["Redis", "Hearsay"],
  ["Hearsay", "Redis"],
  ["PostgreSQL", "Hearsay"],
])("an error of a move from %s to %s", (from, to) => {
  const isChange = /^(?:add|remove$|removeJobScheduler|pause|updateData|promote|change)/;

  /** Runs `attempt` for n = 1, 2, … until it returns false. After each, both queues run all that they would start. */
  async function expectEachJobOnce(attempt): Promise<void> {
    for (let n = 1, hasFailed = true; hasFailed; n++) {
      const [source, target] = [await open(from), await open(to)];
      await source.upsertJobScheduler("interval", { every: day }, { data: "interval", ...deleted });
      await source.upsertJobScheduler("cron", { ...leapDay, immediately: true }, { data: "cron", ...deleted });
      await source.addBulk(["a", "b"].map((data) => ({ name: "job", data, ...deleted })));
      hasFailed = await attempt(n, source, target);
      const runs = [...(await runAll(source)), ...(await runAll(target))];
      expect(await moveQueue(source, target), `${n}`).toMatchObject({ isComplete: true, left: nothing });
      expect([...runs, ...(await runAll(target))].sort(), `${n}`).toEqual(["a", "b", "cron", "interval"]);
      expect([await target.getJobSchedulersCount(), await target.count()], `${n}`).toEqual([2, 2]);
      // PostgreSQL accepts only 100 connections.
      await Promise.all([source.end(), target.end()]);
    }
  }

  const fails = (move: Promise<unknown>) =>
    move.then(
      () => false,
      (error) => /^lost(?:$|\. The \w+ queue .* paused)/.test(error.message) || Promise.reject(error),
    );

  test.each(["before", "after"])("just %s any change leaves both queues running", (when) =>
    expectEachJobOnce(async (n, source, target) => {
      let left = n;
      async function failOnce(name, call) {
        if (!isChange.test(name) || --left !== 0) return call();
        if (when === "after") await call();
        throw new Error("lost");
      }
      const hasFailed = await fails(moveQueue(intercepted(source, failOnce), intercepted(target, failOnce)));
      expect(await paused(source, target), `${n}`).toEqual([false, false]);
      return hasFailed;
    }),
  );

  test("repeats no job if the target becomes unreachable after any change", () =>
    expectEachJobOnce((n, source, target) => {
      let left = n;
      const counted = intercepted(source, (name, call) => call().finally(() => (left -= Number(isChange.test(name)))));
      const unreachable = intercepted(target, async (name, call) => {
        const result = left > 0 ? await call() : undefined;
        left -= Number(isChange.test(name));
        if (left <= 0) throw new Error("lost");
        return result;
      });
      return fails(moveQueue(counted, unreachable));
    }));

  test("settles the batch of a crashed move in the opposite direction before it resumes a queue", async () => {
    const [source, target] = [await open(from), await open(to)];
    await addNumbers(target, 3);
    await source.add("job", 3);
    await crashMove(target, source, source, "addJobs");
    const stop = new AbortController();
    const aborting = intercepted(source, (name, call) => call().finally(() => name === "pause" && stop.abort()));
    await expect(moveQueue(aborting, target, { signal: stop.signal })).rejects.toMatchObject({ code: "aborted" });
    expect([await runAll(target), await runAll(source)]).toEqual([[0, 1, 2], [3]]);
  });

  test("resumes the source if the target becomes unreachable between two batches", async () => {
    const [source, target] = [await open(from), await open(to)];
    await addNumbers(source, 20);
    const onProgress = vi.fn();
    const unreachable = intercepted(target, async (_name, call) => {
      if (onProgress.mock.calls.length > 0) throw new Error("lost");
      return call();
    });
    expect(await fails(moveQueue(source, unreachable, { onProgress }))).toBe(true);
    expect([...(await runAll(target)), ...(await runAll(source))]).toEqual(numbers(20));
  });

  test.each(["addJobs", "addJobScheduler"])("resumes the source if each %s fails", async (method) => {
    const [source, target] = [await open(from), await open(to)];
    await source.upsertJobScheduler("leap", leapDay);
    await addNumbers(source, 2);
    vi.spyOn(target.getBackend(), method).mockRejectedValue(new Error("lost"));
    expect(await fails(moveQueue(source, target))).toBe(true);
    expect(await paused(source, target)).toEqual([false, false]);
  });

  test("does not resume a source that the application has paused", async () => {
    const [source, target] = [await open(from), await open(to)];
    await addNumbers(source, 20);
    await source.pause();
    expect(await fails(moveQueue(source, target, { onProgress: () => Promise.reject(new Error("lost")) }))).toBe(true);
    expect(await paused(source, target)).toEqual([true, false]);
  });
});

test.runIf(hasServers)("a full batch of jobs with the longest IDs moves from Hearsay", async () => {
  const [source, target] = [await open("Hearsay"), await open("Redis")];
  await source.addBulk(
    numbers(1_000).map((n) => ({ name: "job", data: n, opts: { jobId: `${n}`.padEnd(1_024, '"') } })),
  );
  expect(await moveQueue(source, target)).toMatchObject({ isComplete: true, moved: { jobs: 1_000 } });
});

describe.runIf(hasServers)("a job that Redis has evicted", () => {
  const evict = async (queue, ...jobs) => (await queue.getBackend().client).del(jobs.map(({ id }) => queue.toKey(id)));

  test("is reported once, whatever its state, and the move is complete", async () => {
    const [source, target] = [await open("Redis"), await open("Hearsay")];
    const lost = [await source.add("job", "active")];
    await source.take();
    for (const opts of [{}, { priority: 1 }, { delay: day }]) lost.push(await source.add("job", "lost", opts));
    lost.push(await source.upsertJobScheduler("leap", leapDay));
    await source.add("job", "kept");
    await evict(source, ...lost, { id: "1:lock" });
    expect(await moveQueue(source, target)).toMatchObject({
      isComplete: true,
      evicted: lost.map(({ id }) => id),
      skipped: [{ id: "leap", code: "no-next-run" }],
    });
    expect(await moveQueue(source, target)).not.toHaveProperty("evicted");
    expect(await dataOf(target)).toEqual(["kept"]);
  });

  test("does not move as an empty job after a worker has promoted it", async () => {
    const [source, target] = [await open("Redis"), await open("Hearsay")];
    await source.pause();
    await evict(source, await source.add("job", "lost", { delay: day, timestamp: Date.now() - 2 * day }));
    await source.take();
    expect(await source.getWaitingCount()).toBe(1);
    expect(await moveQueue(source, target)).toMatchObject({ isComplete: true, evicted: ["1"] });
    expect(await target.count()).toBe(0);
  });

  test("stays while a worker has its lock", async () => {
    const [source, target] = [await open("Redis"), await open("Hearsay")];
    await addNumbers(source, 1);
    await evict(source, await source.take());
    expect(await moveQueue(source, target)).toMatchObject({ isComplete: false, retryAfterMs: 1_000 });
  });

  test("does not keep the move waiting if it was the parent of a flow", async () => {
    const [source, target] = [await open("Redis"), await open("Hearsay")];
    const job = { name: "job", queueName: source.name };
    const flow = await closedAtEnd(new FlowProducer({ connection: connections.Redis })).add({
      ...job,
      children: [job],
    });
    await evict(source, flow.job, flow.children[0].job);
    expect((await moveQueue(source, target)).isComplete).toBe(true);
  });

  test("is not confused with a job that is removed and added again during the move", async () => {
    const [source, target] = [await open("Redis"), await open("Hearsay")];
    const job = await source.add("job", "old", { jobId: "same" });
    vi.spyOn(source.getBackend(), "getJobData").mockImplementationOnce(async () => {
      await job.remove();
      await source.add("job", "new", { jobId: "same" });
    });
    expect(await moveQueue(source, target)).not.toHaveProperty("evicted");
    expect(await dataOf(target)).toEqual(["new"]);
  });
});

describe.runIf(hasServers).each([
  ["Redis", "Hearsay"],
  ["Hearsay", "Redis"],
  ["Hearsay", "PostgreSQL"],
])("a finished move from %s to %s", (from, to) => {
  test.each(["its own", "the source's"])("does not restore a limit after %s has been removed", async (whose) => {
    const [source, target] = [await open(from), await open(to)];
    for (const [max, queue] of (whose === "its own" ? [source, target] : [source]).entries()) {
      await queue.setGlobalConcurrency(3 + max);
      await queue.setGlobalRateLimit(3 + max, 1_000);
    }
    await moveQueue(source, target);
    const max = whose === "its own" ? 4 : 3;
    expect(await target.getMeta()).toMatchObject({ concurrency: max, max, duration: 1_000 });
    await Promise.all([target.removeGlobalConcurrency(), target.removeGlobalRateLimit()]);
    const before = await target.getMeta();
    for (const lateJobs of [0, 1]) {
      await addNumbers(source, lateJobs);
      await moveQueue(source, target);
      expect(await target.getMeta()).toEqual(before);
    }
  });

  test("does not pause the source again for a scheduler that has ended", async () => {
    const [source, target] = [await open(from), await open(to)];
    await source.upsertJobScheduler("once", { every: day, limit: 1 });
    await runAll(source);
    const pause = vi.spyOn(source.getBackend(), "pause");
    expect(await moveQueue(source, target)).toMatchObject({ isComplete: true, skipped: [{ code: "no-next-run" }] });
    expect(pause).not.toHaveBeenCalled();
  });
});
