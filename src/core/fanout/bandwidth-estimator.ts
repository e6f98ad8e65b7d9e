/** Tells from the delay of receipts how many copies of a batch the publisher's uplink carries. */
import type { OutboundBatch } from "../session/broadcast-sender.js";

/** The uplink is full if a receipt takes this long while this many bytes wait. */
const tardyMs = 500;
const tardyMinBytes = 524_288;
/** With few readers and more speed than this, the processors are more likely the limit, and trees would cost more. */
const narrowBytesPerMs = 2_500;
/** The speed is measured over this time. A publisher that was blocked finds all its receipts at once. */
const measureMs = 250;
/** More than most round trips, so that a batch of this age has waited in a queue. */
const standingMs = 250;
/** Trees then carry all for this long. A narrow uplink is spared while the load lasts, up to a limit. */
const reliefMs = 10_000;
const reliefMaxMs = 300_000;

/** Until receipts have shown a quicker uplink, a burst takes a tree beyond this many bytes of unconfirmed copies. */
const trustedMinBytes = 4_194_304;
/** After a prompt receipt, the uplink is trusted with this many times the bytes that were under way. */
const trustFactor = 4;

/**
 * Slow start: the publisher waits while this many bytes of copies have no receipt, or twice as many as ever got a prompt
 * one. What it has written can't be taken back if the uplink turns out to be narrow.
 */
const windowMinBytes = 1_048_576;
/** By then receipts have shown that. If none has come, the readers are the cause. */
const windowWaitMs = 2 * tardyMs;

/** A batch whose copies have left, or wait to. */
export type Upload = Pick<
  OutboundBatch,
  "bytes" | "readers" | "isAwaited" | "publishedAt" | "uplinkPlace" | "underWayBytes"
>;

/** A time in which no batch goes straight. */
interface TreeFallback {
  readonly since: number;
  /** The measured speed of the uplink. */
  readonly bytesPerMs: number;
  until: number;
  /** What the uplink could still carry until the end of the relief, if all went straight. */
  spareBytes: number;
  /** Whether even the copies of a tree are too many, and the bytes that prompt receipts have confirmed since. */
  readonly isNarrow: boolean;
  promptBytes: number;
}

/** The uplink of one publisher. */
export class BandwidthEstimator {
  /** The most copies that a publisher sends on a tree. */
  readonly neighborsMax: number;
  /** Since when receipts are tardy, and the bytes of all copies that they have confirmed. */
  #tardy: { readonly since: number; bytes: number } | undefined;
  #relief: TreeFallback | undefined;
  /** The bytes of all copies since the last prompt receipt was asked for. */
  #untimedBytes = 0;
  /** The bytes of all retained copies so far, and up to the last one with a receipt. */
  #sentBytes = 0;
  #carriedBytes = 0;
  #sentAt = Number.NEGATIVE_INFINITY;
  /** The most bytes under way that have got a prompt receipt. */
  #provenBytes = 0;
  /** When the window filled, or a receipt last came. */
  #movedAt = Number.NEGATIVE_INFINITY;

  constructor(neighborsMax: number) {
    this.neighborsMax = neighborsMax;
  }

