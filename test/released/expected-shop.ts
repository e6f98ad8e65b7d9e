/** All that `write-shop.ts` has stored, as today's code must read it. */
import { Queue as BullQueue } from "bullmq";
import { expect, onTestFinished } from "vitest";
import { type Keys, listStores, openKeys } from "../../src/durable/keys/index.ts";
import { type JobListState, listQueues, openQueue } from "../../src/durable/queue/index.ts";
import { openShards } from "../../src/durable/shards/index.ts";
import { json, type Peer } from "../../src/index.ts";
import { createBackendFactory } from "../../src/integrations/bullmq/index.ts";
import { everyByte, longDelayMs, writtenAt } from "./contents.ts";
import { expectOrders, expectReports } from "./expected-queues.ts";
import {
  type Answers,
  counters,
  databases,
  expiringKeys,
  lastingKeys,
  maps,
  rooms,
  shardCount,
  waitingTickets,
} from "./shop-contents.ts";

/** Checks everything. It runs jobs and changes keys, so it can be called only once for a copy of the files. */
export async function expectShop(peer: Peer, answers: Answers): Promise<void> {
  const namesOf = (listed: readonly { readonly name: string }[]) => listed.map(({ name }) => name);
  await expect
    .poll(async () => [namesOf(await listQueues(peer)), namesOf(await listStores(peer))])
    .toEqual([
      ["bull:mail", "bull:orders", "db2/bull:mail", "reports", "tickets"],
      ["limits", "sessions", "shards/rooms"],
    ]);
  await expectReports(await openQueue(peer, "reports"), { isPaused: true });
  await expectTickets(peer, answers);
  await expectOrders(peer);
  // The database that came second is opened first, so only the stored labels can tell which queue is whose.
  for (const db of databases.toReversed()) await expectMail(peer, db);
  const sessions = await openKeys(peer, "sessions");
  await expectSessions(sessions);
  await expectVersions(sessions, answers);
  await expectLocks(sessions, answers);
  await expectCounters(await openKeys(peer, "limits"));
  await expectRooms(peer);
  await expectMaps(peer);
}

/** The day on which something was written that ends after {@link longDelayMs}. */
const dayOfWrite = (endsAt: number): number => new Date(endsAt - longDelayMs).setUTCHours(0, 0, 0, 0);

async function expectTickets(peer: Peer, { tickets: ids }: Answers): Promise<void> {
  const tickets = await openQueue(peer, "tickets");
  const list = (state: JobListState) => Array.fromAsync(tickets.list(state));
  // The job that was running is due again as soon as the leader finds that its worker is gone.
  const counts = { waiting: waitingTickets.length + 2, delayed: 2, running: 0, failed: 1 };
  await expect.poll(() => tickets.counts()).toEqual(counts);
  expect(await tickets.status()).toMatchObject({ isPaused: true, completedJobs: 1, doubtfulJobs: 0 });
  expect(await tickets.settings()).toEqual({
    keepCompleted: { count: 10 },
    keepFailed: { count: 10, ageMs: longDelayMs },
  });
  const [completed, failed, delayed, waiting] = await Promise.all([
    list("completed"),
    list("failed"),
    list("delayed"),
    list("waiting"),
  ]);
  const all = [...completed, ...failed, ...delayed, ...waiting];
  expect(Object.fromEntries(all.map(({ key, id }) => [key, id]))).toEqual(ids);
  expect(completed).toMatchObject([{ key: "completed", attempts: 1, result: { seat: 7 } }]);
  expect(failed).toMatchObject([{ key: "failed", attempts: 1, error: "no seat for Zoë", headers: { tenant: "ü" } }]);
  expect(await tickets.get("in backoff")).toMatchObject({ state: "delayed", attempts: 1, error: "try later" });
  const postponed = (await tickets.get("delayed"))!;
  expect([postponed.payload, dayOfWrite(postponed.dueAt!)]).toEqual([everyByte, writtenAt]);

  const runs: unknown[] = [];
  tickets.work((job) => void runs.push([job.key, job.text(), job.attempt]), { concurrency: 1 });
  await tickets.resume();
  await expect.poll(() => tickets.counts()).toEqual({ ...counts, waiting: 0 });
  const [first, ...others] = waitingTickets.map((key, at) => [key, String(at), 1]);
  expect(runs).toEqual([["last", "last", 1], first, ["running", "running", 2], ...others]);
}

