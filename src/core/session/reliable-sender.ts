/**
 * The reliable lane of a session, in both directions: messages, questions and replies, each once. Control messages
 * share its numbers, because a cancellation must not overtake its call, but not its limits. A large payload goes in
 * slices, and frames with another ordering key overtake it.
 *
 * A reply goes to the process that has asked, whatever the directory says: the asker may be too new to be listed, or
 * be taken for dead and still wait. An answer that can't be delivered becomes a short failure, which is parked until
 * the asker is back.
 *
 * A peer that shuts down refuses a message with a `no-handler` reply. Acks are cumulative, so they stay below that
 * message until its sender has dropped it. Releases up to 0.4 ignore the reply, and fail the message at the goodbye.
 */

import { questionFloorOf } from "../../compat/core/session/direct-links.js";
import { Queue } from "../collections/queue.js";
import { broken } from "../invariant.js";
import type { PooledConnection } from "../links/connection.js";
import { type Batch, type Content, lastOfBatch, NewBatch } from "../model/batch.js";
import type { Direct, DirectKind } from "../model/message.js";
import type { DirectFailure } from "../peer-events.js";
import { AckDelay, type AckTiming } from "../timing/ack-delay.js";
import { backoffMs } from "../timing/backoff.js";
import { MinRttEstimator } from "../timing/min-rtt.js";
import { never } from "../timing/timers.js";
import type { Flow } from "../timing/uplink-window.js";
import type { Writable } from "../writable.js";
import { Lane, reliableLimits as limits } from "./lane.js";
import type { LaneContext, RemoteProcess, Route } from "./remote-process.js";
import { sliceOf } from "./slicer.js";
import { isReply } from "./subject.js";

/**
 * A frame never overtakes an earlier one with the same key:
 *
 * - a number: the replies to that call
 * - `job`: a dispatcher's jobs, and all that states its demand
 * - a kind: it also waits for the frames of that kind that have the key `none`
 * - `none`: it may overtake any large payload
 */
export type OrderingKey = number | "job" | DirectKind | "none";

/** Messages that go out as one frame. */
export interface ReliableMessages {
  readonly kind: DirectKind;
  /** The number of the question that this answers. Otherwise 0, but see `BroadcastSender.relay`. */
  readonly about: number;
  /** At least one message. The caller must not change them afterwards. */
  readonly contents: readonly Content[];
  /** The time of the machine's clock, in milliseconds since 1970. */
  readonly publishedAt: number;
  /** Control messages are never refused. Default: false. */
  readonly isControl?: boolean;
  readonly orderingKey: OrderingKey;
  /** It waits for the window of slices even if it is small, because many more follow. Default: false. */
  readonly isBulk?: boolean | undefined;
}

/** Who is told the outcome: the application by its token, or a part of the core. */
type Outcome = number | ((now: number, isAcked: boolean) => void);

/** The parts of its session that the sender uses. */
interface SessionParts extends RemoteProcess {
  readonly reliableIn: { takeAck(now: number): number };
}

interface Entry {
  readonly messages: ReliableMessages;
  /** Its part of the payload. Each slice that is cut off becomes an entry of its own. */
  offset: number;
  bytes: number;
  /** The total that it counts in. */
  readonly load: { count: number; bytes: number };
  /** Undefined once it is told. */
  outcome: Outcome | undefined;
  /** Undefined until it is first written, which gives it its numbers. */
  batch: Batch | undefined;
  /** When it took its room in the window of slices; `never` if it has none. */
  slicedAt: number;
  /** When it was last written. */
  writtenAt: number;
}

/** The first retransmission timeout, as in RFC 6298. It doubles up to the limit. */
const retryMs = 1_000;
const retryMaxMs = 8_000;
/** A link without acks is replaced after this many timeouts: three seconds at first. */
const stuckRetries = 2;
/** Without a permit for second copies, nothing is retransmitted until the receiver has been silent for this long. */
const silenceMaxMs = 12_000;
/** A large frame gets the time that it needs at this speed. Older releases report no progress. */
const slowBytesPerMs = 250;
/** A payload up to one TLS record waits for no larger one with another ordering key. */
export const smallMaxBytes = 16_384;

