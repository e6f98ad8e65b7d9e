/** Where peers are drawn: in a ring, in two buildings, or as a tree. */
import { placesOf } from "../places.ts";
import { type Building, buildingsOf } from "./buildings.ts";
import type { Playback, Spread } from "./playback.ts";
import type { Shown } from "./shown.ts";
import { treePlacesOf } from "./tree-places.ts";

/** Size of the picture, and the places of the peers, in CSS pixels. */
export interface Geometry {
  readonly width: number;
  readonly height: number;
  readonly places: Float32Array;
  readonly radius: number;
  readonly buildings?: readonly Building[];
}

/** Least distance from the picture's edge to the middle of a peer, in CSS pixels. Small pictures have less. */
const marginPx = { min: 22, max: 36 };
const discPx = { min: 10, max: 27 };

/** The tree that is shown now. Undefined if peers stand in a ring. */
export function treeOf({
  step,
  act,
  ours,
}: Shown): { readonly root: number; readonly parents: ReadonlyMap<number, number> } | undefined {
  const layout = act?.layout ?? step.layout;
  if (layout === "ring") return undefined;
  const begun = ours.messages.filter(({ publishedAt }) => publishedAt <= ours.at);
  const spread = layout === "tree" ? begun.at(-1) : begun.findLast((one) => lastOf(one) <= ours.at);
  if (spread === undefined) return undefined;
  // Dead peers keep their places: the last tree still has them.
  const before = begun[begun.indexOf(spread) - 1]?.tellers ?? new Map<number, number>();
  return { root: spread.by, parents: new Map([...before, ...spread.tellers].filter(([peer]) => peer !== spread.by)) };
}

/** The places of peers in a picture of this size. */
export function geometryOf(shown: Shown, playback: Playback, width: number, height: number): Geometry {
  const { buildings } = shown.step;
  if (buildings !== undefined) return { width, height, ...buildingsOf(buildings, width, height) };
  const tree = playback === shown.ours ? treeOf(shown) : undefined;
  const total = playback.peers().length;
  const unit = tree === undefined ? placesOf(new Uint8Array(total), 1) : treePlacesOf(tree.root, tree.parents, total);
  const side = Math.min(width, height);
  const margin = Math.max(marginPx.min, Math.min(marginPx.max, side / 9));
  const shorter = Math.max(20, side / 2 - margin);
  // Stretches the picture to fill its space, up to 1.5 times its shorter side.
  const stretched = (size: number, axis: 0 | 1) => {
    const furthest = unit.places.reduce(
      (most, value, index) => (index % 2 === axis ? Math.max(most, Math.abs(value)) : most),
      0.5,
    );
    return Math.min((size / 2 - margin) / furthest, 1.5 * shorter);
  };
  const scales = [stretched(width, 0), stretched(height, 1)] as const;
  const placed = (value: number, axis: 0 | 1) => (axis === 0 ? width : height) / 2 + value * scales[axis];
  return {
    width,
    height,
    places: unit.places.map((value, index) => placed(value, index % 2 === 0 ? 0 : 1)),
    radius: Math.max(discPx.min, Math.min(discPx.max, 0.32 * unit.spacing * shorter)),
  };
}

function lastOf({ hadAt }: Spread): number {
  return Math.max(...hadAt.values());
}
