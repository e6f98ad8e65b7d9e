/** Chooses which points get a label, where there is no space for all. */
import type { Place } from "./place.ts";

const letterPx = 7.5;
/** Extra width of a label, for space at its sides. */
const paddingPx = 14;
/** The picture is divided into squares of this size, and each is free or taken. */
const cellPx = 12;
/** Height of a label in squares, with some space below it. */
const rows = 3;

/** The points, and the size of the picture. */
export interface Labelled {
  readonly count: number;
  /** Points that always get a label. */
  readonly first: readonly number[];
  /** Points that get a label before the others, and that no label may hide. */
  readonly marked?: ReadonlySet<number>;
  /** Whether a point that is not marked may get a label. Default: all may. */
  readonly isWanted?: (index: number) => boolean;
  readonly lettersOf: (index: number) => number;
  readonly screenPlaceOf: (index: number) => Place;
  readonly width: number;
  readonly height: number;
  /** Whether a label may hide other points. In a dense picture there would be no labels otherwise. */
  readonly coversPoints: boolean;
}

/** Indices of the points that get a label. The first of several close points gets it, so that labels do not flicker. */
export function labelsFor(options: Labelled): number[] {
  const { count, first, marked = new Set<number>(), lettersOf, screenPlaceOf, width, height, coversPoints } = options;
  const columns = Math.ceil(width / cellPx) + 1;
  const taken = new Uint16Array(columns * (Math.ceil(height / cellPx) + rows + 1));
  const labelled: number[] = [];
  const marks = [...marked].map(screenPlaceOf);
  const label = (index: number, isFirst: boolean) => {
    const { x, y } = screenPlaceOf(index);
    const reach = (lettersOf(index) * letterPx + paddingPx) / 2;
    const isOut = x < reach || y < 0 || x > width - reach || y > height - rows * cellPx;
    if (isOut && isFirst) labelled.push(index);
    if (isOut) return;
    const [from, to] = [Math.floor((x - reach) / cellPx), Math.floor((x + reach) / cellPx)];
    const top = Math.floor(y / cellPx);
    // The label may cover one point: its own.
    if (!isFirst && takenIn(taken, columns, from, to, top) > (coversPoints ? 0 : 1)) return;
    if (!isFirst && marks.some((mark) => Math.abs(mark.x - x) < reach + 4 && isInLabelRow(mark.y - y))) return;
    for (let row = top; row < top + rows; row++) taken.fill(2, row * columns + from, row * columns + to + 1);
    labelled.push(index);
  };
  if (!coversPoints) {
    for (let index = 0; index < count; index++) {
      const { x, y } = screenPlaceOf(index);
      if (x >= 0 && y >= 0 && x <= width && y <= height) {
        taken[Math.floor(y / cellPx) * columns + Math.floor(x / cellPx)]!++;
      }
    }
  }
  for (const index of first) label(index, true);
  for (const index of marked) if (!first.includes(index)) label(index, false);
  for (let index = 0; index < count; index++) {
    if (!first.includes(index) && !marked.has(index) && options.isWanted?.(index) !== false) label(index, false);
  }
  return labelled;
}

/** Whether a mark that is this far below a point reaches into the height of the point's label. */
function isInLabelRow(belowPx: number): boolean {
  return belowPx > cellPx / 2 && belowPx < rows * cellPx;
}

function takenIn(taken: Uint16Array, columns: number, from: number, to: number, top: number): number {
  let sum = 0;
  for (let row = top; row < top + rows; row++) {
    for (let column = from; column <= to; column++) sum += taken[row * columns + column]!;
  }
  return sum;
}
