import type { OutboundBatch } from "../session/broadcast-sender.ts";
import type { LocalLoad } from "../timing/local-load.ts";
import type { Writable } from "../writable.ts";

/** The uplink counts as full if an ack takes this long while this many bytes are queued. */
const lateAckMs = 500;
const lateAckMinBytes = 524_288;
/** Throughput below this points to a full uplink. Above it, the bottleneck is probably CPU, and trees need more CPU. */
const lowBytesPerMs = 2_500;
/** A publisher that was blocked reads all its acks at once, so throughput is measured over at least this long. */
const measureMs = 250;
/** Longer than most round trips, so an unacknowledged batch of this age must have waited in a queue. */
const standingQueueMs = 250;
/** How long the fallback to trees lasts. It is extended while the load exceeds the bandwidth, up to the maximum. */
const fallbackMs = 10_000;
const fallbackMaxMs = 300_000;

/** With more unacknowledged bytes than this, batches use a tree, unless acks have shown that the uplink is faster. */
const trustedMinBytes = 4_194_304;
/** A prompt ack raises the limit on unacknowledged bytes to this multiple of the bytes that were in flight. */
const trustFactor = 4;

/**
 * Written data cannot be taken back if the uplink turns out to be slow, so the publisher uses slow start. It waits
 * while this many bytes are unacknowledged, or twice the most that were ever acknowledged promptly.
 */
const windowMinBytes = 1_048_576;
/** The longest slow-start wait. Even a slow uplink produces acks by then, so silence means that the readers stalled. */
const windowWaitMs = 2 * lateAckMs;

/** A batch whose copies are queued or in flight. */
export type Upload = Pick<
  OutboundBatch,
  "bytes" | "readers" | "isAwaited" | "publishedAt" | "sentOffset" | "inFlightBytes"
>;

/** A period in which no batch uses direct fan-out. */
interface TreeFallback {
  readonly since: number;
  /** The measured speed of the uplink. */
  readonly bytesPerMs: number;
  until: number;
  /**
   * The uplink capacity that would be left in this period if all batches were sent directly. A load that exceeds it
   * extends the period.
   */
  spareBytes: number;
  /**
   * Whether the uplink is too slow even for a tree's copies. `promptBytes` counts the bytes that were acknowledged
   * promptly in this period.
   */
  readonly isLowBandwidth: boolean;
  promptBytes: number;
}

/**
 * Estimates from ack delays whether the publisher's uplink can carry a copy of each batch to every peer.
 *
 * States:
 * - Direct: batches use direct fan-out, limited by slow start.
 * - Tree fallback: acks were late while a queue had built up.
 * - Low bandwidth: a fallback with such low throughput that each batch is uploaded only once.
 *
 * A fallback always expires, after which direct fan-out is tried again.
 *
 * Specification: docs/internals/protocol/broadcast.md#low-bandwidth-publishers
 */
export class BandwidthEstimator {
  readonly #writable: Writable<BandwidthEstimator> = this;
  /** The most copies that a publisher sends on a tree. */
  readonly neighborsMax: number;
  readonly #load: LocalLoad;
  readonly #remotePeers: () => number;
  /** The current measurement: when acks became late, and the bytes of all copies acknowledged since. */
  #lateAcks: { readonly since: number; bytes: number } | undefined;
  #fallback: TreeFallback | undefined;
  /** The bytes sent since an immediate ack was last requested. */
  #untimedBytes = 0;
  /** Running totals over all copies of retained batches: sent, and acknowledged. */
  readonly sentBytes: number = 0;
  readonly ackedBytes: number = 0;
  #sentAt = Number.NEGATIVE_INFINITY;
  /** The largest number of bytes in flight that was still acknowledged promptly. */
  #provenBytes = 0;
  /** When the window filled up, or the last ack arrived. */
  #progressAt = Number.NEGATIVE_INFINITY;

  /** @param remotePeers - counts the peers on other machines, whose copies need the uplink */
  constructor(neighborsMax: number, load: LocalLoad, remotePeers: () => number) {
    this.#remotePeers = remotePeers;
    this.neighborsMax = neighborsMax;
    this.#load = load;
  }

