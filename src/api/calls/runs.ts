/** Runs the application's responders and workers, and sends their replies. */
import { smallMaxBytes } from "../../core/session/reliable-sender.js";
import { detailOf, HearsayError } from "../errors.js";
import { RecentResults, type SentReply } from "../jobs/recent-results.js";
import { isExpired, type Note, noteOf, writeNote } from "../messages/message-note.js";
import { joined, PayloadCopies, text } from "../messages/payload.js";
import { redactPayload } from "../messages/redaction.js";
import { AnswerWait } from "../outbound/unicast.js";
import { AbsentCallers } from "./absent-callers.js";
import { defaultTimeoutMs } from "./call.js";
import { PieceWindows } from "./chunk-windows.js";
import type { CallContext } from "./context.js";
import { streamEnded } from "./control.js";
import type { LiveQuestion, QuestionHandler, Reply, Returned, Worker } from "./inbound-call.js";
import { type ReturnedStream, streamOf } from "./returned-stream.js";
import { HandlerCost, type QueuedTask, RunQueue, type Task } from "./run-queue.js";

/** A responder or worker. */
export interface Handler {
  /** The topic or pattern that it was registered for. */
  readonly topic: string;
  /** `internal`: a responder of Hearsay itself. It is not counted, traced or offered, and does not wait. */
  readonly kind: "answer" | "work" | "internal";
  readonly handle: QuestionHandler | Worker;
  readonly cost: HandlerCost;
  /** Whether a drain waits for its runs. Default: true. */
  readonly awaitOnDrain?: boolean;
  /** Calls `start` when there is a slot for the job, or `refuse` if it should look for another worker. */
  admit?(job: LiveQuestion, start: () => void, refuse: () => void): void;
  /** Called when a run has ended, begun or not. @returns the `state` for its reply */
  ended?(job: LiveQuestion): "full" | undefined;
  /** Called after `ended` for an isolated job, when a crash can no longer destroy its reply. */
  settled?(job: LiveQuestion): void;
}

/** A handler can be removed while a request is queued for it, so the route is checked again before it starts. */
export interface Routing {
  mayBegin(question: LiveQuestion, handler: Handler): boolean;
  /** Finds another handler, or refuses the request. */
  route(question: LiveQuestion): void;
}

/** One inbound request or job, from its arrival until its last reply. */
class Run {
  readonly question: LiveQuestion;
  readonly handler: Handler;
  /** Identifies the call for cancellation. Undefined for `ask`, which has no call number. */
  readonly key: string | undefined;
  /** The request to reply to: the original one, or a later `result` request for the same job. */
  replyTo: LiveQuestion;
  queued: QueuedTask | undefined;
  stream: ReturnedStream | undefined;
  /** Resolves when the stream has used its earlier credits. */
  turn: Promise<void> | undefined;
  /** The stream offset: the size of all chunks so far, of which `unackedBytes` are unacknowledged. */
  position = 0;
  unackedBytes = 0;
  hasBegun = false;
  isOver = false;
  isReported = false;

  constructor(question: LiveQuestion, handler: Handler) {
    this.question = this.replyTo = question;
    this.handler = handler;
    this.key = question.call === undefined ? undefined : keyOf(question, question.call);
  }
}

interface Checked {
  readonly payload: Uint8Array;
  readonly note: Note | undefined;
}

/** Maximum length of an error message that is sent to the asking peer, in characters. */
const errorCharactersMax = 1_000;
/** Added to the size of each chunk, so that limits in bytes also limit the number of chunks. */
const pieceOverheadBytes = 1_024;
const noBytes = new Uint8Array(0);

/**
 * The inbound requests and jobs of one peer. A run waits for a slot (jobs only), is queued, runs, may stream, and ends.
 *
 * Every run ends exactly once, in `#end`, which frees its slot and closes its stream. A run that has started is never
 * refused, because its caller would then run it elsewhere too.
 *
 * Specification: docs/internals/protocol/calls.md, "Requests and jobs".
 */
