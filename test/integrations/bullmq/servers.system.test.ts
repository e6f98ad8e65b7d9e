/** Processes of one data directory that open a queue with different Redis servers. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { killedAtEnd } from "../../support/cleanup.ts";
import { inTime } from "../../support/patience.ts";
import { bullProject } from "./project.ts";

/** Makes each call that it is sent on a new `Queue`, and answers with the result or the error. */
const program = `
  import { getPeer } from "hearsay/bullmq/register";
  import { Queue } from "bullmq";
  const peer = await getPeer();
  process.on("message", async ({ name, options, method }) => {
    if (method === "drain") return peer.drain().then(() => process.disconnect());
    const queue = new Queue(name, options).on("error", () => {});
    const call = method === "add" ? queue.add("job", {}).then(() => queue.count()) : queue.waitUntilReady();
    process.send(await call.then((count) => count ?? "open", ({ code, message }) => code + ": " + message));
  });
  process.send("started");`;

const on = (port: number, host = "127.0.0.1") => ({ connection: { host, port } });
const refusal = /^bad-option: .*two Redis servers.*own prefix.*connection: \{\}/;

function deployment() {
  const cwd = bullProject({ "app.mjs": program });
  async function start() {
    const env = { ...process.env, HEARSAY_DATA_DIR: join(cwd, "data") };
    const child = killedAtEnd(fork("app.mjs", { cwd, env, execArgv: [] }));
    const answer = async () => (await inTime(once(child, "message"), "the process answers"))[0];
    const call = (method: string, options: object, name = "mail") => {
      child.send({ name, options, method });
      return answer();
    };
    const end = (how: "drain" | "SIGKILL") => {
      if (how === "drain") child.send({ method: how });
      else child.kill(how);
      return inTime(once(child, "exit"), "the process ends");
    };
    await answer();
    return { child, call, end };
  }
  const claims = () => readdirSync(join(cwd, "data/processes")).filter((name) => name.endsWith(".bullmq"));
  return { start, claims };
}

test("a second server is refused while the first one's process runs, and stays refused after it", async () => {
  const { start } = deployment();
  const [first, second] = [await start(), await start()];
  expect(await first.call("add", on(1))).toBe(1);
  const answer = await second.call("add", on(2));
  expect(answer).toMatch(refusal);
  expect(answer).toContain(`localhost:1 (by the running process ${first.child.pid}) and localhost:2`);
  expect(await first.call("add", on(1))).toBe(2);
  await first.end("drain");
  expect(await second.call("add", on(2))).toMatch(refusal);
});

test("another name of loopback, no server, or another prefix, database or queue is accepted", async () => {
  const { start } = deployment();
  const [first, second] = [await start(), await start()];
  await first.call("add", on(1));
  expect(await second.call("add", on(1, "::1"))).toBe(2);
  expect(await second.call("add", { connection: {} })).toBe(3);
  expect(await second.call("add", { ...on(2), prefix: "other" })).toBe(1);
  expect(await second.call("add", { connection: { port: 2, db: 1 } })).toBe(1);
  expect(await second.call("add", on(2), "letters")).toBe(1);
});

test.each(["drain", "SIGKILL"] as const)("after a %s, a process with a new address gets the jobs", async (how) => {
  const { start, claims } = deployment();
  const [first, successor] = [await start(), await start()];
  await first.call("add", on(1));
  await first.end(how);
  expect(await successor.call("add", on(2))).toBe(2);
  await successor.end("drain");
  expect(claims()).toEqual([]);
});

test("a stalled process keeps its server", async () => {
  const { start } = deployment();
  const [first, second] = [await start(), await start()];
  await first.call("add", on(1));
  first.child.kill("SIGSTOP");
  expect(await second.call("open", on(2))).toMatch(refusal);
});

test("of three processes that open a queue at once, exactly one gets it", async () => {
  const { start } = deployment();
  const all = await Promise.all([start(), start(), start()]);
  for (let queue = 0; queue < 50; queue++) {
    const answers = await Promise.all(all.map(({ call }, at) => call("open", on(at + 1), `mail-${queue}`)));
    expect(answers.sort()).toEqual([expect.stringMatching(refusal), expect.stringMatching(refusal), "open"]);
  }
});
