/** The lines of a picture, as SVG paths. */
import type { Point } from "./buildings.ts";
import type { Geometry } from "./geometry.ts";

const arrowPx = { length: 10, halfWidth: 4 };

/** The middle of a peer. */
export function pointOf({ places }: Geometry, peer: number): Point {
  return [places[2 * peer - 2] ?? 0, places[2 * peer - 1] ?? 0];
}

/** The way from one peer to another. Between two buildings, it leads through the cable. */
export function routeOf(geometry: Geometry, from: number, to: number): readonly Point[] {
  const [here, there] = [from, to].map((peer) => geometry.buildings?.find(({ peers }) => peers.includes(peer)));
  return [pointOf(geometry, from), ...(here === there ? [] : [here!.socket, there!.socket]), pointOf(geometry, to)];
}

/** A line through these points. */
export function pathOf(points: readonly Point[]): string {
  return points.map(([x, y], index) => `${index === 0 ? "M" : "L"}${x.toFixed(1)} ${y.toFixed(1)}`).join("");
}

/** The point after a part of a route's length, from 0 to 1. */
export function pointAlong(route: readonly Point[], part: number): Point {
  const lengths = route.slice(1).map(([x, y], index) => Math.hypot(x - route[index]![0], y - route[index]![1]));
  let left = part * lengths.reduce((sum, length) => sum + length, 0);
  for (const [index, length] of lengths.entries()) {
    const [[x, y], [toX, toY]] = [route[index]!, route[index + 1]!];
    if (left < length) return [x + (left / length) * (toX - x), y + (left / length) * (toY - y)];
    left -= length;
  }
  return route.at(-1)!;
}

/** The head of an arrow from one peer to another. It is near its sender, because many arrows end at the same few peers. */
export function arrowheadOf(geometry: Geometry, from: number, to: number): string {
  const [[x, y], [toX, toY]] = [pointOf(geometry, from), pointOf(geometry, to)];
  const length = Math.hypot(toX - x, toY - y) || 1;
  const [dx, dy] = [(toX - x) / length, (toY - y) / length];
  const tip = Math.min((length + arrowPx.length) / 2, geometry.radius + 4 * arrowPx.length);
  const corner = (along: number, aside: number): Point => [x + along * dx - aside * dy, y + along * dy + aside * dx];
  const base = tip - arrowPx.length;
  return `${pathOf([corner(tip, 0), corner(base, arrowPx.halfWidth), corner(base, -arrowPx.halfWidth)])}Z`;
}
