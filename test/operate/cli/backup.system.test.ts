/** `hearsay backup` and `hearsay restore`, and the commands that read files which were set aside. */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Queue } from "bullmq";
import { beforeEach, expect, test, vi } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createPeer, type PeerOptions } from "../../../src/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { freePorts } from "../../support/ports.ts";
import { Workshop } from "./running.ts";

const fixture = fileURLToPath(new URL("backup-1.hearsay", import.meta.url));
const secret = "a secret that all peers of this test share";

beforeEach(() => {
  // A restored directory has the network of its backup.
  vi.stubEnv("HEARSAY_NETWORK", "");
});

function commands() {
  const workshop = new Workshop();
  const path = (name: string): string => join(workshop.folder, name);
  const run = async (exitCode: number, words: string, env: NodeJS.ProcessEnv = {}) => {
    const running = workshop.run(words.split(" "), "", env);
    expect(await running.exit(), running.stderr()).toBe(exitCode);
    return running;
  };
  const start = async (dataDir: string, options: PeerOptions = {}) => {
    const peer = closedAtEnd(await createPeer({ dataDir: path(dataDir), network: "shop", ...options }));
    const messages: string[] = [];
    peer.on("storage", ({ message }) => messages.push(message));
    peer.on("queue-trouble", () => {});
    return { peer, messages, keys: await openKeys(peer, "app") };
  };
  return { workshop, path, run, start };
}

async function threeMachines() {
  const peers = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const env = { HEARSAY_PEERS: peers.join(), HEARSAY_SECRET: secret, HEARSAY_NETWORK: "shop" };
  return { env, optionsOf: (n: number) => ({ peers, secret, listen: peers[n]! }) };
}

test("a running deployment comes back with its keys, its maps and its network, and without its locks", async () => {
  const { run, path, start } = commands();
  const old = await start("old");
  const large = "x".repeat(400_000);
  for (const key of ["a", "b", "c"]) await old.keys.set(key, large);
  old.peer.latest("flags").set("theme", "dark");
  await old.peer.latest("flags").flush();
  await old.keys.lock("mutex", { ttlMs: 3_600_000 });
  expect((await run(0, "backup saved --data-dir old --json")).events()).toMatchObject([
    { file: "saved", network: "shop", stores: ["app"], mapValues: 1, bytes: statSync(path("saved")).size },
  ]);
  if (process.platform !== "win32") expect(statSync(path("saved")).mode & 0o777).toBe(0o600);
  const lost = await old.keys.set("later", 1);
  await old.peer.close();

  expect((await run(0, "restore saved --data-dir new")).stderr()).toContain("Restored 0 queues and 1 store");
  const peer = closedAtEnd(await createPeer({ dataDir: path("new") }));
  const keys = await openKeys(peer, "app");
  await peer.latest("flags").ready();
  expect([peer.network, peer.latest("flags").get("theme")?.text()]).toEqual(["shop", "dark"]);
  expect([(await keys.get("c")).value, (await keys.get("later")).value]).toEqual([large, undefined]);
  expect((await keys.lock("mutex", { waitMs: 20_000 })).token).toBeGreaterThan(lost!);
});

test("a backup of three machines comes back on three or on one, and an old disk loses to it", async () => {
  const { run, start, path } = commands();
  const { env, optionsOf } = await threeMachines();
  const old = await Promise.all([0, 1, 2].map((n) => start(`old${n}`, optionsOf(n))));
  await old[0]!.keys.set("balance", 1);
  await run(0, "backup saved", env);
  await old[0]!.keys.set("balance", 2);
  await until(
    () => old.every((_, n) => readdirSync(path(`old${n}`)).some((name) => /\d\.db$|copies/.test(name))),
    "all are filled",
  );
  await Promise.all(old.map(({ peer }) => peer.close()));

  expect((await run(8, "backup other --data-dir old0 --timeout 1s")).stderr()).toContain("pass --allow-incomplete");
  expect((await run(0, "backup other --data-dir old0 --allow-incomplete")).stderr()).toContain("may be outdated");
  await run(0, "restore saved --data-dir lone");
  await run(0, "keys set app balance 5 --data-dir lone");

  await run(0, "restore saved --data-dir new0", env);
  const [first] = await Promise.all([0, 1].map((n) => start(`new${n}`, optionsOf(n))));
  await first!.keys.set("after", 1);
  const returned = await start("old2", optionsOf(2));
  await until(() => returned.messages.some((message) => message.includes("set aside")), "the old disk has lost");
  expect((await returned.keys.get("balance")).value).toBe(1);
});

test("a job that was running runs again after a restore, as the same attempt", async () => {
  const { run, start } = commands();
  const old = await start("old");
  const queue = await openQueue(old.peer, "mail");
  const [started, finish] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  queue.work(() => {
    started.resolve();
    return finish.promise;
  });
  await queue.add("hello", { attempts: 1 });
  await started.promise;
  await run(0, "backup saved --data-dir old");
  finish.resolve();
  await old.peer.drain();
  await run(0, "restore saved --data-dir new");
  expect((await run(0, "queue list --data-dir new --json")).events()).toMatchObject([
    { name: "mail", counts: { waiting: 1 } },
  ]);
  const restored = await openQueue((await start("new")).peer, "mail");
  const job = await new Promise((resolve) => restored.work((one) => resolve([one.text(), one.attempt])));
  expect(job).toEqual(["hello", 1]);
});

