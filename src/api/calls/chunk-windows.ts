/** Paces the pieces of all streams to one reader, so that they wait in their streams and not in the core's outbox. */
import { Queue } from "../../core/collections/queue.js";
import { reliableLimits } from "../../core/session/lane.js";
import type { Schedule } from "../scheduling/schedule.js";

/** The core has this much under way to one process, and drops no answer while less waits. */
const { windowBytes } = reliableLimits;

interface Window {
  /** Of the pieces that the reader has not confirmed. */
  bytes: number;
  readonly waiting: Queue<() => void>;
}

/** The windows of all readers. */
export class PieceWindows {
  readonly #schedule: Schedule;
  /** None of them is empty. */
  readonly #windows = new Map<string, Window>();

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /**
   * Resolves when a piece may be sent. Streams take turns.
   *
   * @returns a function to call once, when the piece is confirmed or given up. The core may call it
   */
  enter(reader: string, bytes: number): Promise<() => void> {
    const window = this.#windows.get(reader) ?? { bytes: 0, waiting: new Queue() };
    this.#windows.set(reader, window);
    const leave = (): void => {
      window.bytes -= bytes;
      while (window.bytes < windowBytes && !this.#schedule.isEnded && window.waiting.size > 0) {
        window.waiting.shift()!();
      }
      if (window.bytes === 0) this.#windows.delete(reader);
    };
    return new Promise((resolve) => {
      const admit = (): void => {
        window.bytes += bytes;
        resolve(leave);
      };
      if (window.bytes < windowBytes) admit();
      else window.waiting.push(admit);
    });
  }
}
