/** Delays, listings and outages, in virtual time. `differential.system.test.ts` compares the first two with a real Redis. */
import { expect, test } from "vitest";
import { jobsOf, virtualWorld } from "./virtual-world.ts";
import { alone } from "./world.ts";

test("a due job stays delayed until a worker asks for a job, and a failover keeps waiting and delayed jobs apart", async () => {
  const { network, until, cluster } = await virtualWorld();
  const { replicas, client, queue } = await cluster();
  const [, asked] = await until(queue.addBulk(jobsOf(2, 0, () => ({ delay: 100 }))));
  const retried = await until(queue.add("job", 0, { delay: 50 }));
  await network.advance(1_000);
  expect(await until(queue.getDelayedCount())).toBe(3);
  expect((await client.status()).oldestWaitingMs).toBeGreaterThan(900);
  await client.worker().run(1, "failed");
  await until(retried.retry());
  const overdue = await until(queue.add("job", 0, { delay: 100 }));
  await network.advance(1_000);
  await until(overdue.updateData(1));
  const states = () => until(Promise.all([asked!, retried, overdue].map((job) => job.getState())));
  expect(await states()).toEqual(["waiting", "waiting", "delayed"]);
  network.crash(replicas[0].peer);
  expect(await states()).toEqual(["waiting", "waiting", "delayed"]);
  await until(overdue.changeDelay(60_000));
});

test("a job that is retried at once goes behind the delayed jobs that are due", async () => {
  const { network, until, cluster } = await virtualWorld();
  const { client, queue } = await cluster();
  await until(queue.add("retried", 0, { attempts: 2 }));
  const job = await client.worker().next();
  await until(queue.add("due", 0, { delay: 100 }));
  await network.advance(1_000);
  await until(job.moveToFailed(new Error("down"), job.token!, false));
  expect((await until(queue.getWaiting())).map(({ name }) => name)).toEqual(["due", "retried"]);
});

test.each([false, true])(
  "a listing of several pages misses and repeats no job while jobs move (failover: %s)",
  async (hasFailover) => {
    const { network, until, cluster } = await virtualWorld();
    const { replicas, client, queue } = await cluster();
    const jobs = await until(queue.addBulk(jobsOf(7_000, 0, () => ({ delay: 3_600_000 }))));
    const other = client.queue();
    await until(other.waitUntilReady());
    const listing = queue.getRanges(["delayed"], 0, -1, true);
    await network.advance(5);
    // One job moves from the last page to the first, and others leave the first.
    const changes = Promise.all([
      jobs.at(-1)!.changeDelay(60_000),
      ...jobs.slice(0, 9).map(({ id }) => other.remove(id!)),
    ]);
    await network.advance(5);
    if (hasFailover) network.crash(replicas[0].peer);
    const [listed] = await until(Promise.all([listing, changes]));
    const ids = new Set(listed);
    expect([ids.size, jobs.slice(9).filter(({ id }) => !ids.has(id!))]).toEqual([listed.length, []]);
  },
);

test("job schedulers are paged in the order of their next runs, also after changes", async () => {
  const { network, until, start } = await virtualWorld();
  const queue = (await start(alone)).queue();
  const upsert = (name: string, hours: number) =>
    until(queue.upsertJobScheduler(name, { every: hours * 60_000, startDate: network.now + hours * 3_600_000 }));
  const page = async (...range) => (await until(queue.getJobSchedulers(...range))).map(({ key }) => key);
  for (const [index, name] of ["c", "a", "d", "b"].entries()) await upsert(name, index + 1);
  expect([await page(1, 2, true), await page(0, 0, false)]).toEqual([["a", "d"], ["b"]]);
  await upsert("c", 9);
  await until(queue.removeJobScheduler("d"));
  expect([await page(0, -1, true), await until(queue.getJobSchedulersCount())]).toEqual([["a", "b", "c"], 3]);
});

test("the upserts and removals of a scheduler keep their order, even if none is awaited", async () => {
  const { until, start } = await virtualWorld();
  const queue = (await start(alone)).queue();
  await until(Promise.all([queue.upsertJobScheduler("s", { every: 60_000 }), queue.removeJobScheduler("s")]));
  expect(await until(queue.getJobSchedulersCount())).toBe(0);
  await until(
    Promise.all([1, 2, 3, 4].map((data) => queue.upsertJobScheduler("s", { every: data * 60_000 }, { data }))),
  );
  expect(await until(queue.getJobSchedulers())).toMatchObject([{ every: 240_000, template: { data: 4 } }]);
});

test("each event has its own ID", async () => {
  const { network, until, start } = await virtualWorld();
  const store = await start(alone);
  const [queue, events] = [store.queue(), store.events()];
  const ids: string[] = [];
  for (const type of ["active", "failed", "retries-exhausted", "drained"] as const)
    events.on(type, (...args) => ids.push(args.at(-1) as string));
  await until(events.waitUntilReady());
  await until(queue.add("job", 0, { attempts: 1 }));
  await store.worker().run(1, "failed");
  await network.advance(100);
  expect(new Set(ids).size).toBe(4);
});

test("with enableOfflineQueue: false, calls fail during an outage, and work again after it", async () => {
  const { network, until, start } = await virtualWorld();
  const client = await start();
  const connection = { enableOfflineQueue: false };
  const [queue, impatient] = [
    client.queue("mail", { connection }),
    client.queue("mail", { connection, skipWaitingForReady: true }),
  ];
  const first = queue.add("job", 0);
  await expect(until(impatient.add("job", 0))).rejects.toThrow("enableOfflineQueue");
  await network.advance(5_000);
  const replicas = [await start({ store: true }), await start({ store: true })];
  replicas[0]!.queue();
  await until(first);
  await until(replicas[1]!.peer.drain());
  await network.advance(1_500);
  const calledAt = network.now;
  await expect(until(queue.add("job", 0))).rejects.toMatchObject({ code: "timeout" });
  expect(network.now).toBe(calledAt);
  expect(await until(queue.getWaitingCount())).toBe(1);
  await start({ store: true });
  await network.advance(1_000);
  await until(queue.add("job", 0));
  expect(await until(impatient.getWaitingCount())).toBe(2);
});
