/** Unchanged programs of BullMQ in real processes, with `hearsay/bullmq/register` and one directory. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createPeer } from "../../../src/index.ts";
import { others, type Runtime } from "../../environments/runtimes.ts";
import { closedAtEnd, killedAtEnd } from "../../support/cleanup.ts";
import { freePorts } from "../../support/ports.ts";
import { bullProject, linkPackage } from "./project.ts";

const register = "hearsay/bullmq/register";
const node: Runtime = [process.execPath, "--import", register];
const head = `
  import { once } from "node:events";
  import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
  // If the default factory were still that of Redis, it must not find a real server.
  const connection = { path: "no-redis.sock" };
  const listeners = () => process.getActiveResourcesInfo().filter((name) => name === "TCPServerWrap").length;`;
const addJob = `
  const queue = new Queue("mail", { connection });
  await queue.add("welcome", "ann");
  console.log(await queue.getWaitingCount());
  await queue.close();`;
const counts = `${head}
  const queue = new Queue("mail", { connection });
  console.log(JSON.stringify(await queue.getJobCounts("waiting", "active", "delayed", "completed")));
  await queue.close();`;

function application(
  files: Readonly<Record<string, string>>,
  variables: NodeJS.ProcessEnv = { HEARSAY_DATA_DIR: "data" },
) {
  const folder = bullProject({ "counts.mjs": counts, ...files });
  const env = { ...process.env, HEARSAY_DATA_DIR: "", ...variables };
  // The first start would warn of a relative path.
  env.HEARSAY_DATA_DIR &&= join(folder, env.HEARSAY_DATA_DIR);
  function start(file: string, [program, ...args]: Runtime = node) {
    const child = killedAtEnd(spawn(program, [...args, file], { cwd: folder, env }));
    const output = { stdout: "", stderr: "" };
    child.stdout.on("data", (text) => (output.stdout += text));
    child.stderr.on("data", (text) => (output.stderr += text));
    return {
      child,
      ended: once(child, "close").then(([code, signal]) => ({ ...output, code: code ?? signal })),
      printed: (line: string) => expect.poll(() => output.stdout + output.stderr).toContain(`${line}\n`),
    };
  }
  /** Runs a program that must end by itself, without an error or a warning. @returns its lines */
  async function run(file: string, runtime?: Runtime): Promise<string[]> {
    const { stdout, ...rest } = await start(file, runtime).ended;
    expect(rest).toEqual({ code: 0, stderr: "" });
    return stdout.trimEnd().split("\n");
  }
  return { folder, start, run, counts: async () => JSON.parse((await run("counts.mjs"))[0]) };
}

/** Runs one program. @returns its lines */
const run = (body: string, variables?: object): Promise<string[]> =>
  application({ "app.mjs": head + body }, variables).run("app.mjs");

describe("loading the register module", () => {
  const files = {
    "app.mjs": head + addJob,
    "app.cjs": `const { Queue } = require("bullmq"), connection = { path: "no-redis.sock" };
      (async () => { ${addJob} })();`,
    "first.mjs": `import "${register}"; ${head} ${addJob}`,
    "first.cjs": `require("${register}"); require("./app.cjs");`,
  };
  const flags: Record<string, string[][]> = {
    Bun: [["--preload", register]],
    Deno: [["--preload", `npm:${register}`]],
  };
  const ofNode = [
    ["--import", register],
    ["--require", register],
    ["--no-experimental-require-module", "--require", register],
  ];

  test.each(Object.entries({ "this Node.js": [process.execPath], ...others }))(
    "as a flag or as the first import makes scripts keep their jobs in the directory, in %s",
    async (name, runtime) => {
      const app = application(files);
      const ways = [
        ...(flags[name] ?? ofNode).flatMap((flag) => ["app.mjs", "app.cjs"].map((file) => [file, flag])),
        ["first.mjs", []],
        ["first.cjs", []],
      ];
      for (const [index, [file, flag]] of ways.entries())
        expect(await app.run(file, [...runtime, ...flag]), `${flag} ${file}`).toEqual([String(index + 1)]);
    },
  );

  test("starts nothing, and installs no signal handler even with a worker", async () => {
    const app = application({
      "idle.mjs": `${head} console.log(listeners());`,
      "worker.mjs": `${head}
        const worker = new Worker("mail", async () => {}, { connection });
        await worker.waitUntilReady();
        console.log(listeners(), process.eventNames().filter((name) => /^SIG/.test(String(name))).length);
        await worker.close();`,
    });
    expect(await app.run("idle.mjs")).toEqual(["0"]);
    expect(existsSync(join(app.folder, "data"))).toBe(false);
    expect(await app.run("worker.mjs")).toEqual(["1 0"]);
  });

  test("as an ES module and as CommonJS gives one peer", async () => {
    const body = `
      import { createRequire } from "node:module";
      import { getPeer } from "${register}";
      const other = createRequire(import.meta.url)("./node_modules/hearsay/lib/bullmq/register/index.cjs");
      const peer = await getPeer();
      ${addJob}
      console.log(other.getPeer === getPeer, (await other.getPeer()) === peer, listeners());
      await peer.drain();`;
    expect(await run(body)).toEqual(["1", "false true 1"]);
  });
});

