/** `hearsay queue` of the built command line. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { addCompletedJob, addFailedJobs } from "../../support/api/queues.ts";
import { zeroUnlessRead } from "../../support/exit-codes.ts";
import { until, Workshop } from "./running.ts";

async function service() {
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" } });
  const workshop = new Workshop();
  const start = (words: string[], input?: string) => workshop.run(["queue", ...words, "--peer", peer.address], input);
  return {
    peer,
    workshop,
    async run(words: string[], input?: string) {
      const running = start(words, input);
      return Object.assign(await running.result(), { lines: running.events });
    },
    async replica(...words: string[]) {
      const running = start(["replica", ...words, "--copies", "1"]);
      await until(() => running.stderr().includes("Storing the queue"), "the replica has opened its queue", running);
      return async (signal: NodeJS.Signals) => {
        running.child.kill(signal);
        return zeroUnlessRead(
          { code: await running.exit(), stderr: running.stderr() },
          "the replica",
          running.stderr(),
        );
      };
    },
  };
}

test("jobs are added to a paused queue, listed, and run by priority when it resumes", async () => {
  const { peer, run } = await service();
  const queue = await openQueue(peer, "mail", { store: true, copies: 1 });
  const seen: string[] = [];
  queue.work((job) => seen.push(`${job.text()} ${job.id}\n`));
  expect(await run(["pause", "mail"])).toMatchObject({ code: 0, stdout: "" });
  const plain = await run(["add", "mail", "plain"]);
  const urgent = await run(["add", "mail", "-", "--priority", "-1"], "urgent");
  const later = await run(["add", "mail", "--delay", "1h", "--dedupe-key", "k", "--backoff", "5m", "--json"]);
  expect(later.lines()).toEqual([{ id: await queue.add("", { dedupeKey: "k" }) }]);
  expect((await run(["list"])).stdout).toMatch(/^ state +waiting .* queue\npaused +2 +1 +0 +0 +\d+s +1 +1 +mail\n$/);
  expect((await run(["counts", "mail"])).stdout).toContain(`${peer.address}  leader, memory\n`);
  await run(["resume", "mail"]);
  await expect.poll(() => seen).toEqual([`urgent ${urgent.stdout}`, `plain ${plain.stdout}`]);
});

test("groups are shown as text, and keep their order through an export and an import", async () => {
  const { peer, run } = await service();
  const group = "a\x1b[2Jb";
  const [queue, copy] = await Promise.all(
    ["mail", "copy"].map((name) => openQueue(peer, name, { store: true, copies: 1 })),
  );
  await queue!.add("1", { group, delayMs: 3_600_000, key: "first" });
  await run(["add", "mail", "2", "--group", group]);
  await queue!.add("3", { group });
  expect((await run(["status", "mail"])).stdout).toContain("groups    1, which hold back 2 waiting jobs\n");
  expect((await run(["show", "mail", "first"])).stdout).toContain("  group:    a\\x1b[2Jb\n");
  expect((await run(["jobs", "mail", "waiting", "--json"])).lines()).toMatchObject([{ group }, { group }]);
  const seen: string[] = [];
  copy!.work((job) => seen.push(job.text()), { concurrency: 3 });
  const { stdout } = await run(["export", "mail"]);
  expect(await run(["import", "copy", "-"], stdout)).toMatchObject({ code: 0 });
  expect(await copy!.status()).toMatchObject({ groups: 1, blockedJobs: 2 });
  await copy!.promote("first");
  await expect.poll(() => seen).toEqual(["1", "2", "3"]);
});

test("failed jobs are printed as text, removed and retried", async () => {
  const { peer, run } = await service();
  const odd = "a\x1b[2J\nb";
  const queue = await openQueue(peer, odd, { store: true, copies: 1 });
  const ids = await addFailedJobs(queue, [odd, Uint8Array.of(255), "c"], odd);
  const shown = "a\\x1b[2J\\x0ab";
  expect((await run(["list"])).stdout).toContain(`  ${shown}\n`);
  expect((await run(["failed", odd])).stdout).toContain(`1 attempt\n  error:   ${shown}\n  payload: ${shown}\n`);
  expect((await run(["failed", odd, "--json", "--limit", "2"])).lines()).toMatchObject([
    { id: ids[0], error: odd, text: odd },
    { base64: "/w==" },
  ]);
  expect(await run(["remove", odd, ids[0]!, "typo"])).toMatchObject({
    code: 1,
    stdout: `${ids[0]}\n`,
    stderr: expect.stringContaining('no job "typo"'),
  });
  expect(await run(["retry", odd, "--all-failed"])).toMatchObject({ code: 0, stdout: `${ids[1]}\n${ids[2]}\n` });
  expect(await queue.counts()).toMatchObject({ waiting: 2, failed: 0 });
});

test("an unknown queue, missing arguments and an unusable directory each get a message and an exit code", async () => {
  const { run, workshop } = await service();
  const unknown = await run(["status", "mail"]);
  expect(unknown.code).toBe(7);
  expect(readFileSync("docs/operate/troubleshooting.md", "utf8")).toContain(/^error: .*/m.exec(unknown.stderr)![0]);
  expect(await run(["remove", "mail"])).toMatchObject({ code: 2, stderr: expect.stringContaining("--all-failed") });
  writeFileSync(join(workshop.folder, "taken"), "");
  expect(await run(["replica", "mail", "--data-dir", "taken"])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("cannot use the data directory"),
  });
  const bare = workshop.run(["queue"]);
  expect([await bare.exit(), bare.stderr()]).toEqual([2, expect.stringContaining("error: missing command;")]);
});

