import { expect, test, vi } from "vitest";
import { type Job, listQueues, localQueues, openQueue } from "../../../../src/durable/queue/index.ts";
import { AnswerError, createTestNetwork, json } from "../../../../src/index.ts";
import { empty, hooksOf, numbers, queueWorld, scheduleOf, sleep } from "../support/world.ts";

async function single(options = {}) {
  const world = await queueWorld();
  return { ...world, ...(await world.replica({ copies: 1, ...options })) };
}

test("one process stores and runs typed jobs, through the interceptors", async () => {
  await using network = await createTestNetwork({ peers: 1 });
  const peer = network.peers[0]!;
  const seen: string[] = [];
  peer.listen("*", ({ topic }) => void seen.push(topic));
  peer.intercept({
    sending: ({ kind, topic, headers }, next) => next({ ...headers, trace: `${kind} ${topic}` }),
    handling: ({ kind, message }, next) => seen.push(`${kind} ${message.topic}`) && next(),
  });
  const queue = await openQueue<{ to: string }>(peer, "mail", { store: true, copies: 1 });
  const jobs: Job<{ to: string }>[] = [];
  queue.work((job) => jobs.push(job));
  const id = await network.until(queue.add(json({ to: "Zoë" }), { headers: { tenant: "ü" } }));
  await network.advance(100);
  expect(jobs.map((job) => [job.id, job.attempt, job.origin, job.json().to, job.headers])).toEqual([
    [id, 1, peer.id, "Zoë", { tenant: "ü", trace: "dispatch mail" }],
  ]);
  expect(seen).toEqual(["work mail"]);
  await network.until(peer.drain());
  await expect(queue.counts()).rejects.toMatchObject({ code: "closed" });
});

test("due jobs start by priority, then in the order of add", async () => {
  const { network, add, work, runs, counts } = await single();
  await add(["delayed"], { delayMs: 5_000, priority: -9 });
  await add(["low"], { priority: 1 });
  await add(numbers(20));
  await add(["high"], { priority: -1 });
  work(10, 1);
  await network.advance(4_000);
  expect(runs).toEqual(["high", ...numbers(20), "low"]);
  expect(await counts()).toEqual({ ...empty, delayed: 1 });
  await network.advance(1_000);
  expect(runs.at(-1)).toBe("delayed");
});

test("a job whose due date has passed is due at once, and does not overtake earlier jobs", async () => {
  const { network, add, work, runs } = await single();
  await add(["first"]);
  for (const delayMs of [-0.5, -86_400_000]) await add([String(delayMs)], { delayMs });
  work(0, 1);
  await network.advance(100);
  expect(runs).toEqual(["first", "-0.5", "-86400000"]);
});

test("the default retries outlast ten minutes, and a failed job can be retried", async () => {
  const { network, add, queue, client, failed, local } = await single();
  const starts: number[] = [];
  queue.work(({ attempt }) => {
    if (starts.push(network.now) <= 20) throw new Error(`down ${attempt}`);
  });
  const [id] = await add(["a"]);
  await network.advance(900_000);
  expect(starts[1]! - starts[0]!).toBeLessThanOrEqual(1_000);
  expect(starts[19]! - starts[0]!).toBeGreaterThan(600_000);
  expect(await failed()).toMatchObject([{ id, attempts: 20, error: "down 20" }]);
  expect(await network.until(client.retry(id!))).toBe(true);
  expect(await network.until(client.retry(id!))).toBe(false);
  expect(local().totals).toEqual({ added: 1, completed: 1, retried: 19, failed: 1 });
});

test("an attempt that hangs times out and frees its slot", async () => {
  const { network, add, queue, failed } = await single();
  const signals: AbortSignal[] = [];
  queue.work(({ signal }) => new Promise(() => signals.push(signal)));
  await add(["a"], { timeoutMs: 100, attempts: 2, backoff: { initialMs: 10 } });
  await network.advance(300);
  expect(signals.map(({ reason }) => reason.code)).toEqual(["timeout", "timeout"]);
  expect(await failed()).toMatchObject([{ error: "the attempt timed out after 100 ms" }]);
});

test("a loop that retries several pages of failing jobs sees each job once", async () => {
  const { network, add, queue, client } = await single();
  queue.work(() => Promise.reject(new AnswerError("invalid")));
  const ids = await add(numbers(20).map((one) => one.padEnd(40_000)));
  const seen: string[] = [];
  const retryAll = async () => {
    for await (const { id } of client.failed()) if (await client.retry(id)) seen.push(id);
  };
  await network.until(retryAll());
  expect(seen.sort()).toEqual(ids.sort());
});

test("a deduplication key holds until its job has finished", async () => {
  const { network, add, work, runs } = await single();
  work(1_000);
  const ids = [...(await add(["a", "b"], { dedupeKey: "k" })), ...(await add(["c"], { dedupeKey: "k" }))];
  expect(new Set(ids).size).toBe(1);
  await network.advance(1_100);
  expect(await add(["d"], { dedupeKey: "k" })).not.toContain(ids[0]);
  expect(runs).toEqual(["a", "d"]);
});

