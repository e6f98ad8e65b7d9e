/**
 * Draws the overlay on four canvases. From bottom to top:
 *
 * 1. `WebGlRenderer`: all points and lines, if there are more than some hundred lines.
 * 2. `drawFine`, in 2D with widths and dashes: all points and lines of a small network, or the selected ones of a large
 *    one.
 * 3. `Pulses`: messages on their way.
 * 4. The suspects and dead peers of a crowded picture, and labels, where there is space for them.
 */

import { drawFine, drawLabels, drawMarks, type FineLine, markerOf, radiusFor } from "./fine-drawing.ts";
import { labelsFor } from "./labels.ts";
import { Layout } from "./layout.ts";
import { LineBudget } from "./line-budget.ts";
import { type Palette, palettes, type Theme } from "./palette.ts";
import { emptyPicture, markedIn, type Picture, sparseMax } from "./picture.ts";
import type { Place, Placed } from "./place.ts";
import { type PulseHop, Pulses } from "./pulses.ts";
import { Viewport } from "./viewport.ts";
import { type LineGroup, WebGlRenderer } from "./webgl-renderer.ts";

/** With more lines than this, the network is drawn with WebGL. */
const fineLinesMax = 400;
/** With more points than this, the network is drawn with WebGL. */
const finePointsMax = 250;
/** Up to this many lines, the very first frame is drawn in 2D: starting WebGL would take longer. */
const penLinesMax = 20_000;
/** Up to this zoom factor, a large network with marked points has labels only for those and for seeds. */
const overviewNearness = 1.5;
/** The picture counts as idle once nothing has moved for this long. */
const idleMs = 200;
/** A click counts for a point up to this distance from its edge, in CSS pixels. */
const nearPx = 10;
const fieldKinds = ["registered", "lazy", "classic", "eager", "cut"] as const;

/** Draws the overlay into an element. */
export class OverlayGraph {
  readonly #container: HTMLElement;
  readonly #view: Viewport;
  readonly #layout: Layout;
  readonly #pulses: Pulses;
  readonly #fieldCanvas = document.createElement("canvas");
  readonly #fineCanvas = document.createElement("canvas");
  readonly #pulseCanvas = document.createElement("canvas");
  readonly #labelCanvas = document.createElement("canvas");
  readonly #observer: ResizeObserver;
  readonly #ending = new AbortController();
  readonly #budget = new LineBudget();
  #renderer: WebGlRenderer | undefined;
  #hasField = true;
  #picture: Picture = emptyPicture;
  #index = new Map<string, number>();
  #lines: readonly FineLine[] = [];
  #marked: ReadonlySet<number> = new Set();
  #placed: Placed = { places: new Float32Array(0), bounds: { left: -1, right: 1, top: -1, bottom: 1 } };
  #palette: Palette;
  #selected: string | undefined;
  #hovered: number | undefined;
  #width = 1;
  #height = 1;
  #isStale = true;
  #areLooksStale = true;
  #arePlacesStale = true;
  #frame: number | undefined;
  #idleTimer: ReturnType<typeof setTimeout> | undefined;
  #isMoving = false;

