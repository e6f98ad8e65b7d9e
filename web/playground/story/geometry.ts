/** Where peers are drawn: in a ring, on the two sides of a partition, or as a tree. */
import { type Places, placesOf } from "../places.js";
import type { Playback, Spread } from "./playback.js";
import type { Shown } from "./shown.js";
import { treePlacesOf } from "./tree-places.js";

/** Size of the picture, and the places of the peers, in CSS pixels. */
export interface Geometry {
  readonly width: number;
  readonly height: number;
  readonly places: Float32Array;
  readonly radius: number;
}

/** Least distance from the picture's edge to the middle of a peer, in CSS pixels. Small pictures have less. */
const marginPx = { min: 22, max: 36 };
const discPx = { min: 10, max: 27 };
/** Extra space between the two sides of a partition, in CSS pixels. */
const gapPx = 24;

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
  const tree = playback === shown.ours ? treeOf(shown) : undefined;
  const sides = Uint8Array.from(playback.peers(), ({ side }) => side);
  const unit: Places =
    tree === undefined ? placesOf(sides, width / height) : treePlacesOf(tree.root, tree.parents, sides.length);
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
  const splitAxis = width >= height ? 0 : 1;
  const placed = (value: number, axis: 0 | 1) =>
    (axis === 0 ? width : height) / 2 +
    value * scales[axis] +
    (unit.isSplit && axis === splitAxis ? (Math.sign(value) * gapPx) / 2 : 0);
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
