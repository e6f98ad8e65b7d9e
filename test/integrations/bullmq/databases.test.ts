/** One queue name in two of Redis's databases is two queues, and on two servers it is refused. */
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
import { Cluster, Redis } from "ioredis";
import { createClient } from "redis";
import { describe, expect, onTestFinished, test } from "vitest";
import { listQueues, openQueue } from "../../../src/durable/queue/index.ts";
import { createBackendFactory, moveQueue } from "../../../src/integrations/bullmq/index.ts";
import { redisAddressOf } from "../../../src/integrations/bullmq/redis-address.ts";
import { createTestBackendFactory } from "../../../src/integrations/bullmq/test/index.ts";
import { virtualWorld } from "./virtual-world.ts";
import { alone, bullOn } from "./world.ts";

/** A store, and a function that starts a process of one database. */
async function tenants() {
  const world = await virtualWorld();
  const store = await world.start(alone);
  // A factory in memory stores the queues that its own process opens.
  for (const prefix of ["bull", "db0/bull", "db1/bull", "db2/bull"])
    await world.until(store.queue("mail", { prefix, skipMetasUpdate: true }).waitUntilReady());
  async function tenant(db: number, more = {}) {
    const { peer } = await world.start();
    const [options, factory] = [{ connection: { db }, ...more }, createBackendFactory(peer)];
    const queue = new Queue("mail", { ...options, skipMetasUpdate: true }, factory);
    const worker = new Worker("mail", null, options, factory);
    const next = () => worker.getNextJob("token", { block: false });
    const names = async () => (await world.until(queue.getJobs())).map(({ name }) => name);
    return { peer, queue, worker, next, names };
  }
  /** Adds a job without a database, as release 1.2 did. */
  const addOld = async () => world.until((await openQueue(store.peer, "bull:mail", { store: false })).add('"old"'));
  return { ...world, store, tenant, addOld };
}

test.each([
  [0, 1],
  [1, 0],
  [1, 2],
])("the databases %i and %i have their own jobs, also if their processes begin at once", async (one, other) => {
  const { until, tenant } = await tenants();
  const all = [await tenant(one), await tenant(other), await tenant(one), await tenant(other)];
  await until(Promise.all(all.map(({ queue }, index) => queue.add(`of ${index % 2}`, {}))));
  expect([await (await tenant(other)).names(), await (await tenant(one)).names()]).toEqual([
    ["of 1", "of 1"],
    ["of 0", "of 0"],
  ]);
  for (const [index, { next }] of all.entries()) expect((await until(next())).name).toBe(`of ${index % 2}`);
  expect(await until(all[0]!.next())).toBeUndefined();
  expect(await until(all[1]!.queue.getWorkersCount())).toBe(3);
});

test("the first database has the plain name, and the next one's queue is named after it", async () => {
  const { until, tenant, store } = await tenants();
  await until((await tenant(1)).queue.add("first", {}));
  const { queue } = await tenant(2);
  await until(queue.addBulk([1, 2].map((data) => ({ name: "second", data }))));
  const waiting = async (name) => (await until((await openQueue(store.peer, name, { store: false })).counts())).waiting;
  expect([await waiting("bull:mail"), await waiting("db1/bull:mail"), await waiting("db2/bull:mail")]).toEqual([
    1, 0, 2,
  ]);
  expect([queue.qualifiedName, await until((await tenant(1)).queue.getMeta())]).toEqual([
    "bull:mail",
    { paused: false },
  ]);
});

test("an obliteration neither touches the other database nor lets a new one take over the queue", async () => {
  const { until, tenant } = await tenants();
  const [one, two] = [await tenant(1), await tenant(2)];
  await until(one.queue.add("one", {}));
  await until(two.queue.add("two", {}));
  await until(one.queue.obliterate());
  await until((await tenant(0)).queue.add("zero", {}));
  await until(one.queue.add("one again", {}));
  expect([await (await tenant(2)).names(), await (await tenant(1)).names()]).toEqual([["two"], ["one again"]]);
});

test("calls keep their order while the queue is found, and a drain waits for them", async () => {
  const { until, tenant } = await tenants();
  await until((await tenant(1)).queue.add("first", {}));
  const { peer, queue } = await tenant(2);
  await until(queue.waitUntilReady());
  const adds = ["a", "b", "c"].map((name) => queue.add(name, {}));
  await new Promise(setImmediate);
  await until(Promise.all([peer.drain(), ...adds]));
  expect(await (await tenant(2)).names()).toEqual(["c", "b", "a"]);
});

