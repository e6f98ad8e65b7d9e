/** `hearsay keys`, and the stores in the commands that cover a whole data directory. */
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { localStores, openKeys } from "../../../src/durable/keys/index.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { until } from "../../support/patience.ts";
import { Workshop } from "./running.ts";

const fixture = fileURLToPath(new URL("keys-export-1.jsonl", import.meta.url));

function commands() {
  const workshop = new Workshop();
  const path = (name: string): string => join(workshop.folder, name);
  const run = async (exitCode: number, words: string | string[], { dataDir = "data", input = "" } = {}) => {
    const args = typeof words === "string" ? words.split(" ") : words;
    const running = workshop.run([...args, "--data-dir", path(dataDir)], input);
    expect(await running.exit(), running.stderr()).toBe(exitCode);
    return running;
  };
  return { workshop, path, run };
}

/** Copies some files of a running directory, as a crash would leave them. */
function copyReplica(from: string, to: string, names: RegExp): void {
  mkdirSync(to, { mode: 0o700 });
  for (const name of readdirSync(from).filter((name) => names.test(name)))
    copyFileSync(join(from, name), join(to, name));
}

test("keys are set, read, listed and deleted while the application is stopped", async () => {
  const { run, path } = commands();
  mkdirSync(path("data"));
  const version = (await run(0, 'keys set app user/ann {"plan":"pro"}')).stdout().trim();
  await run(0, "keys set app user/bob - --text --ttl 1h", { input: "007\x1b[2J\x9b" });
  expect((await run(0, "keys list app user/")).stdout()).toBe(
    'user/ann  {"plan":"pro"}\nuser/bob  "007\\u001b[2J\\u009b"\n',
  );
  expect((await run(1, "keys set app user/ann 1 --if-version 0 --json")).events()).toMatchObject([
    { error: "other-version" },
  ]);
  expect((await run(0, "keys get app user/ann --json")).events()).toEqual([
    { key: "user/ann", value: { plan: "pro" }, version: Number(version) },
  ]);
  await run(0, `keys delete app user/ann --if-version ${version}`);
  expect((await run(1, "keys get app user/ann")).stderr()).toContain('the store "app" has no key "user/ann"');
  expect((await run(7, "keys get typo user/ann")).stderr()).toContain("see hearsay keys list");
  expect((await run(0, "keys list --json")).events()).toMatchObject([{ name: "app", keys: 1, locks: 0 }]);
  expect((await run(2, "keys drop app")).stderr()).toContain('the store "app" with 1 key; pass --yes');
  expect((await run(0, "keys drop app --yes --json")).events()).toEqual([{ name: "app", keys: 1, isGone: true }]);
  expect((await run(0, "keys list --json")).events()).toEqual([]);
});

test("the locks of a running application are listed with holder, age and waiters, as text", async () => {
  const { run, path } = commands();
  const [holder, waiter] = [
    await startTestPeer({ dataDir: path("data") }),
    await startTestPeer({ dataDir: path("data") }),
  ];
  const [one, other] = [await openKeys(holder, "app"), await openKeys(waiter, "app")];
  await other.set("a", 1);
  expect((await run(0, "keys locks app")).stderr()).toContain("No lock is held");
  const name = "report\x1b[2J";
  const { token } = await one.lock(name);
  other.lock(name).catch(() => {});
  expect(
    (await run(0, "keys locks app"))
      .stdout()
      .replaceAll(/\d+s/g, "T")
      .trim()
      .split(/\s*\n\s*| {2,}/),
  ).toEqual([
    ...["holder", "age", "left", "waiting", "lock"],
    ...[holder.address, "T", "T", "1", "report\\x1b[2J"],
    `1 call of ${waiter.address}, waiting for T`,
  ]);
  expect((await run(0, "keys locks app --json")).events()).toMatchObject([
    { name, token, holder: { id: holder.id }, ageMs: expect.any(Number), waiters: [{ id: waiter.id }] },
  ]);
});

test("bad input names its cause, and creates nothing", async () => {
  const { run, path } = commands();
  const lines = readFileSync(fixture, "utf8").split("\n");
  const cases: [words: string, input: string, cause: string][] = [
    ["keys set app color red", "", "not valid JSON. To store it as a string, pass --text"],
    ["keys set app id 12345678901234567890", "", "can't hold the number 12345678901234567890"],
    ["keys import app", lines.slice(0, 4).join("\n"), "cut off after line 4"],
    ["keys import app", lines.toSpliced(2, 1).join("\n"), "line 7: the export had 6 keys, but this copy has 5"],
    ["keys import app", lines.with(2, lines[1]!).join("\n"), 'line 3: an earlier line has the key "count" too'],
    ["keys import app", lines.join("\n").replace('"version":1,', '"version":2,'), "upgrade Hearsay"],
    [
      "keys import app",
      readFileSync(new URL("queue-export-2.jsonl", import.meta.url), "utf8"),
      "use hearsay queue import",
    ],
    ["queue add hearsay/keys/app job", "", "reserved for a store"],
  ];
  for (const [words, input, cause] of cases) expect((await run(2, words, { input })).stderr()).toContain(cause);
  expect(existsSync(path("data"))).toBe(false);
});