describe("the environment", () => {
  test("is read when the first BullMQ object is created, and the error names a missing variable", async () => {
    const body = `
      import { getPeer } from "${register}";
      try { new Queue("mail", { connection }); } catch (error) { console.log(error.code, error.message); }
      await getPeer().catch((error) => console.log(error.code, error.message));
      process.env.HEARSAY_DATA_DIR = process.cwd() + "/data";
      ${addJob}`;
    const error = expect.stringMatching(/^bad-option .*set HEARSAY_DATA_DIR/);
    expect(await run(body, {})).toEqual([error, error, "1"]);
  });

  test("with peers and no directory makes the process a client", async () => {
    const peer = closedAtEnd(await createPeer({ listen: { host: "127.0.0.1" }, maxPauseMs: 60_000 }));
    const queue = await openQueue(peer, "bull:mail", { store: true, copies: 1 });
    const body = `
      import { getPeer } from "${register}";
      import { localQueues } from "hearsay/queue";
      const queue = new Queue("mail", { connection });
      await queue.add("welcome", "ann");
      console.log(localQueues(await getPeer())[0].role);
      await (await getPeer()).drain();`;
    expect(await run(body, { HEARSAY_PEERS: peer.address, HEARSAY_LISTEN: "127.0.0.1" })).toEqual(["client"]);
    expect((await queue.status()).counts.waiting).toBe(1);
    await queue.purge("waiting");
  });

  test("with an unusable directory makes calls reject and emit the error, until a later call can start the peer", async () => {
    const body = `
      import { rmSync, writeFileSync } from "node:fs";
      writeFileSync("data", "a file");
      const queue = new Queue("mail", { connection });
      const [[emitted], rejected] = await Promise.all([once(queue, "error"), queue.add("a", 1).catch((error) => error)]);
      console.log(emitted === rejected, rejected.message.includes("data"));
      rmSync("data");
      await queue.add("b", 2);
      console.log(await queue.getWaitingCount());
      await queue.close();`;
    expect(await run(body)).toEqual(["true true", "1"]);
  });
});

describe("configurePeer", () => {
  const imports = `import { configurePeer, getPeer } from "${register}";`;

  test("starts nothing, and gives its options to each peer, which still ends with the last object", async () => {
    const body = `${imports}
      const lines = [];
      const note = (...parts) => lines.push(JSON.stringify(parts));
      configurePeer({ dataDir: "jobs", logger: { debug() {}, info: note, warn: note, error: note } });
      console.log(listeners());
      for (let round = 0; round < 2; round++) {
        ${addJob}
        console.log(lines.splice(0).some((line) => line.includes("Listening at")));
      }`;
    expect(await run(body, {})).toEqual(["0", "1", "true", "2", "true"]);
  });

  test("throws while the peer starts or runs, and works again once it has ended", async () => {
    const body = `${imports}
      const late = () => { try { configurePeer({}); } catch (error) { console.log(error.code, error.message); } };
      const queue = new Queue("mail", { connection });
      late();
      await queue.waitUntilReady();
      late();
      await queue.close();
      configurePeer({ tags: { name: "mailer" } });
      const peer = await getPeer();
      console.log(peer.peers().find(({ id }) => id === peer.id).tags.name);
      await peer.drain();`;
    const error = expect.stringMatching(/^bad-option configurePeer was called after the peer had started/);
    expect(await run(body)).toEqual([error, error, "mailer"]);
  });

  test("leads to an error for invalid options, and for an empty list that overrides the only variable", async () => {
    const body = `${imports}
      for (const options of [null, { signal: AbortSignal.abort() }, { dataDir: "jobs", peers: [], loger: console }, { peers: [] }]) {
        try {
          configurePeer(options);
          await getPeer();
        } catch (error) {
          console.log(error.code, error.message);
        }
      }`;
    const peer = closedAtEnd(await createPeer({ listen: { host: "127.0.0.1" } }));
    expect(await run(body, { HEARSAY_PEERS: peer.address })).toEqual(
      ["needs an object", "takes no signal", "no option loger", "nowhere to keep the jobs"].map((text) =>
        expect.stringMatching(`^bad-option .*${text}`),
      ),
    );
  });
});

