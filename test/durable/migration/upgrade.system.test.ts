/** Upgrades from real processes of the last release, on real disks. */
import { execFile, fork } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { buildRelease, hasRelease, lastRelease } from "../../../tools/build/release.ts";
import { restoreDirectory } from "../../released/restore-directory.ts";
import { killedAtEnd, tempFolder } from "../../support/cleanup.ts";

const secret = createSecret();
const { exports } = JSON.parse(readFileSync("package.json", "utf8"));
const entries = {
  new: [".", "./queue", "./keys", "./shards"].map((name) => resolve(exports[name].default ?? exports[name])),
  old: [] as string[],
};
const patience = { timeout: 60_000, interval: 20 };
let releaseFolder: string;

async function start(release: "old" | "new", options: object) {
  const setup = JSON.stringify({ entries: entries[release], options });
  const child = killedAtEnd(fork(join(import.meta.dirname, "upgrade-process.mjs"), [setup], { execArgv: [] }));
  const events: { code: string; message: string }[] = [];
  const open = new Map<number, PromiseWithResolvers<never>>([[0, Promise.withResolvers()]]);
  child.on("message", ({ event, number, value, error }) => {
    if (event !== undefined) events.push(event);
    else if (error === undefined) open.get(number)!.resolve(value);
    else open.get(number)!.reject(new Error(error));
  });
  child.on("exit", () => open.get(0)!.reject(new Error("the process has not started")));
  const call = (name: string, ...args: unknown[]) => {
    const number = open.size;
    child.send({ number, call: name, args });
    return open.set(number, Promise.withResolvers()).get(number)!.promise;
  };
  const address: string = await open.get(0)!.promise;
  async function kill() {
    child.kill("SIGKILL");
    await once(child, "exit");
  }
  return { address, events, call, kill, stop: () => call("close").then(kill) };
}

/** Machines that find each other through a peer that only gossips, and stays on the old release throughout. */
async function network(services: readonly (string | undefined)[]) {
  const contact = await start("old", { secret });
  const folders = services.map(() => tempFolder());
  const startOne = (release: "old" | "new", at: number) =>
    start(release, { secret, peers: [contact.address], dataDir: folders[at], service: services[at] });
  const startAll = (release: "old" | "new") => Promise.all(services.map((_, at) => startOne(release, at)));
  return { contact, folders, startOne, startAll };
}

const formatOf = (folder: string): number => JSON.parse(readFileSync(join(folder, "hearsay.json"), "utf8")).format;

function dataFilesIn(folder: string): Record<string, string> {
  const files = readdirSync(folder).filter((name) => /\.(?:queue|keys)$/.test(name));
  return Object.fromEntries(
    files.map((name) => [
      name,
      createHash("sha1")
        .update(readFileSync(join(folder, name)))
        .digest("hex"),
    ]),
  );
}

/** Resolves when the log of some directory has this size, which only an import can have given it. */
async function whenLogReaches(folders: readonly string[], bytes: number): Promise<void> {
  const sizeOf = (folder: string): number =>
    readdirSync(folder)
      .filter((name) => name.endsWith(".raft"))
      .reduce((sum, name) => sum + (statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0), 0);
  while (folders.every((folder) => sizeOf(folder) < bytes)) await sleep(2);
}

