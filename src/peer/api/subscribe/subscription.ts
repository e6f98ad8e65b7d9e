// The types use `Symbol.asyncDispose`, which a user's `lib` setting may not include.
/// <reference lib="esnext.disposable" preserve="true" />
/**
 * A subscription: messages as an async iterator.
 *
 * ```ts
 * for await (const message of peer.subscribe("news")) console.log(message.text());
 * ```
 */

import type { Batch } from "../../../protocol/core/model/batch.ts";
import { abortError, HearsayError } from "../errors.ts";
import { isExpired } from "../messages/message-note.ts";
import type { ReceivedMessage } from "../messages/received-message.ts";
import { ReaderGate } from "../scheduling/reader-gate.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { onAbort, type Wait } from "../scheduling/waiting.ts";
import type { DirectDelivery } from "./direct-delivery.ts";
import { type BufferLimits, MessageBuffer, type Overflow } from "./message-buffer.ts";
import { adminReaders, type SubscriptionIndex, type Reader as TopicReader } from "./subscription-index.ts";
import type { TopicFilter, TopicMatch } from "./topic-filter.ts";

/** Options of `peer.subscribe`. */
export interface SubscribeOptions {
  /** How the topic is compared. Default: `prefix`. */
  readonly match?: TopicMatch | undefined;
  /** Ends the iteration with an `AbortError`, and discards the buffer as `Subscription.return` does. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Order of the messages:
   *
   * - `origin`: messages of one publisher in the order in which it published them. A message waits for missing earlier
   *   ones, until they arrive or are reported as a `gap`. The default.
   * - `any`: each message at once.
   */
  readonly order?: "origin" | "any" | undefined;
  /**
   * Earlier messages:
   *
   * - `retained`: first the messages that this peer remembers, and those that it still fetches. The default.
   * - `none`: new messages only. A message that is on its way at that moment may arrive too.
   *
   * The first reader of a topic gets the direct messages that wait for it in both cases. A later reader gets them only
   * with `retained`, so choose `none` if a late message for the previous reader would mislead this one.
   */
  readonly history?: "retained" | "none" | undefined;
  /**
   * Messages that may wait for the subscriber, from 1 to `Infinity`. Default: 32,768. Use more than `reorderMax`,
   * because that many can be released at once when a missing message arrives. Replayed messages don't count.
   */
  readonly bufferMax?: number | undefined;
  /** Payload bytes that may wait for the subscriber. Default: 32 MiB. One message is always accepted. */
  readonly bufferMaxBytes?: number | undefined;
  /**
   * What happens when the buffer is full:
   *
   * - `error`: the subscriber gets the messages in the buffer, and then an `overflow` error. The default.
   * - `drop-oldest`, `drop-newest`: messages are lost, and the iteration continues. Such a subscription does not wait
   *   for the backlog that other senders have caused at other handlers.
   *
   * In all cases, `dropped` counts the lost messages, and the peer emits an `overflow` event.
   */
  readonly overflow?: Overflow | undefined;
}

/**
 * The messages of one topic, or of all, each once. The subscription starts with the call of `subscribe`, not with the
 * first read. `break` ends it, and so does the end of an `await using` block. When the peer is closed, the loop ends
 * after the messages in the buffer.
 *
 * Several pending calls of `next` get one message each, in their order.
 */
export interface Subscription<Value = unknown>
  extends AsyncIterableIterator<ReceivedMessage<Value>, undefined, void>,
    AsyncDisposable {
  /** Undefined for all topics. */
  readonly topic: string | undefined;
  /** Number of messages in the buffer. */
  readonly buffered: number;
  /** Number of messages lost because the buffer was full. */
  readonly dropped: number;
  /**
   * Resolves when all live peers know of this subscription. From then on it gets what they publish with
   * `retain: false`. Other messages need this wait only at a peer that has just started with `history: "none"`.
   *
   * @throws HearsayError as a rejection: `aborted` by the subscription's signal; `closed` if it ends first
   */
  ready(): Promise<void>;
  /**
   * The next message, or the end.
   *
   * @throws HearsayError as a rejection: `aborted`, `overflow`. It rejects only once, and the iteration then ends
   */
  next(): Promise<IteratorResult<ReceivedMessage<Value>, undefined>>;
  /** Ends the subscription, and discards its buffer. Direct messages that no other reader has got are `unclaimed`. */
  return(): Promise<IteratorResult<ReceivedMessage<Value>, undefined>>;
  /** Ends the subscription, and rejects with the error. */
  throw(error?: unknown): Promise<IteratorResult<ReceivedMessage<Value>, undefined>>;
}

/** The options of a subscription, with all defaults. */
export interface SubscriptionRequest extends BufferLimits {
  readonly topic: string | undefined;
  readonly filter: TopicFilter;
  readonly order: "origin" | "any";
  readonly signal: AbortSignal | undefined;
  /** Messages published before this time are skipped. Milliseconds since 1970, by this peer's clock. */
  readonly since: number;
  readonly interest: ReaderInterest;
  /** See `Reader.handlesGaps`. */
  readonly handlesGaps: boolean;
}

