/** A claim of a process that has not heard of the run yet, because it has just started or was cut off. */
import { expect, onTestFinished, test, vi } from "vitest";
import { createTestNetwork, type Peer } from "../../../../src/index.ts";
import { Polls } from "../../../../src/protocol/core/topics/polls.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { seededRuns } from "../../../support/seeded.ts";
import { runsAfterHealedClaim } from "./healed-claim.ts";
import { Runs } from "./runs.ts";

for (const then of ["heals", "changes sides"] as const) {
  seededRuns(`a claim from within a partition starts no second run when it ${then}`, 10, async (randomSeed) => {
    expect(await runsAfterHealedClaim(randomSeed, then)).toBe(1);
  });
}

seededRuns("newcomers that meet each other before the leader start none of its tasks", 10, async (randomSeed) => {
  const network = closedAtEnd(await createTestNetwork({ peers: 1, seeds: 1, latencyMs: [1, 20], randomSeed }));
  const [leader] = network.peers;
  const tasks = [..."abcdefgh"];
  const starts: string[] = [];
  const elect = (peer: Peer): void => {
    for (const task of tasks) peer.elect(task, () => void starts.push(task), { atLeast: 1 });
  };
  elect(leader!);
  await network.advance(6_000);
  network.freeze(leader!);
  for (let count = 0; count < 7; count++) elect(network.addPeer());
  await network.advance(700);
  network.thaw(leader!);
  await network.advance(2_000);
  expect(starts.sort()).toEqual(tasks);
});

test("a candidate that is in contact, but answers no poll in time, delays the task by 5 s", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2, latencyMs: [1, 1] }));
  const [busy, healthy] = network.peers;
  const runs = new Runs();
  // The busy one lacks its quorum, so the other one must claim.
  runs.elect(busy!, undefined, { atLeast: 3 });
  await network.advance(6_000);
  const acked = vi.spyOn(Polls.prototype, "acked").mockImplementation(() => {});
  onTestFinished(() => acked.mockRestore());
  runs.elect(healthy!, undefined, { atLeast: 2 });
  await network.advance(4_900);
  expect(runs.running).toEqual([]);
  await network.advance(1_200);
  expect(runs.running).toEqual([healthy]);
});
