/** `moveQueue` between two queues on Hearsay, in virtual time. The system tests move to and from Redis and PostgreSQL. */
import { expect, test, vi } from "vitest";
import { moveQueue } from "../../../src/integrations/bullmq/index.ts";
import { jobsOf, virtualWorld } from "./virtual-world.ts";

const hourMs = 3_600_000;

async function twoQueues() {
  const { until, start } = await virtualWorld();
  const process = await start({ store: true, copies: 1 });
  const [source, target] = [process.queue("old"), process.queue("new")];
  const pending = async (queue) =>
    (await until(queue.getJobs(["waiting", "prioritized", "delayed"], 0, -1, true))).map(({ name }) => name);
  return { until, process, source, target, pending, move: (options?) => until(moveQueue(source, target, options)) };
}

test("a move takes the pending jobs with their options, the schedulers and the limits, and leaves the rest", async () => {
  const { until, process, source, target, pending, move } = await twoQueues();
  await until(source.add("done", 0));
  await process.worker("old").run(1, "completed");
  await until(source.add("later", 1, { delay: hourMs }));
  await until(source.add("ranked", 2, { priority: 5 }));
  await until(source.add("first", { to: "ann" }, { jobId: "mine", attempts: 3 }));
  await until(source.add("second", 4));
  await until(source.upsertJobScheduler("yearly", { pattern: "0 0 1 1 *" }));
  await until(source.setGlobalConcurrency(2));

  expect(await move()).toMatchObject({
    isComplete: true,
    moved: { jobs: 4, schedulers: 1 },
    left: { waiting: 0, prioritized: 0, delayed: 0, completed: 1, schedulers: 0 },
    skipped: [],
  });
  expect(await pending(target)).toEqual(["first", "second", "ranked", "later", "yearly"]);
  expect(await until(target.getJobCounts("waiting", "prioritized", "delayed"))).toMatchObject({
    waiting: 2,
    prioritized: 1,
    delayed: 2,
  });
  expect(await until(target.getJob("mine"))).toMatchObject({ data: { to: "ann" }, opts: { attempts: 3 } });
  expect(await until(target.getJobSchedulers())).toMatchObject([{ key: "yearly", pattern: "0 0 1 1 *" }]);
  expect([await until(target.getGlobalConcurrency()), await until(source.isPaused())]).toEqual([2, false]);
});

test.each([
  ["the target refuses the copies", "target", "addJobs"],
  ["the source fails to remove the originals", "source", "remove"],
])("if %s, the next call finishes the move, and no job is lost or doubled", async (_what, side, method) => {
  const queues = await twoQueues();
  const { until, source, target, pending, move } = queues;
  await until(source.addBulk(jobsOf(3)));
  const failing = vi.spyOn(queues[side].getBackend(), method).mockRejectedValue(new Error("it is unreachable"));
  await expect(move()).rejects.toThrow("it is unreachable");
  expect(await pending(source)).toHaveLength(3);
  // The source's workers must not start a job that the target has too.
  if (side === "source") expect(await until(source.isPaused())).toBe(true);
  failing.mockRestore();
  expect(await move()).toMatchObject({ isComplete: true });
  expect([await pending(source), await pending(target)]).toEqual([[], ["job", "job", "job"]]);
  expect(await until(source.isPaused())).toBe(false);
});

test("a running job and one whose ID is taken stay in the source, whose own pause stays too", async () => {
  const { until, process, source, target, pending, move } = await twoQueues();
  await until(source.add("running", 0));
  await process.worker("old").next();
  await until(source.add("ours", 1, { jobId: "same" }));
  await until(target.add("theirs", 2, { jobId: "same" }));
  await until(source.pause());
  expect(await move()).toMatchObject({
    isComplete: false,
    retryAfterMs: expect.any(Number),
    left: { active: 1, waiting: 1 },
    skipped: [{ id: "same", code: "id-taken" }],
  });
  expect([await pending(target), await until(source.isPaused())]).toEqual([["theirs"], true]);
});

test("a queue is not moved onto itself", async () => {
  const { until, process, source, pending } = await twoQueues();
  await until(source.add("kept", 0));
  await expect(until(moveQueue(source, process.queue("old")))).rejects.toMatchObject({ code: "bad-option" });
  expect(await pending(source)).toEqual(["kept"]);
});
