/** Errors of the public API. Each has a code for programs, and a message that says what to do. */

import { emptiedPartOf, plainDataAdvice } from "./messages/json-changes.ts";

/** Why a call failed. Check this `code` of a {@link HearsayError} rather than its message. */
export type HearsayErrorCode =
  /** The caller's `AbortSignal` has fired. The error's name is `AbortError`, and its `cause` is the signal's reason. */
  | "aborted"
  /** There is no other peer to send to. */
  | "alone"
  /** An option or another argument is invalid. The error message names it. */
  | "bad-option"
  /** The payload is neither bytes nor text, the value can't be JSON, or the bytes are not valid text or JSON. */
  | "bad-payload"
  /** The topic is empty, longer than 255 bytes of UTF-8, not well-formed, or not allowed in this call. */
  | "bad-topic"
  /** Too many messages or jobs already wait, or the shared maps are full. */
  | "busy"
  /** The peer is closed, or was closed during the call. */
  | "closed"
  /** A request, a job or an answer was discarded, because its `expiresInMs` had elapsed. */
  | "expired"
  /** The responder or worker has thrown an error, or its answer could not be delivered. */
  | "failed"
  /** The named peer has died or left, or is unknown. Or a queue does not keep the job that `waitFor` names. */
  | "gone"
  /** No live peer answers requests on this topic. No responder has started the request. */
  | "no-responder"
  /** The subscriber was too slow, and its buffer was full. */
  | "overflow"
  /** The file of a shared map or queue can't be used, or a queue's jobs could not be saved. */
  | "storage"
  /**
   * No peer has acknowledged or answered the message in time, although it may still arrive. Also used when `drain`
   * times out.
   */
  | "timeout"
  /** The payload has more bytes than allowed. */
  | "too-large"
  /** The peers and seeds that were found have another secret or an untrusted certificate, or only one side encrypts. */
  | "wrong-secret"
  /** All peers and seeds that were found belong to a network of another name. */
  | "wrong-network";

/** An error of the public API. Compare its `code`, not its class: a process can hold two copies of the package. */
export class HearsayError extends Error {
  /** Why the call failed. `docs/api/errors.md` says what to do about each code. */
  readonly code: HearsayErrorCode;
  /**
   * With `failed`: the code and data of the {@link AnswerError} that the handler has thrown. With the `timeout` of a
   * `lock` call: the code `held` if another caller has the lock, or `unavailable` if the store has not answered.
   */
  declare readonly detail?: ErrorDetail;

  constructor(
    code: HearsayErrorCode,
    message: string,
    options?: { readonly cause?: unknown; readonly detail?: ErrorDetail | undefined },
  ) {
    super(message, options);
    // Programs recognize an abort by this name, whatever library it comes from.
    this.name = code === "aborted" ? "AbortError" : "HearsayError";
    this.code = code;
    if (options?.detail !== undefined) this.detail = options.detail;
  }
}

/** What a caller learns of an {@link AnswerError} or of a lock's timeout, in addition to the message. */
export interface ErrorDetail {
  /** The code that the handler has chosen, such as `unknown-item`. For a lock, `held` or `unavailable`. */
  readonly code: string;
  /** The JSON value that the handler has attached, if any. */
  readonly data?: unknown;
}

/** A process may load two copies of this package. `Symbol.for` lets each recognize the other's errors. */
const detailKey = Symbol.for("hearsay.detail");
/** The same limit as for headers, because both travel in a message's note. */
const detailMaxBytes = 8_192;

/**
 * An error that a responder or worker throws on purpose, such as "unknown item". The caller gets `failed`, with this
 * code and data as `detail`. It is not treated as a bug: no event is emitted, and a job is not retried.
 */
export class AnswerError extends Error {
  /** The application's name for the failure, such as `unknown-item`. */
  readonly code: string;
  /** A JSON value for the caller. Undefined if there is none. */
  readonly data: unknown;