  /** @param onSelect - gets the key of the clicked point. Undefined if the click hit no point */
  constructor(container: HTMLElement, theme: Theme, onSelect: (key: string | undefined) => void) {
    this.#container = container;
    this.#palette = palettes[theme];
    this.#fieldCanvas.className = "field";
    this.#fineCanvas.className = "fine";
    this.#pulseCanvas.className = "pulses";
    this.#labelCanvas.className = "labels";
    container.append(...this.#canvases);
    this.#pulses = new Pulses(this.#pulseCanvas, this.#palette, (key) => this.placeOf(key));
    this.#layout = new Layout((placed) => this.#place(placed));
    this.#view = new Viewport(container, () => this.#move());
    const { signal } = this.#ending;
    container.addEventListener("click", (event) => onSelect(this.#keyAt(event)), { signal });
    container.addEventListener("pointermove", (event) => this.#hover(event), { signal });
    container.addEventListener("pointerleave", () => this.#hover(undefined), { signal });
    this.#fieldCanvas.addEventListener("webglcontextlost", (event) => event.preventDefault(), { signal });
    this.#fieldCanvas.addEventListener("webglcontextrestored", () => this.#renewRenderer(), { signal });
    this.#observer = new ResizeObserver(() => this.#resize());
    this.#observer.observe(container);
    this.#resize();
  }

  get drawnHops(): number {
    return this.#pulses.drawn;
  }

  /** The places of all points, in the order of the picture that is shown. */
  get placed(): Placed {
    return this.#placed;
  }

  /** The place of a point, in CSS pixels from the element's upper left corner. Undefined if it is not drawn. */
  placeOf(key: string): Place | undefined {
    const index = this.#index.get(key);
    return index === undefined ? undefined : this.#screenPlaceOf(index);
  }

  show(picture: Picture): void {
    const isFirst = this.#picture.points.length === 0;
    this.#picture = picture;
    this.#index = new Map(picture.points.map(({ key }, at) => [key, at]));
    this.#lines = picture.lines.map((line) => ({ line, a: this.#index.get(line.a)!, b: this.#index.get(line.b)! }));
    this.#marked = markedIn(picture);
    this.#hovered = undefined;
    this.#areLooksStale = true;
    this.#container.dataset.points = String(picture.points.length);
    this.#place(this.#layout.show(picture, this.#aspect));
    if (isFirst && picture.points.length > 0) this.#draw(performance.now());
  }

  select(key: string | undefined): void {
    if (key === this.#selected) return;
    this.#selected = key;
    this.#redraw();
  }

  set theme(theme: Theme) {
    this.#palette = palettes[theme];
    this.#pulses.palette = this.#palette;
    this.#areLooksStale = true;
    this.#redraw();
  }

  /** Animates a message that went from one peer to another. */
  pulse(hop: PulseHop): void {
    if (document.visibilityState !== "visible") return;
    this.#pulses.add(hop, performance.now());
    this.#schedule();
  }

  /** Draws the whole path of a message. An empty list removes it. */
  trace(hops: readonly PulseHop[]): void {
    this.#pulses.trace(hops);
    this.#schedule();
  }

  /** Zooms in (above 1) or out. */
  zoom(factor: number): void {
    this.#view.approach(factor);
  }

  showAll(): void {
    this.#view.showAll();
  }

  /** Removes the graph from the element. */
  close(): void {
    if (this.#frame !== undefined) cancelAnimationFrame(this.#frame);
    clearTimeout(this.#idleTimer);
    this.#ending.abort();
    this.#observer.disconnect();
    this.#layout.close();
    this.#view.close();
    for (const canvas of this.#canvases) canvas.remove();
  }

  /** Whether anything moves: the view, or points that are still being laid out. */
  get #isAnimating(): boolean {
    return this.#isMoving || !this.#layout.isSettled;
  }

  get #aspect(): number {
    return this.#width / this.#height;
  }

  /** Whether there is space for all labels. In rings, points may stand too close for that. */
  get #areAllLabelled(): boolean {
    return this.#picture.points.length <= sparseMax && this.#picture.center === undefined;
  }

  get #canvases(): readonly HTMLCanvasElement[] {
    return [this.#fieldCanvas, this.#fineCanvas, this.#pulseCanvas, this.#labelCanvas];
  }

  /** Whether the network is large, and the browser has WebGL. */
  get #isField(): boolean {
    const { points, lines } = this.#picture;
    return this.#hasField && (lines.length > fineLinesMax || points.length > finePointsMax);
  }

  /** Whether the first frame is drawn in 2D: see {@link penLinesMax}. */
  get #drawsFirstFrameIn2d(): boolean {
    return this.#container.dataset.settled === undefined && this.#picture.lines.length <= penLinesMax;
  }

  #place(placed: Placed): void {
    this.#placed = placed;
    this.#arePlacesStale = true;
    this.#fit();
    this.#move();
  }

  #fit(): void {
    const { points } = this.#picture;
    // Leaves space for the labels of points at the edge.
    const padding = points.length > sparseMax ? 40 : Math.max(40, 8 + 3.8 * longestLabel(this.#picture));
    this.#view.fit(this.#placed.bounds, this.#width, this.#height, padding);
  }

  /** Draws fewer lines and labels while the picture moves, and all of them when it stops. */
  #move(): void {
    this.#isMoving = true;
    clearTimeout(this.#idleTimer);
    this.#idleTimer = setTimeout(() => {
      this.#isMoving = false;
      this.#budget.rest();
      this.#redraw();
    }, idleMs);
    this.#redraw();
  }

  #redraw(): void {
    this.#isStale = true;
    this.#schedule();
  }

  /** Draws once in the next frame, however often this is called before it. */
  #schedule(): void {
    this.#frame ??= requestAnimationFrame((now) => {
      this.#frame = undefined;
      if (this.#isStale) this.#draw(now);
      this.#pulses.draw(performance.now());
      if (this.#pulses.isBusy) this.#schedule();
    });
  }

