import { type Batch, NewBatch, unretainedSeqMin } from "../model/batch.ts";
import type { PeerId } from "../model/identity.ts";
import { smallNetworkMax } from "../model/members.ts";
import type { Dropped, Straight, StraightReceipt } from "../model/message.ts";
import type { Gap } from "../peer-events.ts";
import { longAgo, never } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";
import { type Arrival, EarlyBatches } from "./early-batches.ts";
import type { InterestExchange } from "./interest-exchange.ts";
import { broadcastLimits } from "./lane.ts";
import type { LaneContext, RemoteProcess } from "./remote-process.ts";

/** How long an ack waits to be piggybacked on a batch in the other direction. */
export const ackDelayMs = 1_500;
/** For retained batches, the delay grows by {@link ackDelayMs} per this many peers, up to the factor below. */
const peersPerAckDelay = 6;
const ackDelayFactorMax = 20;
/** The receiver acknowledges at once after an eighth of the sender's window. */
export const ackEveryBytes = broadcastLimits.windowBytes / 8;

/** The size of a batch in queues and windows, including an estimate of its overhead. */
export function queuedBytesOf({ payloadBytes, count }: Batch): number {
  return payloadBytes + 2 * count + 200;
}

/**
 * How long the ack of a retained batch may be delayed between this peer and another.
 *
 * In a large network, batches from any one publisher are rare, so a short delay would cost one ack frame per batch and
 * receiver. A longer delay is safe, because anti-entropy finds a lost retained batch within seconds.
 */
export function retainedAckDelayMs({ members, topics }: LaneContext, id: PeerId): number {
  if (members.present <= smallNetworkMax || topics.needsDirectQuery(id)) return ackDelayMs;
  return ackDelayMs * Math.min(ackDelayFactorMax, members.present / peersPerAckDelay);
}

/**
 * The receiving half of a session's drop-oldest lane: discards duplicates, schedules acks and detects gaps.
 *
 * It either owes an ack by {@link ackAt}, or owes none.
 *
 * Invariants:
 * - Frame numbers and unretained sequence numbers only increase, so a batch that arrives both directly and through a
 *   relay is accepted once.
 * - Each unretained message is counted once, as either received or lost.
 *
 * Specification: docs/internals/protocol/broadcast.md#acknowledgements-and-backpressure
 */
export class BroadcastReceiver {
  /** When the pending ack is due, or `never`. */
  readonly ackAt: number = never;
  /** When the last retained batch arrived, and the sequence number of its last message. */
  readonly retainedAt: number = longAgo;
  readonly retainedSeq: number = 0;
  readonly #writable: Writable<BroadcastReceiver> = this;
  readonly #remote: RemoteProcess;
  readonly #interest: InterestExchange;
  readonly #context: LaneContext;
  /** The highest frame number received from the publisher itself, and the bytes received since the last ack. */
  #receivedNumber = 0;
  #unackedBytes = 0;
  /**
   * The highest frame number received from a zone relay. Numbers are not signed, so this one never decides that a frame
   * from the publisher is a duplicate.
   */
  #passedNumber = 0;
  #early: EarlyBatches | undefined;
  /** The frame on whose arrival the publisher wants an ack, or `never`. */
  #requestedNumber = never;
  /** How many unretained messages were received or reported as lost, and the sequence number of the last one. */
  #accountedCount = 0;
  #accountedSeq = unretainedSeqMin - 1;
  /** All losses up to this sequence number have been reported. */
  #reportedSeq = unretainedSeqMin - 1;
  #unretainedAt = longAgo;

  constructor(remote: RemoteProcess, interest: InterestExchange, context: LaneContext) {
    this.#remote = remote;
    this.#interest = interest;
    this.#context = context;
  }

  /** All frames up to this number have arrived, or will not be sent again. */
  get #position(): number {
    return Math.max(this.#receivedNumber, this.#passedNumber);
  }

