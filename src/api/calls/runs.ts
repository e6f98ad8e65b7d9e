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
import { ChunkWindows } from "./chunk-windows.js";
import type { CallContext } from "./context.js";
import { streamEnded } from "./control.js";
import type { InboundCall, QuestionHandler, Reply, Returned, Worker } from "./inbound-call.js";
import { type ReturnedStream, streamOf } from "./returned-stream.js";
import { HandlerCost, type QueuedTask, RunQueue, type Task } from "./run-queue.js";

/** A responder or worker. */
export interface Handler {
  /** The topic or pattern that it was registered for. */
  readonly topic: string;
  /** `internal` is for Hearsay's own responders. They are not counted, traced or advertised, and skip the queue. */
  readonly kind: "answer" | "work" | "internal";
  readonly handle: QuestionHandler | Worker;
  readonly cost: HandlerCost;
  /** Whether a drain waits for its runs. Default: true. */
  readonly awaitOnDrain?: boolean;
  /** Calls `start` when there is a slot for the job, or `refuse` if it should look for another worker. */
  admit?(job: InboundCall, start: () => void, refuse: () => void): void;
  /** Called when a run has ended, begun or not. @returns the `state` for its reply */
  ended?(job: InboundCall): "full" | undefined;
  /** Called after `ended` for an isolated job, when a crash can no longer destroy its reply. */
  settled?(job: InboundCall): void;
}

/** A handler can be removed while a request is queued for it, so the route is checked again before it starts. */
export interface Routing {
  mayBegin(request: InboundCall, handler: Handler): boolean;
  /** Finds another handler, or refuses the request. */
  route(request: InboundCall): void;
}

/** One inbound request or job, from its arrival until its last reply. */
class Run {
  readonly request: InboundCall;
  readonly handler: Handler;
  /** Identifies the call for cancellation. Undefined for `ask`, which has no call number. */
  readonly key: string | undefined;
  /** The request to reply to: the original one, or a later `result` request for the same job. */
  replyTo: InboundCall;
  queued: QueuedTask | undefined;
  stream: ReturnedStream | undefined;
  /** Resolves when the chunks for all earlier credits are sent. Each new credit is chained to it, to keep order. */
  turn: Promise<void> | undefined;
  /** The stream offset: the size of all chunks so far, of which `unackedBytes` are unacknowledged. */
  position = 0;
  unackedBytes = 0;
  hasBegun = false;
  isOver = false;
  isReported = false;

  constructor(request: InboundCall, handler: Handler) {
    this.request = this.replyTo = request;
    this.handler = handler;
    this.key = request.call === undefined ? undefined : keyOf(request, request.call);
  }
}

interface ValidatedReply {
  readonly payload: Uint8Array;
  readonly note: Note | undefined;
}

