import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createPeer } from "../../../src/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { alone, bullOn, bullPeers } from "./world.ts";

const never = () => new Promise(() => {});

test("a drain finishes the running jobs, takes no more, and closes the workers", async () => {
  const [store, leaving] = await bullPeers(alone, {});
  const queue = store.queue();
  const [first] = await queue.addBulk([
    { name: "a", data: 1 },
    { name: "b", data: 2 },
  ]);
  let finish: ((value: string) => void) | undefined;
  const workers = [
    leaving.worker(
      () =>
        new Promise((resolve) => {
          finish = resolve;
        }),
    ),
    leaving.worker(never, {}, "without replicas"),
  ];
  leaving.events("without replicas");
  leaving.queue("without replicas");
  await expect.poll(() => finish).toBeDefined();
  const drained = leaving.peer.drain();
  await expect.poll(() => workers[0].isPaused()).toBe(true);
  finish!("done");
  await drained;
  expect(workers.map((worker) => worker.closed)).toEqual([true, true]);
  expect((await queue.getJob(first.id))?.returnvalue).toBe("done");
  expect(await queue.getWaiting()).toMatchObject([{ name: "b", attemptsStarted: 0 }]);
  expect(leaving.errors).toEqual([]);
});

test.each([
  ["a drain that times out hands its job back", (peer) => peer.drain({ timeoutMs: 100 }), 0],
  ["a close without a drain counts as a stall", (peer) => peer.close(), 1],
])("%s, and uses no attempt", async (_, stop, stalledCounter) => {
  const [store, leaving] = await bullPeers(alone, {});
  const queue = store.queue();
  await queue.add("a", 1);
  await new Promise((resolve) => leaving.worker(never).once("active", resolve));
  await Promise.allSettled([stop(leaving.peer)]);
  await expect.poll(() => queue.getWaiting()).toMatchObject([{ attemptsMade: 0, stalledCounter }]);
});

test("an abandoned job stalls, fails beyond maxStalledCount, and its late result is refused", async () => {
  const [one] = await bullPeers(alone);
  const queue = one.queue();
  await queue.add("a", 1, { attempts: 5 });
  const job = await one.worker(null, { lockDuration: 1 }).getNextJob("token");
  one.worker(never, { stalledInterval: 10, maxStalledCount: 0 });
  await expect.poll(() => queue.getFailed()).toMatchObject([{ failedReason: "job stalled more than allowable limit" }]);
  await expect(job.moveToCompleted("late", "token", false)).rejects.toThrow("Missing lock");
});

test("another process can finish a job with its token, and the process that fetched it can then drain", async () => {
  const [store, fetcher] = await bullPeers(alone, {});
  const queue = store.queue();
  const { id } = await queue.add("a", 1);
  await fetcher.worker(null).getNextJob("token");
  await (await queue.getJob(id))!.moveToCompleted("done", "token", false);
  await fetcher.peer.drain();
  expect(await queue.getJobState(id)).toBe("completed");
});

test("jobs and schedulers outlive a restart, and an upsert keeps the run that became due during the restart", async () => {
  const dataDir = tempFolder();
  async function start() {
    const peer = closedAtEnd(await createPeer({ dataDir }));
    return { peer, ...bullOn(createBackendFactory(peer)) };
  }
  const before = await start();
  const run = await before.queue().upsertJobScheduler("yearly", { pattern: "0 0 1 1 *", immediately: true });
  const other = before.queue("mail", { prefix: "../{staging}" });
  await other.add("other prefix", 1);
  await other.close();
  await before.peer.drain();
  const after = await start();
  const queue = after.queue();
  await queue.upsertJobScheduler("yearly", { pattern: "0 0 1 1 *" });
  after.worker(async () => {});
  await expect.poll(() => queue.getCompleted()).toMatchObject([{ id: run.id }]);
  expect(await queue.getJobCounts("delayed", "waiting")).toEqual({ delayed: 1, waiting: 0 });
  expect(await after.queue("mail", { prefix: "../{staging}" }).count()).toBe(1);
});

