/** A peer on a slow link slows only itself, unless it subscribes to a topic of the publisher. */
import { describe, expect } from "vitest";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { seededRuns } from "../../../support/seeded.ts";

const megabyte = 1_000_000;

describe.each([
  ["nothing", 1_500_000, []],
  ["nothing", 30_000, []],
  ["none of the publisher's topics", 1_500_000, ["status"]],
])("a peer that subscribes to %s, behind %i bytes per second,", (_name, linkBytesPerS, topics) => {
  async function streaming(randomSeed, bytes, forMs) {
    const world = new ApiWorld({ randomSeed, latencyMs: [1, 2], isSettlingByItself: false });
    const [sender, subscriber, office] = [world.add(), world.add(), world.add()];
    const trouble = [];
    for (const peer of world.peers) peer.on("dead", () => trouble.push("dead"));
    subscriber.on("gap", () => trouble.push("gap"));
    await world.run(3_000);
    const counts = { sent: 0, got: 0, mostBehind: 0 };
    subscriber.listen("frames", () => counts.got++);
    for (const topic of topics) office.listen(topic, () => {});
    await world.run(1_000);
    world.network.setIncomingBandwidth(office.address, linkBytesPerS);
    const payload = new Uint8Array(bytes);
    for (let atMs = 0; atMs < forMs; atMs += 50) {
      counts.mostBehind = Math.max(counts.mostBehind, (counts.sent - counts.got) * bytes);
      for (let sum = 0; sum < 200_000; sum += bytes, counts.sent++) {
        if (counts.sent % 5 === 0) subscriber.publish("status", "ok").catch(({ code }) => trouble.push(code));
        sender.publish("frames", payload).catch(({ code }) => trouble.push(code));
      }
      await world.run(50);
      world.frames.length = 0;
    }
    return { world, sender, counts, trouble };
  }

  for (const bytes of [100_000, 10_000]) {
    seededRuns(`delays no message of ${bytes} bytes to a subscriber`, 1, async (randomSeed) => {
      const { counts, trouble } = await streaming(randomSeed, bytes, 25_000);
      expect(counts.mostBehind).toBeLessThanOrEqual(megabyte);
      expect(trouble).toEqual([]);
    });
  }

  if (topics.length === 0) {
    seededRuns("does not hold up the publisher's drain", 1, async (randomSeed) => {
      const { world, sender, counts } = await streaming(randomSeed, 100_000, 8_000);
      const begunAt = world.network.now;
      await world.until(sender.drain());
      expect(world.network.now - begunAt).toBeLessThan(3_000);
      expect(counts.got).toBe(counts.sent);
    });
  }
});
