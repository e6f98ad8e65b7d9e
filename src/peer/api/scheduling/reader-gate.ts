/**
 * Delivers an async iterator's items in order with all other handler calls. An item becomes readable when the
 * `HandlerQueue` reaches it, and the queue then waits while the application's `for await` loop keeps calling `next`. If
 * the loop awaits I/O, the queue moves on.
 *
 * So an idle loop loses nothing because of other handlers, however many items pile up meanwhile. A loop that awaits I/O
 * reads at most one item per turn of the event loop. If long handlers make that too slow, it skips ahead with
 * `drop-oldest`, and otherwise catches up afterwards. Items that arrive together after code outside of the handlers has
 * blocked count toward the buffer's limits like any burst.
 */
import { type QueuedCall, resumeMicrotasks } from "./handler-queue.ts";
import { sliceMs } from "./handler-slices.ts";
import type { Schedule } from "./schedule.ts";

/** What a gate needs from its iterator. */
export interface GatedReader {
  /** Whether items may overtake other senders' queued calls during a backlog. Each sender's own order is kept. */
  readonly mayPassBacklog?: boolean;
  /** Makes readable the `count` items that the iterator has buffered for this burst: see {@link ReaderGate.burstOf}. */
  open(count: number, burst: number): void;
  /** Whether a call of `next` waits, although there is an item to read. */
  canWake(): boolean;
  /** Gives the readable items to the calls of `next` that wait. */
  wake(): void;
}

/** Consecutive items from one sender. They share one entry in the handler queue, which keeps the cost per item low. */
interface Burst extends QueuedCall {
  readonly number: number;
  hasMore: boolean;
  items: number;
  itemBytes: number;
  isOpen: boolean;
}

/** A burst counts as backlog until it is fully read, so it must be small compared with `backlogMax`. */
const burstMax = { items: 1_024, bytes: 1_048_576 } as const;

/** Fast I/O takes a few event loop turns. A reader that needs more slices than this for one item counts as slow. */
const ioSlicesMax = 4;

/**
 * The gate of one iterator. Its items are grouped into bursts. A burst is closed until the handler queue reaches it,
 * and then open until the loop has read it or goes off to await something else. Only then does it leave the backlog.
 *
 * The gate also tracks whether the loop or other handlers are to blame for a backlog: see {@link delayCause}.
 */
export class ReaderGate {
  readonly #schedule: Schedule;
  readonly #reader: GatedReader;
  /** The newest burst, to which items can be appended until the queue runs it. */
  #growing: Burst | undefined;
  #nextNumber = 0;
  #openBursts = 0;
  #closedBursts = 0;
  /** `HandlerQueue.begun` when the loop last ran or began to wait. A higher value means that other calls ran since. */
  #begunBefore = 0;
  /** How many more microtasks the queue waits for the application to call `next` again. */
  #microtasksLeft = 0;
  /** Whether the loop has come back from I/O to readable items, and has not read all of them since. */
  #isLagging = false;
  /** How much more time other calls have recently used than this loop, as of `queue.usedMs === #chargedAtMs`. */
  #othersLeadMs = 0;
  #chargedAtMs: number;
  /** The queue's `fullSlices` when the loop last got an item. */
  #readInSlice = Number.NEGATIVE_INFINITY;
  #outsideAtReadMs = Number.POSITIVE_INFINITY;

  constructor(schedule: Schedule, reader: GatedReader) {
    this.#schedule = schedule;
    this.#reader = reader;
    this.#chargedAtMs = schedule.queue.usedMs;
  }

