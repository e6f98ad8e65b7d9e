/** Turns what a handler returns or throws into replies. */

import { smallMaxBytes } from "../../../protocol/core/session/reliable-sender.ts";
import { detailOf, type HearsayError } from "../errors.ts";
import { type Note, noteOf, writeNote } from "../messages/message-note.ts";
import { joined, PayloadCopies, text, WithPayload } from "../messages/payload.ts";
import { redactPayload, withoutPasswords } from "../messages/redaction.ts";
import { errorCharactersMax, textOf } from "../messages/thrown.ts";
import { AnswerWait, internalReplyWait } from "../outbound/unicast.ts";
import { ChunkWindows } from "./chunk-windows.ts";
import type { CallContext } from "./context.ts";
import { streamEnded } from "./control.ts";
import type { InboundCall, Reply, Returned } from "./inbound-call.ts";
import { RecentResults, type SentReply } from "./jobs/recent-results.ts";
import { type ReturnedStream, streamOf } from "./returned-stream.ts";
import { keyOf, type Run } from "./run.ts";
import { HandlerCost, RunQueue } from "./run-queue.ts";

/** The changes to a run's state that sending its replies can cause. */
export interface RunLifecycle {
  /** Frees a run's slot and closes its stream, unless it has ended already. */
  end(run: Run, hasFailed: boolean): void;
}

interface ValidatedReply {
  readonly payload: Uint8Array;
  readonly note: Note | undefined;
}

/** Added to the size of each chunk, so that limits in bytes also limit the number of chunks. */
const chunkOverheadBytes = 1_024;
const noBytes = new Uint8Array(0);

/**
 * Validates and sends the results, stream chunks and failures of runs, and caches the results of jobs.
 *
 * A run is ended before its last reply is sent, so that the credit for its slot travels ahead of the result.
 *
 * Specification: docs/internals/protocol/calls.md, "Requests and jobs" and "Streaming replies".
 */
export class ReplySender {
  readonly #sources: CallContext;
  readonly #runs: RunLifecycle;
  /** The unfinished runs, by {@link keyOf}. */
  readonly #byCall: ReadonlyMap<string, Run>;
  readonly #copies: PayloadCopies;
  /** Chunks are produced in a separate queue. Otherwise each chunk would wait for the whole backlog of requests. */
  readonly #chunks: RunQueue;
  readonly #chunkCost = new HandlerCost();
  readonly #windows: ChunkWindows;
  readonly #results: RecentResults;

  constructor(sources: CallContext, runs: RunLifecycle, byCall: ReadonlyMap<string, Run>) {
    this.#sources = sources;
    this.#runs = runs;
    this.#byCall = byCall;
    this.#copies = new PayloadCopies(sources.maxPayloadBytes);
    this.#chunks = new RunQueue(sources.schedule);
    this.#windows = new ChunkWindows(sources.schedule);
    this.#results = new RecentResults(sources.schedule);
  }

