/**
 * Sends entries to one neighbor, in pages, as fast as the neighbor reads them.
 *
 * A probe follows the pages. Links keep their order, so its ack confirms them, and opens the window for more.
 */

import { Queue } from "../collections/queue.ts";
import { streamNonceMin } from "../links/probe-nonces.ts";
import type { Neighbor } from "../model/identity.ts";
import type { Entry, Message } from "../model/message.ts";
import { longAgo } from "../timing/timers.ts";
import { costs, type Job, type WorkScheduler } from "../timing/work-scheduler.ts";
import type { Writable } from "../writable.ts";
import { bytesOf, pageMaxBytes, StoredEntry } from "./entry.ts";

/** Limit for unconfirmed bytes. It is far below the size at which a link counts as congested. */
const windowMaxBytes = 262_144;
/** Each entry counts as at least this size, because the receiver's work also depends on the number of entries. */
const entryMinBytes = 768;
/**
 * How long after an ack a neighbor still counts as reading. The time is longer during a full copy, because this peer
 * may be the neighbor's only source.
 */
const readingMs = 1_000;
const copyReadingMs = 5_000;

/** The entries of a copy. Yields undefined for a skipped entry, so that a long scan can still be time-sliced. */
export type CopySource = Iterator<StoredEntry | Entry | undefined, void, void>;

/** What a stream needs from the maps. */
export interface StreamSources {
  readonly scheduler: WorkScheduler;
  send(link: Neighbor["link"], message: Message): void;
  /** Signs an entry if it is unsigned. @returns the CPU cost, for the scheduler */
  sign(stored: StoredEntry): number;
  /** This peer's writes that no other peer has confirmed. */
  readonly unconfirmed: ReadonlySet<StoredEntry>;
}

/** What the ack of a probe confirms. */
interface Mark {
  readonly nonce: number;
  readonly position: number;
  readonly bytes: number;
  readonly writes: readonly (readonly [StoredEntry, Entry])[];
}

/**
 * The entries on their way to one neighbor: a queue of changes, and at most one copy.
 *
 * Positions count the changes that were ever queued, and the confirmed position never passes the sent one. The stream
 * is idle, sending, or blocked by its window, until {@link end} stops it for good.
 *
 * Specification: docs/internals/protocol/maps.md, "Flow control".
 */
export class ReplicationStream {
  readonly #writable: Writable<ReplicationStream> = this;
  readonly neighbor: Neighbor;
  /** The position after this peer's last write. */
  readonly writtenPosition: number = 0;
  readonly confirmedPosition: number = 0;
  /** When the neighbor last confirmed something. */
  readonly confirmedAt: number = longAgo;
  /** Number of entries so far in the copy that the neighbor sends. */
  #receivedCount = 0;
  /** Whether the neighbor has sent its own writes to a `latest` map since its last probe. */
  #hasWrites = false;
  /** The nonces of the neighbor's probes whose acks wait until its writes are stored. */
  readonly #delayedAcks: number[] = [];
  readonly #sources: StreamSources;
  readonly #slotBit: number;
  readonly #waiting = new Queue<StoredEntry>();
  #position = 0;
  /** The position after the writes that were already queued when the link came up. */
  readonly #backlogPosition: number;
  #copy: CopySource | undefined;
  #copyAt = longAgo;
  readonly #marks: Mark[] = [];
  #lastMark: Mark = { nonce: streamNonceMin, position: 0, bytes: 0, writes: [] };
  #writes: [StoredEntry, Entry][] = [];
  #sentBytes = 0;
  #confirmedBytes = 0;
  #windowBytes = windowMaxBytes;
  #job: Job | undefined;
  #isEnded = false;

  constructor(neighbor: Neighbor, sources: StreamSources) {
    this.neighbor = neighbor;
    this.#sources = sources;
    this.#slotBit = 1 << neighbor.slot;
    for (const stored of sources.unconfirmed) this.add(stored, true);
    this.#backlogPosition = this.writtenPosition;
  }

  /** Whether a copy is under way, or the backlog exceeds the window. */
  get isBusy(): boolean {
    return this.#copy !== undefined || this.#waiting.size * entryMinBytes > windowMaxBytes || !this.#hasCapacity;
  }

  /** Whether the neighbor is in the middle of reading many entries. */
  isRead(now: number): boolean {
    if (this.#copy === undefined) return this.isBusy && now - this.confirmedAt < readingMs;
    return now - Math.max(this.confirmedAt, this.#copyAt) < copyReadingMs;
  }

  /**
   * Whether a copy covers the initial backlog. Every copy includes this peer's own writes, so they need not be sent
   * twice.
   */
  get #copyTakesBacklog(): boolean {
    return this.#copy !== undefined && this.#position < this.#backlogPosition;
  }

  get #hasCapacity(): boolean {
    return !this.#isEnded && this.#sentBytes - this.#confirmedBytes < this.#windowBytes;
  }

