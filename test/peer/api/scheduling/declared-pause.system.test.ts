/** On real sockets, a declared pause must have been written before the first job blocks the event loop. */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { createPeer } from "../../../../src/index.ts";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import { closedAtEnd, killedAtEnd, tempFolder } from "../../../support/cleanup.ts";
import { until } from "../../../support/patience.ts";

/** Longer than a suspect without a pause has with the preset `local`. */
const graceMs = 3_000;

/** The jobs come from the worker's own process, so they need no round trip. A message has just been written too. */
const programs = {
  "queue.work": `
    const queue = await openQueue(peer, "render", { store: true, copies: 1 });
    await queue.add("page");
    await peer.publish("news", "starting");
    peer.publish("news", "started").catch(() => {});
    await null;
    queue.work(block);`,
  "peer.work": `
    await peer.publish("news", "starting");
    peer.publish("news", "started").catch(() => {});
    await null;
    peer.work("render", block);
    await peer.dispatch("render", "page");`,
  "peer.work, or the code right after that call": `
    await new Promise((resolve) => setTimeout(resolve, 500));
    peer.work("render", () => {});
    block();`,
  "peer.work, when a frame of an overdue timer is due too": `
    await new Promise((resolve) => setTimeout(resolve, 500));
    peer.answer("status", () => "");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
    peer.work("render", () => {});
    block();`,
};

async function blockInFirstJob(program: string, env = {}) {
  const options = { listen: { host: "127.0.0.1" }, secret: createSecret(), preset: "local" } as const;
  const watcher = closedAtEnd(await createPeer(options));
  closedAtEnd(await createPeer({ ...options, peers: [watcher.address] }));
  const statuses: string[] = [];
  const release = join(tempFolder(), "release");
  const code = `
    import { existsSync, writeSync } from "node:fs";
    import { createPeer } from "hearsay";
    import { openQueue } from "hearsay/queue";
    const peer = await createPeer(${JSON.stringify({ ...options, peers: [watcher.address] })});
    function block() {
      writeSync(1, peer.id + "\\n");
      while (!existsSync(${JSON.stringify(release)})) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    }
    ${program}`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", code], { env: { ...process.env, ...env } });
  createInterface(killedAtEnd(child).stdout).on("line", (id) => {
    for (const type of ["suspect", "alive", "dead"] as const)
      watcher.on(type, ({ peer }) => void (peer.id === id && statuses.push(type)));
  });
  await until(() => statuses.length > 0, "the stall is noticed");
  return { statuses, release: () => writeFileSync(release, "") };
}

test.each(Object.entries(programs))(
  "a process stays a member while blocked by the first job of %s",
  async (_, program) => {
    const { statuses, release } = await blockInFirstJob(program);
    await sleep(graceMs);
    release();
    await until(() => statuses.length > 1, "the stall ends");
    expect(statuses.slice(0, 2)).toEqual(["suspect", "alive"]);
  },
);

test("a job that waits in the worker's own replica starts only after a turn of the event loop", async () => {
  // Only a process whose code is warm gets to the job within one time slice.
  for (let round = 0; round < 5; round++) {
    const peer = closedAtEnd(await createPeer());
    const queue = await openQueue(peer, "render", { store: true, copies: 1 });
    await queue.add("page");
    await sleep(50);
    let hasTurned = false;
    setImmediate(() => (hasTurned = true));
    expect(await new Promise((resolve) => queue.work(() => resolve(hasTurned)))).toBe(true);
  }
});

test("HEARSAY_MAX_PAUSE_MS=0 keeps a worker from declaring a pause", async () => {
  const { statuses } = await blockInFirstJob(programs["peer.work"], { HEARSAY_MAX_PAUSE_MS: "0" });
  await expect.poll(() => statuses, { timeout: 25_000 }).toContain("dead");
});
