import { expect, test, vi } from "vitest";
import type { Queue } from "../../../../src/durable/queue/index.ts";
import { AnswerError, type HearsayError, json, type Peer } from "../../../../src/index.ts";
import { extensionKey } from "../../../../src/peer/api/extension.ts";
import { hooksOf, listed, numbers, queueWorld, sleep } from "../support/world.ts";

const kept = { keepResultMs: 600_000 };
const errorOf = (call: Promise<unknown>) =>
  call.then(
    (value) => expect.unreachable(`resolved with ${value}`),
    (error: HearsayError) => error,
  );

/** Two replicas, and a worker that is neither. */
async function service(handler?: (job: Parameters<Parameters<Queue["work"]>[0]>[0], peer: Peer) => unknown) {
  const world = await queueWorld();
  const replicas = [await world.replica(), await world.replica()] as const;
  const worker = await world.start();
  worker.peer.on("attempt-failed", () => {});
  worker.peer.on("handler-error", () => {});
  if (handler !== undefined) worker.queue.work((job) => handler(job, worker.peer), { concurrency: 1_000 });
  return { ...world, replicas, worker, until: world.network.until.bind(world.network) };
}

test("any process gets the result, before and after the job has finished", async () => {
  const { client, replicas, worker, until } = await service(async (job, peer) => {
    await sleep(peer, 40_000);
    return { twice: 2 * (job.data as number) };
  });
  const id = await until(client.addJson(21, { ...kept, key: "answer" }));
  const queues = [client, replicas[0].queue, replicas[1].queue, worker.queue];
  const all = () => until(Promise.all(queues.flatMap((one) => [one.waitFor(id), one.waitFor({ key: "answer" })])));
  expect(await all()).toEqual(Array(8).fill({ twice: 42 }));
  expect(await all()).toEqual(Array(8).fill({ twice: 42 }));
  expect(await until(client.get(id))).toMatchObject({ state: "completed", data: 21, result: { twice: 42 } });
});

test.each([[undefined], [null], [0], [""], [false], ["ünï"]])("the result %j arrives as it is", async (value) => {
  const { client, until } = await service(() => value);
  expect(await until(client.waitFor(await until(client.add("a", kept))))).toBe(value);
});

test("a failed job rejects with its last error, and an AnswerError with its code and data", async () => {
  const { client, until } = await service((job) => {
    if (job.text() === "refused" && job.attempt > 1) throw new AnswerError("no-stock", "sold out", { left: 0 });
    throw new Error(`attempt ${job.attempt} broke`);
  });
  const broken = await until(client.add("broken", { ...kept, attempts: 3 }));
  const refused = await until(client.add("refused", kept));
  for (const _ of ["while it runs", "afterwards"]) {
    const [one, other] = await until(Promise.all([broken, refused].map((id) => errorOf(client.waitFor(id)))));
    expect([one!.code, one!.detail, one!.message]).toEqual(["failed", undefined, expect.stringMatching(/3 broke$/)]);
    expect(other).toMatchObject({ code: "failed", message: expect.stringMatching(/sold out$/) });
    expect(other!.detail).toEqual({ code: "no-stock", data: { left: 0 } });
  }
  expect((await until(client.get(refused)))!.stack).toMatch(/^AnswerError: sold out/);
});

test("after a retry, the caller gets the new outcome without the old detail", async () => {
  let runs = 0;
  const { client, until } = await service(() => {
    if (++runs < 3) throw runs === 1 ? new AnswerError("first") : new Error("second");
    return "third";
  });
  const id = await until(client.add("a", { ...kept, attempts: 1 }));
  expect((await until(errorOf(client.waitFor(id)))).detail).toEqual({ code: "first" });
  await until(client.retry(id));
  expect((await until(errorOf(client.waitFor(id)))).detail).toBeUndefined();
  await until(client.retry(id));
  expect(await until(client.waitFor(id))).toBe("third");
});

test("a result that can't be stored rejects, and the job does not run again", async () => {
  const handler = vi.fn(() => 1n);
  const { client, until } = await service(handler);
  const events: { type: string }[] = [];
  await until(client.listen((event) => void events.push(event)));
  const id = await until(client.add("a", kept));
  expect(await until(errorOf(client.waitFor(id)))).toMatchObject({
    code: "bad-payload",
    message: expect.stringContaining("completed without its result: the result can't be written as JSON"),
  });
  const error = expect.stringContaining("Result not stored: the result can't be written as JSON");
  expect(await until(client.get(id))).toMatchObject({ state: "completed", error });
  expect(events.find(({ type }) => type === "completed")).toMatchObject({ result: undefined, error });
  expect(handler).toHaveBeenCalledOnce();
});

