/** How long the last attempt of a retained job took. */
import { expect, test } from "vitest";
import { numbers, queueWorld, sleep } from "../support/world.ts";

/** Within 50 ms, because messages between the leader and the worker take time too. */
const about = (ms: number) => expect.closeTo(ms, -2);

/** A job's payload is the time that its first attempt takes. It fails if its key begins with `bad`. */
async function scene(replicas = 1, options = {}) {
  const world = await queueWorld();
  const { network, client } = world;
  const leader = await world.replica({ copies: Math.min(2, replicas), ...options });
  for (let count = 1; count < replicas; count++) await world.replica();
  await network.until(client.configure({ keepCompleted: {} }));
  const worker = await world.start({}, 3_600_000);
  worker.queue.work(async (job) => {
    await sleep(worker.peer, job.attempt * Number(job.text()));
    if (job.key?.startsWith("bad")) throw new Error("refused");
  });
  await network.advance(1_000);
  return { ...world, leader, worker, get: (key: string) => network.until(client.get(key)) };
}

test("completed and failed jobs have the duration of their last attempt, whatever the worker's clock says", async () => {
  const { network, add, get } = await scene();
  for (const key of ["good", "bad"]) await add(["700"], { key, attempts: 2 });
  expect(await get("good")).toMatchObject({ state: "running", durationMs: undefined });
  await network.advance(10_000);
  expect(await get("good")).toMatchObject({ state: "completed", durationMs: about(700) });
  expect(await get("bad")).toMatchObject({ state: "failed", durationMs: about(1_400) });
});

test("a new leader keeps the durations, and times an attempt that its predecessor has started", async () => {
  const { network, leader, add, get } = await scene(3);
  await add(["700"], { key: "before" });
  await add(["20000"], { key: "across" });
  await network.advance(2_000);
  network.crash(leader.peer);
  await network.advance(30_000);
  expect([(await get("before")).durationMs, (await get("across")).durationMs]).toEqual([about(700), about(20_000)]);
});

test("an attempt whose worker has crashed has no duration", async () => {
  const { network, worker, add, get } = await scene();
  await add(["5000"], { key: "lost", attempts: 1 });
  await network.advance(1_000);
  network.crash(worker.peer);
  await network.advance(20_000);
  expect(await get("lost")).toMatchObject({ state: "failed", durationMs: undefined });
});

test("a retried job frees the space of its duration, and keeps a changed priority", async () => {
  const { network, client, add, get } = await scene();
  for (const key of ["bad1", "bad2"]) await add(["700"], { key, attempts: 1 });
  await network.until(client.update("bad2", { priority: 7 }));
  await network.advance(5_000);
  await network.until(client.pause());
  const bytes = async () => (await network.until(client.status())).bytes;
  const freed = [];
  for (const key of ["bad1", "bad2"]) {
    const before = await bytes();
    await network.until(client.retry(key));
    freed.push(before - (await bytes()));
  }
  // The errors alone have fewer bytes than a duration.
  expect(Math.min(...freed)).toBeGreaterThan(100);
  expect(await get("bad2")).toMatchObject({ state: "waiting", priority: 7, durationMs: undefined });
});

test("durations do not displace the history of a small queue", async () => {
  const { network, client, add, get } = await scene(1, { maxBytes: 4_000 });
  for (const key of numbers(100)) await add(["1"], { key });
  await network.advance(1_000);
  expect(await network.until(client.count("completed"))).toBe(100);
  expect([(await get("1")).durationMs, (await get("99")).durationMs]).toEqual([about(1), undefined]);
});
