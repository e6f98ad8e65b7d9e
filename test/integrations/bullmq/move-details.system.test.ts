/** A move keeps the order, the options and the times that one queue would have had. */
import { beforeAll, describe, expect, test, vi } from "vitest";
import { moveQueue } from "../../../src/integrations/bullmq/index.ts";
import { crashMove, dataOf, day, dueBefore, hasServers, listed, open, startServers } from "./move-world.ts";

beforeAll(startServers);

describe.runIf(hasServers).each([
  ["Redis", "Hearsay"],
  ["Hearsay", "Redis"],
  ["Hearsay", "PostgreSQL"],
])("from %s to %s", (from, to) => {
  const openBoth = () => Promise.all([open(from), open(to)]);

  test("a job with lifo that waits behind others keeps its place and its option", async () => {
    const [source, target] = await openBoth();
    await source.add("job", "first");
    await (await source.add("job", "promoted", { lifo: true, delay: day })).promote();
    await source.add("job", "last");
    await moveQueue(source, target);
    expect((await listed(target)).map(({ data, opts }) => [data, opts.lifo])).toEqual([
      ["first", undefined],
      ["promoted", true],
      ["last", undefined],
    ]);
  });

  test.each([undefined, "addJobs", "addLog"])("a job keeps its progress and log (crash after %s)", async (method) => {
    const [source, target] = await openBoth();
    const job = await source.add("job", 1, { jobId: "import" });
    await job.updateProgress({ row: 40 });
    for (const line of ["one", "two"]) await job.log(line);
    if (method !== undefined) await crashMove(source, target, target, method);
    await moveQueue(source, target);
    expect(await listed(target)).toMatchObject([{ progress: { row: 40 } }]);
    expect([(await target.getJobLogs("import")).logs, await target.isPaused()]).toEqual([["one", "two"], false]);
  });

  test("a duplicate on the target is dropped even if its own window has ended", async () => {
    const [source, target] = await openBoth();
    await source.add("job", "old", { deduplication: { id: "ann" }, timestamp: Date.now() - day });
    await target.add("job", "new", { deduplication: { id: "ann", ttl: 1 } });
    await expect.poll(() => target.getDeduplicationJobId("ann"), { timeout: 60_000 }).toBeNull();
    await moveQueue(source, target);
    expect(await dataOf(target)).toEqual(["old"]);
  });

  test("a dropped duplicate with reschedule gives its due time to the job that stays", async () => {
    const [source, target] = await openBoth();
    await source.add("job", "old", { delay: day, deduplication: { id: "ann" } });
    await target.add("job", "new", { delay: 3 * day, deduplication: { id: "ann", reschedule: true } });
    await moveQueue(source, target);
    expect(await dataOf(target)).toEqual(["old"]);
    expect(await Promise.all([2, 4].map((days) => dueBefore(target, Date.now() + days * day)))).toEqual([0, 1]);
  });

  test("a move that has crashed just after adding a copy still gives it the job's options", async () => {
    const [source, target] = await openBoth();
    const opts = { lifo: true, deduplication: { id: "ann", ttl: day, extend: true } };
    await source.add("job", 1, opts);
    await crashMove(source, target, target, "addJobs");
    await moveQueue(source, target);
    expect(await listed(target)).toMatchObject([{ opts }]);
  });
});

test.runIf(hasServers)("a job whose progress is too large for the target stays, and is reported", async () => {
  const [source, target] = await Promise.all([open("Redis"), open("Hearsay")]);
  await (await source.add("job", "large")).updateProgress("x".repeat(2_000_000));
  await source.add("job", "small");
  expect(await moveQueue(source, target)).toMatchObject({ isComplete: false, skipped: [{ id: "1", code: "refused" }] });
  expect([await dataOf(source), await dataOf(target)]).toEqual([["large"], ["small"]]);
});

test.runIf(hasServers)("an interval that has missed a time continues at its offset", async () => {
  const [source, target] = await Promise.all([open("Redis"), open("Hearsay")]);
  const phase = 1_000;
  const past = vi.spyOn(Date, "now").mockReturnValue((Math.floor(Date.now() / day) - 3) * day + phase);
  try {
    await source.upsertJobScheduler("report", { every: day });
    await source.upsertJobScheduler("report", { every: day, offset: 5 * phase });
  } finally {
    past.mockRestore();
  }
  await moveQueue(source, target);
  expect((await target.getJobScheduler("report")).next % day).toBe(5 * phase);
});

test.runIf(hasServers)("a scheduler that is overdue in both queues runs once", async () => {
  const [source, target] = await Promise.all([open("Redis"), open("Redis")]);
  const now = Date.now();
  for (const [queue, days] of [
    [source, 5],
    [target, 3],
  ] as const) {
    const past = vi.spyOn(Date, "now").mockReturnValue(now - days * day);
    await queue.upsertJobScheduler("report", { every: day, offset: 1_000 }).finally(() => past.mockRestore());
  }
  await moveQueue(source, target);
  expect(await listed(target)).toHaveLength(1);
});