/** See `windowMinBytes`. It is longer than a round trip over a satellite, or the window could not grow there. */
const rateMs = 1_000;

/** The key of the frames that must wait while this one does. */
function blockedKeyOf({ kind, orderingKey }: ReliableMessages): OrderingKey {
  return orderingKey === "none" ? kind : orderingKey;
}

/** Whether the other end of a route sends and reads timed receipts. */
export function hasAckDelay(route: Route | undefined): route is PooledConnection {
  return typeof route === "object" && route.capabilities.timedAcks;
}

/** Cuts the first bytes off an entry. The rest keeps the outcome. */
function cut(rest: Entry, bytes: number): Entry {
  const slice = { ...rest, bytes, outcome: undefined };
  rest.load.count++;
  rest.offset += bytes;
  rest.bytes -= bytes;
  return slice;
}

/** The reliable lane of one session. */
export class ReliableSender {
  /** What is queued, by the limit that applies. Replies have their own, because their sender can't slow down. */
  readonly requests = { count: 0, bytes: 0 };
  readonly replies = { count: 0, bytes: 0 };
  readonly control = { count: 0, bytes: 0 };
  /** The last number in each direction. */
  readonly sentSeq: number;
  /** When {@link timeout} must run, provided that the lane is active. */
  readonly retryAt: number = never;
  /** Whether it holds only failures for an absent asker. These cause no dials. */
  readonly isParked: boolean = false;
  readonly minRtt = new MinRttEstimator();
  readonly #writable: Writable<ReliableSender> = this;
  /** When the oldest unacknowledged frame was written, if it measures the distance. */
  #timedAt = never;
  readonly #remote: SessionParts;
  readonly #context: LaneContext;
  readonly #queue = new Lane<Entry>();
  /** Large entries that wait for room in the window of slices, and what must not pass them. */
  readonly #bulk = new Queue<Entry>();
  readonly #lastOfKey = new Map<OrderingKey, Entry>();
  readonly #slices: Flow;
  #writtenOn: Route | undefined;
  /** The payload that was acknowledged within {@link rateMs} before the last ack, and the time of that ack. */
  #recentBytes = 0;
  #ackedAt = -never;
  readonly #ackDelay = new AckDelay();
  #retries = 0;
  #expiresAt = never;

  constructor(remote: SessionParts, context: LaneContext, sentSeq: number) {
    this.sentSeq = sentSeq;
    this.#remote = remote;
    this.#context = context;
    this.#slices = context.io.admission.uplink.open(limits.windowBytes);
  }

  get isActive(): boolean {
    return this.#queue.size > 0 && !this.isParked;
  }

