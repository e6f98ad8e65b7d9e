/**
 * Where peers are drawn: on a circle; if there are many, spread over a disc like the seeds of a sunflower. The two
 * sides of a partition are drawn apart.
 */

const circleMax = 80;
const goldenAngle = Math.PI * (3 - Math.sqrt(5));

/** The places of all peers. */
export interface Places {
  /** x, y of each peer, from the middle of the picture. The unit is half of its shorter side. */
  readonly places: Float32Array;
  /** Distance between two peers, in the same unit. */
  readonly spacing: number;
  /** x, y of the middle of each side, in the same unit. Without a partition, both are the middle of the picture. */
  readonly middles: readonly (readonly [x: number, y: number])[];
}

/**
 * @param aspect - the picture's width divided by its height
 * @param gap - the least distance between the two sides of a partition, in the unit of the places
 */
export function placesOf(sides: Uint8Array, aspect: number, gap = 0): Places {
  const second = sides.reduce((sum, side) => sum + side, 0);
  const sizes = [sides.length - second, second];
  // Two discs: side by side in a wide picture, one above the other in a high one. Each is as large as its peers need.
  const isSplit = !sizes.includes(0);
  const longer = Math.max(aspect, 1 / aspect);
  const needs = sizes.map((size) => 1 / spacingOf(size));
  const spacing = Math.min(1 / Math.max(...needs), isSplit ? (longer - gap / 2) / (needs[0]! + needs[1]!) : 1);
  const radii = needs.map((need) => need * spacing);
  const apart = gap / 2 + (longer - gap / 2 - radii[0]! - radii[1]!) / 2;
  const shifts = isSplit ? [-apart - radii[1]!, apart + radii[0]!] : [0, 0];
  const middles = shifts.map((shift) => (aspect >= 1 ? ([shift, 0] as const) : ([0, shift] as const)));
  const places = new Float32Array(2 * sides.length);
  const done = [0, 0];
  for (const [index, side] of sides.entries()) {
    const [x, y] = placeOf(done[side]!++, sizes[side]!);
    places[2 * index] = middles[side]![0] + x * radii[side]!;
    places[2 * index + 1] = middles[side]![1] + y * radii[side]!;
  }
  return { places, spacing, middles };
}

/** The distance between this many peers on a disc with the radius 1. */
function spacingOf(total: number): number {
  return total <= circleMax ? (2 * Math.PI) / Math.max(8, total) : Math.sqrt(Math.PI / total);
}

function placeOf(index: number, total: number): [x: number, y: number] {
  if (total <= circleMax) {
    const angle = (2 * Math.PI * index) / Math.max(1, total) - Math.PI / 2;
    const radius = total === 1 ? 0 : 1;
    return [radius * Math.cos(angle), radius * Math.sin(angle)];
  }
  const radius = Math.sqrt((index + 0.5) / total);
  return [radius * Math.cos(index * goldenAngle), radius * Math.sin(index * goldenAngle)];
}
