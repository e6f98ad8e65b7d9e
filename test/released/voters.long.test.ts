/** The three voters that `write-voters.ts` has let each release write. `c` lacks the last confirmed job. */
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import type { Peer } from "../../src/index.ts";
import { releasesSince } from "../../tools/build/release.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { tempFolder } from "../support/cleanup.ts";
import { secret, voterQueues } from "./contents.ts";
import { expectOrders, expectReports } from "./expected-queues.ts";
import { restoreDirectory } from "./restore-directory.ts";

const options = { network: "shop", secret, listen: { host: "127.0.0.1" }, maxPauseMs: 60_000 };
/** A peer that stores nothing. The machines find each other through its address. */
let contact: Peer;
beforeEach(async () => {
  contact = await startTestPeer(options);
});

async function startOn(dataDir: string): Promise<Peer> {
  const peer = await startTestPeer({ ...options, dataDir, peers: [contact.address] });
  const troubles: string[] = [];
  peer.on("storage", ({ message }) => troubles.push(message));
  peer.on("queue-trouble", () => {});
  onTestFinished(() => expect(troubles).toEqual([]));
  return peer;
}

async function expectVoters(peer: Peer, voters: number, present = voters): Promise<void> {
  for (const name of voterQueues) {
    const queue = await openQueue(peer, name);
    const read = async () => {
      const { voters = [], ...voting } = (await queue.status()).voting ?? {};
      return { ...voting, voters: voters.length, present: voters.filter(({ isPresent }) => isPresent).length };
    };
    const failuresTolerated = present === 3 ? 1 : 0;
    await expect.poll(read, { message: name }).toMatchObject({ voters, present, hasMajority: true, failuresTolerated });
  }
}

async function expectUnavailable(peer: Peer): Promise<void> {
  const refusal = { code: "timeout", message: expect.stringContaining("majority") };
  const queues = await Promise.all(voterQueues.map((name) => openQueue(peer, name)));
  for (const queue of queues) await expect.poll(async () => (await queue.status()).founding?.cause).toBe("upgrade");
  const calls = queues.flatMap((queue) => [queue.get("last", { waitMs: 2_000 }), queue.pause({ waitMs: 2_000 })]);
  await Promise.all(calls.map((call) => expect(call).rejects.toMatchObject(refusal)));
}

async function expectWhole(peer: Peer): Promise<void> {
  await expectReports(await openQueue(peer, "reports"), { isPaused: true });
  await expectOrders(peer);
  const mail = await openQueue(peer, "mail");
  await mail.add("new");
  const runs: string[] = [];
  mail.work((job) => void runs.push(job.text()));
  await expect.poll(() => mail.counts()).toEqual({ waiting: 0, delayed: 0, running: 0, failed: 0 });
  expect(runs.sort()).toEqual(["last", "new", "running"]);
}

const versions = releasesSince("0.8").map(({ version }) => version);

describe.each(versions)("the voters of release %s", (version) => {
  const start = (name: string) => startOn(restoreDirectory(`test/released/${version}/voters/${name}`));

  test.each([
    ["a", "b"],
    ["b", "c"],
    ["c", "a"],
  ])("%s waits alone, and has every confirmed job together with %s", async (first, second) => {
    const one = await start(first);
    await expectUnavailable(one);
    await start(second);
    await expectVoters(one, 2);
    await expectWhole(one);
  });

  test("an empty directory does not give the outdated voter a majority", async () => {
    const outdated = await start("c");
    const empty = await startOn(tempFolder());
    await empty.ready({ atLeast: 3 });
    // Its replica starts later than its peer.
    const mail = await openQueue(empty, "mail");
    await expect.poll(async () => (await mail.status()).replicas.length).toBe(2);
    await Promise.all([expectUnavailable(outdated), expectUnavailable(empty)]);
  });

  test("all three vote again, and survive the failure of one", async () => {
    const c = await start("c");
    await start("b");
    const a = await start("a");
    await expectVoters(c, 3);
    await a.close();
    await expectVoters(c, 3, 2);
    await expectWhole(c);
  });
});
