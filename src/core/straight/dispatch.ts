/**
 * Decides whether a batch goes straight, hands it to each reader's queue, and gets its first receipt.
 *
 * Interest says when a retained batch is written, never whether: a peer that does not read it gets it a moment later.
 * An unretained batch goes only to those that read it.
 */
import type { Batch } from "../batch.js";
import type { Forward } from "../message.js";
import type { Timer, Timers } from "../timers.js";
import type { Detours } from "./detours.js";
import type { Partner } from "./partner.js";
import type { Partners } from "./partners.js";
import { type Parcel, parcelBytesOf } from "./send-queue.js";
import type { Uplink } from "./uplink.js";

/** How long a batch is held for a peer that does not read it. */
export const holdMs = 250;
/** First one reader is asked for a receipt. After this time others are. */
const askAllAfterMs = 250;
/** The publisher waits for a reader with this much in its queue, while that reader confirms every so often. */
const backlogBytes = 8_388_608;
const readingMs = 500;
/**
 * Trees take over for a reader that never had a link after this many dials. Until then it fetches what the others
 * announce: it may only be too busy to accept, and trees would double the work of all peers.
 */
const firstDialsMax = 5;
/** A batch whose copies are larger than this takes a tree, on which the publisher sends fewer. */
const copiesMaxBytes = 4_194_304;

/** What the dispatch needs of the other parts. */
export interface DispatchSources {
  readonly timers: Timers;
  readonly detours: Detours;
  readonly uplink: Uplink;
  /** The most copies that a publisher sends on a tree. */
  readonly neighborsMax: number;
  isSuspect(partner: Partner): boolean;
  isObserver(partner: Partner): boolean;
}

/** The readers that get a batch straight, while a tree brings it to the others. */
export interface StraightPart {
  readonly readers: readonly Partner[];
  readonly forward: Forward;
}

/** The publishing side of the straight way. */
export class Dispatch {
  /** Parcels with their first receipt, or without any reader. The owner takes them out. */
  readonly confirmed: Parcel[] = [];
  readonly #partners: Partners;
  readonly #sources: DispatchSources;
  /** Parcels for which only one reader was asked, oldest first. */
  readonly #awaited = new Set<Parcel>();
  /** Readers that may be far behind, and since when. Before that, they were free to be lazy with receipts. */
  readonly #behind = new Map<Partner, number>();
  #lastNumber = 0;
  /** The reader that sent the last awaited receipt: it is alive and quick. */
  #quickest: Partner | undefined;
  readonly #uplink: Uplink;
  readonly #holdTimer: Timer;
  readonly #askTimer: Timer;
  readonly #checkTimer: Timer;

  constructor(partners: Partners, sources: DispatchSources) {
    this.#partners = partners;
    this.#sources = sources;
    this.#uplink = sources.uplink;
    this.#holdTimer = sources.timers.add("write-held", (now) => this.writeHeld(now));
    this.#askTimer = sources.timers.add("ask-all-readers", (now) => this.askAll(now));
    this.#checkTimer = sources.timers.get("check-partners");
  }

  /** Whether a batch may be held for a peer that does not read it. */
  get isHolding(): boolean {
    return this.#holdTimer.isOn;
  }

