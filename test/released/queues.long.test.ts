/**
 * Queue files, exports and data directories, as releases wrote them with `write-files.ts`. `released-files.system.test.ts` has the file
 * of format 1. No release writes exports of version 1, so `0.6/mail.jsonl` is from the last commit that did, 0ab8fcec.
 */
import { copyFileSync, existsSync, readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { Transfer } from "../../src/durable/queue/client/transfer.ts";
import { listQueues, openQueue } from "../../src/durable/queue/index.ts";
import { ExportReader } from "../../src/operate/cli/commands/queue/export-reader.ts";
import { releases } from "../../tools/build/release.ts";
import { failedOf } from "../durable/queue/support/world.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { tempFolder } from "../support/cleanup.ts";
import { everyByte } from "./contents.ts";
import { expectOrders, expectReports } from "./expected-queues.ts";
import { restoreDirectory } from "./restore-directory.ts";

/** Moves a file into a new data directory, under the name that the refusal of the option `file` gives. */
async function directoryWith(file: string, name: string): Promise<string> {
  const refusal = await openQueue(await startTestPeer({}), name, { file }).catch((error) => error);
  expect(refusal.code).toBe("bad-option");
  const dataDir = tempFolder();
  const [, source, target] = /move (\S+) into a data directory of this machine as (\S+),/.exec(refusal.message)!;
  copyFileSync(source!, join(dataDir, target!));
  return dataDir;
}

/** Opens a copy of a queue's file or directory, or imports its export into an empty queue. No job may be skipped. */
async function restore(path: string, name: string) {
  const isDirectory = path.endsWith("/data");
  const moved = path.endsWith(".queue") ? await directoryWith(path, name) : undefined;
  const dataDir = isDirectory ? restoreDirectory(path) : (moved ?? tempFolder());
  const peer = await startTestPeer({
    dataDir,
    network: isDirectory ? "shop" : "hearsay",
    listen: { host: "127.0.0.1" },
  });
  const troubles: string[] = [];
  peer.on("storage", ({ message }) => troubles.push(message));
  onTestFinished(() => expect(troubles).toEqual([]));
  const queue = await openQueue(peer, name);
  if (path.endsWith(".jsonl")) {
    const transfer = await Transfer.begin(peer, name, 30_000);
    const reader = new ExportReader({ source: path, jobMaxBytes: transfer.jobMaxBytes, allowIncomplete: false });
    await transfer.write(reader.read([readFileSync(path)]));
    expect(transfer.imported).toMatchObject({ added: reader.counts.jobs });
  }
  return { peer, queue };
}

test("the stored files have all formats, and the exports both versions", () => {
  const read = (name: string) => readFileSync(`test/released/0.6/${name}`, "latin1");
  const names = ["mail", "reports", "orders"];
  expect(names.map((name) => read(`${name}.queue`).charCodeAt("hearsayq".length))).toEqual([1, 2, 2]);
  expect(read("../0.7/data/reports.queue").charCodeAt("hearsayq".length)).toBe(3);
  expect(names.map((name) => JSON.parse(read(`${name}.jsonl`).split("\n")[0]!).version)).toEqual([1, 2, 2]);
});

test("the option file is refused before anything is stored, with its place in the peer's directory", async () => {
  const dataDir = realpathSync(tempFolder());
  const peer = await startTestPeer({ dataDir });
  const message = expect.stringContaining(`move old.queue to ${join(dataDir, "bull%3a%4dail.queue")},`);
  for (const store of [undefined, true, false])
    await expect(openQueue(peer, "bull:Mail", { file: "old.queue", store })).rejects.toMatchObject({
      code: "bad-option",
      message,
    });
  expect(await listQueues(peer)).toEqual([]);
});

test("an export of version 1 is imported with its jobs in every state", async () => {
  const { queue } = await restore("test/released/0.6/mail.jsonl", "mail");
  const failed = (await failedOf(queue)).map((job) => [job.text(), job.attempts, job.error, job.headers]);
  expect(failed).toEqual([["failed", 3, "Zoë is away", { tenant: "a" }]]);
  for (const dedupeKey of ["clé", "backoff"]) await queue.add("duplicate", { dedupeKey });
  const jobs: unknown[] = [];
  queue.work((job) => jobs.push([job.payload.toString("latin1"), job.headers]));
  await expect.poll(() => queue.counts()).toEqual({ waiting: 0, delayed: 2, running: 0, failed: 1 });
  expect(jobs).toEqual([
    ["urgent", {}],
    [everyByte.toString("latin1"), { tenant: "ü" }],
    ["running", {}],
  ]);
});

const versions = Object.keys(releases).filter((version) => !["0.2", "0.3", "0.4", "0.5"].includes(version));

describe.each(versions)("queues of release %s", (version) => {
  const directories = existsSync(`test/released/${version}/data`) ? ["data"] : [];

  test.each(["reports.queue", "reports.jsonl", ...directories])(
    "%s has its keys, results, settings and schedules",
    async (name) => {
      const { queue } = await restore(`test/released/${version}/${name}`, "reports");
      await expectReports(queue, { isPaused: !name.endsWith(".jsonl") });
    },
  );

  test.each(["orders.queue", "orders.jsonl", ...directories])(
    "BullMQ finds its jobs and its scheduler in %s",
    async (name) => {
      const { peer } = await restore(`test/released/${version}/${name}`, "bull:orders");
      await expectOrders(peer);
    },
  );
});
