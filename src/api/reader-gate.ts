/**
 * Puts an async iterator into the order of the `HandlerQueue`. Its items become readable at their place in that queue,
 * which then waits while the application's loop keeps coming back for more. A loop that awaits I/O holds up nobody.
 */
import { type QueuedCall, resumeMicrotasks } from "./handler-queue.js";
import type { Schedule } from "./schedule.js";

/** What a gate needs of its iterator. */
export interface GatedReader {
  /** So many more items may be read. */
  open(count: number): void;
  /** Whether a call of `next` waits, although there is an item to read. */
  canWake(): boolean;
  /** Gives the readable items to the calls of `next` that wait. */
  wake(): void;
}

/** Items of one sender in a row. They share one place, so that a burst costs little more than its reads. */
interface Burst extends QueuedCall {
  hasMore: boolean;
  items: number;
  itemBytes: number;
  isOpen: boolean;
}

/** A burst counts as backlog until all of it is read, so it must be small compared with the limits for that. */
const burstMax = { items: 1_024, bytes: 1_048_576 } as const;

/** The gate of one iterator. */
export class ReaderGate {
  readonly #schedule: Schedule;
  readonly #reader: GatedReader;
  /** The newest burst, until it runs. */
  #growing: Burst | undefined;
  #openBursts = 0;
  /** How long the queue still waits for the next call of `next`. */
  #microtasksLeft = 0;

  constructor(schedule: Schedule, reader: GatedReader) {
    this.#schedule = schedule;
    this.#reader = reader;
  }

  /** The iterator has stored an item that is not readable yet. The core may call this. */
  add(sender: string | undefined, bytes: number): void {
    const { queue, slices } = this.#schedule;
    let burst = this.#growing;
    if (burst === undefined || queue.last !== burst || burst.sender !== sender || isFull(burst)) {
      const isOpen = queue.isEmpty && slices.tryResume(this.#openAndWake, 1);
      burst = this.#growing = this.#push(sender, isOpen, false);
    } else if (burst.isOpen) this.#reader.open(1);
    burst.items++;
    burst.itemBytes += bytes;
    queue.addBacklog(1, bytes);
  }

  /** The application gets an item. */
  markRead(): void {
    this.#microtasksLeft = resumeMicrotasks;
  }

  /** A call of `next` has begun to wait, for an item or for the next slice. */
  markWaiting(): void {
    this.#microtasksLeft = 0;
    if (this.#openBursts === 0 && this.#reader.canWake()) this.#push(undefined, true, true);
  }

  readonly #openAndWake = (count: number): void => {
    this.#reader.open(count);
    this.#reader.wake();
  };

  #push(sender: string | undefined, isOpen: boolean, mayPass: boolean): Burst {
    const burst: Burst = {
      sender,
      mayPass,
      bytes: 0,
      hasMore: false,
      items: 0,
      itemBytes: 0,
      isOpen,
      run: () => this.#run(burst),
      settle: () => this.#settle(burst),
    };
    if (isOpen) this.#openBursts++;
    this.#schedule.queue.push(burst);
    return burst;
  }

  #run(burst: Burst): undefined {
    if (this.#growing === burst) this.#growing = undefined;
    if (!burst.isOpen) this.#openBursts++;
    this.#openAndWake(burst.isOpen ? 0 : burst.items);
    burst.isOpen = true;
  }

  #settle(burst: Burst): number {
    if (this.#microtasksLeft > 0) {
      this.#microtasksLeft--;
      return 1;
    }
    burst.hasMore = this.#reader.canWake();
    if (burst.hasMore) return 0;
    this.#openBursts--;
    this.#schedule.queue.addBacklog(-burst.items, -burst.itemBytes);
    return 0;
  }
}

function isFull({ items, itemBytes }: Burst): boolean {
  return items >= burstMax.items || itemBytes >= burstMax.bytes;
}
