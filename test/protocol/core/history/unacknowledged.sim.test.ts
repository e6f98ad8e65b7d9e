/** A slow publisher's history can evict its own messages before any other peer has them. */
import { expect } from "vitest";
import { seededRuns } from "../../../support/seeded.ts";
import { StraightWorld, upTo } from "../fanout/streams.ts";

seededRuns("a slow publisher loses nothing while the bulk data of another fills its history", 3, async (randomSeed) => {
  const world = new StraightWorld({ history: { retainedMaxBytes: 8_388_608 } }, { randomSeed });
  for (let i = 0; i < 6; i++) world.add();
  await world.run(3_000);
  const [publisher, exporter] = world.peers;
  const readers = world.peers.slice(1).map((peer) => world.read(peer));
  world.network.setBandwidth({ peerBytesPerS: 300_000 }, [publisher!.address]);
  await world.stream(publisher!, 10, 150);
  const sent = [];
  for (let i = 0; i < 100; i++) sent.push(world.publish(publisher!, "news", { bytes: 60_000 }));
  for (let i = 0; i < 100; i++) {
    sent.push(world.publish(publisher!, "news"));
    if (i >= 20 && i < 38) sent.push(exporter!.publish("rows", new Uint8Array(1_000_000)));
    await world.run(150);
  }
  await world.run(30_000);
  await Promise.all(sent);
  for (const { got } of readers) expect(got).toEqual(upTo(210));
  expect(readers.flatMap(({ gaps }) => gaps)).toEqual([]);
});
