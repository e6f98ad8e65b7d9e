/**
 * Limits the lines of a frame while the picture moves, so that it moves smoothly. A graphics card can draw a hundred
 * thousand lines, a CPU only some thousands.
 */
const firstLines = 3_000;
const leastLines = 400;
/** Time between two frames above which the next one gets fewer lines. */
const slowMs = 30;
/** Time between two frames below which the next one gets more lines. */
const quickMs = 20;
/** After a longer pause than this, nothing was moving, and the time says nothing about speed. */
const apartMs = 500;

/** Adapts the limit to the time that the last frame took. */
export class LineBudget {
  #lines = firstLines;
  #before: number | undefined;

  /** How many of all lines the next frame may have. */
  next(now: number, all: number): number {
    const passedMs = this.#before === undefined ? apartMs : now - this.#before;
    this.#before = now;
    if (passedMs < apartMs && all > leastLines) {
      if (passedMs > slowMs) this.#lines = Math.max(leastLines, this.#lines * 0.8);
      else if (passedMs < quickMs) this.#lines = Math.min(all, this.#lines * 1.1);
    }
    return Math.min(all, Math.round(this.#lines));
  }

  /** Call this when the animation stops, so that the next frame is not mistaken for a slow one. */
  rest(): void {
    this.#before = undefined;
  }
}
