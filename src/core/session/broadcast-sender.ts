/**
 * The drop-oldest lane of a session, in both directions: broadcasts from their origin to one reader.
 *
 * A parcel has the same number in all sessions, so all readers that are owed no ack get the same frame. Acks are lazy.
 * Gossip repairs a retained batch that is dropped here. For unretained ones, the reader is told how many it has lost.
 */

import { includes, subtract } from "../collections/ranges.js";
import { broken } from "../invariant.js";
import { type Batch, lastOfBatch } from "../model/batch.js";
import type { Dropped, Ranges, Straight } from "../model/message.js";
import { never } from "../timing/timers.js";
import type { Writable } from "../writable.js";
import { ackDelayMs, ackEveryBytes, type BroadcastReceiver, retainedAckDelayMs } from "./broadcast-receiver.js";
import type { InterestExchange } from "./interest-exchange.js";
import { Lane, broadcastLimits as limits } from "./lane.js";
import type { LossReporter } from "./loss-reporter.js";
import type { ReliableSender } from "./reliable-sender.js";
import type { LaneContext, RemoteProcess } from "./remote-process.js";
import { encodeSubject } from "./subject.js";
import type { SubscriptionFilter } from "./subscription-filter.js";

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
  asked: BroadcastSender | undefined;
  /** Number of peers that it goes to, or may go to. */
  readers: number;
  /** Number of lanes that have it. The batch is held while any does. */
  lanes: number;
  isAcked: boolean;
  /** Whether its readers announce it: they were asked to, or its audience lacks a peer. */
  isAnnounced: boolean;
  /** The bytes of all copies up to its own, and those of them that had no ack then: see `fanout/bandwidth-estimator.ts`. */
  sentOffset: number;
  inFlightBytes: number;
}

/** Is told what becomes of parcels. */
export interface BatchObserver {
  /** A parcel has its first ack. `by` is undefined if it was relayed. */
  acked(now: number, outbound: OutboundBatch, by: BroadcastSender | undefined): void;
  /** One of its possible readers does not subscribe to a parcel, or is gone. */
  unwanted(now: number, outbound: OutboundBatch): void;
  /** More is known of which parcels a process wants. */
  interestChanged(now: number, remote: RemoteProcess): void;
}

/** The parts of its session that the sender uses. */
interface SessionParts extends RemoteProcess {
  readonly filter: SubscriptionFilter;
  readonly interest: InterestExchange;
  readonly losses: LossReporter;
  readonly broadcastIn: BroadcastReceiver;
  readonly reliableOut: ReliableSender;
}

type Context = LaneContext & { readonly observer: BatchObserver };

/** Batches that a process does not read are held back up to this size. */
const heldMaxBytes = 65_536;

/** The drop-oldest lane of one session. */
export class BroadcastSender {
  readonly queue = new Lane<OutboundBatch>();
  /** Since when an ack is expected, and how long the process may delay it. */
  readonly waitingSince: number = never;
  readonly expectedDelayMs: number = 0;
  /** Whether the reader has fallen too far behind to be waited for. */
  readonly isLagging: boolean = false;
  /** Parcels that have moved to the reliable lane. Later ones must not overtake them. */
  readonly relayed: number = 0;
  readonly remote: RemoteProcess;
  readonly filter: SubscriptionFilter;
  readonly #writable: Writable<BroadcastSender> = this;
  readonly #receiver: BroadcastReceiver;
  readonly #interest: InterestExchange;
  readonly #losses: LossReporter;
  readonly #reliable: ReliableSender;
  readonly #context: Context;
  /** The queued parcels that the process gets only for retention, in whole or in part, and how much of each. */
  readonly #unsubscribed = new Map<OutboundBatch, number>();
  #unsubscribedBytes = 0;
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

  constructor(session: SessionParts, context: Context) {
    this.remote = session;
    this.filter = session.filter;
    this.#interest = session.interest;
    this.#losses = session.losses;
    this.#receiver = session.broadcastIn;
    this.#reliable = session.reliableOut;
    this.#context = context;
  }

