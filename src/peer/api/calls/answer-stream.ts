/**
 * Reads a streamed reply. For flow control, the responder sends chunks only as far as this reader has granted credit.
 */

import { Queue } from "../../../protocol/core/collections/queue.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { abortError, HearsayError, withCurrentStack } from "../errors.ts";
import type { NativePeerState } from "../membership/peer-filter.ts";
import { type Note, writeNote } from "../messages/message-note.ts";
import { type Bytes, joined } from "../messages/payload.ts";
import { checkMultipartSize } from "../outbound/multipart.ts";
import { Answer } from "../outbound/unicast.ts";
import { onAbort } from "../scheduling/waiting.ts";
import { type CallRequest, type CallSources, errorOf } from "./call.ts";
import { contentOf, streamEnded } from "./control.ts";

/** The initial window, as a multiple of the first chunk's size. It doubles whenever the reader has to wait. */
const initialWindowChunks = 16;
/** The largest window. It fits two chunks of the maximum size, so that one can be in flight while the other is read. */
const windowMaxBytes = 2_097_152;
/**
 * Two credits may be pending, so that one is in flight while the responder uses the other. Each credit may overshoot
 * the window by one chunk.
 */
const creditsMax = 2;

/** A pending `next` control request, which the responder answers with chunks. */
interface Credit {
  readonly token: number;
  isUsed: boolean;
}

/**
 * The caller's side of one streamed reply. It receives chunks until the end or an error, which the reader sees after
 * the buffered chunks. It must be read once or stopped, or the responder keeps its stream open.
 *
 * Specification: docs/internals/protocol/calls.md, "Streaming replies".
 */
export class AnswerStream {
  readonly #request: CallRequest;
  readonly #sources: CallSources;
  readonly #peer: NativePeerState;
  readonly #chunks = new Queue<{ readonly answer: Answer; readonly position: number }>();
  readonly #credits = new Queue<Credit>();
  #windowBytes: number;
  /** Byte offsets in the stream: read by the application, received, and granted to the responder as credit. */
  #readUpTo = 0;
  #receivedUpTo = 0;
  #grantedUpTo = 0;
  /** How the stream has ended. Undefined while more chunks may arrive. */
  #end: "end" | { readonly error: unknown } | undefined;
  #wake: (() => void) | undefined;

  /** `payload` and `note` are the responder's first reply, which holds the first chunk or ends an empty stream. */
  constructor(request: CallRequest, sources: CallSources, peer: NativePeerState, payload: Bytes, note: Note) {
    this.#request = request;
    this.#sources = sources;
    this.#peer = peer;
    this.#windowBytes = Math.min(windowMaxBytes, initialWindowChunks * (note.position ?? 0));
    this.#take(payload, note);
  }

  /** Ends the stream with an error, which the reader gets after the buffered chunks. */
  fail(error: unknown): void {
    this.#end ??= { error };
    this.#wake?.();
  }

  awaits(id: PeerId): boolean {
    return this.#peer.id === id && this.#end === undefined;
  }

