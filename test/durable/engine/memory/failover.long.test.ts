import { expect, test } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { seededRuns } from "../../../support/seeded.ts";
import { empty, numbers, queueWorld } from "../../queue/support/world.ts";

seededRuns("a rollout without disks runs each job once, also if pods drain together", 6, async (randomSeed) => {
  const { network, client, replica, add, runs, counts, events } = await queueWorld({ randomSeed });
  const pod = async () => {
    const one = await replica();
    one.work(randomSeed % 2 === 0 ? 700 : 90);
    return one.peer;
  };
  const old = [await pod(), await pod(), await pod()];
  const payloads = numbers(200);
  await add(payloads, { attempts: 1 });
  while (old.length > 0) {
    const waits: Promise<unknown>[] = old.splice(0, 1 + (randomSeed % 3)).map((peer) => peer.drain());
    for (let left = waits.length; left > 0; left--) {
      payloads.push(String(payloads.length));
      waits.push(client.add(payloads.at(-1)!));
      await pod();
    }
    await network.until(Promise.all(waits));
  }
  await network.advance(30_000);
  expect([runs.sort(), await counts(), events]).toEqual([payloads.sort(), empty, []]);
});

seededRuns("killing each leader in turn loses no job, and repeats none", 3, async (randomSeed) => {
  const { network, client, start, replica, runs } = await queueWorld({ randomSeed });
  const replicas = [await replica(), await replica()];
  (await start()).work(400);
  for (let round = 0; round < 5; round++) {
    const adds = numbers(20).map((one) => client.add(`${round}/${one}`));
    await network.advance(3 * round);
    network.crash(replicas.shift()!.peer);
    replicas.push(await replica());
    await network.until(Promise.all([...adds, client.resume()]));
  }
  await network.advance(20_000);
  expect([runs.length, new Set(runs).size]).toEqual([100, 100]);
});

test("a standby replaces a frozen follower, which catches up when it resumes", async () => {
  const { network, replica, add } = await queueWorld();
  const all = [await replica(), await replica(), await replica(), await replica()];
  const stored = (some: typeof all) => network.advance(20_000).then(() => some.map(({ local }) => local().storedJobs));
  await add(["a"]);
  expect(await stored(all)).toEqual([1, 1, 1, 0]);
  network.freeze(all[1]!.peer);
  await add(["b"], { waitMs: 200 });
  expect(await stored(all.toSpliced(1, 1))).toEqual([2, 2, 2]);
  network.thaw(all[1]!.peer);
  expect(await stored(all.slice(0, 3))).toEqual([2, 2, 2]);
});

test("an idle leader that was frozen learns what its successor has accepted", async () => {
  const { network, replica, add } = await queueWorld();
  const [first] = [await replica(), await replica(), await replica()];
  network.freeze(first.peer);
  await network.advance(10_000);
  await add(["a"]);
  network.thaw(first.peer);
  await network.advance(20_000);
  expect(first.local()).toMatchObject({ role: "follower", storedJobs: 1 });
});

test.each([
  ["two replicas in memory", {}, 2],
  ["one replica with a data directory", { copies: 1, dataDir: "mail" }, 1],
])("with %s, a job that crashes every worker fails alone", async (_, options, count) => {
  const { network, replica, add, runs, failed, counts } = await queueWorld();
  const pods = [];
  while (pods.length < count) pods.push(await replica(options));
  await add([...numbers(3), "poison"], { attempts: 4, backoff: { initialMs: 1 } });
  for (const pod of pods) pod.work(200);
  for (let crashes = 1; crashes <= 4; crashes++) {
    await network.until(() => runs.filter((one) => one === "poison").length === crashes);
    (await replica(options)).work(200);
  }
  await network.advance(10_000);
  expect((await failed()).map((job) => [job.text(), job.attempts])).toEqual([["poison", 4]]);
  expect(await counts()).toEqual({ ...empty, failed: 1 });
});

test("a long job at the only replica that stays delays a drain by half of its timeout, and does not fail it", async () => {
  const { network, replica, add } = await queueWorld();
  const { peer } = await replica();
  (await replica()).work(60_000);
  await add(["long"]);
  await network.advance(100);
  const began = network.now;
  await network.until(peer.drain({ timeoutMs: 4_000 }));
  expect(network.now - began).toBeGreaterThanOrEqual(2_000);
  expect(network.now - began).toBeLessThan(2_500);
});

test("a follower that starts to work gets no job while the leader runs one", async () => {
  const { network, replica, add } = await queueWorld();
  const pods = [await replica(), await replica()];
  pods[0]!.work(5_000);
  await add(["first"]);
  pods[1]!.work(5_000);
  await network.advance(500);
  await add(numbers(2));
  await network.advance(500);
  expect(pods.map((pod) => pod.local().runningJobs)).toEqual([3, 0]);
});

test("a leader without a file runs jobs if a follower has no worker", async () => {
  const { network, replica, add, runs } = await queueWorld();
  (await replica()).work();
  await replica();
  await add(["a"]);
  await network.advance(100);
  expect(runs).toEqual(["a"]);
});

test.each([-3_600_000, 3_600_000])(
  "a clock that is off by %i ms neither takes the lead nor changes a delay",
  async (skewMs) => {
    const { network, replica, add, runs } = await queueWorld();
    const first = await replica({ copies: 1 });
    await add(["a"], { delayMs: 10_000 });
    const addedAt = network.now;
    const second = await replica({ copies: 1 }, skewMs);
    expect(second.local().role).toBe("follower");
    second.work();
    network.crash(first.peer);
    await network.until(() => runs.length > 0);
    expect(Math.abs(network.now - addedAt - 10_000)).toBeLessThanOrEqual(10);
  },
);

test("if all replicas drain, one reports the jobs that they could not save", async () => {
  const { network, replica, add, events } = await queueWorld();
  const all = [await replica(), await replica()];
  const ids = await add(["a", "b"]);
  const errors = await network.until(Promise.all(all.map(({ peer }) => peer.drain().catch((error) => error))));
  expect(errors.filter(Boolean)).toMatchObject([{ code: "storage", message: expect.stringMatching(/^2 jobs/) }]);
  expect(events[0]!.lost).toEqual({ map: "mail", keys: ids });
});

test("closing a queue hands its jobs over, and the peer can open the queue again", async () => {
  const { network, replica, add, runs } = await queueWorld();
  const [first, second] = [await replica({ copies: 1 }), await replica({ copies: 1 })];
  first.work(500, 1);
  await add(numbers(3));
  await network.until(first.queue.close());
  await expect(first.queue.add("")).rejects.toMatchObject({ code: "closed" });
  const again = await openQueue(first.peer, "mail", { store: true, copies: 1 });
  await network.until(second.peer.drain());
  again.work((job) => runs.push(job.text()));
  await network.advance(1_000);
  expect(runs).toEqual(numbers(3));
});

test("an add takes one round trip from the leader, and two from a follower", async () => {
  const { network, replica } = await queueWorld({ latencyMs: [10, 10] });
  const tookMs = [];
  for (const { queue } of [await replica(), await replica(), await replica()]) {
    await network.advance(1_000);
    const before = network.now;
    await network.until(queue.add("a"));
    tookMs.push(network.now - before);
  }
  expect(tookMs).toEqual([20, 40, 40]);
});