test("the first read of a new queue sees an add that was not awaited", async () => {
  const { until, start } = await virtualWorld();
  const queue = (await start(alone)).queue();
  const adding = queue.add("first", {}, { jobId: "one" });
  const [job, count] = await until(Promise.all([queue.getJob("one"), queue.getWaitingCount(), adding]));
  expect([job?.name, count]).toEqual(["first", 1]);
});

test("a new queue with too few replicas for a change can be read while an add waits", async () => {
  const { start, network } = await virtualWorld();
  const queue = (await start({ store: true, copies: 2 })).queue();
  const adding = queue.add("first", {}).catch((error) => error.code);
  expect(await network.until(queue.getWaitingCount(), { limitMs: 20_000 })).toBe(0);
  expect(await network.until(adding, { limitMs: 60_000 })).toBe("timeout");
});

test("a listener that has only just been made hears of the first add", async () => {
  const { until, start, network } = await virtualWorld();
  const store = await start(alone);
  const seen: string[] = [];
  store.events().on("added", ({ name }) => seen.push(name));
  await until(store.queue().add("first", {}));
  await network.advance(1_000);
  expect(seen).toEqual(["first"]);
});

test("a listener is ready on the first of several replicas, and hears of the jobs once the next has started", async () => {
  const { until, start, network } = await virtualWorld();
  const first = await start({ store: true, copies: 2 });
  const seen: string[] = [];
  const events = first.events().on("added", ({ name }) => seen.push(name));
  await network.until(events.waitUntilReady(), { limitMs: 20_000 });
  await until((await start({ store: true, copies: 2 })).queue().add("first", {}));
  await network.advance(1_000);
  expect(seen).toEqual(["first"]);
});

test("a listener that waits for its database's queue gets none of the events of the first database", async () => {
  const { until, start, network } = await virtualWorld();
  const options = { store: true, copies: 2 };
  const [first, second] = [await start(options), await start(options)];
  await until(Promise.all([first, second].map((one) => one.events().waitUntilReady())));
  await until(first.queue().add("of 0", {}));
  network.crash(second.peer);
  await network.advance(10_000);
  const [seen, connection] = [[] as string[], { db: 2 }];
  const events = new QueueEvents("mail", { connection, lastEventId: "0" }, createBackendFactory(first.peer, options));
  events.on("added", ({ name }) => seen.push(name));
  await network.advance(5_000);
  const queue = (await start(options)).queue("mail", { connection });
  await until(queue.count());
  await network.advance(5_000);
  await until(queue.add("of 2", {}));
  await network.advance(1_000);
  expect(seen).toEqual(["of 2"]);
});

test("without a replica, the first call times out under its own name, and a worker closes at once", async () => {
  const { until, start, network } = await virtualWorld();
  const client = await start();
  await expect(until(client.queue().add("job", {}))).rejects.toThrow(
    /^add on the queue "bull:mail" timed out after 30000/,
  );
  const { worker } = client.worker();
  const fetching = worker.getNextJob("token", { block: false });
  await network.advance(1_000);
  await network.until(Promise.all([fetching, worker.close(), client.peer.drain()]), { limitMs: 10_000 });
});

describe("a queue with jobs that were stored without a database", () => {
  test.each([0, 2])("belongs to the first one that uses it, such as %i", async (db) => {
    const { until, tenant, addOld } = await tenants();
    await addOld();
    // A read decides nothing.
    expect(await until((await tenant(1)).queue.count())).toBe(1);
    expect((await until((await tenant(db)).next())).data).toBe("old");
  });

  test("refuses a second database until they are done, or it has its own prefix", async () => {
    const { until, tenant, addOld } = await tenants();
    await addOld();
    const [one, two] = [await tenant(1), await tenant(2)];
    const job = await until(one.next());
    const message = expect.stringMatching(/opened with db 2, but belongs to db 1.*use db 1 everywhere.*own prefix/);
    for (const call of [() => two.queue.add("two", {}), () => two.queue.count(), () => two.queue.drain(), two.next])
      await expect(until(call())).rejects.toMatchObject({ code: "bad-option", message });
    await until((await tenant(2, { prefix: "db1/bull" })).queue.add("elsewhere", {}));
    await until(job.moveToCompleted(1, "token", false));
    await until(two.queue.add("two", {}));
    expect([await until(one.next()), await two.names()]).toEqual([undefined, ["two"]]);
  });
});

