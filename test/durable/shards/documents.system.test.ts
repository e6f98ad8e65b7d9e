/** Runs `examples/documents.ts` in real processes, on the built package and a real PostgreSQL. */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { type AddressInfo, createConnection, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { findPostgres, startPostgres } from "../../../bench/systems/servers.ts";
import { openShards } from "../../../src/durable/shards/index.ts";
import { createPeer } from "../../../src/index.ts";
import { isInstalled } from "../../integrations/redis/redis-server.ts";
import { atFileEnd, closedAtEnd, killedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { inTime } from "../../support/patience.ts";

const example = "examples/documents.ts";
const programs = findPostgres(undefined);
const keys = Array.from({ length: 12 }, (_, index) => `document-${index}`);
let server: Record<string, string>;

/** A copy of the example whose writes replace any version. */
function withoutVersionCheck(): string {
  const [source, check] = [readFileSync(example, "utf8"), " WHERE documents.version = $2 - 1"];
  expect(source).toContain(check);
  const folder = tempFolder();
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(resolve("."), join(folder, "node_modules/hearsay"));
  symlinkSync(resolve("node_modules/pg"), join(folder, "node_modules/pg"));
  writeFileSync(join(folder, "documents.mts"), source.replace(check, ""));
  return join(folder, "documents.mts");
}

async function connect(database: string) {
  const client = new pg.Client({ ...server, database });
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

/** A new database, and a network whose hosts the test starts. */
async function deployment(program = example, variables = {}) {
  const name = `documents_${randomUUID().slice(0, 8)}`;
  await (await connect("postgres")).query(`CREATE DATABASE ${name}`);
  const database = await connect(name);
  const watcher = closedAtEnd(await createPeer({ listen: "127.0.0.1", network: name, maxPauseMs: 30_000 }));
  const documents = openShards(watcher, "documents", { count: 64 });

  async function start(stableName: string) {
    const env = {
      ...process.env,
      ...{ PGHOST: server.host, PGPORT: server.port, PGUSER: server.user, PGPASSWORD: server.password },
      ...{ PGDATABASE: name, PORT: "0", HEARSAY_LISTEN: "127.0.0.1", HEARSAY_NETWORK: name },
      ...{ HEARSAY_PEERS: watcher.address, HEARSAY_STABLE_NAME: stableName, ...variables },
      // On a busy machine, a shorter stall must not count as a further death.
      HEARSAY_MAX_PAUSE_MS: "10000",
    };
    const child = killedAtEnd(spawn(process.execPath, [program], { env }));
    child.stderr.resume();
    const [line] = await inTime(once(createInterface(child.stdout), "line"), `the start of ${stableName}`);
    /** Resolves with the document's lines if the call is confirmed, and otherwise with undefined. */
    const call = (key: string, body?: string): Promise<string[] | undefined> =>
      fetch(`${line.split(" ")[0]}/${key}`, { method: body === undefined ? "GET" : "POST", body })
        .then((response) => (response.ok ? response.json() : undefined))
        .catch(() => undefined);
    return { stableName, child, call };
  }

  const placement = () => documents.placement().filter(({ shards }) => shards.length > 0);
  return {
    database,
    start,
    hostOf: (key: string) => placement().find(({ shards }) => shards.includes(documents.shardOf(key)))?.peer.stableName,
    /** Waits until exactly these hosts share all shards evenly. */
    async settled(...names: string[]) {
      // The first host's entry can still list all shards when the second already lists its half.
      const hasShare = ({ shards }) => Math.abs(shards.length - 64 / names.length) < 1;
      const hosts = () => placement().map((host) => hasShare(host) && host.peer.stableName);
      await expect.poll(() => hosts().sort()).toEqual(names);
    },
    stored: async (key: string): Promise<string[]> =>
      (await database.query("SELECT lines FROM documents WHERE key = $1", [key])).rows[0]?.lines ?? [],
  };
}

describe.skipIf(!isInstalled("postgresql", `${programs}/postgres`, "--version"))("the documents", () => {
  beforeAll(async () => {
    const postgres = await startPostgres(tmpdir(), programs);
    atFileEnd(postgres.stop);
    server = postgres.connection;
  });

  test("keep every confirmed line, once and in order, while their hosts are killed, frozen and drained", async () => {
    const { start, settled, stored } = await deployment();
    const hosts = await Promise.all(["a", "b", "c"].map(start));
    await settled("a", "b", "c");
    // Each key has a writer at each host, so that its calls overlap, and a frozen host resumes with calls under way.
    const writers = keys.flatMap((key) => [0, 1, 2].map((host) => ({ key, host, confirmed: [] as string[] })));
    let isWriting = true;
    const writing = writers.map(async ({ key, host, confirmed }) => {
      for (let count = 0; isWriting; count++, await sleep(200)) {
        const line = `${host}.${count}`;
        if ((await hosts[host].call(key, line))?.includes(line)) confirmed.push(line);
      }
    });
    async function progress(...through: number[]) {
      const targets = writers.filter(({ host }) => through.includes(host)).map((one) => [one, one.confirmed.length]);
      await expect.poll(() => targets.every(([one, before]) => one.confirmed.length >= before + 2)).toBe(true);
    }
    try {
      await progress(0, 1, 2);
      hosts[0].child.kill("SIGKILL");
      await settled("b", "c");
      await progress(1, 2);
      hosts[0] = await start("a");
      await settled("a", "b", "c");
      hosts[1].child.kill("SIGSTOP");
      await settled("a", "c");
      await progress(0, 2);
      hosts[1].child.kill("SIGCONT");
      await settled("a", "b", "c");
      await progress(0, 1, 2);
      hosts[2].child.kill("SIGTERM");
      expect(await inTime(once(hosts[2].child, "exit"), "the drain")).toEqual([0, null]);
      await progress(0, 1);
    } finally {
      isWriting = false;
      hosts[1].child.kill("SIGCONT");
      await Promise.all(writing);
    }
    for (const { key, confirmed } of writers)
      expect((await stored(key)).filter((line) => confirmed.includes(line))).toEqual(confirmed);
  });

  test.each([
    ["keep the line of the next host", () => example, ["blocked", "next host", "queued"]],
    ["would lose that line without the check of versions", withoutVersionCheck, ["blocked", "queued"]],
  ])("%s, if a frozen host resumes with a write under way", async (_what, programOf, lines) => {
    const { database, start, settled, hostOf, stored } = await deployment(programOf());
    const [frozen, next] = await Promise.all(["a", "b"].map(start));
    await settled("a", "b");
    const [key, other] = keys.filter((one) => hostOf(one) === "a");
    expect(await frozen.call(key)).toEqual([]);

    // The first write waits for this lock, and the second for the first.
    await database.query("BEGIN; LOCK TABLE documents IN SHARE MODE");
    const calls = [frozen.call(key, "blocked")];
    await expect.poll(async () => (await database.query("SELECT FROM pg_locks WHERE NOT granted")).rowCount).toBe(1);
    calls.push(frozen.call(key, "queued"));
    for (const _roundTrip of [1, 2]) expect(await frozen.call(other)).toEqual([]);
    frozen.child.kill("SIGSTOP");
    await database.query("COMMIT");

    await settled("b");
    expect(await next.call(key, "next host")).toEqual(["blocked", "next host"]);
    frozen.child.kill("SIGCONT");
    await Promise.all(calls);
    await expect.poll(() => stored(key)).toEqual(lines);
  });

  test("refuse a line that would make them too large for a reply, and stay readable", async () => {
    const { start, stored } = await deployment();
    const { call } = await start("a");
    const line = "x".repeat(600_000);
    expect([(await call("notes", line))?.length, await call("notes", line)]).toEqual([1, undefined]);
    expect([(await call("notes", "short"))?.length, (await stored("notes")).length]).toEqual([2, 2]);
  });

  test("are served again after a connection to the database has gone silent", async () => {
    const proxy = createServer((client) => {
      const upstream = createConnection(Number(server.port), server.host);
      client.on("data", (bytes) => bytes.includes("unlucky") || upstream.write(bytes));
      upstream.pipe(client);
      for (const [one, other] of [
        [client, upstream],
        [upstream, client],
      ])
        one.on("error", () => {}).on("close", () => other.destroy());
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void proxy.close());
    await once(proxy, "listening");
    const PGPORT = (proxy.address() as AddressInfo).port;
    const { start } = await deployment(example, { PGHOST: "127.0.0.1", PGPORT, DATABASE_TIMEOUT_MS: 5_000 });
    const { call } = await start("a");
    expect([await call("notes", "first"), await call("notes", "unlucky")]).toEqual([["first"], undefined]);
    await expect.poll(() => call("notes")).toEqual(["first"]);
  });

  test("are read from memory, until they have been idle", async () => {
    for (const [idleMs, lines] of [
      [3_600_000, ["first"]],
      [1, ["changed"]],
    ]) {
      const { database, start } = await deployment(example, { IDLE_MS: idleMs });
      const { call } = await start("a");
      expect(await call("notes", "first")).toEqual(["first"]);
      await database.query("UPDATE documents SET lines = '{changed}'");
      await expect.poll(() => call("notes")).toEqual(lines);
    }
  });
});
