/**
 * The calling side of a peer: validates the arguments of `request` and `dispatch`, and tracks pending calls.
 *
 * The path of a request:
 * 1. A `Request` chooses a responder among the `Providers`, which read the topic table.
 * 2. `Unicast` sends it on the reliable lane of the responder's session, directly or relayed by a neighbor (see
 *    `core/session/remote-process.ts`). Retransmissions are deduplicated.
 * 3. At the responder, `Server` finds the handler, and `Runs` calls it when the request leaves the `RunQueue`.
 * 4. The reply comes back on the same session, and settles the promise. If it begins a stream, an `AnswerStream` grants
 *    the credit for further chunks.
 *
 * A request returns to step 1 if it has certainly not started: the responder refuses it, or leaves before it is fully
 * sent. After a timeout or an abort, the caller sends a `cancel`, which fires the handler's signal.
 *
 * A job differs in step 1: it waits in a `JobQueue` until the `WorkerSlots` of some peer give a credit. After an error
 * or the death of that worker, its `DispatchedJob` queues it again.
 */

import { BusyMap } from "../../../protocol/core/collections/busy-map.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { seededRandom } from "../../../protocol/core/random.ts";
import { abortError, closedError, HearsayError } from "../errors.ts";
import { isWanted } from "../membership/peer-filter.ts";
import { noteOf } from "../messages/message-note.ts";
import { PayloadCopies } from "../messages/payload.ts";
import { limit, timeLimit } from "../options/limits.ts";
import { choice } from "../options/option-names.ts";
import { checkedBackoff } from "../options/retry-backoff.ts";
import type { DispatchOptions, RequestOptions } from "../outbound/call-options.ts";
import type { Answer } from "../outbound/unicast.ts";
import { checkTopic, controlTopic } from "../topics/topic.ts";
import { AnswerStream } from "./answer-stream.ts";
import { type CallRequest, type CallSources, defaultTimeoutMs } from "./call.ts";
import type { CallContext } from "./context.ts";
import { type Credit, contentOf } from "./control.ts";
import type { InboundCall } from "./inbound-call.ts";
import { DispatchedJob, defaultBackoff, type JobQueues } from "./jobs/dispatched-job.ts";
import { JobQueue } from "./jobs/job-queue.ts";
import { type OwnHandlers, Providers } from "./providers.ts";
import { Request } from "./requester.ts";

const attemptsDefault = 5;
/** Limit for the unfinished jobs of one peer. */
export const jobsMax = 100_000;
/** Limit for the total size of the payloads and headers of unfinished jobs. */
export const jobsMaxBytes = 268_435_456;

type Payload = Uint8Array | string;

/**
 * Owns one peer's outbound requests and jobs. Call numbers are never reused, and unfinished jobs stay within
 * {@link jobsMax} and {@link jobsMaxBytes}.
 *
 * Specification: docs/internals/protocol/calls.md, "Requests and jobs".
 */
export class Caller {
  readonly providers: Providers;
  readonly #sources: CallSources;
  readonly #copies: PayloadCopies;
  /** The job queues by topic. A topic is removed when its last job ends. */
  readonly #queues = new Map<string, JobQueues>();
  #jobs = 0;
  #jobsBytes = 0;
  #lastCall = 0;

