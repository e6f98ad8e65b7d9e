/**
 * The shapes of points on a canvas. Seeds are squares. Each status of a peer has its own shape, so that it can be
 * recognized without colours. `status-icon.tsx` has the same shapes as SVG icons.
 */
import type { MarkerStatus } from "./palette.ts";

/** The name of a shape. */
export type Marker = MarkerStatus | "seed";

/** The drawing functions that shapes need: those of a canvas, or of a `Path2D`. */
export type Pen = Pick<Path2D, "moveTo" | "lineTo" | "arc" | "rect" | "closePath">;

/** All shapes, in the order of the texture in `webgl-renderer.ts`. */
export const markers: readonly Marker[] = [
  "joining",
  "alive",
  "suspect",
  "unreachable",
  "frozen",
  "killed",
  "dead",
  "left",
  "slow",
  "seed",
];

/** Shapes that are drawn as outlines. The others are filled. */
export const outlined: ReadonlySet<Marker> = new Set<Marker>(["suspect", "unreachable", "killed", "dead", "left"]);

/** Adds a shape to the current path, with its middle at x, y. `size` is about its radius. */
export const shapes: Readonly<Record<Marker, (pen: Pen, x: number, y: number, size: number) => void>> = {
  joining(pen, x, y, size) {
    pen.moveTo(x, y + size);
    pen.lineTo(x - size, y - 0.75 * size);
    pen.lineTo(x + size, y - 0.75 * size);
    pen.closePath();
  },
  alive: ring,
  suspect(pen, x, y, size) {
    ring(pen, x, y, 0.9 * size);
    ring(pen, x, y, 0.25 * size);
  },
  unreachable(pen, x, y, size) {
    ring(pen, x, y, size);
    pen.moveTo(x + 0.7 * size, y - 0.7 * size);
    pen.lineTo(x - 0.7 * size, y + 0.7 * size);
  },
  frozen(pen, x, y, size) {
    pen.rect(x - 0.85 * size, y - 0.9 * size, 0.65 * size, 1.8 * size);
    pen.rect(x + 0.2 * size, y - 0.9 * size, 0.65 * size, 1.8 * size);
  },
  killed(pen, x, y, size) {
    ring(pen, x, y, size);
    cross(pen, x, y, 0.45 * size);
  },
  dead: (pen, x, y, size) => cross(pen, x, y, 0.8 * size),
  left: (pen, x, y, size) => ring(pen, x, y, 0.8 * size),
  slow(pen, x, y, size) {
    pen.moveTo(x, y - 1.15 * size);
    pen.lineTo(x + 1.15 * size, y);
    pen.lineTo(x, y + 1.15 * size);
    pen.lineTo(x - 1.15 * size, y);
    pen.closePath();
  },
  seed: (pen, x, y, size) => pen.rect(x - 0.9 * size, y - 0.9 * size, 1.8 * size, 1.8 * size),
};

/** The line width of an outlined shape. */
export function outlineWidth(marker: Marker, size: number): number {
  return marker === "dead" ? Math.max(1.4, size * 0.45) : Math.max(1.1, size * 0.26);
}

function ring(pen: Pen, x: number, y: number, radius: number): void {
  pen.moveTo(x + radius, y);
  pen.arc(x, y, radius, 0, 2 * Math.PI);
}

function cross(pen: Pen, x: number, y: number, arm: number): void {
  pen.moveTo(x - arm, y - arm);
  pen.lineTo(x + arm, y + arm);
  pen.moveTo(x + arm, y - arm);
  pen.lineTo(x - arm, y + arm);
}
