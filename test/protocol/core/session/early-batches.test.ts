import { expect, test } from "vitest";
import { EarlyBatches } from "../../../../src/protocol/core/session/early-batches.ts";
import { broadcastLimits } from "../../../../src/protocol/core/session/lane.ts";

/** Two frames of this size fill the buffer. */
const halfBytes = broadcastLimits.backlogBytes;

function add(early: EarlyBatches, number: number, bytes = 1): void {
  early.add({ frame: { number, after: number - 1 }, isPassed: false }, bytes);
}

test("a frame is held back until its predecessor has arrived", () => {
  const early = new EarlyBatches();
  for (const number of [4, 2, 3]) add(early, number);
  const taken = [0, 1, 1, 3, 3, 3].map((arrived) => early.takeAfter(arrived)?.frame.number);
  expect(taken).toEqual([undefined, 2, undefined, 3, 4, undefined]);
});

test("a full buffer drops further frames, and has room again for each frame that leaves it", () => {
  const early = new EarlyBatches();
  const held = () => early.frames.map(({ number }) => number);
  for (const number of [2, 3, 4]) add(early, number, halfBytes);
  expect(held()).toEqual([2, 3]);
  early.takeAfter(1);
  for (const number of [4, 5]) add(early, number, halfBytes);
  expect(held()).toEqual([3, 4]);
});
