/** A host says in its placement entry why its shards don't run. */
import { expect, test } from "vitest";
import { type Host, Rooms } from "./rooms.ts";

const never = new Promise<never>(() => {});
const fail = () => {
  throw new Error("postgres://shop:hunter2@db refuses connections");
};
const entryOf = ({ peer }: Host) =>
  peer
    .presence("hearsay/shards/rooms")
    .list()
    .find((entry) => entry.peer.isSelf)!
    .json<{ shards: string; retrying?: number; trouble?: string }>();

test("an error of open is named without its password, until the shards open", async () => {
  const rooms = await Rooms.start({ count: 4 });
  let isDown = true;
  const host = await rooms.host({ open: () => (isDown ? fail() : undefined) });
  expect(entryOf(host).trouble).toMatch(/^4 of its shards are failing.*shard 0 of "rooms" has failed: .*refuses conn/);
  expect(entryOf(host).trouble).not.toContain("hunter2");
  isDown = false;
  await rooms.network.advance(5_000);
  expect(entryOf(host)).toEqual({ count: 4, shards: "0-3" });
});

test("a task that is tried again counts as retrying until it has run for a while", async () => {
  const rooms = await Rooms.start({ count: 1 });
  let tries = 0;
  const host = await rooms.host({ open: () => (tries++ === 0 ? fail() : never) });
  expect(entryOf(host)).toMatchObject({ shards: "0", retrying: 1, trouble: expect.stringContaining("refuses") });
  await rooms.network.advance(31_000);
  expect(entryOf(host)).toEqual({ count: 1, shards: "0" });
});

test("a host that stands back still names its error", async () => {
  const rooms = await Rooms.start({ count: 4 });
  const healthy = await rooms.host();
  const failing = await rooms.host({ open: fail });
  await rooms.network.advance(2_000);
  expect(entryOf(healthy)).toEqual({ count: 4, shards: "0-3" });
  expect(entryOf(failing).trouble).toMatch(/^it leaves its shards to the other hosts, because shard \d .*refuses/);
});

test("a host names a lack of other hosts, and a count that differs from theirs", async () => {
  const rooms = await Rooms.start({ count: 4, atLeast: 2 });
  const first = await rooms.host();
  expect(entryOf(first).trouble).toBe("fewer than 2 hosts are in contact");
  await rooms.host();
  expect(entryOf(first).trouble).toBeUndefined();
  expect(entryOf(await rooms.host({ count: 5 })).trouble).toBe("it has count 5, but the other hosts have count 4");
});

test("a host names the stalled one that it waits for", async () => {
  const rooms = await Rooms.start({ count: 12 });
  const [leaving, stalled, waiting] = await rooms.hosts(3, { maxPauseMs: 60_000 });
  rooms.network.freeze(stalled!.peer);
  void leaving!.withdraw();
  await rooms.network.advance(15_000);
  expect(entryOf(waiting!).trouble).toContain(`waiting for ${stalled!.peer.address}`);
});
