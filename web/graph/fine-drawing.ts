/**
 * Draws points, lines and labels on a 2D canvas, with widths and dashes. It draws all of a small network. In a large
 * one it draws only the selected point and its lines, and `webgl-renderer.ts` draws the rest.
 */
import { type Marker, outlined, outlineWidth, shapes } from "./markers.js";
import type { Palette } from "./palette.js";
import { isEnded, type Line, type Point } from "./picture.js";
import type { Viewport } from "./viewport.js";

/** What to draw. `shown`, `labelled` and `selected` are indices of points. */
export interface FinePart {
  readonly points: readonly Point[];
  readonly places: Float32Array;
  readonly shown: readonly number[];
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

const family = 'system-ui, -apple-system, "Segoe UI", Roboto, "Noto Sans", sans-serif';
const labelPx = 13;

/** Draws lines and points. The canvas must be empty. */
export function drawFine(pen: CanvasRenderingContext2D, view: Viewport, palette: Palette, part: FinePart): void {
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
    const point = part.points[index]!;
    const marker = markerOf(point);
    const size = part.radiusPx * sizeOf(point, index === part.selected);
    const color = marker === "seed" ? palette.seed : palette.status[marker];
    pen.beginPath();
    shapes[marker](pen, xOf(index), yOf(index), size);
    pen.fillStyle = color;
    pen.strokeStyle = color;
    pen.lineWidth = outlineWidth(marker, size);
    if (outlined.has(marker)) pen.stroke();
    else pen.fill();
    if (index === part.selected) ringAround(pen, xOf(index), yOf(index), size, palette);
  }
}

/** Draws the labels. They have a canvas above all others, so that messages do not hide them. */
export function drawLabels(pen: CanvasRenderingContext2D, view: Viewport, palette: Palette, part: FinePart): void {
  const { places, labelled } = part;
  const { x, y, scale } = view;
  pen.font = `${labelPx}px ${family}`;
  pen.textAlign = "center";
  pen.textBaseline = "top";
  pen.lineJoin = "round";
  pen.lineWidth = 3;
  pen.strokeStyle = palette.ground;
  pen.fillStyle = palette.ink;
  for (const index of labelled) {
    const center = x + scale * places[2 * index]!;
    const top =
      y + scale * places[2 * index + 1]! + part.radiusPx * sizeOf(part.points[index]!, index === part.selected) + 5;
    // The outline in the background's colour separates the letters from the lines behind them.
    pen.strokeText(part.points[index]!.title, center, top);
    pen.fillText(part.points[index]!.title, center, top);
  }
}

/** The shape of a point. */
export function markerOf({ role, status }: Point): Marker {
  return role === "seed" ? "seed" : status;
}

function sizeOf(point: Point, isSelected: boolean): number {
  return isSelected ? 1.4 : point.role === "seed" ? 1.1 : isEnded(point.status) ? 0.85 : 1;
}

function ringAround(pen: CanvasRenderingContext2D, x: number, y: number, size: number, palette: Palette): void {
  pen.beginPath();
  pen.arc(x, y, size + 5, 0, 2 * Math.PI);
  pen.strokeStyle = palette.ink;
  pen.lineWidth = 1.5;
  pen.stroke();
}

type StyleName = Line["kind"] | "cut";

interface Style {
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
function stylesOf({ line }: Palette): readonly Style[] {
  return [
    { name: "registered", color: line.registered, width: 1.3, dash: [], isFaint: true },
    { name: "lazy", color: line.lazy, width: 1.3, dash: [], isFaint: true },
    { name: "classic", color: line.classic, width: 2.2, dash: [7, 4], isFaint: false },
    { name: "eager", color: line.eager, width: 2.4, dash: [], isFaint: false },
    { name: "cut", color: line.cut, width: 2, dash: [2, 5], isFaint: false },
  ];
}
