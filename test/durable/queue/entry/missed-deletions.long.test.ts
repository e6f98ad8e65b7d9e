/** A disk that has missed the deletion of its queue brings nothing back, and stops nothing. */
import { expect, test } from "vitest";
import { type DirectoryProcess, DirectoryWorld } from "../support/directory-world.ts";
import { listed } from "../support/world.ts";

/** Starts machines in turn, so that the first leads and a fourth is a standby. The queue has a job and a schedule. */
async function machines(count: number) {
  const world = new DirectoryWorld(5, { first: Math.min(count, 3) });
  const processes: DirectoryProcess[] = [];
  const handles = [];
  for (let index = 0; index < count; index++) {
    processes.push(await world.start(index));
    handles.push(await processes[index]!.open());
    await world.advance(3_000);
  }
  await world.until(handles[0].add("old"));
  await world.until(handles[0].schedule("old", "run", { everyMs: 1e9 }));
  for (const handle of handles) await world.until(handle.close());
  await world.advance(1_000);
  const obliterate = async (process: DirectoryProcess) => world.obliterate(process, await process.open());
  async function add(process: DirectoryProcess, payload: string) {
    const mail = await process.open();
    await world.until(mail.add(payload));
    await world.until(mail.close());
  }
  async function content(process: DirectoryProcess) {
    const mail = await process.open();
    const lists = (["waiting", "delayed", "doubtful"] as const).map((state) => listed(mail, state));
    return (await world.until(Promise.all([...lists, mail.schedules()]))).flat();
  }
  return { world, processes, obliterate, add, content };
}

test.each([
  ["leader", 0],
  ["follower", 2],
  ["standby", 3],
])("a %s that was down while its queue was deleted and used again finds only the new job", async (_role, index) => {
  const { world, processes, obliterate, add, content } = await machines(4);
  processes[index]!.kill();
  await world.advance(15_000);
  await obliterate(processes[1]!);
  await world.advance(3_000);
  await add(processes[1]!, "new");
  const returned = await world.restart(processes[index]!);
  await world.advance(5_000);
  expect(await content(returned)).toEqual(["new"]);
  expect(returned.warnings).toEqual([]);
});

test("a deletion that no machine misses causes no warning", async () => {
  const { world, processes, obliterate, add } = await machines(4);
  for (const round of ["first", "second"]) {
    await obliterate(processes[1]!);
    await world.advance(3_000);
    await add(processes[1]!, round);
  }
  expect(processes.flatMap(({ warnings }) => warnings)).toEqual([]);
});

test("a returning voter forgets the queue too if the name is not used again", async () => {
  const { world, processes, obliterate } = await machines(4);
  processes[2]!.kill();
  await world.advance(15_000);
  await obliterate(processes[1]!);
  await world.advance(3_000);
  processes[2] = await world.restart(processes[2]!);
  await world.advance(10_000);
  expect(processes.flatMap((process) => process.stored())).toEqual([]);
});

test.each([
  ["leader", 0],
  ["follower", 2],
])("a %s that is cut off during five deletions brings nothing back", async (_role, index) => {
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
  expect(processes[index]!.warnings).toEqual([]);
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
  const returned = await world.restart(processes[2]!);
  await world.advance(20_000);
  expect(returned.stored()).toEqual([]);
});

test.each([0, 245, 250, 255, 1_000])(
  "a name is used again %i ms later, before or after its replicas forget it",
  async (afterMs) => {
    const { world, processes, obliterate, add, content } = await machines(3);
    await obliterate(processes[0]!);
    await world.advance(afterMs);
    await add(processes[0]!, "new");
    await world.advance(5_000);
    expect(await content(processes[2]!)).toEqual(["new"]);
  },
);