  /** Keeps a frame for {@link takeEarly} if its predecessor has not arrived. @returns whether it is that early */
  holdBack(frame: Straight, isPassed: boolean): boolean {
    if (frame.after === undefined || frame.after <= this.#position) return false;
    this.#early ??= new EarlyBatches();
    this.#early.add({ frame, isPassed }, queuedBytesOf(frame.batch));
    return true;
  }

  /** The next frame that was held back, if its predecessor has now arrived. */
  takeEarly(): Arrival | undefined {
    return this.#early?.takeAfter(this.#position);
  }

  /**
   * Stops holding frames back, because their publisher has ended. Gossip repairs the retained batches, but nobody else
   * can supply an unretained one. No frame counts as acknowledged, so a publisher that returns sends them all again.
   *
   * @returns the new unretained batches, in order
   */
  endEarly(): Straight[] {
    const frames = this.#early?.frames ?? [];
    this.#early = undefined;
    return frames.filter((frame) => {
      if (frame.isRetained || !this.#acceptUnretained(frame.batch)) return false;
      this.#reportedSeq = this.#accountedSeq;
      return true;
    });
  }

  /** Acknowledges as soon as the frame with this number has arrived. */
  requestAck(number: number): void {
    if (number <= this.#position) this.sendAck("nothing");
    else this.#requestedNumber = number;
  }

  /**
   * Records a batch and schedules its ack.
   *
   * @param isPassed - whether it comes from a zone relay
   * @returns false for a duplicate
   */
  receive(now: number, { number, batch, isRetained, wantsReceipt }: Straight, isPassed = false): boolean {
    let isNew = number > (isPassed ? this.#position : this.#receivedNumber);
    if (isNew) {
      if (isPassed) this.#passedNumber = number;
      else this.#receivedNumber = number;
      if (isRetained) {
        this.#writable.retainedAt = now;
        this.#writable.retainedSeq = Math.max(this.retainedSeq, batch.seq + batch.count - 1);
      } else {
        isNew = this.#acceptUnretained(batch);
        if (isNew) this.#reportedSeq = this.#accountedSeq;
      }
    }
    this.#unackedBytes += queuedBytesOf(batch);
    const isRequested = number >= this.#requestedNumber;
    if (isRequested) this.#requestedNumber = never;
    if (wantsReceipt || isRequested || this.#unackedBytes >= ackEveryBytes) this.sendAck("nothing");
    else if (isRetained ? this.ackAt === never : this.ackAt > now + ackDelayMs) {
      this.#writable.ackAt =
        now + (isRetained ? retainedAckDelayMs(this.#context, this.#remote.process.id) : ackDelayMs);
      this.#context.checkBy(this.ackAt);
    }
    return isNew;
  }

  /** Restores an unretained batch that arrived in the reliable lane. @returns undefined for a duplicate */
  receiveRelayed(seq: number, { origin, epoch, publishedAt, address, messages }: Batch): Batch | undefined {
    const original = new NewBatch({ origin, epoch, seq, publishedAt, address }, messages);
    return this.#acceptUnretained(original) ? original : undefined;
  }

  /** Records when the next unretained batch entered the network. As in `Sequencer.timeOf`, these times never decrease. */
  dateUnretained(estimate: number): number {
    this.#unretainedAt = Math.max(this.#unretainedAt, estimate);
    return this.#unretainedAt;
  }

  /** The publisher has dropped batches for this peer. @returns the gap, if any of their messages never arrived */
  receiveDrop({ number, count: all, seq: last }: Dropped): Gap | undefined {
    const first = this.#reportedSeq + 1;
    const count = number > this.#receivedNumber ? Math.min(all - this.#accountedCount, last - first + 1) : 0;
    this.#receivedNumber = Math.max(this.#receivedNumber, number);
    // Relayed batches that overtake this frame inflate our count and can hide a loss. In that case, leave the range
    // open so that the next `dropped` frame reports the loss.
    if (last >= this.#accountedSeq) this.#accountedSeq = this.#reportedSeq = last;
    this.sendAck("nothing");
    if (count <= 0) return undefined;
    this.#accountedCount += count;
    return { origin: this.#remote.process.id, epoch: this.#remote.process.epoch, first, last, count };
  }

  /** Repeats the last ack and any request for interest, which may have been lost with the previous connection. */
  onConnected(): void {
    const { isAsking } = this.#interest;
    if (isAsking || this.#position > 0) this.sendAck(isAsking ? "interest" : "nothing");
  }

  sendAck(wants: StraightReceipt["wants"]): void {
    this.#remote.sendControl({
      type: "straight-receipt",
      heard: this.takeAck(),
      version: this.#interest.version,
      wants,
    });
  }

  /** Clears the pending ack, which the caller must send. @returns the frame number to acknowledge */
  takeAck(): number {
    this.#writable.ackAt = never;
    this.#unackedBytes = 0;
    return this.#position;
  }

  /** @returns false if this batch, or a later one, has already been accepted */
  #acceptUnretained({ seq, count }: Batch): boolean {
    if (seq <= this.#accountedSeq) return false;
    this.#accountedCount += count;
    this.#accountedSeq = seq + count - 1;
    return true;
  }
}
