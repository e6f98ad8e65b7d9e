/** Reads the answer of a responder that streams. Each piece is the answer to a question, so the reader sets the pace. */
import { abortError, HearsayError, withCurrentStack } from "../errors.js";
import { checkWhole } from "../parts.js";
import { joined } from "../payload.js";
import type { NativePeerState } from "../peer-choice.js";
import { Answer } from "../requests.js";
import { onAbort } from "../waiting.js";
import { type CallRequest, type CallSources, cancel, errorOf, outboxFullMs } from "./call.js";
import { contentOf } from "./control.js";

/** The responder runs at most this many pieces ahead of the reader. */
const aheadMax = 16;

/** The pieces of one answer. It must be read once, at once. */
export class AnswerStream {
  readonly #request: CallRequest;
  readonly #sources: CallSources;
  readonly #peer: NativePeerState;
  readonly #pieces: Answer[] = [];
  readonly #tokens = new Set<number>();
  /** What follows the pieces. */
  #end: "end" | { readonly error: unknown } | undefined;
  /** Set for a moment after the outbox has refused a pull. */
  #isPaused = false;
  #wake: (() => void) | undefined;

  /** @param first - undefined if the stream is empty */
  constructor(request: CallRequest, sources: CallSources, peer: NativePeerState, first: Answer | undefined) {
    this.#request = request;
    this.#sources = sources;
    this.#peer = peer;
    if (first === undefined) this.#end = "end";
    else this.#pieces.push(first);
  }

  /** The reader gets this error after the pieces that are here. */
  fail(error: unknown): void {
    this.#end ??= { error };
    this.#wake?.();
  }

  /** @param pieceMaxMs - the longest wait for each piece */
  async *read(pieceMaxMs: number): AsyncGenerator<Answer, void, void> {
    const { schedule, open } = this.#sources;
    const { signal } = this.#request;
    open.set(this.#request.note.call, this);
    const stopWatching = onAbort(signal, () => {
      this.#pieces.length = 0;
      this.#end = undefined;
      this.fail(abortError(signal!));
      this.#stop();
    });
    try {
      for (;;) {
        if (schedule.isEnded) this.fail(errorOf("closed", "", "", this.#peer));
        this.#pullAhead();
        if (this.#pieces.length > 0) yield this.#pieces.shift()!;
        else if (this.#end === "end") return;
        else if (this.#end !== undefined) throw withCurrentStack(this.#end.error);
        else {
          const stopTimer = schedule.after(pieceMaxMs, () => this.#timeOut());
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
          stopTimer();
        }
      }
    } finally {
      stopWatching();
      this.#stop();
    }
  }

  /** All pieces as one answer, with the headers of the first. */
  async whole(withinMs: number): Promise<Answer> {
    const pieces: Answer[] = [];
    let bytes = 0;
    const stopTimer = this.#sources.schedule.after(withinMs, () => this.#timeOut());
    try {
      for await (const piece of this.read(Number.POSITIVE_INFINITY)) {
        pieces.push(piece);
        bytes += piece.payload.length;
        checkWhole(bytes);
      }
    } finally {
      stopTimer();
    }
    return new Answer(this.#peer, joined(pieces.map(({ payload }) => payload)), pieces[0]);
  }

  #pullAhead(): void {
    while (this.#end === undefined && !this.#isPaused && this.#pieces.length + this.#tokens.size < aheadMax)
      this.#pull();
  }

  #pause(): void {
    const { schedule, open } = this.#sources;
    this.#isPaused = true;
    schedule.soon(() => {
      schedule.after(outboxFullMs, () => {
        this.#isPaused = false;
        if (open.get(this.#request.note.call) === this) this.#pullAhead();
      });
    });
  }

  #pull(): void {
    const { topic, note } = this.#request;
    const content = contentOf({ type: "next", call: note.call });
    let token = 0;
    token = this.#sources.requests.question(this.#peer.id, content, Number.POSITIVE_INFINITY, {
      answered: (payload, itsNote) => {
        this.#tokens.delete(token);
        if (itsNote?.state === "end") this.#end ??= "end";
        else if (this.#end === undefined) this.#pieces.push(new Answer(this.#peer, payload, itsNote));
        this.#wake?.();
      },
      missing: (reason, message, itsNote) => {
        if (reason === "busy") this.#pause();
        else this.fail(errorOf(reason, message, topic, this.#peer, itsNote));
      },
    });
    // The outbox refuses at once.
    if (!this.#isPaused) this.#tokens.add(token);
  }

  #timeOut(): void {
    const { topic, timeoutMs } = this.#request;
    const stream = `the stream of ${this.#peer.address} on ${JSON.stringify(topic)}`;
    this.fail(new HearsayError("timeout", `${stream} has taken more than ${timeoutMs} ms`));
  }

  #stop(): void {
    const { open, requests } = this.#sources;
    if (!open.delete(this.#request.note.call)) return;
    for (const token of this.#tokens) requests.forget(token);
    if (this.#end !== "end") cancel(this.#sources, this.#peer.id, this.#request.note.call);
  }
}
