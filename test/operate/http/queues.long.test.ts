/** The routes and metrics for queues. */
import { hash } from "node:crypto";
import { Registry } from "prom-client";
import { expect, test } from "vitest";
import {
  type JobInfo,
  listQueues,
  localQueues,
  openQueue,
  type QueueOptions,
} from "../../../src/durable/queue/index.ts";
import type { Peer } from "../../../src/index.ts";
import { registerMetrics } from "../../../src/operate/admin/index.ts";
import { QueueHistory } from "../../../src/operate/http/queue-history.ts";
import { jobAnswerOf } from "../../../src/operate/http/queue-jobs.ts";
import { queueRoutes } from "../../../src/operate/http/queue-routes.ts";
import { statusAnswerOf } from "../../../src/operate/http/queues.ts";
import {
  failedJobsSchema,
  jobDetailsSchema,
  queueHistorySchema,
  queuesSchema,
} from "../../../src/operate/http/schemas.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { addCompletedJob, addFailedJobs } from "../../support/api/queues.ts";
import { json, peerScene } from "./endpoints.ts";

const name = '../mail?x="1"&\\\n';

/** The endpoint's peer has not opened the queue. */
async function queueScene(options: QueueOptions = {}) {
  const scene = await peerScene();
  const queue = await openQueue(scene.second.peer, name, { store: true, copies: 1, ...options });
  await expect.poll(() => listQueues(scene.first.peer)).toHaveLength(1);
  return {
    ...scene,
    queue,
    list: async () => queuesSchema.parse(await json(await scene.get("/api/v1/queues"))).queues,
    failed: async (query = "") =>
      failedJobsSchema.parse(
        await json(await scene.get(`/api/v1/queues/failed?queue=${encodeURIComponent(name)}${query}`)),
      ),
    async read(path: string, query: Record<string, string> = {}) {
      const response = await scene.get(`/api/v1/queues/${path}?${new URLSearchParams({ queue: name, ...query })}`);
      return { status: response.status, ...(await json(response)) };
    },
    async act(action: string, body = {}) {
      const response = await scene.post(`/api/v1/queues/${action}`, { queue: name, ...body });
      return { status: response.status, ...(await json(response)) };
    },
  };
}

test("any peer adds to, pauses and resumes a queue, and shows each change at once", async () => {
  const { first, second, queue, list, act } = await queueScene({ maxJobs: 10 });
  expect(await list()).toMatchObject([
    { name, status: { replicas: [{ peer: { id: second.peer.id }, role: "leader" }] } },
  ]);
  await act("pause");
  const { id } = await act("add", { text: "now", headers: { tenant: "a" } });
  await act("add", { base64: "/w==", delayMs: 3_600_000 });
  expect(await list()).toMatchObject([{ status: { isPaused: true, counts: { waiting: 1, delayed: 1 }, usage: 0.2 } }]);
  const seen: unknown[] = [];
  queue.work((job) => seen.push([job.id, job.text(), job.headers.tenant]));
  await act("resume");
  await expect.poll(() => seen).toEqual([[id, "now", "a"]]);
  await expect.poll(() => localQueues(first.peer)).toEqual([]);
});

test("failed jobs are listed in pages, retried and removed", async () => {
  const { queue, failed, act } = await queueScene();
  const ids = await addFailedJobs(queue, ["ann", Uint8Array.of(255), "€".repeat(1_000)], "<b>refused</b>");
  expect(await failed("&limit=2")).toMatchObject({
    jobs: [
      { id: ids[0], attempts: 1, error: "<b>refused</b>", text: "ann", isCut: false },
      { text: null, base64: "/w==" },
    ],
    hasMore: true,
  });
  expect(await failed("&offset=2")).toMatchObject({
    jobs: [{ text: "€".repeat(341), bytes: 3_000, isCut: true }],
    hasMore: false,
  });
  expect(await act("retry", { ids: [ids[0], ids[0], "typo"] })).toEqual({ status: 200, changed: 1, missing: ["typo"] });
  expect(await act("remove", { ids: [ids[1]] })).toMatchObject({ changed: 1 });
  expect(await queue.counts()).toEqual({ waiting: 1, delayed: 0, running: 0, failed: 1 });
});

