/** What an operator can see of a job, and do with jobs and schedules. */
import { expect, test } from "vitest";
import { activitySteps, thinned } from "../../../../src/durable/queue/model/activity.ts";
import { AnswerError } from "../../../../src/index.ts";
import { listed, numbers, queueWorld, sleep } from "../support/world.ts";

const hourMs = 3_600_000;
const slowly = { backoff: { initialMs: hourMs, maxMs: hourMs } };

function sendMail(reason: string): never {
  throw new Error(reason, { cause: new Error("connect ECONNREFUSED") });
}

test("a job has its last error and stack in backoff, in its next attempt and after a failover", async () => {
  const { network, client, replica, start, add } = await queueWorld();
  const [leader] = [await replica(), await replica(), await replica()];
  const worker = await start();
  worker.queue.work(({ attempt }) => (attempt < 3 ? sendMail(`refusal ${attempt}`) : sleep(worker.peer, hourMs)));
  await add(["a"], { key: "k", attempts: 5, ...slowly });
  const get = () => network.until(client.get("k"));
  await network.advance(1_000);
  const stack = expect.stringMatching(/^Error: refusal 1\n +at sendMail .*\nCaused by: connect ECONNREFUSED$/s);
  expect(await get()).toMatchObject({ state: "delayed", attempts: 1, maxAttempts: 5, error: "refusal 1", stack });
  for (const _ of [2, 3]) {
    await network.until(client.promote("k"));
    await network.advance(1_000);
  }
  network.crash(leader.peer);
  await network.advance(20_000);
  expect(await get()).toMatchObject({
    state: "running",
    error: "refusal 2",
    stack: expect.stringContaining("refusal 2"),
  });
});

test("a failed job keeps its stack until it is retried, and a completed one has no error", async () => {
  const { network, client, replica, add } = await queueWorld();
  const { queue } = await replica({ copies: 1 });
  await network.until(client.configure({ keepCompleted: {} }));
  queue.work(({ key, attempt }) => (key === "bad" || attempt === 1 ? sendMail(`attempt ${attempt}`) : "sent"));
  await Promise.all(["bad", "late"].map((key) => add([""], { key, attempts: 2 })));
  await network.advance(5_000);
  const get = (key: string) => network.until(client.get(key));
  expect(await get("bad")).toMatchObject({
    state: "failed",
    error: "attempt 2",
    stack: expect.stringContaining("attempt 2"),
  });
  expect(await get("late")).toMatchObject({ state: "completed", error: undefined, stack: undefined, result: "sent" });
  await network.until(client.pause().then(() => client.retry("bad")));
  expect(await get("bad")).toMatchObject({ state: "waiting", error: undefined, stack: undefined });
});

test.each([
  ["a timeout", () => new Promise(() => {}), "the attempt timed out after 100 ms"],
  ["a string", () => Promise.reject("plain"), "plain"],
  ["a broken stack", () => Promise.reject(Object.defineProperty(new Error("odd"), "stack", { get: sendMail })), "odd"],
])("an attempt that fails with %s does not show the previous attempt's stack", async (_, second, error) => {
  const { network, client, replica, add } = await queueWorld();
  (await replica({ copies: 1 })).queue.work(({ attempt }) => (attempt === 1 ? sendMail("first") : second()));
  await add([""], { key: "k", timeoutMs: 100, ...slowly });
  await network.advance(1_000);
  await network.until(client.promote("k"));
  await network.advance(1_000);
  expect(await network.until(client.get("k"))).toMatchObject({ attempts: 2, error, stack: undefined });
});

test("the stack of an error with a long message still has its frames", async () => {
  const { network, client, replica, start, add } = await queueWorld();
  await replica({ copies: 1 });
  (await start()).queue.work(() => Promise.reject(new AnswerError("no", "$&€".repeat(5_000))));
  const [id] = await add([""]);
  await network.advance(1_000);
  const { error, stack } = (await network.until(client.get(id!)))!;
  expect([error!.length, stack!.length <= 2_000, /…\n +at /.test(stack!)]).toEqual([1_000, true, true]);
});