  /** Whether more bytes are unacknowledged than the uplink has proved to carry promptly. */
  isOverdrawn(now: number): boolean {
    // Dead readers never acknowledge, so after a long pause nothing counts as in flight.
    if (now - this.#sentAt > fallbackMs) this.#writable.ackedBytes = this.sentBytes;
    return this.sentBytes - this.ackedBytes > Math.max(trustedMinBytes, trustFactor * this.#provenBytes);
  }

  /**
   * Whether a batch of this size may be sent directly to all readers. During a fallback, this also records the load.
   */
  admits(now: number, payloadBytes: number, readers: number): boolean {
    const bytes = payloadBytes * readers;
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

  /** Until when slow start holds back the next batch. In the past if it may be sent now. */
  get fullUntil(): number {
    return this.#fallback === undefined && this.#isFull ? this.#progressAt + windowWaitMs : Number.NEGATIVE_INFINITY;
  }

  get #isFull(): boolean {
    return this.sentBytes - this.ackedBytes > Math.max(windowMinBytes, 2 * this.#provenBytes);
  }

  /** Whether batches avoid direct fan-out, because late acks have pointed to a full uplink. */
  isFallingBack(now: number): boolean {
    return this.#fallback !== undefined && now < this.#fallback.until;
  }

  /** Whether to upload each batch to only one neighbor, which then spreads it. */
  isLowBandwidth(now: number): boolean {
    return this.#fallback?.isLowBandwidth === true && now < this.#fallback.until;
  }

  /**
   * Counts outgoing bytes. They must include the overhead, as in {@link onSent}, or small batches would fill the
   * slow-start window before any ack was requested.
   *
   * @returns whether to request an immediate ack, since a delayed one measures nothing
   */
  needsPromptAck(bytes: number): boolean {
    this.#untimedBytes += bytes;
    if (this.#untimedBytes <= lateAckMinBytes) return false;
    this.#untimedBytes = 0;
    return true;
  }

  /** A retained batch of this size is being sent to each of its readers. */
  onSent(now: number, bytes: number, readers: number): void {
    // With one or two readers a tree would save no copies, so slow start does not apply.
    if (!this.#isFull) this.#progressAt = readers > 2 ? now : Number.NEGATIVE_INFINITY;
    this.#sentAt = now;
    this.#writable.sentBytes += bytes * readers;
  }

  /**
   * A batch has its first ack, from a reader for which `queuedBytes` are still queued.
   *
   * @param isBusy - whether a busy process explains the delay, which is then no evidence of a full uplink
   */
  onAcked(now: number, upload: Upload, queuedBytes: number, isBusy = false): void {
    const { bytes, readers, isAwaited, publishedAt, sentOffset, inFlightBytes } = upload;
    // A loaded publisher writes and reads late, and waits longer before it asks more readers. Trees would add to the
    // load of its machine and end backpressure, so that delay does not count.
    const isPrompt = isBusy || now <= this.#load.deadline(publishedAt, lateAckMs);
    if (this.#fallback?.isLowBandwidth && isPrompt) this.#recheckLowBandwidth(now, this.#fallback, bytes * readers);
    this.#writable.ackedBytes = Math.max(this.ackedBytes, sentOffset);
    if (readers > 2) this.#progressAt = now;
    if (isPrompt) this.#provenBytes = Math.max(this.#provenBytes, inFlightBytes);
    if (this.#lateAcks !== undefined) this.#lateAcks.bytes += bytes * readers;
    if (!isAwaited) return;
    if (isPrompt || (queuedBytes + bytes) * readers <= lateAckMinBytes || readers <= 2) {
      this.#lateAcks = undefined;
      return;
    }
    // A busy process also causes late acks, but it then acknowledges everything at once. So throughput is measured only
    // with a standing queue: this batch was already old when an earlier ack arrived without covering it.
    if (this.#lateAcks === undefined || publishedAt > this.#lateAcks.since - standingQueueMs)
      this.#lateAcks = { since: now, bytes: 0 };
    const forMs = now - this.#lateAcks.since;
    const isLowBandwidth = forMs >= measureMs && this.#lateAcks.bytes < forMs * lowBytesPerMs;
    // Readers on this machine stall together when it is busy. A tree would add to its load, and save no uplink
    // bandwidth.
    if (!isLowBandwidth && Math.min(readers, this.#remotePeers()) <= 2 * this.neighborsMax) return;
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

  /**
   * Stalled readers can be mistaken for a slow uplink. Prompt acks at twice the measured throughput end the fallback.
   */
  #recheckLowBandwidth(now: number, fallback: TreeFallback, bytes: number): void {
    fallback.promptBytes += bytes;
    if (fallback.promptBytes >= 2 * fallback.bytesPerMs * (now - fallback.since + lateAckMs))
      this.#fallback = undefined;
  }
}