test("the guide's worker for production logs, answers probes, and finishes its job after two SIGTERMs", async () => {
  const section = readFileSync("docs/guides/bullmq.md", "utf8").split("\n## In production\n")[1];
  const [port] = await freePorts(1);
  const token = "a-token-for-this-test";
  const program = /```js\n(.*?)```/s
    .exec(section)[1]
    .replace('host: "::", port: 9090', `host: "127.0.0.1", port: ${port}`)
    .replace("connection: {}", 'connection: { path: "no-redis.sock" }')
    .replace(
      /console\.log\(.*?\)/,
      '{ console.log("running"); await new Promise((go) => process.once("SIGUSR2", go)); }',
    );
  const app = application(
    { "worker.mjs": program, "add.mjs": head + addJob },
    { HEARSAY_DATA_DIR: "data", HEARSAY_NETWORK: "guide-test", HEARSAY_HTTP_TOKEN: token },
  );
  await app.run("add.mjs");
  const { child, printed, ended } = app.start("worker.mjs", [process.execPath]);
  const get = (path: string, headers = {}) => fetch(`http://127.0.0.1:${port}/${path}`, { headers });
  const statusOf = async (path: string) => (await get(path)).status;
  await printed("running");
  await expect.poll(() => statusOf("readyz")).toBe(200);
  expect([await statusOf("healthz"), await statusOf("metrics")]).toEqual([200, 401]);
  expect(await (await get("api/v1/directory", { authorization: `Bearer ${token}` })).text()).toContain(
    '"name":"mailer"',
  );
  child.kill("SIGTERM");
  await expect.poll(() => statusOf("readyz")).toBe(503);
  // npm passes on a signal that the process group has already had.
  child.kill("SIGTERM");
  child.kill("SIGUSR2");
  expect(await ended).toMatchObject({ code: 0, stderr: "", stdout: expect.stringContaining("Listening at") });
  expect(await app.counts()).toEqual({ waiting: 0, active: 0, delayed: 0, completed: 1 });
});

describe("the peer", () => {
  test("runs the calls that were made before its start in their order", async () => {
    const body = `
      const queue = new Queue("mail", { connection });
      await Promise.all([queue.add("old", 1, { jobId: "a" }), queue.remove("a"), queue.add("new", 2, { jobId: "a" })]);
      console.log((await queue.getWaiting()).map(({ name }) => name).join());
      await queue.close();`;
    expect(await run(body)).toEqual(["new"]);
  });

  test("finishes a call that was made before its start, although the queue is closed at once", async () => {
    const app = application({
      "app.mjs": `${head}
        const queue = new Queue("mail", { connection });
        const adding = queue.getBackend().addJob({ name: "welcome", data: "{}", opts: {}, timestamp: Date.now() });
        await queue.close();
        await adding;`,
    });
    await app.run("app.mjs");
    expect(await app.counts()).toMatchObject({ waiting: 1 });
  });

  test("ends with the last object, whichever kind that is, and starts again for the next one", async () => {
    const body = `
      const settled = () => new Promise((resolve) => setTimeout(() => resolve(listeners()), 1));
      for (let last = 0; last < 4; last++) {
        const all = [
          new Queue("mail", { connection }),
          new Worker("mail", async (job) => job.data, { connection }),
          new QueueEvents("mail", { connection }),
          new FlowProducer({ connection }),
        ];
        await all[0].upsertJobScheduler("yearly", { pattern: "0 0 1 1 *", startDate: Date.now() + 60_000 });
        const result = await (await all[0].add("welcome", last)).waitUntilFinished(all[2]);
        for (const one of all.toSpliced(last, 1)) await one.close();
        const before = await settled();
        await all[last].close();
        console.log(result, before, await settled());
      }`;
    expect(await run(body)).toEqual(["0 1 0", "1 1 0", "2 1 0", "3 1 0"]);
  });

  test("is replaced by a new peer for an object that is created during its shutdown", async () => {
    const body = `
      let queue = new Queue("mail", { connection });
      for (let microtasks = 1; microtasks < 300; microtasks *= 2) {
        await queue.add("welcome", {});
        const closing = queue.close();
        for (let round = 0; round < microtasks; round++) await undefined;
        queue = new Queue("mail", { connection });
        await closing;
      }
      console.log(await queue.getWaitingCount());
      await queue.close();`;
    expect(await run(body)).toEqual(["9"]);
  });

  test("does not outlive objects that are closed before it has started", async () => {
    const body = `
      await new Queue("mail", { connection }).close();
      await new QueueEvents("mail", { connection }).close();
      await new Worker("mail", async () => {}, { connection }).close(true);
      await new Worker("mail", async () => {}, { connection }).close();
      console.log("closed");`;
    expect(await run(body)).toEqual(["closed"]);
  });

  test("ends after a forced close without waiting for the job, which is left for the next worker", async () => {
    const app = application({
      "app.mjs": `${head} ${addJob}
        const worker = new Worker("mail", () => new Promise(() => {}), { connection });
        await once(worker, "active");
        await worker.close(true);
        console.log("closed");`,
    });
    expect(await app.run("app.mjs")).toEqual(["1", "closed"]);
    expect(await app.counts()).toMatchObject({ waiting: 1, active: 0 });
  });

  test("gives up its start after a forced close, if the peers that it was given never answer", async () => {
    const body = `
      import { createServer } from "node:net";
      const silent = createServer().listen(0, "127.0.0.1");
      await once(silent, "listening");
      process.env.HEARSAY_PEERS = "127.0.0.1:" + silent.address().port;
      const worker = new Worker("mail", async () => {}, { connection });
      const [socket] = await once(silent, "connection");
      const ready = worker.waitUntilReady().catch((error) => error.code);
      await worker.close(true);
      console.log(await ready);
      socket.destroy();
      silent.close();`;
    expect(await run(body, { HEARSAY_LISTEN: "127.0.0.1" })).toEqual(["closed"]);
  });

  test("belongs to the application after getPeer, and its drain closes the workers", async () => {
    const app = application({
      "app.mjs": `${head}
        import { getPeer } from "${register}";
        const peer = await getPeer();
        ${addJob}
        peer.answer("greet", () => "hello");
        console.log((await peer.request("greet")).text());
        const draining = new Promise((resolve) => peer.onDrain(() => resolve()));
        const worker = new Worker("mail", async () => {
          await draining;
          const queue = new Queue("mail", { connection });
          await queue.add("follow-up", {}, { delay: 3_600_000 });
          await queue.close();
        }, { connection });
        await once(worker, "active");
        await peer.drain();
        const next = await getPeer();
        console.log(worker.isRunning(), next === peer);
        await next.drain();`,
    });
    expect(await app.run("app.mjs")).toEqual(["1", "hello", "false false"]);
    expect(await app.counts()).toEqual({ waiting: 0, active: 0, delayed: 1, completed: 1 });
  });
});

