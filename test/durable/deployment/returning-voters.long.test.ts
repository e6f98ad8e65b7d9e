/** What a merge keeps of a voter's copy when that returns after a long time. */
import { expect, test } from "vitest";
import { localQueues, recoverQueue } from "../../../src/durable/queue/index.ts";
import { machines } from "../queue/support/machines.ts";

test.each([
  ["without a job", false],
  ["with a job", true],
])("a queue that was begun again %s keeps the schedules of the voters that return", async (_how, hasJob) => {
  const { network, start, crash, add, at } = await machines("abc");
  await network.until(at("a").schedule("report", "", { everyMs: 3_600_000 }));
  await network.advance(1_000);
  await crash("abc");
  await start("def");
  // The new machines would wait for the old ones, so it takes a mistaken operator to begin the queue again.
  await network.until(recoverQueue(at("d")));
  if (hasJob) await add("d");
  await start("c");
  await start("a");
  expect((await network.until(at("a").schedules())).map(({ name }) => name)).toEqual(["report"]);
});

test("a voter that has kept its vote through a drain brings no finished job back, even after days", async () => {
  const { network, start, drain, at, warnings } = await machines("abc");
  await network.until(at("a").add("job"));
  await drain("c");
  await network.until(new Promise((resolve) => at("a").work(resolve)));
  await network.advance(1_000);
  await drain("ab");
  await network.advance(2 * 86_400_000);
  await start("ab");
  // Completion records expire when another job ends.
  await network.until(
    at("a")
      .add("new")
      .then((id) => at("a").remove(id)),
  );
  await network.advance(5_000);
  await start("c");
  const counts = await network.until(Promise.all([at("c").count("waiting"), at("c").count("doubtful")]));
  expect([counts, warnings]).toEqual([[0, 0], []]);
});

test("a job keeps its due time although a stalled leader adds it again when it resumes, and later leads", async () => {
  const { network, start, drain, add, at, peersOf } = await machines("abc");
  const leads = (name: string): boolean => localQueues(peersOf(name)[0])[0]!.status !== undefined;
  const old = [..."abc"].find(leads)!;
  const others = [..."abc".replace(old, "")] as [string, string];
  await add(others[0]);
  network.freeze(peersOf(old)[0]);
  const id = await add(others[0]);
  const { dueAt } = (await network.until(at(others[0]).get(id)))!;
  await network.advance(15_000);
  network.thaw(peersOf(old)[0]);
  await network.advance(5_000);
  for (const name of others) {
    await drain(name);
    await start(name);
  }
  expect(leads(old)).toBe(true);
  expect((await network.until(at(old).get(id)))!.dueAt).toBeCloseTo(dueAt!, -2);
});
