/** Bundles, second copies of BullMQ, and the warnings about mistakes in a setup, in real processes. */
import { spawnSync } from "node:child_process";
import { cpSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { buildSync } from "esbuild";
import { describe, expect, test } from "vitest";
import { hasNoOthers, within } from "../../environments/runtimes.ts";
import { patienceMs } from "../../support/patience.ts";
import { bullProject, linkPackage } from "./project.ts";

const flag = ["--import", "hearsay/bullmq/register"];
const head = `
  import { Queue, QueueEvents, setDefaultBackendFactory, Worker } from "bullmq";
  const connection = { path: "no-redis.sock" };`;
const addJob = `
  const queue = new Queue("mail", { connection });
  queue.add("welcome", {}).then(({ name }) => (console.log(name), queue.close()));`;

function run(cwd: string, ...args: string[]) {
  const env = { ...process.env, HEARSAY_DATA_DIR: join(cwd, "data"), NODE_PATH: resolve("node_modules") };
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd,
    env,
    encoding: "utf8",
    timeout: patienceMs,
    killSignal: "SIGKILL",
  });
  return { status, stdout, warnings: stderr.split("\n").filter((line) => line.includes("HearsayWarning")) };
}

const runProgram = (body: string) => run(bullProject({ "app.mjs": head + body }), ...flag, "app.mjs");
const added = { status: 0, stdout: "welcome\n", warnings: [] };

function bundled(body: string, external: string[] = []): string {
  const cwd = bullProject({ "app.mjs": head + body });
  const options = { bundle: true, minify: true, platform: "node", logLevel: "silent", external } as const;
  buildSync({ ...options, entryPoints: [join(cwd, "app.mjs")], outfile: join(cwd, "app.cjs") });
  return cwd;
}

describe("copies of BullMQ", () => {
  test.each([
    ["both packages", [], ""],
    ["only Hearsay", ["bullmq"], ""],
    ["only BullMQ", ["hearsay"], "{ setDefaultBackendFactory }"],
  ])("registerBackend works in a bundle with %s, with and without the flag", (_, external, argument) => {
    const cwd = bundled(
      `import { registerBackend } from "hearsay/bullmq/register"; registerBackend(${argument}); ${addJob}`,
      external,
    );
    for (const flags of [[], flag]) expect(run(cwd, ...flags, "app.cjs")).toEqual(added);
  });

  test("registerBackend rejects an argument that is not BullMQ", () => {
    const body = `import { registerBackend } from "hearsay/bullmq/register";
      try { registerBackend({ dataDir: "data" }); } catch ({ code }) { console.log(code); }`;
    expect(runProgram(body)).toMatchObject({ status: 0, stdout: "bad-option\n" });
  });

  test("a warning names a bundle that the flag misses, both in a short script and if a server loads it late", () => {
    const cwd = bundled("globalThis.Queue = Queue; if (require.main === module) process.exit();");
    writeFileSync(
      join(cwd, "server.cjs"),
      `const running = setInterval(() => require("./app.cjs"), 1_500);
      process.on("warning", () => clearInterval(running));`,
    );
    for (const file of ["app.cjs", "server.cjs"])
      expect(run(cwd, ...flag, file)).toMatchObject({
        status: 0,
        warnings: [expect.stringMatching(/app\.cjs has its own copy.*registerBackend/)],
      });
  });

  test("a warning names a plugin's own copy of BullMQ if it is loaded but not registered", () => {
    const cwd = bullProject({});
    const nested = join(cwd, "node_modules/plugin/node_modules/bullmq");
    for (const part of ["package.json", "dist/cjs"])
      cpSync(`node_modules/bullmq/${part}`, join(nested, part), { recursive: true });
    writeFileSync(join(cwd, "node_modules/plugin/index.js"), 'module.exports = require("bullmq");');
    const warningsOf = (code: string) => {
      const { status, warnings } = run(
        cwd,
        "-e",
        `const { registerBackend } = require("hearsay/bullmq/register"); ${code}`,
      );
      expect(status).toBe(0);
      return warnings;
    };
    expect(warningsOf('require("plugin")')).toEqual([expect.stringMatching(/another copy.*plugin.*"overrides"/)]);
    expect(warningsOf('registerBackend(require("plugin"))')).toEqual([]);
    expect(warningsOf('require("bullmq")')).toEqual([]);
  });

  test.skipIf(hasNoOthers)("Jest's setupFiles reaches the copy of a test file", () => {
    const cwd = bullProject({
      "jest.config.json": JSON.stringify({ setupFiles: ["hearsay/bullmq/register"] }),
      "mail.test.js": `test("adds", async () => {
        const queue = new (require("bullmq").Queue)("mail", { connection: { path: "no-redis.sock" } });
        process.stdout.write((await queue.add("welcome", {})).name + "\\n");
        await queue.close();
      }, ${patienceMs});`,
    });
    expect(run(cwd, within("jest/bin/jest.js"))).toEqual(added);
  });
});