  /** @param chunkTimeoutMs - the timeout for each chunk */
  async *read(chunkTimeoutMs: number): AsyncGenerator<Answer, void, void> {
    const { schedule } = this.#sources;
    const { signal } = this.#request;
    const stopWatching = onAbort(signal, () => {
      this.#chunks.takeAll();
      this.#end = undefined;
      this.fail(abortError(signal!));
      this.stop();
    });
    try {
      for (;;) {
        if (schedule.isEnded) this.fail(errorOf("closed", "", "", this.#peer));
        if (this.#chunks.size === 0) this.#windowBytes = Math.min(windowMaxBytes, 2 * this.#windowBytes);
        while (this.#end === undefined && this.#needsCredit()) this.#grant(this.#readUpTo + this.#windowBytes);
        const chunk = this.#chunks.shift();
        if (chunk !== undefined) {
          this.#readUpTo = chunk.position;
          yield chunk.answer;
        } else if (this.#end === "end") return;
        else if (this.#end !== undefined) throw withCurrentStack(this.#end.error);
        else {
          const stopTimer = this.#timeOutAfter(chunkTimeoutMs);
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
          stopTimer();
        }
      }
    } finally {
      stopWatching();
      this.stop();
    }
  }

  /** Concatenates all chunks into one answer, with the headers of the first. */
  async whole(withinMs: number): Promise<Answer> {
    const chunks: Answer[] = [];
    let bytes = 0;
    const stopTimer = this.#timeOutAfter(withinMs);
    try {
      for await (const chunk of this.read(Number.POSITIVE_INFINITY)) {
        chunks.push(chunk);
        bytes += chunk.payload.length;
        checkMultipartSize(bytes);
      }
    } finally {
      stopTimer();
    }
    return new Answer(this.#peer, joined(chunks.map(({ payload }) => payload)), chunks[0]);
  }

  #needsCredit(): boolean {
    const credits = this.#credits;
    while (credits.first?.isUsed) this.#sources.unicast.forget(credits.shift()!.token);
    const aheadBytes = Math.max(this.#grantedUpTo, this.#receivedUpTo) - this.#readUpTo;
    // A credit costs as much as a small chunk, so grant one only after a quarter of the window has been read.
    return credits.size < creditsMax && aheadBytes <= 0.75 * this.#windowBytes;
  }

  #grant(upTo: number): void {
    const { topic, note } = this.#request;
    const { call } = note;
    // The responder uses the call number as its ordering key, which keeps chunks in order across credits.
    const content = { ...contentOf({ type: "next", call, upTo }), note: writeNote({ call }) };
    const token = this.#sources.unicast.question(this.#peer.id, "none", content, Number.POSITIVE_INFINITY, {
      isForApplication: true,
      staysOpen: true,
      answered: (payload, itsNote) => {
        credit.isUsed ||= (itsNote?.position ?? upTo) >= upTo;
        this.#take(payload, itsNote);
      },
      missing: (reason, message, itsNote) => {
        if (message !== streamEnded) this.fail(errorOf(reason, message, topic, this.#peer, itsNote));
        else this.fail(errorOf("dead", "it has restarted, or has declared this peer dead", topic, this.#peer));
        this.#sources.providers.unanswered(this.#peer, reason);
      },
    });
    const credit: Credit = { token, isUsed: false };
    this.#credits.push(credit);
    this.#grantedUpTo = upTo;
  }

  #take(payload: Bytes, note: Note | undefined): void {
    if (note?.state === "end") this.#end ??= "end";
    // Skip duplicates: a responder that wrongly declared this peer dead resends its unacknowledged chunks.
    else if (this.#end === undefined && (note?.position ?? Number.POSITIVE_INFINITY) > this.#receivedUpTo) {
      this.#receivedUpTo = note?.position ?? 0;
      this.#chunks.push({ answer: new Answer(this.#peer, payload, note), position: this.#receivedUpTo });
    }
    this.#wake?.();
  }

  #timeOutAfter(delayMs: number): () => void {
    const tokens = (): number[] => this.#credits.toArray().map(({ token }) => token);
    return this.#sources.unicast.timeout(delayMs, tokens, () => this.#timeOut());
  }

  #timeOut(): void {
    const { topic, timeoutMs } = this.#request;
    const stream = `the stream of ${this.#peer.address} on ${JSON.stringify(topic)}`;
    this.fail(new HearsayError("timeout", `${stream} has taken more than ${timeoutMs} ms`));
  }

  /** Cancels the stream at its responder, unless it has ended. Must not be called during a core input. */
  stop(): void {
    const { open, unicast, providers } = this.#sources;
    if (!open.delete(this.#request.note.call)) return;
    for (const { token } of this.#credits.takeAll()) unicast.forget(token);
    if (this.#end !== "end") providers.cancel(this.#peer, { call: this.#request.note.call });
  }
}