  /**
   * Whether other handlers are the reason why items pile up, so that these should not count as overflow.
   *
   * @param isWaiting - whether the loop has called `next`
   * @returns `idle` if the loop was ready while other handlers ran; `slowed` if it awaits I/O, and other handlers make
   *   each turn of the event loop long; undefined if the loop is slow by itself
   */
  delayCause(isWaiting: boolean): "idle" | "slowed" | undefined {
    const { queue } = this.#schedule;
    const isPassedOver = this.#closedBursts > 0 && this.#openBursts === 0 && queue.begun > this.#begunBefore;
    if (isWaiting && isPassedOver && !this.#isLagging) return "idle";
    if (this.#othersLeadMs + queue.usedMs - this.#chargedAtMs <= 0 || !queue.isBusy) return undefined;
    const isResuming = this.#openBursts > 0 && this.#microtasksLeft > 0;
    if ((isWaiting || isResuming) && !this.#isLagging) return "idle";
    return isWaiting || queue.fullSlices - this.#readInSlice <= ioSlicesMax ? "slowed" : undefined;
  }

  /** Whether the loop has spent more than a slice outside of the queue since its last item, as on slow I/O. */
  get wasAwayLong(): boolean {
    return this.#openBursts === 0 && this.#outsideMs - this.#outsideAtReadMs > sliceMs;
  }

  /** A clock that advances only while no queued call is running. */
  get #outsideMs(): number {
    return this.#schedule.slices.checkedAt - this.#schedule.queue.usedMs;
  }

  /** The number of the burst that the next item will join, if that item comes from this sender. */
  burstOf(sender: string): number {
    return this.#joinable(sender)?.number ?? this.#nextNumber;
  }

  /** The iterator has stored an item that is not readable yet. Safe to call during a core input. */
  add(sender: string, bytes: number): void {
    const { queue, slices } = this.#schedule;
    let burst = this.#joinable(sender);
    if (burst === undefined) {
      const isOpen = queue.isEmpty && slices.tryResume(this.#openFirst, this.#nextNumber);
      burst = this.#growing = this.#push(sender, isOpen);
    } else if (burst.isOpen) this.#reader.open(1, burst.number);
    burst.items++;
    burst.itemBytes += bytes;
    queue.addBacklog(1, bytes);
  }

  /** Records that the application has taken an item, and makes the queue wait briefly for its next read. */
  markRead(): void {
    this.#microtasksLeft = resumeMicrotasks;
    this.#readInSlice = this.#schedule.queue.fullSlices;
    this.#outsideAtReadMs = this.#outsideMs;
  }

  /** A call of `next` has begun to wait, for an item or for the next slice. */
  markWaiting(): void {
    this.#microtasksLeft = 0;
    if (!this.#reader.canWake()) this.#isLagging = false;
    else if (this.#openBursts === 0) {
      this.#isLagging = true;
      this.#push(undefined, true);
    }
  }

  #joinable(sender: string): Burst | undefined {
    const burst = this.#growing;
    const isLast = burst !== undefined && this.#schedule.queue.last === burst;
    return isLast && burst.sender === sender && !isFull(burst) ? burst : undefined;
  }

  readonly #openFirst = (burst: number): void => {
    this.#reader.open(1, burst);
    this.#reader.wake();
  };

  /** Updates `#othersLeadMs` after this reader has run. It is clamped to one slice, so that only recent load counts. */
  readonly #charge = (tookMs: number): void => {
    const { usedMs } = this.#schedule.queue;
    const leadMs = Math.min(sliceMs, this.#othersLeadMs + usedMs - tookMs - this.#chargedAtMs);
    this.#othersLeadMs = Math.max(-sliceMs, leadMs - tookMs);
    this.#chargedAtMs = usedMs;
  };

  /**
   * Queues a burst. Without a sender it has no items, and only wakes the reader for items that are already readable.
   */
  #push(sender: string | undefined, isOpen: boolean): Burst {
    const burst: Burst = {
      number: this.#nextNumber++,
      sender,
      mayPass: sender === undefined,
      mayPassBacklog: sender !== undefined && this.#reader.mayPassBacklog === true,
      bytes: 0,
      hasMore: false,
      items: 0,
      itemBytes: 0,
      isOpen,
      run: () => this.#run(burst),
      settle: () => this.#settle(burst),
      charge: this.#charge,
    };
    if (isOpen) this.#openBursts++;
    else if (this.#closedBursts++ === 0) this.#begunBefore = this.#schedule.queue.begun;
    this.#schedule.queue.push(burst);
    return burst;
  }

  #run(burst: Burst): undefined {
    if (this.#growing === burst) this.#growing = undefined;
    this.#begunBefore = this.#schedule.queue.begun;
    if (!burst.isOpen) {
      burst.isOpen = true;
      this.#closedBursts--;
      this.#openBursts++;
      this.#reader.open(burst.items, burst.number);
    }
    this.#reader.wake();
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