test("a progress that is refused causes one warning, even if nobody awaits it", async () => {
  const { client, until, worker } = await service();
  const print = vi.spyOn(worker.peer[extensionKey].handlerWarnings, "print").mockImplementation(() => {});
  worker.queue.work((job) => void job.progress("x".repeat(2_000_000)));
  for (const payload of "ab") await until(client.waitFor(await until(client.add(payload, kept))));
  expect(print.mock.calls).toEqual([[expect.stringMatching(/is not stored: the progress has 2000010 bytes/)]]);
});

test("a large result takes the place of a large progress, so that get shows it", async () => {
  const large = "x".repeat(600_000);
  const { client, until } = await service((job) => job.progress(large).then(() => large));
  const id = await until(client.add("a", kept));
  await until(client.waitFor(id));
  const { result, progress } = (await until(client.get(id)))!;
  expect([result === large, progress]).toEqual([true, undefined]);
});

test("without keepResultMs, the call fails in the same way whether the job waits, has failed or is done", async () => {
  const { client, worker, until, network } = await service();
  const ids = await until(Promise.all([client.add("good"), client.add("bad", { attempts: 1 })]));
  const expected = Array(2).fill({ code: "gone", message: expect.stringContaining("add it with keepResultMs") });
  const errors = () => until(Promise.all(ids.map((id) => errorOf(client.waitFor(id)))));
  expect(await errors()).toMatchObject(expected);
  worker.queue.work((job) => job.text() === "good" || Promise.reject(new Error("bad")));
  await network.advance(1_000);
  expect(await errors()).toMatchObject(expected);
});

test("waitFor works with keepCompleted alone, and a waiting caller gets a result that retention deletes at once", async () => {
  const { client, until } = await service((_job, peer) => sleep(peer, 1_000).then(() => "done"));
  await until(client.configure({ keepCompleted: { count: 0 } }));
  expect(await until(client.waitFor(await until(client.add("a"))))).toBe("done");
  expect(await until(client.count("completed"))).toBe(0);
});

test.each([
  ["remove", (queue: Queue) => queue.remove("a")],
  ["purge", (queue: Queue) => queue.purge("waiting")],
  ["replace", (queue: Queue) => queue.add("other", { ...kept, key: "a", replace: true })],
])("%s rejects the waiting caller at once", async (_name, act) => {
  const { client, worker, until, network } = await service();
  await until(client.add("a", { ...kept, key: "a" }));
  const error = errorOf(client.waitFor("a"));
  await network.advance(1_000);
  const { now } = network;
  await until<unknown>(act(worker.queue));
  expect(await until(error)).toMatchObject({ code: "gone", message: expect.stringContaining("was removed") });
  expect(network.now - now).toBeLessThan(1_000);
});

test("an unknown job and bad arguments are refused", async () => {
  const { client, until } = await service();
  expect((await until(errorOf(client.waitFor("nobody.1")))).code).toBe("gone");
  expect((await until(errorOf(client.waitFor("\0".repeat(1e6))))).code).toBe("gone");
  for (const call of [
    client.waitFor(undefined as never),
    client.waitFor("a", { timeoutMs: 1 } as never),
    client.waitFor("a", { waitMs: 0 }),
    ...[-1, 0.5, Number.POSITIVE_INFINITY, "1"].map((keepResultMs) => client.add("a", { keepResultMs } as never)),
  ])
    expect((await errorOf(call)).code).toBe("bad-option");
  for (const data of [1n, () => {}, json(1)]) expect((await errorOf(client.addJson(data))).code).toBe("bad-payload");
});

test("each job is kept for its own time, whatever keepCompleted says", async () => {
  const { client, until, network } = await service((job) => job.text());
  await until(client.configure({ keepCompleted: { count: 1 } }));
  await until(client.add("plain 1"));
  await until(client.add("long", { keepResultMs: 20_000 }));
  const short = await until(client.add("short", { keepResultMs: 5_000 }));
  await until(client.add("plain 2"));
  await network.advance(4_000);
  expect(await until(listed(client, "completed"))).toEqual(["long", "short", "plain 2"]);
  await until(client.configure({ keepCompleted: null }));
  await network.advance(2_000);
  expect(await until(listed(client, "completed"))).toEqual(["long"]);
  expect((await until(errorOf(client.waitFor(short)))).message).toContain("no longer kept");
  await network.advance(15_000);
  expect(await until(client.status())).toMatchObject({ completedJobs: 0, bytes: 0 });
});

