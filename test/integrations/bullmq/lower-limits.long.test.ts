/** Jobs that were stored under higher limits are not deleted because a process with lower ones loads them. */
import { expect, test } from "vitest";
import { jobsOf, virtualWorld } from "./virtual-world.ts";

/** A queue's share of this disk holds about 35 finished jobs with the payload `mail`. */
const smallDisk = 1_000_000;
const mail = "x".repeat(10_000);
const stored = { failed: 60, completed: 10, waiting: 1 };

/** The options of a run whose scheduler plans no further one. */
const runOf = (index: number) => ({
  jobId: `repeat:old:${1_700_000_000_000 + index}`,
  repeatJobKey: "old",
  repeat: { every: 1_000, limit: 1, count: 1 },
});

/** By default, the jobs are the runs of a scheduler, because no other failed job is ever evicted. */
async function filledWorld(optsOf: (index: number) => object = runOf) {
  const world = await virtualWorld();
  /** Starts a process on a data directory, whose application opens the queue. */
  async function service(dataDir: string, options: object, diskBytes?: number) {
    const { peer, queue } = await world.start({ dataDir, ...options }, diskBytes);
    await world.until(queue().waitUntilReady());
    await world.network.advance(3_000);
    return { drain: () => world.until(peer.drain()) };
  }
  const first = await service("disk", { copies: 1 });
  const client = await world.start();
  const [queue, worker] = [client.queue(), client.worker()];
  await world.until(queue.addBulk(jobsOf(71, mail, optsOf)));
  await worker.run(60, "failed");
  await worker.run(10, "completed");
  const counts = async () => {
    await world.network.advance(5_000);
    return world.until(queue.getJobCounts());
  };
  return { ...world, service, first, queue, worker, counts };
}

const limits = [
  ["capacity of the disk", {}, smallDisk],
  ["maxJobs", { maxJobs: 30 }, undefined],
  ["maxBytes", { maxBytes: 300_000 }, undefined],
] as const;

test.each(limits)(
  "a lower %s deletes nothing at the start, and then failed runs only for new jobs",
  async (_name, options, diskBytes) => {
    const { service, until, first, queue, worker, counts } = await filledWorld();
    await first.drain();
    await service("disk", { copies: 1, ...options }, diskBytes);
    expect(await counts()).toMatchObject(stored);
    const job = await worker.next();
    await until(job.updateProgress(50));
    await until(job.moveToCompleted(1, job.token, false));
    expect(await counts()).toMatchObject({ failed: 60 });
    await until(queue.addBulk(jobsOf(5, mail)));
    const { failed, completed } = await counts();
    expect(completed).toBe(0);
    expect(failed).toBeGreaterThanOrEqual(55);
    expect(failed).toBeLessThan(60);
  },
);

test.each(limits)(
  "failed runs that exceed a lower %s do not grow over many restarts",
  async (_name, options, diskBytes) => {
    const { service, until, first, queue, worker, counts } = await filledWorld();
    for (let restart = 0, replica = first; restart < 20; restart++) {
      await replica.drain();
      replica = await service("disk", { copies: 1, ...options }, diskBytes);
      await until(queue.add("job", mail, runOf(100 + restart)));
      await worker.run(1, "failed");
    }
    expect((await counts()).failed).toBeLessThanOrEqual(61);
  },
);

test.each(limits)(
  "failed jobs that exceed a lower %s all stay, and can be retried",
  async (_name, options, diskBytes) => {
    const { service, until, first, queue, worker, counts } = await filledWorld(() => ({}));
    await first.drain();
    await service("disk", { copies: 1, ...options }, diskBytes);
    await expect(until(queue.add("job", mail))).rejects.toMatchObject({ code: "busy" });
    expect(await counts()).toMatchObject({ failed: 60 });
    await until(queue.retryJobs());
    await worker.run(61, "completed");
    await until(queue.add("job", mail));
  },
);

test("a replica with a small disk deletes nothing when it follows, or when it takes the lead", async () => {
  const { service, first, counts } = await filledWorld();
  await service("other", { copies: 1 }, smallDisk);
  expect(await counts()).toMatchObject(stored);
  await first.drain();
  expect(await counts()).toMatchObject(stored);
});

test("a leader with a small disk deletes nothing of the directory that returns to it", async () => {
  const { service, first, counts } = await filledWorld();
  await first.drain();
  await service("other", { copies: 1 }, smallDisk);
  await service("disk", { copies: 1 });
  expect(await counts()).toMatchObject(stored);
});

test("setting a job scheduler again at the start deletes no failed or waiting job", async () => {
  const { service, until, first, queue, counts } = await filledWorld();
  const declare = () => until(queue.upsertJobScheduler("yearly", { pattern: "0 3 1 7 *" }));
  await declare();
  await first.drain();
  await service("disk", { copies: 1 }, smallDisk);
  await declare();
  expect(await counts()).toMatchObject({ failed: 60, waiting: 1, delayed: 1 });
});
