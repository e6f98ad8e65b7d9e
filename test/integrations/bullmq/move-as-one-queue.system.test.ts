/** A move has the result that one queue would have had, also if the application already runs on the target. */
import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { createRedisBackend } from "bullmq";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { moveQueue } from "../../../src/integrations/bullmq/index.ts";
import {
  addNumbers,
  dataOf,
  day,
  dueBefore,
  hasServers,
  listed,
  nothing,
  numbers,
  open,
  runAll,
  startServers,
} from "./move-world.ts";
import { bullOn } from "./world.ts";

const directions = [
  ["Redis", "Hearsay"],
  ["Hearsay", "Redis"],
  ["PostgreSQL", "Hearsay"],
  ["Hearsay", "PostgreSQL"],
];
const leapDay = { pattern: "0 0 29 2 *" };
const deleted = { opts: { removeOnComplete: true } };

beforeAll(startServers);

/** Starts the next job in a worker that never renews its lock. */
async function abandon(queue, lockDuration = 1) {
  const worker = queue.work(null, { lockDuration, skipStalledCheck: true, skipLockRenewal: true });
  const job = await worker.getNextJob("abandoned", { block: false });
  await sleep(20);
  return job;
}

const nextOf = async (queue, key = "report") => (await queue.getJobScheduler(key)).next;

/** Gives a queue a scheduler whose run of the last leap day is overdue. */
function upsertOverdue(queue, key: string, limit?: number) {
  const [at, repeat] = [Date.UTC(2024, 1, 29), { ...leapDay, tz: "UTC", ...(limit && { limit }) }];
  const run = { ...deleted.opts, timestamp: Date.now(), repeat: { ...repeat, count: 1 } };
  return queue.getBackend().addJobScheduler(key, at, JSON.stringify(key), deleted.opts, { name: key, ...repeat }, run);
}

/** The queues as a process sees them that crashes just after its nth change of a job or scheduler. */
function crashingAfter(changes: number, ...queues) {
  let left = changes;
  const isChange = /^(?:add|remove$|removeJobScheduler|updateData|promote|change)/;
  return queues.map((queue) => {
    const backend = new Proxy(queue.getBackend(), {
      get(real, name: string) {
        if (typeof real[name] !== "function" || name === "toKey") return real[name];
        return async (...args) => {
          if (left <= 0) throw new Error("crashed");
          const isLast = isChange.test(name) && --left === 0;
          const result = await real[name](...args);
          if (isLast) throw new Error("crashed");
          return result;
        };
      },
    });
    return Object.assign(Object.create(queue), { getBackend: () => backend });
  });
}

