/** What shutdowns and crashes of workers do to their jobs. */
import { expect, test, vi } from "vitest";
import type { Queue } from "../../../../src/durable/queue/index.ts";
import { AnswerError, type Peer } from "../../../../src/index.ts";
import { empty, hooksOf, numbers, queueWorld, sleep } from "../support/world.ts";

type Process = { peer: Peer; queue: Queue };

const once = { attempts: 1, maxCrashes: 1, backoff: { initialMs: 3_600_000 } };
const shutdowns = {
  "a drain": ({ peer }: Process) => peer.drain({ timeoutMs: 4_000 }),
  "closing a draining peer": ({ peer }: Process) => Promise.all([peer.drain(), peer.close()]),
  "closing the queue": ({ queue }: Process) => queue.close({ waitMs: 4_000 }),
};

/** Runs jobs until their signals fire, and then returns as if they had succeeded. @returns their attempt numbers */
function workForever({ queue }: Process, concurrency = 10): number[] {
  const attempts: number[] = [];
  queue.work(
    ({ attempt, signal }) => {
      attempts.push(attempt);
      return new Promise((resolve) => signal.addEventListener("abort", resolve));
    },
    { concurrency },
  );
  return attempts;
}

test.each(Object.entries(shutdowns))("jobs that %s interrupts count no attempt, backoff or crash", async (_, stop) => {
  const { network, replica, start, add, events } = await queueWorld();
  await replica({ copies: 1 });
  await add(numbers(10), once);
  for (let deploy = 0; deploy < 4; deploy++) {
    const worker = await start();
    const attempts = workForever(worker);
    await network.advance(500);
    expect(attempts).toEqual(Array(10).fill(1));
    await network.until(stop(worker).catch(() => {}));
  }
  expect(events).toEqual([]);
});

test.each(Object.entries(shutdowns))(
  "jobs that %s interrupts in a lone replica are waiting after its restart",
  async (_, stop) => {
    const { network, replica, add, counts } = await queueWorld();
    const first = await replica({ copies: 1, dataDir: "mail" });
    workForever(first);
    await add(numbers(3), once);
    await network.until(stop(first).catch(() => {}));
    await replica({ copies: 1, dataDir: "mail" });
    expect(await counts()).toEqual({ ...empty, waiting: 3 });
  },
);

test("a worker that leaves without reporting its jobs does not count as crashed", async () => {
  const { network, replica, start, add, counts } = await queueWorld();
  await replica({ copies: 1 });
  const worker = await start();
  workForever(worker);
  await add(["a"], once);
  await network.advance(500);
  vi.spyOn(hooksOf(worker.peer), "ask").mockResolvedValue(undefined);
  await network.until(worker.peer.close());
  await network.advance(500);
  expect(await counts()).toEqual({ ...empty, waiting: 1 });
});

test.each([
  [{}, 5],
  [{ maxCrashes: 2 }, 2],
  [{ maxCrashes: 7 }, 7],
  [{ attempts: 3 }, 3],
])("with %o, a job fails after it has crashed %i workers", async (options, crashes) => {
  const { network, replica, start, add, runs, failed } = await queueWorld();
  await replica({ copies: 1 });
  await add(["poison"], { backoff: { initialMs: 0 }, ...options });
  for (let worker = 0; worker <= crashes; worker++) {
    (await start()).work();
    await network.advance(10_000);
  }
  expect(runs).toHaveLength(crashes);
  expect(await failed()).toMatchObject([{ attempts: crashes, error: expect.stringContaining("crashed") }]);
});

test.each([
  ["a separate worker", 2, undefined],
  ["a lone replica", 0, { copies: 1, dataDir: "mail" }],
  ["one of several replicas", 1, { dataDir: "mail" }],
])("a job fails if it always makes %s close its peer", async (_, others, options) => {
  const { network, replica, start, add, failed } = await queueWorld();
  const restart = () => (options === undefined ? start() : replica(options));
  let process = await restart();
  for (let other = 0; other < others; other++) await replica({ dataDir: `other-${other}` });
  await add(["poison"], { maxCrashes: 3, backoff: { initialMs: 0 } });
  const attempts: number[] = [];
  for (let round = 0; round < 5; round++) {
    const started = workForever(process);
    await network.advance(5_000);
    await network.until(process.peer.close());
    attempts.push(...started);
    process = await restart();
  }
  expect(attempts).toEqual([1, 2, 3]);
  expect(await failed()).toMatchObject([{ attempts: 3, error: expect.stringContaining("closed without a drain") }]);
});