test("a replica needs either a data directory or --memory", async () => {
  const { run } = await service();
  const refusal = (text: RegExp) => ({ code: 2, stderr: expect.stringMatching(text) });
  expect(await run(["replica", "mail"])).toMatchObject(refusal(/HEARSAY_DATA_DIR.*--memory/));
  expect(await run(["replica", "mail", "--memory", "--data-dir", "data"])).toMatchObject(refusal(/--memory conflicts/));
});

test("on SIGTERM a replica hands its jobs over, and the last one reports what it cannot save", async () => {
  const { peer, replica } = await service();
  const stopFirst = await replica("mail", "--memory");
  const queue = await openQueue(peer, "mail");
  await Promise.all(Array.from({ length: 50 }, () => queue.add("ann")));
  expect(peer.peers({ where: { isObserver: false } })).toMatchObject([{ isSelf: true }]);
  const stopSecond = await replica("mail", "--memory", "--drain-timeout", "1s");
  await expect.poll(async () => (await queue.status()).replicas).toHaveLength(2);
  expect(await stopFirst("SIGTERM")).toMatchObject({ code: 0 });
  expect(await queue.counts()).toMatchObject({ waiting: 50 });
  expect(await stopSecond("SIGTERM")).toMatchObject({ code: 1, stderr: expect.stringMatching(/error: .*50 /) });
});

test("a replica with a data directory keeps its jobs across a kill, whatever the queue's name", async () => {
  const { peer, replica, workshop } = await service();
  const words = ["é".repeat(100), "../Mail", "--data-dir", "data/queues"];
  const kill = await replica(...words);
  const queue = await openQueue(peer, "../Mail");
  await queue.add("ann");
  expect(await kill("SIGKILL")).toMatchObject({ code: null });
  const stop = await replica(...words);
  expect(await queue.counts()).toMatchObject({ waiting: 1 });
  expect(await stop("SIGTERM")).toMatchObject({ code: 0 });
  expect(readdirSync(join(workshop.folder, "data"))).toEqual(["queues"]);
});

test("dedicated replicas serve a queue while no application is running, and one survives a kill", async () => {
  const workshop = new Workshop();
  const first = await workshop.listening(["queue", "replica", "mail", "--memory"]);
  const second = await workshop.listening([
    "queue",
    "replica",
    "mail",
    "--memory",
    "--peer",
    `127.0.0.1:${first.port}`,
  ]);
  await until(() => second.stderr().includes("Storing the queue"), "the replica has opened its queue", second);
  const run = (...words: string[]) => workshop.run(["queue", ...words, "--peer", `127.0.0.1:${second.port}`]);
  expect(await run("add", "mail", "ann").exit()).toBe(0);
  first.child.kill("SIGKILL");
  const status = run("status", "mail", "--json");
  expect([await status.exit(), status.events()]).toMatchObject([0, [{ counts: { waiting: 1 }, missingCopies: 1 }]]);
});

