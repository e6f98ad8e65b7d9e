import { expect, test, vi } from "vitest";
import type { VirtualPeer } from "../../../../src/sim/virtual-peer.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { dayMs, forKeys } from "./keys.ts";

const usersAt = ({ peer }: VirtualPeer) => new Set(Array.from(peer.presence("room").list(), ({ key }) => key));
const sizesIn = ({ members }: ApiWorld) => members.map(({ process }) => process.core.maps.size);

async function crowded(users: number) {
  const world = new ApiWorld();
  const [owner, watcher] = [await world.join(), await world.join(), await world.join()];
  const room = owner.peer.presence("room");
  forKeys(users, (key) => room.track(key));
  await world.run(5_000);
  return { world, owner, watcher, room };
}

test("untracked keys and their rooms are freed at all peers within a minute", async () => {
  const { world, owner, watcher } = await crowded(2);
  forKeys(500, (name) => owner.peer.presence(name).track("ann"));
  await world.run(1_000);
  forKeys(500, (name) => owner.peer.presence(name).untrack("ann"));
  await world.run(61_000);
  // Two users and one roster.
  expect(sizesIn(world)).toEqual([3, 3, 3]);
  expect([...watcher.process.core.maps.replica.store.names("presence")]).toEqual(["room", ""]);
});

test.each([
  ["one roster", 100, 1],
  ["split rosters", 4_400, 16],
])("a peer that was cut off learns from %s who has gone", async (_what, users, rosters) => {
  const { world, owner, watcher, room } = await crowded(users);
  world.network.partition([[watcher.peer.address]]);
  await world.run(10_000);
  forKeys(users / 2, (key) => room.untrack(key));
  await world.run(61_000);
  expect(sizesIn(world)).toEqual([users / 2 + rosters, users, users / 2 + rosters]);
  room.track("key 0");
  world.network.heal();
  await world.run(90_000);
  expect([...usersAt(watcher)].sort()).toEqual([...usersAt(owner)].sort());
  expect(usersAt(owner).size).toBe(users / 2 + 1);

  forKeys(users, (key) => room.untrack(key));
  await world.run(61_000);
  expect(sizesIn(world)).toEqual([1, 1, 1]);
});

test.each(["untracked", "died"])("a peer that slept for weeks drops the users of an owner that %s", async (what) => {
  const { world, owner, watcher, room } = await crowded(300);
  watcher.process.freeze();
  await world.run(10_000);
  if (what === "died") owner.crash();
  else forKeys(300, (key) => room.untrack(key));
  await world.run(61_000);
  world.jump(21 * dayMs);
  await world.run(180_000);
  expect(world.members.slice(1).map((member) => usersAt(member).size)).toEqual([0, 0]);
});

test("a frozen owner's users disappear, return when it resumes, and are freed when it leaves", async () => {
  const { world, owner, watcher } = await crowded(1_000);
  owner.process.freeze();
  await world.run(10_000);
  const late = await world.join();
  expect([usersAt(watcher).size, usersAt(late).size]).toEqual([0, 0]);
  owner.process.thaw();
  await world.run(30_000);
  expect([usersAt(watcher).size, usersAt(late).size]).toEqual([1_000, 1_000]);
  await owner.peer.close();
  await world.run(1_000);
  expect(sizesIn(world).slice(1)).toEqual([0, 0, 0]);
});

test("opening a room looks only at its own users", async () => {
  const { owner } = await crowded(500);
  owner.peer.presence("small").track("ann");
  const looks = vi.spyOn(owner.process.core.maps.replica.owners, "of");
  expect(owner.peer.presence("small").list()).toHaveLength(1);
  expect(looks).toHaveBeenCalledTimes(1);
});
