/** An obliterated queue leaves nothing behind, whenever its replicas restart. */
import { expect, test } from "vitest";
import { type DirectoryProcess, DirectoryWorld } from "../support/directory-world.ts";
import { listed } from "../support/world.ts";

const ends = {
  kill: async (process: DirectoryProcess) => process.kill(),
  drain: (process: DirectoryProcess) => process.peer.drain(),
};
const endsAfter = (...delaysMs: number[]) =>
  (["kill", "drain"] as const).flatMap((end) => delaysMs.map((delayMs) => [end, delayMs] as const));

async function threeReplicas(machines = 3) {
  const world = new DirectoryWorld(machines, { first: 3 });
  const processes = [await world.start(0), await world.start(1), await world.start(2)] as const;
  await world.advance(3_000);
  const mail = await processes[0].open();
  await world.until(mail.add("a"));
  await world.advance(1_000);
  const obliterate = () => world.obliterate(processes[0], mail);
  return { world, processes, obliterate };
}

test.each(endsAfter(0, 10))(
  "a successor does not keep the queue after a %s of the holder %i ms later",
  async (end, delayMs) => {
    for (const user of [0, 1] as const) {
      const world = new DirectoryWorld();
      const processes = [await world.start(), await world.start()] as const;
      for (const process of processes) await process.open("other");
      const mail = await processes[user].open();
      await world.until(mail.add("a"));
      await world.obliterate(processes[user], mail);
      await world.advance(delayMs);
      await world.until(ends[end](processes[0]));
      await world.advance(10_000);
      expect(processes[1].stored()).toEqual(["other"]);
    }
  },
);

test.each([
  ["is used again", ["b"]],
  ["is not used again", []],
])("a directory that drained before the obliteration brings no job back if the name %s", async (_how, added) => {
  const { world, processes, obliterate } = await threeReplicas(4);
  await world.start(3);
  await world.advance(2_000);
  await world.until(processes[1].peer.drain());
  await obliterate();
  await world.advance(10_000);
  for (const payload of added) await world.until((await processes[0].open()).add(payload));
  const returned = await world.restart(processes[1]);
  await world.advance(15_000);
  const warnings = [...processes, returned].flatMap((process) => process.warnings);
  expect([await world.until(listed(await returned.open(), "waiting")), warnings]).toEqual([added, []]);
});

test.each([
  ["drain", ["b"]],
  ["drain", []],
  ["kill", ["b"]],
] as const)("no obliterated job returns after all other directories were replaced by a %s: %j", async (end, added) => {
  const { world, processes, obliterate } = await threeReplicas(7);
  const others = [processes[0], processes[2], await world.start(3)];
  await world.advance(2_000);
  await world.until(processes[1].peer.drain());
  await obliterate();
  await world.advance(10_000);
  const successors = [];
  for (const [index, old] of others.entries()) {
    successors.push(await world.start(4 + index));
    await world.advance(2_000);
    await world.until(ends[end](old));
  }
  await world.advance(40_000);
  for (const payload of added) await world.until((await successors[0].open()).add(payload));
  const returned = await world.restart(processes[1]);
  await world.advance(15_000);
  const warnings = [...successors, returned].flatMap((process) => process.warnings);
  expect([await world.until(listed(await returned.open(), "waiting")), warnings]).toEqual([added, []]);
});

test.each(endsAfter(0, 500))(
  "a replica forgets the queue after a %s %i ms later, even if the others have restarted since",
  async (end, delayMs) => {
    const { world, processes, obliterate } = await threeReplicas();
    await obliterate();
    await world.advance(delayMs);
    for (const directory of [1, 0, 2] as const) {
      await world.until(ends[end](processes[directory]));
      await world.advance(2_000);
    }
    const restarted = [];
    for (const directory of [0, 2, 1] as const) restarted.push(await world.restart(processes[directory]));
    await world.advance(15_000);
    expect(restarted.flatMap((process) => process.stored())).toEqual([]);
  },
);

test.each(["before", "after"])(
  "a name is used again %s the return of a voter that was killed just after the obliteration",
  async (when) => {
    const { world, processes, obliterate } = await threeReplicas();
    await obliterate();
    await world.advance(500);
    processes[2].kill();
    await world.advance(10_000);
    if (when === "after") await (await world.restart(processes[2])).open();
    const mail = await processes[0].open();
    await world.until(mail.add("b"));
    if (when === "before") await world.restart(processes[2]);
    await world.advance(5_000);
    expect(await world.until(listed(mail, "waiting"))).toEqual(["b"]);
  },
);

test("an empty queue that was obliterated earlier still waits for its majority", async () => {
  const { world, processes, obliterate } = await threeReplicas(4);
  const mail = await processes[1].open();
  await obliterate();
  await world.advance(1_000);
  for (const process of [processes[0], processes[2]]) process.kill();
  await world.start(3);
  await expect(world.until(mail.add("b"))).rejects.toThrow("waits for a majority");
});

test("a queue that reuses an obliterated name keeps its jobs, and stays once it is empty", async () => {
  const { world, processes, obliterate } = await threeReplicas();
  await obliterate();
  await world.advance(3_000);
  let mail = await processes[1].open();
  await world.until(mail.add("b"));
  await world.until(mail.close());
  await world.advance(5_000);
  mail = await processes[2].open();
  expect(await world.until(listed(mail, "waiting"))).toEqual(["b"]);
  mail.work(() => {});
  await world.advance(1_000);
  await world.until(mail.close());
  await world.advance(5_000);
  expect(processes.flatMap((process) => process.stored())).toEqual(["mail", "mail", "mail"]);
});