test("kept results count toward the capacity, and callers that wait get theirs from a full queue", async () => {
  const { client, until, replica, start, events, network } = await queueWorld().then((world) => ({
    ...world,
    until: world.network.until.bind(world.network),
  }));
  await replica({ copies: 1, maxBytes: 100_000 });
  const ids = await until(Promise.all(numbers(50).map((one) => client.add(one, kept))));
  const results = Promise.all(ids.map((id) => client.waitFor(id)));
  await network.advance(100);
  (await start()).queue.work((job) => job.text().padEnd(30_000), { concurrency: 50 });
  expect(await until(results)).toEqual(numbers(50).map((one) => one.padEnd(30_000)));
  const { completedJobs, completedBytes, bytes } = await until(client.status());
  expect([completedJobs, completedBytes! > 90_000, bytes <= 100_000]).toEqual([3, true, true]);
  expect(events.map(({ code }) => code)).toEqual(["jobs-evicted"]);
  expect((await until(errorOf(client.waitFor(ids[0]!)))).code).toBe("gone");
});

test("a thousand waitFor calls together send one request every 30 s, and only a few when their jobs finish", async () => {
  const { client, worker, until, network } = await service();
  const ids = await until(Promise.all(numbers(1_000).map((one) => client.add(one, kept))));
  const ask = vi.spyOn(hooksOf(network.peers[0]!), "ask");
  const results = Promise.all(ids.map((id) => client.waitFor(id)));
  await network.advance(1_000);
  expect(ask.mock.calls.length).toBeLessThanOrEqual(2);
  ask.mockClear();
  await network.advance(100_000);
  expect(ask).toHaveBeenCalledTimes(3);
  ask.mockClear();
  worker.queue.work((job) => job.text(), { concurrency: 100 });
  expect(await until(results)).toEqual(numbers(1_000));
  expect(ask.mock.calls.length).toBeLessThanOrEqual(20);
  ask.mockClear();
  await network.advance(100_000);
  expect(ask).not.toHaveBeenCalled();
});

test.each(["crash", "drain"] as const)("a wait outlasts a %s of the leader and of the worker", async (how) => {
  const world = await service((_job, peer) => sleep(peer, 3_600_000));
  const { client, replicas, worker, until, network } = world;
  await world.replica();
  const result = client.waitFor(await until(client.add("a", kept)));
  await network.advance(1_000);
  for (const { peer } of [replicas[0], worker]) {
    if (how === "crash") network.crash(peer);
    else await until(peer.drain({ timeoutMs: 5_000 }).catch(() => {}));
    await network.advance(10_000);
  }
  const { now } = network;
  (await world.start()).queue.work(() => "second");
  expect(await until(result)).toBe("second");
  expect(network.now - now).toBeLessThan(5_000);
});

test.each([
  ["keepResultMs", kept, {}],
  ["keepCompleted", {}, { keepCompleted: { count: 10 } }],
])("a result is kept by %s if the leader fails before any follower has the job", async (_name, options, settings) => {
  const handler = vi.fn(() => "done");
  const world = await service(handler);
  const { client, replicas, worker, until, network } = world;
  const third = await world.replica();
  await until(client.configure(settings));
  await network.advance(2_000);
  await until(client.counts());
  network.partition([replicas[0].peer, worker.peer, network.peers[0]!], [replicas[1].peer, third.peer]);
  const result = client.add("a", options).then((id) => client.waitFor(id));
  await network.advance(50);
  network.crash(replicas[0].peer);
  network.heal();
  // The worker reaches the next leader before the producer does.
  network.partition([network.peers[0]!], [replicas[1].peer, third.peer, worker.peer]);
  await network.advance(10_000);
  network.heal();
  expect([await until(result), handler.mock.calls.length]).toEqual(["done", 1]);
});

test("a job whose handler keeps running after its removal does not come back after a restart", async () => {
  const { client, replica, start, network } = await queueWorld();
  const options = { copies: 1, dataDir: "a" };
  const [first, worker] = [await replica(options), await start()];
  worker.queue.work(() => sleep(worker.peer, 60_000));
  const id = await network.until(first.queue.add("a", kept));
  await network.advance(100);
  await network.until(client.remove(id).then(() => first.peer.close()));
  await replica(options, 2 * 86_400_000);
  await network.until(client.add("b", { delayMs: 600_000 }));
  await network.advance(90_000);
  expect(await network.until(client.get(id))).toBeUndefined();
});