async function expectMail(peer: Peer, db: number): Promise<void> {
  const queue = new BullQueue("mail", { connection: { db } }, createBackendFactory(peer));
  onTestFinished(() => queue.close());
  // The active job has lost its worker, and waits again. The second delayed job is the scheduler's.
  await expect
    .poll(() => queue.getJobCounts("waiting", "prioritized", "delayed", "active", "completed", "failed"))
    .toEqual({ waiting: 2, prioritized: 1, delayed: 2, active: 0, completed: 1, failed: 1 });
  const states = ["completed", "failed", "prioritized", "delayed", "waiting"];
  const ids = [...states, "active"].map((state) => `${state}-job`);
  expect(await Promise.all(ids.map((id) => queue.getJobState(id)))).toEqual([...states, "waiting"]);
  expect(await Promise.all(ids.map((id) => queue.getJob(id)))).toMatchObject([
    { name: "completed", data: { db }, returnvalue: { sent: db } },
    { name: "failed", data: { db }, failedReason: "no such mailbox", stacktrace: ["at the post office"] },
    { name: "prioritized", data: { db }, opts: { priority: 3 } },
    { name: "delayed", data: { db }, delay: longDelayMs },
    { name: "waiting", data: { db }, attemptsStarted: 0 },
    { name: "active", data: { db }, attemptsStarted: 1 },
  ]);
  expect(await queue.getJobSchedulers()).toMatchObject([
    { key: "digest", name: "digest", pattern: "0 6 * * 1", template: { data: { db } } },
  ]);
}

/** Checks the value and the time to live of each key of `sessions`, and that it has no other key. */
export async function expectSessions(sessions: Keys): Promise<void> {
  const entries = await Array.fromAsync(sessions.list());
  const values = new Map([...lastingKeys, ...expiringKeys, ["last", true]]);
  expect(new Map(entries.map(({ key, value }) => [key, value]))).toEqual(values);
  const expiring = entries.flatMap(({ key, ttlMs }) => (ttlMs ? [[key, dayOfWrite(Date.now() + ttlMs)]] : []));
  expect(expiring).toEqual([...expiringKeys.keys()].map((key) => [key, writtenAt]));
  for (const key of ["expired", "deleted", "deleted last"])
    expect(await sessions.get(key)).toMatchObject({ value: undefined, version: 0 });
}

async function expectVersions(sessions: Keys, { versions }: Answers): Promise<void> {
  const entries = await Array.fromAsync(sessions.list());
  expect(Object.fromEntries(entries.map(({ key, version }) => [key, version]))).toEqual(versions);
  const version = await sessions.set("overwritten", "third", { ifVersion: versions.overwritten! });
  expect(version).toBeGreaterThan(Math.max(...Object.values(versions)));
}

/** A new leader begins each lease again, so the locks of the crashed process are held for that long. */
async function expectLocks(sessions: Keys, { tokens }: Answers): Promise<void> {
  await expect(sessions.lock("long lease", { waitMs: 0 })).rejects.toMatchObject({ code: "timeout" });
  await using released = await sessions.lock("released", { waitMs: 0 });
  await using expired = await sessions.lock("default lease");
  expect(Math.min(released.token, expired.token)).toBeGreaterThan(Math.max(...Object.values(tokens)));
}

async function expectCounters(limits: Keys): Promise<void> {
  const entries = await Array.fromAsync(limits.list());
  expect(entries.map(({ key, value, ttlMs }) => [key, value, ttlMs && dayOfWrite(Date.now() + ttlMs)])).toEqual([
    ["largest", Number.MAX_SAFE_INTEGER, undefined],
    ["negative", -5, undefined],
    ["visits", 42, undefined],
    ["window", 2, writtenAt],
  ]);
  const next = counters.map(({ key }) => limits.increment(key, { by: -1 }));
  expect(await Promise.all(next)).toEqual([-1, Number.MAX_SAFE_INTEGER - 1, -6, 41, 1]);
}

async function expectRooms(peer: Peer): Promise<void> {
  const shards = openShards(peer, "rooms", { count: shardCount });
  shards.serve((call) => json({ state: call.state }));
  const states = new Map([...rooms, ["last", true]]);
  for (const key of [...states.keys(), "closed"])
    expect((await shards.request(key)).json(), key).toEqual({ state: states.get(key) });
  expect(await Array.fromAsync((await openKeys(peer, "shards/rooms")).list())).toHaveLength(states.size);
}

async function expectMaps(peer: Peer): Promise<void> {
  const more = new Map([
    ["theme", Buffer.from("light")],
    ["last", Buffer.from("true")],
  ]);
  for (const [name, values] of Object.entries(maps)) {
    const map = peer.latest(name);
    await map.ready();
    const expected = new Map([...values, ...(name === "settings" ? more : [])]);
    // `ready` does not wait for the other directories.
    await expect.poll(() => new Map(map.entries().map(({ key, payload }) => [key, payload]))).toEqual(expected);
  }
  const settings = peer.latest("settings");
  settings.setDefault("language", "fr");
  expect(settings.get("language")!.text()).toBe("de");
}
