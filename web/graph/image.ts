/**
 * Draws the overlay as an image for a report: all of it, on white, with a caption and a legend. It is drawn anew in 2D,
 * because the page's canvases show only the zoomed part, and the browser discards what WebGL has drawn.
 */
import {
  drawFine,
  drawLabels,
  drawMark,
  drawMarker,
  drawMarks,
  type FinePart,
  fontFamily,
  type Projection,
  radiusFor,
  stylesOf,
} from "./fine-drawing.ts";
import { labelsFor } from "./labels.ts";
import type { Legend } from "./legend.ts";
import { type Palette, palettes } from "./palette.ts";
import { isTroubled, markedIn, type Picture, sparseMax } from "./picture.ts";
import type { Place, Placed } from "./place.ts";
import { drawPath, type PulseHop } from "./pulses.ts";
import { statusLabels } from "./status-icon.tsx";

/** What an image shows. */
export interface ImageContent {
  readonly picture: Picture;
  readonly placed: Placed;
  /** The path of a message. May be empty. */
  readonly path: readonly PulseHop[];
  /** Lines of text below the graph. */
  readonly captions: readonly string[];
  readonly legend: Legend;
}

const palette: Palette = { ...palettes.light, ground: "#ffffff" };
/** The graph's longer side grows with the number of points, within these limits, so that labels find space. */
const [sideMinPx, sideMaxPx, sidePerRootPx] = [560, 2_600, 70];
const widthMinPx = 800;
/** The longest side in pixels of the file. Safari on phones refuses canvases of more than 4,096 by 4,096. */
const fileSideMax = 4_096;
/** The height of a line of the caption or legend, and the margin around them, in an image of the least width. */
const rowPx = 24;

/** A canvas with the image. */
export function imageOf({ picture, placed, path, captions, legend }: ImageContent): HTMLCanvasElement {
  const { width, height, view } = frameOf(picture, placed);
  // The caption grows with the image, so that it stays legible when the image is fitted to a page.
  const textScale = width / widthMinPx;
  const canvas = document.createElement("canvas");
  // The image is drawn once and then read, which is faster without the graphics card.
  const pen = canvas.getContext("2d", { willReadFrequently: true })!;
  const entries = arrange(pen, legend);
  const rows = captions.length + (entries.at(-1)?.row ?? 0) + 1;
  const fullHeight = height + textScale * rowPx * (rows + 1);
  const ratio = Math.min(2, fileSideMax / Math.max(width, fullHeight));
  [canvas.width, canvas.height] = [Math.floor(width * ratio), Math.floor(fullHeight * ratio)];
  pen.fillStyle = palette.ground;
  pen.fillRect(0, 0, canvas.width, canvas.height);
  pen.scale(ratio, ratio);

  const { points, lines } = picture;
  const { places } = placed;
  const indices = new Map(points.map(({ key }, index) => [key, index]));
  const screenPlaceOf = (index: number): Place => ({
    x: view.x + view.scale * places[2 * index]!,
    y: view.y + view.scale * places[2 * index + 1]!,
  });
  const marked = markedIn(picture);
  const shown = [...points.keys()];
  const lettersOf = (index: number) => points[index]!.title.length;
  const room = { count: points.length, first: [], marked, lettersOf, screenPlaceOf, width, height, coversPoints: true };
  const part: FinePart = {
    points,
    places,
    shown,
    marked,
    lines: lines.map((line) => ({ line, a: indices.get(line.a)!, b: indices.get(line.b)! })),
    labelled: points.length <= sparseMax ? shown : labelsFor(room),
    selected: undefined,
    radiusPx: Math.max(points.length > sparseMax ? 0.0035 * width : 0, radiusFor(points.length)),
  };
  drawFine(pen, view, palette, part);
  drawPath(pen, path, (key) => (indices.has(key) ? screenPlaceOf(indices.get(key)!) : undefined), palette);
  drawMarks(pen, view, palette, part);
  drawLabels(pen, view, palette, part);

  pen.translate(0, height);
  pen.scale(textScale, textScale);
  pen.textAlign = "left";
  pen.textBaseline = "middle";
  pen.font = `14px ${fontFamily}`;
  pen.fillStyle = palette.ink;
  for (const [row, text] of captions.entries()) pen.fillText(text, rowPx, rowPx * (row + 0.5), widthMinPx - 2 * rowPx);
  pen.translate(0, rowPx * captions.length);
  for (const entry of entries) drawEntry(pen, entry, marked.size > 0);
  return canvas;
}

/** The size of the graph's part of the image, and where the points are in it. */
function frameOf({ points }: Picture, { bounds }: Placed): { width: number; height: number; view: Projection } {
  const { left, right, top, bottom } = bounds;
  const side = Math.min(sideMaxPx, Math.max(sideMinPx, sidePerRootPx * Math.sqrt(points.length)));
  const scale = side / Math.max(1, right - left, bottom - top);
  const letters = points.reduce((longest, { title }) => Math.max(longest, title.length), 0);
  const width = Math.max(widthMinPx, scale * (right - left) + 2 * Math.max(60, 16 + 4 * letters));
  const height = scale * (bottom - top) + 120;
  const view = { scale, x: (width - scale * (left + right)) / 2, y: (height - scale * (top + bottom)) / 2 };
  return { width, height, view };
}

/** An entry of the legend, and its place. */
type Entry = { readonly words: string; readonly x: number; readonly row: number } & (
  | { readonly marker: Legend["markers"][number] }
  | { readonly line: Legend["lines"][number][0] }
);

const legendFont = `13px ${fontFamily}`;
const samplePx = 28;

/** Puts the entries of the legend into rows. */
function arrange(pen: CanvasRenderingContext2D, { markers, lines }: Legend): Entry[] {
  pen.font = legendFont;
  let [x, row] = [rowPx, 0];
  return [
    ...markers.map((marker) => ({ marker, words: statusLabels[marker] })),
    ...lines.map(([line, words]) => ({ line, words })),
  ].map((entry) => {
    const entryPx = samplePx + pen.measureText(entry.words).width;
    if (x + entryPx > widthMinPx - rowPx) [x, row] = [rowPx, row + 1];
    const placed = { ...entry, x, row };
    x += entryPx + 18;
    return placed;
  });
}

function drawEntry(pen: CanvasRenderingContext2D, entry: Entry, hasMarks: boolean): void {
  const [x, y] = [entry.x, rowPx * (entry.row + 0.5)];
  if ("line" in entry) {
    const style = stylesOf(palette).find(({ name }) => name === entry.line);
    pen.strokeStyle = style?.color ?? palette.pulse;
    pen.lineWidth = style?.width ?? 2.5;
    pen.lineCap = "butt";
    pen.setLineDash(style?.dash ?? []);
    pen.beginPath();
    pen.moveTo(x, y);
    pen.lineTo(x + samplePx - 6, y);
    pen.stroke();
    pen.setLineDash([]);
  } else if (hasMarks && isTroubled(entry.marker)) drawMark(pen, entry.marker, x + 11, y, 9, palette);
  else drawMarker(pen, entry.marker, x + 11, y, 7, palette);
  pen.font = legendFont;
  pen.fillStyle = palette.faintInk;
  pen.fillText(entry.words, x + samplePx, y);
}
