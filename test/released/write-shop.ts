/** Lets a release write the data directories of the shop in `shop-contents.ts`. `write-files.ts` calls this. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue as BullQueue, Worker } from "bullmq";
import type { Peer } from "../../src/index.ts";
import { everyByte, longDelayMs, secret } from "./contents.ts";
import { exportWith } from "./export-with.ts";
import {
  type Answers,
  counters,
  databases,
  expiringKeys,
  lastingKeys,
  maps,
  rooms,
  shardCount,
  shortTtlMs,
  waitingTickets,
} from "./shop-contents.ts";
import { copyRunningDirectory } from "./write-data-directory.ts";
import { fillOrders, fillReports } from "./write-extended-queues.ts";

/** All entry points of a release that store something. */
type Library = typeof import("../../src/index.ts") &
  typeof import("../../src/durable/queue/index.ts") &
  typeof import("../../src/durable/keys/index.ts") &
  typeof import("../../src/durable/shards/index.ts") &
  typeof import("../../src/integrations/bullmq/index.ts");

/**
 * Writes one data directory for each name, as crashes would leave them. The shop restarts halfway, so that its files
 * have a snapshot and changes after it. Of three directories, the last stops early and lacks the writes of
 * {@link writeLast}, which the other two have confirmed. A lone directory has its generated secret.
 */
export async function writeShop(checkout: string, target: string, names: readonly string[]): Promise<void> {
  const entries = ["", "queue", "keys", "shards", "bullmq"];
  const modules = await Promise.all(entries.map((entry) => import(resolve(checkout, "lib", entry, "index.js"))));
  const library: Library = Object.assign({}, ...modules);
  const folder = mkdtempSync(join(tmpdir(), "hearsay-released-"));
  const answers: Answers = { tickets: {}, versions: {}, tokens: {} };
  const options = { network: "shop", listen: { host: "127.0.0.1" } };
  async function start(): Promise<Peer[]> {
    const peers: Peer[] = [];
    for (const name of names) {
      const access = names.length > 1 && { secret, peers: peers.map(({ address }) => address) };
      peers.push(await library.createPeer({ ...options, ...access, dataDir: join(folder, name) }));
    }
    return peers;
  }
  const copy = (name: string): void => copyRunningDirectory(join(folder, name), join(target, name));

  const before = await start();
  await fillReports(checkout, before[0]!, {});
  await fillOrders(checkout, before[0]!, {});
  await writeFirstHalf(library, before[0]!, answers);
  await replicated(library, before);
  await Promise.all(before.map((peer) => peer.close()));

  const peers = await start();
  const peer = peers[0]!;
  await writeSecondHalf(library, peer, answers);
  const workers = await Promise.all(databases.map((db) => fillMail(library, peer, db)));
  await replicated(library, peers);
  if (names.length > 1) {
    copy(names.at(-1)!);
    await peers.pop()!.close();
  }
  await writeLast(library, peer, answers);
  for (const name of names.slice(0, peers.length)) copy(name);

  mkdirSync(target, { recursive: true });
  writeFileSync(join(target, "answers.json"), `${JSON.stringify(answers, null, 2)}\n`);
  if (names.length === 1)
    await exportWith(checkout, ["keys", "export", "sessions"], join(folder, names[0]!), join(target, "sessions.jsonl"));
  await Promise.all(workers.map((worker) => worker.close(true)));
  await Promise.all(peers.map((one) => one.close()));
  rmSync(folder, { recursive: true });
}

/** Waits until each of three directories has all queues and stores, and votes in them. */
async function replicated({ localQueues, localStores }: Library, peers: readonly Peer[]): Promise<void> {
  if (peers.length === 1) return;
  for (;;) {
    const all = peers.flatMap((peer) => [...localQueues(peer), ...localStores(peer)]);
    const safe = all.filter(
      ({ role, status }) =>
        role === "leader" &&
        status?.voting?.failuresTolerated === 1 &&
        status.replicas.filter(({ isSynced }) => isSynced).length === 3,
    );
    if (all.every(({ name }) => safe.some((one) => one.name === name))) return;
    await sleep(50);
  }
}