export class Runs {
  #calls = 0;
  readonly #sources: CallContext;
  readonly #routing: Routing;
  readonly #copies: PayloadCopies;
  readonly #queue: RunQueue;
  /** Chunks are produced in a separate queue, or each would wait for the whole backlog of requests. */
  readonly #pieces: RunQueue;
  readonly #pieceCost = new HandlerCost();
  readonly #windows: PieceWindows;
  readonly #results: RecentResults;
  readonly #absentCallers: AbsentCallers;
  readonly #runs = new Set<Run>();
  /** The newest run of each request and job, by {@link keyOf}. */
  readonly #byCall = new Map<string, Run>();
  #isDraining = false;

  constructor(sources: CallContext, routing: Routing) {
    this.#sources = sources;
    this.#routing = routing;
    this.#copies = new PayloadCopies(sources.maxPayloadBytes);
    this.#queue = new RunQueue(sources.schedule);
    this.#pieces = new RunQueue(sources.schedule);
    this.#windows = new PieceWindows(sources.schedule);
    this.#results = new RecentResults(sources.schedule);
    this.#absentCallers = new AbsentCallers(sources.schedule, {
      questions: () => Array.from(this.#runs, ({ question }) => question),
      abort: (process) => this.abortAll(new HearsayError("gone", "the caller has died"), process),
    });
  }

  /** Number of unanswered requests and jobs that a drain waits for. */
  get calls(): number {
    return this.#calls;
  }

  /** Number of unfinished runs. */
  get size(): number {
    return this.#runs.size;
  }

  /** Number of runs that a drain does not wait for. */
  get unawaited(): number {
    return [...this.#runs].filter(({ handler }) => handler.awaitOnDrain === false).length;
  }

  /** The topic of the handler of each run that has begun. */
  topics(): string[] {
    return [...this.#runs.values()].flatMap(({ handler, hasBegun }) =>
      handler.kind === "internal" || !hasBegun ? [] : handler.topic,
    );
  }

  /** Replies that a request was not started, so that its caller may reroute it. */
  refuse(question: LiveQuestion, state?: "full" | "busy"): void {
    this.#sources.requests.reply(question, "no-handler", noBytes, state && writeNote({ state }));
  }

  /** See {@link RunQueue.reserve}. */
  reserve(question: LiveQuestion, onTurn: () => void): void {
    this.#queue.reserve(question, question.origin, onTurn);
  }

  /** Queues a request for its handler, and replies when that has finished. */
  accept(question: LiveQuestion, handler: Handler): void {
    const run = new Run(question, handler);
    const { key } = run;
    this.#runs.add(run);
    if (key !== undefined) {
      this.#byCall.set(key, run);
      if (handler.awaitOnDrain !== false) this.#calls++;
    }
    if (this.#isDraining) question.drain();
    if (handler.kind === "internal") this.#begin(run);
    else if (handler.admit === undefined) this.#enqueue(run);
    else
      handler.admit(
        question,
        () => this.#enqueue(run),
        () => this.#refuseBusy(run),
      );
  }

  /** Answers a stream credit with chunks, until one reaches the offset `upTo`. */
  next(credit: LiveQuestion, call: number, upTo: number): void {
    const run = this.#byCall.get(keyOf(credit, call));
    if (run?.turn === undefined) this.#reply(credit, this.#failure(streamEnded, undefined));
    else run.turn = run.turn.then(() => this.#push(run, credit, upTo));
  }

  /** Replies to `question` with the outcome of a job, when there is one. Refuses it if the job is unknown. */
  result(question: LiveQuestion, call: number): void {
    const key = keyOf(question, call);
    const run = this.#byCall.get(key);
    const result = this.#results.get(key);
    if (result !== undefined) this.#reply(question, result);
    else if (run?.handler.kind === "work") run.replyTo = question;
    else this.refuse(question);
  }

  /** Cancels one request or job of a caller. Without a call number, cancels all but those in `except`. */
  cancel(asker: LiveQuestion, call?: number, except: ReadonlySet<unknown> = new Set()): void {
    const runs = call === undefined ? [...this.#byCall.values()] : [this.#byCall.get(keyOf(asker, call))];
    for (const run of runs) {
      if (run?.question.origin === asker.origin && !except.has(run.question.call))
        this.#abort(run, new HearsayError("aborted", "the caller has canceled the call"));
    }
  }

  /** Aborts the runs of one caller's process, or of all. @returns whether `sparesJobs` has left a job running */
  abortAll(reason: HearsayError, process?: string, sparesJobs = false): boolean {
    let hasSpared = false;
    for (const run of this.#runs.values()) {
      if (process !== undefined && run.question.process !== process) continue;
      if (sparesJobs && run.handler.kind === "work") hasSpared = true;
      else this.#abort(run, reason);
    }
    return hasSpared;
  }

  /** Fires `drainSignal` of all runs, also of later ones. */
  drain(): void {
    this.#isDraining = true;
    this.#sources.schedule.runner.isolated(() => {
      for (const { question } of this.#runs) question.drain();
    });
  }

  #enqueue(run: Run): void {
    const { question, handler } = run;
    const task: Task = {
      cost: handler.cost,
      bytes: question.payload.length,
      // Jobs are never shed, because the worker's slots already bound their number.
      timeoutMs: handler.kind === "work" ? undefined : (question.timeoutMs ?? defaultTimeoutMs),
      begin: () => this.#begin(run),
      refuse: () => this.#refuseBusy(run),
    };
    run.queued = this.#queue.add(task, question);
  }

  #refuseBusy(run: Run): void {
    this.#end(run, false);
    this.refuse(run.replyTo, "busy");
  }

  #begin(run: Run): "done" | "async" | "skipped" {
    const { question, handler } = run;
    const { schedule } = this.#sources;
    if (isExpired(question, schedule.clockMs)) {
      this.#end(run, false);
      this.#reply(run.replyTo, this.#failure("", { state: "expired" }));
    } else if (!this.#routing.mayBegin(question, handler)) {
      this.#end(run, false);
      if (run.replyTo === question) this.#routing.route(question);
      else this.refuse(run.replyTo);
    } else {
      run.hasBegun = true;
      schedule.runner.isolated(() => this.#call(run));
      if (!run.isOver) this.#absentCallers.watch();
      return run.isOver ? "done" : "async";
    }
    return "skipped";
  }

  #call(run: Run): void {
    const { question, handler } = run;
    const { kind, handle } = handler;
    const { interceptors } = this.#sources;
    try {
      const result =
        kind === "internal" ? handle(question) : interceptors.handling(kind, question, handle as QuestionHandler);
      if (typeof (result as PromiseLike<unknown> | undefined)?.then !== "function") this.#returned(run, result);
      else {
        Promise.resolve(result)
          .then((value) => this.#returned(run, value))
          .catch((error) => this.#fail(run, run.replyTo, error));
      }
    } catch (error) {
      this.#fail(run, run.replyTo, error);
    }
  }

  /** Fires a run's signal. A running handler keeps its slot until it returns, but a stream is closed at once. */
  #abort(run: Run, reason: HearsayError): void {
    run.question.abort(reason);
    // Reply anyway: a caller that was wrongly declared dead is still waiting.
    if (!run.hasBegun) this.#refuseBusy(run);
    else if (run.stream !== undefined && run.question.call === undefined) this.#fail(run, run.question, reason);
    else if (run.stream !== undefined) this.#end(run, false);
  }

  #returned(run: Run, result: unknown): void {
    const { question, handler } = run;
    const onError = (error: unknown): void => this.#report(run, error);
    const stream = streamOf(result, onError);
    // A stream is invalid as a reply's payload, but must still be closed, or it leaks.
    run.stream = stream ?? streamOf((result as Partial<Reply> | undefined)?.payload, onError);
    // An aborted handler may return a partial result. A caller that was wrongly declared dead would take it as
    // complete.
    if (question.isCutShort) throw question.signal.reason;
    if (handler.kind === "work" || stream === undefined) this.#sendResult(run, result as Returned);
    else if (question.isAborted) throw question.signal.reason;
    else if (question.call !== undefined) run.turn = this.#push(run, question, 0);
    else this.#sendWhole(run).catch((error) => run.isOver || this.#fail(run, question, error));
  }

  #sendResult(run: Run, result: Returned): void {
    let reply: Checked;
    try {
      reply = this.#checked(result);
    } catch (error) {
      if (run.handler.kind !== "work") throw error;
      // Arrow functions often return something by accident, such as a database result. The job still succeeded.
      if ((error as HearsayError).code === "bad-payload") {
        this.#sendResult(run, undefined);
        return;
      }
      // A retry would repeat the work and produce the same unsendable result, so mark the failure as final.
      this.#report(run, error);
      this.#end(run, true);
      const message = `the job is done, but its result can't be sent: ${textOf(error)}`;
      this.#finish(run, this.#failure(message, { state: "done" }));
      return;
    }
    const { payload, note } = reply;
    const state = this.#end(run, false);
    this.#finish(run, { kind: "answer", payload, note: writeNote(state ? { ...note, state } : note) });
  }

  /** Sends a reply after which a job gets no further attempt. */
  #finish(run: Run, reply: SentReply): void {
    const { handler, key, replyTo } = run;
    if (handler.kind === "work" && key !== undefined) this.#results.add(key, reply);
    this.#reply(replyTo, reply, run);
  }

  /**
   * Reads the next chunk within a time slice, because that runs application code. Undefined at the end of the stream.
   */
  async #nextPiece(run: Run): Promise<Checked | undefined> {
    const { done, value } = await new Promise<Awaited<ReturnType<ReturnedStream["next"]>>>((resolve) => {
      const next = async () => (run.isOver ? {} : run.stream!.next());
      const begin = (): "async" => {
        this.#sources.schedule.runner.isolated(() => resolve(next()));
        return "async";
      };
      if (run.isOver || this.#sources.schedule.isEnded) resolve({});
      else this.#pieces.add({ cost: this.#pieceCost, bytes: 0, timeoutMs: undefined, begin, refuse() {} });
    });
    // An aborted generator may return early, which must not be reported as the stream's normal end.
    if (run.isOver) throw new Error(streamEnded);
    return done ? undefined : this.#checked(value);
  }

  async #push(run: Run, to: LiveQuestion, upTo: number): Promise<void> {
    try {
      for (let piece = await this.#nextPiece(run); piece !== undefined; piece = await this.#nextPiece(run)) {
        await this.#sendPiece(run, to, piece);
        if (run.position >= upTo) return;
      }
      this.#end(run, false);
      this.#sources.requests.reply(to, "answer", noBytes, writeNote({ state: "end" }));
    } catch (error) {
      this.#fail(run, to, error);
    }
  }

  async #sendPiece(run: Run, to: LiveQuestion, { payload, note }: Checked): Promise<void> {
    const bytes = payload.length + (writeNote(note)?.length ?? 0) + pieceOverheadBytes;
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
    this.#sources.requests.reply(to, "answer", payload, itsNote, { wait: { resolve: settle, reject: settle }, isBulk });
  }

  /**
   * `ask` can't read streams, so it gets all chunks as one answer. It never cancels, so its timeout is enforced here.
   */
  async #sendWhole(run: Run): Promise<void> {
    const { maxPayloadBytes, schedule } = this.#sources;
    const { timeoutMs = defaultTimeoutMs } = run.question;
    const timeOut = (): void => this.#abort(run, new HearsayError("timeout", "the caller's timeout has expired"));
    const stopTimer = schedule.after(timeoutMs, timeOut);
    const pieces: Checked[] = [];
    let bytes = 0;
    try {
      for (let piece = await this.#nextPiece(run); piece !== undefined; piece = await this.#nextPiece(run)) {
        pieces.push(piece);
        bytes += piece.payload.length;
        if (bytes > maxPayloadBytes) throw new Error(`its stream has more than ${maxPayloadBytes} bytes: use request`);
      }
    } finally {
      stopTimer();
    }
    this.#end(run, false);
    const whole = joined(pieces.map(({ payload }) => payload));
    this.#sources.requests.reply(run.question, "answer", whole, writeNote(pieces[0]?.note));
  }

  /** @throws HearsayError if it can't be sent */
  #checked(result: Returned): Checked {
    if (result === undefined || result === null) return { payload: noBytes, note: undefined };
    const isReply = typeof result === "object" && "payload" in result;
    const note = isReply ? noteOf(result, this.#sources.schedule.clockMs) : undefined;
    return { payload: this.#copies.copy(isReply ? result.payload : (result as Reply["payload"])), note };
  }

  #fail(run: Run, to: LiveQuestion, error: unknown): void {
    const { handler, isOver } = run;
    const detail = detailOf(error);
    if (!isOver) this.#report(run, error);
    const state = this.#end(run, true);
    if (detail === undefined) this.#reply(to, this.#failure(textOf(error), { state, handler: handler.topic }), run);
    else if (handler.kind === "work") this.#finish(run, this.#failure(textOf(error), { state: "done", detail }));
    else this.#reply(to, this.#failure(textOf(error), { detail }));
  }

  /** Tells the application of a bug, once for each run. */
  #report(run: Run, error: unknown): void {
    const { question, handler } = run;
    const { kind } = handler;
    if (kind === "internal" || run.isReported || detailOf(error) !== undefined || question.isAbort(error)) return;
    run.isReported = true;
    const { topic, origin } = question;
    const who = kind === "work" ? "worker" : "responder";
    const reason = redactPayload(textOf(error).slice(0, errorCharactersMax), question.payload);
    const message = `the ${who} for ${JSON.stringify(topic)} has failed: ${reason}`;
    this.#sources.report({ type: "handler-error", kind, topic, origin, error, message });
  }

  #failure(message: string, note: Note | undefined): SentReply {
    const payload = text(message.slice(0, errorCharactersMax)).slice(0, this.#sources.maxPayloadBytes);
    return { kind: "failure", payload, note: writeNote(note) };
  }

  /** @param run - the run that has begun, and whose outcome this is */
  #reply(to: LiveQuestion, { kind, payload, note }: SentReply, run?: Run): void {
    const { requests, schedule } = this.#sources;
    if (run?.question.credit !== "isolated") requests.reply(to, kind, payload, note);
    else {
      const wait = new AnswerWait(() => schedule.soon(() => run.handler.settled?.(run.question)));
      requests.reply(to, kind, payload, note, { wait });
    }
  }

  #end(run: Run, hasFailed: boolean): "full" | undefined {
    if (run.isOver) return undefined;
    run.isOver = true;
    const { key, handler, question, queued } = run;
    this.#runs.delete(run);
    if (key !== undefined && handler.awaitOnDrain !== false) this.#calls--;
    if (key !== undefined && this.#byCall.get(key) === run) this.#byCall.delete(key);
    if (queued !== undefined) this.#queue.remove(queued);
    run.stream?.close();
    if (handler.kind !== "internal" && run.hasBegun) {
      const counts = this.#sources.counts.of(handler.topic);
      counts.handled++;
      if (hasFailed) counts.failed++;
    }
    const state = handler.ended?.(question);
    if (!run.hasBegun && question.credit === "isolated") handler.settled?.(question);
    return state;
  }
}

/** Identifies a call by its number and its caller's process. */
function keyOf({ origin, epoch }: LiveQuestion, number: number): string {
  return `${number} ${epoch} ${origin}`;
}

function textOf(error: unknown): string {
  try {
    return String(error instanceof Error ? error.message : error);
  } catch {
    return "the responder threw a value that can't be converted to a string";
  }
}