/** Maximum length of an error message that is sent to the asking peer, in characters. */
const errorCharactersMax = 1_000;
/** Added to the size of each chunk, so that limits in bytes also limit the number of chunks. */
const chunkOverheadBytes = 1_024;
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
  readonly #chunks: RunQueue;
  readonly #chunkCost = new HandlerCost();
  readonly #windows: ChunkWindows;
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
    this.#chunks = new RunQueue(sources.schedule);
    this.#windows = new ChunkWindows(sources.schedule);
    this.#results = new RecentResults(sources.schedule);
    this.#absentCallers = new AbsentCallers(sources.schedule, {
      requests: () => Array.from(this.#runs, ({ request }) => request),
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

  /** The handler's topic for each request or job that the application is handling. */
  topics(): string[] {
    return [...this.#runs.values()].flatMap(({ handler, hasBegun }) =>
      handler.kind === "internal" || !hasBegun ? [] : handler.topic,
    );
  }

  /** Replies that a request was not started, so that its caller may reroute it. */
  refuse(request: InboundCall, state?: "full" | "busy"): void {
    this.#sources.unicast.reply(request, "no-handler", noBytes, state && writeNote({ state }));
  }

  /** See {@link RunQueue.reserve}. */
  reserve(request: InboundCall, onTurn: () => void): void {
    this.#queue.reserve(request, request.origin, onTurn);
  }

  /** Queues a request for its handler, and replies when that has finished. */
  accept(request: InboundCall, handler: Handler): void {
    const run = new Run(request, handler);
    const { key } = run;
    this.#runs.add(run);
    if (key !== undefined) {
      this.#byCall.set(key, run);
      if (handler.awaitOnDrain !== false) this.#calls++;
    }
    if (this.#isDraining) request.drain();
    if (handler.kind === "internal") this.#begin(run);
    else if (handler.admit === undefined) this.#enqueue(run);
    else
      handler.admit(
        request,
        () => this.#enqueue(run),
        () => this.#refuseBusy(run),
      );
  }

  /** Answers a stream credit with chunks, until one reaches the offset `upTo`. */
  next(credit: InboundCall, call: number, upTo: number): void {
    const run = this.#byCall.get(keyOf(credit, call));
    if (run?.turn === undefined) this.#reply(credit, this.#failure(streamEnded, undefined));
    else run.turn = run.turn.then(() => this.#push(run, credit, upTo));
  }

  /** Answers a `result` request with a job's outcome, now or when the job ends. Refuses it if the job is unknown. */
  result(request: InboundCall, call: number): void {
    const key = keyOf(request, call);
    const run = this.#byCall.get(key);
    const result = this.#results.get(key);
    if (result !== undefined) this.#reply(request, result);
    else if (run?.handler.kind === "work") run.replyTo = request;
    else this.refuse(request);
  }

  /** Cancels one request or job of a caller. Without a call number, cancels all but those in `except`. */
  cancel(caller: InboundCall, call?: number, except: ReadonlySet<unknown> = new Set()): void {
    const runs = call === undefined ? [...this.#byCall.values()] : [this.#byCall.get(keyOf(caller, call))];
    for (const run of runs) {
      if (run?.request.origin === caller.origin && !except.has(run.request.call))
        this.#abort(run, new HearsayError("aborted", "the caller has canceled the call"));
    }
  }

  /** Aborts the runs of one caller's process, or of all. @returns whether `sparesJobs` has left a job running */
  abortAll(reason: HearsayError, process?: string, sparesJobs = false): boolean {
    let hasSpared = false;
    for (const run of this.#runs.values()) {
      if (process !== undefined && run.request.process !== process) continue;
      if (sparesJobs && run.handler.kind === "work") hasSpared = true;
      else this.#abort(run, reason);
    }
    return hasSpared;
  }

  /** Fires `drainSignal` of all runs, also of later ones. */
  drain(): void {
    this.#isDraining = true;
    this.#sources.schedule.runner.isolated(() => {
      for (const { request } of this.#runs) request.drain();
    });
  }

  #enqueue(run: Run): void {
    const { request, handler } = run;
    const task: Task = {
      cost: handler.cost,
      bytes: request.payload.length,
      // Jobs are never shed, because the worker's slots already bound their number.
      timeoutMs: handler.kind === "work" ? undefined : (request.timeoutMs ?? defaultTimeoutMs),
      begin: () => this.#begin(run),
      refuse: () => this.#refuseBusy(run),
    };
    run.queued = this.#queue.add(task, request);
  }

  #refuseBusy(run: Run): void {
    this.#end(run, false);
    this.refuse(run.replyTo, "busy");
  }

  #begin(run: Run): "done" | "async" | "skipped" {
    const { request, handler } = run;
    const { schedule } = this.#sources;
    if (isExpired(request, schedule.clockMs)) {
      this.#end(run, false);
      this.#reply(run.replyTo, this.#failure("", { state: "expired" }));
    } else if (!this.#routing.mayBegin(request, handler)) {
      this.#end(run, false);
      if (run.replyTo === request) this.#routing.route(request);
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
    const { request, handler } = run;
    const { kind, handle } = handler;
    const { interceptors } = this.#sources;
    try {
      const result =
        kind === "internal" ? handle(request) : interceptors.handling(kind, request, handle as QuestionHandler);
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
    run.request.abort(reason);
    // Reply anyway: a caller that was wrongly declared dead is still waiting.
    if (!run.hasBegun) this.#refuseBusy(run);
    else if (run.stream !== undefined && run.request.call === undefined) this.#fail(run, run.request, reason);
    else if (run.stream !== undefined) this.#end(run, false);
  }

  #returned(run: Run, result: unknown): void {
    const { request, handler } = run;
    const onError = (error: unknown): void => this.#report(run, error);
    const stream = streamOf(result, onError);
    // A stream is invalid as a reply's payload, but must still be closed, or it leaks.
    run.stream = stream ?? streamOf((result as Partial<Reply> | undefined)?.payload, onError);
    // An aborted handler may return a partial result. A caller that was wrongly declared dead would take it as
    // complete.
    if (request.isCutShort) throw request.signal.reason;
    if (handler.kind === "work" || stream === undefined) this.#sendResult(run, result as Returned);
    else if (request.isAborted) throw request.signal.reason;
    else if (request.call !== undefined) run.turn = this.#push(run, request, 0);
    else this.#sendWhole(run).catch((error) => run.isOver || this.#fail(run, request, error));
  }

  #sendResult(run: Run, result: Returned): void {
    let reply: ValidatedReply;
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
    return done ? undefined : this.#checked(value);
  }

  async #push(run: Run, to: InboundCall, upTo: number): Promise<void> {
    try {
      for (let chunk = await this.#nextChunk(run); chunk !== undefined; chunk = await this.#nextChunk(run)) {
        await this.#sendChunk(run, to, chunk);
        if (run.position >= upTo) return;
      }
      this.#end(run, false);
      this.#sources.unicast.reply(to, "answer", noBytes, writeNote({ state: "end" }));
    } catch (error) {
      this.#fail(run, to, error);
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

  /**
   * `ask` can't read streams, so it gets all chunks as one answer. It never cancels, so its timeout is enforced here.
   */
  async #sendWhole(run: Run): Promise<void> {
    const { maxPayloadBytes, schedule } = this.#sources;
    const { timeoutMs = defaultTimeoutMs } = run.request;
    const timeOut = (): void => this.#abort(run, new HearsayError("timeout", "the caller's timeout has expired"));
    const stopTimer = schedule.after(timeoutMs, timeOut);
    const chunks: ValidatedReply[] = [];
    let bytes = 0;
    try {
      for (let chunk = await this.#nextChunk(run); chunk !== undefined; chunk = await this.#nextChunk(run)) {
        chunks.push(chunk);
        bytes += chunk.payload.length;
        if (bytes > maxPayloadBytes) throw new Error(`its stream has more than ${maxPayloadBytes} bytes: use request`);
      }
    } finally {
      stopTimer();
    }
    this.#end(run, false);
    const whole = joined(chunks.map(({ payload }) => payload));
    this.#sources.unicast.reply(run.request, "answer", whole, writeNote(chunks[0]?.note));
  }

  /** Validates and copies a handler's result. @throws HearsayError if the result can't be sent */
  #checked(result: Returned): ValidatedReply {
    if (result === undefined || result === null) return { payload: noBytes, note: undefined };
    const isReply = typeof result === "object" && "payload" in result;
    const note = isReply ? noteOf(result, this.#sources.schedule.clockMs) : undefined;
    return { payload: this.#copies.copy(isReply ? result.payload : (result as Reply["payload"])), note };
  }

  #fail(run: Run, to: InboundCall, error: unknown): void {
    const { handler, isOver } = run;
    const detail = detailOf(error);
    if (!isOver) this.#report(run, error);
    const state = this.#end(run, true);
    if (detail === undefined) this.#reply(to, this.#failure(textOf(error), { state, handler: handler.topic }), run);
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
    const reason = redactPayload(textOf(error).slice(0, errorCharactersMax), request.payload);
    const message = `the ${who} for ${JSON.stringify(topic)} has failed: ${reason}`;
    this.#sources.report({ type: "handler-error", kind, topic, origin, error, message });
  }

  #failure(message: string, note: Note | undefined): SentReply {
    const payload = text(message.slice(0, errorCharactersMax)).slice(0, this.#sources.maxPayloadBytes);
    return { kind: "failure", payload, note: writeNote(note) };
  }

  /** @param run - if it is an isolated job, its isolation lasts until this reply is acknowledged or lost */
  #reply(to: InboundCall, { kind, payload, note }: SentReply, run?: Run): void {
    const { unicast, schedule } = this.#sources;
    if (run?.request.credit !== "isolated") unicast.reply(to, kind, payload, note);
    else {
      const wait = new AnswerWait(() => schedule.soon(() => run.handler.settled?.(run.request)));
      unicast.reply(to, kind, payload, note, { wait });
    }
  }

  #end(run: Run, hasFailed: boolean): "full" | undefined {
    if (run.isOver) return undefined;
    run.isOver = true;
    const { key, handler, request, queued } = run;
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
    const state = handler.ended?.(request);
    if (!run.hasBegun && request.credit === "isolated") handler.settled?.(request);
    return state;
  }
}

/** Identifies a call by its number and its caller's process. */
function keyOf({ origin, epoch }: InboundCall, number: number): string {
  return `${number} ${epoch} ${origin}`;
}

function textOf(error: unknown): string {
  try {
    return String(error instanceof Error ? error.message : error);
  } catch {
    return "the responder threw a value that can't be converted to a string";
  }
}
