/** A new reader skips messages by their estimated age, which is wrong by their time in transit. */
import { expect } from "vitest";
import { createTestNetwork, type Peer } from "../../../../src/index.ts";
import { seededRuns } from "../../../support/seeded.ts";

seededRuns(
  "listeners that start while their peer fetches the history skip no message after their first one",
  3,
  async (randomSeed) => {
    const network = await createTestNetwork({ peers: 2, latencyMs: [1, 40], randomSeed });
    const [publisher] = network.peers;
    const sequences = [];
    let newcomer: Peer | undefined;
    for (let number = 0; number < 150; number++) {
      void publisher.publish("counter", String(number));
      if (number === 50) newcomer = network.addPeer();
      const got = [];
      newcomer?.listen("counter", (message) => void got.push(Number(message.text())));
      if (newcomer !== undefined && number < 140) sequences.push(got);
      await network.advance(3);
    }
    await network.advance(3_000);
    for (const got of sequences) expect(got).toEqual(Array.from({ length: 150 - got[0] }, (_, i) => got[0] + i));
    expect(sequences.filter((got) => got.length === 0 || got[0] < 10)).toEqual([]);
  },
);