  /** Whether a copy of this size may go out to each reader. */
  takes(now: number, payloadBytes: number, readers: number): boolean {
    const bytes = payloadBytes * readers;
    // Receipts never come from readers that have died.
    if (now - this.#sentAt > reliefMs) this.#carriedBytes = this.#sentBytes;
    const trustedBytes = Math.max(trustedMinBytes, trustFactor * this.#provenBytes);
    if (readers > this.neighborsMax && this.#sentBytes - this.#carriedBytes > trustedBytes) return false;
    const relief = this.#relief;
    if (relief === undefined) return true;
    if (now >= Math.min(relief.until, relief.since + reliefMaxMs)) {
      this.#relief = undefined;
      return true;
    }
    relief.spareBytes -= bytes;
    if (relief.spareBytes < 0) {
      relief.until = now + reliefMs;
      relief.spareBytes = relief.bytesPerMs * reliefMs;
    }
    return false;
  }

  /** Until when the next batch should wait for a receipt. In the past if it may go. */
  get fullUntil(): number {
    return this.#relief === undefined && this.#isFull ? this.#movedAt + windowWaitMs : Number.NEGATIVE_INFINITY;
  }

  get #isFull(): boolean {
    return this.#sentBytes - this.#carriedBytes > Math.max(windowMinBytes, 2 * this.#provenBytes);
  }

  /** Whether a batch should leave only once, for a neighbor to spread it. */
  isNarrow(now: number): boolean {
    return this.#relief?.isNarrow === true && now < this.#relief.until;
  }

  /** Copies of this size go out. @returns whether they need a prompt receipt, as a lazy one tells nothing */
  needsReceipt(bytes: number): boolean {
    this.#untimedBytes += bytes;
    if (this.#untimedBytes <= tardyMinBytes) return false;
    this.#untimedBytes = 0;
    return true;
  }

  sent(now: number, outbound: OutboundBatch): void {
    // With one or two readers, no other way needs fewer copies.
    if (!this.#isFull) this.#movedAt = outbound.readers > 2 ? now : Number.NEGATIVE_INFINITY;
    this.#sentAt = now;
    this.#sentBytes += outbound.bytes * outbound.readers;
    outbound.uplinkPlace = this.#sentBytes;
    outbound.underWayBytes = this.#sentBytes - this.#carriedBytes;
  }

  /**
   * A batch has its first receipt, from a reader with `queuedBytes` behind it.
   *
   * @param isBusy - whether a busy process holds that reader's acks up. Its receipt then can't show a full uplink
   */
  carried(now: number, upload: Upload, queuedBytes: number, isBusy = false): void {
    const { bytes, readers, isAwaited, publishedAt, uplinkPlace, underWayBytes } = upload;
    const isPrompt = isBusy || now - publishedAt <= tardyMs;
    if (this.#relief?.isNarrow && isPrompt) this.#checkNarrow(now, this.#relief, bytes * readers);
    this.#carriedBytes = Math.max(this.#carriedBytes, uplinkPlace);
    if (readers > 2) this.#movedAt = now;
    if (isPrompt) this.#provenBytes = Math.max(this.#provenBytes, underWayBytes);
    if (this.#tardy !== undefined) this.#tardy.bytes += bytes * readers;
    if (!isAwaited) return;
    if (isPrompt || (queuedBytes + bytes) * readers <= tardyMinBytes || readers <= 2) {
      this.#tardy = undefined;
      return;
    }
    // Only a standing queue shows the speed: this batch was long under way when an earlier receipt came without it.
    // A busy process, at either end, handles all that has arrived whenever it gets a turn.
    if (this.#tardy === undefined || publishedAt > this.#tardy.since - standingMs)
      this.#tardy = { since: now, bytes: 0 };
    const forMs = now - this.#tardy.since;
    const isNarrow = forMs >= measureMs && this.#tardy.bytes < forMs * narrowBytesPerMs;
    if (!isNarrow && readers <= 2 * this.neighborsMax) return;
    const bytesPerMs = isNarrow ? this.#tardy.bytes / forMs : (this.#relief?.bytesPerMs ?? Number.POSITIVE_INFINITY);
    this.#relief = {
      since: now,
      bytesPerMs,
      until: now + reliefMs,
      spareBytes: bytesPerMs * reliefMs,
      isNarrow,
      promptBytes: 0,
    };
  }

  /** A stall of the readers looks like a narrow uplink. Prompt receipts at twice the measured speed show the mistake. */
  #checkNarrow(now: number, relief: TreeFallback, bytes: number): void {
    relief.promptBytes += bytes;
    if (relief.promptBytes >= 2 * relief.bytesPerMs * (now - relief.since + tardyMs)) this.#relief = undefined;
  }
}
