/** Tells from the delay of receipts how many copies of a batch the publisher's uplink carries. */
import type { OutboundBatch } from "../session/broadcast-sender.js";

/** The uplink is full if a receipt takes this long while this many bytes wait. */
const lateAckMs = 500;
const lateAckMinBytes = 524_288;
/** With few readers and more speed than this, the processors are more likely the limit, and trees would cost more. */
const lowBytesPerMs = 2_500;
/** The speed is measured over this time. A publisher that was blocked finds all its receipts at once. */
const measureMs = 250;
/** More than most round trips, so that a batch of this age has waited in a queue. */
const standingQueueMs = 250;
/** Trees then carry all for this long. A narrow uplink is spared while the load lasts, up to a limit. */
const fallbackMs = 10_000;
const fallbackMaxMs = 300_000;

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
const windowWaitMs = 2 * lateAckMs;

/** A batch whose copies have left, or wait to. */
export type Upload = Pick<
  OutboundBatch,
  "bytes" | "readers" | "isAwaited" | "publishedAt" | "sentOffset" | "inFlightBytes"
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
  readonly isLowBandwidth: boolean;
  promptBytes: number;
}

/** The uplink of one publisher. */
export class BandwidthEstimator {
  /** The most copies that a publisher sends on a tree. */
  readonly neighborsMax: number;
  /** Since when receipts are tardy, and the bytes of all copies that they have confirmed. */
  #lateAcks: { readonly since: number; bytes: number } | undefined;
  #fallback: TreeFallback | undefined;
  /** The bytes of all copies since the last prompt receipt was asked for. */
  #untimedBytes = 0;
  /** The bytes of all retained copies so far, and up to the last one with a receipt. */
  #sentBytes = 0;
  #ackedBytes = 0;
  #sentAt = Number.NEGATIVE_INFINITY;
  /** The most bytes under way that have got a prompt receipt. */
  #provenBytes = 0;
  /** When the window filled, or a receipt last came. */
  #progressAt = Number.NEGATIVE_INFINITY;

  constructor(neighborsMax: number) {
    this.neighborsMax = neighborsMax;
  }

  /** Whether a copy of this size may go out to each reader. */
  admits(now: number, payloadBytes: number, readers: number): boolean {
    const bytes = payloadBytes * readers;
    // Receipts never come from readers that have died.
    if (now - this.#sentAt > fallbackMs) this.#ackedBytes = this.#sentBytes;
    const trustedBytes = Math.max(trustedMinBytes, trustFactor * this.#provenBytes);
    if (readers > this.neighborsMax && this.#sentBytes - this.#ackedBytes > trustedBytes) return false;
    const fallback = this.#fallback;
    if (fallback === undefined) return true;
    if (now >= Math.min(fallback.until, fallback.since + fallbackMaxMs)) {
      this.#fallback = undefined;
      return true;
    }
    fallback.spareBytes -= bytes;
    if (fallback.spareBytes < 0) {
      fallback.until = now + fallbackMs;
      fallback.spareBytes = fallback.bytesPerMs * fallbackMs;
    }
    return false;
  }

  /** Until when the next batch should wait for a receipt. In the past if it may go. */
  get fullUntil(): number {
    return this.#fallback === undefined && this.#isFull ? this.#progressAt + windowWaitMs : Number.NEGATIVE_INFINITY;
  }

  get #isFull(): boolean {
    return this.#sentBytes - this.#ackedBytes > Math.max(windowMinBytes, 2 * this.#provenBytes);
  }

  /** Whether a batch should leave only once, for a neighbor to spread it. */
  isLowBandwidth(now: number): boolean {
    return this.#fallback?.isLowBandwidth === true && now < this.#fallback.until;
  }

  /** Copies of this size go out. @returns whether they need a prompt receipt, as a lazy one tells nothing */
  needsPromptAck(bytes: number): boolean {
    this.#untimedBytes += bytes;
    if (this.#untimedBytes <= lateAckMinBytes) return false;
    this.#untimedBytes = 0;
    return true;
  }

  sent(now: number, outbound: OutboundBatch): void {
    // With one or two readers, no other way needs fewer copies.
    if (!this.#isFull) this.#progressAt = outbound.readers > 2 ? now : Number.NEGATIVE_INFINITY;
    this.#sentAt = now;
    this.#sentBytes += outbound.bytes * outbound.readers;
    outbound.sentOffset = this.#sentBytes;
    outbound.inFlightBytes = this.#sentBytes - this.#ackedBytes;
  }

  /**
   * A batch has its first receipt, from a reader with `queuedBytes` behind it.
   *
   * @param isBusy - whether a busy process holds that reader's acks up. Its receipt then can't show a full uplink
   */
  onAcked(now: number, upload: Upload, queuedBytes: number, isBusy = false): void {
    const { bytes, readers, isAwaited, publishedAt, sentOffset, inFlightBytes } = upload;
    const isPrompt = isBusy || now - publishedAt <= lateAckMs;
    if (this.#fallback?.isLowBandwidth && isPrompt) this.#recheckLowBandwidth(now, this.#fallback, bytes * readers);
    this.#ackedBytes = Math.max(this.#ackedBytes, sentOffset);
    if (readers > 2) this.#progressAt = now;
    if (isPrompt) this.#provenBytes = Math.max(this.#provenBytes, inFlightBytes);
    if (this.#lateAcks !== undefined) this.#lateAcks.bytes += bytes * readers;
    if (!isAwaited) return;
    if (isPrompt || (queuedBytes + bytes) * readers <= lateAckMinBytes || readers <= 2) {
      this.#lateAcks = undefined;
      return;
    }
    // Only a standing queue shows the speed: this batch was long under way when an earlier receipt came without it.
    // A busy process, at either end, handles all that has arrived whenever it gets a turn.
    if (this.#lateAcks === undefined || publishedAt > this.#lateAcks.since - standingQueueMs)
      this.#lateAcks = { since: now, bytes: 0 };
    const forMs = now - this.#lateAcks.since;
    const isLowBandwidth = forMs >= measureMs && this.#lateAcks.bytes < forMs * lowBytesPerMs;
    if (!isLowBandwidth && readers <= 2 * this.neighborsMax) return;
    const bytesPerMs = isLowBandwidth
      ? this.#lateAcks.bytes / forMs
      : (this.#fallback?.bytesPerMs ?? Number.POSITIVE_INFINITY);
    this.#fallback = {
      since: now,
      bytesPerMs,
      until: now + fallbackMs,
      spareBytes: bytesPerMs * fallbackMs,
      isLowBandwidth,
      promptBytes: 0,
    };
  }

  /** A stall of the readers looks like a narrow uplink. Prompt receipts at twice the measured speed show the mistake. */
  #recheckLowBandwidth(now: number, fallback: TreeFallback, bytes: number): void {
    fallback.promptBytes += bytes;
    if (fallback.promptBytes >= 2 * fallback.bytesPerMs * (now - fallback.since + lateAckMs))
      this.#fallback = undefined;
  }
}