test("a sandboxed processor reports progress and its result to another process", async () => {
  const [store, client] = await bullPeers(alone, {});
  const file = join(tempFolder(), "processor.cjs");
  writeFileSync(file, "module.exports = async (job) => { await job.updateProgress(7); return job.data * 2; };");
  store.worker(file, { name: "sandbox", metrics: { maxDataPoints: 10 } });
  const queue = client.queue();
  const job = await queue.add("double", 21);
  expect(await job.waitUntilFinished(client.events())).toBe(42);
  await expect.poll(() => queue.getJob(job.id)).toMatchObject({ progress: 7, processedBy: "sandbox" });
  await expect.poll(() => queue.getWorkersCount()).toBe(1);
  expect((await queue.getMetrics("completed")).meta.count).toBe(1);
});

test.each([
  ["exceeds a message", 0, 2_000_000],
  ["does not fit together with the job's data", 600_000, 600_000],
])("a job whose result %s fails with the reason, and is not retried", async (_what, dataLength, resultLength) => {
  const [store, client] = await bullPeers(alone, {});
  const [queue, events] = [store.queue(), client.events()];
  const runs: string[] = [];
  client.worker(async ({ name }) => runs.push(name) && "x".repeat(name === "large" ? resultLength : 1));
  const job = await queue.add("large", "x".repeat(dataLength), { attempts: 3 });
  const next = await queue.add("small", {});
  const reason = /the job has run, but its result is too large to store.*the limit is \d+.*maxPayloadBytes/;
  await expect(job.waitUntilFinished(events)).rejects.toThrow(reason);
  expect(await next.waitUntilFinished(events)).toBe("x");
  expect(await queue.getFailed()).toMatchObject([{ id: job.id, failedReason: expect.stringMatching(reason) }]);
  expect(runs).toEqual(["large", "small"]);
  await expect(queue.add("large", "x".repeat(2_000_000))).rejects.toMatchObject({ code: "too-large" });
});

test("bad options fail at once", async () => {
  const [{ peer }] = await bullPeers(alone);
  expect(() => createBackendFactory(peer, { file: "x" })).toThrow("there is no option file");
  expect(() => createBackendFactory(Promise.resolve(peer))).toThrow("await createPeer()");
});

test("a worker whose result comes too late runs the job again, instead of failing it", async () => {
  const [one] = await bullPeers(alone);
  const queue = one.queue();
  await queue.add("a", 1);
  const worker = one.worker(
    async (job, token) => {
      if (job.stalledCounter > 0) return;
      await Promise.all([once(worker, "stalled"), job.extendLock(token, 1)]);
    },
    { stalledInterval: 10 },
  );
  await expect.poll(() => queue.getCompleted()).toMatchObject([{ attemptsMade: 1, attemptsStarted: 2 }]);
});

test("an idle worker is woken by a job and by its close, without polling", async () => {
  const [store, other] = await bullPeers(alone, {});
  const queue = store.queue();
  const worker = other.worker(async () => {}, { drainDelay: 3_600 });
  await once(worker, "drained");
  await Promise.all([once(worker, "drained"), queue.add("a", 1)]);
  expect(await queue.getCompletedCount()).toBe(1);
  await worker.close();
});

test("an upsert that races with the start of an overdue run neither fails nor skips the next run", async () => {
  const [one] = await bullPeers(alone);
  const queue = one.queue();
  const worker = one.worker(null);
  for (const repeat of [{ every: 3_600_000 }, { pattern: "0 0 1 1 *" }]) {
    await queue.upsertJobScheduler("s", { ...repeat, immediately: "pattern" in repeat });
    const { next: first } = await queue.getJobScheduler("s");
    await Promise.all([queue.upsertJobScheduler("s", repeat), worker.getNextJob("token")]);
    const { next } = await queue.getJobScheduler("s");
    expect(next).toBe(repeat.every ? first + repeat.every : new Date(new Date(first).getFullYear() + 1, 0).getTime());
  }
  const [run] = await queue.getDelayed();
  await expect((await openQueue(one.peer, "bull:mail")).remove(run.id)).rejects.toThrow("remove the scheduler instead");
});