test("a Redis client is reported once, and a database changes no qualified name", () => {
  const cwd = bullProject({
    "app.mjs": `${head} import { Redis } from "ioredis";
      const client = new Redis({ ...connection, db: 3, lazyConnect: true });
      const harmless = [{ db: 0 }, { url: "redis://127.0.0.1:1" }, { url: "not a URL" }];
      const all = [...harmless, { db: 1 }, { db: "1" }, { url: "redis://:secret@127.0.0.1:1/2" }, client, client];
      const queues = all.map((connection) => new Queue("mail", { connection }));
      console.log(...new Set(queues.map((queue) => queue.qualifiedName)), client.status);
      await Promise.all(queues.map((queue) => queue.close()));`,
  });
  linkPackage(cwd, "ioredis");
  const warnings = [expect.stringContaining("Redis client")];
  expect(run(cwd, ...flag, "app.mjs")).toEqual({ status: 0, stdout: "bull:mail wait\n", warnings });
});

describe("failing jobs", () => {
  const failThree = (listen: string) =>
    runProgram(`
      const queue = new Queue("mail", { connection });
      const worker = new Worker("mail", async ({ data }) => { throw new Error("no mailbox for " + data.to); }, { connection });
      ${listen};
      for (let count = 0; count < 3; count++) await queue.add("welcome", { to: "ann@example.com" }, { attempts: 2 });
      while ((await queue.getFailedCount()) < 3) await new Promise((resolve) => setTimeout(resolve, 20));
      await worker.close();
      process.exit();`);

  test("a worker without a listener warns of one first and one last attempt, without the job's data", () => {
    const { status, warnings } = failThree("");
    expect(status).toBe(0);
    expect(warnings).toEqual([
      expect.stringMatching(/"bull:mail" has failed and will be retried: no mailbox for \[payload\]/),
      expect.stringMatching(/"bull:mail" has failed and will not.*no mailbox for \[payload\].*worker.on\("failed"\)/),
    ]);
  });

  test.each(['worker.on("failed", () => {})', 'await new QueueEvents("mail", { connection }).waitUntilReady()'])(
    "%s prevents the warning",
    (listen) => {
      expect(failThree(listen)).toMatchObject({ status: 0, warnings: [] });
    },
  );

  test("a worker warns about return values that JSON empties, and completes their jobs", () => {
    const { status, warnings } = runProgram(`
      const queue = new Queue("mail", { connection });
      const values = [new Set([1]), new Set([2]), 3];
      const worker = new Worker("mail", async () => values.shift(), { connection });
      for (let count = 0; count < 3; count++) await queue.add("welcome", {});
      while ((await queue.getCompletedCount()) < 3) await new Promise((resolve) => setTimeout(resolve, 20));
      await worker.close();
      process.exit();`);
    expect(status).toBe(0);
    expect(warnings).toEqual([expect.stringContaining("hold the Set")]);
  });

  const native = (options: string) => `
    import { createPeer } from "hearsay";
    import { openQueue } from "hearsay/queue";
    const peer = await createPeer(${options}), queue = await openQueue(peer, "mail");`;

  test.each([
    [
      "BullMQ",
      `${head} await new Queue("mail", { connection }).add("poison", {}, { jobId: "poison" });
      new Worker("mail", () => process.exit(7), { connection, maxStalledCount: 9 });`,
      "has stalled 2 times",
    ],
    [
      "hearsay/queue",
      `${native("")} await queue.add("", { key: "poison", backoff: { initialMs: 1 } }); queue.work(() => process.exit(7));`,
      "has lost 2 workers",
    ],
  ])("a job of %s that keeps crashing its process is reported before its next attempt", (_, code, text) => {
    const cwd = bullProject({ "app.mjs": code });
    for (const warnings of [[], [], [expect.stringContaining(text)]])
      expect(run(cwd, ...flag, "app.mjs")).toMatchObject({ status: 7, warnings });
  });

  test("a logger gets a failure once", () => {
    const { status, stdout, warnings } = runProgram(`${native("{ logger: new console.Console(process.stdout) }")}
      queue.work(() => { throw new Error("no mailbox"); });
      await queue.add("", { attempts: 1 });
      while ((await queue.counts()).failed === 0) await new Promise((resolve) => setTimeout(resolve, 20));
      await peer.drain();`);
    expect([status, stdout.match(/no mailbox/g), warnings]).toEqual([0, ["no mailbox"], []]);
  });
});