  get #askAllAfterMs(): number {
    return askAllAfterMs * this.#sources.timers.slowdown;
  }

  /** False while the uplink is full, or a healthy reader is far behind. One that stops reading is not waited for again. */
  hasRoom(now: number): boolean {
    const { fullUntil } = this.#uplink;
    if (now < fullUntil) {
      this.#checkTimer.setBy(fullUntil);
      return false;
    }
    if (this.#behind.size === 0) return true;
    for (const [partner, since] of this.#behind) {
      const deadline = Math.max(since, partner.waitingSince) + readingMs;
      const isBehind = partner.queue.bytes >= backlogBytes;
      if (isBehind && now >= deadline) partner.isLagging = true;
      if (!isBehind || partner.isLagging) this.#behind.delete(partner);
      else {
        this.#checkTimer.setBy(deadline);
        return false;
      }
    }
    return true;
  }

  /** Whether a retained batch of a small network should go straight. */
  suits(now: number, { payloadBytes }: Batch): boolean {
    const readers = this.#partners.present(now);
    if (readers.length === 0 || !this.#uplink.takes(now, payloadBytes, readers.length)) return false;
    if (readers.length > this.#sources.neighborsMax && payloadBytes * readers.length > copiesMaxBytes) return false;
    return !readers.some(this.needsTree);
  }

  /** Whether only a tree reaches a reader. For a suspect it does not: a frozen peer would delay those behind it. */
  readonly needsTree = (reader: Partner): boolean => {
    if (reader.reach !== "unreachable") return reader.reach === "legacy";
    return (reader.isCapable || reader.dials > firstDialsMax) && !this.#sources.isSuspect(reader);
  };

  /**
   * Sends a batch. `wantsReceipt`: one reader must confirm it at once.
   *
   * @param part - the readers that get a retained batch straight, and how they pass it on to the rest. Default: all
   * @returns the number of its readers
   */
  send(now: number, batch: Batch, isRetained: boolean, wantsReceipt: boolean, part?: StraightPart): number {
    const { topics } = batch;
    const present = this.#partners.present(now);
    const readers = part?.readers ?? (isRetained ? present : present.filter((one) => one.reads(topics)));
    let isSpread = false;
    let audience = this.#partners.ownMark;
    if (part !== undefined) for (const mark of part.forward.to) audience = (audience + mark) | 0;
    for (let i = 0; i < readers.length; i++) {
      const reader = readers[i]!;
      if (reader.link === undefined) this.#partners.connect(now, reader);
      if (reader.reach === "fine") audience = (audience + reader.mark) | 0;
      else isSpread = true;
    }
    const isAwaited = wantsReceipt || (isRetained && this.#uplink.needsReceipt(batch.payloadBytes * readers.length));
    const asked = isAwaited ? this.#whomToAsk(readers, batch, isRetained) : undefined;
    const parcel: Parcel = {
      number: ++this.#lastNumber,
      batch,
      isRetained,
      publishedAt: now,
      bytes: parcelBytesOf(batch),
      audience: audience >>> 0,
      forward: part?.forward,
      isAwaited,
      asked,
      readers: readers.length,
      isConfirmed: false,
      isSpread,
      uplinkPlace: 0,
      underWayBytes: 0,
    };
    if (isRetained) this.#uplink.sent(now, parcel);
    if (asked !== undefined) this.#give(now, asked, parcel);
    for (let i = 0; i < readers.length; i++) if (readers[i] !== asked) this.#give(now, readers[i]!, parcel);
    if (!isRetained) for (const absent of this.#partners.absent) if (absent.reads(topics, true)) absent.lose(parcel);
    if (parcel.isAwaited && readers.length > 0) {
      this.#awaited.add(parcel);
      this.#askTimer.setBy(now + this.#askAllAfterMs);
    }
    return readers.length;
  }

  #give(now: number, reader: Partner, parcel: Parcel): void {
    const { isRetained, asked, batch, forward } = parcel;
    if (reader.reach === "legacy" || reader.reach === "unreachable") {
      if (!isRetained) this.detour(now, reader, parcel);
      return;
    }
    const isDue = reader === asked || !isRetained || forward !== undefined || reader.reads(batch.topics, true);
    if (reader.add(now, parcel, isDue)) this.#holdTimer.setBy(now + holdMs);
    if (reader.queue.bytes >= backlogBytes && !this.#behind.has(reader)) this.#behind.set(reader, now);
    if (reader.link === undefined) this.#partners.connect(now, reader);
  }

  /** Sends an unretained parcel to a reader that can't get it straight. */
  detour(now: number, reader: Partner, parcel: Parcel): void {
    this.#sources.detours.send(now, reader, parcel, (hasArrived) => {
      if (hasArrived) this.#settle(parcel);
      else this.unwanted(parcel);
    });
  }

  /** The first receipt for a parcel has come. */
  received(now: number, parcel: Parcel, by: Partner): void {
    if (parcel.isAwaited && by !== this.#quickest && !this.#sources.isObserver(by)) this.#quickest = by;
    this.#uplink.carried(now, parcel, by.queue.bytes);
    this.#settle(parcel);
  }

  /** One of its possible readers does not subscribe to a parcel, or is gone. */
  unwanted(parcel: Parcel): void {
    if (--parcel.readers === 0) this.#settle(parcel);
  }

  writeHeld(now: number): void {
    this.#holdTimer.clear();
    for (const partner of this.#partners.known()) {
      partner.release(now);
      if (partner.link === undefined) this.#partners.connect(now, partner);
    }
  }

  /**
   * Asks all readers for a receipt if `isUrgent`, or some if the chosen one has taken too long. Under overload every
   * receipt is late, and a question to each reader would triple the frames.
   */
  askAll(now: number, isUrgent = false): void {
    const [oldest] = this.#awaited;
    const dueAt = (oldest?.publishedAt ?? Number.POSITIVE_INFINITY) + this.#askAllAfterMs;
    this.#askTimer.set(dueAt > now ? dueAt : Number.POSITIVE_INFINITY);
    if (dueAt > now && !isUrgent) return;
    const isLeftOut = (partner: Partner): boolean =>
      partner.queue.all().some(({ isAwaited, asked }) => isAwaited && asked !== partner);
    const others = [...this.#partners.known()].filter((partner) => isUrgent || isLeftOut(partner));
    for (const parcel of this.#awaited) parcel.asked = undefined;
    this.#awaited.clear();
    this.writeHeld(now);
    let left = isUrgent ? Number.POSITIVE_INFINITY : this.#sources.neighborsMax;
    for (const partner of others) {
      if (left > 0 && partner.askForReceipt() && partner.reach === "fine") left--;
    }
  }

  #settle(parcel: Parcel): void {
    if (parcel.isConfirmed) return;
    parcel.isConfirmed = true;
    parcel.isAwaited = false;
    this.#awaited.delete(parcel);
    this.confirmed.push(parcel);
  }

  /** A peer that reads the batch is written to anyway. An observer may leave at any moment, so it comes last. */
  #whomToAsk(readers: readonly Partner[], { topics }: Batch, isRetained: boolean): Partner | undefined {
    const isAble = (one: Partner): boolean =>
      one.isPresent && one.reach === "fine" && one.link?.isCongested === false && (isRetained || one.isInterestKnown);
    const quickest = this.#quickest !== undefined && isAble(this.#quickest) ? this.#quickest : undefined;
    if (quickest?.reads(topics, isRetained)) return quickest;
    const able = readers.filter((one) => isAble(one) && !this.#sources.isObserver(one));
    return (
      able.find((one) => one.reads(topics, isRetained)) ??
      (isRetained ? quickest : undefined) ??
      able[0] ??
      readers.find(isAble)
    );
  }
}