  /**
   * Queues a change. A key that changes again while it is queued is sent only once. `isWrite` marks a write of this
   * peer, which the neighbor must confirm.
   */
  add(stored: StoredEntry, isWrite = false): void {
    if ((stored.queuedSlots & this.#slotBit) === 0) this.#waiting.push(stored);
    stored.queuedSlots |= this.#slotBit;
    if (isWrite) this.#writable.writtenPosition = this.#position + this.#waiting.size;
  }

  /** Skips a queued entry that the neighbor no longer needs. */
  skip(stored: StoredEntry): void {
    stored.queuedSlots &= ~this.#slotBit;
  }

  /** Sends these entries as a copy, in place of one that is under way. */
  copy(now: number, source: CopySource): void {
    this.#copy = source;
    this.#copyAt = now;
    this.send(now);
  }

  /** Starts sending the queued changes and any pending copy, unless that is already under way. */
  send(now: number): void {
    if (this.#job !== undefined || (this.#waiting.size === 0 && this.#copy === undefined)) return;
    const job = this.#sendAll();
    this.#job = job;
    this.#sources.scheduler.start(now, job, () => job);
  }

  /** Sends queued changes without flow control, because this peer leaves. `costMax` limits the CPU spent. */
  sendLast(costMax: number): void {
    this.#copy = undefined;
    this.#windowBytes = Number.POSITIVE_INFINITY;
    const job = this.#job ?? this.#sendAll();
    for (let spent = 0, step = job.next(); !step.done; step = job.next()) {
      spent += step.value;
      if (spent > costMax) this.#windowBytes = 0;
    }
  }

  /** The ack of a probe has come. @returns this peer's writes that it confirms, each with the entry that was sent */
  onAck(now: number, nonce: number): Mark["writes"] {
    if (this.#marks[0]?.nonce !== nonce) return [];
    const { position, bytes, writes } = this.#marks.shift()!;
    const wasFull = !this.#hasCapacity;
    this.#writable.confirmedPosition = position;
    this.#confirmedBytes = bytes;
    this.#writable.confirmedAt = now;
    if (wasFull) this.send(now);
    return writes;
  }

  /** The neighbor has sent one of its own writes to a `latest` map. */
  onWrite(): void {
    this.#hasWrites = true;
  }

  /**
   * A probe of the neighbor's stream has come. Acks keep their order, so one that is delayed holds up the later ones.
   *
   * @param delays - returns true if it calls `ack` in a later input
   * @returns whether the ack is delayed
   */
  delaysAck(nonce: number, delays: (ack: () => void) => boolean): boolean {
    const delayed = this.#delayedAcks;
    const ack = (): void => {
      for (const one of delayed.splice(0, delayed.indexOf(nonce) + 1)) this.#sendFrame({ type: "ack", nonce: one });
    };
    const isDelayed = (this.#hasWrites || delayed.length > 0) && delays(ack);
    this.#hasWrites = false;
    if (isDelayed) delayed.push(nonce);
    return isDelayed;
  }

  /** Counts the entries of a page of the neighbor's copy. */
  onCopyPage(count: number): void {
    this.#receivedCount += count;
  }

  /** Returns the size of the copy that the neighbor has completed, and starts counting the next. */
  takeReceivedCount(): number {
    const count = this.#receivedCount;
    this.#receivedCount = 0;
    return count;
  }

  /** Stops the stream when its link is gone. Clears its bit in all queued entries, as the next neighbor reuses it. */
  end(): void {
    this.#isEnded = true;
    for (const stored of this.#waiting.takeAll()) this.skip(stored);
  }

  /** Changes and the copy take turns, so that neither waits for all of the other. */
  *#sendAll(): Job {
    while (this.#hasCapacity && (this.#waiting.size > 0 || this.#copy !== undefined)) {
      const { entries } = yield* this.#page(this.#changes());
      if (entries.length > 0) this.#sendFrame({ type: "entries", isAll: false, entries });
      const copy = this.#copy;
      if (copy !== undefined) {
        const page = yield* this.#page(copy);
        const isAll = page.isLast && copy === this.#copy;
        if (isAll) this.#copy = undefined;
        this.#sendFrame({ type: "copy", isAll, entries: page.entries });
      }
      this.#probeIfDue();
    }
    this.#job = undefined;
  }

  *#changes(): CopySource {
    while (this.#waiting.size > 0 && !this.#copyTakesBacklog) {
      const stored = this.#waiting.shift()!;
      const isWanted = (stored.queuedSlots & this.#slotBit) !== 0;
      this.#position++;
      this.skip(stored);
      yield isWanted ? stored : undefined;
    }
  }

  *#page(source: CopySource): Generator<number, { entries: Entry[]; isLast: boolean }, void> {
    const entries: Entry[] = [];
    for (let bytes = 0; bytes < pageMaxBytes;) {
      const { done, value } = source.next();
      if (done) return { entries, isLast: true };
      const stored = value instanceof StoredEntry && !value.isRemoved ? value : undefined;
      const cost = stored === undefined ? 0 : this.#sources.sign(stored);
      const entry = value instanceof StoredEntry ? (value.isRemoved ? undefined : value.entry) : value;
      if (stored !== undefined && this.#sources.unconfirmed.has(stored)) this.#writes.push([stored, stored.entry]);
      if (stored !== undefined && this.#copyTakesBacklog) this.skip(stored);
      if (entry === undefined) {
        yield cost + costs.look;
        continue;
      }
      const itsBytes = bytesOf(entry);
      entries.push(entry);
      bytes += itsBytes;
      this.#sentBytes += Math.max(entryMinBytes, itsBytes);
      yield cost + costs.entry * Math.ceil(itsBytes / entryMinBytes);
    }
    return { entries, isLast: false };
  }

  /**
   * Requests an ack after this peer's own writes. Forwarded changes need no confirmation, so for them an ack is
   * requested only once they fill a quarter of the window.
   */
  #probeIfDue(): void {
    const { nonce, position, bytes } = this.#lastMark;
    if (position >= this.writtenPosition && this.#sentBytes - bytes < windowMaxBytes / 4) return;
    this.#lastMark = { nonce: nonce + 1, position: this.#position, bytes: this.#sentBytes, writes: [] };
    this.#marks.push({ ...this.#lastMark, writes: this.#writes });
    this.#writes = [];
    this.#sendFrame({ type: "probe", nonce: nonce + 1 });
  }

  #sendFrame(message: Message): void {
    if (!this.#isEnded) this.#sources.send(this.neighbor.link, message);
  }
}
