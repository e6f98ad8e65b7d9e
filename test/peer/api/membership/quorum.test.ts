/** The everyday case of the option `atLeast` of `elect`. `quorum.long.test.ts` has the others. */
import { expect, test } from "vitest";
import { createTestNetwork } from "../../../../src/index.ts";
import { aborted, Runs } from "./runs.ts";

test("a task waits for a majority, survives a declared pause, and ends within 5 s when its process is cut off", async () => {
  await using network = await createTestNetwork({ peers: 0 });
  const [first, ...others] = [1, 2, 3].map(() => network.addPeer({ maxPauseMs: 30_000 }));
  const runs = new Runs();
  runs.elect(first, aborted, { atLeast: 2 });
  await network.advance(2_000);
  expect(runs.started).toEqual([]);
  for (const peer of others) runs.elect(peer, aborted, { atLeast: 2 });
  await network.advance(2_000);
  const [leader] = runs.running;
  network.freeze(leader);
  await network.advance(6_000);
  network.thaw(leader);
  await network.advance(2_000);
  expect([runs.started.length, runs.running]).toEqual([1, [leader]]);
  network.partition([leader]);
  await network.advance(5_000);
  expect(runs.running).toEqual([]);
  await network.until(() => runs.running.length === 1);
});