test("all failed jobs are retried, and a queue is deleted only if the request repeats its name", async () => {
  const { queue, act } = await queueScene();
  await addFailedJobs(queue, ["ann", "bob"], "refused");
  expect(await act("retry-all")).toEqual({ status: 200, changed: 2 });
  expect(await act("delete", { confirm: "yes" })).toMatchObject({ status: 400 });
  expect(await queue.count("waiting")).toBe(2);
  expect(await act("delete", { confirm: name })).toEqual({ status: 200, isGone: false });
  expect(await queue.count("waiting")).toBe(0);
});

test("queues with too few replicas or none are listed with the reason", async () => {
  const { first, list } = await queueScene({ copies: 3 });
  (await openQueue(first.peer, "orphan")).work(() => {});
  expect(await list()).toMatchObject([
    { name, status: { copies: 3, missingCopies: 2 } },
    { name: "orphan", status: null, error: "no replica is running" },
  ]);
});

test("a wrong name, a bad job and a full queue each have their own error", async () => {
  const { act } = await queueScene({ maxJobs: 1 });
  expect(await act("pause", { queue: "mial" })).toMatchObject({
    status: 404,
    error: { message: expect.stringContaining('"mial"') },
  });
  for (const body of [{}, { text: "", delay: 1 }, { text: "", attempts: 0 }, { text: "", timeoutMs: 0 }]) {
    expect(await act("add", body), JSON.stringify(body)).toMatchObject({ status: 400 });
  }
  expect(await act("add", { text: "" })).toMatchObject({ status: 200 });
  expect(await act("add", { text: "" })).toMatchObject({ status: 503, error: { code: "busy" } });
});

test("a queue's own traffic is not listed among the application's maps and topics", async () => {
  const { get, act } = await queueScene();
  await act("pause");
  for (const list of ["maps", "entries", "topics"])
    expect((await json(await get(`/api/v1/${list}`)))[list]).toEqual([]);
});

test("every queue route needs the token", async () => {
  const { get, post } = await peerScene({ token: "correct-horse-battery-staple" });
  const responses = await Promise.all(
    queueRoutes.map(({ method, path }) => (method === "GET" ? get(path) : post(path))),
  );
  expect(responses.map(({ status }) => status)).toEqual(Array(19).fill(401));
});

test("a rate comes from two recent samples of the same leader", async () => {
  const status = await (await queueScene()).queue.status();
  const sample = (at: number, leader: string, completed: number) => ({
    at,
    status: { ...status, leader, totals: { ...status.totals, completed } },
  });
  const earlier = [
    sample(98_000, "a", 10),
    sample(98_000, "b", 10),
    sample(98_000, "a", 99),
    sample(0, "a", 10),
    undefined,
  ];
  const rates = earlier.map((previous) => statusAnswerOf(sample(100_000, "a", 50), previous).completedPerS);
  expect(rates).toEqual([20, null, null, null, null]);
});

test("only the current leader has metrics of a queue's state", async () => {
  const [first, second] = (await linkedPeers(2)) as [Peer, Peer];
  const [ofFirst, ofSecond] = [first, second].map((peer) => {
    const registry = new Registry();
    registerMetrics(peer, registry);
    const label = `queue=${JSON.stringify(name)}`;
    return async () => (await registry.metrics()).replaceAll(label, "Q").match(/(?<=^hearsay_queue_).*/gm) ?? [];
  });
  await openQueue(second, name);
  await expect.poll(ofSecond!).toEqual(["has_leader{Q} 0"]);
  const queue = await openQueue(first, name, { store: true, copies: 1, maxJobs: 4 });
  await addFailedJobs(queue, ["a"], "refused");
  await queue.add("b");
  const state = ['jobs{Q,state="waiting"} 1', 'jobs{Q,state="failed"} 1', "missing_copies{Q} 0"];
  const more = ["jobs_added_total{Q} 2", "jobs_failed_total{Q} 1", "usage_ratio{Q} 0.5", "file_failing{Q} 0"];
  expect(await ofFirst!()).toEqual(expect.arrayContaining([...state, ...more]));
  await expect.poll(ofSecond!).toEqual(["has_leader{Q} 1"]);
  await openQueue(second, name, { store: true, copies: 1 });
  await expect.poll(async () => (await queue.status()).replicas).toHaveLength(2);
  await queue.close();
  await expect.poll(ofSecond!).toEqual(expect.arrayContaining(state));
  expect(await ofFirst!()).toEqual([]);
});

