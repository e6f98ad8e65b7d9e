import { expect, test } from "vitest";
import { createTestNetwork } from "../../../../src/index.ts";
import { Runs } from "./runs.ts";

test.each([0, 30_000])(
  "a candidate with maxPauseMs %i that stalls during its claim starts no second run when it resumes",
  async (maxPauseMs) => {
    await using network = await createTestNetwork({ peers: 1 });
    const [stalled, healthy] = [1, 2].map(() => network.addPeer({ maxPauseMs }));
    await network.until(stalled.once("joined"));
    const runs = new Runs();
    runs.elect(stalled);
    await network.advance(1);
    network.freeze(stalled);
    runs.elect(healthy);
    await network.advance(11_000);
    expect(runs.running).toEqual([healthy]);
    network.thaw(stalled);
    await network.advance(10_000);
    expect([runs.started.length, runs.running]).toEqual([1, [healthy]]);
  },
);
