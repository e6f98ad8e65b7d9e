/** Requests and jobs as handlers receive them, and what handlers return. */
import type { Batch } from "../../../protocol/core/model/batch.ts";
import { epochKey } from "../../../protocol/core/model/message.ts";
import type { HearsayError } from "../errors.ts";
import { type Note, type NoteOptions, readNote } from "../messages/message-note.ts";
import { type Bytes, viewOf } from "../messages/payload.ts";
import { ReceivedMessage } from "../messages/received-message.ts";
import { sharing } from "../messages/shared-memory.ts";
import { defaultTimeoutMs } from "./call.ts";

/** A call of `ask` or `request`, as a responder receives it. */
export interface Question<Value = unknown> extends ReceivedMessage<Value> {
  /**
   * Fires when the answer is no longer needed: the caller has timed out, aborted, died or left, or this peer was closed.
   * An aborted `ask` fires it only at its timeout. A dispatcher that is only silent gets a grace period of a minute.
   */
  readonly signal: AbortSignal;
  /**
   * Fires when this peer begins to drain or close. The answer is still delivered, so a long stream can end gracefully.
   */
  readonly drainSignal: AbortSignal;
}

/**
 * A job, as a worker gets it. Its `id` changes with each attempt. It holds its slot until the worker finishes, even
 * after `signal` has fired.
 */
export interface Job<Value = unknown> extends Question<Value> {
  /** The attempt number, from 1. Above 1, an earlier worker may have done all or part of the job. */
  readonly attempt: number;
}

/** Options of `Peer.answer`. */
export interface AnswerOptions {
  /** Whether `Peer.drain` waits for running calls. If not, they get 500 ms when the peer closes. Default: true. */
  readonly awaitOnDrain?: boolean | undefined;
}

/** An answer with headers or an expiry. */
export interface Reply<Payload = Uint8Array | string> extends NoteOptions {
  /** The answer: bytes, a string or `json(value)`. */
  readonly payload: Payload;
}

/** An answer, or a chunk of a stream. Returning nothing sends an empty payload. */
export type Returned<Payload = Uint8Array | string> = Payload | Reply<Payload> | ("" extends Payload ? Nothing : never);

// biome-ignore lint/suspicious/noConfusingVoidType: a function without `return` gives void, not undefined.
type Nothing = undefined | void;

type MaybePromise<Value> = Value | PromiseLike<Value>;

/**
 * Handles a request, and returns the answer: bytes, a string, nothing, a {@link Reply}, or an async iterable of these.
 */
export type QuestionHandler<Value = unknown, Payload = Uint8Array | string> = (
  question: Question<Value>,
) => MaybePromise<Returned<Payload> | AsyncIterable<Returned<Payload>>>;

/** A {@link QuestionHandler} that uses no signal and does not stream, so that other code can call it too. */
export type Responder = (
  question: ReceivedMessage,
) => Uint8Array | string | undefined | Promise<Uint8Array | string | undefined>;

/** Does a job. The job is finished when the function returns, or its promise resolves. */
export type Worker<Value = unknown, Payload = Uint8Array | string> = (
  job: Job<Value>,
) => MaybePromise<Returned<Payload>>;

/** Implements {@link Job} and {@link Question}, and adds what routing and cancellation need. An abort is final. */
export class InboundCall extends ReceivedMessage implements Job {
  readonly #note: Note | undefined;
  #controller: AbortController | undefined;
  #reason: HearsayError | undefined;
  #drainController: AbortController | undefined;
  #isDraining = false;
  #followUps: Set<unknown> | undefined;
  #deadline = Number.POSITIVE_INFINITY;

  constructor(batch: Batch, seq: number, topic: string, payload: Bytes, note: Note | undefined) {
    super(batch, seq, topic, payload, true, note);
    this.#note = note;
  }

  /** Decodes the calls in a batch. */
  static allOf(batch: Batch): InboundCall[] {
    return batch.open(
      (seq, topic, memory, offset, length, note) =>
        new InboundCall(batch, seq, topic, viewOf(memory, offset, length), readNote(note)),
      sharing(),
    );
  }

  /** Identifies the call for cancellation. Undefined for `ask`, which has no call number. */
  get call(): number | undefined {
    return this.#note?.call;
  }

  /** The job's attempt number, or 0 for a request. */
  get attempt(): number {
    return this.#note?.attempt ?? 0;
  }

  /** The caller's timeout. Undefined if it uses the default. */
  get timeoutMs(): number | undefined {
    return this.#note?.timeoutMs;
  }

  /** `credited` or `isolated` for a job. Undefined for a request. */
  get credit(): string | undefined {
    return this.#note?.state;
  }

  /** Identifies the caller's process, by id and epoch. */
  get process(): string {
    return epochKey(this);
  }

  get drainSignal(): AbortSignal {
    this.#drainController ??= new AbortController();
    if (this.#isDraining) this.#drainController.abort();
    return this.#drainController.signal;
  }

  /** Created lazily, because an `AbortController` costs more than the rest of a small request. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#reason !== undefined) this.#controller.abort(this.#reason);
    return this.#controller.signal;
  }

  get isAborted(): boolean {
    return this.#reason !== undefined;
  }

  /** Whether the call's handler may have seen the signal fire, and so may have returned early. */
  get isCutShort(): boolean {
    return this.#controller !== undefined && this.#reason !== undefined;
  }

  /** Whether `error` only reports that `signal` or `drainSignal` has fired, and so is not a bug in the handler. */
  isAbort(error: unknown): boolean {
    if (!this.isAborted && this.#drainController?.signal.aborted !== true) return false;
    return error === this.#reason || (error as Partial<Error> | undefined)?.name === "AbortError";
  }

  /** Called when the call gets a handler. @param followUps - where {@link followUp} lists its work */
  accept(followUps: Set<unknown>): void {
    this.#followUps = followUps;
  }

  /** Starts measuring the caller's timeout, for a handler that keeps calls waiting in a queue of its own. */
  startClock(now: number): void {
    this.#deadline = now + (this.timeoutMs ?? defaultTimeoutMs);
  }

  /** Whether the caller's timeout has passed since {@link startClock}. */
  isOverdue(now: number): boolean {
    return now >= this.#deadline;
  }

  /** Makes a drain or close wait for work that outlasts the reply, as for a running handler. It must not reject. */
  followUp(work: Promise<unknown>): void {
    const followUps = this.#followUps!;
    followUps.add(work);
    void work.then(() => followUps.delete(work));
  }

  drain(): void {
    this.#isDraining = true;
    this.#drainController?.abort();
  }

  abort(reason: HearsayError): void {
    this.#reason ??= reason;
    this.#controller?.abort(reason);
  }
}