/** Writes what ends up in snapshots, including what the second half replaces or deletes. */
async function writeFirstHalf(library: Library, peer: Peer, answers: Answers): Promise<void> {
  const tickets = await library.openQueue(peer, "tickets");
  await tickets.configure({ keepCompleted: { count: 10 }, keepFailed: { count: 10, ageMs: longDelayMs } });
  const stop = tickets.work((job) => {
    if (job.key === "failed") throw new library.AnswerError("sold-out", "no seat for Zoë", { seats: 0 });
    if (job.key === "in backoff") throw new Error("try later");
    return { seat: 7 };
  });
  const forever = { initialMs: longDelayMs, maxMs: longDelayMs };
  const tried = {
    completed: {},
    failed: { attempts: 1, headers: { tenant: "ü" } },
    "in backoff": { backoff: forever },
  };
  for (const [key, options] of Object.entries(tried))
    answers.tickets[key] = await tickets.add(key, { key, ...options });
  while ((await tickets.get("in backoff"))?.state !== "delayed") await sleep(10);
  stop();
  answers.tickets.delayed = await tickets.add(everyByte, { key: "delayed", delayMs: longDelayMs });
  await tickets.add("removed", { key: "removed" });

  const sessions = await library.openKeys(peer, "sessions");
  await sessions.set("overwritten", "first");
  await sessions.set("no longer expiring", "first", { ttlMs: shortTtlMs });
  await sessions.set("expired", "gone", { ttlMs: shortTtlMs });
  for (const key of ["deleted", "deleted last"]) await sessions.set(key, "gone");
  for (const [key, value] of expiringKeys)
    answers.versions[key] = (await sessions.set(key, value, { ttlMs: longDelayMs }))!;
  for (const [key, value] of lastingKeys)
    if (key.startsWith("bulk/")) answers.versions[key] = (await sessions.set(key, value))!;

  const limits = await library.openKeys(peer, "limits");
  for (const { key, steps, ttlMs } of counters) await limits.increment(key, { by: steps[0], ttlMs });

  const setRoom = serveRooms(library, peer);
  for (const key of ["lobby", "closed"]) await setRoom(key, { visits: 1 });
  for (const [key, state] of rooms) if (key.startsWith("room-")) await setRoom(key, state);

  const settings = peer.latest("settings");
  await settings.ready();
  settings.setDefault("theme", "light");
  settings.setDefault("language", "en");
  for (const key of ["checkout", "deleted", "deleted last"]) settings.set(key, "on");
  await settings.flush();
}

/** Writes the changes that follow the snapshots. It leaves a job running, and two locks held. */
async function writeSecondHalf(library: Library, peer: Peer, answers: Answers): Promise<void> {
  const tickets = await library.openQueue(peer, "tickets");
  await tickets.remove("removed");
  answers.tickets.running = await tickets.add("running", { key: "running", backoff: { initialMs: 1, maxMs: 1 } });
  await new Promise<void>((started) => tickets.work(() => new Promise(() => started()), { concurrency: 1 }));
  await tickets.pause();
  for (const [at, key] of waitingTickets.entries())
    answers.tickets[key] = await tickets.addJson(at, { key, priority: at });

  const sessions = await library.openKeys(peer, "sessions");
  await sessions.delete("deleted");
  for (const [key, value] of lastingKeys)
    if (!key.startsWith("bulk/")) answers.versions[key] = (await sessions.set(key, value))!;
  for (const [name, ttlMs] of Object.entries({ "long lease": shortTtlMs, "default lease": undefined }))
    answers.tokens[name] = (await sessions.lock(name, { ttlMs })).token;
  {
    await using lock = await sessions.lock("released");
    answers.tokens.released = lock.token;
  }

  const limits = await library.openKeys(peer, "limits");
  for (const { key, steps } of counters) for (const by of steps.slice(1)) await limits.increment(key, { by });

  const setRoom = serveRooms(library, peer);
  await setRoom("closed", undefined);
  for (const [key, state] of rooms) if (!key.startsWith("room-")) await setRoom(key, state);

  for (const [name, values] of Object.entries(maps)) {
    const map = peer.latest(name);
    await map.ready();
    if (name === "settings") map.delete("deleted");
    for (const [key, value] of values) map.set(key, value);
    await map.flush();
  }
}

/** Makes one more write of each kind, and deletes what an outdated directory still has. */
async function writeLast(library: Library, peer: Peer, answers: Answers): Promise<void> {
  const tickets = await library.openQueue(peer, "tickets");
  answers.tickets.last = await tickets.add("last", { key: "last", priority: -1 });
  const sessions = await library.openKeys(peer, "sessions");
  await sessions.delete("deleted last");
  answers.versions.last = (await sessions.set("last", true))!;
  await library.openShards(peer, "rooms", { count: shardCount }).request("last", library.json({ state: true }));
  const settings = peer.latest("settings");
  settings.delete("deleted last");
  settings.set("last", "true");
  await settings.flush();
}

/** Serves `rooms`. @returns a function that replaces the state of a key */
function serveRooms({ json, openShards }: Library, peer: Peer): (key: string, state: unknown) => Promise<unknown> {
  const shards = openShards(peer, "rooms", { count: shardCount });
  shards.serve((call) => {
    call.state = (call.json() as { state?: unknown }).state;
    return "";
  });
  return (key, state) => shards.request(key, json({ state }));
}

/**
 * Stores jobs of BullMQ in every state, and a scheduler. Both databases use the same IDs, with different data.
 *
 * @returns the worker, which runs a job that never ends
 */
async function fillMail({ createBackendFactory }: Library, peer: Peer, db: number): Promise<Pick<Worker, "close">> {
  const backend = createBackendFactory(peer);
  const options = { connection: { db } };
  const queue = new BullQueue("mail", options, backend);
  const add = (name: string, more = {}) => queue.add(name, { db }, { jobId: `${name}-job`, ...more });
  const worker = new Worker(
    "mail",
    async ({ name }) => {
      if (name === "failed") throw Object.assign(new Error("no such mailbox"), { stack: "at the post office" });
      return name === "active" ? new Promise(() => {}) : { sent: db };
    },
    options,
    backend,
  );
  for (const name of ["completed", "failed", "active"]) await add(name);
  while ((await queue.getJobState("active-job")) !== "active") await sleep(10);
  await add("waiting");
  await add("prioritized", { priority: 3 });
  await add("delayed", { delay: longDelayMs });
  await queue.upsertJobScheduler("digest", { pattern: "0 6 * * 1" }, { name: "digest", data: { db } });
  await queue.close();
  return worker;
}
