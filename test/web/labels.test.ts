import { describe, expect, test } from "vitest";
import { labelsFor } from "../../web/graph/labels.ts";
import { LineBudget } from "../../web/graph/line-budget.ts";

describe("labels of many points", () => {
  const labelled = (
    places: readonly (readonly [number, number])[],
    letters = 3,
    first: readonly number[] = [],
    coversPoints = true,
  ) =>
    labelsFor({
      coversPoints,
      count: places.length,
      first,
      lettersOf: () => letters,
      screenPlaceOf: (index) => ({ x: places[index]![0], y: places[index]![1] }),
      width: 400,
      height: 300,
    });

  test("go to marked points first, and hide no mark", () => {
    const places = [100, 105, 200, 220].map((y) => ({ x: 100, y }));
    const room = { count: 4, first: [], lettersOf: () => 3, width: 400, height: 300, coversPoints: true };
    expect(labelsFor({ ...room, marked: new Set([1, 2, 3]), screenPlaceOf: (index) => places[index]! })).toEqual([
      1, 3,
    ]);
  });

  test("do not overlap, and earlier labels take precedence", () => {
    expect(
      labelled([
        [100, 100],
        [104, 103],
        [200, 100],
        [100, 160],
      ]),
    ).toEqual([0, 2, 3]);
    // Longer ones need more.
    expect(
      labelled(
        [
          [100, 100],
          [200, 100],
        ],
        15,
      ),
    ).toEqual([0]);
  });

  test("do not cover points that must stay visible", () => {
    const places = [
      [100, 100],
      [110, 130],
      [200, 100],
    ] as const;
    expect(labelled(places, 3, [], true)).toEqual([0, 2]);
    expect(labelled(places, 3, [], false)).toEqual([1, 2]);
  });

  test("go first to points that require one, and displace other labels", () => {
    const places = [
      [100, 100],
      [104, 103],
      [900, 100],
    ] as const;
    expect(labelled(places, 3, [1, 2])).toEqual([1, 2]);
  });

  test("are not clipped at the edges, and off-screen points have none", () => {
    expect(
      labelled([
        [5, 100],
        [395, 100],
        [200, 295],
        [200, -5],
        [900, 100],
      ]),
    ).toEqual([]);
  });
});

describe("the lines of an animation", () => {
  const linesAfter = (frameMs: number, frames: number) => {
    const budget = new LineBudget();
    let lines = 0;
    for (let frame = 0; frame < frames; frame++) lines = budget.next(frame * frameMs, 100_000);
    return lines;
  };

  test("are reduced at low frame rates and increased at high ones, within limits", () => {
    expect(linesAfter(60, 3)).toBeLessThan(3_000);
    expect(linesAfter(60, 100)).toBe(400);
    expect(linesAfter(16, 3)).toBeGreaterThan(3_000);
    expect(linesAfter(16, 200)).toBe(100_000);
    expect(linesAfter(25, 100)).toBe(3_000);
  });

  test("are not reduced because of idle time", () => {
    const budget = new LineBudget();
    budget.next(0, 10_000);
    budget.rest();
    expect(budget.next(100, 10_000)).toBe(3_000);
    expect(budget.next(5_000, 10_000)).toBe(3_000);
  });
});
