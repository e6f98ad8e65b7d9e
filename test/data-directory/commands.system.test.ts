import { randomUUID } from "node:crypto";
import { copyFileSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import { createPeer } from "../../src/index.ts";
import { networkOfDirectory } from "../../src/peer/storage/data-directory/layout.ts";
import { diagnosisOf } from "../operate/cli/doctor-findings.ts";
import { until, Workshop } from "../operate/cli/running.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";

const workshop = new Workshop();

/** The commands name no network: they take the directory's. */
async function hearsay(dataDir: string, args: string[], input?: string) {
  const command = workshop.run(args, input, { HEARSAY_DATA_DIR: dataDir, HEARSAY_NETWORK: "" });
  return command.result();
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
  expect(await hearsay(dataDir, ["queue", "add", "mail", "bob", "--json"])).toMatchObject({ code: 0, stderr: "" });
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
  expect(await hearsay(dataDir, ["queue", "status", "mial"])).toMatchObject({
    code: 7,
    stderr: expect.stringContaining('no replica of the queue "mial"'),
  });
  expect(readdirSync(dataDir).filter((file) => /\.(?:db|raft)/.test(file))).toEqual([]);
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

test("doctor and status report a damaged file, with and without the application, until its folder is deleted", async () => {
  const dataDir = tempFolder();
  const file = join(dataDir, "hearsay.db");
  const finding = (text: string) => ({ code: 1, stdout: expect.stringContaining(text) });
  await hearsay(dataDir, ["queue", "add", "mail", "x".repeat(600)]);
  writeFileSync(file, readFileSync(file).fill(0, 0, 512));
  expect(await hearsay(dataDir, ["doctor"])).toMatchObject(finding("is damaged"));
  expect((await hearsay(dataDir, ["queue", "list"])).stderr).toContain("were set aside");
  expect((await hearsay(dataDir, ["queue", "status", "mail"])).stdout).toMatch(/^damaged .*hearsay.aside.damaged-1/m);
  expect(await hearsay(dataDir, ["doctor"])).toMatchObject(finding("has had damaged files"));
  const peer = closedAtEnd(await createPeer({ dataDir, network: await networkOfDirectory(dataDir) }));
  await openQueue(peer, "mail");
  expect(await hearsay(dataDir, ["doctor"])).toMatchObject(finding("has had a damaged file"));
  await peer.close();
  rmSync(join(dataDir, "hearsay.aside", "damaged-1"), { recursive: true });
  expect((await hearsay(dataDir, ["doctor"])).code).toBe(0);
});

test("a command that finds an emptied file warns, because the application will find it rewritten", async () => {
  const dataDir = tempFolder();
  await hearsay(dataDir, ["queue", "add", "mail", "ann"]);
  writeFileSync(join(dataDir, "hearsay.db"), "");
  expect(await hearsay(dataDir, ["queue", "list"])).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("set aside"),
  });
});

test("reading a damaged file of an earlier release warns, and changes nothing", async () => {
  const folder = tempFolder();
  const file = join(folder, "mail.queue");
  copyFileSync("test/released/2.0/mail.queue", file);
  const bytes = readFileSync(file);
  bytes[bytes.indexOf("urgent")] = 0;
  writeFileSync(file, bytes);
  expect(await hearsay(folder, ["queue", "export", "mail"])).toMatchObject({
    stdout: expect.stringContaining(" is away"),
    stderr: expect.stringContaining("is damaged. It still has 5 of the jobs"),
  });
  expect(await hearsay(folder, ["doctor"])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("has a damaged file"),
  });
  expect([readdirSync(folder), readFileSync(file)]).toEqual([["mail.queue"], bytes]);
});

/**
 * The directories of a standby and of three machines with ten jobs, in the order in which they were stopped. Replicas
 * of release 1.2 with `file` have written their queues, so they need no majority.
 */
async function stoppedMachines({ hasSchedule = false } = {}): Promise<string[]> {
  const files = [hasSchedule ? "standby-with-schedule" : "standby", "first", "second", "last"];
  return Promise.all(
    files.map(async (file) => {
      const dataDir = tempFolder();
      await (await createPeer({ dataDir, network: "shop" })).close();
      copyFileSync(`test/released/1.2/stopped/${file}.queue`, join(dataDir, "mail.queue"));
      return dataDir;
    }),
  );
}

test("export refuses a directory that has handed its jobs over or may be outdated, and keeps the backup", async () => {
  const [standby, first, second, last] = (await stoppedMachines()) as [string, string, string, string];
  const file = join(tempFolder(), "mail.jsonl");
  expect(await hearsay(last, ["queue", "export", "mail", file])).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/^Exported 10 jobs/m),
  });
  const backup = readFileSync(file, "utf8");
  for (const dataDir of [standby, first, second]) {
    // This timeout is shorter than the wait of the first machine's copy for its successors, which must not count.
    expect(await hearsay(dataDir, ["queue", "export", "mail", file, "--timeout", "8s"])).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/may be outdated.*--allow-incomplete.*start the other machines/),
    });
  }
  expect(readFileSync(file, "utf8")).toBe(backup);
  expect(await hearsay(standby, ["queue", "export", "mail"])).toMatchObject({ code: 1, stdout: "" });
  expect(await hearsay(second, ["queue", "export", "mail", "--allow-incomplete"])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('"jobs":10'),
    stderr: expect.stringMatching(/warning:.*may be outdated/),
  });
});