test("jobs in any state are counted, listed in pages and purged, apart from the next run of a schedule", async () => {
  const { queue, read, act } = await queueScene();
  for (const text of ["a", "b", "c"]) await queue.add(text, { delayMs: 3_600_000 });
  await queue.schedule("daily", "run", { everyMs: 86_400_000 });
  const state = "delayed";
  expect(await read("jobs", { state, offset: "1", limit: "1" })).toMatchObject({
    total: 4,
    jobs: [{ text: "b", state, key: null, finishedAt: null }],
    hasMore: true,
  });
  expect(await read("schedules")).toMatchObject({
    total: 1,
    schedules: [{ name: "daily", everyMs: 86_400_000, cron: null }],
  });
  expect([await read("jobs", { state: "done" }), await act("purge")]).toMatchObject([{ status: 400 }, { status: 400 }]);
  expect(await act("purge", { state, olderThanMs: 3_600_000 })).toMatchObject({ removed: 0 });
  expect(await act("purge", { state, limit: 1 })).toMatchObject({ removed: 1 });
  expect(await act("purge", { state })).toMatchObject({ removed: 2 });
});

test("a completed job is counted, shown with its options, its headers and whole values, and removed by key", async () => {
  const { queue, second, list, read, act } = await queueScene();
  const [key, large] = ["k".repeat(1_024), "€".repeat(1_000)];
  const id = await addCompletedJob(queue, key, large, [...Array(100).fill("line"), large]);
  const job = await read("job", { job: key });
  const start = "€".repeat(341);
  expect(job).toMatchObject({
    id,
    text: start,
    progress: "50",
    result: JSON.stringify(large),
    isLogCut: true,
    log: [...Array(99).fill("line"), `${start}…`],
    logLines: 101,
  });
  expect(job).toMatchObject({ options: { attempts: 20 }, headers: { tenant: "a" } });
  expect(await read("job", { job: key, log: "whole" })).toMatchObject({
    log: [...Array(100).fill("line"), large],
    isLogCut: false,
  });
  const [listed] = (await read("jobs", { state: "completed" })).jobs;
  expect([listed.result, listed.headers]).toEqual([`"${start}…`, undefined]);
  expect(await list()).toMatchObject([{ status: { completedJobs: 1, doubtfulJobs: 0 } }]);
  const registry = new Registry();
  registerMetrics(second.peer, registry);
  expect(await registry.metrics()).toMatch(/^hearsay_queue_completed_jobs\{.*\} 1$/m);
  expect(await act("remove", { ids: [key] })).toMatchObject({ changed: 1 });
  expect(await read("job", { job: id })).toMatchObject({ status: 404, error: { code: "no-job" } });
});

test("a job that retries has its error, stack and worker, and is edited and run at once", async () => {
  const { queue, second, read, act } = await queueScene();
  queue.work((job) => (job.text() === "fixed" ? new Promise(() => {}) : Promise.reject(new Error("refused"))));
  const text = "€".repeat(1_000);
  await act("add", { text, key: "k", backoff: { initialMs: 3_600_000, maxMs: 3_600_000 } });
  const job = async () => jobDetailsSchema.parse(await read("job", { job: "k" }));
  await expect.poll(job).toMatchObject({ state: "delayed", error: "refused", maxAttempts: 20, worker: null });
  expect((await job()).stack).toContain("queues.long.test.ts");
  expect(await read("payload", { job: "k" })).toEqual({
    status: 200,
    text,
    base64: null,
    sha256: hash("sha256", text),
  });
  expect(await act("update", { job: "k", base64: "/w==" })).toEqual({ status: 200, done: true });
  expect(await read("payload", { job: "k" })).toMatchObject({ text: null, base64: "/w==" });
  await act("update", { job: "k", text: "fixed" });
  expect(await act("promote", { ids: ["k", "typo"] })).toMatchObject({ changed: 1, missing: ["typo"] });
  const worker = { id: second.peer.id, address: second.peer.address };
  await expect.poll(job).toMatchObject({ state: "running", worker, startedAt: expect.any(Number) });
  expect([await act("update", { job: "typo", text: "" }), await act("update", { job: "k" })]).toMatchObject([
    { status: 404, error: { code: "no-job" } },
    { status: 400 },
  ]);
});

