/** The signs from which a caller concludes that it outpaces an owner. */
import { expect, test } from "vitest";
import { OwnerOverload } from "../../../../src/peer/api/calls/owner-overload.ts";

/** Whether a caller counts as outpacing after refusals two seconds apart, at which it had this many requests open. */
function isOutpacedAfter(counts: number[]): boolean {
  const opens = counts.map((atOwner, index) => {
    return { atOwner, total: atOwner, peakAtOwner: Math.max(...counts.slice(0, index + 1)) };
  });
  const overload = new OwnerOverload(0, opens[0]);
  for (const [index, open] of opens.entries()) overload.onRefused(2_000 * index, open);
  return overload.isOutpaced;
}

test.each([
  ["keep growing", [100, 120, 145], true],
  ["dip a little between two rises", [100, 120, 90, 145], true],
  ["grow once", [100, 300, 300], false],
  ["vary a little", [100, 110, 105, 115], false],
  ["halve between two rises", [100, 120, 50, 145], false],
])("a caller whose open requests %s, as in %j, outpaces its owner: %s", (_how, counts, isOutpaced) => {
  expect(isOutpacedAfter(counts)).toBe(isOutpaced);
});
