/** Backpressure for all streams to one reader, so that chunks wait in their source streams instead of in the core. */
import { Queue } from "../../../protocol/core/collections/queue.ts";
import { reliableLimits } from "../../../protocol/core/session/lane.ts";
import type { Schedule } from "../scheduling/schedule.ts";

/** The core's send window for one process. As long as less than this is queued, it never drops a reply. */
const { windowBytes } = reliableLimits;

interface Window {
  /** Total size of the unacknowledged chunks. */
  bytes: number;
  readonly waiting: Queue<() => void>;
}

/**
 * One send window per reader. A window can overshoot by one chunk, and admits waiting streams in FIFO order.
 *
 * Specification: docs/internals/protocol/calls.md, "Streaming replies".
 */
export class ChunkWindows {
  readonly #schedule: Schedule;
  /** The windows by reader. A window is removed when it has no bytes in flight. */
  readonly #windows = new Map<string, Window>();

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /**
   * Resolves when a chunk may be sent.
   *
   * @returns a function to call once, when the chunk is acknowledged or abandoned. Safe to call during a core input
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