test("BullMQ's databases keep their queues in a restore, and an import into that of another is refused", async () => {
  const { run, start } = commands();
  async function application(
    dataDir: string,
    databases: number[],
    use: (queue: Queue, db: number) => Promise<unknown>,
  ) {
    const { peer } = await start(dataDir);
    const factory = createBackendFactory(peer);
    const results = await Array.fromAsync(databases, async (db) => {
      const queue = new Queue("mail", { connection: { db } }, factory);
      return await use(queue, db).finally(() => queue.close());
    });
    await peer.drain();
    return results;
  }
  const waiting = async (queue: Queue) => (await queue.getWaiting()).map(({ data }) => data);
  await application("old", [1, 2], (queue, db) => queue.add("invoice", db));
  await run(0, "backup saved --data-dir old");
  await run(0, "restore saved --data-dir restored");
  expect(await application("restored", [2, 1], waiting)).toEqual([[2], [1]]);

  await run(0, "queue export bull:mail first --data-dir old");
  await run(0, "queue export db2/bull:mail second --data-dir old");
  await application("new", [2, 1], (queue) => queue.resume());
  expect((await run(2, "queue import bull:mail first --data-dir new")).stderr()).toContain('as "db1/bull:mail"');
  expect((await run(2, "queue import db2/bull:mail second --data-dir new")).stderr()).toContain('as "bull:mail"');
  await run(0, "queue import db1/bull:mail first --data-dir new");
  await run(0, "queue import bull:mail second --data-dir new");
  expect(await application("new", [1, 2], waiting)).toEqual([[1], [2]]);
});

test("files that were set aside can be listed and exported with the commands of the warning, and stay as they are", async () => {
  const { run, start, path, workshop } = commands();
  const old = await start("data");
  await old.keys.set("kept", "aside");
  await (await openQueue(old.peer, "mail")).add("reset-code");
  await old.peer.close();
  const folder = path("data/hearsay.aside/superseded-1");
  mkdirSync(folder, { recursive: true });
  for (const name of readdirSync(path("data")))
    if (/\.(?:db|raft)$/.test(name)) renameSync(path(`data/${name}`), join(folder, name));
  const contentOf = () => readdirSync(folder).map((name) => [name, readFileSync(join(folder, name)).toString("hex")]);
  const before = contentOf();
  mkdirSync(path("tmp"));
  // The variables of the application must not lead the command to its running replicas.
  const env = { TMPDIR: path("tmp"), HEARSAY_PEERS: `127.0.0.1:${(await freePorts(1))[0]}`, HEARSAY_NETWORK: "shop" };
  expect((await run(0, `keys list --data-dir ${folder} --json`, env)).events()).toMatchObject([
    { name: "app", keys: 1 },
  ]);
  expect((await run(0, `keys export app --data-dir ${folder}`, env)).stdout()).toContain('"aside"');
  expect((await run(0, `queue export mail --data-dir ${folder}`, env)).stdout()).toContain("reset-code");
  expect((await run(2, `keys set app a 1 --data-dir ${folder}`, env)).stderr()).toContain("can only be read");
  expect([contentOf(), readdirSync(path("tmp")), readdirSync(workshop.folder)]).toEqual([before, [], ["data", "tmp"]]);
});

test("imports into an empty directory need no other machine, and the others then join it", async () => {
  const { run, start } = commands();
  const { env, optionsOf } = await threeMachines();
  const exported = fileURLToPath(new URL("keys-export-1.jsonl", import.meta.url));
  for (const store of ["app", "other"]) await run(0, `keys import ${store} ${exported} --data-dir new2`, env);
  const expected = (await run(0, "keys list app --data-dir new2 --json")).events().map(({ key }) => key);
  const [first] = await Promise.all([0, 1, 2].map((n) => start(`new${n}`, optionsOf(n))));
  expect(expected).not.toEqual([]);
  expect((await Array.fromAsync(first!.keys.list())).map(({ key }) => key)).toEqual(expected);
});

test("the first format stays readable", async () => {
  const { run } = commands();
  await run(0, `restore ${fixture} --data-dir data`);
  expect((await run(0, "keys get app user/ann --data-dir data")).stdout()).toBe('{"plan":"pro"}\n');
  expect((await run(0, "get flags theme --data-dir data")).stdout()).toContain("dark");
  expect((await run(0, "queue export mail --data-dir data")).stdout()).toContain("hello");
});

test("bad input names its cause, and leaves no data", async () => {
  const { run, path } = commands();
  const good = readFileSync(fixture);
  const changed = (at: number) => Buffer.from(good).fill(good[at]! ^ 2, at, at + 1);
  const cases = {
    "is not a file of hearsay backup": Buffer.from("{}\n"),
    "has format 3": changed(8),
    "is damaged after byte": changed(good.length >> 1),
    "is cut off": good.subarray(0, -9),
    "goes on after its end": Buffer.concat([good, good]),
  };
  for (const [message, bytes] of Object.entries(cases)) {
    writeFileSync(path("bad"), bytes);
    expect((await run(2, "restore bad --data-dir data")).stderr()).toContain(message);
    expect(existsSync(path("data")) ? readdirSync(path("data")) : []).toEqual([]);
  }
  expect((await run(7, "backup saved --data-dir data")).stderr()).toContain("no data directory with queues or stores");
  await run(0, `restore ${fixture} --data-dir data`);
  expect((await run(1, `restore ${fixture} --data-dir data`)).stderr()).toContain("it is not empty");
  expect((await run(6, "backup missing/saved --data-dir data")).stderr()).toContain("cannot write");
  expect(existsSync(path("saved"))).toBe(false);
});
