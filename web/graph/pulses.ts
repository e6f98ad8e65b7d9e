/**
 * Animates messages on the graph, along their real paths. A real hop takes about a millisecond. Here it takes a third
 * of a second, and starts when the previous hop of the message has ended.
 */
import type { Palette } from "./palette.ts";

/** One hop of a message. `from` is null for the peer that published it. */
export interface PulseHop {
  readonly message: string;
  readonly from: string | null;
  readonly to: string;
}

/** Finds the place of a point on the screen, in CSS pixels. Undefined if the point is not drawn. */
export type Locate = (key: string) => { readonly x: number; readonly y: number } | undefined;

interface Pulse {
  readonly from: string | null;
  readonly to: string;
  readonly startAt: number;
}

const hopMs = 330;
const trailMs = 1_800;
/** Most hops that are drawn at once. More can't be told apart, and would make the picture slow. */
const pulsesMax = 3_000;
/** With more hops than this, all are drawn as thin lines and dots, many in one call. */
const fineMax = 250;
/** Steps in which thin lines fade. */
const shades = 4;
const arrivalsMax = 20_000;
/** The opacity of moving messages while a path is drawn. At full strength, they would look like a part of it. */
const besidePathAlpha = 0.2;

/** Draws messages on a canvas above the graph. */
export class Pulses {
  readonly #canvas: HTMLCanvasElement;
  readonly #locate: Locate;
  #palette: Palette;
  #pulses: Pulse[] = [];
  /** When a message arrives at a peer in the animation, by message and peer. */
  readonly #arrivals = new Map<string, number>();
  #path: readonly PulseHop[] = [];
  #isEmpty = true;
  #drawn = 0;

  constructor(canvas: HTMLCanvasElement, palette: Palette, locate: Locate) {
    this.#canvas = canvas;
    this.#palette = palette;
    this.#locate = locate;
  }

  get drawn(): number {
    return this.#drawn;
  }

  /** Whether anything still moves or fades. */
  get isBusy(): boolean {
    return this.#pulses.length > 0;
  }

