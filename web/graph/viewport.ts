/** Converts the graph's coordinates to those of the screen. Lets the user zoom and drag. */
import { select } from "d3-selection";
import { type ZoomTransform, zoom, zoomIdentity } from "d3-zoom";
import type { Bounds, Place } from "./place.ts";

const nearest = 40;
const farthest = 0.2;

/** The visible part of a graph in an element. */
export class Viewport {
  readonly #element: HTMLElement;
  readonly #zoom = zoom<HTMLElement, unknown>().scaleExtent([farthest, nearest]).clickDistance(4);
  #transform: ZoomTransform = zoomIdentity;
  #fitScale = 1;
  #fitX = 0;
  #fitY = 0;

  /** @param onMove - called when the user has dragged or zoomed */
  constructor(element: HTMLElement, onMove: () => void) {
    this.#element = element;
    this.#zoom.on("zoom", ({ transform }: { readonly transform: ZoomTransform }) => {
      this.#transform = transform;
      onMove();
    });
    select(element).call(this.#zoom);
  }

  /** CSS pixels for one unit of the graph. */
  get scale(): number {
    return this.#transform.k * this.#fitScale;
  }

  /** Distance of the graph's origin from the left edge, in CSS pixels. */
  get x(): number {
    return this.#transform.k * this.#fitX + this.#transform.x;
  }

  /** Distance of the graph's origin from the top, in CSS pixels. */
  get y(): number {
    return this.#transform.k * this.#fitY + this.#transform.y;
  }

  /** The zoom factor. 1: the whole graph is visible. */
  get nearness(): number {
    return this.#transform.k;
  }

  /** Converts a place of the graph to CSS pixels in the element. */
  toScreen({ x, y }: Place): Place {
    return { x: this.x + x * this.scale, y: this.y + y * this.scale };
  }

  /** Makes these bounds fit into the element, with `paddingPx` at each edge. Keeps the user's zoom and position. */
  fit({ left, right, top, bottom }: Bounds, width: number, height: number, paddingPx: number): void {
    const across = Math.max(1, width - 2 * paddingPx) / Math.max(1, right - left);
    const down = Math.max(1, height - 2 * paddingPx) / Math.max(1, bottom - top);
    this.#fitScale = Math.min(across, down);
    this.#fitX = width / 2 - (this.#fitScale * (left + right)) / 2;
    this.#fitY = height / 2 - (this.#fitScale * (top + bottom)) / 2;
  }

  /** Zooms in by this factor, or out if it is below 1. */
  approach(factor: number): void {
    this.#zoom.scaleBy(select(this.#element), factor);
  }

  showAll(): void {
    this.#zoom.transform(select(this.#element), zoomIdentity);
  }

  /** Stops listening to the element. */
  close(): void {
    select(this.#element).on(".zoom", null);
  }
}
