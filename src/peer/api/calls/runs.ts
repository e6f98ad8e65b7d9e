/** Queues, starts, cancels and ends the runs of responders and workers. `reply-sender.ts` sends their results. */
import { HearsayError } from "../errors.ts";
import { isExpired, writeNote } from "../messages/message-note.ts";
import { AbsentCallers } from "./absent-callers.ts";
import { defaultTimeoutMs } from "./call.ts";
import type { CallContext } from "./context.ts";
import type { InboundCall, QuestionHandler } from "./inbound-call.ts";
import { ReplySender, type RunLifecycle } from "./reply-sender.ts";
import { type Handler, keyOf, Run } from "./run.ts";
import { RunQueue, type Task } from "./run-queue.ts";

/** A handler can be removed while a request is queued for it, so the route is checked again before it starts. */
export interface Routing {
  mayBegin(request: InboundCall, handler: Handler): boolean;
  /** Finds another handler, or refuses the request. */
  route(request: InboundCall): void;
}

const noBytes = new Uint8Array(0);

/**
 * The inbound requests and jobs of one peer. A run waits for a slot (jobs only), is queued, runs, may stream, and ends.
 *
 * Every run ends exactly once, in `end`, which frees its slot and closes its stream. A run that has started is never
 * refused, because its caller would then run it elsewhere too.
 *
 * Specification: docs/internals/protocol/calls.md, "Requests and jobs".
 */
export class Runs implements RunLifecycle {
  readonly replies: ReplySender;
  #calls = 0;
  readonly #sources: CallContext;
  readonly #routing: Routing;
  readonly #queue: RunQueue;
  readonly #absentCallers: AbsentCallers;
  readonly #runs = new Set<Run>();
  /** The newest run of each request and job, by {@link keyOf}. */
  readonly #byCall = new Map<string, Run>();
  /** See {@link InboundCall.followUp}. */
  readonly #followUps = new Set<unknown>();
  #isDraining = false;

  constructor(sources: CallContext, routing: Routing) {
    this.#sources = sources;
    this.#routing = routing;
    this.replies = new ReplySender(sources, this, this.#byCall);
    this.#queue = new RunQueue(sources.schedule);
    this.#absentCallers = new AbsentCallers(sources.schedule, {
      requests: () => Array.from(this.#runs, ({ request }) => request),
      abort: (process) => this.abortAll(new HearsayError("gone", "the caller has died"), process),
    });
  }

  /** Number of unanswered requests and jobs that a drain waits for, and of their follow-ups. */
  get calls(): number {
    return this.#calls + this.#followUps.size;
  }

