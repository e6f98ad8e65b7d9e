/**
 * Data in the kernel's send buffer cannot be overtaken. So broadcasts, repairs and map pages wait here until the uplink
 * window has capacity, while control frames, announcements and calls go ahead. The reliable lane paces itself.
 *
 * The receiver acknowledges each fragment. After enough unfragmented frames, an empty fragment requests an ack.
 */

import { Queue } from "../collections/queue.ts";
import type { Effects, LinkId } from "../effects.ts";
import type { Batch } from "../model/batch.ts";
import type { Copy, Entries, Message, Straight } from "../model/message.ts";
import { AckDelay, type AckTiming, stallResolutionMs } from "../timing/ack-delay.ts";
import { packetBytes } from "../timing/flow-start-limiter.ts";
import { longAgo } from "../timing/timers.ts";
import type { Flow, UplinkWindow } from "../timing/uplink-window.ts";
import type { Writable } from "../writable.ts";

/** Limit for unacknowledged bytes: enough for 1 Gbit/s at a round trip of 30 ms. */
const flowMaxBytes = 4_194_304;
/** The high-water mark. Above it, the queue is congested until it drains to a quarter, like a driver's write buffer. */
const congestedBytes = 1_048_576;
/** Above this size, the queue is flushed to the driver, which closes the connection if the receiver is not reading. */
const queueMaxBytes = 16 * congestedBytes;
/** The approximate size of a frame without its payload. */
const overheadBytes = 100;
/** Unfragmented frames count as delivered after this time, so that light traffic never adds up to an ack request. */
const trickleMs = 2_000;

/** How long a neighbor is assumed to need to forward a batch to other peers. */
const spreadMs = 3_000;

/**
 * What is queued: nothing (`none`), only frames that a new repair would overtake (`broadcasts`), or earlier repairs as
 * well (`repairs`).
 */
export type Backlog = "none" | "broadcasts" | "repairs";

interface Entry {
  readonly message: Message;
  /** Undefined for a frame that needs no channel. */
  readonly channel: number | undefined;
  /** The frame's batch, whose memory is kept alive by a reference count while the entry is queued. */
  readonly batch: Batch | undefined;
  readonly bytes: number;
  readonly queuedAt: number;
}

/**
 * Paces one connection's outgoing frames.
 *
 * Frames pass straight through until {@link pace} is called, and again after {@link flush} or {@link close}.
 *
 * Invariants:
 * - Only the first entry can be partly written, and it is neither dropped nor overtaken by another entry.
 * - A frame that refers to earlier batches, such as a probe, never overtakes them.
 *
 * Specification: docs/internals/protocol/connections.md#slow-links
 */
export class SendQueue {
  readonly isCongested: boolean = false;
  /** Whether the last ack was late because the receiver was busy, by its own report. */
  readonly isReceiverBusy: boolean = false;
  readonly #writable: Writable<SendQueue> = this;
  readonly #link: LinkId;
  readonly #effects: Pick<Effects<Message, never>, "send" | "fragments">;
  /** Undefined while all frames are written at once. */
  #flow: Flow | undefined;
  readonly #ackDelay = new AckDelay();
  readonly #waiting = new Queue<Entry>();
  #waitingBytes = 0;
  /**
   * The number of entries at the front that a repair must not overtake: earlier repairs, and a frame that has begun.
   */
  #urgentCount = 0;
  #pageCount = 0;
  /** How much of the first entry is written. */
  #offset = 0;
  readonly #unacked = new Queue<{ readonly bytes: number; readonly sentAt: number; readonly ends?: Entry }>();
  /** The entries of batches that are still queued, or whose last fragment is unacknowledged. */
  #pending: Map<Batch, Entry> | undefined;
  /** When each batch that had to queue was completely written. */
  #writtenAt: WeakMap<Batch, number> | undefined;
  /** The bytes of unfragmented frames written since the last ack request. */
  #untrackedBytes = 0;
  #untrackedSince = 0;
  /** The channel and the interest version that were last sent to the receiver. */
  #channel = 0;
  #version = 0;

  constructor(link: LinkId, effects: Pick<Effects<Message, never>, "send" | "fragments">) {
    this.#link = link;
    this.#effects = effects;
  }

