/**
 * The drop-oldest lane of a session, in both directions: broadcasts from their origin to one reader.
 *
 * A parcel has the same number in all sessions, so all readers that are owed no ack get the same frame. Acks are lazy.
 * Gossip repairs a retained batch that is dropped here. For unretained ones, the reader is told how many it has lost.
 */

import { InterestExchange } from "../../compat/core/session/interest-exchange.js";
import { includes, subtract } from "../collections/ranges.js";
import { broken } from "../invariant.js";
import { type Batch, lastOfBatch, NewBatch, unretainedSeqMin } from "../model/batch.js";
import { smallNetworkMax } from "../model/members.js";
import type { Direct, Dropped, Ranges, Straight, StraightMessage, StraightReceipt } from "../model/message.js";
import type { Gap } from "../peer-events.js";
import { never } from "../timing/timers.js";
import type { TopicSet } from "../topics/topic-set.js";
import { Lane, broadcastLimits as limits } from "./lane.js";
import { LossReporter } from "./loss-reporter.js";
import type { ReliableLane } from "./reliable-lane.js";
import type { LaneContext, RemoteProcess } from "./remote-process.js";

/** A batch on its way to its readers. All their lanes share it. */
export interface OutboundBatch {
  /** Its frame while it is new, without an ack and without a request for one. */
  readonly frame: Straight;
  readonly publishedAt: number;
  readonly bytes: number;
  /** Whether the table of topics had the last word on all processes that it lists. */
  readonly trustsTable: boolean;
  /** Whether the publisher waits for its first ack. */
  isAwaited: boolean;
  /** The reader that is asked for that ack. Undefined: each one is. */
  asked: BroadcastLane | undefined;
  /** Number of peers that it goes to, or may go to. */
  readers: number;
  /** Number of lanes that have it. The batch is held while any does. */
  lanes: number;
  isAcked: boolean;
  /** Whether its readers announce it: they were asked to, or its audience lacks a peer. */
  isSpread: boolean;
  /** The bytes of all copies up to its own, and those of them that had no ack then: see `fanout/bandwidth-estimator.ts`. */
  uplinkPlace: number;
  underWayBytes: number;
}

/** Is told what becomes of parcels. */
export interface ParcelObserver {
  /** A parcel has its first ack. `by` is undefined if it was relayed. */
  acked(now: number, parcel: OutboundBatch, by: BroadcastLane | undefined): void;
  /** One of its possible readers does not subscribe to a parcel, or is gone. */
  unwanted(now: number, parcel: OutboundBatch): void;
  /** More is known of which parcels a process wants. */
  interestChanged(now: number, remote: RemoteProcess): void;
}

type Context = LaneContext & { readonly observer: ParcelObserver };

/** An ack waits this long to be piggybacked on a batch in the other direction. */
export const ackDelayMs = 1_500;
/** For retained batches, that wait is as many times as long as the network has this many peers, up to a limit. */
const peersPerLaziness = 6;
const lazinessMax = 20;
/** An ack goes out unasked after an eighth of the sender's window. */
const ackEveryBytes = limits.windowBytes / 8;
/** Batches that a process does not read are held back up to this size. */
const heldMaxBytes = 65_536;

/** The size by which a batch counts in queues and windows. */
export function parcelBytesOf({ payloadBytes, count }: Batch): number {
  return payloadBytes + 2 * count + 200;
}

