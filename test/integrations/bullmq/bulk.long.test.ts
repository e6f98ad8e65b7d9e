/** `addBulk` stores all of its jobs or none. */
import { expect, test } from "vitest";
import { jobsOf, virtualWorld } from "./virtual-world.ts";
import { alone } from "./world.ts";

/** Five of these fill a page. */
const large = "x".repeat(50_000);

test.each([
  ["one page", { maxJobs: 10 }, jobsOf(9)],
  ["several pages", { maxBytes: 1_000_000 }, jobsOf(19, large)],
])("a bulk of %s that does not fit adds nothing, and evicts nothing", async (_what, limits, bulk) => {
  const { until, start } = await virtualWorld();
  const store = await start({ ...alone, ...limits });
  const queue = store.queue();
  await until(queue.addBulk(jobsOf(3, large)));
  await store.worker().run(1, "failed");
  await expect(until(queue.addBulk(bulk))).rejects.toMatchObject({ code: "busy" });
  expect(await until(queue.getJobCounts("waiting", "failed"))).toMatchObject({ waiting: 2, failed: 1 });
  await until(queue.addBulk(bulk.slice(3)));
  expect(await until(queue.getJobCounts("waiting", "failed"))).toMatchObject({ waiting: bulk.length - 1, failed: 1 });
});

test("duplicates in a bulk use no capacity, and resolve with the ID of the existing job", async () => {
  const { until, start } = await virtualWorld();
  const queue = (await start({ ...alone, maxJobs: 3 })).queue();
  const first = await until(queue.add("job", 0, { deduplication: { id: "a" } }));
  const opts = [{ deduplication: { id: "a" } }, { deduplication: { id: "b" } }, { jobId: "own" }];
  const jobs = await until(queue.addBulk(jobsOf(9_000, 0, (index) => opts[index % 3]!)));
  expect(new Set(jobs.map(({ id }) => id))).toEqual(new Set([first.id, jobs[1]!.id, "own"]));
  expect(await until(queue.getWaitingCount())).toBe(3);
});

test("a bulk keeps its place among the adds around it", async () => {
  const { until, start } = await virtualWorld();
  const queue = (await start(alone)).queue();
  const added = await until(Promise.all([queue.add("a", 0), queue.addBulk(jobsOf(12, large)), queue.add("b", 0)]));
  expect(await until(queue.getRanges(["waiting"], 0, -1, true))).toEqual(added.flat().map(({ id }) => id));
});

test("concurrent small bulks and adds share their round trips, and each is accepted or refused whole", async () => {
  const { network, until, cluster } = await virtualWorld();
  const { queue } = await cluster({ maxJobs: 1_001 });
  const begunAt = network.now;
  const calls = jobsOf(400).flatMap(() => [queue.addBulk(jobsOf(2)), queue.add("job", 0)]);
  const outcomes = await until(Promise.allSettled(calls));
  expect(network.now - begunAt).toBeLessThan(100);
  const added = outcomes.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  expect(await until(queue.getRanges(["waiting"], 0, -1, true))).toEqual(added.map(({ id }) => id));
  expect(added).toHaveLength(1_001);
});

test("a bulk that has timed out is not added later", async () => {
  const { network, until, start } = await virtualWorld();
  const queue = (await start({ store: true })).queue();
  await expect(until(queue.addBulk(jobsOf(22, large)))).rejects.toMatchObject({ code: "timeout" });
  await start({ store: true });
  await network.advance(5_000);
  await until(queue.add("job", 0));
  expect(await until(queue.getWaitingCount())).toBe(1);
});
