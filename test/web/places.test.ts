import { expect, test } from "vitest";
import { placesOf } from "../../web/playground/places.ts";

test.each([
  [30, 30, 1],
  [59, 1, 1],
  [5, 55, 0.6],
  [20, 20, 2.5],
])(
  "a partition of %i and %i peers in a picture of aspect %d leaves room for their numbers",
  (first, second, aspect) => {
    const sides = Uint8Array.from({ length: first + second }, (_, index) => (index < first ? 0 : 1));
    const gap = 0.3;
    const { places, spacing } = placesOf(sides, aspect, gap);
    expect(spacing).toBeGreaterThan(0.7 * placesOf(new Uint8Array(sides.length), aspect).spacing);
    const along = [...places].filter((_, index) => index % 2 === (aspect >= 1 ? 0 : 1));
    expect(Math.min(...along.slice(first)) - Math.max(...along.slice(0, first))).toBeGreaterThan(gap - 1e-6);
    expect(Math.max(...along.map(Math.abs))).toBeLessThan(Math.max(aspect, 1 / aspect) + 1e-6);
  },
);
