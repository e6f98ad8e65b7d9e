/** A move deletes a duplicate only for a job that takes its place, and only if one queue would have dropped it. */
import { beforeAll, describe, expect, test, vi } from "vitest";
import { moveQueue } from "../../../src/integrations/bullmq/index.ts";
import { dataOf, day, dueBefore, hasServers, numbers, open, startServers } from "./move-world.ts";

beforeAll(startServers);

/** Adds a job whose window has begun at `timestamp`, and has ended by now. */
async function addThrottled(queue, data, timestamp: number, opts = {}) {
  await queue.add("job", data, { timestamp, deduplication: { id: "ann", ttl: 60_000 }, ...opts });
  await queue.removeDeduplicationKey("ann");
}

describe.runIf(hasServers).each([
  ["Redis", "Hearsay"],
  ["Hearsay", "Hearsay"],
  ["Hearsay", "Redis"],
  ["Hearsay", "PostgreSQL"],
])("from %s to %s", (from, to) => {
  const pair = async () => [await open(from), await open(to)];

  test.each([
    ["continued", undefined],
    ["continued", "custom"],
    ["reversed", undefined],
    ["reversed", "custom"],
  ])(
    "two jobs that the source has accepted survive a move that ends between them, and is %s (jobId: %s)",
    async (how, jobId) => {
      const [source, target] = await pair();
      const timestamp = Date.now() - day;
      await addThrottled(source, "first", timestamp, { delay: 2 * day });
      await source.add("job", "second", { jobId, timestamp: timestamp + 1, deduplication: { id: "ann" } });
      const stop = new AbortController();
      const onProgress = () => stop.abort();
      await expect(moveQueue(source, target, { onProgress, signal: stop.signal })).rejects.toThrow();
      expect(await dataOf(target)).toEqual(["second"]);
      const [emptied, filled] = how === "continued" ? [source, target] : [target, source];
      expect((await moveQueue(emptied, filled)).deduplicated).toEqual([]);
      expect(await dataOf(filled)).toEqual(["second", "first"]);
    },
  );

  test.each([0, 2 * day])("of three windows in a chain, two jobs stay (the first has a delay of %i)", async (delay) => {
    const [source, target] = await pair();
    const timestamp = Date.now() - day;
    await addThrottled(source, 1, timestamp, { delay });
    await addThrottled(target, 2, timestamp + 40_000);
    await addThrottled(source, 3, timestamp + 80_000);
    const { deduplicated } = await moveQueue(source, target);
    expect([await target.count(), deduplicated.length]).toEqual([2, 1]);
    expect(await target.getJob(deduplicated[0].keptId)).toBeDefined();
  });

  test("a later duplicate that the target has started stays while it waits for its next step", async () => {
    const [source, target] = await pair();
    await source.add("job", "unstarted", { timestamp: Date.now() - day, deduplication: { id: "ann" } });
    await target.add("job", "step 1", { deduplication: { id: "ann" } });
    const job = await target.take();
    await job.updateData("step 2");
    await job.moveToDelayed(Date.now() + day, "token");
    expect((await moveQueue(source, target)).deduplicated).toMatchObject([{ queue: "source", keptId: job.id }]);
    expect(await dataOf(target)).toEqual(["step 2"]);
  });
});

test.runIf(hasServers).each([
  ["Hearsay", "x".repeat(2_000_000)],
  ["PostgreSQL", "\0"],
])("a duplicate stays on %s if the job that would take its place is refused", async (kind, bad) => {
  const [source, target] = [await open("Redis"), await open(kind)];
  const deduplication = { id: "ann", ttl: day };
  await source.add("job", bad, { timestamp: Date.now() - 1_000, deduplication });
  const { id } = await target.add("job", "small", { delay: 2 * day, deduplication });
  expect(await moveQueue(source, target)).toMatchObject({ skipped: [{ code: "refused" }], deduplicated: [] });
  expect(await target.getJob(id)).toMatchObject({ data: "small", opts: { deduplication } });
  expect(await target.getDeduplicationJobId("ann")).toBe(id);
  expect(await Promise.all([1, 3].map((days) => dueBefore(target, Date.now() + days * day)))).toEqual([0, 1]);
});

test.runIf(hasServers)("the jobs of a throttled ID are not compared with all of the target's", async () => {
  const [source, target] = [await open("Redis"), await open("Redis")];
  const count = 40;
  for (const index of numbers(2 * count))
    await addThrottled(index % 2 ? source : target, index, Date.now() - day + index * 120_000);
  const reads = vi.spyOn(target.getBackend(), "getJobData");
  expect((await moveQueue(source, target)).moved.jobs).toBe(count);
  expect(reads.mock.calls.length).toBeLessThan(5 * count);
});
