/** A request or job, from the application's call until its promise is settled. */

import type { BusyMap } from "../../core/collections/busy-map.js";
import type { Content } from "../../core/model/batch.js";
import type { PeerId } from "../../core/model/identity.js";
import type { PeerState } from "../../core/model/record.js";
import type { Random } from "../../core/random.js";
import { abortError, closedError, HearsayError, type HearsayErrorCode, rejectionWithCaller } from "../errors.js";
import type { Note } from "../messages/message-note.js";
import type { Asked, Miss } from "../outbound/unicast.js";
import { onAbort } from "../scheduling/waiting.js";
import type { CallContext } from "./context.js";
import type { Provider, Providers } from "./providers.js";

/** A request, job or stream that is not finished. */
export interface OpenCall {
  fail(error: unknown): void;
  /** Whether it still expects a reply from this peer. */
  awaits(id: PeerId): boolean;
}

/** What calls need of their peer. */
export interface CallSources extends CallContext {
  readonly providers: Providers;
  /** All calls that are not settled, by number. */
  readonly open: BusyMap<number, OpenCall>;
  /** The requests that wait for the offers of other peers. */
  readonly parked: Set<{ place(): void }>;
  readonly random: Random;
}

/** What the application has passed, checked. */
export interface CallRequest extends Omit<Content, "note"> {
  /** With the number of the call. */
  readonly note: Note & { readonly call: number };
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** How long a caller waits, unless it says otherwise. */
export const defaultTimeoutMs = 30_000;

/** Adds to a note how long its asker waits. Not if that is about the default, so the usual question stays short. */
export function withTimeout(note: Note | undefined, timeoutMs: number): Note | undefined {
  if (Math.abs(timeoutMs - defaultTimeoutMs) < defaultTimeoutMs / 100) return note;
  // JSON has no Infinity.
  return { ...note, timeoutMs: Math.min(timeoutMs, Number.MAX_SAFE_INTEGER) };
}

const codes: Readonly<Record<Miss, HearsayErrorCode>> = {
  dead: "gone",
  left: "gone",
  timeout: "timeout",
  expired: "expired",
  busy: "busy",
  closed: "closed",
  failed: "failed",
  "no-handler": "no-responder",
};

/** The error for a question that a peer has not answered. The text of a responder's error stays as it is. */
export function errorOf(
  reason: Miss,
  message: string,
  topic: string,
  { address }: PeerState,
  note?: Note,
): HearsayError {
  if (reason === "closed") return closedError();
  const text = reason === "failed" ? message : `no answer on ${JSON.stringify(topic)} from ${address}: ${message}`;
  return new HearsayError(codes[reason], text, { detail: note?.detail });
}

/** What requests and jobs have in common: a time limit, a signal, and at most one open question. */
export abstract class Call<Result> implements Asked {
  readonly promise: Promise<Result>;
  readonly isMovable = true;
  readonly group: object = this.constructor;
  protected readonly request: CallRequest;
  protected readonly sources: CallSources;
  /** The provider that has the open question. */
  protected provider: Provider | undefined;
  /** That of the open question. */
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

  abstract answered(...reply: Parameters<Asked["answered"]>): void;
  abstract missing(...miss: Parameters<Asked["missing"]>): void;

  /** The call is settled, and leaves all lists. `provider`: it had an open question there. */
  protected abstract ended(provider: Provider | undefined): void;

  awaits(id: PeerId): boolean {
    return this.provider?.peer.id === id;
  }

  /** Rejects the promise. An open question is cancelled, so the core may call this only if there is none. */
  fail(error: unknown): void {
    if (this.isSettled) return;
    const { provider } = this;
    this.#settle();
    this.#resolve(rejectionWithCaller(error));
    if (provider !== undefined) this.cancelAt(provider);
  }

  /** Gives up the open question. Not for code that the core has called. */
  protected cancelAt(provider: Provider): void {
    if (this.sources.schedule.isEnded) return;
    this.sources.requests.forget(this.token);
    if (!provider.isLegacy) this.sources.providers.cancel(provider.peer, { call: this.request.note.call });
  }

  /** Starts the time limit. The signal must not have fired yet. */
  protected begin(): void {
    const { timeoutMs, signal } = this.request;
    this.sources.open.set(this.request.note.call, this);
    // Most jobs have no timeout, and a backlog would hold the closures of 100,000 timers that never fire.
    if (timeoutMs !== Number.POSITIVE_INFINITY) this.#startTimer();
    if (signal) this.#stopWatching = onAbort(signal, () => this.fail(abortError(signal)));
  }

  #startTimer(): void {
    const { topic, timeoutMs } = this.request;
    const tokens = (): number[] => [this.token];
    this.#stopTimer = this.sources.requests.timeout(timeoutMs, tokens, () => {
      const who = this.provider === undefined ? "no peer has taken" : `${this.provider.peer.address} has not finished`;
      this.fail(new HearsayError("timeout", `${who} the call on ${JSON.stringify(topic)} within ${timeoutMs} ms`));
    });
  }

  protected send(provider: Provider, content: Content, orderingKey: "job" | "none"): void {
    this.provider = provider;
    this.token = this.sources.requests.question(provider.peer.id, orderingKey, content, Number.POSITIVE_INFINITY, this);
  }

  protected succeed(result: Result): void {
    this.#settle();
    this.#resolve(result);
  }

  #settle(): void {
    const { provider } = this;
    this.isSettled = true;
    this.provider = undefined;
    this.sources.open.current.delete(this.request.note.call);
    this.#stopTimer?.();
    this.#stopWatching?.();
    this.ended(provider);
  }
}
