/** Places peers in two buildings with a cable between them. All lengths are CSS pixels. */

/** A point of the picture. */
export type Point = readonly [x: number, y: number];

/** The outline of a building, and the point of its wall where the cable ends. */
export interface Building {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
  readonly socket: Point;
  /** The numbers of its peers. */
  readonly peers: readonly number[];
}

const cablePx = { min: 44, max: 150 };
/** The distance from the picture's edge to a wall. */
const edgePx = 6;

/**
 * Two buildings side by side, which fill a picture of this size.
 *
 * @param groups - the numbers of the peers in each building
 * @returns also x and y of each peer, and a radius at which peers touch neither each other nor a wall
 */
export function buildingsOf(
  groups: readonly (readonly number[])[],
  width: number,
  height: number,
): { readonly buildings: readonly Building[]; readonly places: Float32Array; readonly radius: number } {
  const cable = Math.max(cablePx.min, Math.min(cablePx.max, width / 7));
  const wide = (width - cable) / 2 - edgePx;
  const high = Math.min(height - 2 * edgePx, 1.8 * wide);
  const radius = Math.max(10, Math.min(24, Math.min(wide, high) / 12));
  const places = new Float32Array(2 * groups.flat().length);
  const buildings = groups.map((peers, index): Building => {
    const x = edgePx + index * (wide + cable);
    for (const [place, peer] of peers.entries()) {
      // The half step keeps the way to the socket free.
      const angle = (2 * Math.PI * (place + 0.5)) / peers.length;
      places[2 * peer - 2] = x + wide / 2 + (wide / 2 - 1.3 * radius) * Math.cos(angle);
      places[2 * peer - 1] = height / 2 + (high / 2 - 1.3 * radius) * Math.sin(angle);
    }
    return {
      x,
      y: (height - high) / 2,
      width: wide,
      height: high,
      socket: [index === 0 ? x + wide : x, height / 2],
      peers,
    };
  });
  return { buildings, places, radius };
}