/** The registration of one subscription or listener in its peer's topic table. */
export interface ReaderInterest {
  /** See {@link Subscription.ready}. Any options are reported as unknown. */
  ready(options?: unknown): Promise<void>;
  end(): void;
  /**
   * Makes `findPeers` ask this peer instead of trusting the table. Call it in the same turn that created the reader.
   */
  markApproximate(): void;
}

/** What a subscription needs from its peer. */
export interface SubscriptionSources {
  readonly index: SubscriptionIndex;
  readonly schedule: Schedule;
  /** Reports how many messages were dropped since the last call. */
  overflowed(dropped: number): void;
  /** Reports the text of an `overflow` error that will never be thrown, because the subscription has ended first. */
  unthrown(message: string): void;
  /** Called once, when the subscription takes no more messages. */
  ended?(subscription: LiveSubscription): void;
}

type Next = IteratorResult<ReceivedMessage, undefined>;

type Reader = Wait<Next>;

/**
 * Implements {@link Subscription}. It receives messages until it ends, and its buffer can still be read afterwards.
 * `return`, an abort or an overflow error also discards the buffer. An error is thrown by exactly one call of `next`.
 */
export class LiveSubscription implements Subscription, TopicReader {
  readonly filter: TopicFilter;
  readonly request: SubscriptionRequest;
  readonly #sources: SubscriptionSources;
  readonly #buffer: MessageBuffer;
  readonly #readers: Reader[] = [];
  readonly #gate: ReaderGate;
  /** For each direct message, who must be told if it stays unread. */
  #deliveries: WeakMap<ReceivedMessage, DirectDelivery> | undefined;
  /** Whether a `for await` loop is reading. Only then does `next` imply that the previous message has been handled. */
  #isIterated = false;
  #stopListening: (() => void) | undefined;
  #unreportedLosses = 0;
  /** No more messages will come. Those in the buffer can still be read. */
  #isEnded = false;
  /** The error for the next call of `next`. */
  #failure: HearsayError | undefined;
  /** The buffer was cleared. After that, no `overflow` error is reported. */
  #isDiscarded = false;