/** The drop-oldest lane of one session. */
export class BroadcastLane {
  readonly queue = new Lane<OutboundBatch>();
  /** Since when an ack is expected, and how long the process may delay it. */
  waitingSince = never;
  expectedDelayMs = 0;
  /** When this side must send an ack. */
  ackAt = never;
  /** Whether the reader has fallen too far behind to be waited for. */
  isLagging = false;
  /** When the last retained batch came, and the last number in it. */
  retainedAt = -never;
  retainedSeq = 0;
  /** Parcels that have moved to the reliable lane. Later ones must not overtake them. */
  relayed = 0;
  readonly remote: RemoteProcess;
  readonly interest: InterestExchange;
  readonly losses: LossReporter;
  readonly #reliable: ReliableLane;
  readonly #context: Context;
  /** The queued parcels that the process gets only for retention, in whole or in part, and how much of each. */
  readonly #unsubscribed = new Map<OutboundBatch, number>();
  #unsubscribedBytes = 0;
  /** What the table had of the process at the last {@link reads}. */
  #known: TopicSet | undefined;
  /** The last topic that the table has listed for the process, until its topics change. Most traffic repeats it. */
  #readTopic: string | undefined;
  /** Whether only retained parcels are awaited. */
  #isWaitLazy = false;
  /** Whether it has been sent a retained parcel. Only then it knows that this peer may hold one back. */
  #knowsPublisher = false;
  /** Numbers of parcels: the last one, the last unretained one, and the last one that is not held back. */
  #lastNumber = 0;
  #lastUnretained = 0;
  #dueUpTo = 0;
  /** The last parcel that was added while the subscriptions were unknown, and the last for which an ack was asked. */
  #unsureUpTo = 0;
  #askedUpTo = 0;
  /** Unretained messages that were acknowledged or dropped. */
  #settledCount = 0;
  /** A loss that the reader may not know of, and whether the current link has carried it. */
  #dropped: Dropped | undefined;
  #isDropWritten = false;
  /** Whether that loss includes a parcel that no relay has delivered, and no report has named. */
  #isDropUrgent = false;
  /** The last parcel that has come, and the bytes since the last ack. */
  #receivedNumber = 0;
  #unackedBytes = 0;
  /** Unretained messages that came or were reported lost, the last of them, and the last with all losses reported. */
  #takenCount = 0;
  #takenSeq = unretainedSeqMin - 1;
  #reportedSeq = unretainedSeqMin - 1;

  constructor(remote: RemoteProcess, reliable: ReliableLane, context: Context) {
    this.remote = remote;
    this.#reliable = reliable;
    this.interest = new InterestExchange(context.ownInterest, this);
    this.losses = new LossReporter(reliable);
    this.#context = context;
  }

  /** Whether anything waits for an ack. */
  get isAwaited(): boolean {
    if (this.remote.reach === "legacy") return false;
    const isDue = (this.queue.first?.frame.number ?? never) <= this.#dueUpTo;
    return (
      isDue ||
      this.#dropped !== undefined ||
      this.interest.isAwaited ||
      (this.#hasSkipped && this.#context.links.now >= this.#reportAt)
    );
  }

  /** Whether the link has a backlog that nobody needs to wait for: it is unsubscribed, and another peer has confirmed it. */
  get isBehindOnRetention(): boolean {
    const { queue, remote } = this;
    const hasBacklog = remote.link !== undefined && remote.link.queue.backlog !== "none";
    return hasBacklog && this.subscribedBytes === 0 && queue.at(queue.size - 1)?.isAcked === true;
  }

  /** The queued bytes that the process subscribes to. It can get the rest later, so nobody must wait for that. */
  get subscribedBytes(): number {
    return this.queue.bytes - this.#unsubscribedBytes;
  }

  /** When a loss report is worth a dial. Every publisher has one for a newcomer, and they must not slow its start. */
  get #reportAt(): number {
    return this.#context.io.delays.startupEndsAt(this.remote.process.id);
  }

