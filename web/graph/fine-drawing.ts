/**
 * Draws points, lines and labels on a 2D canvas, with widths and dashes. It draws all of a small network. In a large
 * one it draws only the selected point and its lines, and `webgl-renderer.ts` draws the rest.
 */
import { type Marker, outlined, outlineWidth, shapes } from "./markers.ts";
import { type Palette, palettes } from "./palette.ts";
import { isEnded, type Line, type Point } from "./picture.ts";

/** Converts the graph's coordinates to pixels: multiply by `scale`, and add `x` and `y`. */
export interface Projection {
  readonly x: number;
  readonly y: number;
  readonly scale: number;
}

/** What to draw. `shown`, `marked`, `labelled` and `selected` are indices of points. */
export interface FinePart {
  readonly points: readonly Point[];
  readonly places: Float32Array;
  readonly shown: readonly number[];
  /** The points that {@link drawMarks} makes stand out. */
  readonly marked: ReadonlySet<number>;
  readonly lines: readonly FineLine[];
  readonly labelled: readonly number[];
  readonly selected: number | undefined;
  readonly radiusPx: number;
}

/** A line, and the indices of its two ends. */
export interface FineLine {
  readonly line: Line;
  readonly a: number;
  readonly b: number;
}

/** The fonts of all text on a canvas. */
export const fontFamily = 'system-ui, -apple-system, "Segoe UI", Roboto, "Noto Sans", sans-serif';
const labelPx = 13;
/** The radius of a marked point, unless the other points are larger. */
const markPx = 10;
/** Marks shrink if there are more than this, as after a partition, so that they don't cover the whole picture. */
const fullMarksMax = 100;

/** Draws lines and points. The canvas must be empty. */
export function drawFine(pen: CanvasRenderingContext2D, view: Projection, palette: Palette, part: FinePart): void {
  const { places, lines, shown } = part;
  const { x, y, scale } = view;
  const xOf = (point: number) => x + scale * places[2 * point]!;
  const yOf = (point: number) => y + scale * places[2 * point + 1]!;
  const thin = lines.length > 250 ? 0.7 : 1;
  for (const style of stylesOf(palette)) {
    pen.strokeStyle = style.color;
    pen.setLineDash(style.dash);
    for (const isAtSelected of [false, true]) {
      pen.lineWidth = style.width * thin * (isAtSelected ? 1.6 : 1);
      if (isAtSelected && style.isFaint) pen.strokeStyle = palette.faintInk;
      pen.beginPath();
      for (const { line, a, b } of lines) {
        if (styleOf(line) !== style.name || (a === part.selected || b === part.selected) !== isAtSelected) continue;
        pen.moveTo(xOf(a), yOf(a));
        pen.lineTo(xOf(b), yOf(b));
      }
      pen.stroke();
    }
  }
  pen.setLineDash([]);
  for (const index of shown) {
    if (part.marked.has(index)) continue;
    const size = radiusOf(part, index);
    drawMarker(pen, markerOf(part.points[index]!), xOf(index), yOf(index), size, palette);
    if (index === part.selected) ringAround(pen, xOf(index), yOf(index), size, palette);
  }
}

/**
 * Draws the marked points. Among hundreds of small points, a shape or a colour alone goes unnoticed. So each is larger,
 * and is cut out of a disc in the colour of text, which has the highest contrast in both themes.
 */
export function drawMarks(pen: CanvasRenderingContext2D, view: Projection, palette: Palette, part: FinePart): void {
  for (const index of part.marked) {
    const x = view.x + view.scale * part.places[2 * index]!;
    const y = view.y + view.scale * part.places[2 * index + 1]!;
    const size = radiusOf(part, index);
    drawMark(pen, markerOf(part.points[index]!), x, y, size, palette);
    if (index === part.selected) ringAround(pen, x, y, size, palette);
  }
}

