/** Tells from the delay of receipts whether a copy for each reader is more than the publisher's uplink carries. */
import type { Parcel } from "./send-queue.js";

/** The uplink is full if a receipt takes this long while this many bytes wait. */
const tardyMs = 500;
const tardyMinBytes = 524_288;
/** With few readers and more speed than this, the processors are more likely the limit, and trees would cost more. */
const narrowBytesPerMs = 2_500;
/** The speed is measured over this time. A publisher that was blocked finds all its receipts at once. */
const measureMs = 250;
/** Trees then carry all for this long. A narrow uplink is spared while the load lasts, up to a limit. */
const reliefMs = 10_000;
const reliefMaxMs = 300_000;

/** Until receipts have shown a quicker uplink, a burst takes a tree beyond this many bytes of unconfirmed copies. */
const trustedMinBytes = 4_194_304;
/** After a prompt receipt, the uplink is trusted with this many times the bytes that were under way. */
const trustFactor = 4;

/** The uplink of one publisher. */
export class Uplink {
  readonly #neighborsMax: number;
  /** Since when receipts are tardy, and the bytes of all copies that they have confirmed. */
  #tardy: { readonly since: number; bytes: number } | undefined;
  /** `spareBytes`: what the uplink could still carry until the end of the relief, if all went straight. */
  #relief: { readonly since: number; readonly bytesPerMs: number; until: number; spareBytes: number } | undefined;
  /** The bytes of all copies since the last prompt receipt was asked for. */
  #untimedBytes = 0;
  /** The bytes of all retained copies so far, and up to the last one with a receipt. */
  #sentBytes = 0;
  #carriedBytes = 0;
  #sentAt = Number.NEGATIVE_INFINITY;
  #trustedBytes = trustedMinBytes;

  constructor(neighborsMax: number) {
    this.#neighborsMax = neighborsMax;
  }

  /** Whether a copy of this size may go out to each reader. */
  takes(now: number, payloadBytes: number, readers: number): boolean {
    const bytes = payloadBytes * readers;
    // Receipts never come from readers that have died.
    if (now - this.#sentAt > reliefMs) this.#carriedBytes = this.#sentBytes;
    if (readers > this.#neighborsMax && this.#sentBytes - this.#carriedBytes > this.#trustedBytes) return false;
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

  /** Copies of this size go out. @returns whether they need a prompt receipt, as a lazy one tells nothing */
  needsReceipt(bytes: number): boolean {
    this.#untimedBytes += bytes;
    if (this.#untimedBytes <= tardyMinBytes) return false;
    this.#untimedBytes = 0;
    return true;
  }

  sent(now: number, parcel: Parcel): void {
    this.#sentAt = now;
    this.#sentBytes += parcel.bytes * parcel.readers;
    parcel.uplinkPlace = this.#sentBytes;
    parcel.underWayBytes = this.#sentBytes - this.#carriedBytes;
  }

  /** A parcel has its first receipt, from a reader with `queuedBytes` behind it. */
  carried(now: number, parcel: Parcel, queuedBytes: number): void {
    const { bytes, readers, isAwaited, publishedAt, uplinkPlace, underWayBytes } = parcel;
    this.#carriedBytes = Math.max(this.#carriedBytes, uplinkPlace);
    if (now - publishedAt <= tardyMs) this.#trustedBytes = Math.max(this.#trustedBytes, trustFactor * underWayBytes);
    if (this.#tardy !== undefined) this.#tardy.bytes += bytes * readers;
    if (!isAwaited) return;
    if (now - publishedAt <= tardyMs || (queuedBytes + bytes) * readers <= tardyMinBytes || readers <= 2) {
      this.#tardy = undefined;
      return;
    }
    // A pause between two bursts says nothing about the speed.
    if (this.#tardy === undefined || publishedAt > this.#tardy.since) this.#tardy = { since: now, bytes: 0 };
    const forMs = now - this.#tardy.since;
    const isNarrow = forMs >= measureMs && this.#tardy.bytes < forMs * narrowBytesPerMs;
    if (!isNarrow && readers <= 2 * this.#neighborsMax) return;
    const bytesPerMs = isNarrow ? this.#tardy.bytes / forMs : (this.#relief?.bytesPerMs ?? Number.POSITIVE_INFINITY);
    this.#relief = { since: now, bytesPerMs, until: now + reliefMs, spareBytes: bytesPerMs * reliefMs };
  }
}
