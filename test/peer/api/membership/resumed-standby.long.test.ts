/** A standby that has missed a handover, because it was in a declared pause. */
import { expect } from "vitest";
import { createTestNetwork } from "../../../../src/index.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { seededRuns } from "../../../support/seeded.ts";

seededRuns("a standby that resumes starts no task that another has taken over meanwhile", 25, async (randomSeed) => {
  const network = closedAtEnd(await createTestNetwork({ peers: 1, seeds: 1, latencyMs: [1, 60], randomSeed }));
  const [leader, stalled, other] = [1, 2, 3].map(() => network.addPeer({ maxPauseMs: 30_000 }));
  const tasks = [..."abcd"];
  const starts = [];
  const elect = (peer) => {
    for (const task of tasks) peer.elect(task, () => void starts.push(task), { atLeast: 1 });
  };
  await network.advance(2_000);
  elect(leader);
  await network.advance(1_500);
  elect(stalled);
  elect(other);
  await network.advance(1_500);
  starts.length = 0;
  network.freeze(stalled);
  leader.drain().catch(() => {});
  await network.advance(3_600 + 40 * (randomSeed % 26));
  network.thaw(stalled);
  await network.advance(8_000);
  expect(starts.sort()).toEqual(tasks);
});