  constructor(sources: CallContext, ownHandlers: OwnHandlers) {
    this.providers = new Providers({
      ...sources,
      ownHandlers,
      isWaiting: () => this.#sources.parked.size + this.#queues.size > 0,
      changed: () => this.#advance(),
      returned: (provider) =>
        [...this.#sources.open.entries()].flatMap(([number, call]) => {
          if (call instanceof DispatchedJob) call.workerReturned(provider);
          return call.awaits(provider.peer.id) ? number : [];
        }),
    });
    const random = seededRandom(Number.parseInt(sources.id.slice(-8), 16));
    this.#sources = { ...sources, providers: this.providers, random, open: new BusyMap(), parked: new Set() };
    this.#copies = new PayloadCopies(sources.maxPayloadBytes);
  }

  /** Number of requests, streams and jobs that are not finished. */
  get open(): number {
    return this.#sources.open.size;
  }

  /** Returns a predicate that becomes true once all currently pending calls have finished. */
  barrier(): () => boolean {
    const { open } = this.#sources;
    const numbers = [...open.keys()];
    return () => !numbers.some((number) => open.has(number));
  }

  /** The jobs that wait for a worker, by topic. */
  waitingJobs(): { topic: string; waitingJobs: number }[] {
    return Array.from(this.#queues, ([topic, { ordinary, isolated }]) => ({
      topic,
      waitingJobs: ordinary.waiting + isolated.waiting,
    }));
  }

  /** Uses a worker's credit. @returns the number of jobs that still wait for that worker */
  credit(from: InboundCall, { topic, count, isIsolated }: Credit): number {
    return this.#queues.get(topic)?.[isIsolated ? "isolated" : "ordinary"].credit(from, count) ?? 0;
  }

  /** Resolves with the answer, or when the first chunk of a stream has arrived. */
  begin(topic: string, payload: Payload, options: RequestOptions): Promise<Answer | AnswerStream> {
    const { key, retry = false, where, timeoutMs = defaultTimeoutMs } = options;
    if (key !== undefined && typeof key !== "string") throw new HearsayError("bad-option", "key must be a string");
    const how = {
      key,
      retry: choice("retry", retry, [true, false]),
      isWanted: where === undefined ? undefined : isWanted(where),
    };
    const request = Object.assign(this.#checked(topic, payload, options, timeoutMs), how);
    return new Request(request, this.#sources).promise;
  }

  /** Resolves with the whole answer. */
  request(topic: string, payload: Payload, options: RequestOptions): Promise<Answer> {
    const { schedule } = this.#sources;
    const deadline = schedule.now + Number(options.timeoutMs ?? defaultTimeoutMs);
    return this.begin(topic, payload, options).then((first) => {
      if (!(first instanceof AnswerStream)) return first;
      if (schedule.isEnded) throw closedError();
      return first.whole(deadline - schedule.now);
    });
  }

  dispatch(topic: string, payload: Payload, options: DispatchOptions): Promise<Answer> {
    const { timeoutMs = Number.POSITIVE_INFINITY } = options;
    const attempts = limit("attempts", options.attempts ?? attemptsDefault);
    const backoff = checkedBackoff(options.backoff, defaultBackoff);
    const call = this.#checked(topic, payload, options, timeoutMs);
    const bytes = call.payload.length + (call.note.headers === undefined ? 0 : JSON.stringify(call.note).length);
    if (this.#jobs >= jobsMax || this.#jobsBytes + bytes > jobsMaxBytes) {
      const open = `${this.#jobs} jobs with ${this.#jobsBytes} bytes are unfinished`;
      throw new HearsayError("busy", `${open}: start more workers, or await some jobs`);
    }
    const queues = this.#queues.get(topic) ?? this.#addQueues(topic);
    return new DispatchedJob(Object.assign(call, { attempts, backoff, bytes }), this.#sources, queues).promise;
  }

  /**
   * Asks a peer for a sign of life. Every release answers an empty `find` at once, also behind a backlog of requests.
   *
   * @returns whether it has answered in time
   */
  ping(id: PeerId, timeoutMs: number): Promise<boolean> {
    const { unicast, schedule } = this.#sources;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const end = schedule.resuming(resolve);
    const handler = { answered: () => end(true), missing: () => end(false) };
    unicast.question(id, "none", contentOf({ type: "find" }), timeoutMs, handler);
    return promise;
  }

  /** Rejects all pending calls with `closed`, after the core has stopped. */
  end(): void {
    const error = closedError();
    for (const call of [...this.#sources.open.values()]) call.fail(error);
  }

  #addQueues(topic: string): JobQueues {
    let jobs = 0;
    const queues: JobQueues = {
      ordinary: new JobQueue(topic, false, this.#sources),
      isolated: new JobQueue(topic, true, this.#sources),
      count: (step, bytes) => {
        this.#jobs += step;
        this.#jobsBytes += step * bytes;
        jobs += step;
        if (jobs === 0) this.#queues.delete(topic);
      },
    };
    this.#queues.set(topic, queues);
    return queues;
  }

  #checked(topic: string, payload: Payload, options: RequestOptions | DispatchOptions, timeoutMs: number): CallRequest {
    const { signal } = options;
    checkTopic(topic);
    if (topic === controlTopic) throw new HearsayError("bad-topic", `the topic ${controlTopic} is reserved`);
    const note = Object.assign(noteOf(options, this.#sources.schedule.clockMs) ?? {}, { call: ++this.#lastCall });
    const bytes = this.#copies.copy(payload);
    if (signal?.aborted) throw abortError(signal);
    const call = { topic, payload: bytes, note, timeoutMs: timeLimit(timeoutMs), signal };
    this.#sources.counts.of(topic).requested++;
    return call;
  }

  #advance(): void {
    const { parked } = this.#sources;
    for (const request of [...parked]) if (parked.has(request)) request.place();
    for (const { ordinary, isolated } of this.#queues.values()) {
      isolated.advance();
      ordinary.advance();
    }
  }
}