  /**
   * @param data - any JSON value
   * @throws HearsayError `bad-option` if the code is not a string; `bad-payload` if the data can't be JSON; `too-large`
   *   if the code and data together have more than 8 KiB as JSON, where a character outside ASCII takes six bytes
   */
  constructor(code: string, message: string = code, data?: unknown) {
    super(message);
    this.name = "AnswerError";
    this.code = code;
    this.data = data;
    Object.defineProperty(this, detailKey, { value: checkedDetail(code, data) });
  }
}

function checkedDetail(code: string, data: unknown): ErrorDetail {
  if (typeof code !== "string") throw new HearsayError("bad-option", `the code must be a string, not ${typeof code}`);
  let text: string;
  try {
    text = JSON.stringify({ code, data });
  } catch (cause) {
    throw new HearsayError("bad-payload", "the data of an AnswerError can't be serialized as JSON", { cause });
  }
  const emptied = emptiedPartOf(data);
  if (emptied !== undefined) {
    const message = `JSON can't hold the ${emptied} in the data of an AnswerError: ${plainDataAdvice}`;
    throw new HearsayError("bad-payload", message);
  }
  const bytes = text.length + 5 * (text.match(/[\x7f-\uffff]/g)?.length ?? 0);
  if (bytes <= detailMaxBytes) return JSON.parse(text);
  throw new HearsayError("too-large", `the code and data have ${bytes} bytes, and the limit is ${detailMaxBytes}`);
}

/** The code and data of an {@link AnswerError}. Undefined for any other thrown value. */
export function detailOf(error: unknown): ErrorDetail | undefined {
  return (error as { [detailKey]?: ErrorDetail } | undefined)?.[detailKey];
}

/** Copies a `HearsayError`, to give it the current async stack trace. Other errors are returned unchanged. */
export function withCurrentStack(error: unknown): unknown {
  if (!(error instanceof HearsayError)) return error;
  const { code, message, detail } = error;
  return new HearsayError(code, message, "cause" in error ? { cause: error.cause, detail } : { detail });
}

/** How often each error has been copied. All `publish` calls of a failed batch are rejected with the same error. */
const copies = new WeakMap<HearsayError, number>();
/**
 * Capturing a stack for each message of a rejected burst would block the event loop, so later callers share one error.
 */
const copiesMax = 128;

/**
 * An error that is created in a network callback has no application code in its stack. Resolving a promise with this
 * thenable rejects it with a copy that lists the awaiting functions. The copy is made in a microtask that is chained to
 * the promise, because only there can V8 build an async stack trace. Successful calls capture no stack.
 */
export function rejectionWithCaller(error: unknown): PromiseLike<never> {
  const then = (resolve: () => void, reject: (error: unknown) => void): void => {
    const count = error instanceof HearsayError ? (copies.get(error) ?? 0) : copiesMax;
    if (count >= copiesMax) reject(error);
    else {
      copies.set(error as HearsayError, count + 1);
      const fail = (): never => {
        throw withCurrentStack(error);
      };
      Promise.resolve().then(fail).then(resolve, reject);
    }
  };
  return { then } as PromiseLike<never>;
}

/** The error of an aborted call: an `AbortError` like Node's own, with the signal's reason as its cause. */
export function abortError(signal: AbortSignal): HearsayError {
  return new HearsayError("aborted", "the operation was aborted", { cause: signal.reason });
}

/** The error of calls to a closed peer. */
export function closedError(): HearsayError {
  return new HearsayError("closed", "this peer has been closed; create another one");
}

/** The cause and the remedies for a call that fails because its peer was given nowhere to look for others. */
export const unconfiguredText =
  "this peer has no data directory, seeds or peers. To run on one machine, set HEARSAY_DATA_DIR or the option dataDir. To join other processes, set HEARSAY_PEERS or HEARSAY_SEEDS, or start one that joins this peer";
