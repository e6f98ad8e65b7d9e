/**
 * Decides whether a batch goes straight, hands it to each reader's queue, and gets its first receipt.
 *
 * Interest says when a retained batch is written, never whether: a peer that does not read it gets it a moment later.
 * An unretained batch goes only to those that read it.
 */
import type { Batch } from "../batch.js";
import type { DirectRequest } from "../direct/direct.js";
import type { Timers } from "../timers.js";
import type { Partner } from "./partner.js";
import type { Partners } from "./partners.js";
import { type Parcel, parcelBytesOf } from "./send-queue.js";

/** How long a batch is held for a peer that does not read it. */
export const holdMs = 250;
/** First one reader is asked for a receipt. After this time all are. */
const askAllAfterMs = 250;
/** The publisher waits for a reader with this much in its queue, while that reader confirms every so often. */
const backlogBytes = 8_388_608;
const readingMs = 500;
/** A batch whose copies are larger than this takes a tree, on which the publisher sends fewer. */
const copiesMaxBytes = 4_194_304;
/** The uplink is full if a receipt takes this long behind this many bytes. Trees then carry all for a while. */
const tardyMs = 500;
const tardyMinBytes = 524_288;
const reliefMs = 10_000;

/** What the dispatch needs of the other parts. */
export interface DispatchSources {
  readonly timers: Timers;
  /** The most copies that a publisher sends on a tree. */
  readonly neighborsMax: number;
  isSuspect(partner: Partner): boolean;
  isObserver(partner: Partner): boolean;
  sendDirect(now: number, request: DirectRequest): void;
}

/** The publishing side of the straight way. */
export class Dispatch {
  /** Parcels with their first receipt, or without any reader. The owner takes them out. */
  readonly confirmed: Parcel[] = [];
  readonly #partners: Partners;
  readonly #sources: DispatchSources;
  /** Parcels for which only one reader was asked, oldest first. */
  readonly #awaited = new Set<Parcel>();
  /** By the token of the direct message. Tokens of the application are positive. */
  readonly #detours = new Map<number, readonly [Partner, Parcel]>();
  #lastToken = 0;
  #lastNumber = 0;
  /** The reader that sent the last awaited receipt: it is alive and quick. */
  #quickest: Partner | undefined;
  #treesUntil = Number.NEGATIVE_INFINITY;

  constructor(partners: Partners, sources: DispatchSources) {
    this.#partners = partners;
    this.#sources = sources;
  }

  /** False while a healthy reader is far behind. One that stops reading is not waited for again. */
  hasRoom(now: number): boolean {
    for (const partner of this.#partners.known()) {
      if (partner.queue.bytes < backlogBytes || partner.isLagging) continue;
      partner.isLagging = now >= partner.waitingSince + readingMs;
      if (partner.isLagging) continue;
      this.#sources.timers.setBy("check-partners", partner.waitingSince + readingMs);
      return false;
    }
    return true;
  }

