/** What `hearsay doctor` finds in the files of a data directory, which it must leave as they are. */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { checkFiles } from "../../../src/operate/cli/commands/doctor/files.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { tempFolder } from "../../support/cleanup.ts";

const settings = { listen: { host: "127.0.0.1" }, insecure: true };
const passed = "ok the log and the database pass their checksums";
const isReplicaFile = (name: string) => /\.(?:raft|db|db-wal)$/.test(name);

function contentOf(folder: string) {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return entries.map(({ parentPath, name }) => [name, readFileSync(join(parentPath, name), "latin1")]);
}

function findingsIn(folder: string, { isRunning = false, isAlone = true } = {}) {
  const lines: string[] = [];
  const add = (status: string) => (_check, found) =>
    lines.push(`${status} ${found.cause ? `${found.cause} ${found.text}` : found}`);
  // Closing a descriptor of a running database would drop the locks that this process has on it.
  const before = isRunning || contentOf(folder);
  const findings = { ok: add("ok"), skipped: add("skipped"), warning: add("warning"), problem: add("problem") };
  checkFiles(folder, { isRunning, isAlone }, findings);
  expect(isRunning || contentOf(folder)).toEqual(before);
  return lines;
}

async function shop() {
  const dataDir = tempFolder();
  const peer = await startTestPeer({ ...settings, dataDir });
  await (await openQueue(peer, "mail")).add("a-payload");
  await (await openKeys(peer, "app")).set("key", "a-value");
  return { dataDir, peer };
}

function flip(file: string, text: string): void {
  const bytes = readFileSync(file);
  bytes[bytes.indexOf(text)]! ^= 1;
  writeFileSync(file, bytes);
}

test("healthy files pass while the service runs, after its crash, and after its stop", async () => {
  const { dataDir, peer } = await shop();
  expect(findingsIn(dataDir, { isRunning: true })).toEqual([]);
  const crashed = tempFolder();
  for (const name of readdirSync(dataDir).filter(isReplicaFile)) cpSync(join(dataDir, name), join(crashed, name));
  expect(readFileSync(join(crashed, "hearsay.db-wal")).length).toBeGreaterThan(0);
  await peer.close();
  expect([findingsIn(crashed), findingsIn(dataDir)]).toEqual([[passed], [passed]]);
});

const database = (folder: string) => join(folder, "hearsay.db");
const segment = (folder: string) => join(folder, readdirSync(folder).find((name) => name.endsWith(".raft"))!);

test.each([
  ["a job", (folder) => flip(database(folder), "a-payload"), "hearsay.db is damaged"],
  ["a key", (folder) => flip(database(folder), "a-value"), "hearsay.db is damaged"],
  ["the database's header", (folder) => flip(database(folder), "SQLite"), "hearsay.db is damaged"],
  ["the whole database", (folder) => rmSync(database(folder)), "hearsay.db is missing"],
  ["an entry of the log", (folder) => flip(segment(folder), "a-payload"), "raft is damaged at byte"],
  ["the whole log", (folder) => rmSync(segment(folder)), "hearsay.db has lost its log"],
  ["both files", (folder) => [segment, database].map((of) => rmSync(of(folder))), "are missing"],
])("the loss of %s is a problem", async (_what, damage, text) => {
  const { dataDir, peer } = await shop();
  await peer.close();
  damage(dataDir);
  expect(findingsIn(dataDir)).toEqual([expect.stringMatching(`^problem damaged-file .*${text}`)]);
});

test("damage in the log of a running service is a problem", async () => {
  const { dataDir } = await shop();
  flip(segment(dataDir), "a-payload");
  expect(findingsIn(dataDir, { isRunning: true })).toEqual([expect.stringContaining("is damaged at byte")]);
});

test("folders that were set aside are reported until they are removed", async () => {
  const { dataDir, peer } = await shop();
  await peer.close();
  for (const name of ["damaged-1", "superseded-1"])
    mkdirSync(join(dataDir, "hearsay.aside", name), { recursive: true });
  expect(findingsIn(dataDir)).toEqual([
    expect.stringMatching(/^problem damaged-file .*damaged-1/),
    expect.stringMatching(/^warning set-aside .*superseded-1/),
    passed,
  ]);
});

test("one directory of three needs its contacts", async () => {
  const { dataDir, peer } = await shop();
  const others = await Promise.all(
    [1, 2].map(() => startTestPeer({ ...settings, dataDir: tempFolder(), peers: [peer.address] })),
  );
  const [mail] = await Promise.all([peer, ...others].map((one) => openQueue(one, "mail")));
  await expect.poll(async () => (await mail!.status()).voting?.voters.length).toBe(3);
  await Promise.all([peer, ...others].map((one) => one.close()));
  expect(findingsIn(dataDir)).toEqual([
    passed,
    expect.stringMatching(/^problem missing-copies .*majority of 3 voters/),
  ]);
  expect(findingsIn(dataDir, { isAlone: false })).toEqual([passed, expect.stringMatching(/^skipped .*of 3 voters/)]);
});

test("a directory of release 2.0 awaits its upgrade, and its files are checked", () => {
  const dataDir = tempFolder();
  cpSync("test/released/2.0/voters/a", dataDir, { recursive: true });
  const awaiting = expect.stringMatching(/^skipped the files of 3 queues are of an earlier release/);
  expect(findingsIn(dataDir, { isAlone: false })).toEqual([awaiting]);
  expect(findingsIn(dataDir)).toContainEqual(expect.stringMatching(/^problem missing-copies .*1 more of its 3 voters/));
  flip(join(dataDir, "mail.queue"), "hearsayq");
  expect(findingsIn(dataDir, { isAlone: false })).toEqual([
    expect.stringContaining('problem damaged-file the queue "mail" has a damaged file'),
    awaiting,
  ]);
});