  get #hasSkipped(): boolean {
    return this.losses.pending.size > 0 && this.isInterestKnown;
  }

  /** Whether a dial would be of use. It is not while the table has yet to say whether the process reads a parcel. */
  get needsLink(): boolean {
    if (!this.isAwaited) return false;
    return this.interest.isAwaited || this.queue.first?.frame.isRetained !== false || this.isInterestKnown;
  }

  /** Whether the subscriptions of the process are known. */
  get isInterestKnown(): boolean {
    const { topics } = this.#context;
    const { process } = this.remote;
    if (this.interest.theirs !== undefined) return true;
    return topics.isFresh && topics.of(process.id, process.epoch) !== undefined && !topics.isLegacy(process.id);
  }

  /** Whether the process may subscribe to one of these topics. `trustsTable`: even if that may be behind. */
  reads(topics: readonly string[], trustsTable = false): boolean {
    if (topics[0] === this.#readTopic) return true;
    const { process } = this.remote;
    const known = this.#context.topics.of(process.id, process.epoch);
    this.#known = known;
    this.#readTopic = undefined;
    for (let i = 0; known !== undefined && i < topics.length; i++) {
      if (!known.match("subscribes", topics[i]!)) continue;
      this.#readTopic = topics[i];
      return true;
    }
    return this.interest.reads(topics) || !((trustsTable && known !== undefined) || this.isInterestKnown);
  }

  /** A cheap test before {@link reads}, with the `bitsOf` the topics. It holds only while the table is current. */
  mayRead(topics: readonly string[], bits: number): boolean {
    return this.#known === undefined || (this.#known.subscribedBits & bits) !== 0 || this.interest.reads(topics);
  }

  /** More is known of the subscriptions. Parcels that have waited for that are written or dropped. */
  interestChanged(now: number): void {
    this.#readTopic = undefined;
    this.#context.observer.interestChanged(now, this.remote);
    if (this.#unsureUpTo > 0 && this.isInterestKnown) {
      const isUnwanted = ({ isRetained, batch, number }: Straight): boolean =>
        !isRetained && number <= this.#unsureUpTo && !this.reads(batch.topics);
      for (const parcel of this.#discard(isUnwanted)) this.#context.observer.unwanted(now, parcel);
      this.#unsureUpTo = 0;
    }
    this.release(now);
  }

  /** The session has another link, or none. */
  linkChanged(now: number): void {
    const { interest } = this;
    const { link, reach } = this.remote;
    this.queue.rewind();
    // Gossip repairs these. If a full uplink has caused the stall, second copies would keep it full.
    if (reach === "stalled") this.#discard(({ isRetained }) => isRetained);
    this.#isDropWritten = false;
    this.#askedUpTo = 0;
    if (link === undefined) return;
    if (interest.isUnacked) interest.tell(now);
    if (interest.isAsking || this.#receivedNumber > 0) this.sendAck(interest.isAsking ? "interest" : "nothing");
    this.write(now);
  }

  // Sending

  /** Adds a parcel. It may be held back if the process need not read, confirm or forward it. @returns whether it is */
  add(now: number, parcel: OutboundBatch): boolean {
    const { queue } = this;
    const { number, isRetained, batch, forward } = parcel.frame;
    const isSubscribed = !isRetained || this.reads(batch.topics, true);
    const isDue = isSubscribed || parcel.asked === this || forward !== undefined;
    if (number <= this.#lastNumber) broken("parcels come in the order of their numbers");
    if (!parcel.trustsTable || this.#known === undefined) {
      if (this.interest.theirs === undefined && this.#context.topics.isLegacy(this.remote.process.id))
        this.interest.ask(now);
      if (!isRetained && !this.isInterestKnown) this.#unsureUpTo = number;
    }
    const mayHold = !isDue && this.#knowsPublisher;
    if (isRetained) this.#knowsPublisher = true;
    else this.#lastUnretained = number;
    // Acks are lazy, so under steady traffic the queue is never empty.
    if (this.remote.reach === "fine" && queue.bytes < 2 * ackEveryBytes) this.isLagging = false;
    if (parcel.lanes++ === 0) batch.hold?.();
    queue.push(parcel);
    if (!isSubscribed) this.#countUnsubscribed(parcel, parcel.bytes);
    // This takes a pass over the messages, so it is skipped for a reader that keeps up.
    else if (batch.topics.length > 1 && queue.bytes > 2 * ackEveryBytes)
      this.#countUnsubscribed(parcel, this.#unsubscribedBytesOf(batch));
    this.#lastNumber = number;
    // A dropped parcel frees the window, so from here on only a congested link limits the writing.
    while (queue.bytes > limits.queueBytes && queue.size > 1) {
      this.isLagging = true;
      const oldest = this.#shift();
      if (!oldest.frame.isRetained) this.lose(oldest);
    }
    if (mayHold && queue.bytes - queue.writtenBytes < heldMaxBytes) return true;
    this.#dueUpTo = number;
    this.write(now);
    if (this.waitingSince === never || (this.#isWaitLazy && !isRetained)) this.expectAck(now);
    return false;
  }

  /** Writes the parcels that were held back. */
  release(now: number): void {
    this.#dueUpTo = this.#lastNumber;
    if (this.queue.next === undefined) return;
    this.write(now);
    this.expectAck(now);
  }

  /** Writes the parcels that are due, as far as the link and the window take them. */
  write(now: number): void {
    const { queue } = this;
    const { link } = this.remote;
    if (link === undefined || this.relayed > 0) return;
    if (this.#hasSkipped) this.losses.flush(now);
    while (!link.isCongested && queue.writtenBytes < limits.windowBytes) {
      if (this.#dropped !== undefined && !this.#isDropWritten) {
        this.#isDropWritten = true;
        this.send(this.#dropped);
      }
      if (queue.next === undefined) return;
      const { frame, publishedAt, isAwaited, asked } = queue.next;
      if (frame.number > this.#dueUpTo || (!frame.isRetained && frame.number <= this.#unsureUpTo)) return;
      queue.advance();
      // One millisecond less, because clocks count whole milliseconds: no message may seem older than it is.
      const ageMs = Math.max(0, now - publishedAt - 1);
      const wantsReceipt = isAwaited && (asked === this || asked === undefined);
      const heard = this.ackAt === never ? 0 : this.#takeAck();
      const isShared = ageMs === 0 && heard === 0 && !wantsReceipt;
      this.#context.links.sendOnConnection(link, isShared ? frame : { ...frame, heard, ageMs, wantsReceipt });
    }
  }

  /** The reader has these retained messages of this process. Behind a backlog, other peers may have been quicker. */
  dropSeen(seen: Ranges): void {
    const { link } = this.remote;
    if (link === undefined || link.queue.backlog === "none") return;
    const unconfirmed = new Set(this.queue.toArray().flatMap(({ isAcked, frame }) => (isAcked ? [] : frame.number)));
    const isSpare = ({ isRetained, forward, batch, number }: Straight): boolean =>
      isRetained && forward === undefined && !unconfirmed.has(number) && includes(seen, batch.seq);
    this.#discard(isSpare);
    link.queue.dropCopies(isSpare);
  }

  /** Removes the numbers that wait here for a backlog. Offers overtake that, so the reader asks for them. */
  withoutWaiting(seqs: Ranges): Ranges {
    if (this.remote.link === undefined || this.remote.link.queue.backlog === "none") return seqs;
    const waiting = this.queue.toArray().slice(this.queue.writtenCount);
    return waiting.reduce((left, { frame: { batch } }) => subtract(left, [batch.seq, lastOfBatch(batch)]), seqs);
  }

  /** Sends the loss reports that are due: on the link, or through a neighbor once dials have failed. */
  reportLosses(now: number): void {
    const { link, reach } = this.remote;
    if (this.#hasSkipped && (link !== undefined || reach === "unreachable")) this.losses.flush(now);
    if (this.#hasSkipped && now < this.#reportAt) this.#context.checkBy(this.#reportAt);
    // Parcels that are under way would count at the reader, but not yet here.
    if (reach !== "unreachable" || this.#dropped === undefined || !this.#isDropUrgent || this.relayed > 0) return;
    this.#isDropUrgent = false;
    this.losses.relay(now, this.#dropped);
  }

  /** Sends a control frame, if there is a link. */
  send(frame: StraightMessage): void {
    if (this.remote.link !== undefined) this.#context.links.sendOnConnection(this.remote.link, frame);
  }

  /** Asks for the ack of all written parcels, once. @returns whether it has asked */
  askForAck(): boolean {
    const upTo = (this.queue.next?.frame.number ?? this.#lastNumber + 1) - 1;
    if (this.queue.writtenCount === 0 || upTo <= this.#askedUpTo) return false;
    this.#askedUpTo = upTo;
    this.sendAck("receipt");
    return true;
  }

  /** Empties the lane, because the process has ended or no link reaches it. */
  giveUp(now: number): void {
    while (this.queue.size > 0) {
      const parcel = this.#shift();
      if (!parcel.frame.isRetained) this.relay(now, parcel);
    }
  }

  /**
   * Moves an unretained parcel to the reliable lane, which a neighbor can relay, and which release 0.2 reads. Its
   * `about` is the batch's first number, so that a batch that has come both ways is delivered once.
   */
  relay(now: number, parcel: OutboundBatch): void {
    const { isCapable, isListed, isPresent } = this.remote;
    const { seq, messages: contents, publishedAt } = parcel.frame.batch;
    const ended = (then: number, isAcked: boolean): void => {
      this.relayed--;
      // The reader counts only what has come with its number.
      if (isCapable || !isAcked) this.lose(parcel, isAcked);
      if (isAcked) this.#context.observer.acked(then, parcel, undefined);
      else this.#context.observer.unwanted(then, parcel);
      this.write(then);
      this.#context.checkBy(then);
    };
    this.relayed++;
    if (!isListed || !isPresent) ended(now, false);
    else
      this.#reliable.send(
        now,
        { kind: "message", orderingKey: "message", about: isCapable ? seq : 0, contents, publishedAt },
        ended,
      );
  }

  /** An unretained parcel will not be sent again. The reader works out whether it has come. */
  lose({ frame: { number, batch } }: OutboundBatch, wasRelayed = false): void {
    this.#isDropUrgent ||= !wasRelayed;
    this.#settledCount += batch.count;
    // A refused parcel ends before those that are under way.
    const last = this.#dropped && this.#dropped.number > number ? this.#dropped : { number, seq: lastOfBatch(batch) };
    this.#dropped = { ...last, type: "dropped", count: this.#settledCount };
    this.#isDropWritten = false;
  }

  /** The process has all parcels up to this number. */
  acked(now: number, number: number): void {
    const { queue } = this;
    const before = queue.size;
    const knowsDrop = this.#dropped !== undefined && this.#dropped.number <= number;
    if (knowsDrop) this.#dropped = undefined;
    while (queue.first !== undefined && queue.first.frame.number <= number) {
      const parcel = this.#shift();
      if (!parcel.frame.isRetained) this.#settledCount += parcel.frame.batch.count;
      if (!parcel.isAcked) this.#context.observer.acked(now, parcel, this);
    }
    if (queue.size < before || knowsDrop) this.progressed(now);
  }

  /** The link works in both directions. */
  progressed(now: number): void {
    this.remote.reach = "fine";
    this.remote.dials = 0;
    this.waitingSince = never;
    if (this.isAwaited) this.expectAck(now);
    if (this.queue.next !== undefined || this.#dropped !== undefined) this.write(now);
  }

  /** Starts the wait for an ack, unless one is under way. */
  expectAck(now: number): void {
    const isLazy = this.#lastUnretained < (this.queue.first?.frame.number ?? 0) && !this.interest.isAwaited;
    if (this.waitingSince !== never && (isLazy || !this.#isWaitLazy)) return;
    const delayMs = isLazy ? this.#lazyDelayMs : ackDelayMs;
    this.#isWaitLazy = isLazy;
    // Where lazy acks are no later than others, the wait that is under way goes on.
    if (this.waitingSince === never || delayMs < this.expectedDelayMs) this.waitingSince = now;
    this.expectedDelayMs = delayMs;
    this.#context.checkBy(now + delayMs);
  }

  // Receiving

  /** A parcel has come. @returns false if it had come before */
  receive(now: number, { number, batch, isRetained, wantsReceipt }: Straight): boolean {
    let isNew = number > this.#receivedNumber;
    if (isNew) {
      this.#receivedNumber = number;
      if (isRetained) {
        this.retainedAt = now;
        this.retainedSeq = batch.seq + batch.count - 1;
      } else {
        isNew = this.#takeUnretained(batch);
        if (isNew) this.#reportedSeq = this.#takenSeq;
      }
    }
    this.#unackedBytes += parcelBytesOf(batch);
    if (wantsReceipt || this.#unackedBytes >= ackEveryBytes) this.sendAck("nothing");
    else if (isRetained ? this.ackAt === never : this.ackAt > now + ackDelayMs) {
      this.ackAt = now + (isRetained ? this.#lazyDelayMs : ackDelayMs);
      this.#context.checkBy(this.ackAt);
    }
    return isNew;
  }

  /** See {@link relay}. @returns the original batch, unless it has come before */
  receiveRelayed({ about: seq, batch: { origin, epoch, publishedAt, address, messages } }: Direct): Batch | undefined {
    const original = new NewBatch({ origin, epoch, seq, publishedAt, address }, messages);
    return this.#takeUnretained(original) ? original : undefined;
  }

  /** The process has dropped parcels for this peer. @returns the messages of them that have not come */
  receiveDrop({ number, count: all, seq: last }: Dropped): Gap | undefined {
    const first = this.#reportedSeq + 1;
    const count = number > this.#receivedNumber ? Math.min(all - this.#takenCount, last - first + 1) : 0;
    this.#receivedNumber = Math.max(this.#receivedNumber, number);
    // If later relayed batches have overtaken this frame, they hide losses until the next one.
    if (last >= this.#takenSeq) this.#takenSeq = this.#reportedSeq = last;
    this.sendAck("nothing");
    if (count <= 0) return undefined;
    this.#takenCount += count;
    return { origin: this.remote.process.id, epoch: this.remote.process.epoch, first, last, count };
  }

  sendAck(wants: StraightReceipt["wants"]): void {
    this.send({ type: "straight-receipt", heard: this.#takeAck(), version: this.interest.version, wants });
  }

  /**
   * In a large network each publisher is seldom heard, so nearly every batch would cost each reader a frame for its
   * ack. Comparisons find a lost retained batch within seconds anyway, so these acks wait longer there.
   */
  get #lazyDelayMs(): number {
    const { members, topics } = this.#context;
    if (members.present <= smallNetworkMax || topics.isLegacy(this.remote.process.id)) return ackDelayMs;
    return ackDelayMs * Math.min(lazinessMax, members.present / peersPerLaziness);
  }

  #takeAck(): number {
    this.ackAt = never;
    this.#unackedBytes = 0;
    return this.#receivedNumber;
  }

  /** @returns false if this batch, or a later one, has come before */
  #takeUnretained({ seq, count }: Batch): boolean {
    if (seq <= this.#takenSeq) return false;
    this.#takenCount += count;
    this.#takenSeq = seq + count - 1;
    return true;
  }

  #shift(): OutboundBatch {
    const parcel = this.queue.shift();
    this.#forget(parcel);
    return parcel;
  }

  #forget(parcel: OutboundBatch): void {
    if (this.#unsubscribed.size > 0) {
      this.#unsubscribedBytes -= this.#unsubscribed.get(parcel) ?? 0;
      this.#unsubscribed.delete(parcel);
    }
    if (--parcel.lanes === 0) parcel.frame.batch.release?.();
  }

  #countUnsubscribed(parcel: OutboundBatch, bytes: number): void {
    this.#unsubscribed.set(parcel, bytes);
    this.#unsubscribedBytes += bytes;
  }

  #unsubscribedBytesOf({ topics, messages }: Batch): number {
    const others = new Set(topics.filter((topic) => !this.reads([topic], true)));
    if (others.size === 0) return 0;
    return messages.reduce((sum, { topic, payload }) => sum + (others.has(topic) ? payload.length : 0), 0);
  }

  /** Removes the unwritten parcels that match. */
  #discard(matches: (frame: Straight) => boolean): OutboundBatch[] {
    const parcels = this.queue.takeUnwritten(({ frame }) => matches(frame));
    for (const parcel of parcels) this.#forget(parcel);
    return parcels;
  }
}