test("stored job errors never fill a queue: stack traces are dropped first, then messages", async () => {
  const { network, client, replica, add } = await queueWorld();
  (await replica({ copies: 1, maxBytes: 100_000 })).queue.work(() => sendMail("x".repeat(1_000)), { concurrency: 10 });
  await network.until(client.pause());
  const ids = await add(numbers(200), slowly);
  await network.until(client.resume());
  await network.advance(5_000);
  const jobs = await network.until(Promise.all(ids.map((id) => client.get(id))));
  const [stacks, errors] = (["stack", "error"] as const).map((part) => jobs.filter((job) => job![part]).length);
  expect(0 < stacks! && stacks! < errors! && errors! < 200, `${stacks} stacks, ${errors} errors`).toBe(true);
  expect((await network.until(client.status())).usage).toBeLessThan(0.8);
});

test("a job's last failure is deleted if a new payload needs its space", async () => {
  const { network, client, replica, add } = await queueWorld();
  (await replica({ copies: 1 })).queue.work(() => sendMail("x".repeat(1_000)));
  await add([""], { key: "k", ...slowly });
  await network.advance(1_000);
  const payload = "y".repeat(1_048_576 - 8_192 - 500);
  expect(await network.until(client.update("k", { payload }))).toBe(true);
  const job = await network.until(client.get("k"));
  expect([job!.payload.length, job!.error]).toEqual([payload.length, undefined]);
});

test("a running job shows its worker and its start time, also under the next leader", async () => {
  const { network, client, replica, start, add } = await queueWorld();
  const [leader] = [await replica(), await replica(), await replica()];
  await add([""], { key: "k" });
  await network.advance(60_000);
  const worker = await start();
  expect(await network.until(client.get("k"))).toMatchObject({ worker: undefined, startedAt: undefined });
  let startedAt = 0;
  worker.queue.work(() => {
    startedAt = network.now;
    return sleep(worker.peer, hourMs);
  });
  await network.advance(60_000);
  const expected = { worker: worker.peer.id, startedAt: expect.closeTo(startedAt, -2) };
  expect(await network.until(client.get("k"))).toMatchObject(expected);
  network.crash(leader.peer);
  await network.advance(20_000);
  expect((await network.until(client.list("running").next())).value).toMatchObject(expected);
});

test("promote puts a delayed or waiting job before the backlog of its priority", async () => {
  const { network, client, replica, add } = await queueWorld();
  const { work } = await replica({ copies: 1 });
  await add(["urgent"], { priority: -1, key: "urgent" });
  const [, , third] = await add(["a", "b", "c"]);
  await add(["later"], { key: "later", delayMs: hourMs });
  const promote = (job: string) => network.until(client.promote(job));
  expect([await promote(third!), await promote("later"), await promote("typo")]).toEqual([true, true, false]);
  expect(await network.until(listed(client, "waiting"))).toEqual(["urgent", "later", "c", "a", "b"]);
  work(hourMs, 1);
  await network.advance(1_000);
  expect(await promote("urgent")).toBe(false);
});

test.each([{ everyMs: 24 * hourMs }, { cron: "0 0 29 2 *" }])(
  "an extra run of %j leaves the schedule as it is",
  async (timing) => {
    const { network, client, replica } = await queueWorld();
    const { queue } = await replica({ copies: 1 });
    const runs: unknown[] = [];
    queue.work((job) => runs.push([job.id, job.text(), job.headers.tenant]));
    await network.until(client.schedule("report", "all", { ...timing, headers: { tenant: "a" } }));
    const before = await network.until(client.schedules());
    const ids = await network.until(Promise.all([client.runSchedule("report"), client.runSchedule("report")]));
    await network.advance(1_000);
    expect(runs).toEqual(ids.map((id) => [id, "all", "a"]));
    expect(await network.until(client.schedules())).toEqual(before);
    expect(await network.until(client.runSchedule("typo"))).toBeUndefined();
  },
);

test("the activity samples of a busy day stay few, and keep the first and the latest", () => {
  let samples: Parameters<typeof thinned>[0] = [];
  const dayMs = 24 * hourMs;
  for (let at = 0; at <= dayMs; at += 5_000) samples = thinned([...samples, [at, 0, 0, at, 0]], at);
  expect(samples.length).toBeLessThanOrEqual(2 * activitySteps + 4);
  expect([samples[0]![0], samples.at(-2)![0], samples.at(-1)![0]]).toEqual([0, dayMs - 5_000, dayMs]);
});
