/** Places peers as a tree: the root in the middle, the leaves on a ring, all others in between. */
import type { Places } from "../places.ts";

/**
 * Places in the same unit as those of `placesOf`.
 *
 * @param parents - for each peer but the root, the peer that it gets messages from
 */
export function treePlacesOf(
  root: number,
  parents: ReadonlyMap<number, number>,
  total: number,
): Pick<Places, "places" | "spacing"> {
  const children = new Map<number, number[]>();
  for (const [child, parent] of [...parents].sort(([a], [b]) => a - b)) {
    children.set(parent, [...(children.get(parent) ?? []), child]);
  }
  const at = new Map<number, readonly [place: number, distance: number]>();
  let leaves = 0;
  let deepest = 1;
  // Each leaf gets the next place on the ring. A parent stands halfway between its first and its last child.
  const visit = (peer: number, depth: number): { readonly place: number; readonly height: number } => {
    const below = (children.get(peer) ?? []).map((child) => visit(child, depth + 1));
    const place = below.length === 0 ? leaves++ : (below[0]!.place + below.at(-1)!.place) / 2;
    const height = Math.max(0, ...below.map((one) => one.height + 1));
    at.set(peer, [place, depth / Math.max(1, depth + height)]);
    deepest = Math.max(deepest, depth);
    return { place, height };
  };
  visit(root, 0);
  const places = new Float32Array(2 * total);
  for (const [peer, [place, distance]] of at) {
    const angle = (2 * Math.PI * place) / leaves - Math.PI / 2;
    places[2 * peer - 2] = distance * Math.cos(angle);
    places[2 * peer - 1] = distance * Math.sin(angle);
  }
  return { places, spacing: Math.min((2 * Math.PI) / Math.max(8, leaves), 1.25 / deepest) };
}

/** How many peers get messages through this one, directly or not. */
export function countBehind(peer: number, parents: ReadonlyMap<number, number>): number {
  let sum = 0;
  for (const [child, parent] of parents) if (parent === peer) sum += 1 + countBehind(child, parents);
  return sum;
}
