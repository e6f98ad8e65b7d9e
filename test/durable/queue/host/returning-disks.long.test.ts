/**
 * A disk that has missed the deletion of its queue brings nothing back, stops nothing, and loses nothing that came
 * later.
 */
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { TombstoneExchange } from "../../../../src/durable/queue/host/tombstone-exchange.ts";
import { Tombstones } from "../../../../src/durable/queue/host/tombstones.ts";
import { Replica } from "../../../../src/durable/queue/replica/replica.ts";
import type { QueueOptions } from "../../../../src/durable/queue/types.ts";
import { type DirectoryProcess, DirectoryWorld } from "../support/directory-world.ts";
import { hooksOf, listed, sleep } from "../support/world.ts";

/**
 * Starts machines in turn, so that the first leads and a fourth is a standby. The queue has a job and a schedule.
 *
 * @param isSplit - whether the first machine is cut off before the queue is closed. An option lasts only while a process
 *   asks for it, so two machines in reach of each other would otherwise go back to two copies, and need a majority
 */
async function machines(count: number, options: QueueOptions = {}, isSplit = false) {
  const world = new DirectoryWorld(5, { first: Math.min(count, 3) });
  const processes: DirectoryProcess[] = [];
  const handles = [];
  for (let index = 0; index < count; index++) {
    processes.push(await world.start(index));
    handles.push(await processes[index]!.open("mail", options));
    await world.advance(3_000);
  }
  await world.until(handles[0].add("old"));
  await world.until(handles[0].schedule("old", "run", { everyMs: 1e9 }));
  const heals = [];
  if (isSplit) {
    await world.advance(1_000);
    heals.push(world.disturb(processes[0]!, "partition"));
    await world.advance(40_000);
  }
  for (const handle of handles) await world.until(handle.close());
  await world.advance(1_000);
  const obliterate = async (process: DirectoryProcess) =>
    world.obliterate(process, await process.open("mail", options));
  async function add(process: DirectoryProcess, payload: string) {
    const mail = await process.open("mail", options);
    await world.until(mail.add(payload));
    await world.until(mail.close());
  }
  async function content(process: DirectoryProcess) {
    const mail = await process.open("mail", options);
    const lists = (["waiting", "delayed", "doubtful"] as const).map((state) => listed(mail, state));
    return (await world.until(Promise.all([...lists, mail.schedules()]))).flat();
  }
  const files = () => [0, 1, 2, 3].flatMap((directory) => world.files(directory));
  return { world, processes, obliterate, add, content, files, heals };
}

test.each([
  ["leader", 0],
  ["follower", 2],
  ["standby", 3],
])("a %s that was down while its queue was deleted and used again finds only the new job", async (role, index) => {
  const { world, processes, obliterate, add, content } = await machines(4);
  processes[index]!.kill();
  await world.advance(15_000);
  await obliterate(processes[1]!);
  await world.advance(3_000);
  await add(processes[1]!, "new");
  const returned = await world.restart(processes[index]!);
  await world.advance(5_000);
  expect(await content(returned)).toEqual(["new"]);
  // A standby's file has no jobs.
  const warnings =
    role === "standby" ? [] : [expect.stringMatching(/with 2 jobs was set aside as \S+mail.queue.stale/)];
  expect(returned.warnings).toEqual(warnings);
});

test("a deletion that no machine misses sets no file aside", async () => {
  const { world, processes, obliterate, add } = await machines(4);
  for (const round of ["first", "second"]) {
    await obliterate(processes[1]!);
    await world.advance(3_000);
    await add(processes[1]!, round);
  }
  expect(processes.flatMap(({ warnings }) => warnings)).toEqual([]);
});

test("the file of a returning voter is deleted too if the name is not used again", async () => {
  const { world, processes, obliterate, files } = await machines(4);
  processes[2]!.kill();
  await world.advance(15_000);
  await obliterate(processes[1]!);
  await world.advance(3_000);
  expect(files()).toEqual(["mail"]);
  await world.restart(processes[2]!);
  await world.advance(10_000);
  expect(files()).toEqual([]);
});

test.each([
  ["is deleted if the name is not used again", false, []],
  ["stays if the name is in use again, even once that queue is empty and closed", true, Array(4).fill("mail")],
])("the file of a voter that has completed jobs, and returns as a follower, %s", async (_what, isReused, left) => {
  const { world, processes, obliterate, files } = await machines(4);
  async function complete() {
    const mail = await processes[1].open();
    await world.until(mail.remove(await world.until(mail.add("done"))));
    await world.until(mail.close());
    await world.advance(1_000);
  }
  await complete();
  processes[2].kill();
  await world.advance(15_000);
  await obliterate(processes[1]);
  await world.advance(3_000);
  if (isReused) await complete();
  // While the voter waits for the tombstones, the other folders create empty files for its sake, and one of them leads.
  const spy = vi.spyOn(TombstoneExchange.prototype, "whenCurrent").mockReturnValue(sleep(processes[0].peer, 900));
  onTestFinished(() => spy.mockRestore());
  await world.restart(processes[2]);
  await world.advance(10_000);
  expect(files()).toEqual(left);
});

test.each([
  ["leader", 0],
  ["follower", 2],
])("a %s that is cut off during more deletions than replicas announce brings nothing back", async (_role, index) => {
  const { world, processes, obliterate, add, content } = await machines(4);
  const heal = world.disturb(processes[index]!, "partition");
  await world.advance(15_000);
  for (let round = 0; round < 5; round++) {
    await obliterate(processes[1]!);
    await world.advance(3_000);
    await add(processes[1]!, `round ${round}`);
  }
  heal();
  await world.advance(40_000);
  expect(await content(processes[index]!)).toEqual(["round 4"]);
  expect(processes[index]!.warnings).toEqual([expect.stringContaining("with 2 jobs was set aside")]);
});

