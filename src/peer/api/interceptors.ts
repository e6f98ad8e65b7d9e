/** Code that wraps what a peer sends and handles, for traces and measurements. */
import { HearsayError } from "./errors.ts";
import { type MessageHeaders, type NoteOptions, noHeaders, noteOf } from "./messages/message-note.ts";
import { checkPayload, text } from "./messages/payload.ts";
import type { ReceivedMessage } from "./messages/received-message.ts";
import { outgoingPayloads } from "./messages/redaction.ts";

/** A call that sends something. */
export interface OutgoingCall {
  /** The method that was called. `requestStream` counts as `request`, until its first chunk has arrived. */
  readonly kind: "publish" | "send" | "enqueue" | "ask" | "request" | "dispatch";
  /** The topic of the call, or the name of the queue. */
  readonly topic: string;
  /** The size of the payload. */
  readonly payloadBytes: number;
  /** The headers that the caller, or an outer interceptor, has set. */
  readonly headers: MessageHeaders;
}

/** A call of one of the application's handlers. */
export interface IncomingCall {
  /** The method that has registered the handler. */
  readonly kind: "listen" | "answer" | "work";
  /** The message, request or job that the handler gets. */
  readonly message: ReceivedMessage;
}

/** See `Peer.intercept`. Each function must call `next` before it awaits anything, or the order of messages changes. */
export interface Interceptor {
  /** Calls `next` with the headers to send, and returns its result. If it throws or rejects, so does the call. */
  sending?(call: OutgoingCall, next: (headers: MessageHeaders) => Promise<unknown>): Promise<unknown>;
  /** Calls `next`, and returns its result, which may be a promise or a stream. */
  handling?(call: IncomingCall, next: () => unknown): unknown;
}

/** The interceptors of one peer. The first one is the outermost. */
export class Interceptors {
  #all: readonly Interceptor[] = [];

  /** @returns a function that removes the interceptor */
  add(interceptor: Interceptor): () => void {
    if (typeof interceptor !== "object" || interceptor === null) {
      throw new HearsayError("bad-option", "an interceptor must be an object with sending, handling, or both");
    }
    this.#all = [...this.#all, interceptor];
    return () => {
      this.#all = this.#all.filter((other) => other !== interceptor);
    };
  }

  /** Calls `send` through the interceptors, which may change its headers. Synchronous errors become rejections. */
  sending<Options extends NoteOptions, Result>(
    kind: OutgoingCall["kind"],
    topic: string,
    payload: Uint8Array | string,
    options: Options,
    send: (options: Options) => Promise<Result>,
  ): Promise<Result> {
    // Not an async function: that would add a second promise, which costs more than some steps of publishing.
    try {
      if (this.#all.length === 0) return send(options);
      checkPayload(payload);
      const all = this.#all.filter(({ sending }) => sending !== undefined);
      const payloadBytes = (typeof payload === "string" ? text(payload) : payload).length;
      const next = async (index: number, headers: MessageHeaders): Promise<unknown> => {
        if (index === all.length) return send({ ...options, headers });
        const call: OutgoingCall = { kind, topic, payloadBytes, headers };
        outgoingPayloads.set(call, payload);
        return all[index]!.sending!(call, (changed) => next(index + 1, changed));
      };
      return next(0, noteOf({ headers: options.headers }, Date.now)?.headers ?? noHeaders) as Promise<Result>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Calls a handler of the application. */
  handling<Message extends ReceivedMessage, Result>(
    kind: IncomingCall["kind"],
    message: Message,
    handler: (message: Message) => Result,
  ): Result {
    if (this.#all.length === 0) return handler(message);
    const all = this.#all.filter(({ handling }) => handling !== undefined);
    const next = (index: number): unknown =>
      index === all.length ? handler(message) : all[index]!.handling!({ kind, message }, () => next(index + 1));
    return next(0) as Result;
  }
}