test("a crash still counts if the next replica drains before it has given up on the worker", async () => {
  const { network, replica, add, failed } = await queueWorld();
  const restart = () => replica({ copies: 1, dataDir: "mail" });
  const crashing = await restart();
  await add(["poison"], once);
  crashing.work();
  await network.advance(10_000);
  await network.until((await restart()).peer.drain({ timeoutMs: 2_000 }));
  await restart();
  await network.advance(5_000);
  expect(await failed()).toMatchObject([{ attempts: 1 }]);
});

async function twoReplicasAndWorker() {
  const world = await queueWorld();
  const startAll = async () => {
    const [a, b] = [await world.replica({ dataDir: "a" }), await world.replica({ dataDir: "b" })];
    return { a, b, worker: await world.start() };
  };
  return { ...world, startAll };
}

const orders = ["a b worker", "b a worker", "a worker b", "b worker a", "worker a b", "worker b a"];

test.each(orders)("stopping in the order %s, 3 s apart, repeats no job of a backlog", async (order) => {
  const { network, startAll, add, runs, events, counts } = await twoReplicasAndWorker();
  const processes = await startAll();
  await add(numbers(12));
  processes.worker.work(8_000);
  await network.advance(500);
  const drains = [];
  for (const name of order.split(" ")) {
    drains.push(processes[name as keyof typeof processes].peer.drain());
    await network.advance(3_000);
  }
  await network.until(Promise.all(drains));
  (await startAll()).worker.work();
  await network.advance(10_000);
  expect([runs.sort(), events, await counts()]).toEqual([numbers(12).sort(), [], empty]);
});

test("a worker whose jobs finish after the last replica has gone reports their results as unsaved", async () => {
  const { network, startAll, add, events } = await twoReplicasAndWorker();
  const { a, b, worker } = await startAll();
  worker.queue.work((job) => sleep(worker.peer, Number(job.text())), { concurrency: 2 });
  const [, slow] = await add(["1000", "20000"]);
  await network.advance(500);
  await network.until(Promise.all([a.peer.drain(), b.peer.drain()]));
  await expect(network.until(worker.peer.drain())).rejects.toMatchObject({ code: "storage" });
  expect(events).toMatchObject([
    { code: "majority-lost" },
    { message: expect.stringContaining(slow!), unsaved: { queue: "mail", jobIds: [slow] } },
  ]);
});

test("a job that is interrupted after the last replica has gone counts no attempt after the restart", async () => {
  const { network, startAll, add } = await twoReplicasAndWorker();
  const before = await startAll();
  workForever(before.worker);
  await add(["a"], once);
  await network.advance(500);
  await network.until(Promise.all([before.a.peer.drain(), before.b.peer.drain()]));
  await network.until(before.worker.peer.close());
  // By then, no peer remembers that the worker has left.
  await network.until(network.peers[0]!.close());
  const attempts = workForever((await startAll()).worker);
  await network.advance(10_000);
  expect(attempts).toEqual([1]);
});

test("an attempt that fails while no replica runs still counts", async () => {
  const { network, startAll, replica, add, failed } = await twoReplicasAndWorker();
  const { a, b, worker } = await startAll();
  let attempts = 0;
  worker.queue.work(async () => {
    attempts++;
    await sleep(worker.peer, 20_000);
    throw new AnswerError("invalid");
  });
  await add(["a"]);
  await network.advance(500);
  await network.until(Promise.all([a.peer.drain(), b.peer.drain()]));
  await network.advance(20_000);
  for (const dataDir of ["a", "b"]) await replica({ dataDir });
  await network.advance(5_000);
  expect([attempts, await failed()]).toMatchObject([1, [{ attempts: 1 }]]);
});

test.each([
  ["one by one", 1, true],
  ["one by one", 1, false],
  ["all at once", 3, true],
])("two deploys that replace replicas %s (%i, files: %s) keep long jobs running", async (_, together, hasFiles) => {
  const { network, replica, add, counts, events } = await queueWorld();
  const attempts: number[][] = [];
  async function startPod(index: number) {
    const pod = await replica(hasFiles ? { dataDir: `pod-${index}` } : {});
    attempts.push(workForever(pod));
    return pod;
  }
  const pods = [await startPod(0), await startPod(1), await startPod(2)];
  await add(numbers(10), once);
  for (let first = 0; first < 6; first += together) {
    await network.advance(5_000);
    expect(await counts()).toEqual({ ...empty, running: 10 });
    const indexes = numbers(together).map((offset) => (first + Number(offset)) % 3);
    await network.until(Promise.allSettled(indexes.map((index) => pods[index]!.peer.drain())));
    for (const index of indexes) pods[index] = await startPod(index);
  }
  await network.advance(5_000);
  expect([await counts(), new Set(attempts.flat()), events]).toEqual([{ ...empty, running: 10 }, new Set([1]), []]);
});
