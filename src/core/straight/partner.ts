/**
 * What this peer and one other process send each other straight: batches, receipts and interests.
 *
 * Parcels and interests stay due until they are confirmed, and are written again on the next link. So it does not
 * matter to this part when a link ends.
 */
import { type Batch, lastOfBatch, unretainedSeqMin } from "../batch.js";
import type { PeerProcess } from "../direct/outbox.js";
import type { PeerId } from "../identity.js";
import { Interest, type OwnInterest } from "../legacy/interest.js";
import type { StandingLink, StandingLinks } from "../links/standing-links.js";
import type { Dropped, InterestPage, Straight, StraightReceipt } from "../message.js";
import type { Gap } from "../peer-events.js";
import { hashOf } from "../sync/versions.js";
import { never } from "../timers.js";
import type { TopicSet } from "../topics/topic-set.js";
import { type Parcel, parcelBytesOf, SendQueue } from "./send-queue.js";

/**
 * - `fine`: it confirms in time.
 * - `stalled`: a confirmation is overdue, so its neighbors announce new batches to it.
 * - `unreachable`: that has lasted, though nobody suspects it. So trees and detours carry the batches.
 * - `legacy`: it runs release 0.2.
 */
export type Reach = "fine" | "stalled" | "unreachable" | "legacy";

/** What a partner needs of the other parts. */
export interface PartnerSources {
  readonly links: Pick<StandingLinks, "sendStraight">;
  readonly interest: OwnInterest;
  /** What the table says of a process. Undefined until that has come. */
  topicsOf(process: PeerProcess): TopicSet | undefined;
  /** Whether a process must be asked for its interest, because the table may not have it. */
  isLegacy(process: PeerProcess): boolean;
  /** Whether the table is as new as the first unretained batch of this peer. */
  isTableFresh(): boolean;
  /** Something is due by this time: see {@link Partner.waitingSince} and {@link Partner.receiptAt}. */
  checkBy(at: number): void;
  /** How long a receipt waits for a batch to ride on. `isRetained`: gossip would repair all that it confirms. */
  receiptDelayMs(process: PeerProcess, isRetained: boolean): number;
  confirmed(now: number, parcel: Parcel, by: Partner): void;
  /** The partner does not subscribe to an unretained parcel that had waited for its interest. */
  unwanted(now: number, parcel: Parcel): void;
}

/** Batches that a peer does not read are held up to this size. */
const heldMaxBytes = 65_536;
/** Limit for written parcels without a receipt. */
const windowMaxBytes = 4_194_304;
/** A receipt goes out unasked after this many bytes. */
const receiptBytes = 524_288;
/** Limit for the parcels of one partner. Beyond it, the oldest are dropped. */
const queueMaxBytes = 33_554_432;

/** A 32-bit hash of a process. */
export function markOf(id: PeerId, epoch: number): number {
  return hashOf(id, epoch, []).lower | 0;
}

/** Another process, as the straight way sees it. */
export class Partner {
  readonly process: PeerProcess;
  /** Its part in the sum over an audience. */
  readonly mark: number;
  readonly queue = new SendQueue();
  link: StandingLink | undefined = undefined;
  reach: Reach = "fine";
  /** Whether it has shown that it knows the straight way. */
  isCapable = false;
  /** Whether it is alive or suspect, or a neighbor, and when it last was. */
  isPresent = true;
  presentAt = 0;
  /** What it has told on the link. Undefined unless the table could not serve: see `legacy/interest.ts`. */
  interest: Interest | undefined = undefined;
  /** Whether it is told the changes of this peer's interest, and the version that it has confirmed. */
  isWatching = false;
  confirmedVersion = 0;
  /** The last version of which a detour has warned it. */
  warnedVersion = 0;
  /** Since when it has left something unconfirmed, and how long it may hold that receipt back. */
  waitingSince = never;
  receiptDelayMs = 0;
  /** When this peer must send it a receipt. */
  receiptAt = never;
  /** Whether it has fallen too far behind to be waited for. */
  isLagging = false;
  /** When anything last came from it, when its last retained batch came, and the last number in that. */
  heardAt = -never;
  retainedAt = -never;
  retainedSeq = 0;
  /** Unretained parcels that are under way as direct messages. Later ones must not overtake them. */
  detoured = 0;
  dials = 0;
  dialAt = 0;
  /** When a link may be built that nothing waits for. Undefined until the builder has seen it. */
  buildAt: number | undefined = undefined;
  readonly #sources: PartnerSources;
  #isAsking = false;
  /** Whether only retained parcels are awaited, and the last parcel that was not one. */
  #isWaitLazy = false;
  #lastUnretained = 0;
  /** Whether it has been sent a retained parcel. Only then it knows that this peer may hold one for it. */
  #knowsPublisher = false;
  #interestVersion = 0;
  #outdatedBelow = 0;
  #newInterest: Interest | undefined;
  /** Parcels up to this number are not held, and the last number that was added. */
  #dueUpTo = 0;
  #lastNumber = 0;
  /** The last parcel that was added while its subscriptions were unknown. */
  #unsureUpTo = 0;
  /** The last parcel behind which it was asked for a receipt. */
  #askedUpTo = 0;
  /** The last parcel that came from it, and the bytes since the last receipt. */
  #heard = 0;
  #heardBytes = 0;
  /** Unretained messages for it that were confirmed or dropped, and those from it that came or were reported. */
  #settledCount = 0;
  #takenCount = 0;
  /** The last number among those from it, and the one up to which every loss was reported. */
  #takenSeq = unretainedSeqMin - 1;
  #reportedSeq = unretainedSeqMin - 1;
  /** A loss that it may not know of, and whether the current link has carried that. */
  #dropped: Dropped | undefined;
  #isDropWritten = false;

