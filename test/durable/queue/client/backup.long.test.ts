/** Exports and imports of queues that keep running. */
import { expect, test } from "vitest";
import { isJob, type WholeJob } from "../../../../src/durable/queue/model/export-items.ts";
import { idOf } from "../../../../src/durable/queue/model/records.ts";
import { AnswerError } from "../../../../src/index.ts";
import { transferWorld } from "../support/transfer-world.ts";
import { empty, numbers } from "../support/world.ts";

/** About ten of these fill a page. */
const large = (count: number) => numbers(count).map((number) => number.padEnd(25_000));

test("an export lists each remaining job once, although jobs come and go and the leader crashes", async () => {
  const { network, client, add, leader, replica, exported } = await transferWorld();
  await replica();
  const ids = [
    ...(await add(large(40))),
    ...(await network.until(Promise.all(large(20).map((one) => leader.queue.add(one))))),
  ];
  const removed = [0, 15, 39, 45, 59].map((index) => ids[index]!);
  const jobs = await exported(async (pages) => {
    if (pages === 1) for (const id of removed) await network.until(client.remove(id));
    if (pages === 2) await add(["meanwhile"]);
    if (pages === 3) network.crash(leader.peer);
  });
  const lasting = (id: string) => ids.includes(id) && !removed.includes(id);
  expect(
    jobs
      .filter(isJob)
      .map(({ record }) => idOf(record))
      .filter(lasting)
      .sort(),
  ).toEqual(ids.filter(lasting).sort());
});

test("imported jobs keep their order and due time, even if the clocks of the two queues differ by hours", async () => {
  const source = await transferWorld({}, -7_200_000);
  const other = await source.start();
  for (const text of numbers(6)) await source.network.until((Number(text) % 2 ? source.client : other.queue).add(text));
  await source.add(["urgent"], { priority: -1 });
  await source.add(["later"], { delayMs: 600_000 });
  const jobs = await source.exported();
  const { network, imported, start, runs } = await transferWorld({}, 3_600_000);
  await network.advance(Math.max(0, source.network.now - network.now));
  await imported(jobs);
  (await start()).work(0, 1);
  await network.advance(580_000);
  expect(runs).toEqual(["urgent", ...numbers(6)]);
  await network.advance(30_000);
  expect(runs.at(-1)).toBe("later");
});

test("an import that is repeated after the queue was full runs each job once", async () => {
  const source = await transferWorld();
  await source.add(large(30));
  const jobs = await source.exported();
  const { network, imported, start, runs, counts } = await transferWorld({ maxJobs: 25 });
  await expect(imported(jobs)).rejects.toMatchObject({ code: "busy" });
  (await start()).work();
  await network.advance(5_000);
  expect(await imported(jobs)).toEqual({ added: 5, present: 0, finished: 25, duplicates: 0, dropped: 0, entries: 0 });
  await network.advance(5_000);
  expect([runs.sort(), await counts()]).toEqual([large(30).sort(), empty]);
});

test("an import continues after a crash of the leader, and adds no job twice", async () => {
  const source = await transferWorld();
  await source.add(large(40));
  const jobs = await source.exported();
  const { network, imported, leader, replica, counts } = await transferWorld();
  await replica();
  function* crashing() {
    yield* jobs.slice(0, 25);
    network.crash(leader.peer);
    yield* jobs.slice(25);
  }
  await imported(crashing());
  expect(await counts()).toEqual({ ...empty, waiting: 40 });
});

test("a job that is imported as doubtful does not run", async () => {
  const source = await transferWorld();
  await source.add(["old"], { attempts: 1 });
  (await source.start()).queue.work(() => Promise.reject(new AnswerError("no")));
  await source.network.advance(500);
  const [{ record, state }] = (await source.exported()) as [WholeJob];
  const { network, imported, start, runs, doubtful } = await transferWorld();
  await imported([{ record, state: { ...state!, phase: "doubtful", detail: "" } }]);
  (await start()).work();
  await network.advance(5_000);
  expect([runs, await doubtful()]).toEqual([[], ["old"]]);
});