  /** Whether a retained batch of a small network should go straight. */
  suits(now: number, { payloadBytes }: Batch): boolean {
    const readers = this.#partners.present(now);
    if (readers.length === 0 || now < this.#treesUntil) return false;
    if (readers.length > this.#sources.neighborsMax && payloadBytes * readers.length > copiesMaxBytes) return false;
    for (const reader of readers) {
      // A tree would lead through a frozen peer, and delay those behind it.
      if (reader.reach === "legacy" || (reader.reach === "unreachable" && !this.#sources.isSuspect(reader)))
        return false;
    }
    return true;
  }

  /** Sends a batch. `isAwaited`: one reader must confirm it at once. @returns the number of its readers */
  send(now: number, batch: Batch, isRetained: boolean, isAwaited: boolean): number {
    const { timers } = this.#sources;
    const { topics } = batch;
    const present = this.#partners.present(now);
    const readers = isRetained ? present : present.filter((one) => one.reach === "unreachable" || one.reads(topics));
    let audience = this.#partners.ownMark;
    for (const reader of readers) {
      if (reader.link === undefined) this.#partners.connect(now, reader);
      if (reader.reach === "fine") audience = (audience + reader.mark) | 0;
    }
    const parcel: Parcel = {
      number: ++this.#lastNumber,
      batch,
      isRetained,
      publishedAt: now,
      bytes: parcelBytesOf(batch),
      audience: audience >>> 0,
      isAwaited,
      asked: isAwaited ? this.#whomToAsk(readers, batch, isRetained) : undefined,
      readers: readers.length,
      isConfirmed: false,
    };
    for (const reader of readers) {
      if (reader.reach === "legacy" || reader.reach === "unreachable") {
        if (!isRetained) this.detour(now, reader, parcel);
        continue;
      }
      const isDue = reader === parcel.asked || !isRetained || reader.reads(topics);
      if (reader.add(now, parcel, isDue)) timers.setBy("write-held", now + holdMs);
      if (reader.link === undefined) this.#partners.connect(now, reader);
    }
    if (!isRetained) for (const absent of this.#partners.absent) if (absent.reads(topics)) absent.lose(parcel);
    if (parcel.isAwaited && readers.length > 0) {
      this.#awaited.add(parcel);
      timers.setBy("ask-all-readers", now + askAllAfterMs);
    }
    return readers.length;
  }

  /** Sends an unretained parcel as a direct message, which release 0.2 reads, and which a neighbor can forward. */
  detour(now: number, reader: Partner, parcel: Parcel): void {
    const { messages: contents, publishedAt } = parcel.batch;
    const token = --this.#lastToken;
    reader.detoured++;
    this.#detours.set(token, [reader, parcel]);
    this.#sources.sendDirect(now, { token, to: reader.process.id, kind: "message", about: 0, contents, publishedAt });
  }

  /** The outcome of a direct message. @returns false if it is not one of {@link detour} */
  detourEnded(now: number, token: number, hasArrived: boolean): boolean {
    const [reader, parcel] = this.#detours.get(token) ?? [];
    if (reader === undefined || parcel === undefined) return false;
    this.#detours.delete(token);
    reader.detoured--;
    if (hasArrived) this.#settle(parcel);
    else reader.lose(parcel);
    reader.write(now);
    return true;
  }

  /** The first receipt for a parcel has come. */
  received(now: number, parcel: Parcel, by: Partner): void {
    if (parcel.isAwaited) {
      if (by !== this.#quickest && !this.#sources.isObserver(by)) this.#quickest = by;
      const isTardy =
        now - parcel.publishedAt > tardyMs && (by.queue.bytes + parcel.bytes) * parcel.readers > tardyMinBytes;
      if (isTardy && parcel.readers > 2 * this.#sources.neighborsMax) this.#treesUntil = now + reliefMs;
    }
    this.#settle(parcel);
  }

  /** One of its possible readers does not subscribe to a parcel. */
  unwanted(parcel: Parcel): void {
    if (--parcel.readers === 0) this.#settle(parcel);
  }

  writeHeld(now: number): void {
    this.#sources.timers.clear("write-held");
    for (const partner of this.#partners.known()) {
      partner.release(now);
      if (partner.link === undefined) this.#partners.connect(now, partner);
    }
  }

  /** Asks all readers for a receipt, if the chosen one has taken too long or `isUrgent`. */
  askAll(now: number, isUrgent = false): void {
    const [oldest] = this.#awaited;
    const dueAt = (oldest?.publishedAt ?? Number.POSITIVE_INFINITY) + askAllAfterMs;
    this.#sources.timers.set("ask-all-readers", dueAt > now ? dueAt : Number.POSITIVE_INFINITY);
    if (dueAt > now && !isUrgent) return;
    for (const parcel of this.#awaited) parcel.asked = undefined;
    this.#awaited.clear();
    this.writeHeld(now);
    for (const partner of this.#partners.known()) if (partner.queue.size > 0) partner.sendReceipt("receipt");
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
      one.isPresent &&
      one.reach === "fine" &&
      one.link?.isCongested === false &&
      (isRetained || one.interest !== undefined);
    const quickest = this.#quickest !== undefined && isAble(this.#quickest) ? this.#quickest : undefined;
    if (quickest?.reads(topics)) return quickest;
    const able = readers.filter((one) => isAble(one) && !this.#sources.isObserver(one));
    return (
      able.find((one) => one.reads(topics)) ?? (isRetained ? quickest : undefined) ?? able[0] ?? readers.find(isAble)
    );
  }
}
