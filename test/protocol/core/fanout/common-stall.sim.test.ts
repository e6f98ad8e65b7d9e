/** Processes on one host stall together. Once they run again, nothing is left to wait for. */
import { expect } from "vitest";
import { createTestNetwork } from "../../../../src/index.ts";
import { seededRuns } from "../../../support/seeded.ts";

for (const [who, stallMs] of [
  ["all readers", 1_000],
  ["all readers", 2_000],
  ["all readers", 3_000],
  ["all peers", 2_000],
]) {
  seededRuns(`after ${who} have stalled for ${stallMs} ms, new messages are not delayed`, 3, async (randomSeed) => {
    const network = await createTestNetwork({ peers: 16, latencyMs: [1, 5], randomSeed });
    const [publisher, ...readers] = network.peers;
    const delays = [];
    for (const reader of readers) {
      reader.listen("before", () => {});
      reader.listen("after", (message) => void delays.push(network.now - Number(message.text())));
    }
    async function publish(topic, count, everyMs = 100) {
      for (let i = 0; i < count; i++) {
        void publisher.publish(topic, String(network.now));
        await network.advance(everyMs);
      }
    }
    await network.advance(40_000);
    await publish("before", 30);
    const stalled = who === "all peers" ? network.peers : readers;
    for (const peer of stalled) network.freeze(peer);
    await (who === "all peers" ? network.advance(stallMs) : publish("before", stallMs / 100));
    for (const peer of stalled) network.thaw(peer);
    // Some of these are published between the neighbors' late replies.
    await publish("after", 10, 1);
    await publish("after", 50);
    expect(Math.max(...delays)).toBeLessThan(100);
    expect(delays).toHaveLength(60 * readers.length);
  });
}
