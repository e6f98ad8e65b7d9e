/** Dispatchers and workers of the last release compete with today's for the same slots. */
import { setTimeout as sleep, setImmediate as turn } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { beforeAll, describe, expect, test } from "vitest";
import * as today from "../../src/index.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { buildRelease, hasRelease, lastRelease } from "../../tools/build/release.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { patienceMs } from "../support/patience.ts";

const access = { listen: { host: "127.0.0.1" }, secret: createSecret() };

describe.runIf(process.env.CI || hasRelease(lastRelease))(`release ${lastRelease.version} and this version`, () => {
  let old: typeof today;

  beforeAll(async () => {
    old = await import(pathToFileURL(await buildRelease(lastRelease, tempFolder())).href);
  });

  test("jobs of both releases run once, on workers of both, within their slots", async () => {
    const peers: today.Peer[] = [];
    for (const { createPeer } of [old, today, old, old, today, today]) {
      const contacts = peers.slice(0, 1).map(({ address }) => address);
      peers.push(closedAtEnd(await createPeer({ ...access, peers: contacts })));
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
  });

  test.each(["dispatcher", "worker"])("a job that follows an upload runs, with an old %s", async (role) => {
    const first = closedAtEnd(await old.createPeer(access));
    const second = closedAtEnd(await today.createPeer({ ...access, peers: [first.address] }));
    const [dispatcher, worker] = role === "dispatcher" ? [first, second] : [second, first];
    worker.work("t", ({ payload }) => `${payload.length}`);
    const upload = dispatcher.dispatch("t", new Uint8Array(1_000_000));
    // The upload begins when the job leaves the queue, and takes several turns of the event loop.
    while (dispatcher.ownTopics()[0]!.waitingJobs > 0) await turn();
    const answers = await Promise.all([upload, dispatcher.dispatch("t", "", { timeoutMs: patienceMs })]);
    expect(answers.map((answer) => answer.text())).toEqual(["1000000", "0"]);
  });
});
