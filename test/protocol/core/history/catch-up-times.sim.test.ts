/**
 * How soon peers have what they have missed, in virtual time. `bench recovery` has the same deadlines on real
 * sockets, where computing can hide a wait or look like one. A failure here is one of the protocol.
 */
import { expect, test } from "vitest";
import { settled, upTo } from "../fanout/streams.ts";

const catchUpMs = 5_000;

test.each([
  [12, "silent"],
  [12, "broken"],
  [20, "broken"],
])("%i peers, partitioned for 30 s by %s links, have every message 5 s after the partition", async (peers, links) => {
  const { world } = await settled(peers);
  const readers = world.peers.map((peer) => world.read(peer));
  await world.run(100);
  const side = world.peers.slice(0, peers / 2).map(({ address }) => address);
  if (links === "broken") for (const address of side) world.network.resetLinks(address);
  world.network.partition([side]);
  const each = 300;
  for (const _ of upTo(each)) {
    // A peer with all its neighbors on the other side may wait in vain for an acknowledgement.
    for (const peer of world.peers) peer.publish("news", new Uint8Array(100)).catch(() => {});
    await world.run(100);
  }
  for (const { got } of readers) expect(got.length).toBeLessThanOrEqual((each * peers) / 2);
  world.network.heal();
  await world.run(catchUpMs);
  expect(readers.map(({ got, gaps }) => [got.length, gaps])).toEqual(readers.map(() => [each * peers, []]));
});

test("one of 32 peers, stopped for 20 s, delays no other peer, and has every message 5 s after it resumes", async () => {
  const { world, publisher, reader, other } = await settled(32);
  const [stopped, running] = [world.read(reader), world.read(other)];
  await world.run(100);
  world.network.suspend(reader.address);
  const count = 2_000;
  const everyMs = 10;
  const step = 50;
  for (let sent = 0; sent < count; sent += step) {
    await world.stream(publisher, step, everyMs);
    expect(running.got.length).toBeGreaterThan(sent);
  }
  expect(stopped.got).toEqual([]);
  world.network.resume(reader.address);
  await world.run(catchUpMs);
  expect([stopped.got, stopped.gaps]).toEqual([upTo(count), []]);
});