test("an export of version 1 is restored whole, above its floor, and exported again", async () => {
  const { run, path, workshop } = commands();
  const imported = await run(0, ["keys", "import", "app", fixture, "--json"]);
  expect(imported.events()).toEqual([{ name: "app", written: 5, present: 0, differing: 0, expired: 1 }]);
  await run(0, "keys export app again.jsonl");
  const lines = workshop
    .read("again.jsonl")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  expect(lines).toMatchObject([
    { format: "hearsay-keys", version: 1, store: "app" },
    { key: "count", value: 7 },
    { key: "grüße/😀", value: "café\n\ufffd" },
    { key: "nothing", value: null },
    { key: "session/long", expiresAt: expect.closeTo(4_102_444_800_000, -6) },
    { key: "user/ann", value: { plan: "pro", tags: ["007", 1.5] } },
    { end: true, keys: 5 },
  ]);
  expect(lines[1].version).toBeGreaterThan(4_000_000_000_000_020);
  expect(statSync(path("again.jsonl")).mode & 0o777).toBe(0o600);
});

test("doctor and export report a damaged store, and the .gitignore of release 1.2 learns of stores", async () => {
  const { run, path } = commands();
  mkdirSync(path("data"));
  for (const key of ["first", "second"]) await run(0, `keys set app ${key} "${key}-value"`);
  const file = path("data/hearsay.db");
  const bytes = readFileSync(file);
  bytes[bytes.indexOf("first-value")]! ^= 1;
  writeFileSync(file, bytes);
  const older = readFileSync(new URL("../../released/1.2/data/.gitignore", import.meta.url), "utf8");
  writeFileSync(path("data/.gitignore"), `${older}/mine`);
  expect((await run(1, "doctor")).stdout()).toContain("hearsay.db is damaged");
  expect((await run(0, "keys export app")).stderr()).toMatch(/damaged.*hearsay\.aside/);
  const ignored = readFileSync(path("data/.gitignore"), "utf8").split("\n");
  expect(ignored).toEqual(expect.arrayContaining(["/secret", "/mine", "/*.keys", "/hearsay.aside/"]));
});

test("a file of release 2.0 that can't be read is named, and hides no other store", async () => {
  const { run, path } = commands();
  mkdirSync(path("data"));
  for (const name of ["limits", "other"])
    copyFileSync("test/released/2.0/shop-alone/a/limits.keys", path(`data/${name}.keys`));
  const list = await run(0, "keys list --json --network shop");
  expect(list.events()).toMatchObject([{ name: "limits" }]);
  expect(list.stderr()).toMatch(/cannot read .*other\.keys: it holds/);
});

test("the list fails if the directory's files can't be used, so that a backup script misses no store", async () => {
  const { run, path } = commands();
  for (const dataDir of ["data", "other"]) {
    mkdirSync(path(dataDir));
    await run(0, `keys set app key 1 --network ${dataDir}`, { dataDir });
  }
  copyFileSync(path("data/hearsay.json"), path("other/hearsay.json"));
  const list = await run(1, "keys list --network data", { dataDir: "other" });
  expect(list.stderr()).toContain('belong to the network "other"');
});

test("drop refuses while a lock is held, and outwaits the lock of a process that has ended", async () => {
  const { run, path } = commands();
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" }, dataDir: path("data") });
  await (await openKeys(peer, "app")).lock("job");
  expect((await run(1, "keys drop app --yes")).stderr()).toContain("stop the holders of its locks");
  copyReplica(path("data"), path("crashed"), /^hearsay\.json$|\.(?:raft|db|db-wal)$/);
  expect((await run(0, "keys list --json", { dataDir: "crashed" })).events()).toMatchObject([{ locks: 1 }]);
  expect((await run(0, "keys drop app --yes --json", { dataDir: "crashed" })).events()).toMatchObject([
    { isGone: true },
  ]);
});

test("one stopped directory of three is exported only on request, and queue recover continues its stores", async () => {
  const { run, path } = commands();
  const settings = { listen: { host: "127.0.0.1" }, insecure: true };
  const first = await startTestPeer({ ...settings, dataDir: path("data") });
  const others = await Promise.all(
    ["b", "c"].map((name) => startTestPeer({ ...settings, dataDir: path(name), peers: [first.address] })),
  );
  const peers = [first, ...others];
  const [keys] = await Promise.all(peers.map((peer) => openKeys(peer, "shards/rooms")));
  const voters = () => peers.flatMap(localStores).find(({ status }) => status)?.status?.voting?.voters.length;
  await keys!.set("lobby", 1);
  await until(() => voters() === 3, "the store has three voters");
  await keys!.set("lobby", 2);
  // Two copies confirm a write, so either follower may lack it.
  const leader = { dataDir: ["data", "b", "c"][peers.findIndex((peer) => localStores(peer)[0]?.status)] };
  await Promise.all(peers.map((peer) => peer.close()));

  expect((await run(1, "keys export shards/rooms", leader)).stderr()).toContain("hearsay keys recover shards/rooms");
  expect((await run(0, "keys export shards/rooms --allow-incomplete", leader)).events()).toMatchObject([
    { store: "shards/rooms" },
    { key: "lobby", value: 2 },
    { end: true },
  ]);

  expect((await run(0, "queue recover --copies 1 --yes --json", leader)).events()).toMatchObject([
    { name: "shards/rooms", isStore: true, isRecovered: true, copies: 1 },
  ]);
  expect((await run(0, "keys get shards/rooms lobby", leader)).stdout()).toBe("2\n");
});
