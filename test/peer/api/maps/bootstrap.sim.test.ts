import { expect, test } from "vitest";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { forKeys, sentEntries } from "./keys.ts";

/** Peers that all have a map of this size, which the first has written. */
async function filled(peers: number, count: number, valueBytes = 10) {
  const world = new ApiWorld();
  const writer = await world.join();
  forKeys(count, (key) => writer.peer.latest("large").set(key, new Uint8Array(valueBytes)));
  while (world.members.length < peers) await world.join();
  await world.run(1_000);
  return { world, writer };
}

test("a map larger than a link's queue is complete when it is ready, and no link breaks", async () => {
  const { world, writer } = await filled(1, 1_200, 16_384);
  world.network.setBandwidth({ linkBytesPerS: 2_000_000 });
  const unlinks: unknown[] = [];
  writer.peer.on("unlink", (event) => unlinks.push(event));
  const map = world.start(1).peer.latest("large");
  await world.until(map.ready());
  expect([map.entries().length, unlinks]).toEqual([1_200, []]);
  // Only what was sent before the request for the copy travels twice.
  expect(sentEntries(world)).toBeLessThan(1_250);
});

test("ready waits for a neighbor that pauses in the middle", async () => {
  const { world, writer } = await filled(1, 2_000);
  const { peer, process } = world.start(1);
  const map = peer.latest("large");
  const count = map.ready().then(() => map.entries().length);
  world.network.runUntil(() => process.core.maps.size > 0, 1_000);
  writer.process.freeze();
  await world.run(2_200);
  writer.process.thaw();
  expect(await world.until(count)).toBe(2_000);
});

test.each(["dies", "freezes"])("a newcomer whose source %s gets the rest from another peer", async (fault) => {
  const { world, writer } = await filled(3, 2_000);
  const { peer, process } = world.start(3, [0]);
  world.network.runUntil(() => process.core.maps.size > 0, 1_000);
  if (fault === "dies") writer.crash();
  else writer.process.freeze();
  await world.until(peer.latest("large").ready());
  expect(peer.latest("large").entries()).toHaveLength(2_000);
});

test("a newcomer whose only peer dies becomes ready, because it is alone", async () => {
  const { world, writer } = await filled(1, 2_000);
  const { peer, process } = world.start(1);
  world.network.runUntil(() => process.core.maps.size > 0, 1_000);
  writer.crash();
  await expect(world.until(peer.latest("large").ready())).resolves.toBeUndefined();
});

test("newcomers that join through each other wait until the first of them has copied the map", async () => {
  const { world } = await filled(1, 2_000);
  const maps = [1, 2, 3, 4].map((place) => world.start(place, [place - 1]).peer.latest("large"));
  const counts = maps.map((map) => map.ready().then(() => map.entries().length));
  expect(await world.until(Promise.all(counts))).toEqual([2_000, 2_000, 2_000, 2_000]);
});

test.each([3, 16])("%i peers that start at once are ready with the values of the one file", async (count) => {
  const { world, writer } = await filled(1, 1_000);
  writer.peer.latest("large", { file: "saved" });
  const maps = Array.from({ length: count }, (_, place) => {
    const { peer } = world.start(place, [place === 0 ? 1 : place - 1]);
    return peer.latest("large", place === count - 1 ? { file: "saved" } : {});
  });
  const counts = maps.map((map) => map.ready().then(() => map.entries().length));
  expect(await world.until(Promise.all(counts))).toEqual(maps.map(() => 1_000));
});

test("a newcomer does not treat the map of a peer that started alone as complete", async () => {
  const { world, writer } = await filled(2, 2_000);
  await writer.peer.close();
  const lonely = world.start(2, []).peer.latest("other");
  forKeys(1_000, (key) => lonely.set(key, ""));
  await world.run(1_000);
  const map = world.start(3, [2, 1]).peer.latest("large");
  await world.until(map.ready());
  expect(map.entries()).toHaveLength(2_000);
});

test("a small map does not wait for the signatures of a large one", async () => {
  const { world, writer } = await filled(2, 10_000);
  writer.peer.latest("small").set("color", "red");
  await writer.peer.close();
  const { peer } = world.start(2);
  await world.until(peer.latest("small").ready());
  expect(peer.latest("small").get("color")?.text()).toBe("red");
  expect(peer.latest("large").entries().length).toBeLessThan(10_000);
  await world.until(peer.latest("large").ready());
  expect(peer.latest("large").entries()).toHaveLength(10_000);
});

test("a closing peer finishes copying the map to its successor", async () => {
  const { world, writer } = await filled(2, 2_000);
  await writer.peer.close();
  const { peer, process } = world.start(2);
  world.network.runUntil(() => process.core.maps.size > 0, 1_000);
  await world.members[1]!.peer.close();
  await world.until(peer.latest("large").ready());
  expect(peer.latest("large").entries()).toHaveLength(2_000);
});