/** The names whose import a directory knows to be over. */
function importedIn(folder: string): string[] {
  const path = join(folder, "hearsay.old", "notes");
  return existsSync(path) ? (readFileSync(path, "utf8").match(/"name":"[^"]*","isDone"/g) ?? []) : [];
}

function hearsay(...words: string[]) {
  const env = { ...process.env, HEARSAY_NETWORK: "shop", ...(words.includes("--peer") && { HEARSAY_SECRET: secret }) };
  return promisify(execFile)(process.execPath, ["lib/cli/main.js", ...words], { env, maxBuffer: 2 ** 28 });
}

describe.skipIf(!hasRelease(lastRelease))("an upgrade from the last release", { timeout: 300_000 }, () => {
  beforeAll(async () => {
    releaseFolder = mkdtempSync(join(tmpdir(), "hearsay-release-"));
    const index = await buildRelease(lastRelease, releaseFolder);
    entries.old = [index, ...["queue.js", "keys.js", "shards.js"].map((name) => join(dirname(index), name))];
  }, 120_000);
  afterAll(() => rmSync(releaseFolder, { recursive: true }));

  test("keeps every job and key of one directory through a kill, and leaves its files as they were", async () => {
    const dataDir = tempFolder();
    const old = await start("old", { dataDir });
    await old.call("fill", "mail", 1_000, 20_000);
    const before = await old.call("read", "mail");
    await old.kill();
    const files = dataFilesIn(dataDir);

    const killed = await start("new", { dataDir });
    await whenLogReaches([dataDir], 3_000_000);
    await killed.kill();
    expect(importedIn(dataDir).length).toBeLessThan(2);

    const next = await start("new", { dataDir });
    expect(await next.call("read", "mail")).toEqual(before);
    expect([before.jobs.length, before.keys.length, next.events]).toEqual([1_000, 1_000, []]);
    await next.stop();
    expect([dataFilesIn(dataDir), dataFilesIn(join(dataDir, "hearsay.old"))]).toEqual([{}, files]);
    await expect(start("old", { dataDir })).rejects.toThrow("has not started");
  });

  test("keeps every job and key of three directories through a kill of all, and keeps an old process from a new start", async () => {
    const { contact, folders, startAll } = await network([undefined, undefined, undefined]);
    const old = await startAll("old");
    await old[0]!.call("fill", "mail", 500, 20_000);
    const before = await old[1]!.call("read", "mail");
    await Promise.all(old.map(({ kill }) => kill()));

    const killed = await startAll("new");
    await whenLogReaches(folders, 2_000_000);
    await Promise.all(killed.map(({ kill }) => kill()));
    expect(importedIn(folders[0]!).length).toBeLessThan(2);

    const next = await startAll("new");
    expect(await next[2]!.call("read", "mail")).toEqual(before);
    expect([before.jobs.length, before.keys.length]).toEqual([500, 500]);
    await expect.poll(() => folders.map(formatOf), patience).toEqual([2, 2, 2]);

    const stray = await start("old", { secret, peers: [contact.address], dataDir: tempFolder() });
    await expect(stray.call("add", "mail", 5_000)).rejects.toThrow("a later release of Hearsay stores it");
    await next[0]!.call("add", "mail", 60_000);
    expect((await next[1]!.call("read", "mail")).jobs).toHaveLength(501);
  });

  test("gives each queue of five directories to one of two services, through a kill", async () => {
    const { folders, startAll, startOne } = await network(["shop", "shop", "shop", "billing", "billing"]);
    const old = await startAll("old");
    await Promise.all([old[0]!.call("fill", "orders", 200, 20_000), old[3]!.call("fill", "invoices", 200, 20_000)]);
    const before = await Promise.all([old[0]!.call("read", "orders"), old[3]!.call("read", "invoices")]);
    await Promise.all(old.map(({ kill }) => kill()));
    expect(Object.keys(dataFilesIn(folders[0]!))).toContain("invoices.queue");

    const next = await startAll("new");
    await whenLogReaches(folders.slice(3), 1_000_000);
    await Promise.all([next[0]!.kill(), next[3]!.kill()]);
    [next[0], next[3]] = await Promise.all([startOne("new", 0), startOne("new", 3)]);

    expect(await Promise.all([next[4]!.call("read", "orders"), next[1]!.call("read", "invoices")])).toEqual(before);
    await expect.poll(() => next[1]!.call("services", "orders"), patience).toEqual({ replicas: 3, services: ["shop"] });
    await expect
      .poll(() => next[1]!.call("services", "invoices"), patience)
      .toEqual({ replicas: 2, services: ["billing"] });
  });

  test("stalls in a rolling update, which can be undone", async () => {
    const { contact, folders, startAll, startOne } = await network([undefined, undefined, undefined]);
    const old = await startAll("old");
    await old[0]!.call("fill", "mail", 20, 100);
    await old[2]!.stop();
    const files = [dataFilesIn(folders[2]!), readdirSync(folders[2]!)];

    const early = await startOne("new", 2);
    await expect(early.call("add", "mail", 3_000)).rejects.toThrow(
      "an earlier release of Hearsay still has a data directory",
    );
    expect(early.events.map(({ code }) => code)).toEqual(["upgrade-waiting"]);
    const doctor = await hearsay("doctor", "--network", "shop", "--peer", contact.address).catch((error) => error);
    expect(doctor.stdout).toContain("an earlier release of Hearsay");
    await old[0]!.call("add", "mail", 60_000);
    await early.stop();
    expect([dataFilesIn(folders[2]!), readdirSync(folders[2]!)]).toEqual(files);

    const back = await startOne("old", 2);
    await old[0]!.stop();
    expect((await back.call("read", "mail")).jobs).toHaveLength(21);
  });

  test("lets `queue recover` end the wait of one queue's import, but only by its name", async () => {
    // Any replica of this folder may have continued its queue alone, and the others are missing.
    const dataDir = tempFolder();
    cpSync("test/released/1.2/folders/a", dataDir, { recursive: true });
    const next = await start("new", { dataDir });
    await expect.poll(() => next.call("add", "bull:orders", 500).catch(String), patience).toContain("import waits for");

    const recover = (...words: string[]) =>
      hearsay("queue", "recover", ...words, "--timeout", "5s", "--data-dir", dataDir);
    await expect(recover("--yes")).rejects.toThrow("run: hearsay queue recover bull:orders");
    await expect(recover("bull:orders")).rejects.toThrow(/imports the most advanced copy.*pass --yes/s);
    expect((await recover("bull:orders", "--yes")).stdout).toContain("Recovered bull:orders");
    expect((await hearsay("queue", "show", "bull:orders", "failed-job", "--data-dir", dataDir)).stdout).toContain(
      "failed",
    );
  });

  test("waits for an old process on its own directory, and goes on when that has stopped", async () => {
    const dataDir = tempFolder();
    const old = await start("old", { dataDir });
    await old.call("fill", "mail", 20, 100);
    const early = await start("new", { dataDir });
    await expect(early.call("add", "mail", 2_000)).rejects.toThrow("an earlier release of Hearsay");
    await old.call("add", "mail", 60_000);
    expect(formatOf(dataDir)).toBe(1);
    await old.stop();
    expect((await early.call("read", "mail")).jobs).toHaveLength(21);
    expect(formatOf(dataDir)).toBe(2);
  });

  test("leaves the shards of serve to the old process until that has stopped", async () => {
    const dataDir = tempFolder();
    const old = await start("old", { dataDir });
    await old.call("serve");
    expect(await old.call("visit")).toEqual(["1"]);
    const early = await start("new", { dataDir });
    await early.call("serve");
    await expect(early.call("add", "mail", 2_000)).rejects.toThrow("an earlier release of Hearsay");
    expect([await old.call("visit"), await early.call("visit")]).toEqual([["2"], ["3"]]);
    await old.stop();
    expect(await early.call("visit")).toEqual(["4"]);
  });

  test("neither serves a directory empty whose database was deleted, nor imports its old files again", async () => {
    const dataDir = restoreDirectory("test/released/2.0/shop-alone/a");
    const first = await start("new", { dataDir });
    await first.call("add", "tickets", 60_000);
    await expect.poll(() => importedIn(dataDir).length, patience).toBe(8);
    await first.stop();
    for (const name of readdirSync(dataDir)) if (/\.(?:raft|db)/.test(name)) rmSync(join(dataDir, name));

    const next = await start("new", { dataDir });
    await expect(next.call("add", "tickets", 3_000)).rejects.toThrow("exists, but no running machine has it");
    expect(next.events).toMatchObject([{ message: expect.stringContaining("its log and its database are missing") }]);
    await next.call("recover", "tickets");
    expect((await next.call("read", "sessions")).keys).toEqual([]);
  });

  test("exports the file of one voter of three only as incomplete", async () => {
    const words = ["keys", "export", "sessions", "--data-dir", restoreDirectory("test/released/2.0/shop-of-three/a")];
    await expect(hearsay(...words)).rejects.toThrow("--allow-incomplete");
    expect((await hearsay(...words, "--allow-incomplete")).stdout).toContain("user/ann");
  });

  test("converts nothing for a command that only reads", async () => {
    const dataDir = tempFolder();
    const old = await start("old", { dataDir });
    await old.call("fill", "mail", 20, 100);
    await expect(hearsay("queue", "status", "mail", "--data-dir", dataDir)).rejects.toThrow(
      "use the command of that release",
    );
    await old.stop();
    const files = [dataFilesIn(dataDir), readdirSync(dataDir)];
    const exported = await Promise.all(
      ["queue", "keys"].map((kind) => hearsay(kind, "export", "mail", "--data-dir", dataDir)),
    );
    expect(exported.map(({ stdout }) => stdout.match(/mail \d+ \./g)!.length)).toEqual([20, 20]);
    await expect(hearsay("backup", join(tempFolder(), "backup"), "--data-dir", dataDir)).rejects.toThrow(
      "has the files of an earlier release",
    );
    expect([dataFilesIn(dataDir), readdirSync(dataDir), formatOf(dataDir)]).toEqual([...files, 1]);
  });
});
