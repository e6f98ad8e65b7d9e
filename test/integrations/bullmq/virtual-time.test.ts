/** The adapter's clock and timers are those of its peer. */
import { expect, test } from "vitest";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { createTestNetwork } from "../../../src/sim/test-network.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { alone, bullOn, bullPeers } from "./world.ts";

async function virtualBull() {
  const network = closedAtEnd(await createTestNetwork({ peers: 1 }));
  return { network, ...bullOn(createBackendFactory(network.peers[0]!, alone)) };
}

test("a scheduler and a claim read the clock of a virtual peer", async () => {
  const { network, queue, worker } = await virtualBull();
  const startedAt = network.now;
  await network.until(queue().upsertJobScheduler("s", { every: 60_000 }));
  const job = await network.until(worker(null).getNextJob("token"));
  for (const at of [Number(job.id!.split(":")[2]), job.processedOn]) {
    expect(at).toBeGreaterThanOrEqual(startedAt);
    expect(at).toBeLessThanOrEqual(network.now);
  }
});

test("the next run of a job scheduler neither delays nor fails the last drain", async () => {
  const { network, queue } = await virtualBull();
  const mail = queue();
  await network.until(mail.upsertJobScheduler("s", { every: 60_000, startDate: network.now + 3_600_000 }));
  expect(await network.until(mail.getDelayedCount())).toBe(1);
  const startedAt = network.now;
  await network.until(network.peers[0]!.drain());
  expect(network.now - startedAt).toBeLessThan(3_000);
});

test("a paused worker's wait for a job takes virtual time", async () => {
  const { network, worker } = await virtualBull();
  const paused = worker(null);
  await network.until(paused.pause(true));
  const startedAt = network.now;
  await network.until(paused.getBackend().waitForJob(5));
  expect(network.now - startedAt).toBe(1_000);
});

test("closing the peer ends a wait for a job, and later waits still yield to timers", async () => {
  const [{ peer, queue }] = await bullPeers(alone);
  const backend = queue().getBackend();
  await backend.waitUntilReady();
  const closed = peer.close();
  await Promise.all([backend.waitForJob(5), closed]);
  await backend.disconnectBlocking();
  let hasFired = false;
  setTimeout(() => {
    hasFired = true;
  });
  await backend.waitForJob(5);
  expect(hasFired).toBe(true);
});