test("a result and a detail survive a restart of the only replica, and so does a wait", async () => {
  const { client, replica, network } = await queueWorld();
  const options = { copies: 1, dataDir: "a" };
  const first = await replica(options);
  first.peer.on("attempt-failed", () => {});
  first.queue.work((job) => job.text() === "good" || Promise.reject(new AnswerError("bad", "bad", [1])));
  const [good, bad] = await network.until(Promise.all([client.add("good", kept), client.add("bad", kept)]));
  const late = client.waitFor(await network.until(client.add("late", { ...kept, delayMs: 5_000 })));
  await network.advance(1_000);
  network.crash(first.peer);
  (await replica(options)).queue.work(() => "later");
  expect(await network.until(Promise.all([client.waitFor(good), late]))).toEqual([true, "later"]);
  expect((await network.until(errorOf(client.waitFor(bad)))).detail).toEqual({ code: "bad", data: [1] });
});

test("a caller whose wake-up is lost gets the result with its next renewal", async () => {
  const { client, replicas, until, network } = await service((_job, peer) => sleep(peer, 1_000).then(() => "done"));
  const hooks = hooksOf(replicas[0].peer);
  const ask = hooks.ask.bind(hooks);
  vi.spyOn(hooks, "ask").mockImplementation(async (to, ...rest) =>
    to === network.peers[0]!.id ? undefined : ask(to, ...rest),
  );
  expect(await until(client.waitFor(await until(client.add("a", kept))))).toBe("done");
});

test("without replicas the wait times out, unless its waitMs is longer", async () => {
  const { client, replicas, until, network } = await service();
  const id = await until(client.add("a", kept));
  const short = errorOf(client.waitFor(id, { waitMs: 2_000 }));
  const plain = errorOf(client.waitFor(id));
  const long = errorOf(client.waitFor(id, { waitMs: 80_000 }));
  const { now } = network;
  expect((await until(short)).message).toMatch(/after 2000 ms: it has not finished yet, and the queue has no worker/);
  for (const { peer } of replicas) network.crash(peer);
  expect(await until(plain)).toMatchObject({ code: "timeout", message: expect.stringContaining("has no replica") });
  expect(network.now - now).toBeLessThan(70_000);
  expect((await until(long)).message).toContain("after 80000 ms");
});

test("a signal ends only its own call, and closing the handle ends the others without a delay", async () => {
  const { client, until, network } = await service();
  const id = await until(client.add("a", kept));
  const controller = new AbortController();
  const aborted = errorOf(client.waitFor(id, { signal: controller.signal }));
  const other = errorOf(client.waitFor(id));
  await network.advance(100);
  controller.abort();
  expect((await aborted).code).toBe("aborted");
  const { now } = network;
  await until(client.close());
  expect([(await other).code, network.now - now < 100]).toEqual(["closed", true]);
});

test("a drain delivers the result of the job that it finishes, and does not wait for one that has not started", async () => {
  const { replica, network } = await queueWorld();
  const { peer, queue } = await replica({ copies: 1, dataDir: "a" });
  queue.work((job) => sleep(peer, 1_000).then(() => job.text()));
  const ids = await network.until(Promise.all([queue.add("running", kept), queue.add("waiting", kept)]));
  const outcomes = Promise.all(ids.map((id) => queue.waitFor(id).catch(({ code }) => code)));
  await network.advance(100);
  await network.until(peer.drain());
  expect(await outcomes).toEqual(["running", "closed"]);
});

test("a schedule needs no data, and its runs can be awaited", async () => {
  const { client, until } = await service((job) => job.data ?? "none");
  await until(client.setSchedule("plain", { cron: "@daily", ...kept }));
  await until(client.setSchedule("with data", { everyMs: 3_600_000, data: { a: 1 }, ...kept }));
  const run = async (name: string) => client.waitFor((await client.runSchedule(name))!);
  expect(await until(Promise.all([run("plain"), run("with data")]))).toEqual(["none", { a: 1 }]);
  await expect(client.schedule("a", { cron: "@daily" } as never, undefined as never)).rejects.toThrow("setSchedule");
});
