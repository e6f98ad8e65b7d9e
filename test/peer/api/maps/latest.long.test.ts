import { describe, expect, test } from "vitest";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { dayMs, forKeys, sentEntries, textsOf } from "./keys.ts";

const settingsIn = ({ members }: ApiWorld) => members.map(({ peer }) => textsOf(peer.latest("settings").entries()));

describe.each([
  [0, 1, 2],
  [2, 1, 0],
  [1, 0, 2],
])("after weeks, with starts in the order %i, %i, %i", (...order) => {
  test("the newest saved values win over an older file and over defaults", async () => {
    const world = new ApiWorld();
    const open = (place: number) => world.start(place).peer.latest("settings", place < 2 ? { file: `${place}` } : {});
    const [first] = [open(0), open(1), open(2)];
    for (const key of ["changed", "deleted"]) first.set(key, "old");
    first.setDefault("default", "saved");
    await world.run(1_000);
    world.members[1]!.crash();
    first.set("changed", "new");
    first.delete("deleted");
    for (const member of world.members) member.crash();
    world.jump(30 * dayMs);
    for (const place of order) {
      const settings = open(place);
      for (const key of ["changed", "default"]) settings.setDefault(key, "default");
      await world.run(20_000);
    }
    expect(settingsIn(world)).toEqual(order.map(() => ({ changed: "new", default: "default" })));
  });
});

test("a delete also applies to a key whose value has not arrived yet", async () => {
  const world = new ApiWorld();
  (await world.join()).peer.latest("settings").set("color", "red");
  world.start(1).peer.latest("settings").delete("color");
  await world.run(1_000);
  expect(settingsIn(world)).toEqual([{}, {}]);
});

test("deletes work while a clock is days ahead, and afterwards", async () => {
  const world = new ApiWorld();
  const [right, wrong] = [await world.join(), await world.join()];
  const settings = right.peer.latest("settings");
  settings.set("during", "1");
  world.aheadMs.set(wrong.peer, 8 * dayMs);
  wrong.peer.latest("settings").set("after", "1");
  await world.run(1_000);
  settings.delete("during");
  await world.run(61_000);
  world.aheadMs.clear();
  settings.delete("after");
  await world.run(1_000);
  expect(settingsIn(world)).toEqual([{}, {}]);
});

test("a write before the file is read wins over a saved value from a clock that was ahead", async () => {
  const world = new ApiWorld();
  const { peer } = await world.join();
  world.aheadMs.set(peer, dayMs);
  peer.latest("settings", { file: "saved" }).set("color", "old");
  const next = world.start(0).peer;
  next.latest("settings").set("color", "new");
  await world.until(next.latest("settings", { file: "saved" }).ready());
  expect(settingsIn(world)).toEqual([{ color: "new" }]);
});

test("old tombstones beyond the newest 10,000 are dropped, and are not replicated again", async () => {
  const world = new ApiWorld({ isSigning: false });
  const [{ peer }] = [await world.join(), await world.join()];
  const sizes = () => world.members.map(({ process }) => process.core.maps.size);
  forKeys(500, (key) => peer.latest("older").delete(key));
  await world.run(1_000);
  forKeys(10_000, (key) => peer.latest("newer").delete(key));
  await world.run(61_000);
  expect(sizes()).toEqual([10_500, 10_500]);
  world.jump(8 * dayMs);
  await world.run(61_000);
  world.frames = [];
  await world.run(61_000);
  expect([sizes(), sentEntries(world)]).toEqual([[10_000, 10_000], 0]);
});

test("two partitions with many writes each converge soon after they reconnect", async () => {
  const world = new ApiWorld({ isSigning: false });
  const members = [await world.join(), await world.join()];
  world.network.partition([[members[0]!.peer.address]]);
  await world.run(10_000);
  for (const { peer } of members) forKeys(3_000, (key) => peer.latest("settings").set(peer.id + key, ""));
  // After a restart, only anti-entropy finds what the other side lacks.
  for (const [place, { peer }] of members.entries()) {
    peer.latest("settings", { file: `${place}` });
    world.start(place).peer.latest("settings", { file: `${place}` });
  }
  await world.run(30_000);
  world.network.heal();
  await world.run(60_000);
  expect(settingsIn(world).map((texts) => Object.keys(texts).length)).toEqual([6_000, 6_000]);
});

test("a value's payload is a copy, and is preserved when the value object is copied", async () => {
  const world = new ApiWorld();
  const settings = (await world.join()).peer.latest("settings");
  settings.set("color", "red");
  const { payload } = { ...settings.get("color")! };
  payload.fill("x");
  await world.join();
  expect(settingsIn(world)).toEqual([{ color: "xxx" }, { color: "red" }]);
});