  /** First replays the batches in `replay`, and then receives new messages from the index until it ends. */
  constructor(request: SubscriptionRequest, replay: readonly Batch[], sources: SubscriptionSources) {
    this.request = request;
    this.#sources = sources;
    this.filter = request.filter;
    this.#buffer = new MessageBuffer(request, replay, request.filter, sources.schedule.clockMs());
    this.#gate = new ReaderGate(sources.schedule, {
      mayPassBacklog: request.overflow !== "error",
      open: (_count, burst) => this.#buffer.release(burst),
      canWake: () => this.#readers.length > 0 && this.#buffer.hasReadable,
      wake: () => this.#wake(),
    });
    sources.index.add(this);
    const { signal } = request;
    this.#stopListening = onAbort(signal, () => this.#fail(abortError(signal!)));
  }

  get topic(): string | undefined {
    return this.request.topic;
  }

  get asksForHistory(): boolean {
    return this.request.since === Number.NEGATIVE_INFINITY;
  }

  get handlesGaps(): boolean {
    return this.request.handlesGaps;
  }

  get buffered(): number {
    return this.#buffer.size;
  }

  get dropped(): number {
    return this.#buffer.lost;
  }

  /**
   * The number of unfinished messages up to the last direct message. A drain waits for them, because the direct
   * messages have been acknowledged to their senders.
   */
  get directBacklog(): number {
    const inBody = this.#readers.length === 0 ? 1 : 0;
    return this.#isIterated ? this.#buffer.directBacklog(inBody) : 0;
  }

  /** Buffers a message. Those that waited for this subscription come all at once, so they don't count as overflow. */
  take(message: ReceivedMessage, arrivedAt: number, direct?: DirectDelivery): void {
    if (arrivedAt < this.request.since || isExpired(message, this.#sources.schedule.clockMs)) return;
    const buffer = this.#buffer;
    const waiting = this.#readers.length;
    direct?.onTaken(message);
    if (direct !== undefined) this.#deliveries = (this.#deliveries ?? new WeakMap()).set(message, direct);
    const delayCause = direct?.hasWaited ? "idle" : this.#gate.delayCause(waiting > 0);
    const awaitsSlice = waiting > 0 && this.#sources.schedule.slices.isPaused;
    if (delayCause !== undefined || awaitsSlice || waiting > buffer.size) buffer.exempt(message, delayCause === "idle");
    const lost = buffer.add(message, this.#gate.burstOf(message.origin));
    if (lost === 0 || this.request.overflow === "drop-oldest") this.#gate.add(message.origin, message.payload.length);
    if (lost > 0) this.#countLosses(lost);
  }

  /** Ends the subscription. Messages in the buffer can still be read. */
  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#stopListening?.();
    this.#sources.index.remove(this);
    this.#sources.ended?.(this);
    this.request.interest.end();
    this.#finishIfEmpty();
  }

  ready(options?: unknown): Promise<void> {
    return this.#paced(this.request.interest.ready(options));
  }

  next(): Promise<IteratorResult<ReceivedMessage, undefined>> {
    const mustWait = this.#readers.length > 0 || this.#sources.schedule.slices.isOver();
    const lost = this.#gate.wasAwayLong ? this.#buffer.skipAhead() : 0;
    if (lost > 0) this.#countLosses(lost);
    const message = mustWait ? undefined : this.#read();
    if (message !== undefined) return Promise.resolve({ done: false, value: message });
    const failure = this.#failure;
    if (failure !== undefined) {
      this.#failure = undefined;
      return this.#paced(Promise.reject(failure));
    }
    if (this.#isEnded && this.#buffer.size === 0 && (this.#isDiscarded || !this.#buffer.isBroken)) {
      return this.#paced(Promise.resolve(done));
    }
    return new Promise((resolve, reject) => {
      this.#readers.push({ resolve, reject });
      this.#gate.markWaiting();
      this.#finishIfEmpty();
    });
  }

  return(): Promise<IteratorResult<ReceivedMessage, undefined>> {
    this.#stop();
    return this.#paced(Promise.resolve(done));
  }

  throw(error?: unknown): Promise<IteratorResult<ReceivedMessage, undefined>> {
    this.#stop();
    return this.#paced(Promise.reject(error));
  }

  [Symbol.asyncIterator](): this {
    this.#isIterated = true;
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop();
  }

  #paced<Result>(promise: Promise<Result>): Promise<Result> {
    return this.#sources.schedule.pacing.paceUnordered(promise);
  }

  /** Accumulates dropped messages until the next microtask, so that a burst causes only one `overflow` event. */
  #countLosses(lost: number): void {
    if (this.#unreportedLosses === 0) void Promise.resolve().then(() => this.#reportLosses());
    this.#unreportedLosses += lost;
  }

  #reportLosses(): void {
    this.#sources.overflowed(this.#unreportedLosses);
    this.#unreportedLosses = 0;
  }

  /** Takes the oldest readable message, and discards expired ones on the way. */
  #read(): ReceivedMessage | undefined {
    while (this.#buffer.hasReadable) {
      const message = this.#buffer.shift();
      if (isExpired(message, this.#sources.schedule.clockMs)) continue;
      this.#gate.markRead();
      return message;
    }
    return undefined;
  }

  #wake(): void {
    while (this.#readers.length > 0) {
      const value = this.#read();
      if (value === undefined) break;
      this.#readers.shift()!.resolve({ done: false, value });
    }
    this.#finishIfEmpty();
  }

  /** Settles pending `next` calls if the buffer is empty, and the subscription has ended or overflowed. */
  #finishIfEmpty(): void {
    if (this.#readers.length === 0 || this.#buffer.size > 0) return;
    if (this.#buffer.isBroken && !this.#isDiscarded) {
      this.#isDiscarded = true;
      this.#fail(this.#overflowError());
    }
    if (this.#isEnded) for (const reader of this.#readers.splice(0)) reader.resolve(done);
  }

  #discard(): void {
    if (this.#buffer.isBroken && !this.#isDiscarded) this.#sources.unthrown(this.#overflowError().message);
    this.#isDiscarded = true;
    for (const message of this.#buffer.clear()) this.#deliveries?.get(message)?.onDiscarded(message);
  }

  #stop(): void {
    this.#failure = undefined;
    this.#discard();
    this.end();
    this.#finishIfEmpty();
  }

  /** Rejects the oldest pending call of `next`. If there is none, the next call of `next` gets the error. */
  #fail(error: HearsayError): void {
    this.#discard();
    const reader = this.#readers.shift();
    if (reader !== undefined) reader.reject(error);
    else this.#failure = error;
    this.end();
  }

  #overflowError(): HearsayError {
    const { topic, bufferMax, bufferMaxBytes } = this.request;
    const what = topic === undefined ? "of all topics" : `of topic ${JSON.stringify(topic)}`;
    const limits = `${bufferMax} messages or ${bufferMaxBytes} bytes were waiting`;
    const advice = "read faster, raise bufferMax and bufferMaxBytes, or set overflow to drop-oldest or drop-newest";
    return new HearsayError("overflow", `${this.dropped} messages ${what} were lost because ${limits}: ${advice}`);
  }
}

const done: IteratorReturnResult<undefined> = { done: true, value: undefined };

/** Adds a subscription to {@link adminReaders}. Call it in the same turn that created the subscription. */
export function markAdminReader(subscription: object): void {
  adminReaders.add(subscription);
  if (subscription instanceof LiveSubscription) subscription.request.interest.markApproximate();
}
