/** `--data-dir` with a folder that is not a data directory: that of a dedicated replica, or one that is still empty. */
import { randomUUID } from "node:crypto";
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createPeer, createSeed } from "../../src/index.js";
import { openQueue } from "../../src/queue/index.js";
import { closedAtEnd, tempFolder } from "../support/cleanup.js";
import { until, Workshop } from "./running.js";

const workshop = new Workshop();
const listen = { host: "127.0.0.1" };
const run = (line: string, folder: string) =>
  workshop.run([...line.split(" "), "--data-dir", folder], undefined, { HEARSAY_NETWORK: "" });
const contentOf = (folder: string) =>
  readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), "hex")]);

async function hearsay(line: string, folder: string) {
  const command = run(line, folder);
  return command.result();
}

async function waitingJobs(folder: string, flags = "") {
  const { stdout, ...rest } = await hearsay(`queue status mail --json${flags}`, folder);
  expect(rest).toMatchObject({ code: 0 });
  return JSON.parse(stdout).counts.waiting;
}

async function startReplica(folder: string, network: string) {
  const replica = run(`queue replica mail --copies 1 --network ${network}`, folder);
  await until(() => replica.stderr().includes("Storing the queue mail"), "its start", replica);
  return replica;
}

async function replicaWithJob(network = randomUUID()) {
  const folder = tempFolder();
  const peer = closedAtEnd(await createPeer({ network, listen, maxPauseMs: 60_000 }));
  const queue = await openQueue(peer, "mail", { copies: 1, file: join(folder, "mail.queue") });
  await queue.add("ann");
  return { folder, network, peer, queue };
}

test("read-only commands leave an unused folder empty", async () => {
  const folder = tempFolder();
  const codes = {
    "queue list": 0,
    "queue status mail": 7,
    "queue pause mail": 7,
    "topics --timeout 1s": 7,
    "get settings --timeout 1s": 7,
    "subscribe --for 1s": 7,
  };
  for (const [line, code] of Object.entries(codes)) expect(await hearsay(line, folder), line).toMatchObject({ code });
  expect(readdirSync(folder)).toEqual([]);
});

test("a subscriber that starts before the application joins that application's network", async () => {
  const dataDir = tempFolder();
  const subscriber = run("subscribe news --count 1", dataDir);
  await hearsay("queue list", dataDir);
  const peer = closedAtEnd(await createPeer({ dataDir, network: randomUUID() }));
  await until(() => peer.neighbors().length > 0, "its link", subscriber);
  await peer.publish("news", "tea");
  expect([await subscriber.exit(), subscriber.stdout()]).toEqual([0, expect.stringContaining("tea")]);
});

test("reading the files of an earlier release changes none of their bytes", async () => {
  const folder = tempFolder();
  copyFileSync("test/released/0.6/reports.queue", join(folder, "reports.queue"));
  const before = contentOf(folder);
  const texts = {
    list: "reports",
    "status reports": "paused",
    "failed reports": "out of paper",
    "schedules reports": "nightly",
    "export reports": "hourly",
  };
  for (const [line, text] of Object.entries(texts))
    expect(await hearsay(`queue ${line}`, folder)).toMatchObject({ code: 0, stdout: expect.stringContaining(text) });
  expect(contentOf(folder)).toEqual(before);
});

test("simultaneous changes to a stopped replica's queue are stored in its file, and claim no folder", async () => {
  const { folder, peer } = await replicaWithJob();
  await peer.drain();
  const adds = ["bob", "cleo", "dan"].map((name) => hearsay(`queue add mail ${name} --timeout 100s`, folder));
  for (const result of await Promise.all(adds)) expect(result, result.stderr).toMatchObject({ code: 0 });
  expect([await waitingJobs(folder), readdirSync(folder)]).toEqual([4, ["mail.queue"]]);
});

test("a command says how to reach a running replica, and takes the network's name from its files", async () => {
  const { folder, peer } = await replicaWithJob();
  expect(await hearsay("queue list --timeout 1s", folder)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("add --peer"),
  });
  expect(await waitingJobs(folder, ` --peer ${peer.address}`)).toBe(1);
  expect(readdirSync(folder)).toEqual(["mail.queue", "mail.queue.lock"]);
});

test("a stopped replica's files are used only if the named peers do not have the queue", async () => {
  const { folder, network, peer } = await replicaWithJob();
  await peer.drain();
  const other = await replicaWithJob(network);
  await other.queue.add("bob");
  expect(await waitingJobs(folder, ` --peer ${other.peer.address}`)).toBe(2);
  await other.queue.close();
  expect(await waitingJobs(folder, ` --peer ${other.peer.address}`)).toBe(1);
});

test("config.txt applies to a replica's own folder and to the commands that name it, but not to a data directory", async () => {
  const [network, folder, dataDir] = [randomUUID(), tempFolder(), tempFolder()];
  const seeds = [`127.0.0.1:${closedAtEnd(await createSeed({ network, listen })).port}`];
  writeFileSync(join(workshop.folder, "config.txt"), `${seeds[0]}\n`);
  await startReplica(folder, network);
  await (await openQueue(closedAtEnd(await createPeer({ network, seeds, listen })), "mail")).add("ann");
  expect(await waitingJobs(folder)).toBe(1);

  await (await createPeer({ dataDir, network })).close();
  await startReplica(dataDir, network);
  expect(await waitingJobs(dataDir)).toBe(0);
});