test.each([10, 5_000])("of two saves of one payload of %i characters, only one replaces it", async (length) => {
  const { queue, read, act } = await queueScene();
  await queue.add("é".repeat(length), { key: "k" });
  const { sha256: ifSha256 } = await read("payload", { job: "k" });
  const texts = ["ann", "bob"];
  const saves = await Promise.all(texts.map((text) => act("update", { job: "k", text, ifSha256 })));
  expect(saves.toSorted((one, other) => one.status - other.status)).toMatchObject([
    { status: 200 },
    { status: 409, error: { code: "changed" } },
  ]);
  expect((await read("payload", { job: "k" })).text).toBe(texts[saves.findIndex(({ status }) => status === 200)]);
});

test("the payload of a running or completed job is not replaced, and a removal says that a job was running", async () => {
  const { queue, act } = await queueScene();
  await addCompletedJob(queue, "ran", "old", []);
  queue.work(() => new Promise(() => {}));
  await queue.add("old", { key: "runs" });
  await queue.add("old", { key: "waits" });
  await expect.poll(() => queue.count("running")).toBe(1);
  for (const [job, code] of [
    ["ran", "completed"],
    ["runs", "running"],
  ] as const) {
    expect(await act("update", { job, text: "new" })).toMatchObject({ status: 409, error: { code } });
    expect((await queue.get(job))!.text()).toBe("old");
  }
  expect(await act("remove", { ids: ["waits"] })).toEqual({ status: 200, changed: 1, missing: [] });
  expect(await act("remove", { ids: ["runs", "ran"] })).toMatchObject({ changed: 2, running: 1 });
});

test.each([{ key: "k" }, { dedupeKey: "k" }, { key: "k", name: "send" }])(
  "of several adds with %j, all but one are told that they have added nothing",
  async (options) => {
    const { queue, act } = await queueScene();
    const answers = await Promise.all(["1", "2", "3"].map((text) => act("add", { text, ...options })));
    const added = answers.filter(({ isDuplicate }) => !isDuplicate);
    expect(added).toHaveLength(1);
    expect(answers.map(({ id }) => id)).toEqual(Array(3).fill(added[0].id));
    expect((await queue.get(added[0].id))!.text()).toBe(`${answers.indexOf(added[0]) + 1}`);
  },
);

test("an error that BullMQ has stored in full is marked as cut in a list, and whole in the job's details", () => {
  const job = { error: "e".repeat(3_000), payload: new Uint8Array() } as JobInfo;
  const peerRefOf = () => ({ id: null, name: null, address: "" });
  expect(jobAnswerOf(job, peerRefOf).error).toBe(`${"e".repeat(1_024)}…`);
  expect(jobAnswerOf(job, peerRefOf, (whole) => whole).error).toBe(job.error);
});

test("jobs can be listed in reverse, and a key that equals another job's ID causes no mix-up", async () => {
  const { queue, read } = await queueScene();
  await queue.add("b", { key: await queue.add("a") });
  await queue.add("c");
  expect(await read("jobs", { state: "waiting", order: "desc", offset: "1" })).toMatchObject({
    total: 3,
    jobs: [{ text: "b" }, { text: "a" }],
    hasMore: false,
  });
  expect(await read("jobs", { state: "waiting", offset: "7" })).toMatchObject({ jobs: [] });
});

