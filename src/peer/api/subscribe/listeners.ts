/**
 * Messages as function calls.
 *
 * ```ts
 * const end = peer.listen(["orders", "refunds"], (message) => console.log(message.topic, message.text()));
 * ```
 *
 * All listeners of a peer share one queue, so a publisher's order holds across topics and listeners.
 */
import type { Batch } from "../../../protocol/core/model/batch.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { handlesOwnGaps } from "../events/gap-event.ts";
import type { Interceptors } from "../interceptors.ts";
import { isExpired } from "../messages/message-note.ts";
import { copiesOf, type ReceivedMessage } from "../messages/received-message.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { onAbort } from "../scheduling/waiting.ts";
import { type ClaimOptions, claimsTopic, dropsLateMessages } from "./claim-options.ts";
import type { SubscriptionRequest } from "./subscription.ts";
import type { Reader, SubscriptionIndex } from "./subscription-index.ts";
import type { TopicMatch } from "./topic-filter.ts";
import type { UnclaimedMessages } from "./unclaimed-messages.ts";

/** Gets each message. The next call does not wait for a promise that it returns. */
export type MessageHandler<Value = unknown> = (message: ReceivedMessage<Value>, delivery: Delivery) => unknown;

/** How a message has come to a listener. */
export interface Delivery {
  /**
   * The latest time at which the message can have been published, by `Peer.now` instead of the publisher's clock. For a
   * delayed message, this is well before its delivery. Infinity if unknown: for direct and replayed messages.
   */
  readonly publishedBy: number;
}

/** Options of `Peer.listen`. */
export interface MessageListenOptions {
  /** How the topics are compared. Default: `prefix`. */
  readonly match?: TopicMatch | undefined;
  /** Whether the listener also gets this peer's own messages. Default: true. */
  readonly echo?: boolean | undefined;
  /**
   * With `retained`, the retained messages are replayed first, and so are the direct messages that have arrived since
   * an earlier reader of the topic ended. Default: `none`.
   */
  readonly history?: "retained" | "none" | undefined;
  /** Gets what the handler throws or rejects with. By default, the error becomes an unhandled rejection. */
  readonly onError?: ((error: unknown, message: ReceivedMessage) => void) | undefined;
  /** Whether `Peer.drain` waits for the promises of the handler. Default: true. */
  readonly awaitOnDrain?: boolean | undefined;
  /** Ends the listener. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * A function that ends a listener, and discards its queued messages. The handler is not called afterwards. Direct
 * messages that no other reader has got are reported as `unclaimed`.
 */
export interface Listening {
  (): void;
  /**
   * Resolves when all live peers know of this listener. See `Subscription.ready`.
   *
   * @throws HearsayError as a rejection: `aborted` by the listener's signal; `closed` if it ends first
   */
  ready(): Promise<void>;
  /**
   * Ends the listener after the messages that have already arrived. Resolves when the handler has been called with
   * them. It does not wait for the handler's promises, so a handler may await it. It never rejects.
   */
  drain: () => Promise<void>;
}

/** The arguments of `listen`, checked. */
export interface ListenRequest extends Pick<SubscriptionRequest, "filter" | "signal" | "since" | "interest"> {
  readonly onError: MessageListenOptions["onError"];
  readonly handler: MessageHandler;
  readonly awaitOnDrain: boolean;
  /** Messages from this peer are skipped. It is the local peer's id with `echo: false`. */
  readonly muted: PeerId | undefined;
  readonly claiming: ClaimOptions;
}

/** What listeners need from their peer. */
export interface ListenerSources {
  readonly interceptors: Interceptors;
  readonly schedule: Schedule;
  readonly unclaimed: UnclaimedMessages;
}

/** The state of one listener. */
interface LiveListener extends Reader {
  /** Number of promises returned by the handler that have not settled. */
  pending: number;
  /**
   * Which messages the listener accepts. A drain narrows this to `direct`, and possibly to `none`: see
   * `Listeners.admits`.
   */
  takes: "all" | "direct" | "none";
  readonly awaitOnDrain: boolean;
  /** Takes no further published messages. */
  unsubscribe(): void;
}

/**
 * The listeners of one peer. It counts their queued and running calls, so that a drain can wait for them. A listener
 * that has ended still gets its queued messages, unless it was canceled.
 */
export class Listeners {
  readonly #sources: ListenerSources;
  readonly #index: SubscriptionIndex;
  readonly #all = new Set<LiveListener>();
  #queued = 0;
  #pending = 0;
  /** How many of the pending handler promises a drain does not wait for. */
  #unawaited = 0;

  constructor(sources: ListenerSources, index: SubscriptionIndex) {
    this.#sources = sources;
    this.#index = index;
  }

  /** Calls that are queued, or {@link pending}. */
  get running(): number {
    return this.#queued + this.pending;
  }