/** Draws one marked point. `size` is the radius of its disc. */
export function drawMark(
  pen: CanvasRenderingContext2D,
  marker: Marker,
  x: number,
  y: number,
  size: number,
  palette: Palette,
): void {
  pen.beginPath();
  pen.arc(x, y, size, 0, 2 * Math.PI);
  pen.strokeStyle = palette.ground;
  pen.lineWidth = 4;
  pen.stroke();
  pen.fillStyle = palette.ink;
  pen.fill();
  drawMarker(pen, marker, x, y, 0.66 * size, palette === palettes.dark ? palettes.light : palettes.dark);
}

/** Draws one shape in its colour. `size` is about its radius. */
export function drawMarker(
  pen: CanvasRenderingContext2D,
  marker: Marker,
  x: number,
  y: number,
  size: number,
  palette: Palette,
): void {
  const color = marker === "seed" ? palette.seed : palette.status[marker];
  pen.beginPath();
  shapes[marker](pen, x, y, size);
  pen.fillStyle = color;
  pen.strokeStyle = color;
  pen.lineWidth = outlineWidth(marker, size);
  if (outlined.has(marker)) pen.stroke();
  else pen.fill();
}

/** Draws the labels. They have a canvas above all others, so that messages do not hide them. */
export function drawLabels(pen: CanvasRenderingContext2D, view: Projection, palette: Palette, part: FinePart): void {
  const { places, labelled } = part;
  const { x, y, scale } = view;
  pen.font = `${labelPx}px ${fontFamily}`;
  pen.textAlign = "center";
  pen.textBaseline = "top";
  pen.lineJoin = "round";
  pen.lineWidth = 3;
  pen.strokeStyle = palette.ground;
  pen.fillStyle = palette.ink;
  for (const index of labelled) {
    const center = x + scale * places[2 * index]!;
    const top = y + scale * places[2 * index + 1]! + radiusOf(part, index) + 5;
    // The outline in the background's colour separates the letters from the lines behind them.
    pen.strokeText(part.points[index]!.title, center, top);
    pen.fillText(part.points[index]!.title, center, top);
  }
}

/** The shape of a point. */
export function markerOf({ role, status }: Point): Marker {
  return role === "seed" ? "seed" : status;
}

/** Radius of a point. Large networks have smaller points, so that they do not hide each other. */
export function radiusFor(count: number): number {
  if (count <= 30) return 11;
  if (count <= 120) return 8;
  if (count <= 400) return 6;
  return count <= 2_000 ? 4 : 2.5;
}

function radiusOf({ points, marked, selected, radiusPx }: FinePart, index: number): number {
  if (marked.has(index)) return Math.max(1.6 * radiusPx, markPx * Math.min(1, Math.sqrt(fullMarksMax / marked.size)));
  const { role, status } = points[index]!;
  return radiusPx * (index === selected ? 1.4 : role === "seed" ? 1.1 : isEnded(status) ? 0.85 : 1);
}

function ringAround(pen: CanvasRenderingContext2D, x: number, y: number, size: number, palette: Palette): void {
  pen.beginPath();
  pen.arc(x, y, size + 5, 0, 2 * Math.PI);
  pen.strokeStyle = palette.ink;
  pen.lineWidth = 1.5;
  pen.stroke();
}

type StyleName = Line["kind"] | "cut";

/** How one kind of line is drawn. */
export interface Style {
  readonly name: StyleName;
  readonly color: string;
  readonly width: number;
  readonly dash: number[];
  readonly isFaint: boolean;
}

function styleOf({ kind, isCut }: Line): StyleName {
  return isCut ? "cut" : kind;
}

/** The styles in drawing order: the most important lines are last, above the others. */
export function stylesOf({ line }: Palette): readonly Style[] {
  return [
    { name: "registered", color: line.registered, width: 1.3, dash: [], isFaint: true },
    { name: "lazy", color: line.lazy, width: 1.3, dash: [], isFaint: true },
    { name: "classic", color: line.classic, width: 2.2, dash: [7, 4], isFaint: false },
    { name: "eager", color: line.eager, width: 2.4, dash: [], isFaint: false },
    { name: "cut", color: line.cut, width: 2, dash: [2, 5], isFaint: false },
  ];
}
