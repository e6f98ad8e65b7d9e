/** Files that releases wrote, with `write-files.ts`. They are never written again: a later release gets a folder of its own. */
import { execFileSync } from "node:child_process";
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import type { Latest, PeerOptions } from "../../../src/index.ts";
import { readScenario } from "../../../src/operate/cli/commands/sim/scenario-file.ts";
import { releases } from "../../../tools/build/release.ts";
import { failedOf } from "../../durable/queue/support/world.ts";
import { everyByte, secret, values, writtenAt } from "../../released/contents.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { tempFolder } from "../../support/cleanup.ts";

describe.each(Object.keys(releases))("files of release %s", (version) => {
  const stored = `test/released/${version}`;
  let folder: string;

  beforeEach(() => {
    folder = tempFolder();
    for (const { name } of readdirSync(stored, { withFileTypes: true }).filter((one) => one.isFile()))
      writeFileSync(join(folder, name), readFileSync(join(stored, name)), { mode: 0o600 });
  });

  const textOf = (name: string) => readFileSync(join(stored, name), "utf8");
  const linesOf = (text: string) =>
    text
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
  const run = (...words: string[]) => execFileSync(process.execPath, words, { cwd: folder, encoding: "utf8" });
  const contentOf = (map: Latest) =>
    Object.fromEntries(map.entries().map(({ key, payload }) => [key, payload.toString("latin1")]));

  async function open(options: PeerOptions, file?: string) {
    const peer = await startTestPeer({ ...options, listen: { host: "127.0.0.1" }, preset: "wan" });
    const troubles: string[] = [];
    peer.on("storage", ({ message }) => troubles.push(message));
    const map = peer.latest("settings", { file });
    await map.ready();
    expect(troubles).toEqual([]);
    return { peer, map };
  }

  test.each([
    ["plain.map", "without", {}],
    ["plain.map", "with", { secret }],
    ["signed.map", "without", {}],
    ["signed.map", "with", { secret }],
  ])(
    "%s opens intact %s a secret, reaches a newcomer, and stays intact after a change",
    async (name, _how, options) => {
      const whole = Object.fromEntries([...values].map(([key, value]) => [key, value.toString("latin1")]));
      whole.default = "standard";
      const first = await open(options, join(folder, name));
      expect(contentOf(first.map)).toEqual(whole);
      expect(new Date(first.map.get("color")!.writtenAt).setUTCHours(0, 0, 0, 0)).toBe(writtenAt);
      const newcomer = await open({ ...options, peers: [first.peer.address] });
      await expect.poll(() => contentOf(newcomer.map)).toEqual(whole);
      first.map.set("added", "today");
      await first.peer.close();
      await newcomer.peer.close();
      expect(contentOf((await open(options, join(folder, name))).map)).toEqual({ ...whole, added: "today" });
    },
  );

  test.skipIf(["0.2", "0.3", "0.4"].includes(version))("a queue opens with its jobs in every state", async () => {
    const dataDir = tempFolder();
    cpSync(join(folder, "mail.queue"), join(dataDir, "mail.queue"));
    const start = () => startTestPeer({ dataDir, network: "hearsay", listen: { host: "127.0.0.1" } });
    const peer = await start();
    const troubles: string[] = [];
    peer.on("storage", ({ message }) => troubles.push(message));
    const queue = await openQueue(peer, "mail");
    const { isPaused, counts } = await queue.status();
    // The job that was running is due again as soon as the leader finds that its worker is gone.
    expect([isPaused, counts.waiting + counts.running + counts.delayed, counts.failed]).toEqual([true, 5, 1]);
    const failed = (await failedOf(queue)).map((job) => [job.text(), job.attempts, job.error, job.headers]);
    expect(failed).toEqual([["failed", 3, "Zoë is away", { tenant: "a" }]]);
    for (const dedupeKey of ["clé", "backoff"]) await queue.add("duplicate", { dedupeKey });

    const jobs: unknown[] = [];
    queue.work((job) => jobs.push([job.payload.toString("latin1"), job.attempt, job.headers]));
    await queue.resume();
    const rest = { waiting: 0, delayed: 2, running: 0, failed: 1 };
    await expect.poll(() => queue.counts()).toEqual(rest);
    expect(jobs).toEqual([
      ["urgent", 1, {}],
      [everyByte.toString("latin1"), 1, { tenant: "ü" }],
      ["running", 2, {}],
    ]);
    await peer.close();
    expect(await (await openQueue(await start(), "mail")).counts()).toEqual(rest);
    expect(troubles).toEqual([]);
  });

  test("an identity gives the same id, and its epoch still increases when the clock is behind", () => {
    const program = `
    Date.now = () => Math.floor(${writtenAt - 3_600_000} + performance.now());
    const { createPeer } = await import(${JSON.stringify(resolve("lib/index.js"))});
    const peer = await createPeer({ identity: "identity.pem" });
    console.log(JSON.stringify(peer.peers()[0]));
    await peer.close();`;
    const self = JSON.parse(run("--input-type=module", "--eval", program));
    expect(self).toMatchObject({ id: textOf("id.txt"), epoch: Number(textOf("identity.pem.epoch")) + 1 });
  });

  test("a scenario runs with the same faults", () => {
    run(resolve("lib/cli/main.js"), "sim", "--scenario", "scenario.json", "--trace", "again.ndjson");
    const starts = (trace: string) => linesOf(trace).filter(({ event }) => event === "started").length;
    expect(starts(readFileSync(join(folder, "again.ndjson"), "utf8"))).toBe(starts(textOf("trace.ndjson")));
  });

  test("scenarios with every kind of fault are read whole", () => {
    for (const scenario of linesOf(textOf("swarm.ndjson"))) {
      writeFileSync(join(folder, "drawn.json"), JSON.stringify(scenario));
      expect(readScenario(join(folder, "drawn.json"))).toMatchObject(scenario);
    }
  });

  test("a trace is replayed whole", () => {
    const replayed = run(resolve("lib/cli/main.js"), "sim", "replay", "trace.ndjson", "--json");
    expect(linesOf(replayed)).toEqual(linesOf(textOf("trace.ndjson")));
  });
});