test("a drain waits for a job that was fetched with getNextJob, but not for a rate limit", async () => {
  const [store, leaving] = await bullPeers(alone, {});
  const queue = store.queue();
  await queue.addBulk([
    { name: "a", data: 1 },
    { name: "b", data: 2 },
  ]);
  const limiter = { max: 1, duration: 3_600_000 };
  const job = await leaving.worker(null, { limiter }).getNextJob("token");
  await once(leaving.worker(never, { limiter }), "drained");
  const drained = leaving.peer.drain();
  await job.updateProgress(50);
  await job.moveToCompleted("done", "token");
  await drained;
  expect(await queue.getJobCounts("completed", "waiting")).toEqual({ completed: 1, waiting: 1 });
});

test("adds and removals that are not awaited keep their order, also across a close", async () => {
  const [one] = await bullPeers(alone);
  const queue = one.queue();
  const add = (data) => queue.add("job", data, { jobId: "own" });
  await Promise.all([add(1), queue.remove("own"), add(2), queue.drain(true), add(3), queue.close()]);
  const job = await one.queue().getJob("own");
  expect(job.data).toBe(3);
  await job.updateData("語".repeat(300_000));
});

test("of two replicas without files, the one whose worker is not paused runs the jobs", async () => {
  const replicas = await bullPeers({ store: true }, { store: true });
  const workers = replicas.map((one, index) => one.worker(async () => index));
  await Promise.all(workers.map((worker) => once(worker, "drained")));
  const [queue, events] = [replicas[0].queue(), replicas[0].events()];
  for (const [index, worker] of workers.entries()) {
    await worker.pause();
    expect(await (await queue.add("a", 1)).waitUntilFinished(events)).toBe(1 - index);
    await worker.resume();
  }
});

test("an unchanged upsert does not repeat a run that has started and been deleted", async () => {
  const [one] = await bullPeers(alone);
  const queue = one.queue();
  const upsert = () => queue.upsertJobScheduler("s", { pattern: "0 0 1 7 *" }, { opts: { removeOnComplete: true } });
  await (await upsert()).promote();
  await once(
    one.worker(async () => {}),
    "completed",
  );
  const [next] = await queue.getDelayed();
  expect((await upsert()).id).toBe(next.id);
});

test("an interval keeps its phase if an upsert comes between the start of a late run and its successor", async () => {
  const [one] = await bullPeers(alone);
  const queue = one.queue();
  await queue.upsertJobScheduler("s", { every: 97 });
  const { next: first } = await queue.getJobScheduler("s");
  await expect.poll(Date.now).toBeGreaterThan(first + 200);
  await one.worker(null).getBackend().moveToActive("token");
  await queue.upsertJobScheduler("s", { every: 97 });
  expect(((await queue.getJobScheduler("s")).next - first) % 97).toBe(0);
});

test("an upsert follows a changed repeat strategy to an earlier time", async () => {
  const [one] = await bullPeers(alone);
  let dueAt = Date.now() + 86_400_000;
  const queue = one.queue("mail", { settings: { repeatStrategy: () => dueAt } });
  await queue.upsertJobScheduler("s", { pattern: "own" });
  dueAt -= 3_600_000;
  await queue.upsertJobScheduler("s", { pattern: "own" });
  expect((await queue.getJobScheduler("s")).next).toBe(dueAt);
});

test("an upsert does not repeat a run that happens while its repeat strategy computes", async () => {
  const [one] = await bullPeers(alone);
  const laterAt = Date.now() + 86_400_000;
  let dueAt = 0;
  let computing = Promise.resolve();
  const repeatStrategy = async (now) => {
    dueAt ||= now + 500;
    await computing;
    return now <= dueAt ? dueAt : laterAt;
  };
  const queue = one.queue("mail", { settings: { repeatStrategy } });
  const upsert = () => queue.upsertJobScheduler("s", { pattern: "own" }, { opts: { removeOnComplete: true } });
  await upsert();
  computing = once(
    one.worker(async () => {}, { settings: { repeatStrategy: () => laterAt } }),
    "completed",
  );
  expect((await upsert()).id).toBe(`repeat:s:${laterAt}`);
});