test("export keeps refusing an emptied directory after a schedule has added its next run there", async () => {
  const [standby] = await stoppedMachines({ hasSchedule: true });
  for (const _attempt of [1, 2])
    expect(await hearsay(standby!, ["queue", "export", "mail"])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("start the other machines"),
    });
});

test("doctor reports one directory of three, whether or not an application runs on it alone", async () => {
  const [standby, , second, last] = (await stoppedMachines()) as [string, string, string, string];
  const causesOf = async (dataDir: string) => {
    const doctor = workshop.run(["doctor", "--json"], undefined, { HEARSAY_DATA_DIR: dataDir, HEARSAY_NETWORK: "" });
    return (await diagnosisOf(doctor)).causes.filter((cause) => !cause.endsWith("no-worker"));
  };
  const expected = [["problem queues handed-over"], ["problem queues missing-copies"]];
  expect(await Promise.all([standby, second, last].map(causesOf))).toEqual([...expected, []]);
  for (const dataDir of [standby, second]) {
    const network = await networkOfDirectory(dataDir);
    await openQueue(closedAtEnd(await createPeer({ dataDir, network })), "mail");
  }
  // The application has begun the upgrade, and the queue's calls wait for its import.
  for (const dataDir of [standby, second]) {
    expect(await hearsay(dataDir, ["doctor"])).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/problem +queues.*its import waits for its other replicas.*queue recover mail/),
    });
    expect(await hearsay(dataDir, ["queue", "export", "mail", "--timeout", "2s"])).toMatchObject({
      code: 8,
      stderr: expect.stringContaining("its import waits for its other replicas"),
    });
  }
});

/** A stopped application with one job in the queue `bull:mail`. */
async function stoppedShop(): Promise<{ dataDir: string; network: string }> {
  const shop = { dataDir: tempFolder(), network: randomUUID() };
  const peer = closedAtEnd(await createPeer(shop));
  await (await openQueue(peer, "bull:mail")).add("{}");
  await peer.drain();
  return shop;
}

async function waitingJobs(dataDir: string, network: string): Promise<number> {
  const queue = await openQueue(closedAtEnd(await createPeer({ dataDir, network })), "bull:mail");
  return (await queue.counts()).waiting;
}

test("import gives a new directory the export's network, unless another one is named", async () => {
  const { dataDir, network } = await stoppedShop();
  const [fromFile, fromPipe, moved, file] = [
    tempFolder(),
    tempFolder(),
    tempFolder(),
    join(tempFolder(), "mail.jsonl"),
  ];
  await hearsay(dataDir, ["queue", "export", "bull:mail", file]);
  expect((await hearsay(fromFile, ["queue", "import", "bull:mail", file])).stderr).not.toContain("warning");
  expect((await hearsay(fromPipe, ["queue", "import", "bull:mail"], "no export")).code).toBe(2);
  await hearsay(fromPipe, ["queue", "import", "bull:mail"], readFileSync(file, "utf8"));
  await hearsay(moved, ["queue", "import", "bull:mail", file, "--network", `${network}-2`]);
  expect(await waitingJobs(fromFile, network)).toBe(1);
  expect(await waitingJobs(fromPipe, network)).toBe(1);
  expect(await waitingJobs(moved, `${network}-2`)).toBe(1);
});

test("a name without BullMQ's prefix gets a hint, and an import under it works with a warning", async () => {
  const { dataDir } = await stoppedShop();
  expect(await hearsay(dataDir, ["queue", "status", "mail"])).toMatchObject({
    code: 7,
    stderr: expect.stringContaining('there is a queue "bull:mail"'),
  });
  const { stdout } = await hearsay(dataDir, ["queue", "export", "bull:mail"]);
  expect(await hearsay(dataDir, ["queue", "import", "mail"], stdout)).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/not the existing "bull:mail".*Imported 1 job.*an export of the queue "bull:mail"/s),
  });
});

test("the flag in the error of a renamed network makes the queue open again", async () => {
  const { dataDir, network } = await stoppedShop();
  const manifest = join(dataDir, "hearsay.json");
  writeFileSync(manifest, readFileSync(manifest, "utf8").replace(network, `${network}-2`));
  const { code, stderr } = await hearsay(dataDir, ["queue", "status", "bull:mail"]);
  expect([code, stderr]).toEqual([1, expect.stringContaining("--adopt-from")]);
  const words = ["queue", "replica", "bull:mail", "--adopt-from", network];
  const replica = workshop.run([...words, "--data-dir", dataDir], undefined, { HEARSAY_NETWORK: "" });
  await until(() => replica.stderr().includes("Storing the queue bull:mail"), "its start", replica);
  replica.child.kill("SIGINT");
  expect(await replica.exit()).toBe(0);
  expect(await waitingJobs(dataDir, `${network}-2`)).toBe(1);
});

test("a timeout for lack of copies says that the other machines may have jobs", async () => {
  const queue = await openQueue(closedAtEnd(await createPeer({ dataDir: tempFolder() })), "mail", { copies: 2 });
  await expect(queue.add("ann", { waitMs: 500 })).rejects.toThrow("they may have jobs that this one lacks");
});