test("remove deletes a waiting job, and aborts a running one", async () => {
  const { network, add, queue, client, counts } = await single();
  const aborted: string[] = [];
  queue.work(
    (job) => new Promise((_, reject) => job.signal.addEventListener("abort", () => reject(aborted.push(job.text())))),
  );
  const [running, waiting] = await add(["a", "b"]);
  for (const id of [waiting!, running!]) expect(await network.until(client.remove(id))).toBe(true);
  for (const id of [waiting!, "nonsense"]) expect(await network.until(client.remove(id))).toBe(false);
  expect([aborted, await counts()]).toEqual([["a"], empty]);
});

test.each([{ maxJobs: 2 }, { maxBytes: 2 }])("with %o, a third job is refused at once", async (limit) => {
  const { network, add, work, runs } = await single(limit);
  await add(["a", "b"]);
  const before = network.now;
  await expect(add(["c"])).rejects.toMatchObject({ code: "busy" });
  expect(network.now - before).toBeLessThanOrEqual(10);
  work();
  await add(["d"]);
  expect(runs).toEqual(["a", "b", "d"]);
});

test("add says how many replicas are missing, and succeeds once they have started", async () => {
  const { network, client, add, replica, counts } = await queueWorld();
  await expect(add(["a"])).rejects.toThrow(/no replica.*dataDir/);
  await replica();
  await expect(add(["a"])).rejects.toThrow(/1 is missing.*copies: 1/);
  expect(await network.until(client.status())).toMatchObject({ missingCopies: 1 });
  const adding = client.add("b");
  await replica();
  await network.until(adding);
  expect(await counts()).toEqual({ ...empty, waiting: 1 });
});

test("the largest job keeps every byte, even together with the longest error", async () => {
  const { network, client, replica, failed } = await queueWorld({ config: { maxPayloadBytes: 16_384 } });
  await replica();
  (await replica()).queue.work(() => Promise.reject(new AnswerError("no", "€".repeat(2_000))));
  const payload = Buffer.from(numbers(8_192).map(Number));
  await network.until(client.add(payload));
  await expect(client.add("x".repeat(8_193))).rejects.toMatchObject({ code: "too-large" });
  await network.advance(100);
  expect((await failed()).map((job) => [job.payload.equals(payload), job.error.length])).toEqual([[true, 1_000]]);
});

test("the error for an invalid argument names that argument", async () => {
  const { peer, queue, work } = await single();
  const invalid = {
    delay: 1,
    delayMs: Number.NaN,
    priority: 0.5,
    dedupeKey: "",
    attempts: 0,
    backoff: 5,
    timeoutMs: "1",
    waitMs: 0,
    signal: {},
  };
  for (const [name, value] of Object.entries(invalid))
    await expect(queue.add("", { [name]: value })).rejects.toThrow(name);
  for (const [name, value] of Object.entries({ copies: 0, store: "yes", maxJobs: Number.NaN }))
    await expect(openQueue(peer, "other", { [name]: value })).rejects.toThrow(name);
  await expect(queue.add({} as never)).rejects.toMatchObject({ code: "bad-payload" });
  await expect(openQueue(peer, "a*")).rejects.toMatchObject({ code: "bad-topic" });
  await expect(openQueue(peer, "mail", { store: true })).rejects.toThrow("already stores");
  work();
  expect(work).toThrow("already works");
});

test("an observer finds a queue and reads its status, and leaves nothing behind", async () => {
  const { network, peer, add } = await single();
  await add(["abc"]);
  const observer = network.addPeer({ observer: true });
  await network.advance(2_000);
  expect(await network.until(listQueues(observer))).toEqual([{ name: "mail", replicas: 1, workers: 0 }]);
  const handle = await openQueue(observer, "mail");
  const status = await network.until(handle.status());
  expect(status).toMatchObject({ leader: peer.id, bytes: 3, counts: { waiting: 1 }, replicas: [{ role: "leader" }] });
  expect(status.oldestWaitingMs).toBeGreaterThanOrEqual(2_000);
  await handle.close();
  expect(localQueues(observer)).toEqual([]);
});

test("a job that runs during a drain can add another job, which runs after the restart", async () => {
  const { network, peer, queue, add, replica, runs } = await single({ dataDir: "mail" });
  queue.work(() => sleep(peer, 1_000).then(() => queue.add("second")));
  await add(["first"]);
  await network.until(peer.drain());
  (await replica({ copies: 1, dataDir: "mail" })).work();
  await network.advance(10_000);
  expect(runs).toEqual(["second"]);
});

test("an idle queue sets no timer and sends nothing", async () => {
  const { network, replica, add } = await queueWorld();
  for (let i = 0; i < 4; i++) (await replica()).work();
  await add(numbers(10));
  await network.advance(2_000);
  const spies = network.peers.flatMap((peer) => [vi.spyOn(scheduleOf(peer), "after"), vi.spyOn(hooksOf(peer), "ask")]);
  await network.advance(120_000);
  for (const spy of spies) expect(spy).not.toHaveBeenCalled();
});
