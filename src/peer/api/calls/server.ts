/** The serving side of a peer: registers responders and workers, and routes inbound requests to them. */

import { saysGone } from "../../../protocol/core/failure/accuser-quorum.ts";
import type { Batch } from "../../../protocol/core/model/batch.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { epochKey, type TopicRole } from "../../../protocol/core/model/message.ts";
import { workersMax } from "../../../protocol/core/topics/own-topics.ts";
import { exact } from "../../../protocol/core/topics/topic-set.ts";
import { HearsayError } from "../errors.ts";
import { json } from "../messages/payload.ts";
import type { DeclaredPause } from "../scheduling/declared-pause.ts";
import type { Abilities } from "../topics/topic.ts";
import { controlTopic, isBroad, isInternal } from "../topics/topic.ts";
import type { TopicState } from "../topics/topic-counts.ts";
import { pausedDispatcherMs } from "./absent-callers.ts";
import type { CallContext } from "./context.ts";
import { type Control, type Credit, contentOf, divertedTopic, readControl } from "./control.ts";
import { InboundCall, type QuestionHandler, type Worker } from "./inbound-call.ts";
import { Isolation } from "./jobs/isolation.ts";
import { WorkerSlots } from "./jobs/worker-slots.ts";
import type { Handler } from "./run.ts";
import { HandlerCost } from "./run-queue.ts";
import { Runs } from "./runs.ts";

/** What the server needs from its peer. */
export interface ServerSources extends CallContext {
  readonly pause: DeclaredPause;
  /** The responders or workers have changed. */
  changed(): void;
  /** This peer has begun to drain or close. */
  withdrawn(): void;
  subscribes(topic: string): boolean;
  topics(): TopicState[];
  /** A worker gives this peer a credit. @returns the number of jobs that still wait for that worker */
  credit(from: InboundCall, credit: Credit): number;
  /** An answer to a call of this peer, which the short path could not carry. It is taken in every phase. */
  takeDiverted(answer: InboundCall): void;
}

/** A request, or a callback that must run in order with the requests from the same peer. */
type Arrival = InboundCall | (() => void);

const noBytes = new Uint8Array(0);

/**
 * The responders and workers of one peer, at most one of each per topic. Requests are routed in arrival order, after
 * the core input that delivered them.
 *
 * The phase only advances, from `open` through `draining` to `closing`. The peer's own requests are served in all
 * phases.
 *
 * Specification: docs/internals/protocol/calls.md, "Draining".
 */
export class Server {
  readonly runs: Runs;
  readonly #isolation: Isolation;
  readonly #sources: ServerSources;
  readonly #responders = new Map<string, Handler>();
  readonly #runningJobs = new Map<string, number>();
  readonly #workers = new Map<string, WorkerSlots>();
  /** Requests from other peers that have not been routed yet. This peer's requests to itself wait in `#own`. */
  readonly #arrived: Arrival[] = [];
  readonly #own: Arrival[] = [];
  readonly #routeOwnAfterTurn: () => void;
  /** For each silent dispatcher that may only be paused, the function that cancels the grace period of its jobs. */
  readonly #silent = new Map<string, () => void>();
  /** `draining` refuses other peers' requests and jobs. `closing` also ignores their `ask` calls. */
  #phase: "open" | "draining" | "closing" = "open";
  #isPolling = false;

