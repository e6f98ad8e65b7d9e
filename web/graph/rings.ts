/** Places for a picture with a center: its neighbors are placed in rings around it, and all others outside. */
import type { Picture } from "./picture.ts";
import type { Placed } from "./place.ts";

/** Least distance between two points of a ring, as a share of the distance between two rings. */
const spacing = 0.7;

/**
 * The places of all points. The distance between two rings is 100.
 *
 * @param aspect - width of the picture's space divided by its height. The rings are stretched to fill it
 */
export function placesInRings({ points, lines, center }: Picture, aspect: number): Placed {
  const places = new Float32Array(2 * points.length);
  const linked = new Set(lines.flatMap(({ a, b }) => [a, b]));
  const inner: number[] = [];
  const outer: number[] = [];
  points.forEach(({ key }, index) => {
    if (key !== center) (linked.has(key) ? inner : outer).push(index);
  });
  const [across, down] = [Math.sqrt(aspect), 1 / Math.sqrt(aspect)];
  let ring = 1;
  for (const group of [inner, outer]) {
    for (const count of ringCounts(group.length, ring)) {
      group.splice(0, count).forEach((index, nth) => {
        // Every other ring is turned by half a step, so that labels of neighboring rings overlap less.
        const angle = (2 * Math.PI * (nth + (ring % 2) / 2)) / count;
        places.set([100 * ring * across * Math.sin(angle), -100 * ring * down * Math.cos(angle)], 2 * index);
      });
      ring++;
    }
  }
  const [x, y] = [100 * (ring - 1) * across, 100 * (ring - 1) * down];
  return { places, bounds: { left: -x, right: x, top: -y, bottom: y } };
}

/** Number of points in each ring, from ring `first` on. All rings are about equally dense. */
function ringCounts(count: number, first: number): number[] {
  const rooms: number[] = [];
  let capacity = 0;
  for (let ring = first; capacity < count; ring++) {
    rooms.push(Math.floor((2 * Math.PI * ring) / spacing));
    capacity += rooms.at(-1)!;
  }
  let left = count;
  return rooms.map((one, at) => {
    const share = at === rooms.length - 1 ? left : Math.round((one * count) / capacity);
    left -= share;
    return share;
  });
}
