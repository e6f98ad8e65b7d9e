import { expect, test } from "vitest";
import type { Job, QueueEvent } from "../../../../src/durable/queue/index.ts";
import { isJob } from "../../../../src/durable/queue/model/export-items.ts";
import { AnswerError } from "../../../../src/index.ts";
import { transferWorld } from "../support/transfer-world.ts";
import { empty, listed, numbers, queueWorld, sleep } from "../support/world.ts";

const ann = { group: "ann" };

async function single() {
  const world = await queueWorld();
  const replica = await world.replica({ copies: 1 });
  return {
    ...world,
    ...replica,
    /** Like `work`, with more to do in each attempt. */
    handle: (handler: (job: Job) => unknown) =>
      replica.queue.work(
        async (job) => {
          world.runs.push(job.text());
          await handler(job);
        },
        { concurrency: 8 },
      ),
  };
}

test("a group's jobs run one at a time and in order, whatever their priorities and delays, while others go ahead", async () => {
  const { network, add, work, runs, counts, client } = await single();
  await add(["a1"], { ...ann, delayMs: 5_000 });
  await add(["a2"], { ...ann, priority: 5 });
  await add(["a3"], { ...ann, priority: -5 });
  await add(["a4"], { ...ann, delayMs: 9_000 });
  await add(["b1", "b2"], { group: "an" });
  await add(["free"]);
  expect(await counts()).toEqual({ ...empty, waiting: 5, delayed: 2 });
  expect(await network.until(client.status())).toMatchObject({ groups: 2, blockedJobs: 3 });
  expect(await network.until(listed(client, "waiting"))).toEqual(["a3", "b1", "b2", "free", "a2"]);
  work(1_000);
  await network.advance(500);
  expect(runs).toEqual(["b1", "free"]);
  await network.advance(5_000);
  expect(runs.splice(0)).toEqual(["b1", "free", "b2", "a1"]);
  await network.advance(5_000);
  expect(runs).toEqual(["a2", "a3", "a4"]);
  expect(await network.until(client.status())).toMatchObject({ counts: empty, groups: 0, blockedJobs: 0 });
});

test("a job keeps its group through retries and postponements, and frees it with its final failure", async () => {
  const { network, add, handle, runs, failed } = await single();
  await add(["flaky", "doomed", "last"], { ...ann, attempts: 2 });
  handle((job) => {
    if (runs.length === 1) job.postpone(500);
    else if (job.text() === "doomed" || runs.length === 2) throw new Error(`no luck for ${job.group}`);
  });
  await network.advance(5_000);
  expect(runs).toEqual(["flaky", "flaky", "flaky", "doomed", "doomed", "last"]);
  expect(await failed()).toMatchObject([{ group: "ann", error: "no luck for ann" }]);
});

test("failed jobs that are retried get their old places, behind only the job that is running", async () => {
  const { network, add, handle, runs, client, peer } = await single();
  const ids = await add(["1", "2", "3", "4"], ann);
  handle(() => (runs.length <= 2 ? Promise.reject(new AnswerError("no", "no")) : sleep(peer, 1_000)));
  await network.advance(500);
  for (const id of [ids[1]!, ids[0]!]) await network.until(client.retry(id));
  expect(runs).toEqual(["1", "2", "3"]);
  await network.advance(5_000);
  expect(runs).toEqual(["1", "2", "3", "1", "2", "4"]);
});

test("a retried job takes the turn from one that has not started, and promote overtakes nothing in a group", async () => {
  const { network, add, handle, runs, client } = await single();
  const [first] = await add(["1"], ann);
  handle(() => runs.length === 1 && Promise.reject(new AnswerError("no", "no")));
  await network.advance(500);
  await network.until(client.pause());
  const [, third] = await add(["2", "3"], ann);
  await network.until(client.retry(first!));
  expect(await network.until(client.promote(third!))).toBe(true);
  expect(await network.until(client.get(third!))).toMatchObject({ state: "waiting", group: "ann" });
  await network.until(client.resume());
  await network.advance(500);
  expect(runs).toEqual(["1", "1", "2", "3"]);
});

