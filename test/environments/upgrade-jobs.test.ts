/** Dispatchers and workers of release 0.3, which know no credits, compete with today's for the same slots. */
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { buildRelease, hasRelease, releases } from "../../build/release.js";
import * as today from "../../src/index.js";
import { closedAtEnd, tempFolder } from "../support/cleanup.js";

const release = releases["0.3"];

test.runIf(process.env.CI || hasRelease(release))(
  "jobs of both releases run once, on workers of both, within their slots",
  async () => {
    const old: typeof today = await import(pathToFileURL(await buildRelease(release, tempFolder())).href);
    const peers: today.Peer[] = [];
    for (const { createPeer } of [old, today, old, old, today, today]) {
      const contacts = peers.slice(0, 1).map(({ address }) => address);
      peers.push(closedAtEnd(await createPeer({ listen: { host: "127.0.0.1" }, peers: contacts })));
    }
    await Promise.all(peers.map((peer) => peer.ready({ atLeast: peers.length })));
    const [workers, dispatchers] = [peers.slice(0, 2), peers.slice(2)];
    const runs: string[] = [];
    const mostRunning = workers.map(() => 0);
    for (const [index, worker] of workers.entries()) {
      let running = 0;
      const work = async (job: today.Job) => {
        runs.push(job.text());
        mostRunning[index] = Math.max(mostRunning[index]!, ++running);
        await sleep(10);
        running--;
        if (job.text() === "unknown") throw new today.AnswerError("unknown-item");
      };
      worker.work("t", work, { concurrency: 2 });
    }
    const answers = await Promise.all(
      dispatchers.map(({ id }, place) =>
        Promise.all(
          Array.from({ length: 50 }, (_, i) => dispatchers[place]!.dispatch("t", `${id} ${i}`, { attempts: 1 })),
        ),
      ),
    );
    expect([runs.length, new Set(runs).size, mostRunning]).toEqual([200, 200, [2, 2]]);
    expect(answers.map((ofOne) => new Set(ofOne.map(({ peer }) => peer.id)).size)).toEqual([2, 2, 2, 2]);

    await workers[0]!.drain();
    await expect(dispatchers[0]!.dispatch("t", "unknown")).rejects.toMatchObject({ code: "failed" });
    expect(runs.length).toBe(201);
  },
);
