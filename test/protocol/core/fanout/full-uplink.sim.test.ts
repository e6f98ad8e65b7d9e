/** A publisher with more to send than its uplink carries is late, but loses nothing and adds no work. */
import { expect, test } from "vitest";
import { runScenario } from "../../../../src/sim/index.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { regression } from "../../../support/regressions.ts";
import { seededRuns } from "../../../support/seeded.ts";

/** Three peers, of which one publishes three times what its uplink carries, while neighbors dial each other anew. */
const overfull = regression("full-uplink");

function run(changes) {
  const trouble = [];
  const trace = (line) => {
    const isLoss = line.event === "gap" && line.first < 1e15;
    if (isLoss || line.event === "dead" || line.reason === "slow") trouble.push(line);
  };
  return { trouble, ...runScenario({ ...overfull, ...changes }, { trace }) };
}

test("a change of neighbors does not send the backlog again", () => {
  const { trouble, violations, duplicates, delivered } = run({});
  expect([...violations, ...trouble]).toEqual([]);
  expect(duplicates).toBeLessThan(delivered / 100);
});

test("six peers lose nothing while their neighbors change", () => {
  const { trouble, violations } = run({ peers: 6 });
  expect([...violations, ...trouble]).toEqual([]);
});

seededRuns("six peers lose nothing, whichever neighbors change", 1, (randomSeed) => {
  const { trouble, violations } = run({ peers: 6, randomSeed });
  expect([...violations, ...trouble]).toEqual([]);
});

// A scenario ends 200 s after its load, and at this rate two copies of 20 s of load take longer.
seededRuns("neighbors change at 150 kB per second, and nothing is lost", 1, (randomSeed) => {
  const network = { ...overfull.network, bandwidth: { peerBytesPerS: 150_000 } };
  const { trouble, violations } = run({ randomSeed, network, steps: overfull.steps.slice(0, 3), forMs: 12_000 });
  expect([...violations, ...trouble]).toEqual([]);
});

seededRuns("readers stay neighbors, and wait for repairs that are a minute late", 6, (randomSeed) => {
  const network = { ...overfull.network, bandwidth: { peerBytesPerS: 150_000 } };
  const { trouble, violations } = run({ randomSeed, network, steps: [], forMs: 12_000 });
  expect([...violations, ...trouble]).toEqual([]);
});

seededRuns("a burst of 6 MB reaches five readers over 150 kB a second", 3, async (randomSeed) => {
  const world = new ApiWorld({ randomSeed });
  for (let i = 0; i < 6; i++) world.add();
  await world.run(3_000);
  const [publisher, ...readers] = world.peers;
  const got = readers.map(() => 0);
  for (const [place, peer] of readers.entries()) peer.listen("news", () => got[place]++);
  world.network.setBandwidth({ peerBytesPerS: 150_000 }, [publisher.address]);
  const sent = [];
  while (sent.length < 300) {
    sent.push(publisher.publish("news", new Uint8Array(20_000)));
    await world.run(10);
  }
  // Five copies take that long.
  await world.run(200_000);
  await Promise.all(sent);
  expect(got).toEqual(readers.map(() => 300));
});
