import { expect, test } from "vitest";
import { inReleaseOrder } from "../../../../src/protocol/core/history/sequencer.ts";
import type { Batch } from "../../../../src/protocol/core/model/batch.ts";
import type { PeerId } from "../../../../src/protocol/core/model/identity.ts";

function batch(origin: string, epoch: number, seq: number): Batch {
  return { origin: origin as PeerId, epoch, seq } as Batch;
}

test("late repairs are released in sequence, and the interleaving of epochs is preserved", () => {
  const arrived = [
    batch("a", 1, 1),
    batch("b", 1, 7),
    batch("a", 1, 4),
    batch("a", 2, 9),
    batch("a", 1, 2),
    batch("b", 1, 6),
    batch("a", 1, 3),
  ];
  const names = inReleaseOrder(arrived).map(({ origin, epoch, seq }) => `${origin}${epoch} ${seq}`);
  expect(names).toEqual(["a1 1", "b1 6", "a1 2", "a2 9", "a1 3", "b1 7", "a1 4"]);
});
