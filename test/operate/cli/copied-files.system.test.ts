/** `--data-dir` with a folder that is not a data directory: one with copied queue files, or one that is still empty. */
import { randomUUID } from "node:crypto";
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createPeer, createSeed } from "../../../src/index.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { until, Workshop } from "./running.ts";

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

async function startReplica(folder: string, flags: string) {
  const replica = run(`queue replica mail --copies 1 ${flags}`, folder);
  await until(() => replica.stderr().includes("Storing the queue mail"), "its start", replica);
  return replica;
}

/** A folder with only the file of a queue of release 1.2, which has ten jobs. */
function copiedFile() {
  const folder = tempFolder();
  copyFileSync("test/released/1.2/stopped/last.queue", join(folder, "mail.queue"));
  return { folder, network: "shop" };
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

test("simultaneous changes make the folder a data directory of its files' network", async () => {
  const { folder, network } = copiedFile();
  const adds = ["bob", "cleo", "dan"].map((name) => hearsay(`queue add mail ${name} --timeout 100s`, folder));
  for (const result of await Promise.all(adds)) expect(result, result.stderr).toMatchObject({ code: 0 });
  const queue = await openQueue(closedAtEnd(await createPeer({ dataDir: folder, network })), "mail");
  expect(await queue.count("waiting")).toBe(13);
});

test("copied files are read only if the named peers do not have the queue", async () => {
  const { folder, network } = copiedFile();
  const peer = closedAtEnd(await createPeer({ network, listen, maxPauseMs: 60_000 }));
  const queue = await openQueue(peer, "mail", { store: true, copies: 1 });
  const ids = [await queue.add("bob"), await queue.add("cleo")];
  expect(await waitingJobs(folder, ` --peer ${peer.address}`)).toBe(2);
  for (const id of ids) await queue.remove(id);
  await queue.close();
  expect(await waitingJobs(folder, ` --peer ${peer.address}`)).toBe(10);
});

test("a replica on a plain folder of release 1.2 serves its jobs, but not alone if it had joined through config.txt", async () => {
  const { folder, network } = copiedFile();
  const seeds = [`127.0.0.1:${closedAtEnd(await createSeed({ network, listen })).port}`];
  writeFileSync(join(workshop.folder, "config.txt"), `${seeds[0]}\n`);
  const refused = await hearsay(`queue replica mail --network ${network}`, folder);
  expect(refused).toMatchObject({ code: 2, stderr: expect.stringContaining("add --config config.txt") });
  expect(readdirSync(folder)).toEqual(["mail.queue"]);

  await startReplica(folder, `--network ${network} --config config.txt`);
  const queue = await openQueue(closedAtEnd(await createPeer({ network, seeds, listen })), "mail");
  expect(await queue.count("waiting")).toBe(10);
});