  constructor(process: PeerProcess, sources: PartnerSources) {
    this.process = process;
    this.mark = markOf(process.id, process.epoch);
    this.#sources = sources;
  }

  /** Whether anything waits for its confirmation. */
  get isAwaited(): boolean {
    if (this.reach === "legacy") return false;
    return (
      this.#isAsking ||
      this.#dropped !== undefined ||
      (this.queue.first?.number ?? never) <= this.#dueUpTo ||
      this.#lacksInterest
    );
  }

  get #lacksInterest(): boolean {
    return this.isWatching && this.confirmedVersion < this.#sources.interest.version;
  }

  /** Whether its subscriptions are known. */
  get isInterestKnown(): boolean {
    if (this.interest !== undefined) return true;
    const sources = this.#sources;
    return sources.isTableFresh() && sources.topicsOf(this.process) !== undefined && !sources.isLegacy(this.process);
  }

  /** Whether a dial would be of use. It is not while the table has yet to say whether the partner reads a parcel. */
  get needsLink(): boolean {
    if (!this.isAwaited) return false;
    return this.#isAsking || this.#lacksInterest || this.queue.first?.isRetained !== false || this.isInterestKnown;
  }

  /** Whether it may subscribe to one of these topics. `trustsTable`: even if that may be behind. */
  reads(topics: readonly string[], trustsTable = false): boolean {
    if (this.#interestVersion < this.#outdatedBelow || this.interest?.hasAny(topics)) return true;
    const known = this.#sources.topicsOf(this.process);
    if (known !== undefined)
      for (let i = 0; i < topics.length; i++) if (known.match("subscribes", topics[i]!)) return true;
    return !(this.isInterestKnown || (trustsTable && known !== undefined));
  }

  /** More is known of its subscriptions. Parcels that have waited for that are written or dropped. */
  interestChanged(now: number): void {
    if (this.#unsureUpTo > 0 && this.isInterestKnown) this.#dropUnwanted(now);
    this.release(now);
  }

  #dropUnwanted(now: number): void {
    const isUnwanted = ({ isRetained, batch, number }: Parcel): boolean =>
      !isRetained && number <= this.#unsureUpTo && !this.reads(batch.topics);
    for (const parcel of this.queue.takeUnwritten(isUnwanted)) this.#sources.unwanted(now, parcel);
    this.#unsureUpTo = 0;
  }

  /** Uses this link from now on, and writes on it all that is unconfirmed. */
  attach(now: number, link: StandingLink | undefined): void {
    this.link = link;
    this.queue.rewind();
    // Gossip repairs these. If a full uplink has caused the stall, second copies would keep it full.
    if (this.reach === "stalled") this.queue.takeUnwritten(({ isRetained }) => isRetained);
    this.#isDropWritten = false;
    this.#askedUpTo = 0;
    if (link === undefined) return;
    this.isCapable = true;
    if (this.#lacksInterest) this.tellInterest(now, this.#sources.interest.whole());
    if (this.#isAsking || this.#heard > 0) this.sendReceipt(this.#isAsking ? "interest" : "nothing");
    this.write(now);
  }

  // Publishing

  /** Asks for its interest, now and at each change. The answer also shows that the link works both ways. */
  askForInterest(now: number): void {
    if (this.#isAsking) return;
    this.#isAsking = true;
    this.sendReceipt("interest");
    this.wait(now);
  }

  /** Asks for the receipt of all written parcels, once. @returns whether it has asked */
  askForReceipt(): boolean {
    const upTo = (this.queue.next?.number ?? this.#lastNumber + 1) - 1;
    if (this.queue.writtenBytes === 0 || upTo <= this.#askedUpTo) return false;
    this.#askedUpTo = upTo;
    this.sendReceipt("receipt");
    return true;
  }

  /** Adds a parcel. Unless `isDue`, it is held. @returns whether it is held */
  add(now: number, parcel: Parcel, isDue: boolean): boolean {
    const { queue } = this;
    if (this.interest === undefined && this.#sources.isLegacy(this.process)) this.askForInterest(now);
    if (!parcel.isRetained) this.#lastUnretained = parcel.number;
    if (!parcel.isRetained && !this.isInterestKnown) this.#unsureUpTo = parcel.number;
    const mayHold = !isDue && this.#knowsPublisher;
    this.#knowsPublisher ||= parcel.isRetained;
    // Receipts are lazy, so under steady traffic the queue is never empty.
    if (this.reach === "fine" && queue.bytes < 2 * receiptBytes) this.isLagging = false;
    queue.add(parcel);
    this.#lastNumber = parcel.number;
    while (queue.bytes > queueMaxBytes && queue.size > 1) this.#dropFirst();
    if (mayHold && queue.bytes - queue.writtenBytes < heldMaxBytes) return true;
    this.release(now);
    return false;
  }

  /** Writes the held parcels too. */
  release(now: number): void {
    this.#dueUpTo = this.#lastNumber;
    if (this.queue.next === undefined) return;
    this.write(now);
    this.wait(now);
  }

  /** Writes the parcels that are due, as far as the link takes them. */
  write(now: number): void {
    const { link, queue } = this;
    if (link === undefined || this.detoured > 0) return;
    while (!link.isCongested && queue.writtenBytes < windowMaxBytes) {
      if (this.#dropped !== undefined && !this.#isDropWritten) {
        this.#isDropWritten = true;
        this.#sources.links.sendStraight(link, this.#dropped);
      }
      const parcel = queue.next;
      if (parcel === undefined || parcel.number > this.#dueUpTo) return;
      const { number, batch, isRetained, audience, isAwaited, asked } = parcel;
      if (!isRetained && number <= this.#unsureUpTo) return;
      queue.advance();
      // One millisecond less, because clocks count whole milliseconds: no message may seem older than it is.
      const ageMs = Math.max(0, now - parcel.publishedAt - 1);
      const wantsReceipt = isAwaited && (asked === this || asked === undefined);
      const heard = this.#takeHeard();
      this.#sources.links.sendStraight(link, {
        type: "straight",
        number,
        heard,
        ageMs,
        audience,
        isRetained,
        wantsReceipt,
        forward: parcel.forward,
        batch,
      });
    }
  }

  /** Gives up the oldest parcel. Gossip repairs a retained one. */
  #dropFirst(): void {
    // A dropped parcel frees the window, so only a congested link or a receipt limits the writing from here on.
    const parcel = this.queue.shift();
    this.isLagging = true;
    if (!parcel.isRetained) this.lose(parcel);
  }

  /** An unretained parcel will not be sent again. The partner works out whether it has come. */
  lose({ number, batch }: Parcel): void {
    this.#settledCount += batch.count;
    // Detours may end in any order.
    const isLast = number > (this.#dropped?.number ?? 0);
    const last = isLast ? { number, seq: lastOfBatch(batch) } : this.#dropped!;
    this.#dropped = { ...last, type: "dropped", count: this.#settledCount };
    this.#isDropWritten = false;
  }

  /** It has all parcels up to this number, and this version of this peer's interest. */
  confirm(now: number, heard: number, version = 0): void {
    const { queue } = this;
    const before = queue.size;
    if (before === 0 && version === 0 && this.#dropped === undefined) return;
    const knowsDrop = this.#dropped !== undefined && this.#dropped.number <= heard;
    const isNewer = version > this.confirmedVersion;
    if (knowsDrop) this.#dropped = undefined;
    if (isNewer) this.confirmedVersion = version;
    while (queue.size > 0 && queue.first!.number <= heard) {
      const parcel = queue.shift();
      if (!parcel.isRetained) this.#settledCount += parcel.batch.count;
      if (!parcel.isConfirmed) this.#sources.confirmed(now, parcel, this);
    }
    if (queue.size < before || knowsDrop || isNewer) this.#progressed(now);
  }

  /** A page of its interest has come. */
  heardInterest(now: number, page: InterestPage): void {
    if (page.version < this.#interestVersion) return;
    // A new interest counts only when it is whole.
    if (page.isNew) this.#newInterest = new Interest();
    (this.#newInterest ?? this.interest)?.change(page);
    if (!page.isLast) return;
    const isAnswer = this.#isAsking && this.#newInterest !== undefined;
    this.interest = this.#newInterest ?? this.interest;
    this.#newInterest = undefined;
    this.#interestVersion = page.version;
    this.interestChanged(now);
    if (isAnswer) {
      this.#isAsking = false;
      this.#progressed(now);
    }
    // The receipt follows the held parcels, so it also says that nothing is held any more.
    this.sendReceipt("nothing");
  }

  /** Its interest has a version that no link has brought. Until one does, it counts as reading everything. */
  outdateInterest(now: number, version: number): void {
    if (version <= this.#interestVersion) return;
    this.#outdatedBelow = Math.max(this.#outdatedBelow, version);
    this.askForInterest(now);
  }

  /** Starts the wait for a confirmation, unless one is under way. */
  wait(now: number): void {
    const isLazy = this.#lastUnretained < (this.queue.first?.number ?? 0) && !this.#isAsking && !this.#lacksInterest;
    if (this.waitingSince !== never && (isLazy || !this.#isWaitLazy)) return;
    const delayMs = this.#sources.receiptDelayMs(this.process, isLazy);
    this.#isWaitLazy = isLazy;
    // Where lazy receipts are no later than others, the wait that is under way goes on.
    if (this.waitingSince === never || delayMs < this.receiptDelayMs) this.waitingSince = now;
    this.receiptDelayMs = delayMs;
    this.#sources.checkBy(now + delayMs);
  }

  // Reading

  tellInterest(now: number, pages: readonly InterestPage[]): void {
    this.isWatching = true;
    if (this.link !== undefined) for (const page of pages) this.#sources.links.sendStraight(this.link, page);
    if (this.#lacksInterest) this.wait(now);
  }

  /** Asks for the parcels that it holds. An interest without changes does that: the receipt comes behind them. */
  askForHeld(version: number): void {
    if (this.link === undefined) return;
    const page: InterestPage = { type: "interest", version, isNew: false, isLast: true, added: [], removed: [] };
    this.#sources.links.sendStraight(this.link, page);
  }

  /** The table serves again, so the two stop telling each other their interests. */
  forgetInterest(): void {
    this.interest = undefined;
    this.isWatching = this.#isAsking = false;
    this.#outdatedBelow = 0;
  }

  /** A parcel has come. @returns false if it had come before */
  take(now: number, { number, batch, isRetained, wantsReceipt }: Straight): boolean {
    let isNew = number > this.#heard;
    if (isNew) {
      this.#heard = number;
      if (isRetained) {
        this.retainedAt = now;
        this.retainedSeq = lastOfBatch(batch);
      } else {
        isNew = this.takeUnretained(batch);
        if (isNew) this.#reportedSeq = this.#takenSeq;
      }
    }
    this.#heardBytes += parcelBytesOf(batch);
    if (wantsReceipt || this.#heardBytes >= receiptBytes) this.sendReceipt("nothing");
    else if (this.receiptAt === never || !isRetained) {
      this.receiptAt = Math.min(this.receiptAt, now + this.#sources.receiptDelayMs(this.process, isRetained));
      this.#sources.checkBy(this.receiptAt);
    }
    return isNew;
  }

  /** An unretained batch has come, straight or by a detour. @returns false if it, or a later one, had come before */
  takeUnretained(batch: Batch): boolean {
    if (batch.seq <= this.#takenSeq) return false;
    this.#takenCount += batch.count;
    this.#takenSeq = lastOfBatch(batch);
    return true;
  }

  /** It has dropped parcels for this peer. @returns the messages of them that have not come */
  takeDrop({ number, count: all, seq: last }: Dropped): Gap | undefined {
    const first = this.#reportedSeq + 1;
    const count = number > this.#heard ? Math.min(all - this.#takenCount, last - first + 1) : 0;
    this.#heard = Math.max(this.#heard, number);
    // If later detours have overtaken this frame, they hide losses until the next one.
    if (last >= this.#takenSeq) this.#takenSeq = this.#reportedSeq = last;
    this.sendReceipt("nothing");
    if (count <= 0) return undefined;
    this.#takenCount += count;
    return { origin: this.process.id, epoch: this.process.epoch, first, last, count };
  }

  sendReceipt(wants: StraightReceipt["wants"]): void {
    const heard = this.#takeHeard();
    if (this.link === undefined) return;
    this.#sources.links.sendStraight(this.link, {
      type: "straight-receipt",
      heard,
      version: this.#interestVersion,
      wants,
    });
  }

  #takeHeard(): number {
    this.receiptAt = never;
    this.#heardBytes = 0;
    return this.#heard;
  }

  #progressed(now: number): void {
    this.reach = "fine";
    this.dials = this.dialAt = 0;
    this.waitingSince = never;
    if (this.isAwaited) this.wait(now);
    this.write(now);
  }
}