describe.runIf(hasServers).each(directions)("from %s to %s", (from, to) => {
  const pair = async () => [await open(from), await open(to)];

  describe("schedulers", () => {
    test("a time that the target has run and deleted is not repeated, also if it was the last", async () => {
      const [source, target] = await pair();
      for (const queue of [source, target]) {
        await upsertOverdue(queue, "report");
        await upsertOverdue(queue, "once", 1);
      }
      expect((await runAll(target)).sort()).toEqual(["once", "report"]);
      expect(await moveQueue(source, target)).toMatchObject({ isComplete: true, left: nothing, skipped: [] });
      expect(await runAll(target)).toEqual([]);
    });

    test("a time that has passed before the target's upsert runs once, unless the pattern has changed", async () => {
      const [source, target] = await pair();
      for (const key of ["report", "changed"])
        await source.upsertJobScheduler(key, { ...leapDay, immediately: true }, { data: key });
      await target.upsertJobScheduler("report", leapDay);
      await target.upsertJobScheduler("changed", { pattern: "1 0 29 2 *" });
      await moveQueue(source, target);
      expect(await runAll(target)).toEqual(["report"]);
    });

    test("a time that the source has run is not repeated by the target's scheduler", async () => {
      const [source, target] = await pair();
      await target.upsertJobScheduler("report", leapDay, { data: "new" });
      await (await source.upsertJobScheduler("report", leapDay, deleted)).promote();
      await runAll(source);
      const next = await nextOf(source);
      await moveQueue(source, target);
      expect([await nextOf(target), await dataOf(target)]).toEqual([next, ["new"]]);
    });

    test("a move at startup keeps a weekly job from running at the upsert", async () => {
      const [source, target] = await pair();
      await source.upsertJobScheduler("report", { every: 7 * day }, deleted);
      await runAll(source);
      const next = await nextOf(source);
      // Simultaneous upserts add two runs on BullMQ's PostgreSQL backend, even without a move. So they take turns.
      let upserts: Promise<unknown> = Promise.resolve();
      await Promise.all(
        numbers(3).map(async () => {
          const [old, own] = [source.again(), target.again()];
          expect((await moveQueue(old, own)).isComplete).toBe(true);
          upserts = upserts.then(() => own.upsertJobScheduler("report", { every: 7 * day }, deleted));
          await upserts;
        }),
      );
      expect([await runAll(target), await nextOf(target), await target.count()]).toEqual([[], next, 1]);
    });

    test("a time that passes during a move at startup survives the upsert", async () => {
      const [source, target] = await pair();
      const everySecond = { pattern: "* * * * * *" };
      await addNumbers(source, 1);
      await source.upsertJobScheduler("report", everySecond, { data: "report" });
      const next = await nextOf(source);
      await moveQueue(source, target, { onProgress: () => sleep(Math.max(0, next - Date.now()) + 10) });
      await target.upsertJobScheduler("report", everySecond, { data: "report" });
      const ids = (await listed(target)).map(({ id }) => id);
      expect(ids.filter((id) => id.endsWith(`repeat:report:${next}`))).toHaveLength(1);
    });

    test.each([false, true])("an interval gets its phase back (the target has run it: %s)", async (hasRun) => {
      const [source, target] = await pair();
      await source.upsertJobScheduler("report", { every: day, startDate: Date.now() + day / 2 }, { data: "old" });
      await source.upsertJobScheduler("overdue", { every: day }, { data: "overdue" });
      const [next, overdue] = [await nextOf(source), await nextOf(source, "overdue")];
      await sleep(5);
      const template = { data: "new", opts: { removeOnComplete: true, keepLogs: 3 } };
      for (const key of ["report", "overdue"]) await target.upsertJobScheduler(key, { every: day }, template);
      if (hasRun) await runAll(target);
      await moveQueue(source, target);
      expect(await runAll(target)).toEqual(hasRun ? [] : ["overdue"]);
      expect([await nextOf(target), await nextOf(target, "overdue")]).toEqual([next, overdue + day]);
      expect((await target.getJobScheduler("report")).template).toEqual(template);
      expect(await dataOf(target)).toEqual(["new", "new"]);
    });

    test("an interval that the old application has upserted again leaves the target's phase", async () => {
      const [source, target] = await pair();
      await target.upsertJobScheduler("report", { every: day }, deleted);
      await runAll(target);
      const next = await nextOf(target);
      await sleep(5);
      await source.upsertJobScheduler("report", { every: day });
      await moveQueue(source, target);
      expect([await runAll(target), await nextOf(target)]).toEqual([[], next]);
    });

    test.each([false, true])("changes to a next run survive (the target has the scheduler: %s)", async (hasOwn) => {
      const [source, target] = await pair();
      const now = Date.now();
      const rules = { promoted: { every: day, startDate: now + day }, postponed: leapDay };
      const runs = {};
      for (const queue of hasOwn ? [source, target] : [source])
        for (const [key, rule] of Object.entries(rules)) {
          const run = await queue.upsertJobScheduler(key, rule, { data: "template" });
          runs[key] ??= run;
        }
      await runs.promoted.updateData("edited");
      await runs.promoted.changePriority({ priority: 4 });
      await runs.promoted.promote();
      await runs.postponed.changeDelay(5_000 * day);
      await moveQueue(source, target);
      expect(await target.getJob(runs.promoted.id)).toMatchObject({ data: "edited", priority: 4 });
      expect(await runAll(target)).toEqual(["edited"]);
      expect(await dataOf(target)).toEqual(["template", "template"]);
      expect(await nextOf(target, "promoted")).toBe(now + 2 * day);
      expect([await dueBefore(target, now + 4_999 * day), await dueBefore(target, now + 5_001 * day)]).toEqual([1, 2]);
    });

    test("the last run of a scheduler moves while it waits for a retry, or has stalled", async () => {
      const [source, target] = await pair();
      await source.upsertJobScheduler("stalled", { every: day, limit: 1 }, { data: "stalled" });
      await abandon(source);
      await source.upsertJobScheduler("retried", { every: day, limit: 1 }, { data: "retried", opts: { attempts: 2 } });
      await (await source.take()).moveToFailed(new Error("down"), "token");
      expect(await moveQueue(source, target)).toMatchObject({ isComplete: true, left: nothing });
      expect([(await runAll(target)).sort(), await target.count()]).toEqual([["retried", "stalled"], 0]);
    });
  });

  describe.each(["source", "target"])("deduplication, with the older job in the %s", (older) => {
    /** Adds two jobs with one deduplication ID, and moves. */
    async function collide(deduplication, delay = day) {
      const [source, target] = await pair();
      const queues = older === "source" ? { old: source, new: target } : { old: target, new: source };
      const jobs = {};
      for (const [index, [data, queue]] of Object.entries(queues).entries()) {
        const timestamp = Date.now() - 1_000 + index;
        jobs[data] = await queue.add("job", data, {
          delay,
          timestamp,
          deduplication: { id: "user", ...deduplication },
        });
      }
      const report = await moveQueue(source, target);
      return { source, target, jobs, queues, report };
    }

    test.each([
      ["old", {}],
      ["old", { ttl: day }],
      ["old", { ttl: day, extend: true }],
      ["old", { keepLastIfActive: true }],
      ["new", { replace: true }],
      ["new", { ttl: day, extend: true, replace: true }],
    ])("the %s job survives with %j, and the report names the other", async (kept, deduplication) => {
      const { source, target, jobs, queues, report } = await collide(deduplication);
      const lost = kept === "old" ? "new" : "old";
      const keptId = await target.getDeduplicationJobId("user");
      expect(await dataOf(target)).toEqual([kept]);
      expect((await target.getJob(keptId)).opts.deduplication).toEqual({ id: "user", ...deduplication });
      expect(report).toMatchObject({ isComplete: true, skipped: [] });
      expect(report.deduplicated).toEqual([
        { queue: queues[lost] === source ? "source" : "target", id: jobs[lost].id, deduplicationId: "user", keptId },
      ]);
    });

    test("a job that is not delayed is not replaced", async () => {
      expect(await dataOf((await collide({ replace: true }, 0)).target)).toEqual(["old"]);
    });

    test("a window that has closed before the move still counts", async () => {
      const [source, target] = await pair();
      const queues = older === "source" ? [source, target] : [target, source];
      const timestamp = Date.now() - 1_000;
      for (const [id, gapMs] of Object.entries({ inside: 5, outside: 50 }))
        for (const [index, queue] of queues.entries())
          await queue.add("job", `${id} ${index}`, {
            timestamp: timestamp + index * gapMs,
            deduplication: { id, ttl: 10 },
          });
      await sleep(20);
      await moveQueue(source, target);
      expect((await dataOf(target)).sort()).toEqual(["inside 0", "outside 0", "outside 1"]);
    });

    test("keepLastIfActive keeps a job that was added while the other was active", async () => {
      const [source, target] = await pair();
      const [first, second] = older === "source" ? [source, target] : [target, source];
      const options = { deduplication: { id: "user", keepLastIfActive: true } };
      await first.add("job", "old", options);
      const active = older === "source" ? await abandon(first) : await first.take();
      await sleep(5);
      await second.add("job", "new", options);
      expect((await moveQueue(source, target)).deduplicated).toEqual([]);
      if (older === "target") {
        expect(await runAll(target)).toEqual([]);
        await active.moveToCompleted(1, "token", false);
      }
      expect((await runAll(target)).sort()).toEqual(older === "source" ? ["new", "old"] : ["new"]);
    });
  });

  test("a throttled job is dropped if the target has run and deleted another in its window", async () => {
    const [source, target] = await pair();
    const options = { removeOnComplete: true, deduplication: { id: "user", ttl: day } };
    for (const queue of [source, target]) await queue.add("job", 1, options);
    await runAll(target);
    expect(await moveQueue(source, target)).toMatchObject({ isComplete: true, deduplicated: [{ queue: "source" }] });
    expect(await runAll(target)).toEqual([]);
  });

  test("a debounced job does not replace one that the application adds during the move", async () => {
    const [source, target] = await pair();
    const options = { delay: day, deduplication: { id: "user", ttl: day, extend: true, replace: true } };
    await source.add("job", "old", options);
    const backend = target.getBackend();
    const addJobs = backend.addJobs.bind(backend);
    vi.spyOn(backend, "addJobs").mockImplementationOnce(async (entries) => {
      await target.add("job", "new", options);
      return addJobs(entries);
    });
    expect((await moveQueue(source, target)).deduplicated).toMatchObject([{ queue: "source" }]);
    expect(await dataOf(target)).toEqual(["new"]);
  });

  test("the job that waits behind a stalled one moves with it", async () => {
    const [source, target] = await pair();
    const options = { keepLogs: 2, deduplication: { id: "user", keepLastIfActive: true } };
    await source.add("job", "first", options);
    await abandon(source);
    await source.add("job", "last", options);
    await moveQueue(source, target);
    expect((await target.getWaiting()).map(({ opts }) => opts.keepLogs)).toEqual([2, 2]);
    expect(await runAll(target)).toEqual(["first", "last"]);
  });

  test("a job with an expired lock moves as stalled, and one with a valid lock stays until it has ended", async () => {
    const [source, target] = await pair();
    await addNumbers(source, 3);
    const locked = await source.take();
    await abandon(source);
    const report = await moveQueue(source, target);
    expect(report).toMatchObject({ isComplete: false, left: { active: 1 }, skipped: [] });
    expect(report.retryAfterMs).toBeGreaterThan(day / 2);
    expect(report.retryAfterMs).toBeLessThanOrEqual(day + 1);
    expect((await target.getWaiting()).map((job) => [job.data, job.stalledCounter])).toEqual([
      [1, 1],
      [2, 0],
    ]);
    await locked.moveToCompleted(1, "token", false);
    expect(await moveQueue(source, target)).toEqual({
      isComplete: true,
      moved: { jobs: 0, schedulers: 0 },
      left: { ...nothing, completed: 1 },
      skipped: [],
      deduplicated: [],
    });
  });

  test.each([0, 1])("a stalled job is judged by a maxStalledCount of %i", async (maxStalledCount) => {
    const [source, target] = await pair();
    await addNumbers(source, 1);
    await abandon(source);
    const processor = vi.fn();
    target.work(processor, { maxStalledCount }).on("failed", () => {});
    await moveQueue(source, target, to === "Hearsay" ? {} : { maxStalledCount });
    await expect.poll(() => target.getJobCountByTypes("completed", "failed")).toBe(1);
    expect(processor).toHaveBeenCalledTimes(maxStalledCount);
    const reasons = (await target.getFailed()).map(({ failedReason }) => failedReason);
    expect(reasons).toEqual(maxStalledCount === 0 ? ["job stalled more than allowable limit"] : []);
  });

  test("without maxStalledCount, a job that has stalled twice runs if the target's workers allow that", async () => {
    const [source, target] = await pair();
    await addNumbers(source, 1);
    await abandon(source);
    const checker = source.work(null, { maxStalledCount: 5, stalledInterval: 1 }).getBackend();
    await expect.poll(() => checker.moveStalledJobsToWait().then(() => source.getWaitingCount())).toBe(1);
    await abandon(source);
    await moveQueue(source, target);
    target.work(async () => {}, { maxStalledCount: 5 }).on("failed", () => {});
    await expect.poll(() => target.getJobCountByTypes("completed", "failed")).toBe(1);
    expect((await target.getCompleted()).map(({ stalledCounter }) => stalledCounter)).toEqual([2]);
  });

  test("a crash after any change repeats nothing, although the target runs and deletes what it has got", async () => {
    for (let changes = 1, hasCrashed = true; hasCrashed; changes++) {
      const [source, target] = await pair();
      await source.upsertJobScheduler("interval", { every: day }, { data: "interval", ...deleted });
      await source.upsertJobScheduler("both", { every: day }, { data: "both", ...deleted });
      const cron = await source.upsertJobScheduler("cron", { ...leapDay, immediately: true }, deleted);
      await cron.updateData("cron");
      await upsertOverdue(source, "overdue");
      await source.addBulk(["a", "b"].map((data) => ({ name: "job", data, ...deleted })));
      const next = await nextOf(source, "both");
      await sleep(2);
      await target.upsertJobScheduler("both", { every: day }, { name: "new", data: "both", ...deleted });
      hasCrashed = await moveQueue(...crashingAfter(changes, source, target)).then(
        () => false,
        (error) => error.message.startsWith("crashed") || Promise.reject(error),
      );
      const runs = await runAll(target);
      expect(await moveQueue(source, target), `${changes}`).toMatchObject({ isComplete: true, left: nothing });
      expect([...runs, ...(await runAll(target))].sort(), `${changes}`).toEqual([
        "a",
        "b",
        "both",
        "cron",
        "interval",
        "overdue",
      ]);
      expect(await target.getJobScheduler("both"), `${changes}`).toMatchObject({ name: "new", next: next + day });
      expect(await target.count(), `${changes}`).toBe(4);
      // PostgreSQL accepts only 100 connections.
      await Promise.all([source.end(), target.end()]);
    }
  }, 120_000);

  test("a second call waits for the first, which would otherwise copy a job that has run", async () => {
    const [source, target] = await pair();
    await source.add("job", "once", deleted.opts);
    const backend = target.getBackend();
    const addJobs = backend.addJobs.bind(backend);
    const runs = [];
    let second: Promise<unknown>;
    vi.spyOn(backend, "addJobs").mockImplementationOnce(async (entries) => {
      second = moveQueue(source.again(), target.again());
      await Promise.race([second, sleep(300)]);
      runs.push(...(await runAll(target)));
      return addJobs(entries);
    });
    await moveQueue(source, target);
    expect(await second).toMatchObject({ isComplete: true, moved: { jobs: 0 } });
    expect([...runs, ...(await runAll(target))]).toEqual(["once"]);
  });
});

