/** Closing BullMQ's objects always ends, and the process may be killed right afterwards. */
import { expect, test } from "vitest";
import { closeWaitMs } from "../../../src/integrations/bullmq/close-deadline.ts";
import { jobsOf, virtualWorld } from "./virtual-world.ts";
import { alone } from "./world.ts";

test.each(["crash", "freeze"] as const)(
  "a worker closes after a %s of the only replica, and reports the job whose result is unsaved",
  async (fault) => {
    const { network, until, start } = await virtualWorld();
    const store = await start(alone);
    const client = await start();
    await until(store.queue().add("job", 0));
    const { worker, next } = client.worker();
    const job = await next();
    network[fault](store.peer);
    const finishing = job.moveToCompleted(1, job.token!, false).catch(({ code }) => code);
    await network.advance(60_000);
    const closedAt = network.now;
    await until(worker.close());
    expect([await finishing, network.now - closedAt < closeWaitMs + 1_000]).toEqual(["timeout", true]);
    expect(client.warnings).toMatchObject([{ unsaved: { jobIds: [job.id] } }]);
    expect(client.errors[0]!.message).toContain(`${job.id}" may run again`);
  },
);

test("the unanswered calls of a closing worker share one deadline", async () => {
  const { network, until, start } = await virtualWorld();
  const [store, client] = [await start(alone), await start()];
  await until(store.queue().add("job", 0));
  const { worker, next } = client.worker();
  const job = await next();
  network.freeze(store.peer);
  const closedAt = network.now;
  worker.getBackend().disconnectBlocking();
  Object.assign(worker, { closing: Promise.resolve() });
  for (let row = 0; row < 50; row++) await expect(until(job.updateProgress(row))).rejects.toThrow("given up");
  expect(network.now - closedAt).toBeLessThan(closeWaitMs + 1_000);
  network.thaw(store.peer);
  await network.advance(10_000);
  await until(job.updateProgress(50));
});

test("a close waits for a replica that returns in time", async () => {
  const { network, until, start } = await virtualWorld();
  const [store, client] = [await start(alone), await start()];
  const queue = store.queue();
  await until(queue.add("job", 0));
  const { worker, next } = client.worker();
  const job = await next();
  network.freeze(store.peer);
  const finishing = job.moveToCompleted(1, job.token!, false);
  await network.advance(10);
  const closing = Promise.all([finishing, worker.close()]);
  await network.advance(closeWaitMs / 2);
  network.thaw(store.peer);
  await until(closing);
  expect([await until(queue.getCompletedCount()), client.warnings]).toEqual([1, []]);
});

test("closing the last BullMQ object first copies all jobs to another replica", async () => {
  const { network, until, start } = await virtualWorld();
  const old = await start(alone);
  const queue = old.queue();
  await until(queue.waitUntilReady());
  const successor = (await start(alone)).queue();
  await network.advance(500);
  await until(queue.addBulk(jobsOf(3)).then(() => queue.close()));
  network.crash(old.peer);
  expect([await until(successor.getWaitingCount()), old.warnings]).toEqual([3, []]);
});

test("closing the last BullMQ object warns about jobs that only this process has, and keeps them", async () => {
  const { until, start } = await virtualWorld();
  const store = await start(alone);
  const [queue, other] = [store.queue(), store.queue()];
  await until(queue.addBulk(jobsOf(3)).then(() => queue.close()));
  expect(store.warnings).toEqual([]);
  await until(other.close());
  expect(store.warnings).toMatchObject([{ message: expect.stringMatching(/^3 jobs .* will be lost if/) }]);
  expect(await until(store.queue().getWaitingCount())).toBe(3);
});

test.each([true, false])(
  "during a drain, closing the last BullMQ object waits for the handover (successor: %s)",
  async (hasSuccessor) => {
    const { network, until, start } = await virtualWorld();
    const old = await start(alone);
    const queue = old.queue();
    await until(queue.add("job", 0, { delay: 3_600_000 }));
    old.peer.drain({ timeoutMs: 20_000 }).catch(() => {});
    const killed = queue
      .close()
      .then(() => old.warnings.length)
      .finally(() => network.crash(old.peer));
    await network.advance(12_000);
    const successor = hasSuccessor ? (await start(alone)).queue() : undefined;
    expect(await until(killed)).toBe(hasSuccessor ? 0 : 1);
    if (successor === undefined) expect(old.warnings[0]!.lost!.keys).toHaveLength(1);
    else expect(await until(successor.getDelayedCount())).toBe(1);
  },
);
