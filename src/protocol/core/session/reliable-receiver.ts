import { Queue } from "../collections/queue.ts";
import { type Batch, type EpochId, lastOfBatch } from "../model/batch.ts";
import type { Direct } from "../model/message.ts";
import { stallResolutionMs } from "../timing/ack-delay.ts";
import { longAgo, never } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";
import { reliableLimits } from "./lane.ts";
import { hasAckDelay, type ReliableSender, smallMaxBytes } from "./reliable-sender.ts";
import type { LaneContext, RemoteProcess, Route } from "./remote-process.ts";
import { SliceJoiner } from "./slicer.ts";
import { subjectOf } from "./subject.ts";

/** How long the ack of a request waits to be piggybacked on the reply. */
export const requestAckDelayMs = 50;
/** How long the ack of a reply waits for the next request. It is short, because a closing responder waits for it. */
const replyAckDelayMs = 5;
/**
 * Only bursts of at least this size get an ack that reports its own delay. Smaller ones cannot fill the sender's
 * window, so the extra frame would only add load to a saturated machine.
 */
const burstMinBytes = 4_096;

/** Why a receiver refuses a direct message. `gone`: it is shutting down. `busy`: too many messages wait for a reader. */
export type MessageRefusal = "gone" | "busy";
/** Decides whether a direct message on this topic, from this process, may be acknowledged. */
export type AdmissionTest = (topic: string, sender: EpochId) => boolean;
/** The outcome of all admission tests for one frame. */
export type RefusalTest = (topics: readonly string[], sender: EpochId) => MessageRefusal | undefined;

/**
 * The receiving half of a session's reliable lane: accepts frames in order, reassembles slices and schedules acks.
 *
 * It either owes an ack by {@link ackAt}, or owes none.
 *
 * Invariants:
 * - Only the next sequence number is accepted, unless the sender has abandoned the numbers before a frame.
 * - A message is refused with a `no-handler` reply, which is empty for `gone` and has one byte for `busy`. Acks are
 *   cumulative, so they stay below that message until its sender has dropped it, which the sender's next frame or its
 *   ack of the reply shows.
 *
 * Specification: docs/internals/protocol/sessions.md#direct-messages
 */
export class ReliableReceiver {
  /** The last sequence number accepted. */
  readonly receivedSeq: number;
  /** When the pending ack is due, or `never`. */
  readonly ackAt: number = never;
  readonly joiner = new SliceJoiner();
  readonly #writable: Writable<ReliableReceiver> = this;
  readonly #remote: RemoteProcess;
  readonly #sender: ReliableSender;
  readonly #context: LaneContext;
  /** The numbers of refused messages that their sender may still hold. */
  readonly #refused = new Queue<number>();
  /** The route of the last frame, on which the ack returns. */
  #ackRoute: Route | undefined;
  #unackedBytes = 0;
  /** The earliest time at which an unacknowledged frame may have arrived. */
  #arrivedAt = never;
  /** Whether the pending ack covers a slice. The sender uses such acks to measure the link. */
  #coversSlice = false;
  /** The payload bytes received since the last pause in traffic, and when the last frame arrived. */
  #burstBytes = 0;
  #receivedAt = longAgo;

  constructor(remote: RemoteProcess, sender: ReliableSender, context: LaneContext, receivedSeq: number) {
    this.#remote = remote;
    this.#sender = sender;
    this.#context = context;
    this.receivedSeq = receivedSeq;
  }