test("a voter that returns after the other two were replaced finds the queue deleted", async () => {
  const { world, processes, obliterate } = await machines(3);
  processes[2]!.kill();
  await world.advance(15_000);
  await obliterate(processes[0]!);
  await world.advance(3_000);
  for (const index of [0, 1]) {
    await world.start(3 + index);
    await world.advance(3_000);
    await world.until(processes[index]!.peer.drain());
  }
  await world.restart(processes[2]!);
  await world.advance(20_000);
  expect(world.files(2)).toEqual([]);
});

test.each([985, 990, 995, 1_000])(
  "a name is used again %i ms later, just as its files are deleted",
  async (afterMs) => {
    const { world, processes, obliterate, add, content } = await machines(3);
    await obliterate(processes[0]!);
    await world.advance(afterMs);
    await add(processes[0]!, "new");
    await world.advance(5_000);
    expect(await content(processes[2]!)).toEqual(["new"]);
  },
);

describe("a job that the other side of a partition has accepted after the deletion is kept", () => {
  afterEach(() => void vi.restoreAllMocks());

  /** The first machine accepts the job. @param clockAheadMs - the error of the clock of a machine that deletes its file */
  async function deleteBehindPartition(clockAheadMs = 0) {
    const { world, processes, obliterate, add, content, files, heals } = await machines(2, { copies: 1 }, true);
    // A third machine makes up the number of replicas. An outage affects only the processes that exist when it begins.
    const starting = world.start(2);
    heals.push(world.disturb(processes[0]!, "partition"));
    const { schedule } = hooksOf((await starting).peer);
    const { clockMs } = schedule;
    schedule.clockMs = () => clockMs() + clockAheadMs;
    await obliterate(processes[1]!);
    await world.advance(5_000);
    expect(files()).toEqual(["mail"]);
    await add(processes[0]!, "later");
    async function heal() {
      for (const end of heals) end();
      await world.advance(60_000);
      return content(processes[1]!);
    }
    return { world, processes, add, content, heals, heal };
  }

  test.each([0, 600_000])("if a machine's clock is ahead by %i ms", async (clockAheadMs) => {
    const { heal } = await deleteBehindPartition(clockAheadMs);
    expect(await heal()).toEqual(["later"]);
  });

  test("if the files are deleted only after it was accepted, because the queue was still open", async () => {
    const { world, processes, add, content, files, heals } = await machines(2, { copies: 1 }, true);
    const starting = world.start(2);
    heals.push(world.disturb(processes[0]!, "partition"));
    const user = await (await starting).open("mail", { copies: 1 });
    await world.obliterate(processes[1]!, await processes[1]!.open("mail", { copies: 1 }));
    await world.advance(5_000);
    await add(processes[0]!, "later");
    await world.advance(5_000);
    await world.until(user.close());
    await world.advance(5_000);
    expect(files()).toEqual(["mail"]);
    for (const end of heals) end();
    await world.advance(60_000);
    expect(await content(processes[1]!)).toEqual(["later"]);
  });

  test("if the deletion is announced without its time, as in a tombstone of release 0.9", async () => {
    const { deletionsOf } = Tombstones.prototype;
    vi.spyOn(Tombstones.prototype, "deletionsOf").mockImplementation(function (this: Tombstones, queue) {
      return deletionsOf.call(this, queue).map(({ at, ...deletion }) => deletion);
    });
    const { world, processes, add, heal } = await deleteBehindPartition();
    await add(processes[1]!, "new");
    await world.advance(1_000);
    expect(await heal()).toEqual(expect.arrayContaining(["later", "new"]));
  });

  test("if its replica returns as a follower that does not empty itself", async () => {
    vi.spyOn(Replica.prototype, "emptyIfDeleted").mockImplementation(() => {});
    const { world, processes, add, content, heals } = await deleteBehindPartition();
    await add(processes[1]!, "new");
    processes[0]!.kill();
    for (const end of heals) end();
    await world.restart(processes[0]!);
    await world.advance(20_000);
    expect(await content(processes[1]!)).toEqual(expect.arrayContaining(["later", "new"]));
  });
});

test("a follower that its leader empties sets its file aside too", async () => {
  const { world, processes, obliterate, add, content } = await machines(4);
  processes[2]!.kill();
  await world.advance(15_000);
  await obliterate(processes[1]!);
  await world.advance(3_000);
  await add(processes[1]!, "new");
  const spy = vi.spyOn(Replica.prototype, "emptyIfDeleted").mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
  const returned = await world.restart(processes[2]!);
  await world.advance(5_000);
  expect([await content(returned), returned.warnings]).toEqual([["new"], [expect.stringContaining("was set aside")]]);
});

test("a file that can't be set aside is neither emptied nor deleted until it can", async () => {
  const { world, processes, obliterate, files } = await machines(4);
  processes[2]!.kill();
  await world.advance(15_000);
  await obliterate(processes[1]!);
  await world.advance(3_000);
  const { folder } = hooksOf(processes[1]!.peer).dataDirectory;
  const spy = vi.spyOn(Object.getPrototypeOf(folder.fileOf("mail")), "keepDeleted").mockRejectedValue(new Error("no"));
  onTestFinished(() => spy.mockRestore());
  const returned = await world.restart(processes[2]!);
  await world.advance(10_000);
  expect(files()).toContain("mail");
  expect(returned.warnings[0]).toContain("cannot write");
  spy.mockRestore();
  await world.advance(20_000);
  expect(returned.warnings).toContainEqual(expect.stringContaining("with 2 jobs was set aside"));
  expect(files()).toEqual([]);
});
