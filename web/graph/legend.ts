/** The meaning of the shapes and lines of a picture, for the page and for a saved image. */
import type { Marker } from "./markers.ts";
import type { Line, Picture } from "./picture.ts";

/** The shapes and kinds of lines that are in a picture. */
export interface Legend {
  readonly markers: readonly Marker[];
  readonly lines: readonly (readonly [kind: Line["kind"] | "cut" | "message", words: string])[];
}

const markerOrder: readonly Marker[] = [
  "seed",
  "alive",
  "suspect",
  "unreachable",
  "killed",
  "dead",
  "frozen",
  "joining",
  "left",
];

/**
 * The legend of a picture.
 *
 * @param shown - `sendsStraight`: messages bypass the links, so none is lazy. `hasPaths`: paths of messages are drawn
 */
export function legendOf(
  { points, lines }: Picture,
  shown: { readonly sendsStraight: boolean; readonly hasPaths: boolean },
): Legend {
  const markers = new Set<Marker>(points.map(({ role, status }) => (role === "seed" ? "seed" : status)));
  const kinds = new Set(lines.map(({ kind, isCut }) => (isCut ? "cut" : kind)));
  const all: Legend["lines"] = [
    ["eager", "eager link"],
    ["lazy", shown.sendsStraight ? "neighbors" : "lazy link"],
    ["classic", "classic link"],
    ["registered", "registered"],
    ["cut", "cut"],
    ["message", "path of a message"],
  ];
  return {
    markers: markerOrder.filter((marker) => markers.has(marker)),
    lines: all.filter(([kind]) => (kind === "message" ? shown.hasPaths : kinds.has(kind))),
  };
}