  /** Whether anything waits for an ack. */
  get isAwaited(): boolean {
    if (this.remote.reach === "legacy") return false;
    const isDue = (this.queue.first?.frame.number ?? never) <= this.#dueUpTo;
    return (
      isDue ||
      this.#dropped !== undefined ||
      this.#interest.isAwaited ||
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
    return this.#losses.pending.size > 0 && this.filter.isInterestKnown;
  }

  /** Whether a dial would be of use. It is not while the table has yet to say whether the process reads a parcel. */
  get needsLink(): boolean {
    if (!this.isAwaited) return false;
    return this.#interest.isAwaited || this.queue.first?.frame.isRetained !== false || this.filter.isInterestKnown;
  }

  /** More is known of the subscriptions. Parcels that have waited for that are written or dropped. */
  interestChanged(now: number): void {
    this.filter.invalidate();
    this.#context.observer.interestChanged(now, this.remote);
    if (this.#unsureUpTo > 0 && this.filter.isInterestKnown) {
      const isUnwanted = ({ isRetained, batch, number }: Straight): boolean =>
        !isRetained && number <= this.#unsureUpTo && !this.filter.reads(batch.topics);
      for (const outbound of this.#discard(isUnwanted)) this.#context.observer.unwanted(now, outbound);
      this.#unsureUpTo = 0;
    }
    this.release(now);
  }

  /** The session has another link, or none. */
  linkChanged(now: number): void {
    const { link, reach } = this.remote;
    this.queue.rewind();
    // Gossip repairs these. If a full uplink has caused the stall, second copies would keep it full.
    if (reach === "stalled") this.#discard(({ isRetained }) => isRetained);
    this.#isDropWritten = false;
    this.#askedUpTo = 0;
    if (link === undefined) return;
    if (this.#interest.isUnacked) this.#interest.sendOwn(now);
    this.#receiver.onConnected();
    this.write(now);
  }

  /** Adds a parcel. It may be held back if the process need not read, confirm or forward it. @returns whether it is */
  add(now: number, outbound: OutboundBatch): boolean {
    const { queue } = this;
    const { number, isRetained, batch, forward } = outbound.frame;
    const isSubscribed = !isRetained || this.filter.reads(batch.topics, true);
    const isDue = isSubscribed || outbound.asked === this || forward !== undefined;
    if (number <= this.#lastNumber) broken("parcels come in the order of their numbers");
    if (!outbound.trustsTable || this.filter.tableEntry === undefined) {
      if (this.#interest.theirs === undefined && this.#context.topics.needsDirectQuery(this.remote.process.id))
        this.#interest.request(now);
      if (!isRetained && !this.filter.isInterestKnown) this.#unsureUpTo = number;
    }
    const mayHold = !isDue && this.#knowsPublisher;
    if (isRetained) this.#knowsPublisher = true;
    else this.#lastUnretained = number;
    // Acks are lazy, so under steady traffic the queue is never empty.
    if (this.remote.reach === "healthy" && queue.bytes < 2 * ackEveryBytes) this.#writable.isLagging = false;
    if (outbound.lanes++ === 0) batch.hold?.();
    queue.push(outbound);
    if (!isSubscribed) this.#countUnsubscribed(outbound, outbound.bytes);
    // This takes a pass over the messages, so it is skipped for a reader that keeps up.
    else if (batch.topics.length > 1 && queue.bytes > 2 * ackEveryBytes)
      this.#countUnsubscribed(outbound, this.#unsubscribedBytesOf(batch));
    this.#lastNumber = number;
    // A dropped parcel frees the window, so from here on only a congested link limits the writing.
    while (queue.bytes > limits.queueBytes && queue.size > 1) {
      this.#writable.isLagging = true;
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
    if (this.#hasSkipped) this.#losses.flush(now);
    while (!link.isCongested && queue.writtenBytes < limits.windowBytes) {
      if (this.#dropped !== undefined && !this.#isDropWritten) {
        this.#isDropWritten = true;
        this.remote.sendControl(this.#dropped);
      }
      if (queue.next === undefined) return;
      const { frame, publishedAt, isAwaited, asked } = queue.next;
      if (frame.number > this.#dueUpTo || (!frame.isRetained && frame.number <= this.#unsureUpTo)) return;
      queue.advance();
      // One millisecond less, because clocks count whole milliseconds: no message may seem older than it is.
      const ageMs = Math.max(0, now - publishedAt - 1);
      const wantsReceipt = isAwaited && (asked === this || asked === undefined);
      const heard = this.#receiver.ackAt === never ? 0 : this.#receiver.takeAck();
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
    if (this.#hasSkipped && (link !== undefined || reach === "unreachable")) this.#losses.flush(now);
    if (this.#hasSkipped && now < this.#reportAt) this.#context.checkBy(this.#reportAt);
    // Parcels that are under way would count at the reader, but not yet here.
    if (reach !== "unreachable" || this.#dropped === undefined || !this.#isDropUrgent || this.relayed > 0) return;
    this.#isDropUrgent = false;
    this.#losses.relay(now, this.#dropped);
  }

  /** Asks for the ack of all written parcels, once. @returns whether it has asked */
  askForAck(): boolean {
    const upTo = (this.queue.next?.frame.number ?? this.#lastNumber + 1) - 1;
    if (this.queue.writtenCount === 0 || upTo <= this.#askedUpTo) return false;
    this.#askedUpTo = upTo;
    this.#receiver.sendAck("receipt");
    return true;
  }

  /** Empties the lane, because the process has ended or no link reaches it. */
  giveUp(now: number): void {
    while (this.queue.size > 0) {
      const outbound = this.#shift();
      if (!outbound.frame.isRetained) this.relay(now, outbound);
    }
  }

  /**
   * Moves an unretained parcel to the reliable lane, which a neighbor can relay, and which release 0.2 reads. Its
   * `about` is the batch's first number, so that a batch that has come both ways is delivered once.
   */
  relay(now: number, outbound: OutboundBatch): void {
    const { supportsFanout, isListed, isPresent } = this.remote;
    const { seq, messages: contents, publishedAt } = outbound.frame.batch;
    const ended = (then: number, isAcked: boolean): void => {
      this.#writable.relayed--;
      // The reader counts only what has come with its number.
      if (supportsFanout || !isAcked) this.lose(outbound, isAcked);
      if (isAcked) this.#context.observer.acked(then, outbound, undefined);
      else this.#context.observer.unwanted(then, outbound);
      this.write(then);
      this.#context.checkBy(then);
    };
    const about = encodeSubject(supportsFanout ? { type: "relayed-batch", seq } : { type: "application" });
    this.#writable.relayed++;
    if (!isListed || !isPresent) ended(now, false);
    else this.#reliable.send(now, { kind: "message", orderingKey: "message", about, contents, publishedAt }, ended);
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
      const outbound = this.#shift();
      if (!outbound.frame.isRetained) this.#settledCount += outbound.frame.batch.count;
      if (!outbound.isAcked) this.#context.observer.acked(now, outbound, this);
    }
    if (queue.size < before || knowsDrop) this.progressed(now);
  }

  /** The link works in both directions. */
  progressed(now: number): void {
    this.remote.markHealthy();
    this.#writable.waitingSince = never;
    if (this.isAwaited) this.expectAck(now);
    if (this.queue.next !== undefined || this.#dropped !== undefined) this.write(now);
  }

  /** Starts the wait for an ack, unless one is under way. */
  expectAck(now: number): void {
    const isLazy = this.#lastUnretained < (this.queue.first?.frame.number ?? 0) && !this.#interest.isAwaited;
    if (this.waitingSince !== never && (isLazy || !this.#isWaitLazy)) return;
    const delayMs = isLazy ? retainedAckDelayMs(this.#context, this.remote.process.id) : ackDelayMs;
    this.#isWaitLazy = isLazy;
    // Where lazy acks are no later than others, the wait that is under way goes on.
    if (this.waitingSince === never || delayMs < this.expectedDelayMs) this.#writable.waitingSince = now;
    this.#writable.expectedDelayMs = delayMs;
    this.#context.checkBy(now + delayMs);
  }

  /** Restarts the ack timeout. */
  restartWait(now: number): void {
    this.#writable.waitingSince = now;
  }

  /** Cancels the ack timeout. */
  stopWait(): void {
    this.#writable.waitingSince = never;
  }

  /** Exempts the receiver from backpressure until it has caught up. */
  markLagging(): void {
    this.#writable.isLagging = true;
  }

  #shift(): OutboundBatch {
    const outbound = this.queue.shift();
    this.#forget(outbound);
    return outbound;
  }

  #forget(outbound: OutboundBatch): void {
    if (this.#unsubscribed.size > 0) {
      this.#unsubscribedBytes -= this.#unsubscribed.get(outbound) ?? 0;
      this.#unsubscribed.delete(outbound);
    }
    if (--outbound.lanes === 0) outbound.frame.batch.release?.();
  }

  #countUnsubscribed(outbound: OutboundBatch, bytes: number): void {
    this.#unsubscribed.set(outbound, bytes);
    this.#unsubscribedBytes += bytes;
  }

  #unsubscribedBytesOf({ topics, messages }: Batch): number {
    const others = new Set(topics.filter((topic) => !this.filter.reads([topic], true)));
    if (others.size === 0) return 0;
    return messages.reduce((sum, { topic, payload }) => sum + (others.has(topic) ? payload.length : 0), 0);
  }

  /** Removes the unwritten parcels that match. */
  #discard(matches: (frame: Straight) => boolean): OutboundBatch[] {
    const batches = this.queue.takeUnwritten(({ frame }) => matches(frame));
    for (const outbound of batches) this.#forget(outbound);
    return batches;
  }
}