  /** Starts pacing frames by the uplink window. Call it once the receiver is known to acknowledge fragments. */
  pace(uplink: UplinkWindow): void {
    if (this.#effects.fragments !== undefined) this.#flow = uplink.open(flowMaxBytes);
  }

  send(now: number, message: Message, channel?: number): void {
    const flow = this.#flow;
    const { type } = message;
    const batch = type === "straight" || type === "gossip" || type === "repair" ? message.batch : undefined;
    const isEmpty = this.#waiting.size === 0;
    const bytes = (isPage(message) ? pageBytes(message) : (batch?.payloadBytes ?? 0)) + overheadBytes;
    // A small map update may overtake batches, but not other map pages, because the last page completes a full sync.
    const mayPass = isPage(message)
      ? bytes <= packetBytes && this.#pageCount === 0
      : batch === undefined && (isEmpty || !this.#followsBatches(message));
    if (flow === undefined || mayPass) {
      this.#write(message, channel);
      return;
    }
    // This batch is already queued. The receiver requested it only because an announcement overtook it.
    if (type === "repair" && this.#pending?.has(message.batch)) return;
    if (isEmpty && flow.admitWhole(now, bytes)) {
      this.#write(message, channel);
      this.#count(now, flow, bytes);
      return;
    }
    const entry = { message, channel, batch, bytes, queuedAt: now };
    this.#pending ??= new Map();
    if (batch !== undefined) this.#pending.set(batch, entry);
    batch?.hold?.();
    // Repairs go first, because the receiver cannot deliver new batches until it has the older ones.
    if (type === "repair" && message.ageMs > 0) {
      const place = Math.max(this.#urgentCount, Math.sign(this.#offset));
      for (const one of this.#waiting.takeAll().toSpliced(place, 0, entry)) this.#waiting.push(one);
      this.#urgentCount = place + 1;
    } else this.#waiting.push(entry);
    this.#waitingBytes += bytes;
    if (isPage(message)) this.#pageCount++;
    this.#drain(now, flow, this.#waitingBytes - bytes > queueMaxBytes);
  }

  /**
   * The receiver has acknowledged the oldest fragment: see {@link AckDelay.measure}. @returns false if there is none
   */
  acked(now: number, timing: AckTiming | undefined, stalledMs: number): boolean {
    const [flow, fragment] = [this.#flow, this.#unacked.shift()];
    if (flow === undefined || fragment === undefined) return false;
    const { bytes, sentAt } = fragment;
    flow.measured(now, bytes, sentAt, this.#ackDelay.measure(now, sentAt, timing, stalledMs));
    this.#writable.isReceiverBusy = flow.isWaitingForProcess && (timing?.delayMs ?? 0) > stallResolutionMs;
    flow.release(bytes);
    if (fragment.ends !== undefined) this.#forget(fragment.ends);
    this.#drain(now, flow, false);
    return true;
  }

  /** Which kinds of frames are waiting for capacity in the uplink window. */
  get backlog(): Backlog {
    return this.#waiting.size === 0 ? "none" : this.#urgentCount > 0 ? "repairs" : "broadcasts";
  }

  /** See {@link Flow.isWaitingForProcess}. */
  get isWaitingForProcess(): boolean {
    return this.#flow?.isWaitingForProcess === true;
  }

  /** See {@link Flow.unstalledSince}. */
  get unstalledSince(): number {
    return this.#flow?.unstalledSince ?? longAgo;
  }

  /** See {@link Flow.isCompeting}. */
  isCompeting(now: number): boolean {
    return this.#flow?.isCompeting(now) === true;
  }

  /** Whether a batch had to wait in this queue, and the receiver may not have received or forwarded it yet. */
  isSpreading(now: number, batch: Batch): boolean {
    return (
      this.#pending?.has(batch) === true || now - (this.#writtenAt?.get(batch) ?? Number.NEGATIVE_INFINITY) < spreadMs
    );
  }

  /** Drops the frames of a closed channel, which the receiver would ignore. */
  dropChannel(channel: number): void {
    for (const entry of this.#pending?.values() ?? []) if (entry.channel === channel) this.#forget(entry);
    this.#drop((entry) => entry.channel === channel);
  }

  /**
   * Drops direct copies that the receiver no longer needs. The last one stays, because its ack covers the others. So do
   * the frames on the path of a zone relay, which later frames wait for.
   */
  dropCopies(isSpare: (frame: Straight) => boolean): void {
    const isCopy = (message: Message): message is Straight =>
      message.type === "straight" && message.after === undefined;
    const last = this.#waiting.toArray().findLast(({ message }) => isCopy(message));
    this.#drop((entry) => entry !== last && isCopy(entry.message) && isSpare(entry.message));
  }

  /** Drops the matching entries, except a partly written one, which must be completed. */
  #drop(matches: (entry: Entry) => boolean): void {
    const urgentCount = this.#urgentCount;
    for (const [index, entry] of this.#waiting.takeAll().entries()) {
      if (!matches(entry) || (index === 0 && this.#offset > 0)) this.#waiting.push(entry);
      else {
        this.#forget(entry);
        this.#release(entry);
        if (index < urgentCount) this.#urgentCount--;
      }
    }
  }

  /**
   * Writes all queued frames and stops pacing, because a departing peer will not read the acks that open the window.
   */
  flush(now: number): void {
    if (this.#flow !== undefined) this.#drain(now, this.#flow, true);
    this.close();
  }

  /** Drops the queued frames and frees their flow's window. Retransmission or repair recovers the data later. */
  close(): void {
    for (const entry of this.#waiting.takeAll()) this.#release(entry);
    this.#flow?.abandon();
    this.#flow = this.#pending = undefined;
  }

  /** Whether a frame must stay behind the queued batches, because it or its reply refers to them. */
  #followsBatches(message: Message): boolean {
    if (message.type === "straight-receipt") return message.wants === "receipt" || message.version !== this.#version;
    return message.type === "probe" || message.type === "dropped" || message.type === "spread";
  }

  #drain(now: number, flow: Flow, isForced: boolean): void {
    const fragments = this.#effects.fragments!;
    const isUnpaced = isForced || !fragments.canAwaitAcks(this.#link);
    for (let entry = this.#waiting.first; entry !== undefined; entry = this.#waiting.first) {
      const { message, channel, batch, bytes } = entry;
      const isBulk = batch !== undefined || isPage(message);
      if (this.#offset === 0 && (isUnpaced || !isBulk || flow.admitWhole(now, bytes))) {
        this.#write(message, channel);
        this.#count(now, flow, bytes);
        this.#forget(entry);
      } else {
        const start = this.#offset;
        const end = isUnpaced ? bytes : Math.min(bytes, start + flow.nextSliceBytes(now));
        if (end === start) break;
        this.#use(channel);
        fragments.send(this.#link, message, start / bytes, end / bytes);
        flow.take(end - start);
        this.#unacked.push({ bytes: end - start, sentAt: now, ...(end === bytes && { ends: entry }) });
        this.#offset = end % bytes;
        if (end < bytes) continue;
      }
      fragments.waited?.(now - entry.queuedAt);
      this.#writtenAt ??= new WeakMap();
      if (batch !== undefined) this.#writtenAt.set(batch, now);
      this.#release(this.#waiting.shift()!);
      if (this.#urgentCount > 0) this.#urgentCount--;
    }
    this.#writable.isCongested = this.#waitingBytes - this.#offset > congestedBytes / (this.isCongested ? 4 : 1);
  }

  /** Counts an unfragmented frame, and requests an ack once enough of them were written. */
  #count(now: number, flow: Flow, bytes: number): void {
    if (now - this.#untrackedSince > trickleMs) this.#untrackedBytes = 0;
    if (this.#untrackedBytes === 0) this.#untrackedSince = now;
    this.#untrackedBytes += bytes;
    if (!flow.needsAck(now, this.#untrackedBytes)) return;
    const fragments = this.#effects.fragments!;
    if (fragments.canAwaitAcks(this.#link)) {
      fragments.requestAck(this.#link);
      flow.take(this.#untrackedBytes);
      this.#unacked.push({ bytes: this.#untrackedBytes, sentAt: now });
    }
    this.#untrackedBytes = 0;
  }

  #release({ message, batch, bytes }: Entry): void {
    if (isPage(message)) this.#pageCount--;
    this.#waitingBytes -= bytes;
    batch?.release?.();
  }

  #forget(entry: Entry): void {
    if (entry.batch !== undefined && this.#pending?.get(entry.batch) === entry) this.#pending.delete(entry.batch);
  }

  #write(message: Message, channel: number | undefined): void {
    if (message.type === "straight-receipt") this.#version = message.version;
    this.#use(channel);
    this.#effects.send(this.#link, message);
  }

  #use(channel: number | undefined): void {
    if (channel === undefined || channel === this.#channel) return;
    this.#channel = channel;
    this.#effects.send(this.#link, { type: "channel", action: "use", number: channel });
  }
}

function isPage(message: Message): message is Entries | Copy {
  return message.type === "entries" || message.type === "copy";
}

function pageBytes({ entries }: Entries | Copy): number {
  return entries.reduce(
    (sum, { map, key, value }) => sum + overheadBytes + map.length + key.length + (value?.length ?? 0),
    0,
  );
}