test("removing a job frees its group, but not before its handler has returned", async () => {
  const { network, add, work, runs, client } = await single();
  const [delayed] = await add(["delayed"], { ...ann, delayMs: 60_000 });
  const [running, blocked] = await add(["running", "blocked", "last"], ann);
  work(2_000);
  for (const id of [delayed, blocked, running]) {
    expect(await network.until(client.remove(id!))).toBe(true);
    await network.advance(300);
    expect(runs).toEqual(["running"]);
  }
  await network.advance(2_000);
  expect(runs).toEqual(["running", "last"]);
});

test("a duplicate keeps its place, and a replacement goes to the end", async () => {
  const { network, add, work, runs } = await single();
  for (const key of ["1", "2", "3", "1"]) await add([key], { ...ann, key });
  await add(["new 2"], { ...ann, key: "2", replace: true });
  work();
  await network.advance(500);
  expect(runs).toEqual(["1", "3", "new 2"]);
});

test("purge deletes all waiting jobs of a long group, and the queue is not drained while some are blocked", async () => {
  const { network, add, work, client } = await single();
  const events: QueueEvent["type"][] = [];
  await add(numbers(1_100), ann);
  expect(await network.until(client.purge("waiting"))).toBe(1_100);
  expect(await network.until(client.status())).toMatchObject({ counts: empty, groups: 0 });
  await add(["1", "2"], ann);
  await network.until(client.listen(({ type }) => events.push(type)));
  work();
  await network.advance(500);
  expect(events).toEqual(["running", "completed", "running", "completed", "drained"]);
});

test("the job of a crashed worker runs again before the rest of its group, also under a new leader", async () => {
  const { network, add, replica, start, runs } = await queueWorld();
  const [leader] = [await replica(), await replica(), await replica()];
  await add(numbers(3), ann);
  const worker = await start();
  worker.work(60_000);
  await network.advance(500);
  (await start()).work(10);
  network.crash(worker.peer);
  network.crash(leader.peer);
  await network.until(() => runs.length === 4);
  expect(runs).toEqual(["0", "0", "1", "2"]);
});

test("after a power failure of the only directory, a job does not run again once the next has started", async () => {
  const { network, add, replica, runs, disk } = await queueWorld();
  const first = await replica({ dataDir: "a", copies: 1 });
  await add(numbers(3), ann);
  first.work(10);
  await network.until(() => runs.length === 2);
  network.crash(first.peer);
  disk("a").losePower();
  (await replica({ dataDir: "a", copies: 1 })).work(10);
  await network.until(() => runs.includes("2"));
  expect(runs).toEqual(["0", "1", "1", "2"]);
});

test("an export lists each group in order across its pages, so an import runs it in order", async () => {
  const source = await transferWorld();
  // The IDs of two producers sort differently from the order of their calls.
  const producers = [source.client, source.leader.queue];
  const padding = " ".repeat(100_000);
  for (const number of numbers(12))
    await source.network.until(producers[Number(number) % 2]!.add(number + padding, ann));
  await source.add(["free"]);
  const items = await source.exported(() => source.add(["too late"], ann));
  const payloads = items.filter(isJob).map(({ record }) => record.payload.trim());
  expect(payloads).toEqual(["free", ...numbers(12)]);
  const target = await transferWorld();
  (await target.start()).work(10);
  await target.imported(items);
  await target.network.until(() => target.runs.length === 13);
  expect(target.runs.map((text) => text.trim()).filter((text) => text !== "free")).toEqual(numbers(12));
});

test("a group needs a name, and can't be a default or belong to a schedule", async () => {
  const { client, start } = await single();
  for (const group of ["", 7, "x".repeat(1_025), "\ud800"])
    await expect(client.add("", { group } as never)).rejects.toThrow("group must be a string of 1 to 1024 bytes");
  await expect(client.schedule("s", "", { everyMs: 1_000, ...ann })).rejects.toMatchObject({ code: "bad-option" });
  await expect(start({ defaults: ann as never })).rejects.toMatchObject({ code: "bad-option" });
});
