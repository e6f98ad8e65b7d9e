import { expect, test } from "vitest";
import { backoffMs } from "../../../../src/protocol/core/timing/backoff.ts";

test.for([
  [0, 500, 15_000, 500],
  [1, 500, 15_000, 1_000],
  [4, 500, 15_000, 8_000],
  [5, 500, 15_000, 15_000],
  // The power is too large for a number.
  [5_000, 500, 15_000, 15_000],
  [0, 500, 100, 100],
] as const)("after %i pauses, a backoff from %i to %i ms lasts %i ms", ([pauses, firstMs, maxMs, expectedMs]) => {
  expect(backoffMs(pauses, firstMs, maxMs)).toBe(expectedMs);
});