  #draw(now: number): void {
    this.#isStale = false;
    const { points } = this.#picture;
    const selected = this.#selected === undefined ? undefined : this.#index.get(this.#selected);
    const radiusPx = radiusFor(points.length) * Math.min(2, Math.max(0.7, this.#view.nearness ** 0.6));
    const { places } = this.#placed;
    const isField = this.#isField && !this.#drawsFirstFrameIn2d;
    if (isField) this.#drawWithWebGl(now, radiusPx);
    this.#fieldCanvas.hidden = !isField;
    const special = [selected, this.#hovered].filter((index) => index !== undefined);
    const everybody = isField ? special : points.map((_, index) => index);
    const lines = isField ? this.#lines.filter(({ a, b }) => a === selected || b === selected) : this.#lines;
    const labelled = this.#labelled(special, isField);
    const part = { points, places, shown: everybody, marked: this.#marked, lines, labelled, selected, radiusPx };
    drawFine(this.#penOf(this.#fineCanvas), this.#view, this.#palette, part);
    const topPen = this.#penOf(this.#labelCanvas);
    drawMarks(topPen, this.#view, this.#palette, part);
    drawLabels(topPen, this.#view, this.#palette, part);
    if (points.length === 0) return;
    if (this.#container.dataset.settled === undefined) {
      performance.mark("graph-drawn");
      this.#redraw();
    }
    this.#container.dataset.settled = String(this.#layout.isSettled);
    this.#container.dataset.drawing = isField ? "field" : "pen";
  }

  #penOf(canvas: HTMLCanvasElement): CanvasRenderingContext2D {
    const pen = canvas.getContext("2d")!;
    const ratio = globalThis.devicePixelRatio;
    pen.setTransform(ratio, 0, 0, ratio, 0, 0);
    pen.clearRect(0, 0, this.#width, this.#height);
    return pen;
  }

  #labelled(special: readonly number[], isField: boolean): number[] {
    const { points } = this.#picture;
    if (this.#areAllLabelled) return points.map((_, index) => index);
    if (this.#isAnimating && isField) return [...special];
    const screenPlaceOf = (index: number) => this.#screenPlaceOf(index);
    const lettersOf = (index: number) => points[index]!.title.length;
    const [count, width, height] = [points.length, this.#width, this.#height];
    const coversPoints = this.#picture.center === undefined;
    // Among the labels of hundreds of healthy peers, the marks would be hard to find.
    const isQuiet = isField && this.#marked.size > 0 && this.#view.nearness <= overviewNearness;
    const marks = { marked: this.#marked, isWanted: (index: number) => !isQuiet || points[index]!.role === "seed" };
    return labelsFor({ count, first: special, ...marks, lettersOf, screenPlaceOf, width, height, coversPoints });
  }

  #drawWithWebGl(now: number, radiusPx: number): void {
    if (this.#renderer === undefined) {
      try {
        this.#renderer = new WebGlRenderer(this.#fieldCanvas);
      } catch {
        // Without WebGL, everything is drawn in 2D, which is slower.
        this.#hasField = false;
        this.#redraw();
        return;
      }
      this.#areLooksStale = this.#arePlacesStale = true;
    }
    if (this.#areLooksStale) this.#fillRenderer(this.#renderer);
    if (this.#arePlacesStale) this.#renderer.places = this.#placed.places;
    this.#areLooksStale = this.#arePlacesStale = false;
    const { x, y, scale } = this.#view;
    const [width, height, ratio] = [this.#width, this.#height, globalThis.devicePixelRatio];
    const lines = this.#isAnimating ? this.#budget.next(now, this.#renderer.lines) : this.#renderer.lines;
    this.#renderer.draw({ x, y, scale, width, height, ratio }, radiusPx, lines);
  }

  #fillRenderer(renderer: WebGlRenderer): void {
    const { line: colors, status, seed } = this.#palette;
    renderer.groups = fieldKinds.map((kind): LineGroup => {
      const lines = this.#lines.filter(({ line }) => (line.isCut ? "cut" : line.kind) === kind);
      const ends = new Uint32Array(2 * lines.length);
      lines.forEach(({ a, b }, at) => {
        ends[2 * at] = a;
        ends[2 * at + 1] = b;
      });
      return { color: colors[kind], ends };
    });
    renderer.looks = this.#picture.points.map((point) => {
      const marker = markerOf(point);
      return { marker, color: marker === "seed" ? seed : status[marker] };
    });
  }

  #renewRenderer(): void {
    this.#renderer = undefined;
    this.#redraw();
  }

  #screenPlaceOf(index: number): Place {
    const { places } = this.#placed;
    return this.#view.toScreen({ x: places[2 * index]!, y: places[2 * index + 1]! });
  }

  #indexAt({ clientX, clientY }: MouseEvent): number | undefined {
    const { left, top } = this.#container.getBoundingClientRect();
    const [x, y] = [clientX - left, clientY - top];
    const nearestOf = (indices: Iterable<number>, withinPx: number): number | undefined => {
      let nearest: number | undefined;
      let best = withinPx ** 2;
      for (const index of indices) {
        const place = this.#screenPlaceOf(index);
        const distance = (place.x - x) ** 2 + (place.y - y) ** 2;
        if (distance < best) [best, nearest] = [distance, index];
      }
      return nearest;
    };
    const { points } = this.#picture;
    // A mark covers the points below it, so a click on it means the mark.
    return nearestOf(this.#marked, nearPx) ?? nearestOf(points.keys(), radiusFor(points.length) + nearPx);
  }

  #keyAt(event: MouseEvent): string | undefined {
    const index = this.#indexAt(event);
    return index === undefined ? undefined : this.#picture.points[index]!.key;
  }

  #hover(event: PointerEvent | undefined): void {
    // While the picture is being dragged, no point is highlighted.
    const hovered = event === undefined || event.buttons !== 0 ? undefined : this.#indexAt(event);
    if (hovered === this.#hovered) return;
    this.#hovered = hovered;
    this.#container.classList.toggle("on-point", hovered !== undefined);
    if (!this.#areAllLabelled) this.#redraw();
  }

  #resize(): void {
    const { clientWidth, clientHeight } = this.#container;
    [this.#width, this.#height] = [Math.max(1, clientWidth), Math.max(1, clientHeight)];
    for (const canvas of this.#canvases) {
      canvas.width = this.#width * globalThis.devicePixelRatio;
      canvas.height = this.#height * globalThis.devicePixelRatio;
    }
    if (this.#picture.center === undefined) this.#fit();
    else this.#place(this.#layout.show(this.#picture, this.#aspect));
    // Resizing has cleared the canvases. Drawing at once avoids a blank frame.
    if (this.#picture.points.length > 0) this.#draw(performance.now());
    this.#redraw();
  }
}

/** The length of the longest label among the first points. The other labels are about as long. */
function longestLabel({ points }: Picture): number {
  return Math.max(0, ...points.slice(0, sparseMax + 1).map(({ title }) => title.length));
}