describe.runIf(hasServers)("moveQueue", () => {
  test("starts again from what is left if another call has taken it for crashed", async () => {
    const [source, target] = [await open("Redis"), await open("Hearsay")];
    await source.add("job", "once", deleted.opts);
    const backend = source.getBackend();
    const getCounts = backend.getDependencyCounts.bind(backend);
    const runs = [];
    const stalled = [backend, target.getBackend()];
    vi.spyOn(backend, "getDependencyCounts").mockImplementationOnce(async (...args) => {
      const renewals = stalled.map((one) => vi.spyOn(one, "setQueueMeta").mockResolvedValue(0));
      await moveQueue(source.again(), target.again());
      runs.push(...(await runAll(target)));
      for (const renewal of renewals) renewal.mockRestore();
      return getCounts(...args);
    });
    expect(await moveQueue(source, target)).toMatchObject({ isComplete: true, moved: { jobs: 0 } });
    expect([...runs, ...(await runAll(target))]).toEqual(["once"]);
  });

  test("keeps the end of a throttled job's window", async () => {
    const [source, target] = [await open("Redis"), await open("Redis")];
    await source.add("job", 1, { deduplication: { id: "user", ttl: day } });
    const client = await source.getBackend().client;
    await client.pexpire(source.toKey("de:user"), day / 2);
    await moveQueue(source, target);
    expect(await client.pttl(target.toKey("de:user"))).toSatisfy((leftMs) => leftMs > 0 && leftMs <= day / 2);
  });

  test("keeps a job that Redis has refused in the middle of a batch", async () => {
    const [source, target] = [await open("Hearsay"), await open("Redis")];
    await addNumbers(source, 2);
    const backend = target.getBackend();
    const addJobs = backend.addJobs.bind(backend);
    vi.spyOn(backend, "addJobs").mockImplementationOnce(async (entries) => {
      await addJobs(entries.slice(1));
      throw new Error("OOM command not allowed");
    });
    await expect(moveQueue(source, target)).rejects.toThrow("OOM");
    await moveQueue(source, target);
    expect((await dataOf(target)).sort()).toEqual([0, 1]);
  });

  test("neither locks nor pauses a source that has nothing left", async () => {
    const [source, target] = [await open("Redis"), await open("Hearsay")];
    await addNumbers(source, 1);
    await moveQueue(source, target);
    const writes = [vi.spyOn(source.getBackend(), "pause"), vi.spyOn(target.getBackend(), "setQueueMeta")];
    expect((await moveQueue(source, target)).isComplete).toBe(true);
    for (const write of writes) expect(write).not.toHaveBeenCalled();
    for (const queue of [source, target])
      expect(Object.keys(await queue.getBackend().getQueueMeta()).join()).not.toContain("hearsay");
  });

  test("rejects for an unreachable Redis once its client gives up, or the signal aborts", async () => {
    const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
    await once(server, "listening");
    const connection = { host: "127.0.0.1", port: server.address().port };
    const target = await open("Hearsay");
    const unreachable = (options) => bullOn(createRedisBackend, { ...connection, ...options }).queue();
    await expect(moveQueue(unreachable({ retryStrategy: () => null }), target)).rejects.toThrow();
    const signal = AbortSignal.timeout(50);
    await expect(moveQueue(unreachable({}), target, { signal })).rejects.toMatchObject({ code: "aborted" });
    server.close();
  });
});