test("a job is shown and removed by its key, and the status has completed jobs and settings", async () => {
  const { peer, run } = await service();
  const queue = await openQueue(peer, "mail", { store: true, copies: 1 });
  const key = "a\x1b[2J";
  const id = await addCompletedJob(queue, key, "ann", [key]);
  expect((await run(["show", "mail", key])).stdout.replace(/(?<=duration: )[\d.]+/, "0")).toContain(
    '  key:      a\\x1b[2J\n  duration: 0s\n  payload:  ann\n  progress: 50\n  result:   "ann"\n  log:      a\\x1b[2J\n' +
      '  options:  {"attempts":20,"backoff":{"initialMs":1000,"maxMs":60000}}\n  headers:  {"tenant":"a"}\n',
  );
  expect((await run(["show", "mail", id, "--json"])).lines()).toMatchObject([
    { key, state: "completed", result: "ann", log: [key] },
  ]);
  expect((await run(["status", "mail"])).stdout).toMatch(/completed 1\n.*settings +keep the last 10 completed jobs\n/s);
  expect((await run(["remove", "mail", key])).code).toBe(0);
  expect(await run(["show", "mail", id])).toMatchObject({
    code: 1,
    stdout: "",
    stderr: expect.stringContaining("has no job"),
  });
});

test("more jobs than a page holds are listed, counted and purged, and the schedule keeps its next run", async () => {
  const { peer, run } = await service();
  const queue = await openQueue(peer, "mail", { store: true, copies: 1 });
  const ids = await Promise.all(Array.from({ length: 2_500 }, () => queue.add("ann", { delayMs: 3_600_000 })));
  await queue.schedule("daily", "run", { everyMs: 86_400_000 });
  expect((await run(["jobs", "mail", "delayed", "--limit", "2500", "--json"])).lines()).toMatchObject(
    ids.map((id) => ({ id })),
  );
  expect((await run(["schedules", "mail"])).stdout).toMatch(/Z +every 86400s +daily\n$/);
  expect(await run(["purge", "mail", "all"])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("waiting, delayed"),
  });
  expect((await run(["purge", "mail", "delayed", "--older-than", "24h"])).stdout).toBe("0\n");
  expect((await run(["purge", "mail", "delayed", "--json"])).lines()).toEqual([
    { name: "mail", state: "delayed", removed: 2_500 },
  ]);
  expect((await run(["jobs", "mail", "delayed", "--count"])).stdout).toBe("1\n");
});

test("a job that retries is shown with its error and stack as text, edited, and run at once", async () => {
  const { peer, run } = await service();
  const queue = await openQueue(peer, "mail", { store: true, copies: 1 });
  let release = (): void => {};
  queue.work((job) => {
    if (job.text() !== "fixed") throw new Error("refused\x1b[2J");
    return new Promise<void>((resolve) => {
      release = resolve;
    });
  });
  await run(["add", "mail", "broken", "--key", "k", "--backoff", "1h", "--max-backoff", "1h"]);
  await expect.poll(async () => (await queue.get("k"))?.state).toBe("delayed");
  expect((await run(["show", "mail", "k"])).stdout).toMatch(
    /error: +refused\\x1b\[2J\n.*stack: +Error: refused\\x1b\[2J\n +at /s,
  );
  expect(await run(["update", "mail", "k", "-"], "fixed")).toMatchObject({ code: 0, stdout: "" });
  expect(await run(["promote", "mail", "k", "typo"])).toMatchObject({ code: 1, stdout: "k\n" });
  await expect.poll(async () => (await queue.get("k"))?.state).toBe("running");
  expect((await run(["jobs", "mail", "running"])).stdout).toMatch(
    new RegExp(`worker: +${peer.address} .*\\n +started: +20`),
  );
  expect((await run(["show", "mail", "k", "--json"])).lines()).toMatchObject([
    { worker: peer.id, startedAt: expect.any(Number), stack: expect.stringContaining("refused") },
  ]);
  const refused = await run(["update", "mail", "typo", "", "--json"]);
  expect([refused.code, refused.lines()]).toMatchObject([1, [{ error: "no-job" }]]);
  release();
});

test("a schedule is run and removed, and a job is added with a BullMQ name", async () => {
  const { peer, run } = await service();
  const queue = await openQueue(peer, "bull:mail", { store: true, copies: 1 });
  await queue.schedule("daily", "report", { everyMs: 86_400_000 });
  const extra = await run(["run-schedule", "bull:mail", "daily"]);
  expect((await queue.get(extra.stdout.trim()))?.text()).toBe("report");
  expect(await run(["unschedule", "bull:mail", "daily"])).toMatchObject({ code: 0 });
  for (const command of ["run-schedule", "unschedule"])
    expect(await run([command, "bull:mail", "daily"])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('no schedule "daily"'),
    });
  await run(["add", "bull:mail", "--name", "welcome", "--key", "k"]);
  expect((await run(["show", "bull:mail", "k"])).stdout).toMatch(/name: +welcome\n +payload: +\{\}/);
  expect(await run(["add", "bull:mail", "{", "--name", "welcome"])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("must be JSON"),
  });
});
