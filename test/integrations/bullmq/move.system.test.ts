/** `moveQueue` between Hearsay, a real Redis and a real PostgreSQL. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { FlowProducer } from "bullmq";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { moveQueue } from "../../../src/integrations/bullmq/index.ts";
import { closedAtEnd, killedAtEnd } from "../../support/cleanup.ts";
import {
  addNumbers,
  connections,
  crashMove,
  dataOf,
  day,
  dueBefore,
  factories,
  hasServers,
  kinds,
  listed,
  nothing,
  numbers,
  open,
  startServers,
} from "./move-world.ts";
import { bullProject } from "./project.ts";
import { jobsOf } from "./virtual-world.ts";
import { alone, bullPeers } from "./world.ts";

const complete = { isComplete: true, left: nothing, skipped: [], deduplicated: [] };

beforeAll(startServers);

describe.runIf(hasServers).each(kinds.flatMap((from) => kinds.map((to) => [from, to])))("from %s to %s", (from, to) => {
  const pair = async () => [await open(from), await open(to)];

  test("jobs keep their order, data, options and timestamps", async () => {
    const [source, target] = await pair();
    const options = {
      attempts: 4,
      backoff: { type: "exponential", delay: 50 },
      removeOnComplete: { count: 3 },
      keepLogs: 2,
    };
    await source.add("custom", { to: "Zoë", list: [] }, { ...options, jobId: "order-1" });
    await addNumbers(source, 40);
    for (const data of numbers(20)) await source.add("lifo", data, { lifo: true });
    for (const [data, priority] of [5, 2, 5].entries()) await source.add("prioritized", data, { priority });
    await source.add("delayed", 0, { delay: day, priority: 3 });
    await source.setGlobalConcurrency(3);
    await source.setGlobalRateLimit(5, 1_000);
    const summary = async (queue) =>
      (await listed(queue)).map(({ name, data, opts, timestamp, priority }) => ({
        name,
        data,
        opts,
        timestamp,
        priority,
      }));
    const before = await summary(source);
    const onProgress = vi.fn();
    expect(await moveQueue(source, target, { onProgress })).toEqual({
      ...complete,
      moved: { jobs: 65, schedulers: 0 },
    });
    expect(await summary(target)).toEqual(before);
    expect((await target.getJob("order-1")).name).toBe("custom");
    expect(onProgress).toHaveBeenLastCalledWith({ moved: 65, total: 65 });
    expect(await target.getMeta()).toMatchObject({ concurrency: 3, max: 5, duration: 1_000 });
    expect(await source.isPaused()).toBe(false);
    // The target's own numbers must not collide with those of the moved jobs.
    await addNumbers(target, 100);
    expect(await dataOf(target)).toHaveLength(165);
  });

  test("jobs keep a changed due time or priority, and finished and active jobs stay", async () => {
    const [source, target] = await pair();
    const now = Date.now();
    const timestamp = now - 10 * day;
    await source.add("backoff", "backoff", { timestamp, attempts: 2, backoff: 2 * day });
    await addNumbers(source, 3);
    for (const _ of numbers(2)) await (await source.take()).moveToFailed(new Error("down"), "token");
    await (await source.take()).moveToCompleted(1, "token", false);
    await source.take();
    await (await source.add("job", "changed", { timestamp, delay: 30 * day })).changeDelay(4 * day);
    await source.add("job", "old", { timestamp, delay: 16 * day });
    await (await source.add("job", "promoted", { delay: day })).promote();
    await (await source.add("job", "urgent", { priority: 9 })).changePriority({ priority: 2 });
    expect((await moveQueue(source, target)).left).toEqual({ ...nothing, active: 1, completed: 1, failed: 1 });
    expect(await dataOf(target)).toEqual(["promoted", "urgent", "backoff", "changed", "old"]);
    expect(await Promise.all([1, 3, 5, 7].map((days) => dueBefore(target, now + days * day)))).toEqual([0, 1, 2, 3]);
    expect((await target.getPrioritized())[0].priority).toBe(2);
  });

  test("schedulers keep their rule, template and next run, and the target's own definition stays", async () => {
    const [source, target] = await pair();
    const template = { name: "report", data: { kind: "sales" }, opts: { attempts: 2, keepLogs: 4 } };
    await source.upsertJobScheduler("daily", { every: day }, template);
    await (await source.take()).moveToFailed(new Error("down"), "token");
    await source.upsertJobScheduler("leap", { pattern: "0 0 29 2 *", tz: "Asia/Tokyo", limit: 5 }, template);
    const summary = async (queue) =>
      (await queue.getJobSchedulers()).map(({ iterationCount, startDate, offset, ...rest }) => rest);
    const before = await summary(source);
    for (const [data, queue] of [source, target].entries())
      await queue.upsertJobScheduler("both", { pattern: "0 0 29 2 *" }, { data });
    expect(await moveQueue(source, target)).toEqual({ ...complete, moved: { jobs: 1, schedulers: 3 } });
    expect((await target.getJobScheduler("both")).template.data).toBe(1);
    await target.removeJobScheduler("both");
    // The retry of the first run must not advance its scheduler again.
    expect(await target.take()).toMatchObject({ name: "report", repeatJobKey: "daily" });
    expect(await summary(target)).toEqual(before);
    expect(await target.count()).toBe(2);
  });

  test("overdue runs happen once, an interval keeps its phase, and a limit counts earlier runs", async () => {
    const [source, target] = await pair();
    await source.upsertJobScheduler("limited", { every: 50, limit: 4 });
    await (await source.take()).moveToCompleted(1, "token", false);
    await source.upsertJobScheduler("daily", { every: day });
    await source.upsertJobScheduler("leap", { pattern: "0 0 29 2 *", immediately: true });
    const { next } = await source.getJobScheduler("daily");
    expect((await moveQueue(source, target)).left).toEqual({ ...nothing, completed: 1 });
    const runs = [];
    target.work(async ({ name }) => runs.push(name));
    await expect.poll(() => target.getJobCounts()).toMatchObject({ completed: 5, delayed: 2, waiting: 0, active: 0 });
    expect(runs.sort()).toEqual(["daily", "leap", "limited", "limited", "limited"]);
    expect((await target.getJobScheduler("daily")).next).toBe(next + day);
    expect(await moveQueue(target, source)).toMatchObject({
      isComplete: true,
      skipped: [{ id: "limited", code: "no-next-run" }],
    });
  });

  test("a move that crashes at each of its steps loses and duplicates nothing", async () => {
    const [source, target] = await pair();
    await addNumbers(source, 60);
    await source.upsertJobScheduler("daily", { every: day }, { data: "run" });
    const steps = [
      [target, "addJobScheduler"],
      [target, "addJobs"],
      [source, "removeJobScheduler"],
      [target, "addJobs"],
      [source, "remove"],
      [source, "pause"],
    ];
    for (const [queue, method] of steps)
      for (const takesEffect of [false, true]) await crashMove(source, target, queue, method, takesEffect);
    expect(await moveQueue(source, target)).toMatchObject({ left: nothing, skipped: [] });
    expect(await dataOf(target)).toEqual(["run", ...numbers(60), "run"]);
    expect(await source.isPaused()).toBe(false);
  });

  test("an aborted move leaves each job in one queue, and can be reversed", async () => {
    const [source, target] = await pair();
    await addNumbers(source, 40);
    const stop = new AbortController();
    await expect(
      moveQueue(source, target, { signal: stop.signal, onProgress: () => stop.abort() }),
    ).rejects.toMatchObject({ code: "aborted" });
    expect([...(await dataOf(target)), ...(await dataOf(source))]).toEqual(numbers(40));
    expect(await source.isPaused()).toBe(false);
    expect((await moveQueue(target, source)).left).toEqual(nothing);
    expect((await dataOf(source)).sort((a, b) => a - b)).toEqual(numbers(40));
    expect([await source.isPaused(), await target.isPaused()]).toEqual([false, false]);
  });

  test("reversing a move that has crashed between copying and removing duplicates nothing", async () => {
    const [source, target] = await pair();
    await addNumbers(source, 3);
    for (const hasScheduler of [false, true]) {
      if (hasScheduler) await source.upsertJobScheduler("daily", { every: day }, { data: "run" });
      const before = await dataOf(source);
      await crashMove(source, target, target, "addJobs");
      expect((await moveQueue(target, source)).left).toEqual(nothing);
      expect(await dataOf(source)).toEqual(before);
    }
  });

  test("a taken ID drops no job, and neither does a deduplication ID that the source has accepted twice", async () => {
    const [source, target] = await pair();
    const deduplicated = (id: string) => ({ delay: day, deduplication: { id, replace: true } });
    for (const [name, queue] of Object.entries({ source, target }))
      await queue.add("job", `${name} id`, { jobId: "same", timestamp: 1 });
    await source.add("job", "former", deduplicated("twice"));
    await source.removeDeduplicationKey("twice");
    await source.add("job", "holder", deduplicated("twice"));
    const report = await moveQueue(source, target);
    expect(report).toMatchObject({ isComplete: false, skipped: [{ kind: "job", id: "same", code: "id-taken" }] });
    expect(report.retryAfterMs).toBeUndefined();
    expect(await dataOf(source)).toEqual(["source id"]);
    expect((await dataOf(target)).sort()).toEqual(["former", "holder", "target id"]);
    expect((await target.getJob(await target.getDeduplicationJobId("twice"))).data).toBe("holder");
  });

  test("each job runs once while both queues have workers", async () => {
    const [source, target] = await pair();
    await addNumbers(source, 100);
    const runs = [];
    const [old] = [source, target].map((queue) => queue.work(async ({ data }) => runs.push(data)));
    await once(old, "completed");
    await moveQueue(source, target);
    const unfinished = (queue) => queue.getJobCountByTypes("waiting", "active");
    await expect.poll(() => Promise.all([source, target].map(unfinished))).toEqual([0, 0]);
    expect(runs.sort((a, b) => a - b)).toEqual(numbers(100));
  });
});

describe.runIf(hasServers)("moveQueue", () => {
  test.each(kinds)("refuses to move a queue of %s onto itself", async (kind) => {
    const queue = await open(kind);
    await addNumbers(queue, 2);
    await expect(moveQueue(queue, queue.again())).rejects.toThrow("are the same queue");
    expect([await queue.count(), await queue.isPaused()]).toEqual([2, false]);
  });

  test.each(kinds)("does not start a delayed job that is removed from %s after it was read", async (kind) => {
    const [source, target] = [await open(kind), await open("Redis")];
    const job = await source.add("reminder", 1, { delay: day });
    vi.spyOn(target.getBackend(), "getJobData").mockImplementationOnce(() => job.remove());
    expect(await moveQueue(source, target)).toEqual({ ...complete, moved: { jobs: 0, schedulers: 0 } });
    expect(await dataOf(target)).toEqual([]);
  });

  test("rejects only after the removals in progress have ended", async () => {
    const [source, target] = [await open("Redis"), await open("Redis")];
    await addNumbers(source, 3);
    const remove = vi.spyOn(source.getBackend(), "remove").mockRejectedValueOnce(new Error("connection lost"));
    await expect(moveQueue(source, target)).rejects.toThrow("connection lost");
    // The last one repeats the first, so that the source can resume.
    const types = remove.mock.settledResults.map(({ type }) => type);
    expect(types).toEqual(["rejected", "fulfilled", "fulfilled", "fulfilled"]);
  });

  test("does not make Redis scan its whole list for each job", async () => {
    const [source, target] = [await open("Redis"), await open("Redis")];
    await addNumbers(source, 3);
    const backend = source.getBackend();
    const remove = backend.remove.bind(backend);
    const states = [];
    backend.remove = async (id, ...rest) => {
      states.push(await backend.getState(id));
      return remove(id, ...rest);
    };
    expect((await moveQueue(source, target)).left).toEqual(nothing);
    expect(states).toEqual(["prioritized", "prioritized", "prioritized"]);
  });

  test("rejects invalid arguments", async () => {
    const [one, other] = [await open("Redis"), await open("Redis")];
    for (const args of [
      ["mail", other],
      [one],
      ...[null, { signal: 1 }, { onProgress: 1 }, { maxStalledCount: -1 }, { dryRun: true }].map((bad) => [
        one,
        other,
        bad,
      ]),
    ])
      await expect(moveQueue(...args)).rejects.toMatchObject({ code: "bad-option" });
  });

  test.each([
    ["Hearsay", "x".repeat(2_000_000)],
    ["PostgreSQL", "\0"],
  ])("leaves only the job that %s can't store", async (kind, bad) => {
    const [source, target] = [await open("Redis"), await open(kind)];
    await source.addBulk([0, 1, bad, 2, 3].map((data) => ({ name: "job", data })));
    expect(await moveQueue(source, target)).toMatchObject({
      left: { waiting: 1 },
      skipped: [{ id: "3", code: "refused" }],
    });
    expect(await dataOf(target)).toEqual(numbers(4));
  });

  test("moves as many jobs as Hearsay has capacity for", async () => {
    const [source, target] = [await open("Redis"), (await bullPeers({ ...alone, maxJobs: 40 }))[0].queue()];
    await source.addBulk(jobsOf(40));
    expect(await moveQueue(source, target)).toMatchObject({ isComplete: true, moved: { jobs: 40 } });
  });

  test("leaves a full target running if it has replaced a scheduler there", async () => {
    const [source, target] = [await open("Redis"), (await bullPeers({ ...alone, maxJobs: 40 }))[0].queue()];
    const { timestamp } = await source.upsertJobScheduler("daily", { every: day });
    await expect.poll(() => Date.now()).toBeGreaterThan(timestamp + 50);
    await target.upsertJobScheduler("daily", { every: day });
    await target.addBulk(jobsOf(39));
    expect(await moveQueue(source, target)).toMatchObject({ isComplete: false, skipped: [{ code: "refused" }] });
    expect(await target.isPaused()).toBe(false);
    await target.drain();
    expect((await moveQueue(source, target)).isComplete).toBe(true);
    expect(await target.getJobCounts("waiting", "delayed")).toMatchObject({ waiting: 1, delayed: 1 });
  });

  test.each(Object.keys(factories))("moves the flows within a queue of %s", async (kind) => {
    const [source, target] = [await open(kind), await open("Hearsay")];
    const flows = closedAtEnd(new FlowProducer({ connection: connections[kind] }, factories[kind]));
    const job = { name: "job", queueName: source.name };
    for (const _ of numbers(2)) await flows.add({ ...job, children: [job] });
    await (await source.take()).moveToCompleted(1, "token", false);
    expect(await moveQueue(source, target)).toMatchObject({
      isComplete: true,
      moved: { jobs: 3 },
    });
    expect(await target.getJobCounts()).toMatchObject({ waiting: 2, "waiting-children": 1 });
  });

  test("takes the jobs that BullMQ 5 has paused, with their IDs, and leaves the source paused", async () => {
    const [source, target] = [await open("Redis"), await open("Hearsay")];
    await addNumbers(source, 3);
    await source.pause();
    await (await source.getBackend().client).rename(source.toKey("wait"), source.toKey("paused"));
    await moveQueue(source, target);
    expect((await listed(target)).map(({ id }) => id)).toEqual(["1", "2", "3"]);
    expect(await source.isPaused()).toBe(true);
  });

  test("the guide's script exits with 0 only once Redis has nothing left to run", async () => {
    const queue = await open("Redis");
    await addNumbers(queue, 2);
    const active = await queue.take();
    const blocks = readFileSync("docs/guides/bullmq.md", "utf8").split("```");
    const script = blocks.find((block) => block.includes("process.exitCode = report.isComplete"));
    const cwd = bullProject({
      "move.mjs": script.slice("ts".length).replace("URL!", "URL").replaceAll('"mail"', `"${queue.name}"`),
    });
    const { host, port } = connections.Redis;
    const env = { ...process.env, HEARSAY_DATA_DIR: `${cwd}/data`, OLD_REDIS_URL: `redis://${host}:${port}` };
    const run = () => once(killedAtEnd(spawn(process.execPath, ["move.mjs"], { cwd, env })), "exit");
    expect(await run()).toEqual([1, null]);
    await active.moveToCompleted(1, "token", false);
    expect(await run()).toEqual([0, null]);
  });

  test("a script that holds the data directory can be killed in both directions", async () => {
    const queue = await open("Redis");
    await addNumbers(queue, 200);
    const cwd = bullProject({
      "move.mjs": `
        import { createRedisBackend, Queue } from "bullmq";
        import { moveQueue } from "hearsay/bullmq";
        import { registerBackend } from "hearsay/bullmq/register";
        registerBackend();
        const options = ${JSON.stringify({ connection: connections.Redis })};
        const queues = [new Queue("${queue.name}", options, createRedisBackend), new Queue("mail", options)];
        if (process.argv[2] === "back") queues.reverse();
        const backend = queues[0].getBackend(), remove = backend.remove.bind(backend);
        let left = Number(process.argv[3]);
        backend.remove = (...args) => (--left === 0 ? process.kill(process.pid, "SIGKILL") : remove(...args));
        await moveQueue(...queues);
        await Promise.all(queues.map((one) => one.close()));`,
    });
    const env = { ...process.env, HEARSAY_DATA_DIR: `${cwd}/data` };
    const run = (...args) => once(killedAtEnd(spawn(process.execPath, ["move.mjs", ...args], { cwd, env })), "exit");
    for (const [direction, inRedis] of Object.entries({ there: [], back: numbers(200) })) {
      expect(await run(direction, "70")).toEqual([null, "SIGKILL"]);
      expect(await run(direction)).toEqual([0, null]);
      expect(await dataOf(queue)).toEqual(inRedis);
    }
  });
});

test.runIf(hasServers)("a job stays if the target has run another with its ID, name and timestamp", async () => {
  const [eu, us, target] = [await open("Redis"), await open("Redis"), await open("Hearsay")];
  const timestamp = Date.now();
  await eu.add("report", "eu", { timestamp });
  await us.add("report", "us", { timestamp });
  await moveQueue(eu, target);
  await (await target.take()).moveToCompleted(1, "token", false);
  expect(await moveQueue(us, target)).toMatchObject({ moved: { jobs: 0 }, skipped: [{ id: "1", code: "id-taken" }] });
  expect((await us.getJob("1")).data).toBe("us");
});