  send(now: number, messages: ReliableMessages, outcome: Outcome): void {
    const { requests, replies } = this;
    const wasActive = this.isActive;
    let entry = this.#entryOf(messages, outcome);
    if (entry.load === requests && requests.count > 0) {
      if (requests.bytes + entry.bytes > limits.requestBytes || requests.count >= limits.requests) {
        this.#settle(now, entry, "busy");
        return;
      }
    } else if (entry.load === replies) {
      if (replies.bytes >= limits.windowBytes && this.#context.replyBytes() >= limits.allReplyBytes)
        entry = this.#entryOf(this.#failureFor(messages, "its answer was dropped: too many answers wait"), outcome);
      // A peer that closes must not wait for an asker that is most likely dead.
      if (this.#isDead && this.#remote.ownRoute === undefined) this.#settle(now, entry, "gone");
    }
    this.#count(entry, 1);
    if (this.#isSliced(entry) || this.#lastOfKey.has(messages.orderingKey)) {
      this.#bulk.push(entry);
      this.#lastOfKey.set(blockedKeyOf(messages), entry);
      this.#slice(now);
    } else this.#queue.push(entry);
    if (wasActive) this.write(now);
    else this.#restart(now);
  }

  /** @returns a function that says whether the messages and questions that are queued now have had their outcome */
  barrier(): () => boolean {
    const open = this.#all.filter(({ load }) => load !== this.replies);
    return () => open.every((entry) => entry.outcome === undefined || this.#isAbandoned(entry));
  }

  /** The process has shown that it runs, so it gets the parked replies. */
  resume(now: number): void {
    if (this.isParked) this.#restart(now);
  }

  /** Writes what has room in the window, from the first unacknowledged frame if the route is new. */
  write(now: number): void {
    if (!this.isActive) return;
    const queue = this.#queue;
    const { id: to, epoch: toEpoch } = this.#remote.process;
    const route = this.#remote.route(now);
    const isRelayed = route !== this.#remote.ownRoute;
    if (route !== this.#writtenOn) {
      this.#writtenOn = route;
      queue.rewind();
      if (route !== undefined && !isRelayed) this.#retryLater(now);
    }
    if (route === undefined) return;
    while (queue.next && queue.writtenBytes < limits.windowBytes && queue.writtenCount < limits.windowFrames) {
      if (this.#isAbandoned(queue.next)) {
        for (const entry of queue.takeUnwritten((one) => this.#isAbandoned(one))) this.#release(entry);
        this.#slice(now);
        continue;
      }
      const unslicedBytes = queue.next.slicedAt === never ? queue.writtenBytes - this.#slices.usedBytes : 0;
      if (unslicedBytes >= Math.max(limits.windowMinBytes, this.#recentBytes)) return;
      const { kind, about } = queue.next.messages;
      const batch = queue.next.batch ?? this.#number(queue.next);
      if (batch === undefined) return;
      if (queue.writtenCount === 0) this.#timedAt = kind === "question" && queue.next.slicedAt === never ? now : never;
      queue.next.writtenAt = now;
      queue.advance();
      const heard = this.#remote.reliableIn.takeAck(now);
      // Earlier numbers were acknowledged or given up, so the receiver must not wait for them.
      const first = (queue.first?.batch ?? broken("frames are numbered in order")).seq;
      const frame: Direct = { type: "direct", to, toEpoch, kind, about, first, heard, batch };
      // The signature keeps a relay from forging frames in this peer's name.
      this.#context.send(route, isRelayed ? this.#context.self.signatures.sign(frame) : frame);
    }
  }

  /** The process has everything up to this number. @returns whether that is news */
  acked(now: number, seq: number, timing?: AckTiming): boolean {
    const queue = this.#queue;
    const before = queue.size;
    const ackTiming = timing ?? (hasAckDelay(this.#writtenOn) ? "prompt" : undefined);
    while (queue.first?.batch !== undefined && lastOfBatch(queue.first.batch) <= seq) {
      const { bytes, slicedAt, writtenAt } = queue.first;
      const ackDelayMs = this.#ackDelay.measure(now, writtenAt, ackTiming, this.#context.links.stalledMs);
      // A busy process acknowledges once per turn, so the window must last for that turn too.
      this.#recentBytes = bytes + this.#recentBytes * Math.max(0, 1 - (now - this.#ackedAt) / (rateMs + ackDelayMs));
      this.#ackedAt = now;
      if (slicedAt !== never) this.#slices.measured(now, bytes, slicedAt, ackDelayMs);
      if (slicedAt !== never) this.#context.links.onSliceAcked(now);
      this.#settle(now, this.#release(queue.shift()));
    }
    if (queue.size === before) return false;
    if (this.#timedAt !== never) this.minRtt.measured(now, now - this.#timedAt);
    this.#timedAt = never;
    if (this.#bulk.size > 0) this.#slice(now);
    if (this.#writtenOn !== undefined && this.#writtenOn === this.#remote.ownRoute) this.#remote.prove(now);
    if (queue.size > 0) this.#restart(now);
    return true;
  }

  /** The own route is gone, so a relay should take over unless a dial is quick. */
  retrySoon(now: number): void {
    if (!this.isActive || !this.#remote.isListed) return;
    this.#writable.retryAt = Math.min(this.retryAt, now + retryMs / 10);
    this.#remote.schedule();
  }

  timeout(now: number): void {
    if (this.isActive && this.retryAt <= now) {
      const { progressAt } = this.#remote;
      if (progressAt + limits.timeoutMs > this.#expiresAt) this.#setDeadlines(progressAt);
    }
    if (this.isActive && this.retryAt <= now) {
      const { load } = this.#context.io;
      if (load.afterTurns(this.#expiresAt - limits.timeoutMs, limits.timeoutMs) <= now) this.#expire(now);
      else this.#retry(now);
    }
  }

  /** Fails everything. Replies stay while their asker may run. They get new numbers; the asker ignores a second one. */
  giveUp(now: number, failure: DirectFailure): void {
    const keepsReplies = failure !== "left" && !this.#remote.isOver;
    while (this.#bulk.size > 0) this.#queue.push(this.#shiftBulk());
    for (let left = this.#queue.size; left > 0; left--) {
      const entry = this.#release(this.#queue.shift());
      const { messages, offset, bytes } = entry;
      this.#settle(now, entry, failure);
      // The last slice of a reply stands for all of it.
      if (entry.load !== this.replies || !keepsReplies || offset + bytes < messages.contents[0]!.payload.length)
        continue;
      const reply = failure === "timeout" ? this.#failureFor(messages, "its answer could not be delivered") : messages;
      this.#queue.push(this.#count(this.#entryOf(reply, undefined), 1));
    }
    this.#writable.isParked &&= this.#queue.size > 0;
  }

  /** Fails the message with this number, if there is one. Refusals come in order, so all before it was accepted. */
  dropRefused(now: number, seq: number): void {
    for (let index = 0; ; index++) {
      const entry = this.#queue.at(index);
      if (entry?.batch === undefined || entry.batch.seq > seq) return;
      if (entry.batch.seq < seq || entry.messages.kind !== "message") continue;
      this.#settle(now, entry, "gone");
      this.acked(now, lastOfBatch(entry.batch));
      return;
    }
  }

  get #isDead(): boolean {
    const { isListed, process } = this.#remote;
    return !isListed && this.#context.members.get(process.id)?.epoch === process.epoch;
  }

  get #all(): Entry[] {
    return [...this.#queue.toArray(), ...this.#bulk.toArray()];
  }

  #entryOf(messages: ReliableMessages, outcome: Outcome | undefined): Entry {
    let bytes = 0;
    for (const { payload } of messages.contents) bytes += payload.length;
    const load = isReply(messages) ? this.replies : messages.isControl ? this.control : this.requests;
    return { messages, offset: 0, bytes, load, outcome, batch: undefined, slicedAt: never, writtenAt: -never };
  }

  #count(entry: Entry, sign: 1 | -1): Entry {
    entry.load.count += sign;
    entry.load.bytes += sign * entry.bytes;
    return entry;
  }

  #shiftBulk(): Entry {
    const entry = this.#bulk.shift() ?? broken("only a waiting entry is removed");
    const key = blockedKeyOf(entry.messages);
    if (this.#lastOfKey.get(key) === entry) this.#lastOfKey.delete(key);
    return entry;
  }

  #release(entry: Entry): Entry {
    if (entry.slicedAt !== never) this.#slices.release(entry.bytes);
    return this.#count(entry, -1);
  }

  /** Older releases join no slices. Before there is a link, the table of topics tells: they are not in it. */
  #isSliced({ offset, bytes, messages }: Entry): boolean {
    if (offset > 0) return true;
    if ((bytes <= smallMaxBytes && !messages.isBulk) || messages.contents.length > 1) return false;
    const { link, process } = this.#remote;
    if (link === undefined) return this.#context.topics.of(process.id, process.epoch) !== undefined;
    return link.capabilities.sessions;
  }

  /** A call that nobody waits for is not sent any more. So its cancellation may pass it. */
  #isAbandoned({ messages, batch, outcome }: Entry): boolean {
    if (messages.kind !== "question" || messages.isControl || batch !== undefined) return false;
    return typeof outcome === "number" && this.#context.questions.get(outcome) === undefined;
  }

  /** Moves slices into the queue while their window has room. */
  #slice(now: number): void {
    for (let rest = this.#bulk.first; rest !== undefined; rest = this.#bulk.first) {
      const sliceBytes = this.#slices.nextSliceBytes(now);
      if (this.#isAbandoned(rest)) this.#release(this.#shiftBulk());
      else if (!this.#isSliced(rest)) this.#queue.push(this.#shiftBulk());
      else if (sliceBytes === 0) return;
      else {
        const entry = rest.bytes > sliceBytes ? cut(rest, sliceBytes) : this.#shiftBulk();
        this.#queue.push(entry);
        entry.slicedAt = now;
        this.#slices.take(entry.bytes);
      }
    }
  }

  /** @returns undefined if the entry must wait for the acks of all before it */
  #number(entry: Entry): Batch | undefined {
    const { contact, epoch } = this.#context.self;
    const { kind, contents, publishedAt } = entry.messages;
    if (kind === "question" && this.sentSeq < questionFloorOf(epoch)) {
      // The receiver skips numbers only below the first unacknowledged one.
      if (entry !== this.#queue.first) return undefined;
      this.#writable.sentSeq = questionFloorOf(epoch);
    }
    const seq = this.sentSeq + 1;
    const isSlice = entry.bytes < contents[0]!.payload.length;
    this.#writable.sentSeq += contents.length;
    if (kind === "question" && typeof entry.outcome === "number")
      this.#context.questions.numbered(entry.outcome, this.#remote.key, seq);
    const part = isSlice ? [sliceOf(contents[0]!, entry.offset, entry.bytes)] : contents;
    entry.batch = new NewBatch({ origin: contact.id, epoch, seq, publishedAt, address: contact.address }, part);
    return entry.batch;
  }

  #settle(now: number, entry: Entry, failure?: DirectFailure): void {
    const { outcome } = entry;
    entry.outcome = undefined;
    if (typeof outcome === "number") this.#context.settle(now, outcome, failure);
    else outcome?.(now, failure === undefined);
  }

  /** A short failure in place of an answer. `text` is ASCII. */
  #failureFor(reply: ReliableMessages, text: string): ReliableMessages {
    if (reply.kind !== "answer") return reply;
    const payload = Uint8Array.from(text.slice(0, this.#context.maxPayloadBytes), (letter) => letter.charCodeAt(0));
    return { ...reply, kind: "failure", contents: [{ topic: reply.contents[0]!.topic, payload }] };
  }

  /** Something has moved, so all deadlines begin again. */
  #restart(now: number): void {
    this.#writable.isParked = false;
    this.#setDeadlines(now);
    this.write(now);
  }

  #setDeadlines(progressAt: number): void {
    this.#retries = 0;
    this.#expiresAt = progressAt + limits.timeoutMs;
    this.#retryLater(progressAt);
  }

  #retryLater(now: number): void {
    const transferMs = Math.floor((this.#queue.first?.bytes ?? 0) / slowBytesPerMs);
    this.#writable.retryAt = now + Math.min(backoffMs(this.#retries, retryMs, retryMaxMs) + transferMs, retryMaxMs);
    this.#remote.schedule();
  }

  #retry(now: number): void {
    const remote = this.#remote;
    const { io, links } = this.#context;
    if (this.#isDead) for (const entry of this.#all) this.#settle(now, entry, "gone");
    // Under overload a link or a dial is slow, not stuck. Second copies would be as slow, and delay the first ones.
    const since = Math.max(this.#expiresAt - limits.timeoutMs, now - silenceMaxMs);
    const isSlow =
      !io.admission.permits("redundant") &&
      (since > now - silenceMaxMs || links.wasHeardSince(remote.process.id, since));
    // A process that runs late has delayed its own dial. Once relayed, a question could not move to another responder.
    const awaitsDial =
      !io.admission.permits("optional") && remote.isDialing && remote.dials === 1 && this.#writtenOn === undefined;
    if ((isSlow && remote.isConnected) || awaitsDial) {
      // On a grid, so that all sessions share one wake-up.
      this.#writable.retryAt = (Math.floor(now / retryMs) + 2) * retryMs;
      return;
    }
    if (remote.reroute(now, ++this.#retries % stuckRetries === 0)) this.#queue.rewind();
    this.#retryLater(now);
    this.write(now);
  }

  #expire(now: number): void {
    const { isListed } = this.#remote;
    const all = this.#all;
    const isAwaited = ({ outcome }: Entry) => typeof outcome === "number" && this.#context.questions.get(outcome);
    // A question has its own time limit. It keeps its number, or it could run twice, so all before it must stay too.
    if (!isListed || !all.some(isAwaited)) this.giveUp(now, "timeout");
    else for (const entry of all) if (entry.messages.kind !== "question") this.#settle(now, entry, "timeout");
    if (this.#queue.size === 0) return;
    if (isListed) this.#restart(now);
    else this.#writable.isParked = true;
  }
}
