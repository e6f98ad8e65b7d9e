/** A value that is too long to store is cut, and says so. */
import { expect, test } from "vitest";
import { virtualWorld } from "./virtual-world.ts";
import { alone } from "./world.ts";

async function running(data: unknown = 0, opts = {}) {
  const { until, start } = await virtualWorld();
  const store = await start(alone);
  const [queue, { next }] = [store.queue(), store.worker()];
  const { id } = await until(queue.add("job", data, opts));
  const logs = async () => (await until(queue.getJobLogs(id!))).logs;
  return { until, next, logs, job: await next(), stored: async () => (await until(queue.getJob(id!)))! };
}

const mark = expect.stringContaining("earlier lines were dropped");

test("a log beyond its limit begins with one line that says so", async () => {
  const { until, job, logs } = await running();
  for (let line = 1; line <= 7; line++) await until(job.log(String(line).repeat(500_000)));
  expect((await logs()).map((line) => line.replace(/^(\d)+$/, "$1"))).toEqual([mark, "4", "5", "6", "7"]);
  await until(job.clearLogs(1));
  expect((await logs()).map((line) => line[0])).toEqual(["7"]);
});

test("a log that keepLogs trims has only the application's lines", async () => {
  const { until, job, logs } = await running(0, { keepLogs: 2 });
  for (const line of "abcd") await until(job.log(line));
  expect(await logs()).toEqual(["c", "d"]);
});

test("a burst of short lines that is cut before it is sent leaves that line too", async () => {
  const { until, job, logs } = await running();
  await until(Promise.all(Array.from({ length: 8_000 }, (_, line) => job.log(String(line).padEnd(300)))));
  const [first, ...lines] = await logs();
  expect(first).toEqual(mark);
  expect(lines.map(Number)).toEqual(lines.map((_, index) => 8_000 - lines.length + index));
});

test("a huge error ends with dots, and the latest of its stack traces stay behind a note", async () => {
  const { until, next, job, stored } = await running(0, { attempts: 12 });
  for (let attempt = 1, current = job; attempt <= 12; attempt++, current = await next())
    await until(current.moveToFailed(new Error(`${attempt} ${"é".repeat(200_000)}`), current.token!));
  const { failedReason, stacktrace } = await stored();
  expect(failedReason).toMatch(/^12 é+\.\.\.$/);
  expect(stacktrace![0]).toContain("earlier stack traces were dropped");
  expect(stacktrace!.at(-1)).toMatch(/^Error: 12 é+\.\.\.$/);
});

test("an error that does not fit beside the job's data is not replaced by that of an earlier attempt", async () => {
  const { until, next, job, stored } = await running("x".repeat(1_000_000), { attempts: 2 });
  await until(job.moveToFailed(new Error("first"), job.token!));
  const again = await next();
  await until(again.moveToFailed(new Error(`second ${"x".repeat(100_000)}`), again.token!));
  expect((await stored()).failedReason).toMatch(/^second x+\.\.\.$/);
});
