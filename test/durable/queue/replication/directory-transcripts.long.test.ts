/**
 * A queue on three data directories, whose voters decide by majority, message by message. `transcripts.long.test.ts` explains
 * the notation.
 */
import { expect, test } from "vitest";
import { recoverQueue } from "../../../../src/durable/queue/index.ts";
import { machines } from "../support/machines.ts";
import { transcribe } from "../support/transcript.ts";

async function scene(names: string) {
  const world = await machines("", {}, [1, 1]);
  const transcript = transcribe(world.namesByPeer);
  for (const name of names) await world.start(name);
  return { ...world, ...transcript };
}

test("three machines found a queue, whose first list is binding", async () => {
  const { network, start, voters, status, note, matches } = await scene("A");
  note("B starts. The catalog confirms A and B as the first voters, and A stands again under that list");
  await start("B");
  note("C starts, is filled, and gets the third seat");
  await start("C");
  note("An idle queue sends nothing");
  await network.advance(600_000);
  await matches("14-founding");
  expect([await voters("A"), (await status("A")).voting!.failuresTolerated]).toEqual(["ABC", 1]);
});

test("a job is confirmed by a majority, and runs on a follower", async () => {
  const { network, at, note, matches } = await scene("ABC");
  const finishers = [];
  at("C").work(() => new Promise((resolve) => finishers.push(resolve)));
  await network.advance(1_000);
  note("B adds a job. A and B are a majority, so A replies once its own file has the job, and B waits for its own");
  await network.until(at("B").add("mail"));
  await network.advance(1_000);
  note("The job ends");
  finishers[0]();
  await network.advance(1_000);
  await matches("15-majority-add");
  expect([finishers.length, await network.until(at("A").count("running"))]).toEqual([1, 0]);
});

test("two of three voters continue, and the third catches up when it returns", async () => {
  const { start, crash, add, count, voters, note, matches } = await scene("ABC");
  await add("A");
  note("A crashes. B and C are a majority, and A keeps its seat");
  await crash("A");
  await add("B");
  note("A returns, and gets only the job that it lacks");
  await start("A");
  await matches("16-majority-failover");
  expect([await voters("B"), await count("A")]).toEqual(["ABC", 2]);
});

test("a draining voter passes its seat to a new machine", async () => {
  const { start, drain, add, count, voters, warnings, note, matches } = await scene("ABC");
  await add("A");
  note("D starts. It gets a copy, but no seat");
  await start("D");
  note("A drains. The voters change one at a time, and A keeps its file");
  await drain("A");
  await matches("17-replacement");
  expect([await voters("B"), await count("D"), warnings]).toEqual(["BCD", 1, []]);
});

test("a lone voter waits until an operator recovers the queue", async () => {
  const { network, at, start, crash, add, count, voters, note, matches } = await scene("ABC");
  await add("A");
  await network.advance(1_000);
  note("A and B are lost. C and the new machine D are two copies, but no majority, so nothing is confirmed");
  await crash("AB");
  await start("D");
  await expect(add("D")).rejects.toThrow("majority");
  note("The operator recovers the queue");
  await network.until(recoverQueue(at("D")));
  await network.advance(1_000);
  await matches("18-recovery");
  expect([await voters("C"), await count("D")]).toEqual(["CD", 1]);
});
