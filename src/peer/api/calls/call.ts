/** A request or job, from the application's call until its promise is settled. */

import type { BusyMap } from "../../../protocol/core/collections/busy-map.ts";
import type { Content } from "../../../protocol/core/model/batch.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { PeerState } from "../../../protocol/core/model/record.ts";
import type { Random } from "../../../protocol/core/random.ts";
import { abortError, closedError, HearsayError, type HearsayErrorCode, rejectionWithCaller } from "../errors.ts";
import type { Note } from "../messages/message-note.ts";
import type { NoReplyReason, ReplyHandler } from "../outbound/unicast.ts";
import { onAbort } from "../scheduling/waiting.ts";
import type { CallContext } from "./context.ts";
import type { Provider, Providers } from "./providers.ts";

/** A request, job or stream that is not finished. */
export interface OpenCall {
  fail(error: unknown): void;
  /** Whether the call still expects a reply from this peer. */
  awaits(id: PeerId): boolean;
}

/** What calls need from their peer. */
export interface CallSources extends CallContext {
  readonly providers: Providers;
  /** All calls that are not settled, by number. */
  readonly open: BusyMap<number, OpenCall>;
  /** Requests that wait for the topic table to be updated, oldest first. Each keeps its position until it is sent. */
  readonly parked: Set<{ place(): void }>;
  readonly random: Random;
}

/** The validated arguments of a request or job. */
export interface CallRequest extends Omit<Content, "note"> {
  /** The call's metadata, including its number. */
  readonly note: Note & { readonly call: number };
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** The timeout of a request that does not set `timeoutMs`. */
export const defaultTimeoutMs = 30_000;

/** Adds the caller's timeout to a note. A timeout within 1 % of the default is omitted, to keep requests small. */
export function withTimeout(note: Note | undefined, timeoutMs: number): Note | undefined {
  if (Math.abs(timeoutMs - defaultTimeoutMs) < defaultTimeoutMs / 100) return note;
  // JSON has no Infinity.
  return { ...note, timeoutMs: Math.min(timeoutMs, Number.MAX_SAFE_INTEGER) };
}

const codes: Readonly<Record<NoReplyReason, HearsayErrorCode>> = {
  dead: "gone",
  left: "gone",
  timeout: "timeout",
  expired: "expired",
  busy: "busy",
  closed: "closed",
  failed: "failed",
  "no-handler": "no-responder",
};

/** The error for an unanswered request. The message of a responder's own error is passed on unchanged. */
export function errorOf(
  reason: NoReplyReason,
  message: string,
  topic: string,
  { address }: PeerState,
  note?: Note,
): HearsayError {
  if (reason === "closed") return closedError();
  const text = reason === "failed" ? message : `no answer on ${JSON.stringify(topic)} from ${address}: ${message}`;
  return new HearsayError(codes[reason], text, { detail: note?.detail });
}

/**
 * The base of requests and jobs. A call alternates between waiting for a provider and being in flight at one, until it
 * settles. It settles once, and is listed in `CallSources.open` until then.
 *
 * Specification: docs/internals/protocol/calls.md, "Requests and jobs".
 */
export abstract class Call<Result> implements ReplyHandler {
  readonly promise: Promise<Result>;
  readonly isMovable = true;
  readonly group: object = this.constructor;
  protected readonly request: CallRequest;
  protected readonly sources: CallSources;
  /** The provider that has the request in flight. Undefined while the call is waiting. */
  protected provider: Provider | undefined;
  /** Token of the request in flight, used to cancel it. */
  protected token = 0;
  protected isSettled = false;
  #resolve!: (result: Result | PromiseLike<never>) => void;
  #stopTimer: (() => void) | undefined;
  #stopWatching: (() => void) | undefined;

  constructor(request: CallRequest, sources: CallSources) {
    this.request = request;
    this.sources = sources;
    this.promise = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  abstract answered(...reply: Parameters<ReplyHandler["answered"]>): void;
  abstract missing(...miss: Parameters<ReplyHandler["missing"]>): void;

  /** Cleans up after the call has settled. `provider` is where it was in flight, if anywhere. */
  protected abstract ended(provider: Provider | undefined): void;

  awaits(id: PeerId): boolean {
    return this.provider?.peer.id === id;
  }

  /**
   * Rejects the promise, and cancels any request in flight. Canceling calls the core, which is not reentrant, so during
   * a core input this is safe only if no request is in flight.
   */
  fail(error: unknown): void {
    if (this.isSettled) return;
    const { provider } = this;
    this.#settle();
    this.#resolve(rejectionWithCaller(error));
    if (provider !== undefined) this.cancelAt(provider);
  }

  /** Cancels the request in flight. Must not be called during a core input. */
  protected cancelAt(provider: Provider): void {
    if (this.sources.schedule.isEnded) return;
    this.sources.unicast.forget(this.token);
    this.sources.providers.cancel(provider.peer, { call: this.request.note.call });
  }

  /** Registers the call, and starts its timeout. The signal must not have fired yet. */
  protected begin(): void {
    const { timeoutMs, signal } = this.request;
    this.sources.open.set(this.request.note.call, this);
    // Most jobs have no timeout. Skip the timer for them, or a full backlog would hold the closures of 100,000 timers
    // that never fire.
    if (timeoutMs !== Number.POSITIVE_INFINITY) this.#startTimer();
    if (signal) this.#stopWatching = onAbort(signal, () => this.fail(abortError(signal)));
  }

  #startTimer(): void {
    const tokens = (): number[] => [this.token];
    this.#stopTimer = this.sources.unicast.timeout(this.request.timeoutMs, tokens, () =>
      this.fail(this.timeoutError()),
    );
  }

  /** The error for a call that is unfinished at its timeout. */
  protected timeoutError(): HearsayError {
    const { topic, timeoutMs } = this.request;
    const who = this.provider === undefined ? "no peer has taken" : `${this.provider.peer.address} has not finished`;
    return new HearsayError("timeout", `${who} the call on ${JSON.stringify(topic)} within ${timeoutMs} ms`);
  }

  protected send(provider: Provider, content: Content, orderingKey: "job" | "none"): void {
    this.provider = provider;
    this.token = this.sources.unicast.question(provider.peer.id, orderingKey, content, Number.POSITIVE_INFINITY, this);
  }

  protected succeed(result: Result): void {
    this.#settle();
    this.#resolve(result);
  }

  #settle(): void {
    const { provider } = this;
    this.isSettled = true;
    this.provider = undefined;
    this.sources.open.delete(this.request.note.call);
    this.#stopTimer?.();
    this.#stopWatching?.();
    this.ended(provider);
  }
}
