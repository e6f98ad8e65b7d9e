/** A backup that is put back after its queue was deleted is set aside, and the commands in the warning restore it. */
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { fileNameOf } from "../../src/durable/queue/file/file-names.ts";
import { deleteQueue, localQueues, openQueue } from "../../src/durable/queue/index.ts";
import { catalogNameOf } from "../../src/durable/queue/model/catalog-entry.ts";
import { createPeer, type Peer } from "../../src/index.ts";
import { Workshop } from "../operate/cli/running.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";

const queueFilesIn = (folder: string) =>
  readdirSync(folder).filter((name) => /\.queue(?!\.lock)/.test(name) && name !== fileNameOf(catalogNameOf()));

/** Backs up a queue with ten jobs on each stopped machine, deletes the queue, and stops the machines again. */
async function deletedByMistake(machines: number, name: string, isReused = false, staysOpen = false) {
  const dataDirs = Array.from({ length: machines }, () => tempFolder());
  const [network, secret] = [randomUUID(), machines === 1 ? undefined : randomUUID()];
  const warnings: string[] = [];
  async function start() {
    const peers: Peer[] = [];
    for (const dataDir of dataDirs) {
      const access = secret && { secret, listen: { host: "127.0.0.1" }, peers: peers.map(({ address }) => address) };
      peers.push(closedAtEnd(await createPeer({ dataDir, network, ...access })));
      peers.at(-1)!.on("storage", ({ code, message }) => code === "file-set-aside" && warnings.push(message));
    }
    return peers;
  }
  const stop = (peers: Peer[]) => Promise.all(peers.map((peer) => peer.drain()));
  const open = (peer: Peer) => openQueue(peer, name, { copies: Math.min(machines, 2) });
  async function fill(peers: Peer[], jobs: number) {
    const [queue] = await Promise.all(peers.map(open));
    await expect.poll(async () => (await queue!.status()).voting?.voters.length).toBe(machines);
    for (let job = 0; job < jobs; job++) await queue!.add(`job ${job} of ${jobs}`);
    await stop(peers);
  }

  await fill(await start(), 10);
  const [file] = queueFilesIn(dataDirs[0]!) as [string];
  const backups = dataDirs.map((dataDir) => readFileSync(join(dataDir, file)));
  const peers = await start();
  // A machine that is still starting would miss the deletion, and set its own file aside.
  const replicas = () => peers.flatMap((peer) => localQueues(peer)[0]?.status?.replicas ?? []);
  await expect.poll(() => replicas().filter(({ isSynced }) => isSynced).length).toBe(machines);
  if (staysOpen) await Promise.all(peers.map(open));
  await expect.poll(async () => (await deleteQueue(peers[0]!, name)).isGone).toBe(!staysOpen);
  if (!staysOpen) await expect.poll(() => dataDirs.flatMap(queueFilesIn)).toEqual([]);
  await (isReused ? fill(peers, 1) : stop(peers));
  expect(warnings).toEqual([]);

  const putBack = (index: number) => writeFileSync(join(dataDirs[index]!, file), backups[index]!);
  /** Pastes the commands of a warning into a shell that has the application's variables. */
  async function follow(warning: string, running: Peer[]) {
    const commands = warning.slice(warning.indexOf("mkdir"));
    const contacts = secret && { HEARSAY_SECRET: secret, HEARSAY_PEERS: running.map(({ address }) => address).join() };
    const variables = { HEARSAY_DATA_DIR: dataDirs[0], HEARSAY_NETWORK: network, HEARSAY_LISTEN: "127.0.0.1" };
    const alias = `hearsay() { "${process.execPath}" "${resolve("lib/cli/main.js")}" "$@" --timeout 60s; }`;
    const env = { ...process.env, ...variables, ...contacts };
    await promisify(execFile)("bash", ["-c", `${alias}; ${commands}`], { cwd: tempFolder(), env });
  }
  const count = async (peer: Peer) => (await open(peer)).count("waiting");
  return { dataDirs, network, file, warnings, start, putBack, follow, count };
}

test("on one machine, the warning's commands restore the jobs while the application runs", async () => {
  const { dataDirs, file, warnings, start, putBack, follow, count } = await deletedByMistake(1, "bull:Ann's mail");
  putBack(0);
  const peers = await start();
  expect(await count(peers[0]!)).toBe(0);
  await expect.poll(() => warnings).toEqual([expect.stringContaining("with 10 jobs was set aside")]);
  expect(queueFilesIn(dataDirs[0]!)).toEqual([file, `${file}.restored`]);
  await follow(warnings[0]!, peers);
  expect(await count(peers[0]!)).toBe(10);
});

test("a command that opens the backup first prints the warning, whose commands work without the application", async () => {
  const { dataDirs, network, start, putBack, follow, count } = await deletedByMistake(1, "mail");
  putBack(0);
  const words = ["queue", "status", "mail", "--data-dir", dataDirs[0]!, "--network", network];
  const { stderr } = await new Workshop().run(words).result();
  await follow(/the queue "mail" was deleted.*(?= \(file-set-aside\))/.exec(stderr)![0], []);
  expect(await count((await start())[0]!)).toBe(10);
});

test("a second backup does not replace one that was set aside", async () => {
  const { dataDirs, file, warnings, start, putBack } = await deletedByMistake(1, "mail");
  await start();
  const [path, draft] = [join(dataDirs[0]!, file), join(dataDirs[0]!, "draft")];
  putBack(0);
  copyFileSync(path, draft);
  await expect.poll(() => queueFilesIn(dataDirs[0]!)).toEqual([`${file}.restored`]);
  copyFileSync(draft, path);
  await expect.poll(() => queueFilesIn(dataDirs[0]!)).toEqual([`${file}.restored`, `${file}.restored.2`]);
  expect(warnings).toHaveLength(2);
});

test.each([
  ["all of them", [0, 1, 2], false],
  ["one of them, after the name was used again", [2], true],
])("on three machines, the warning's commands restore a backup that was put on %s", async (_title, some, isReused) => {
  const { warnings, start, putBack, follow, count } = await deletedByMistake(3, "mail", isReused);
  for (const index of some) putBack(index);
  const peers = await start();
  expect(await count(peers[0]!)).toBe(Number(isReused));
  await expect.poll(() => warnings).toEqual(some.map(() => expect.stringContaining("mail.queue.restored.")));
  await follow(warnings.at(-1)!, peers);
  expect(await count(peers[1]!)).toBe(10 + Number(isReused));
});

test("the warning's commands restore a backup of a queue that has stayed open, and remembers its jobs as removed", async () => {
  const { warnings, start, putBack, follow, count } = await deletedByMistake(3, "mail", true, true);
  putBack(0);
  const peers = await start();
  expect(await count(peers[0]!)).toBe(1);
  await expect.poll(() => warnings).toEqual([expect.stringContaining("mail.queue.stale.")]);
  await follow(warnings[0]!, peers);
  expect(await count(peers[1]!)).toBe(11);
});