  /** Number of unfinished runs and follow-ups. */
  get size(): number {
    return this.#runs.size + this.#followUps.size;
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

  /**
   * Replies that a request was not started, so that its caller may reroute it.
   *
   * @param isStanding - with `busy`: whether the run queue has not emptied for longer than any burst lasts
   */
  refuse(request: InboundCall, state?: "busy", isStanding = false): void {
    const note = state && writeNote({ state, isStanding: isStanding || undefined });
    this.#sources.unicast.reply(request, "no-handler", noBytes, note);
  }

  /** See {@link RunQueue.reserve}. */
  reserve(request: InboundCall, onTurn: () => void): void {
    this.#queue.reserve(request, request.origin, onTurn);
  }

  /** Queues a request for its handler, and replies when the handler has finished. */
  accept(request: InboundCall, handler: Handler): void {
    const run = new Run(request, handler);
    const { key } = run;
    this.#runs.add(run);
    request.accept(this.#followUps);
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

  /** Answers a `result` request with a job's outcome, now or when the job ends. Refuses it if the job is unknown. */
  result(request: InboundCall, call: number): void {
    const key = keyOf(request, call);
    const run = this.#byCall.get(key);
    if (this.replies.resendResult(request, key)) return;
    if (run?.handler.kind === "work") run.replyTo = request;
    else this.refuse(request);
  }

  /** Cancels one request or job of a caller. Without a call number, cancels all but those in `except`. */
  cancel(caller: Pick<InboundCall, "origin" | "epoch">, call?: number, except: ReadonlySet<unknown> = new Set()): void {
    const runs = call === undefined ? [...this.#byCall.values()] : [this.#byCall.get(keyOf(caller, call))];
    for (const run of runs) {
      if (run?.request.origin === caller.origin && !except.has(run.request.call))
        this.abort(run, new HearsayError("aborted", "the caller has canceled the call"));
    }
  }

  /**
   * Aborts the runs of one caller's process, or of all callers if `process` is undefined.
   *
   * @returns whether `sparesJobs` has left a job running
   */
  abortAll(reason: HearsayError, process?: string, sparesJobs = false): boolean {
    let hasSpared = false;
    for (const run of this.#runs.values()) {
      if (process !== undefined && run.request.process !== process) continue;
      if (sparesJobs && run.handler.kind === "work") hasSpared = true;
      else this.abort(run, reason);
    }
    return hasSpared;
  }

  /** Fires the `drainSignal` of all current runs, and of those that are accepted later. */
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
      refuse: (isStanding) => this.#refuseBusy(run, isStanding),
    };
    run.queued = this.#queue.add(task, request);
  }

  #refuseBusy(run: Run, isStanding = false): void {
    this.end(run, false);
    this.refuse(run.replyTo, "busy", isStanding);
  }

  #begin(run: Run): "done" | "async" | "skipped" {
    const { request, handler } = run;
    const { schedule } = this.#sources;
    if (isExpired(request, schedule.clockMs)) {
      this.end(run, false);
      this.replies.sendExpired(run.replyTo);
    } else if (!this.#routing.mayBegin(request, handler)) {
      this.end(run, false);
      if (run.replyTo === request) this.#routing.route(request);
      else this.refuse(run.replyTo);
    } else {
      run.hasBegun = true;
      schedule.runner.isolated(() => this.#call(run));
      if (run.isOver) return "done";
      this.#absentCallers.watch();
      if (request.call === undefined && handler.kind === "answer") this.#watchTimeout(run);
      return "async";
    }
    return "skipped";
  }

  /** An `ask` has no call number with which its caller could cancel it, so its timeout is enforced here. */
  #watchTimeout(run: Run): void {
    const { schedule } = this.#sources;
    if (schedule.isEnded) return;
    const timeOut = (): void => this.abort(run, new HearsayError("timeout", "the caller's timeout has expired"));
    run.stopTimer = schedule.after(run.request.timeoutMs ?? defaultTimeoutMs, timeOut);
  }

  #call(run: Run): void {
    const { request, handler } = run;
    const { kind, handle } = handler;
    const { interceptors } = this.#sources;
    try {
      const result =
        kind === "internal" ? handle(request) : interceptors.handling(kind, request, handle as QuestionHandler);
      if (typeof (result as PromiseLike<unknown> | undefined)?.then !== "function")
        this.replies.onReturned(run, result);
      else {
        Promise.resolve(result)
          .then((value) => this.replies.onReturned(run, value))
          .catch((error) => this.replies.fail(run, run.replyTo, error));
      }
    } catch (error) {
      this.replies.fail(run, run.replyTo, error);
    }
  }

  /** Fires a run's signal. A running handler keeps its slot until it returns, but a stream is closed at once. */
  abort(run: Run, reason: HearsayError): void {
    run.request.abort(reason);
    // Reply anyway: a caller that was wrongly declared dead is still waiting.
    if (!run.hasBegun) this.#refuseBusy(run);
    else if (run.stream !== undefined && run.request.call === undefined) this.replies.fail(run, run.request, reason);
    else if (run.stream !== undefined) this.end(run, false);
  }

  /** See {@link RunLifecycle.end}. */
  end(run: Run, hasFailed: boolean): void {
    if (run.isOver) return;
    run.isOver = true;
    const { key, handler, request, queued } = run;
    this.#runs.delete(run);
    if (key !== undefined && handler.awaitOnDrain !== false) this.#calls--;
    if (key !== undefined && this.#byCall.get(key) === run) this.#byCall.delete(key);
    if (queued !== undefined) this.#queue.remove(queued);
    run.stopTimer?.();
    run.stream?.close();
    if (handler.kind !== "internal" && run.hasBegun) {
      const counts = this.#sources.counts.of(handler.topic);
      counts.handled++;
      if (hasFailed) counts.failed++;
    }
    handler.ended?.(request);
    if (!run.hasBegun && request.credit === "isolated") handler.settled?.(request);
  }
}
