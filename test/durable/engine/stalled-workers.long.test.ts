/** A holder that starts while a worker of its directory is stalled can't meet that worker. */
import { expect, test } from "vitest";
import { DirectoryWorld } from "../queue/support/directory-world.ts";

/** A worker freezes in its job. The only other process is then replaced by one that has a worker too. */
async function restartDuringStall() {
  const world = new DirectoryWorld();
  const [holder, stalled] = [await world.start(), await world.start()];
  const mail = await holder.open();
  const runs: string[] = [];
  const finish = Promise.withResolvers<void>();
  (await stalled.open()).work(async () => {
    runs.push("stalled");
    await finish.promise;
  });
  await world.until(mail.add("a"));
  await world.advance(500);
  const thaw = world.disturb(stalled, "freeze");
  holder.kill();
  const next = await (await world.start()).open();
  next.work(() => void runs.push("next"));
  return { world, runs, stalled, thaw, finish: finish.resolve, counts: () => world.until(next.counts()) };
}

test("a worker keeps its job through a restart of the holder, if it resumes within its maxPauseMs", async () => {
  const { world, runs, thaw, finish, counts } = await restartDuringStall();
  await world.advance(20_000);
  thaw();
  await world.advance(20_000);
  finish();
  await world.advance(1_000);
  expect(runs).toEqual(["stalled"]);
  expect(await counts()).toMatchObject({ waiting: 0, running: 0, delayed: 0, failed: 0 });
});

test("its job runs elsewhere once the maxPauseMs is over", async () => {
  const { world, runs } = await restartDuringStall();
  await world.advance(40_000);
  expect(runs).toEqual(["stalled", "next"]);
});

test("its job runs elsewhere as soon as it is killed", async () => {
  const { world, runs, stalled } = await restartDuringStall();
  await world.advance(5_000);
  stalled.kill();
  await world.advance(2_000);
  expect(runs).toEqual(["stalled", "next"]);
});