test("a schedule is run and removed", async () => {
  const { queue, act } = await queueScene();
  await queue.schedule(name, "run", { everyMs: 86_400_000 });
  const { id } = await act("schedules/run", { schedule: name });
  expect((await queue.get(id))?.text()).toBe("run");
  expect(await act("schedules/remove", { schedule: name })).toMatchObject({ status: 200 });
  for (const action of ["run", "remove"])
    expect(await act(`schedules/${action}`, { schedule: name })).toMatchObject({
      status: 404,
      error: { code: "no-schedule" },
    });
});

test("the history includes the time before its first read, and survives a failover", async () => {
  const { first, second, queue, read, list } = await queueScene();
  await addFailedJobs(queue, ["a", "b"], "refused");
  await addCompletedJob(queue, "k", "c", []);
  await queue.add("waits");
  const history = async () => {
    const { steps, failovers } = queueHistorySchema.parse(await read("history"));
    const sum = (series: "completed" | "failed") => steps.reduce((total, step) => total + step[series], 0);
    return [steps.at(-1)?.waiting, sum("completed"), sum("failed"), failovers.map(({ leader }) => leader.id)];
  };
  expect(await history()).toEqual([1, 1, 2, []]);
  await openQueue(first.peer, name, { store: true, copies: 1 });
  await expect.poll(async () => (await queue.status()).replicas).toHaveLength(2);
  await list();
  await second.peer.drain();
  await expect.poll(() => first.peer.peers().find(({ id }) => id === second.peer.id)?.status).toBe("left");
  // The round that has named the old leader is still cached.
  expect(JSON.stringify(await list())).not.toContain(second.peer.id);
  await expect.poll(history).toEqual([1, 1, 2, [first.peer.id]]);
  expect(await read("history", { queue: "typo" })).toMatchObject({ status: 404 });
});

test("a history step has its final backlog and its finished jobs, and time without a leader is left out", () => {
  const history = new QueueHistory();
  const peer = { id: "a", name: null, address: "" };
  history.add({ peer, epoch: 1 }, [
    [1_000, 9, 1, 100, 10],
    [4_000, 7, 1, 102, 10],
    [11_000, 3, 0, 105, 11],
  ]);
  history.add({ peer, epoch: 2 }, [
    [21_000, 3, 0, 0, 0],
    [22_000, 0, 0, 3, 0],
  ]);
  const { steps, failovers } = history.read("5m", 22_000);
  expect(steps.map(({ at, waiting, completed, failed }) => [at, waiting, completed, failed])).toEqual([
    [0, 7, 2, 0],
    [5_000, 7, 0, 0],
    [10_000, 3, 3, 1],
    [20_000, 0, 3, 0],
  ]);
  expect(failovers).toEqual([{ at: 21_000, leader: peer }]);
  expect(history.read("1h", 22_000).steps).toEqual([{ at: 0, waiting: 0, delayed: 0, completed: 8, failed: 1 }]);
  expect(history.read("5m", 400_000)).toMatchObject({ steps: [], failovers: [] });
});

test("the status, the metrics and the jobs of a queue show its groups", async () => {
  const { queue, second, list, failed, read, act } = await queueScene();
  const stop = queue.work(() => Promise.reject(new Error("no")));
  await act("add", { text: "1", group: "ann", attempts: 1 });
  await expect.poll(() => queue.count("failed")).toBe(1);
  stop();
  await queue.pause();
  for (const text of ["2", "3"]) await act("add", { text, key: text, group: "ann" });
  await queue.add("4");
  expect(await list()).toMatchObject([{ status: { counts: { waiting: 3 }, groups: 1, blockedJobs: 1 } }]);
  expect((await failed()).jobs).toMatchObject([{ text: "1", group: "ann" }]);
  expect((await read("jobs", { state: "waiting" })).jobs.map(({ group }) => group)).toEqual(["ann", "ann", undefined]);
  expect(await read("job", { job: "3" })).toMatchObject({ group: "ann" });
  expect(await act("add", { text: "{}", name: "welcome", group: "ann" })).toMatchObject({ status: 400 });
  const registry = new Registry();
  registerMetrics(second.peer, registry);
  await expect.poll(() => registry.metrics()).toMatch(/^hearsay_queue_blocked_jobs\{.*\} 1$/m);
});
