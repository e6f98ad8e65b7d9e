/** Reads the answer of a responder that streams. Each piece is the answer to a question, so the reader sets the pace. */
import { abortError, HearsayError, withCurrentStack } from "../errors.js";
import { writeNote } from "../message-note.js";
import { checkWhole } from "../parts.js";
import { joined } from "../payload.js";
import type { NativePeerState } from "../peer-choice.js";
import { Answer } from "../requests.js";
import { onAbort } from "../waiting.js";
import { type CallRequest, type CallSources, cancel, errorOf } from "./call.js";
import { contentOf } from "./control.js";

/** The responder runs at most this many pieces ahead of the reader, and this many bytes if they keep their size. */
const aheadMax = 16;
const creditBytes = 2_097_152;

type End = "end" | { readonly error: unknown };

/** A question for the next piece. */
interface Pull {
  token: number;
  reply: Answer | End | undefined;
}

/** The pieces of one answer. It must be read once, at once. */
export class AnswerStream {
  readonly #request: CallRequest;
  readonly #sources: CallSources;
  readonly #peer: NativePeerState;
  readonly #pieces: Answer[] = [];
  readonly #pulls: Pull[] = [];
  /** The size of the recent pieces, leaning to the largest. */
  #pieceBytes = 0;
  /** What follows the pieces. */
  #end: End | undefined;
  #wake: (() => void) | undefined;

  /** @param first - undefined if the stream is empty */
  constructor(request: CallRequest, sources: CallSources, peer: NativePeerState, first: Answer | undefined) {
    this.#request = request;
    this.#sources = sources;
    this.#peer = peer;
    if (first === undefined) this.#end = "end";
    else this.#take(first);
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
    const ahead = Math.max(2, Math.min(aheadMax, creditBytes / this.#pieceBytes));
    while (this.#end === undefined && this.#pieces.length + this.#pulls.length < ahead) this.#pull();
  }

  #pull(): void {
    const { topic, note } = this.#request;
    const pull: Pull = { token: 0, reply: undefined };
    this.#pulls.push(pull);
    const content = { ...contentOf({ type: "next", call: note.call }), note: writeNote({ call: note.call }) };
    pull.token = this.#sources.requests.question(this.#peer.id, content, Number.POSITIVE_INFINITY, {
      answered: (payload, itsNote) =>
        this.#replied(pull, itsNote?.state === "end" ? "end" : new Answer(this.#peer, payload, itsNote)),
      missing: (reason, message, itsNote) =>
        this.#replied(pull, { error: errorOf(reason, message, topic, this.#peer, itsNote) }),
    });
  }

  /** A small reply may pass a large one, so replies count in the order of their pulls. */
  #replied(pull: Pull, reply: Answer | End): void {
    pull.reply = reply;
    for (let next = this.#pulls[0]?.reply; next !== undefined; next = this.#pulls[0]?.reply) {
      this.#pulls.shift();
      if (!(next instanceof Answer)) this.#end ??= next;
      else if (this.#end === undefined) this.#take(next);
    }
    this.#wake?.();
  }

  #take(piece: Answer): void {
    this.#pieces.push(piece);
    this.#pieceBytes = Math.max(piece.payload.length, this.#pieceBytes / 2);
  }

  #timeOut(): void {
    const { topic, timeoutMs } = this.#request;
    const stream = `the stream of ${this.#peer.address} on ${JSON.stringify(topic)}`;
    this.fail(new HearsayError("timeout", `${stream} has taken more than ${timeoutMs} ms`));
  }

  #stop(): void {
    const { open, requests } = this.#sources;
    if (!open.delete(this.#request.note.call)) return;
    for (const { token } of this.#pulls) requests.forget(token);
    if (this.#end !== "end") cancel(this.#sources, this.#peer.id, this.#request.note.call);
  }
}