test("in the test backend, workers, events, flows and moves keep to their database", async () => {
  const factory = createTestBackendFactory();
  const [one, two] = [bullOn(factory, { db: 1 }), bullOn(factory, { url: "redis://localhost/2" })];
  const [queue, other, events] = [one.queue(), two.queue(), two.events()];
  const seen: string[] = [];
  events.on("added", ({ name }) => seen.push(name));
  await events.waitUntilReady();
  const left = await queue.add("one", {});
  two.worker(async ({ name }) => `${name} in 2`);
  expect(await (await other.add("two", {})).waitUntilFinished(events)).toBe("two in 2");
  expect([seen, await left.getState()]).toEqual([["two"], "waiting"]);
  const flows = new FlowProducer({ connection: { db: 2 } }, factory);
  onTestFinished(() => flows.close());
  expect(await flows.getFlow({ id: left.id!, queueName: "mail" })).toBeUndefined();
  expect(await moveQueue(queue, other)).toMatchObject({ isComplete: true, moved: { jobs: 1 } });
  await expect.poll(async () => (await other.getJob(left.id!))?.returnvalue).toBe("one in 2");
  expect([...one.errors, ...two.errors]).toEqual([]);
});

test("a queue on a second server is refused, also through another factory of the peer, and after a close", async () => {
  const { until, start } = await virtualWorld();
  const store = await start(alone);
  const on = (host: string, more = {}) => ({ connection: { host, password: "secret", ...more } });
  await until(store.queue("mail", on("localhost")).close());
  const factory = createBackendFactory(store.peer);
  const refusal = /"bull:mail" is opened with two Redis servers, localhost:6379 and other:6379.*own prefix/;
  expect(() => new Queue("mail", on("other"), factory)).toThrow(refusal);
  expect(() => new Worker("mail", null, on("other"), factory)).toThrow(refusal);
  expect(() => new QueueEvents("mail", on("other"), factory)).toThrow(refusal);
  for (const options of [on("127.0.0.1"), { connection: {} }, on("other", { db: 1 }), { ...on("other"), prefix: "b" }])
    store.queue("mail", options);
  store.queue("letters", on("other"));
  expect((await until(listQueues(store.peer))).map(({ name }) => name)).toContain("bull:mail");
});

test.each([
  [undefined, 0, []],
  [{ db: "3", enableOfflineQueue: false }, 3, []],
  [{ port: "6379" }, 0, ["localhost:6379"]],
  [{ host: "::1", db: 0 }, 0, ["localhost:6379"]],
  [{ host: "127.0.1.1" }, 0, ["localhost:6379"]],
  [{ host: "0:0:0:0:0:0:0:1" }, 0, ["localhost:6379"]],
  [{ host: "::ffff:127.0.0.1" }, 0, ["localhost:6379"]],
  [{ host: "redis.localhost" }, 0, ["localhost:6379"]],
  [{ host: "0.0.0.0" }, 0, ["localhost:6379"]],
  [{ host: "localhost.example" }, 0, ["localhost.example:6379"]],
  ["redis://ann:secret@[::1]:6379/4", 4, ["localhost:6379"]],
  [{ url: "rediss://Cache.Example./5", db: 1, port: 7 }, 5, ["cache.example:7"]],
  [{ url: "cache:7?db=6" }, 6, ["cache:7"]],
  [{ url: "redis://cache", db: 1 }, 1, ["cache:6379"]],
  [{ url: "/run/redis.sock?db=2" }, 2, ["/run/redis.sock"]],
  [{ path: "/run/redis.sock" }, 0, ["/run/redis.sock"]],
  [{ url: "not a URL" }, 0, []],
  [{ host: "postgres", database: "shop" }, 0, ["postgres:6379"]],
  [{ name: "main", sentinels: [{ host: "a", port: 1 }], db: 1 }, 1, ["main at a:1"]],
])("the connection %j has the database %i and the servers %j", (connection, db, servers) => {
  expect(redisAddressOf(connection)).toEqual({ db, servers });
});

test("the database and the servers are read from clients of ioredis and node-redis", () => {
  const clients = [
    new Redis("redis://127.0.0.1:1/1", { lazyConnect: true }),
    new Redis({ port: 1, db: 2, lazyConnect: true }),
    createClient({ url: "redis://127.0.0.1:1/3" }),
    createClient({ socket: { port: 1 }, database: 4 }),
    new Cluster([{ host: "127.0.0.1", port: 1 }], { lazyConnect: true }),
  ];
  expect(clients.map(redisAddressOf)).toEqual([1, 2, 3, 4, 0].map((db) => ({ db, servers: ["localhost:1"] })));
});