test.each([false, true])(
  "a sandboxed processor inherits the backend and adds a job (threads: %s)",
  async (useWorkerThreads) => {
    const app = application({
      "processor.mjs": `${head}
      export default async function () {
        const queue = new Queue("reports", { connection });
        await queue.add("report", "from the sandbox");
        await queue.close();
      }`,
      "app.mjs": `${head}
      const options = { connection, useWorkerThreads: ${useWorkerThreads} };
      const sandboxed = new Worker("mail", new URL("processor.mjs", import.meta.url), options);
      const reports = new Worker("reports", async (job) => job.data, { connection });
      sandboxed.on("failed", (_job, error) => console.error(error));
      const done = Promise.all([once(reports, "completed"), once(sandboxed, "completed")]);
      const queue = new Queue("mail", { connection });
      await queue.add("welcome", {});
      console.log((await done)[0][1]);
      await Promise.all([queue, reports, sandboxed].map((one) => one.close()));`,
    });
    expect(await app.run("app.mjs")).toEqual(["from the sandbox"]);
  },
);

test("the shutdown hooks of NestJS finish the running job and release the directory", async () => {
  const app = application({
    "app.mjs": `${head}
      import "reflect-metadata";
      import { readdirSync } from "node:fs";
      import { BullModule, getQueueToken, Processor, WorkerHost } from "@nestjs/bullmq";
      import { Module } from "@nestjs/common";
      import { NestFactory } from "@nestjs/core";
      class Mailer extends WorkerHost {
        async process() {
          const closing = once(this.worker, "closing");
          console.log("running");
          await closing;
        }
      }
      class App {}
      Processor("mail")(Mailer);
      Module({
        imports: [BullModule.forRoot({ connection }), BullModule.registerQueue({ name: "mail" })],
        providers: [Mailer],
      })(App);
      const app = await NestFactory.createApplicationContext(App, { logger: false });
      app.enableShutdownHooks();
      const isLocked = () => !readdirSync("data/hearsay.lock")[0].endsWith(".free");
      // NestJS raises the signal again after its hooks.
      const { kill } = process;
      process.kill = (pid, signal) => {
        if (signal === "SIGTERM") console.log("locked", isLocked());
        return kill(pid, signal);
      };
      const queue = app.get(getQueueToken("mail"));
      await queue.add("reminder", {}, { delay: 3_600_000 });
      console.log("locked", isLocked());
      await queue.add("welcome", {});`,
  });
  for (const name of ["@nestjs", "reflect-metadata"]) linkPackage(app.folder, name);
  const { child, printed, ended } = app.start("app.mjs");
  await printed("running");
  child.kill("SIGTERM");
  expect(await ended).toMatchObject({ code: "SIGTERM", stderr: "", stdout: "locked true\nrunning\nlocked false\n" });
  expect(await app.counts()).toEqual({ waiting: 0, active: 0, delayed: 1, completed: 1 });
});
