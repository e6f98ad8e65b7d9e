import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { bullPeers } from "../../integrations/bullmq/world.ts";
import { killedAtEnd, tempFolder } from "../../support/cleanup.ts";

const program = fileURLToPath(new URL("../../integrations/bullmq/service.mjs", import.meta.url));

test.each([
  ["SIGTERM", false],
  ["SIGKILL", true],
])(
  "replacing each leader after %s (files: %s) loses no job, and repeats only those of killed processes",
  async (signal, hasFiles) => {
    const [client] = await bullPeers({});
    const runsFile = join(tempFolder(), "runs");
    writeFileSync(runsFile, "");
    const runs = () =>
      readFileSync(runsFile, "utf8")
        .trim()
        .split("\n")
        .map((line) => line.split(" "));
    const children = new Map();
    async function start() {
      const dataDir = hasFiles ? tempFolder() : undefined;
      const peerOptions = { peers: [client.peer.address], maxPauseMs: 60_000, dataDir };
      const setup = JSON.stringify({ peerOptions, runsFile });
      const child = killedAtEnd(spawn(process.execPath, [program, setup], { stdio: ["ignore", "pipe", "inherit"] }));
      children.set(String(await once(child.stdout, "data")).trim(), child);
    }
    await Promise.all([start(), start(), start()]);
    const [queue, events, native] = [client.queue(), client.events(), await openQueue(client.peer, "bull:mail")];
    let [added, isAdding] = [0, true];
    const lanes = Array.from({ length: 10 }, async () => {
      while (isAdding) {
        const job = await queue.add("job", ++added);
        expect(await job.waitUntilFinished(events)).toBe(job.data);
      }
    });
    const ticks = () => runs().filter(([id]) => id.startsWith("repeat:")).length;
    const killed = new Set();
    for (let round = 0; round < 3; round++) {
      // The directories need a majority, so each new one must have its seat before the next is killed.
      if (hasFiles) await expect.poll(async () => (await native.status()).voting?.failuresTolerated).toBe(1);
      const leader = children.get((await native.status()).leader);
      if (signal === "SIGKILL") killed.add(String(leader.pid));
      leader.kill(signal);
      expect(await once(leader, "exit")).toEqual(signal === "SIGKILL" ? [null, signal] : [0, null]);
      await start();
      await expect.poll(ticks).toBeGreaterThan(ticks() + 1);
    }
    isAdding = false;
    await Promise.all(lanes);
    const all = runs();
    expect(new Set(all.map(([id]) => id).filter((id) => !id.startsWith("repeat:"))).size).toBe(added);
    const bySurvivors = all.filter(([, pid]) => !killed.has(pid)).map(([id]) => id);
    expect(bySurvivors).toEqual([...new Set(bySurvivors)]);
    expect(client.errors).toEqual([]);
  },
);
