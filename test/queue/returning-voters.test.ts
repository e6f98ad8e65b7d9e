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