  /**
   * Answers a stream credit with chunks, until a chunk reaches the offset `upTo`. Replies with a failure if there is no
   * such stream.
   */
  onCredit(credit: InboundCall, call: number, upTo: number): void {
    const run = this.#byCall.get(keyOf(credit, call));
    if (run?.turn === undefined) this.#reply(credit, this.#failure(streamEnded, undefined));
    else run.turn = run.turn.then(() => this.#push(run, credit, upTo));
  }

  /** Sends a finished job's reply again. @returns false if it is not cached */
  resendResult(to: InboundCall, key: string): boolean {
    const result = this.#results.get(key);
    if (result !== undefined) this.#reply(to, result);
    return result !== undefined;
  }

  /** Replies that a request has expired before its handler could start. */
  sendExpired(to: InboundCall): void {
    this.#reply(to, this.#failure("", { state: "expired" }));
  }

  /** Sends a handler's result, or starts its stream. @throws an error for {@link fail}, if the result can't be sent */
  onReturned(run: Run, result: unknown): void {
    const { request, handler } = run;
    const onError = (error: unknown): void => this.#report(run, error);
    const stream = streamOf(result, onError);
    // A stream is invalid as a reply's payload, but must still be closed, or it leaks. An answer of `dispatch` has none,
    // and reading its payload may throw, which would fail a job that is done.
    const payload = result instanceof WithPayload ? undefined : (result as Partial<Reply> | undefined)?.payload;
    run.stream = stream ?? streamOf(payload, onError);
    // An aborted handler may return a partial result. A caller that was wrongly declared dead would take it as
    // complete.
    if (request.isCutShort) throw request.signal.reason;
    if (handler.kind === "work" || stream === undefined) this.#sendResult(run, result as Returned);
    else if (request.isAborted) throw request.signal.reason;
    else if (request.call !== undefined) run.turn = this.#push(run, request, 0);
    else this.#sendWhole(run).catch((error) => run.isOver || this.fail(run, request, error));
  }

  #sendResult(run: Run, result: Returned): void {
    let reply: ValidatedReply;
    try {
      reply = this.#checked(run, result);
    } catch (error) {
      if (run.handler.kind !== "work") throw error;
      // Arrow functions often return something by accident, such as a database result. The job still succeeded.
      if ((error as HearsayError).code === "bad-payload") {
        const { handler } = run;
        this.#sources.handlerWarnings.droppedResult(handler, handler.topic, () => {
          const reason = run.stream === undefined ? textOf(error) : "a job's result can't be a stream";
          return `the worker for ${JSON.stringify(handler.topic)} has finished a job, but its dispatcher gets no result: ${reason}. If no result is needed, return nothing`;
        });
        this.#runs.end(run, false);
        this.#finish(run, { kind: "answer", payload: noBytes, note: writeNote({ isDropped: true }) });
        return;
      }
      // A retry would repeat the work and produce the same unsendable result, so mark the failure as final.
      this.#report(run, error);
      this.#runs.end(run, true);
      const message = `the job is done, but its result can't be sent: ${textOf(error)}`;
      this.#finish(run, this.#failure(message, { state: "done" }));
      return;
    }
    const { payload, note } = reply;
    this.#runs.end(run, false);
    this.#finish(run, { kind: "answer", payload, note: writeNote(note) });
  }

  /** Sends a final reply. A job's reply is also cached, in case the dispatcher misses it and asks again. */
  #finish(run: Run, reply: SentReply): void {
    const { handler, key, replyTo } = run;
    if (handler.kind === "work" && key !== undefined) this.#results.add(key, reply);
    this.#reply(replyTo, reply, run);
  }

  /**
   * Reads the next chunk within a time slice, because that runs application code. Undefined at the end of the stream.
   */
  async #nextChunk(run: Run): Promise<ValidatedReply | undefined> {
    const { done, value } = await new Promise<Awaited<ReturnType<ReturnedStream["next"]>>>((resolve) => {
      const next = async () => (run.isOver ? {} : run.stream!.next());
      const begin = (): "async" => {
        this.#sources.schedule.runner.isolated(() => resolve(next()));
        return "async";
      };
      if (run.isOver || this.#sources.schedule.isEnded) resolve({});
      else this.#chunks.add({ cost: this.#chunkCost, bytes: 0, timeoutMs: undefined, begin, refuse() {} });
    });
    // An aborted generator may return early, which must not be reported as the stream's normal end.
    if (run.isOver) throw new Error(streamEnded);
    return done ? undefined : this.#checked(run, value);
  }

  async #push(run: Run, to: InboundCall, upTo: number): Promise<void> {
    try {
      for (let chunk = await this.#nextChunk(run); chunk !== undefined; chunk = await this.#nextChunk(run)) {
        await this.#sendChunk(run, to, chunk);
        if (run.position >= upTo) return;
      }
      this.#runs.end(run, false);
      this.#sources.unicast.reply(to, "answer", noBytes, writeNote({ state: "end" }));
    } catch (error) {
      this.fail(run, to, error);
    }
  }

  async #sendChunk(run: Run, to: InboundCall, { payload, note }: ValidatedReply): Promise<void> {
    const bytes = payload.length + (writeNote(note)?.length ?? 0) + chunkOverheadBytes;
    run.position += bytes;
    run.unackedBytes += bytes;
    // A stream with little in flight skips the window, so that it is not stuck behind bulk streams to the same reader.
    const isBulk = run.unackedBytes > smallMaxBytes;
    const leave = isBulk ? await this.#windows.enter(to.origin, bytes) : undefined;
    const settle = (): void => {
      run.unackedBytes -= bytes;
      leave?.();
    };
    if (run.isOver) {
      settle();
      throw new Error(streamEnded);
    }
    const itsNote = writeNote({ ...note, state: "piece", position: run.position });
    this.#sources.unicast.reply(to, "answer", payload, itsNote, { wait: { resolve: settle, reject: settle }, isBulk });
  }

  /** `ask` can't read streams, so it gets all chunks as one answer. */
  async #sendWhole(run: Run): Promise<void> {
    const { maxPayloadBytes } = this.#sources;
    const chunks: ValidatedReply[] = [];
    let bytes = 0;
    for (let chunk = await this.#nextChunk(run); chunk !== undefined; chunk = await this.#nextChunk(run)) {
      chunks.push(chunk);
      bytes += chunk.payload.length;
      if (bytes <= maxPayloadBytes) continue;
      run.hasBadResult = true;
      throw new Error(`its stream has more than ${maxPayloadBytes} bytes: use request`);
    }
    this.#runs.end(run, false);
    const whole = joined(chunks.map(({ payload }) => payload));
    this.#sources.unicast.reply(run.request, "answer", whole, writeNote(chunks[0]?.note));
  }

  /** Validates and copies a handler's result. @throws HearsayError if the result can't be sent */
  #checked(run: Run, result: Returned): ValidatedReply {
    if (result === undefined || result === null) return { payload: noBytes, note: undefined };
    const isReply = typeof result === "object" && "payload" in result;
    try {
      const note = isReply ? noteOf(result, this.#sources.schedule.clockMs) : undefined;
      return { payload: this.#copies.copy(isReply ? result.payload : (result as Reply["payload"])), note };
    } catch (error) {
      run.hasBadResult = true;
      throw error;
    }
  }

  /** Ends a run as failed, reports the error locally, and sends it as the reply to `to`. */
  fail(run: Run, to: InboundCall, error: unknown): void {
    const { handler, isOver } = run;
    const detail = detailOf(error);
    if (!isOver) this.#report(run, error);
    this.#runs.end(run, true);
    if (detail === undefined) this.#reply(to, this.#failure(textOf(error), { handler: handler.topic }), run);
    else if (handler.kind === "work") this.#finish(run, this.#failure(textOf(error), { state: "done", detail }));
    else this.#reply(to, this.#failure(textOf(error), { detail }));
  }

  /** Emits `handler-error`, at most once per run. Aborts and `AnswerError`s are expected, and are not reported. */
  #report(run: Run, error: unknown): void {
    const { request, handler } = run;
    const { kind } = handler;
    if (kind === "internal" || run.isReported || detailOf(error) !== undefined || request.isAbort(error)) return;
    run.isReported = true;
    const { topic, origin } = request;
    const who = kind === "work" ? "worker" : "responder";
    const reason = redactPayload(withoutPasswords(textOf(error)).slice(0, errorCharactersMax), request.payload);
    const message = `the ${who} for ${JSON.stringify(topic)} has failed: ${reason}`;
    const event = { type: "handler-error", kind, topic, origin, error, message } as const;
    // The caller of a responder gets what it has thrown. But a job's retries hide its errors from the dispatcher, and a
    // result that can't be sent is a bug that only this side can fix.
    if (kind === "work" || run.hasBadResult) this.#sources.handlerWarnings.unheard(event);
    this.#sources.report(event);
  }

  #failure(message: string, note: Note | undefined): SentReply {
    const payload = text(message.slice(0, errorCharactersMax)).slice(0, this.#sources.maxPayloadBytes);
    return { kind: "failure", payload, note: writeNote(note) };
  }

  /** @param run - if it is an isolated job, its isolation lasts until this reply is acknowledged or lost */
  #reply(to: InboundCall, { kind, payload, note }: SentReply, run?: Run): void {
    const { unicast, schedule } = this.#sources;
    if (run?.handler.kind === "internal") unicast.reply(to, kind, payload, note, { wait: internalReplyWait });
    else if (run?.request.credit !== "isolated") unicast.reply(to, kind, payload, note);
    else {
      const wait = new AnswerWait(() => schedule.soon(() => run.handler.settled?.(run.request)));
      unicast.reply(to, kind, payload, note, { wait });
    }
  }
}
