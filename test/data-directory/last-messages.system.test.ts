/** The last messages of a process that ends while the other processes of its data directory are busy. */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, expect, test } from "vitest";
import { createPeer } from "../../src/index.ts";
import { writeEntry } from "../../src/peer/storage/data-directory/entries.ts";
import { ProcessList } from "../../src/peer/storage/data-directory/processes.ts";
import { closedAtEnd, killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";

/** A worker that blocks until it is released, and then publishes its results before it has read its sockets. */
async function startWorker(dataDir: string) {
  const release = join(tempFolder(), "release");
  const code = `
    import { existsSync, writeSync } from "node:fs";
    import { createPeer } from "hearsay";
    const peer = await createPeer(${JSON.stringify({ dataDir, maxPauseMs: 120_000 })});
    const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    peer.listen("news", (message) => console.log(message.text().trim()));
    peer.answer("ping", () => "pong");
    process.stdin.on("data", async () => {
      writeSync(1, "busy\\n");
      while (!existsSync(${JSON.stringify(release)})) block();
      for (let result = 0; result < 3; result++) {
        peer.publish("results", "done").catch(() => {});
        for (let tick = 0; tick < 10; tick++) await null;
        block();
      }
    });
    console.log("started");`;
  const child = killedAtEnd(spawn(process.execPath, ["--input-type=module", "-e", code]));
  const lines: string[] = [];
  createInterface(child.stdout).on("line", (line) => lines.push(line));
  const prints = (line: string) => until(() => lines.includes(line), `the line ${line}`);
  await prints("started");
  return {
    prints,
    async block() {
      child.stdin.write("\n");
      await prints("busy");
    },
    release: () => writeFileSync(release, ""),
  };
}

async function startWithBusyWorkers(count: number) {
  const dataDir = tempFolder();
  const workers = await Promise.all(Array.from({ length: count }, () => startWorker(dataDir)));
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, warn: (line: string) => void warnings.push(line), error() {} };
  const api = closedAtEnd(await createPeer({ dataDir, logger }));
  api.listen("results", () => {});
  await until(() => api.neighbors().length === count, "the links");
  await api.ask("ping", "");
  for (const worker of workers) await worker.block();
  return { dataDir, api, workers, losses: () => warnings.filter((line) => line.includes("may be lost")) };
}

describe.runIf(process.platform === "linux")("busy workers", () => {
  test.each([
    ["drain", 1, true],
    ["drain", 2, false],
    ["close", 1, true],
  ] as const)("get the last messages after a quiet %s (workers: %i, retained: %s)", async (end, count, retain) => {
    const { api, workers, losses } = await startWithBusyWorkers(count);
    // The first message is larger than the window of a new connection.
    for (const text of ["large".padEnd(40_000), "last"]) api.publish("news", text, { retain }).catch(() => {});
    await api[end]({ timeoutMs: 2_000 });
    expect(losses()).toEqual([]);
    for (const worker of workers) worker.release();
    for (const worker of workers) for (const line of ["large", "last"]) await worker.prints(line);
  });

  test("make close warn if a message has left the process, but exceeds their receive buffer", async () => {
    const { api, losses } = await startWithBusyWorkers(1);
    api.publish("news", "large".padEnd(900_000)).catch(() => {});
    await api.close({ timeoutMs: 1_000 });
    expect(losses()).toHaveLength(1);
  });

  test("fail the drain if one of them may discard its unread data", async () => {
    const { dataDir, api } = await startWithBusyWorkers(2);
    const list = new ProcessList(dataDir);
    const { readsToEnd: _, ...entry } = list.entries().find(({ id }) => id !== api.id)!;
    writeEntry(list.folder, entry);
    api.publish("news", "last").catch(() => {});
    await expect(api.drain({ timeoutMs: 1_000 })).rejects.toThrow("they may be lost");
  });
});
