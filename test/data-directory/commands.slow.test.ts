import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createPeer } from "../../src/index.js";
import { openQueue } from "../../src/queue/index.js";
import { until, Workshop } from "../cli/running.js";
import { closedAtEnd, tempFolder } from "../support/cleanup.js";

const workshop = new Workshop();

/** The commands name no network: they take the directory's. */
async function hearsay(dataDir: string, args: string[], input?: string) {
  const command = workshop.run(args, input, { HEARSAY_DATA_DIR: dataDir, HEARSAY_NETWORK: "" });
  return { code: await command.exit(), stdout: command.stdout(), stderr: command.stderr() };
}

test("a backup is made with and without the application, and is restored into a new directory", async () => {
  const [dataDir, restored] = [tempFolder(), join(tempFolder(), "restored")];
  const peer = closedAtEnd(await createPeer({ dataDir }));
  await (await openQueue(peer, "mail")).add("ann");
  expect(await hearsay(dataDir, ["queue", "export", "mail"])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("ann"),
  });
  await peer.drain();
  expect(await hearsay(dataDir, ["queue", "add", "mail", "bob"])).toMatchObject({ code: 0, stderr: "" });
  const backup = await hearsay(dataDir, ["queue", "export", "mail"]);
  expect((await hearsay(restored, ["queue", "import", "mail"], backup.stdout)).code).toBe(0);
  expect(JSON.parse((await hearsay(restored, ["queue", "list", "--json"])).stdout)).toMatchObject({
    name: "mail",
    counts: { waiting: 2 },
  });
});

test("a mistyped directory or queue is an error, and creates nothing", async () => {
  const dataDir = tempFolder();
  const missing = join(dataDir, "missing");
  expect(await hearsay(missing, ["queue", "list"])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("there is no data directory"),
  });
  expect(existsSync(missing)).toBe(false);
  expect((await hearsay(dataDir, ["queue", "status", "mial"])).stderr).toContain('no replica of the queue "mial"');
  expect(readdirSync(dataDir).filter((file) => file.includes("queue"))).toEqual([]);
});

test("peers, doctor and publish reach the application through its directory", async () => {
  const dataDir = tempFolder();
  const peer = closedAtEnd(await createPeer({ dataDir }));
  const news = peer.subscribe("news");
  expect((await hearsay(dataDir, ["peers"])).stdout).toContain(peer.address);
  expect(await hearsay(dataDir, ["doctor"])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("has 1 running peer"),
  });
  expect((await hearsay("", ["publish", "news", "tea", "--data-dir", dataDir])).code).toBe(0);
  expect((await news.next()).value!.text()).toBe("tea");
});

test("a dedicated replica joins a directory that peers share", async () => {
  const dataDir = tempFolder();
  const peer = closedAtEnd(await createPeer({ dataDir }));
  await (await openQueue(peer, "mail")).add("ann");
  const replica = workshop.run(["queue", "replica", "mail", "--data-dir", dataDir]);
  await until(() => (replica.stdout() + replica.stderr()).includes("Storing the queue mail"), "its start", replica);
  await peer.drain();
  expect(JSON.parse((await hearsay(dataDir, ["queue", "status", "mail", "--json"])).stdout).counts.waiting).toBe(1);
});