  /** @returns the frame's message, unless it is a duplicate, out of order, refused, or still missing slices */
  receive(now: number, route: Route, frame: Direct, refusalOf: RefusalTest): Direct | undefined {
    const { batch, first, kind } = frame;
    // A frame on a connection that the sender has given up may arrive last. An ack on that one alone would be lost.
    if (route !== this.#ackRoute && hasAckDelay(route) && hasAckDelay(this.#ackRoute)) this.sendAckBy(Number.MAX_VALUE);
    this.#writable.receivedSeq = Math.max(this.receivedSeq, first - 1);
    while (this.#refused.first !== undefined && this.#refused.first < first) this.#refused.shift();
    const isNext =
      batch.seq === this.receivedSeq + 1 &&
      (kind !== "question" || this.#sender.replies.count < reliableLimits.replies);
    const taken = isNext ? this.joiner.take(frame, this.#context.maxPayloadBytes) : "refused";
    if (taken !== "refused") this.#writable.receivedSeq = lastOfBatch(batch);
    const message = typeof taken === "string" ? undefined : taken;
    const isForReaders = message?.kind === "message" && subjectOf(message).type === "application";
    const refusal = isForReaders ? refusalOf(batch.topics, batch) : undefined;
    const isRefused = refusal !== undefined;
    if (isRefused) this.#refused.push(batch.seq);
    if (message?.kind === "no-handler")
      this.#sender.dropRefused(now, message.about, message.batch.payloadBytes === 0 ? "gone" : "busy");
    this.#unackedBytes += batch.payloadBytes;
    // Bulk data is acknowledged at once, because the sender sizes its windows by the timing of these acks.
    const isPrompt = kind === "message" || taken !== frame || this.#unackedBytes > smallMaxBytes;
    const delayMs = isPrompt ? 0 : kind === "question" ? requestAckDelayMs : replyAckDelayMs;
    this.#writable.ackAt = Math.min(this.ackAt, now + delayMs);
    this.#ackRoute = route;
    if (taken !== frame) this.#context.links.timingAcks();
    this.#arrivedAt = Math.min(this.#arrivedAt, now - this.#context.links.stalledMs);
    this.#coversSlice ||= taken !== frame;
    this.#burstBytes = batch.payloadBytes + (now - this.#receivedAt > stallResolutionMs ? 0 : this.#burstBytes);
    this.#receivedAt = now;
    this.#sender.acked(now, frame.heard);
    this.#sender.resume(now);
    if (isRefused) this.#refuse(now, batch, refusal);
    this.sendAckBy(now);
    if (this.ackAt !== never) this.#remote.schedule();
    return isRefused ? undefined : message;
  }

  /** Sends an ack that could not be piggybacked, if it is due by then. */
  sendAckBy(at: number): void {
    if (this.ackAt > at || this.#ackRoute === undefined) return;
    const isSent = this.#sendTimedAck(this.#context.io.clock.now);
    this.#clearAck();
    if (isSent) return;
    const { id: to, epoch: toEpoch } = this.#remote.process;
    const { contact, epoch: byEpoch } = this.#context.self;
    this.#context.send(this.#ackRoute, {
      type: "receipt",
      to,
      toEpoch,
      by: contact.id,
      byEpoch,
      seq: this.#ackSeq,
    });
  }

  /** Clears the pending ack, which the caller piggybacks on a frame. @returns the sequence number to acknowledge */
  takeAck(now: number): number {
    if (this.ackAt !== never) this.#sendTimedAck(now);
    this.#clearAck();
    return this.#ackSeq;
  }

  get #ackSeq(): number {
    return this.#refused.first === undefined ? this.receivedSeq : this.#refused.first - 1;
  }

  /**
   * Sends the ack with its delay, if the sender could mistake that delay for a slow link. @returns whether it was sent
   */
  #sendTimedAck(now: number): boolean {
    const [link, delayMs] = [this.#ackRoute, now - this.#arrivedAt];
    const isLateBurst = this.#burstBytes >= burstMinBytes && delayMs > requestAckDelayMs + stallResolutionMs;
    if (!this.#coversSlice && !isLateBurst) return false;
    // A timed ack names no destination, so a relay would apply it to its own session.
    if (!hasAckDelay(link) || link.hello.self.id !== this.#remote.process.id) return false;
    this.#context.links.sendOnConnection(link, { type: "timed-receipt", seq: this.#ackSeq, sentAt: now, delayMs });
    return true;
  }

  #clearAck(): void {
    this.#writable.ackAt = this.#arrivedAt = never;
    this.#unackedBytes = 0;
    this.#coversSlice = false;
  }

  #refuse(now: number, { seq, topics, publishedAt }: Batch, refusal: MessageRefusal): void {
    const contents = [{ topic: topics[0]!, payload: new Uint8Array(refusal === "busy" ? 1 : 0) }];
    const reply = { kind: "no-handler", about: seq, orderingKey: "none", contents, publishedAt } as const;
    this.#sender.send(now, reply, (at, isAcked) => {
      if (isAcked) this.#onRefusalAcked(at, seq);
    });
  }

  /**
   * The sender has dropped a refused message, so the accepted messages behind it can be acknowledged. Without this, they
   * would wait for the sender's next frame, which may be a retransmission a second later.
   */
  #onRefusalAcked(now: number, seq: number): void {
    if (this.#refused.first !== seq) return;
    this.#refused.shift();
    if (this.#ackSeq <= seq) return;
    this.#writable.ackAt = Math.min(this.ackAt, now);
    this.#remote.schedule();
  }
}
