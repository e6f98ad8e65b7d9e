/** Whatever a job or a schedule can grow has a limit, so that it never blocks new jobs. */
import { expect, test } from "vitest";
import { logMaxBytes } from "../../../../src/durable/queue/model/attributes.ts";
import { numbers, queueWorld } from "../support/world.ts";

test.each([
  [undefined, logMaxBytes],
  [1_000_000, 250_000],
])("with a maxBytes of %s, a log keeps its latest %i bytes", async (maxBytes, keptBytes) => {
  const { network, client, replica, add } = await queueWorld();
  const { queue } = await replica({ copies: 1, maxBytes });
  queue.work(async (job) => {
    for (const row of numbers(300)) await job.log(row.padEnd(10_000));
    throw new Error("bad rows");
  });
  const [id] = await add(["import"], { attempts: 1 });
  await network.until(async () => (await client.count("failed")) === 1);
  const [mark, ...lines] = (await network.until(client.logs(id!))).map((line) => line.trim());
  expect(mark).toContain("earlier lines were dropped");
  expect(lines).toEqual(numbers(300).slice(-Math.floor(keptBytes / 10_100)));
});

test("unawaited progress keeps few calls pending, and the latest value is stored", async () => {
  const { network, client, replica, start, add } = await queueWorld();
  await replica({ copies: 1 });
  await network.until(client.configure({ keepCompleted: { count: 1 } }));
  let [settled, pendingMax] = [0, 0];
  (await start()).queue.work(async (job) => {
    for (let row = 1; row <= 5_000; row++) {
      void job.progress(row).then(() => settled++);
      await undefined;
      pendingMax = Math.max(pendingMax, row - settled);
    }
  });
  const [id] = await add(["import"]);
  await network.until(() => settled === 5_000);
  expect(pendingMax).toBeLessThan(150);
  expect((await network.until(client.get(id!)))!.progress).toBe(5_000);
});

test("a full queue evicts the failed runs of a schedule for new jobs, and other failed jobs stay", async () => {
  const { network, client, replica, add, failed, counts } = await queueWorld();
  const { queue } = await replica({ copies: 1, maxJobs: 10 });
  const stop = queue.work(() => Promise.reject(new Error("down")));
  await add(["plain"], { attempts: 1 });
  await network.until(client.schedule("poll", "run", { everyMs: 1_000, attempts: 1 }));
  await network.advance(60_000);
  expect(Object.values(await counts()).reduce((sum, count) => sum + count)).toBeLessThanOrEqual(10);
  stop();
  await add(numbers(8));
  expect((await failed()).map((job) => job.text())).toEqual(["plain"]);
});

test("ending retention deletes the retained jobs, and frees their keys", async () => {
  const { network, client, replica, add, runs } = await queueWorld();
  (await replica({ copies: 1 })).work();
  await network.until(client.configure({ keepCompleted: { ageMs: 60_000 } }));
  await add(["first"], { key: "user" });
  await network.advance(1_000);
  await network.until(client.configure({ keepCompleted: null }));
  await add(["second"], { key: "user" });
  await network.advance(1_000);
  expect([runs, await network.until(client.count("completed"))]).toEqual([["first", "second"], 0]);
});

test("the errors of failed jobs can't multiply the size of a full queue", async () => {
  const { network, client, replica, add } = await queueWorld();
  const { queue } = await replica({ copies: 1, maxBytes: 50_000 });
  await add(numbers(200), { attempts: 1 });
  queue.work(() => Promise.reject(new Error("x".repeat(1_000))));
  await network.until(async () => (await client.count("failed")) === 200);
  expect((await network.until(client.status())).bytes).toBeLessThan(75_000);
});