  get #alpha(): number {
    return this.#path.length === 0 ? 1 : besidePathAlpha;
  }

  set palette(palette: Palette) {
    this.#palette = palette;
  }

  add({ message, from, to }: PulseHop, now: number): void {
    if (this.#pulses.length >= pulsesMax) return;
    const before = from === null ? now : (this.#arrivals.get(`${message} ${from}`) ?? now);
    const startAt = Math.max(now, before);
    if (this.#arrivals.size >= arrivalsMax) this.#arrivals.clear();
    this.#arrivals.set(`${message} ${to}`, from === null ? startAt : startAt + hopMs);
    this.#pulses.push({ from, to, startAt });
    this.#drawn++;
  }

  /** Draws the whole path of one message, until this is called with another one. */
  trace(hops: readonly PulseHop[]): void {
    this.#path = hops;
  }

  draw(now: number): void {
    const { width, height } = this.#canvas;
    const context = this.#canvas.getContext("2d");
    if (context === null) return;
    if (!this.#isEmpty) context.clearRect(0, 0, width, height);
    this.#pulses = this.#pulses.filter(({ startAt }) => now - startAt < hopMs + trailMs);
    this.#isEmpty = this.#pulses.length === 0 && this.#path.length === 0;
    if (this.#isEmpty) return;
    const ratio = globalThis.devicePixelRatio;
    context.setTransform(ratio, 0, 0, ratio, 0, 0);
    context.strokeStyle = this.#palette.pulse;
    context.fillStyle = this.#palette.pulse;
    context.lineCap = "round";
    drawPath(context, this.#path, this.#locate, this.#palette);
    if (this.#pulses.length > fineMax) this.#drawMany(context, now);
    else for (const pulse of this.#pulses) this.#drawPulse(context, pulse, now);
    context.globalAlpha = 1;
    context.setTransform(1, 0, 0, 1, 0, 0);
  }

  /** Draws one canvas path for each shade. Thousands of separate paths would take most of the page's time. */
  #drawMany(context: CanvasRenderingContext2D, now: number): void {
    const trails = Array.from({ length: shades }, () => new Path2D());
    const heads = new Path2D();
    for (const { from, to, startAt } of this.#pulses) {
      const end = now < startAt ? undefined : this.#locate(to);
      const start = from === null ? end : this.#locate(from);
      if (start === undefined || end === undefined) continue;
      const share = Math.min(1, (now - startAt) / hopMs);
      const x = start.x + (end.x - start.x) * share;
      const y = start.y + (end.y - start.y) * share;
      const fading = 1 - Math.max(0, now - startAt - hopMs) / trailMs;
      const trail = trails[Math.min(shades - 1, Math.floor(fading * shades))]!;
      trail.moveTo(start.x, start.y);
      trail.lineTo(x, y);
      if (share < 1) heads.rect(x - 2, y - 2, 4, 4);
    }
    context.lineWidth = 1;
    trails.forEach((trail, at) => {
      context.globalAlpha = (0.8 * this.#alpha * (at + 1)) / shades;
      context.stroke(trail);
    });
    context.globalAlpha = this.#alpha;
    context.fill(heads);
  }

  #drawPulse(context: CanvasRenderingContext2D, { from, to, startAt }: Pulse, now: number): void {
    if (now < startAt) return;
    const end = this.#locate(to);
    const start = from === null ? end : this.#locate(from);
    if (start === undefined || end === undefined) return;
    const share = from === null ? 1 : Math.min(1, (now - startAt) / hopMs);
    const fading = Math.max(0, 1 - Math.max(0, now - startAt - hopMs) / trailMs);
    const x = start.x + (end.x - start.x) * share;
    const y = start.y + (end.y - start.y) * share;
    context.globalAlpha = 0.8 * this.#alpha * fading;
    if (from !== null) {
      context.lineWidth = 2.5;
      context.beginPath();
      context.moveTo(start.x, start.y);
      context.lineTo(x, y);
      context.stroke();
    }
    if (share < 1) {
      context.globalAlpha = this.#alpha;
      context.beginPath();
      context.arc(x, y, 4.5, 0, 2 * Math.PI);
      context.fill();
    } else if (fading > 0.5) {
      context.globalAlpha = this.#alpha * fading;
      context.lineWidth = 2;
      context.beginPath();
      context.arc(end.x, end.y, 10 + 8 * (1 - fading), 0, 2 * Math.PI);
      context.stroke();
    }
  }
}

/** Draws the whole path of a message: a ring around its origin, and an arrow for each hop. */
export function drawPath(
  context: CanvasRenderingContext2D,
  hops: readonly PulseHop[],
  locate: Locate,
  palette: Palette,
): void {
  context.strokeStyle = palette.pulse;
  context.fillStyle = palette.pulse;
  context.lineCap = "round";
  context.lineWidth = 2.5;
  for (const { from, to } of hops) {
    const end = locate(to);
    const start = from === null ? end : locate(from);
    if (start === undefined || end === undefined) continue;
    context.beginPath();
    if (from === null) {
      context.arc(end.x, end.y, 15, 0, 2 * Math.PI);
      context.stroke();
      continue;
    }
    context.moveTo(start.x, start.y);
    context.lineTo(end.x, end.y);
    context.stroke();
    const angle = Math.atan2(end.y - start.y, end.x - start.x);
    const tip = { x: start.x + (end.x - start.x) * 0.58, y: start.y + (end.y - start.y) * 0.58 };
    const arrowPx = hops.length > fineMax ? 9 : 13;
    context.beginPath();
    context.moveTo(tip.x, tip.y);
    context.lineTo(tip.x - arrowPx * Math.cos(angle - 0.45), tip.y - arrowPx * Math.sin(angle - 0.45));
    context.lineTo(tip.x - arrowPx * Math.cos(angle + 0.45), tip.y - arrowPx * Math.sin(angle + 0.45));
    context.closePath();
    context.fill();
  }
}
