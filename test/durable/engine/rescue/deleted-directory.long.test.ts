import { expect, test } from "vitest";
import { oneMachine, threeMachines } from "../../keys/support.ts";
import { directoryOf, machines } from "./support.ts";

test.each([
  ["one directory", oneMachine],
  ["one of three directories", threeMachines],
])("%s that is deleted while in use is written again under the same ID", async (_layout, layout) => {
  const world = await machines(layout);
  const [peer] = world.peers;
  const keys = await world.open(peer!);
  await world.until(keys.set("early", 1));
  await world.network.advance(2_000);
  await world.until(keys.set("late", 2));
  const { id } = directoryOf(peer!).replica!;
  world.disk("a").wipe();
  await world.until(keys.set("after", 3));
  await world.network.advance(10_000);
  expect(directoryOf(peer!).replica!.id).toBe(id);

  for (const one of world.running()) world.network.crash(one);
  world.disk("a").losePower();
  const [again] = [layout.dataDir].flat().map((dataDir) => world.start(dataDir));
  expect(await world.contentOf(await world.open(again!))).toEqual({ early: 1, late: 2, after: 3 });
  expect(world.asidesOf("a")).toEqual([]);
});

test("a holder that closes just after the deletion still writes its files", async () => {
  const world = await machines({ dataDir: "a", peers: 1 });
  await world.until((await world.open(world.peers[0]!)).set("kept", 1));
  world.disk("a").wipe();
  await world.until(world.peers[0]!.close());
  expect(await world.contentOf(await world.open(world.start("a")))).toEqual({ kept: 1 });
});

test("what a newcomer has stored in the emptied directory is imported", async () => {
  const world = await machines({ dataDir: "a", peers: 1 });
  const [holder] = world.peers;
  const keys = await world.open(holder!);
  await world.until(keys.set("old", 1));
  world.network.freeze(holder!);
  world.disk("a").wipe();
  await world.until((await world.open(world.start("a"))).set("new", 2));
  world.network.thaw(holder!);
  await world.network.advance(30_000);
  expect([await world.contentOf(keys), world.asidesOf("a")]).toEqual([{ old: 1, new: 2 }, ["superseded-1"]]);
});

test("the other processes of a deleted directory leave it to the holder, even if that stalls for a moment", async () => {
  const world = await machines({ dataDir: "a", peers: 3 });
  const keys = await world.open(world.peers[0]!);
  await world.until(keys.set("old", 1));
  await world.network.advance(10_000);
  const holder = world.peers.find((peer) => directoryOf(peer).host !== undefined)!;
  world.network.freeze(holder);
  world.disk("a").wipe();
  await world.network.advance(3_000);
  world.network.thaw(holder);
  await world.network.advance(10_000);
  expect([await world.contentOf(keys), world.asidesOf("a")]).toEqual([{ old: 1 }, []]);
});
