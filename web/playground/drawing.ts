/** Draws frames on two canvases: links below, since they change seldom; peers and messages above. */
import { outlined, outlineWidth, shapes } from "../graph/markers.ts";
import { type Palette, palettes, type Theme } from "../graph/palette.ts";
import { type Frame, flightFields, linkFields, statuses } from "./frames.ts";
import { placesOf } from "./places.ts";

const marginPx = 32;
/** How long peers move to new places, in real milliseconds. */
const moveMs = 450;
/** The drawing is at most this far behind the latest frame, in real milliseconds. */
const lagMaxMs = 150;
/** A click counts for a peer up to this distance, in CSS pixels. */
const nearPx = 22;
/** Least distance between peers at which their numbers are drawn. */
const numberPx = 17;
const numberedMax = 80;
/** The least distance between the two sides of a partition. It has room for the numbers of both. */
const gapPx = 56;
const drawnFlightsMax = 6_000;

/** The picture of one network. */
export class Drawing {
  drawn = 0;
  /** Whether all messages are drawn, or only published ones. */
  showsAll = false;
  readonly #links: HTMLCanvasElement;
  readonly #points: HTMLCanvasElement;
  #palette: Palette;
  #frame: Frame | undefined;
  #linked: Int32Array = new Int32Array(0);
  #flights: number[] = [];
  #turn = -1;
  /** The virtual time that is drawn. It goes on between two frames, so that messages move smoothly. */
  #shownAt = 0;
  #drawnAt = 0;
  #width = 1;
  #height = 1;
  #ratio = 1;
  #places = new Float32Array(0);
  #from = new Float32Array(0);
  #to = new Float32Array(0);
  #spacingPx = 1;
  /** x, y of the middle of each side of a partition. */
  #middles: (readonly [x: number, y: number])[] = [];
  #isNumbered = false;
  #movedAt = Number.NEGATIVE_INFINITY;
  #placedFor = "";
  #areLinksStale = true;
  #marked: readonly number[] = [];

  constructor(links: HTMLCanvasElement, points: HTMLCanvasElement, theme: Theme) {
    this.#links = links;
    this.#points = points;
    this.#palette = palettes[theme];
  }

  set theme(theme: Theme) {
    this.#palette = palettes[theme];
    this.#areLinksStale = true;
  }

  /** Peers with a ring around them. */
  set marked(numbers: readonly number[]) {
    this.#marked = numbers;
  }

  show(frame: Frame): void {
    if (frame.turn !== this.#turn) {
      this.#flights = [];
      this.#shownAt = frame.at;
    }
    this.#turn = frame.turn;
    this.#frame = frame;
    if (frame.links !== undefined) {
      this.#linked = frame.links;
      this.#areLinksStale = true;
    }
    for (const number of frame.flights) this.#flights.push(number);
    this.#forgetArrived(Math.min(this.#shownAt, frame.at));
  }