  constructor(sources: ServerSources) {
    this.#sources = sources;
    this.#routeOwnAfterTurn = sources.schedule.once(
      () => this.#routeAll(this.#own),
      (run) => sources.schedule.runner.nextTurn().then(run),
    );
    this.runs = new Runs(sources, {
      mayBegin: (request, handler) =>
        (this.#phase !== "closing" || request.origin === sources.id) &&
        (handler.kind === "work" ? this.#workers : this.#responders).get(handler.topic) === handler,
      route: (request) => this.#route(request),
    });
    this.#isolation = new Isolation(sources.schedule);
  }

  /** Whether all callers have acknowledged {@link withdraw}, so that none of their calls is still in transit. */
  get isWithdrawalKnown(): boolean {
    return !this.#isPolling;
  }

  get isClosing(): boolean {
    return this.#phase === "closing";
  }

  /** Like `TopicSet.match`, for calls that this peer makes to itself. */
  match(role: TopicRole, topic: string): number {
    if (role === "works") return this.#workers.get(topic)?.concurrency ?? 0;
    return this.#responderOf(topic)?.kind === "answer" ? exact : 0;
  }

  /** See `OwnHandlers.cancelOwn`. */
  cancelOwn(call: number, epoch: number): void {
    const { id, schedule } = this.#sources;
    schedule.runner.isolated(() => this.runs.cancel({ origin: id, epoch }, call));
  }

  /** Number of received requests and jobs that have no reply yet. */
  get running(): number {
    return this.#arrived.length + this.#own.length + this.runs.size;
  }

  /** The local responders and workers. They stay listed during a drain, because a running handler may call another. */
  list(): { readonly answers: string[]; readonly works: [topic: string, concurrency: number][] } {
    return {
      answers: [...this.#responders.values()].filter(({ kind }) => kind === "answer").map(({ topic }) => topic),
      works: Array.from(this.#workers.values(), ({ topic, concurrency }) => [topic, concurrency]),
    };
  }

  /** Registers a responder. @returns a function that removes it */
  answer(
    topic: string,
    handle: QuestionHandler,
    kind: "answer" | "internal" = "answer",
    awaitOnDrain = true,
  ): () => void {
    const responder = { topic, handle, kind, awaitOnDrain, cost: new HandlerCost() };
    return this.#add(this.#responders, responder, "answers questions");
  }

  /** Registers a worker. @returns a function that removes it */
  work(topic: string, handle: Worker, concurrency: number): () => void {
    if (isBroad(topic)) throw new HearsayError("bad-topic", "the topic of a worker can't end with *");
    if (this.#workers.size >= workersMax) {
      throw new HearsayError("busy", `this peer has ${workersMax} workers, which is the limit: end some first`);
    }
    const shared = { isolation: this.#isolation, workers: this.#workers, running: this.#runningJobs };
    const worker = new WorkerSlots({ topic, handle, concurrency }, this.#sources.schedule, shared);
    const remove = this.#add(this.#workers, worker, "works");
    return () => {
      remove();
      worker.dismiss(() => true);
    };
  }

  /** Enters a shutdown phase, and withdraws the responders and workers from the topic table. */
  withdraw(phase: "draining" | "closing"): void {
    if (this.#phase === "closing") return;
    const { table, schedule } = this.#sources;
    this.#phase = phase;
    if (schedule.isEnded) return;
    // A `drainSignal` listener may reenter `drain` or `close` before they have stored their promise, so fire it later.
    schedule.soon(() => this.runs.drain());
    const isFirst = !table.own.isWithdrawn;
    const wasServing = table.own.withdraw(phase === "draining");
    if (isFirst) this.#sources.withdrawn();
    if (!wasServing) {
      if (phase === "draining") schedule.runner.call((_core, now) => table.announce(now));
      return;
    }
    for (const worker of this.#workers.values()) worker.dismiss((process) => !process.includes(this.#sources.id));
    this.#isPolling = phase === "draining";
    const known = (): void => {
      this.#isPolling = false;
    };
    schedule.runner.call((_core, now) => {
      table.announce(now);
      if (this.#isPolling) table.poll(now, "drain", known);
    });
  }

  /** Receives requests from the core. They reserve their queue positions now, and are routed after the core's input. */
  take(batch: Batch): void {
    const arrivals = this.#arrivalsOf(batch.origin);
    for (const request of InboundCall.allOf(batch)) {
      arrivals.push(request);
      if (request.topic !== controlTopic) this.runs.reserve(request, () => this.#routeAll(arrivals));
    }
  }

  /** Aborts the calls of a process that has died or left. Must not be called during a core input. */
  peerEnded(id: PeerId, epoch: number, hasLeft: boolean): void {
    const { schedule } = this.#sources;
    const process = epochKey({ origin: id, epoch });
    const mayReturn = !hasLeft && this.#mayBePaused(id, epoch);
    for (const worker of this.#workers.values()) worker.dismiss((one) => one === process, !hasLeft);
    this.#silent.get(process)?.();
    this.#silent.delete(process);
    if (this.runs.size === 0) return;
    const reason = new HearsayError("gone", `the caller has ${hasLeft ? "left" : "died"}`);
    const abortLater = (): void => {
      this.#silent.delete(process);
      const state = schedule.runner.call((core) => core.peer(id));
      if (state?.epoch === epoch && state.status !== "dead") return;
      schedule.runner.isolated(() => this.runs.abortAll(reason, process));
    };
    schedule.runner.isolated(() => {
      const hasJobs = this.runs.abortAll(reason, process, mayReturn);
      if (hasJobs && !schedule.isEnded) this.#silent.set(process, schedule.after(pausedDispatcherMs, abortLater));
    });
  }

  /** Whether this peer offers all of these abilities to other peers. */
  can({ subscribes, answers, works }: Abilities): boolean {
    const serves = (role: TopicRole, topic: string | undefined): boolean =>
      topic === undefined || (this.#phase === "open" && this.match(role, String(topic)) > 0);
    const reads = subscribes === undefined || this.#sources.subscribes(String(subscribes));
    return reads && serves("answers", answers) && serves("works", works);
  }

  #add<One extends Handler>(handlers: Map<string, One>, handler: One, what: string): () => void {
    const { topic, handle, kind } = handler;
    if (typeof handle !== "function") throw new HearsayError("bad-option", "the handler must be a function");
    if (topic === controlTopic) throw new HearsayError("bad-topic", `the topic ${controlTopic} is reserved`);
    if (handlers.has(topic)) {
      const advice = `end that ${kind === "work" ? "worker" : "responder"} first`;
      throw new HearsayError("bad-option", `this peer already ${what} on ${JSON.stringify(topic)}: ${advice}`);
    }
    const changed = (step: 1 | -1): void => {
      const { table, schedule } = this.#sources;
      if (schedule.isEnded || kind === "internal") return;
      if (handler instanceof WorkerSlots) table.own.setWorker(topic, step === 1 ? handler.concurrency : 0);
      else table.own.count("answers", topic, step);
      schedule.runner.call((_core, now) => table.announce(now));
      this.#sources.changed();
    };
    if (kind === "work") this.#sources.pause.declare();
    handlers.set(topic, handler);
    changed(1);
    return () => {
      if (handlers.get(topic) === handler && handlers.delete(topic)) changed(-1);
    };
  }

  /**
   * Whether a process that was declared dead may only be paused: no dial to it was refused, and it has not restarted.
   */
  #mayBePaused(id: PeerId, epoch: number): boolean {
    return this.#sources.schedule.runner.call(
      (core) => core.peer(id)?.epoch === epoch && !core.inspection.accusationsOf(id).some(saysGone),
    );
  }

  /** Returns the list for a peer's requests, and schedules their routing. Safe to call during a core input. */
  #arrivalsOf(origin: PeerId): Arrival[] {
    const { id, schedule } = this.#sources;
    const list = origin === id ? this.#own : this.#arrived;
    // Local calls need no I/O. Without yielding, a peer that runs its own jobs would read no socket until all are done.
    if (list === this.#own) this.#routeOwnAfterTurn();
    else if (list.length === 0) schedule.soon(() => this.#routeAll(list));
    return list;
  }

  #routeAll(list: Arrival[]): void {
    if (list.length === 0) return;
    const { schedule } = this.#sources;
    schedule.runner.isolated(() => {
      for (const arrival of list.splice(0)) {
        if (schedule.isEnded) return;
        if (typeof arrival === "function") arrival();
        else this.#route(arrival);
      }
    });
  }

  #isAdmitted({ origin }: InboundCall): boolean {
    return this.#phase === "open" || origin === this.#sources.id;
  }

  #route(request: InboundCall): void {
    const { topic, call, attempt } = request;
    const isAdmitted = this.#isAdmitted(request);
    if (topic === controlTopic) this.#control(request);
    else if (topic === divertedTopic) {
      this.#sources.takeDiverted(request);
      this.#answer(request, null);
    } else if (!isAdmitted && call !== undefined) this.runs.refuse(request);
    // Ignore an `ask`, whose caller gets `left` when this peer leaves. If it were refused now, the caller would still
    // see this peer as the owner of its keys, and ask again.
    else if (!isAdmitted && this.#phase === "closing") return;
    else {
      const handler = attempt > 0 ? this.#workers.get(topic) : this.#responderOf(topic);
      if (handler === undefined) this.runs.refuse(request);
      else if (handler instanceof WorkerSlots && !this.#isolation.admits(request)) this.runs.refuse(request, "busy");
      else this.runs.accept(request, handler);
    }
  }

  #demand(request: InboundCall, topic: string, jobs: number, isIsolated: boolean): void {
    const { unicast } = this.#sources;
    const { origin, process } = request;
    const worker = this.#workers.get(topic);
    // An empty answer ends the demand, and grants no credit.
    const end = (): void => unicast.reply(request, "answer", noBytes, undefined, { wait: false });
    if (worker === undefined || !this.#isAdmitted(request)) {
      end();
      return;
    }
    const credit = (count: number, settle: (jobs: number | undefined) => void): void => {
      // The credited jobs precede this reply, but may not be routed yet. Settle after them, or their slots would look
      // free.
      const settleInOrder = (left?: number): void => void this.#arrivalsOf(origin).push(() => settle(left));
      unicast.question(
        origin,
        "none",
        contentOf({ type: "credit", topic, count, isIsolated }),
        Number.POSITIVE_INFINITY,
        {
          answered: (payload) => settleInOrder(countOf(readControl(payload))),
          missing: () => settleInOrder(),
        },
      );
    };
    worker.register({ dispatcher: process, jobs, isIsolated, credit, end });
  }

  #control(request: InboundCall): void {
    const control = Object(readControl(request.payload)) as Control;
    switch (control.type) {
      case "demand":
        this.#demand(request, control.topic, countOf(control.jobs), control.isIsolated === true);
        break;
      case "credit":
        this.#answer(request, this.#sources.credit(request, { ...control, count: countOf(control.count) }), "job");
        break;
      case "result":
        this.runs.result(request, control.call);
        break;
      case "next":
        this.runs.replies.onCredit(request, control.call, countOf(control.upTo));
        break;
      case "cancel":
        this.runs.cancel(request, control.call, new Set(Array.isArray(control.except) ? control.except : []));
        this.#answer(request, null);
        break;
      case "find":
        this.#answer(request, this.can(control));
        break;
      case "topics": {
        const topics = this.#sources.topics().slice(0, control.limit);
        while (json(topics).length > this.#sources.maxPayloadBytes && topics.length > 0) topics.length >>= 1;
        this.#answer(request, topics);
        break;
      }
      default:
        this.runs.refuse(request);
    }
  }

  /**
   * Answers a control request. `close` does not wait for the acknowledgement, because leaving ends the request anyway.
   */
  #answer(request: InboundCall, value: unknown, orderingKey?: "job"): void {
    const payload = json(value);
    if (payload.length > this.#sources.maxPayloadBytes) this.runs.refuse(request);
    else this.#sources.unicast.reply(request, "answer", payload, undefined, { wait: false, orderingKey });
  }

  /** The responder for exactly this topic, or else the one with the longest matching prefix. */
  #responderOf(topic: string): Handler | undefined {
    let responder = this.#responders.get(topic);
    if (isInternal(topic)) return responder;
    for (let length = topic.length; responder === undefined && length >= 0; length--) {
      responder = this.#responders.get(`${topic.slice(0, length)}*`);
    }
    return responder;
  }
}

/** Validates a count from another peer. Anything but a positive integer becomes 0. */
function countOf(value: unknown): number {
  return Number.isSafeInteger(value) && (value as number) > 0 ? (value as number) : 0;
}
