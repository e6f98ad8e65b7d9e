/** Jobs that finish while no file can be written run again after a restart, and a shutdown says so. */
import { expect, test } from "vitest";
import { numbers, queueWorld, TestDisk } from "../support/world.ts";

async function workedOff(areFull: boolean[], keepsCompleted = false) {
  const world = await queueWorld();
  const disks = areFull.map(() => new TestDisk());
  const replicas = [];
  for (const disk of disks) replicas.push(await world.replica({ copies: disks.length, disk }));
  if (keepsCompleted) await world.network.until(world.client.configure({ keepCompleted: { count: 100 } }));
  replicas[0]!.work(1_000);
  await world.add(["saved"]);
  await world.network.advance(2_000);
  const ids = await world.add(numbers(10));
  await world.network.advance(500);
  for (const [index, disk] of disks.entries()) disk.isFull = areFull[index]!;
  await world.network.advance(10_000);
  const unsaved = () => [...new Set(world.events.flatMap((event) => event.unsaved?.jobIds ?? []))].sort();
  const finished = ids.filter((_, index) => world.runs.includes(String(index))).sort();
  return { ...world, finished, disks, peers: replicas.map(({ peer }) => peer), ids: ids.sort(), unsaved };
}

test.each([false, true])("a sole replica's drain rejects, naming unsaved jobs (retained: %s)", async (keeps) => {
  const { network, peers, ids, unsaved } = await workedOff([true], keeps);
  await expect(network.until(peers[0]!.drain())).rejects.toThrow(/results of 10 jobs.*the disk is full/);
  expect(unsaved()).toEqual(ids);
});

test("a drain resolves if the disk has space by then", async () => {
  const { network, peers, disks, unsaved } = await workedOff([true]);
  disks[0]!.isFull = false;
  await network.until(peers[0]!.drain());
  expect(unsaved()).toEqual([]);
});

test.each(
  ["together", "leader first", "follower first"].flatMap((order) => [
    { order, areFull: [true, true] },
    { order, areFull: [true, false] },
    { order, areFull: [false, true] },
  ]),
)("two replicas report results only if neither could save them: $areFull, $order", async ({ order, areFull }) => {
  // Without a majority that can write, no further job starts, but the four that were running finish.
  const { network, peers, finished, unsaved } = await workedOff(areFull);
  expect(finished).toHaveLength(4);
  const drains = [];
  for (const peer of order === "follower first" ? peers.reverse() : peers) {
    drains.push(peer.drain().catch((error) => error.message));
    if (order !== "together") await network.until(drains.at(-1)!);
  }
  const errors = (await network.until(Promise.all(drains))).join();
  expect([errors.includes("results"), unsaved()]).toEqual(areFull.includes(false) ? [false, []] : [true, finished]);
});