  /** Sets the size of the canvases, in CSS pixels, and the device pixels for each of these. */
  fit(width: number, height: number, ratio: number): void {
    if (width === this.#width && height === this.#height && ratio === this.#ratio) return;
    [this.#width, this.#height, this.#ratio] = [width, height, ratio];
    for (const canvas of [this.#links, this.#points]) {
      canvas.width = Math.round(width * ratio);
      canvas.height = Math.round(height * ratio);
    }
    this.#placedFor = "";
    this.#areLinksStale = true;
  }

  /** Draws the picture at a real time in milliseconds. Returns whether peers are still moving to their places. */
  draw(now: number): boolean {
    const frame = this.#frame;
    if (frame === undefined) return false;
    this.#advance(frame, now);
    const isMoving = this.#place(frame, now);
    if (this.#areLinksStale || isMoving) this.#drawLinks(frame);
    this.#drawPoints(frame);
    this.drawn++;
    return isMoving;
  }

  /** The number of the peer near a point, in CSS pixels. Undefined if there is none. */
  peerAt(x: number, y: number): number | undefined {
    let nearest: number | undefined;
    let best = nearPx ** 2;
    for (let i = 0; 2 * i < this.#places.length; i++) {
      const distance = (this.#places[2 * i]! - x) ** 2 + (this.#places[2 * i + 1]! - y) ** 2;
      if (distance < best) [best, nearest] = [distance, i + 1];
    }
    return nearest;
  }

  placeOf(number: number): { readonly x: number; readonly y: number } | undefined {
    const x = this.#places[2 * number - 2];
    return x === undefined ? undefined : { x, y: this.#places[2 * number - 1]! };
  }

  #advance({ at, isPlaying, pace }: Frame, now: number): void {
    const passedMs = now - this.#drawnAt;
    this.#drawnAt = now;
    const next = this.#shownAt + pace * passedMs;
    this.#shownAt = isPlaying ? Math.min(at, Math.max(next, at - pace * lagMaxMs)) : at;
  }

  #forgetArrived(at: number): void {
    const kept: number[] = [];
    const all = this.#flights;
    for (let i = 0; i < all.length; i += flightFields) {
      if (all[i + 3]! < at) continue;
      for (let field = 0; field < flightFields; field++) kept.push(all[i + field]!);
    }
    this.#flights = kept;
  }

  #place({ sides: known, planned }: Frame, now: number): boolean {
    const key = `${this.#width}/${this.#height}/${planned}/${known.indexOf(1) < 0 ? "" : known.join("")}`;
    if (key !== this.#placedFor) {
      this.#placedFor = key;
      const sides = new Uint8Array(planned);
      sides.set(known);
      const radius = Math.max(20, Math.min(this.#width, this.#height) / 2 - marginPx);
      const {
        places: unit,
        spacing,
        middles,
      } = placesOf(sides, this.#width / this.#height, Math.min(1, gapPx / radius));
      this.#to = unit.map((value, i) => (i % 2 === 0 ? this.#width : this.#height) / 2 + value * radius);
      this.#spacingPx = spacing * radius;
      this.#middles = middles.map(([x, y]) => [this.#width / 2 + x * radius, this.#height / 2 + y * radius]);
      // This goes by the whole network, so that a partition takes no numbers away.
      this.#isNumbered = planned <= numberedMax && (2 * Math.PI * radius) / planned >= numberPx;
      const isFirst = this.#places.length !== this.#to.length;
      this.#from = isFirst ? this.#to : this.#places.slice();
      this.#places = isFirst ? this.#to.slice() : this.#places;
      this.#movedAt = now;
      this.#areLinksStale = true;
    }
    if (this.#from === this.#to) return false;
    const part = Math.min(1, (now - this.#movedAt) / moveMs);
    const eased = part * part * (3 - 2 * part);
    for (let i = 0; i < this.#to.length; i++) {
      this.#places[i] = this.#from[i]! + eased * (this.#to[i]! - this.#from[i]!);
    }
    if (part < 1) return true;
    this.#from = this.#to;
    this.#areLinksStale = true;
    return true;
  }

  #drawLinks(frame: Frame): void {
    this.#areLinksStale = false;
    const pen = this.#penOf(this.#links);
    const many = frame.statuses.length > 250;
    for (const isCarrying of [false, true]) {
      pen.strokeStyle = isCarrying ? this.#palette.line.eager : this.#palette.line.lazy;
      pen.lineWidth = isCarrying ? (many ? 1 : 1.8) : many ? 0.5 : 1;
      pen.beginPath();
      for (let i = 0; i < this.#linked.length; i += linkFields) {
        if ((this.#linked[i + 2] !== 0) !== isCarrying) continue;
        const a = this.placeOf(this.#linked[i]!);
        const b = this.placeOf(this.#linked[i + 1]!);
        if (a === undefined || b === undefined) continue;
        pen.moveTo(a.x, a.y);
        pen.lineTo(b.x, b.y);
      }
      pen.stroke();
    }
  }

  #drawPoints(frame: Frame): void {
    const pen = this.#penOf(this.#points);
    const total = frame.statuses.length;
    const size = Math.max(2.2, Math.min(9, 0.3 * this.#spacingPx));
    this.#drawHalos(pen, frame, size);
    for (const [code, status] of statuses.entries()) {
      pen.fillStyle = this.#palette.status[status];
      pen.strokeStyle = this.#palette.status[status];
      pen.beginPath();
      let isAny = false;
      for (let i = 0; i < total; i++) {
        if (frame.statuses[i] !== code) continue;
        const place = this.placeOf(i + 1);
        if (place === undefined) continue;
        isAny = true;
        shapes[status](pen, place.x, place.y, size);
      }
      if (!isAny) continue;
      pen.lineWidth = outlineWidth(status, size);
      if (outlined.has(status)) pen.stroke();
      else pen.fill();
    }
    this.#drawFlights(pen, this.#shownAt, size);
    this.#drawMarkers(pen, size);
    if (this.#isNumbered) this.#drawNumbers(pen, frame, size);
  }

  /** Draws a ring around each peer that has the last message. */
  #drawHalos(pen: CanvasRenderingContext2D, { hadMs }: Frame, size: number): void {
    pen.strokeStyle = this.#palette.pulse;
    pen.lineWidth = Math.max(1.2, size * 0.28);
    pen.beginPath();
    for (let i = 0; i < hadMs.length; i++) {
      const place = hadMs[i]! >= 0 ? this.placeOf(i + 1) : undefined;
      if (place === undefined) continue;
      const radius = size + Math.max(1.5, size * 0.4);
      pen.moveTo(place.x + radius, place.y);
      pen.arc(place.x, place.y, radius, 0, 2 * Math.PI);
    }
    pen.stroke();
  }

  #drawFlights(pen: CanvasRenderingContext2D, at: number, size: number): void {
    const all = this.#flights;
    const first = Math.max(0, all.length - drawnFlightsMax * flightFields);
    for (let kind = 3; kind >= 0; kind--) {
      if (kind > 0 && !this.showsAll) continue;
      pen.fillStyle = this.#palette.flight[kind]!;
      const dot = kind === 0 ? Math.max(2, size * 0.42) : Math.max(1.2, size * 0.22);
      pen.beginPath();
      for (let i = first; i < all.length; i += flightFields) {
        if (all[i + 4] !== kind) continue;
        const [sentAt, arrivesAt] = [all[i + 2]!, all[i + 3]!];
        const a = this.placeOf(all[i]!);
        const b = this.placeOf(all[i + 1]!);
        if (a === undefined || b === undefined || at < sentAt || at > arrivesAt || arrivesAt <= sentAt) continue;
        const part = (at - sentAt) / (arrivesAt - sentAt);
        const x = a.x + part * (b.x - a.x);
        const y = a.y + part * (b.y - a.y);
        if (kind > 0) pen.rect(x - dot, y - dot, 2 * dot, 2 * dot);
        else {
          pen.moveTo(x + dot, y);
          pen.arc(x, y, dot, 0, 2 * Math.PI);
        }
      }
      pen.fill();
    }
  }

  #drawMarkers(pen: CanvasRenderingContext2D, size: number): void {
    pen.strokeStyle = this.#palette.ink;
    pen.lineWidth = 1.5;
    pen.setLineDash([4, 3]);
    for (const number of this.#marked) {
      const place = this.placeOf(number);
      if (place === undefined) continue;
      pen.beginPath();
      pen.arc(place.x, place.y, size + 7, 0, 2 * Math.PI);
      pen.stroke();
    }
    pen.setLineDash([]);
  }

  #drawNumbers(pen: CanvasRenderingContext2D, { sides }: Frame, size: number): void {
    pen.fillStyle = this.#palette.faintInk;
    pen.font = '11px system-ui, -apple-system, "Segoe UI", Roboto, "Noto Sans", sans-serif';
    pen.textAlign = "center";
    pen.textBaseline = "middle";
    for (let number = 1; number <= sides.length; number++) {
      const place = this.placeOf(number)!;
      // The number stands on the outer side of the peer, away from the links.
      const [x, y] = this.#middles[sides[number - 1]!]!;
      const angle = Math.atan2(place.y - y, place.x - x);
      const away = size + 11;
      pen.fillText(String(number), place.x + Math.cos(angle) * away, place.y + Math.sin(angle) * away);
    }
  }

  #penOf(canvas: HTMLCanvasElement): CanvasRenderingContext2D {
    const pen = canvas.getContext("2d")!;
    pen.setTransform(this.#ratio, 0, 0, this.#ratio, 0, 0);
    pen.clearRect(0, 0, this.#width, this.#height);
    return pen;
  }
}
