/** `hearsay queue export` and `import` of the built command line. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, closeSync, openSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openQueue, type QueueOptions } from "../../../src/durable/queue/index.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { killedAtEnd } from "../../support/cleanup.ts";
import { Workshop } from "./running.ts";

const stored = readFileSync("test/operate/cli/queue-export-1.jsonl", "utf8");

async function service(options: QueueOptions = {}) {
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" } });
  const workshop = new Workshop();
  const file = join(workshop.folder, "mail.jsonl");
  writeFileSync(file, stored);
  return {
    file,
    address: peer.address,
    folder: workshop.folder,
    queue: await openQueue(peer, "renamed", { store: true, copies: 1, ...options }),
    async run(command: string, words: string[], input?: string) {
      const running = workshop.run(["queue", command, "renamed", ...words, "--peer", peer.address], input);
      return Object.assign(await running.result(), { lines: running.events });
    },
  };
}

function jobsOf(text: string) {
  const lines = text.trim().split("\n").slice(1, -1);
  return lines.map((line) => ({ ...JSON.parse(line), addedAt: undefined }));
}

test("an import under another name is exported again with the same jobs, except that a running job is now waiting", async () => {
  const { run, folder } = await service();
  expect(await run("import", [], stored)).toMatchObject({ code: 0, stdout: "" });
  const expected = jobsOf(stored.replace(/"running"(.*)"attempts":2/, '"waiting"$1"attempts":1'));
  expect(jobsOf((await run("export", ["--json"])).stdout)).toEqual(expected);
  const file = join(folder, "again.jsonl");
  expect((await run("export", [file, "--json"])).lines()).toEqual([{ name: "renamed", file, jobs: 6 }]);
  expect([jobsOf(readFileSync(file, "utf8")), statSync(file).mode & 0o777]).toEqual([expected, 0o600]);
  expect(readdirSync(folder).filter((name) => name.startsWith("again.jsonl."))).toEqual([]);
  expect((await run("export", [join(folder, "missing", "mail.jsonl")])).code).toBe(6);
});

test("an export to stdout makes the file of a shell's redirection private", async () => {
  const { run, folder, address } = await service();
  await run("import", [], stored);
  const file = join(folder, "redirected.jsonl");
  const stdout = openSync(file, "w");
  chmodSync(file, 0o644);
  const words = ["lib/cli/main.js", "queue", "export", "renamed", "--peer", address];
  const child = killedAtEnd(spawn(process.execPath, words, { stdio: ["ignore", stdout, "ignore"] }));
  closeSync(stdout);
  expect(await once(child, "exit")).toEqual([0, null]);
  expect([jobsOf(readFileSync(file, "utf8")).length, statSync(file).mode & 0o777]).toEqual([6, 0o600]);
});

test("a repeated import adds nothing, and --new-ids brings a removed job back once", async () => {
  const { run, file, queue } = await service();
  const counts = async (...words: string[]) => (await run("import", [file, "--json", ...words])).lines();
  await counts();
  await queue.remove("77e0d1-lp0a2c-1.1");
  expect(await counts()).toEqual([
    { name: "renamed", added: 0, present: 5, finished: 1, duplicates: 0, dropped: 0, entries: 0 },
  ]);
  expect(await counts("--new-ids")).toMatchObject([{ added: 6 }]);
  expect(await counts("--new-ids")).toMatchObject([{ added: 0, present: 6 }]);
  const { value: job } = await queue.failed().next();
  expect(await queue.retry(job!.id)).toBe(true);
});

test("a truncated file adds nothing, and an import that fills the queue reports its progress", async () => {
  const { run, file, queue } = await service({ maxJobs: 3 });
  writeFileSync(file, stored.slice(0, stored.indexOf('{"end"')));
  expect(await run("import", [file])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("cut off after line 7"),
  });
  expect((await queue.status()).totals.added).toBe(0);
  expect(await run("import", [file, "--allow-incomplete"])).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/after adding 3 jobs.*is full.*maxJobs is 3/s),
  });
});

test("an export of version 2 is restored with everything but the claim, and --new-ids skips keys that are in use", async () => {
  const { run } = await service();
  const second = readFileSync("test/operate/cli/queue-export-2.jsonl", "utf8");
  const body = (text: string) =>
    text
      .replace(/"addedAt":\d+,/g, "")
      .split("\n")
      .slice(1);
  expect((await run("import", ["--json"], second)).lines()).toMatchObject([{ added: 5, entries: 9 }]);
  const expected = second
    .replace(/"running"(.*)"attempts":1(.*)"claims":1/, '"waiting"$1"attempts":0$2"claims":0')
    // Release 2.0 needed these to merge copies. Only the versions of a log's lines have a meaning, as their order.
    .replace(/.*"logFloor".*\n/, "")
    .replace('"attributes":6', '"attributes":5')
    .replace(/("attribute":"\w+","version"):\d+/g, "$1:1");
  expect(body((await run("export", [])).stdout)).toEqual(body(expected));
  expect(await run("import", ["--new-ids"], second)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("skipped 3 jobs whose key"),
  });
});

test("the listings of a doubtful job name both of its possible causes", async () => {
  const { run } = await service();
  await run("import", [], stored.replace('"state":"failed"', '"state":"doubtful"'));
  for (const { stdout } of [await run("failed", ["--doubtful"]), await run("jobs", ["doubtful"])])
    expect(stdout).toContain("another job has its key, or it came from an outdated replica");
});
