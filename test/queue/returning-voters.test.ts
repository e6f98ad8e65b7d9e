/** What a merge keeps of a voter's copy when that returns after a long time. */
import { expect, test } from "vitest";
import { machines } from "./machines.js";

test.each([
  ["without a job", false],
  ["with a job", true],
])("a queue that was founded again %s keeps the schedules of the voters that return", async (_how, hasJob) => {
  const { network, start, crash, add, at } = await machines("abc");
  await network.until(at("a").schedule("report", "", { everyMs: 3_600_000 }));
  await network.advance(1_000);
  await crash("abc");
  await start("def");
  if (hasJob) await add("d");
  await start("c");
  await start("a");
  expect((await network.until(at("a").schedules())).map(({ name }) => name)).toEqual(["report"]);
});

test("a voter that has kept its seat through a drain brings no finished job back, even after days", async () => {
  const { network, start, drain, at, warnings } = await machines("abc");
  await network.until(at("a").add("job"));
  await drain("c");
  await network.until(new Promise((resolve) => at("a").work(resolve)));
  await network.advance(1_000);
  await drain("ab");
  await network.advance(2 * 86_400_000);
  await start("ab");
  // Completion records expire when another job ends.
  await network.until(at("a").add("new").then((id) => at("a").remove(id)));
  await network.advance(5_000);
  await start("c");
  const counts = await network.until(Promise.all([at("c").count("waiting"), at("c").count("doubtful")]));
  expect([counts, warnings]).toEqual([[0, 0], []]);
});
