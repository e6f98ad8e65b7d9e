import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createPeer } from "../../../src/index.ts";
import { Application, memberProgram } from "../../data-directory/application.ts";
import { atEnd, closedAtEnd, killedAtEnd } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { freePorts } from "../../support/ports.ts";

test("the files move from a worker to the API, and both are deployed without a repeated job", async () => {
  const app = new Application();
  let worker = app.start({ works: true });
  const workerId = await worker.started();
  expect(app.holder()).toBe(workerId);
  let api = app.start({ adds: true });
  const apiId = await api.started();
  await until(() => app.holder() === apiId, "the API holds the files");
  worker.child.kill("SIGSTOP");
  await api.goesOn("added");
  worker.child.kill("SIGCONT");

  await api.stop();
  api = app.start({ adds: true });
  await api.goesOn("added");
  await worker.stop();
  worker = app.start({ works: true });
  await worker.goesOn("ran");
  await api.stop();
  await app.expectAllRun();
  await worker.stop();
  expect(app.troubles()).toEqual([]);
  expect([readdirSync(join(app.dataDir, "processes")), app.holder()]).toEqual([[], "free"]);
});

test("an API joins a holder whose jobs block it for longer than a dial waits, and gets the files", async () => {
  const app = new Application();
  await app.start({ works: true, blockMs: 4_000 }).started();
  const api = app.start({ adds: true });
  const apiId = await api.started();
  await until(() => app.holder() === apiId, "the API holds the files");
  await api.goesOn("added");
  const runs = app.lines("ran").map(({ value }) => value);
  expect(runs).toEqual([...new Set(runs)]);
});

test("a holder that stalls is replaced, and continues as a client", async () => {
  const app = new Application();
  const stalled = app.start({ adds: true });
  await stalled.goesOn("added");
  const other = app.start({ adds: true, works: true });
  const otherId = await other.started();
  await other.goesOn("added");
  stalled.child.kill("SIGSTOP");
  await until(() => app.holder() === otherId, "the lock is taken");
  await other.goesOn("added");
  stalled.child.kill("SIGCONT");
  await stalled.goesOn("added");
  await stalled.stop();
  await app.expectAllRun();
});

test("a program that imports only the peer serves the files of its directory", async () => {
  const app = new Application();
  const producer = app.start({ adds: true });
  await producer.goesOn("added");
  await producer.stop();
  const code = `import { createPeer } from "hearsay"; await createPeer({ dataDir: ${JSON.stringify(app.dataDir)} });`;
  killedAtEnd(spawn(process.execPath, ["--input-type=module", "--eval", code], { stdio: "inherit" }));
  await until(() => app.holder() !== "free", "the program holds the files");
  const holder = app.holder();
  const mail = await openQueue(closedAtEnd(await createPeer({ dataDir: app.dataDir })), "mail", { store: false });
  expect(await mail.count("waiting")).toBeGreaterThan(0);
  expect(app.holder()).toBe(holder);
});

test("a thread that is terminated leaves the files to the next one", async () => {
  const app = new Application();
  const start = (role: object) => {
    const workerData = app.setupOf(role);
    const thread = new Worker(memberProgram, { workerData });
    atEnd(() => thread.terminate());
    return thread;
  };
  const first = start({ adds: true });
  await until(() => app.lines("added").length > 10, "the first thread adds jobs");
  void first.terminate();
  await once(first, "exit");
  start({ works: true });
  await app.expectAllRun();
});

test("one machine grows into three under load, and then outlives the first one", async () => {
  const app = new Application();
  const alone = [app.start({ adds: true }), app.start({ adds: true })];
  for (const member of alone) await member.goesOn("added");

  const ports = await freePorts(3);
  // With any other secret, the first machine's new processes would be refused while its old ones run.
  const secret = readFileSync(join(app.dataDir, "secret"), "utf8").trim();
  const shared = { secret, peers: ports.map((port) => `127.0.0.1:${port}`) };
  const machine = (index: number, port = ports[index]) => ({
    ...shared,
    listen: { host: "127.0.0.1", port },
    ...(index > 0 && { dataDir: join(app.folder, `data-${index}`) }),
  });
  const added = [1, 2].map((index) => app.start({ adds: true, options: machine(index) }));
  // A rolling restart has old and new processes in the directory together.
  const first = [app.start({ adds: true, options: machine(0) })];
  await first[0]!.started();
  for (const member of alone) await member.stop();
  first.push(app.start({ adds: true, options: machine(0, 0) }));
  for (const member of [...first, ...added]) await member.goesOn("added");

  const client = closedAtEnd(await createPeer({ ...shared, listen: { host: "127.0.0.1" } }));
  const mail = await openQueue(client, "mail");
  const synced = async () => (await mail.status()).replicas.filter(({ isSynced, hasFile }) => isSynced && hasFile);
  await until(async () => (await synced()).length === 3, "each directory is one copy");
  expect(await mail.status()).toMatchObject({ copies: 2, doubtfulJobs: 0 });
  for (const member of first) await member.kill();
  for (const member of added) await member.goesOn("added");
  app.start({ works: true, options: machine(1, 0) });
  await app.expectAllRun();
});