  /** The number of unfinished async handler calls that a drain waits for. */
  get pending(): number {
    return this.#pending - this.#unawaited;
  }

  /** Starts a listener. It first gets the retained messages in `replay`. */
  add(request: ListenRequest, replay: readonly Batch[]): Listening {
    const { filter, muted, since, interest, signal } = request;
    const { [claimsTopic]: isPassedOn, [dropsLateMessages]: dropsLate } = request.claiming;
    const { unclaimed } = this.#sources;
    let isCancelled = false;
    let stopWatching: (() => void) | undefined;
    const reader: LiveListener = {
      pending: 0,
      takes: "all",
      awaitOnDrain: request.awaitOnDrain,
      filter,
      asksForHistory: since === Number.NEGATIVE_INFINITY,
      handlesGaps: request.claiming[handlesOwnGaps] === true,
      buffered: 0,
      dropped: 0,
      claims: (topic) => isPassedOn?.(topic) !== false,
      take: (message, publishedBy, direct) => {
        if (publishedBy < since || message.origin === muted) return;
        if (reader.takes !== "all" && !message.isDirect) return;
        const { schedule } = this.#sources;
        direct?.onTaken(message);
        this.#queued++;
        schedule.queue.push({
          sender: message.origin,
          bytes: message.payload.length,
          run: () => {
            const before = this.#pending;
            this.#queued--;
            if (isCancelled && !dropsLate) direct?.onDiscarded(message);
            if (!isCancelled && !isExpired(message, schedule.clockMs))
              schedule.runner.isolated(() => this.#call(reader, request, message, { publishedBy }));
            // An async handler may compute after its first `await`, and that time belongs to the slice.
            return this.#pending - before;
          },
        });
      },
      end: () => {
        if (!this.#all.delete(reader)) return;
        this.#index.remove(reader);
        // A listener that passes on only some topics has not been the reader of all that it matches.
        if (isPassedOn === undefined) unclaimed.onReaderEnded(reader, dropsLate ? "silent" : "reported");
        stopWatching?.();
        reader.unsubscribe();
      },
      unsubscribe() {
        if (reader.takes !== "all") return;
        reader.takes = "direct";
        interest.end();
      },
    };
    const cancel = (): void => {
      isCancelled = true;
      reader.end();
    };
    this.#all.add(reader);
    this.#index.add(reader);
    unclaimed.onReaderAdded(reader);
    for (const batch of replay) {
      for (const message of copiesOf(batch.messages.filter(({ topic }) => filter.matches(topic)))) {
        reader.take(message, Number.POSITIVE_INFINITY);
      }
    }
    stopWatching = onAbort(signal, cancel);
    const { pacing, queue } = this.#sources.schedule;
    const drain = (): Promise<void> => {
      unclaimed.release();
      reader.end();
      return pacing.paceUnordered(queue.flush());
    };
    return Object.assign(cancel, {
      drain,
      ready: (...options: Parameters<typeof interest.ready>) => pacing.paceUnordered(interest.ready(...options)),
    });
  }

  /** Stops all current listeners from receiving published messages. Those already queued are still delivered. */
  unsubscribe(): void {
    for (const listener of this.#all) listener.unsubscribe();
  }

  /**
   * Whether a draining peer may still acknowledge a direct message on this topic. It normally does, because a running
   * handler may be waiting for that message. But a listener that gets new messages while its handler is still running
   * might never become idle. Once that happens, all further messages for that listener are refused.
   */
  admits(topic: string): boolean {
    for (const listener of this.#all) {
      if (listener.takes === "all" || !listener.filter.matches(topic)) continue;
      if (listener.pending > 0) listener.takes = "none";
      if (listener.takes === "none") return false;
    }
    return true;
  }

  /** Whether a topic has listeners, and a drain waits for none of them. */
  isUnawaited(topic: string): boolean {
    const matching = [...this.#all].filter(({ filter }) => filter.matches(topic));
    return matching.length > 0 && matching.every(({ awaitOnDrain }) => !awaitOnDrain);
  }

  #call(
    listener: LiveListener,
    { handler, onError, awaitOnDrain }: ListenRequest,
    message: ReceivedMessage,
    delivery: Delivery,
  ): void {
    let result: unknown;
    try {
      result = this.#sources.interceptors.handling("listen", message, () => handler(message, delivery));
    } catch (error) {
      result = Promise.reject(error);
    }
    if (typeof (result as PromiseLike<unknown> | undefined)?.then !== "function") return;
    this.#pending++;
    listener.pending++;
    if (!awaitOnDrain) this.#unawaited++;
    void Promise.resolve(result)
      .catch(onError === undefined ? undefined : (error) => onError(error, message))
      .finally(() => {
        this.#pending--;
        listener.pending--;
        if (!awaitOnDrain) this.#unawaited--;
      });
  }
}
