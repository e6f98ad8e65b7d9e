/** The answering side of a peer: its responders and workers, and which of them gets a question. */
import type { Batch } from "../../core/batch.js";
import type { PeerId } from "../../core/identity.js";
import type { TopicRole } from "../../core/message.js";
import type { TopicsOfCore } from "../../core/peer-core.js";
import { workersMax } from "../../core/topics/own-topics.js";
import { exact } from "../../core/topics/topic-set.js";
import { closedError, HearsayError } from "../errors.js";
import { json } from "../payload.js";
import type { Schedule } from "../schedule.js";
import { isBroad } from "../topic.js";
import type { TopicState } from "../topic-counts.js";
import { type Abilities, type Control, controlTopic, type OfferList, readControl } from "./control.js";
import { OwnOffers } from "./legacy/own-offers.js";
import { LiveQuestion, type QuestionHandler, type Worker } from "./question.js";
import { type Handler, type RunSources, Runs } from "./runs.js";
import { WorkerSlots } from "./worker-slots.js";

/** What the server needs of its peer. */
export interface ServerSources extends RunSources {
  readonly id: PeerId;
  readonly schedule: Schedule;
  readonly table: TopicsOfCore;
  /** The responders or workers have changed. */
  changed(): void;
  subscribes(topic: string): boolean;
  topics(): TopicState[];
}

/** The responders and workers of one peer. */
export class Server {
  readonly runs: Runs;
  readonly #offers: OwnOffers;
  readonly #sources: ServerSources;
  readonly #responders = new Map<string, Handler>();
  readonly #workers = new Map<string, WorkerSlots>();
  /** Questions that are not begun: those of other peers, and this peer's own. */
  readonly #arrived: LiveQuestion[] = [];
  readonly #own: LiveQuestion[] = [];
  /** `draining`: it takes no requests and jobs of other peers. `closing`: nor their questions. */
  #phase: "open" | "draining" | "closing" = "open";
  #isPolling = false;

  constructor(sources: ServerSources) {
    this.#sources = sources;
    this.runs = new Runs(sources);
    this.#offers = new OwnOffers(
      () => ({
        answers: sources.table.ownEntries("answers").map(({ topic }) => topic),
        works: sources.table.ownEntries("works").map(({ topic, value }) => [topic, value]),
      }),
      (question, list) => this.#answer(question, list),
    );
  }

  /** After {@link withdraw}: whether all callers know of that, and their earlier calls have come. */
  get isWithdrawalKnown(): boolean {
    return !this.#isPolling && this.#offers.areKnown((id) => this.#sources.table.isLegacy(id));
  }

  /** What this peer takes from itself, as the table of topics would say it. */
  match(role: TopicRole, topic: string): number {
    if (role === "works") return this.#workers.get(topic)?.concurrency ?? 0;
    return this.#responderOf(topic)?.kind === "answer" ? exact : 0;
  }

  /** Number of questions and jobs that were taken, and have no reply yet. */
  get running(): number {
    return this.#arrived.length + this.#own.length + this.runs.size;
  }

  /** What this peer takes from itself. That holds until it is closed: a running handler may need another one. */
  list(): Omit<OfferList, "version"> {
    return {
      answers: [...this.#responders.values()].filter(({ kind }) => kind === "answer").map(({ topic }) => topic),
      works: Array.from(this.#workers.values(), ({ topic, concurrency }) => [topic, concurrency]),
    };
  }

  /** Answers questions on a topic. @returns a function that ends it */
  answer(topic: string, handle: QuestionHandler, kind: "answer" | "internal" = "answer"): () => void {
    return this.#add(this.#responders, { topic, handle, kind }, "answers questions");
  }

  /** Does jobs of a topic. @returns a function that ends it */
  work(topic: string, handle: Worker, concurrency: number): () => void {
    if (isBroad(topic)) throw new HearsayError("bad-topic", "the topic of a worker can't end with *");
    if (this.#workers.size >= workersMax) {
      throw new HearsayError("busy", `this peer has ${workersMax} workers, which is the limit: end some first`);
    }
    const grant = (ticket: LiveQuestion, slots: number): void => this.#answer(ticket, slots);
    const worker = new WorkerSlots({ topic, handle, concurrency }, this.#sources.schedule, grant);
    const remove = this.#add(this.#workers, worker, "works");
    return () => {
      remove();
      worker.stop();
    };
  }

  /** Takes less from other peers from now on, and tells them. */
  withdraw(phase: "draining" | "closing"): void {
    if (this.#phase === "closing") return;
    const { table, schedule } = this.#sources;
    this.#phase = phase;
    if (schedule.isEnded || !table.withdraw()) return;
    this.#offers.changed();
    this.#isPolling = phase === "draining";
    const known = (): void => {
      this.#isPolling = false;
    };
    schedule.runner.call((_core, now) => {
      table.announce(now);
      if (this.#isPolling) table.poll(now, "drain", known);
    });
  }

  /** Questions have come. The handlers run when the core has finished. */
  take(batch: Batch): void {
    const { id, schedule } = this.#sources;
    const list = batch.origin === id ? this.#own : this.#arrived;
    // Without a turn of the event loop, a peer that works off its own jobs would hear nothing until all are done.
    if (list.length === 0 && list === this.#own) void schedule.runner.nextTurn().then(() => this.#beginAll(list));
    else if (list.length === 0) schedule.soon(() => this.#beginAll(list));
    list.push(...LiveQuestion.allOf(batch));
  }

  /** A process has died or left. Not for code that the core has called. */
  peerEnded(id: PeerId, epoch: number, hasLeft: boolean): void {
    this.#offers.forget(id, epoch, !hasLeft);
    for (const worker of this.#workers.values()) worker.forget(id);
    if (this.runs.size === 0) return;
    const reason = new HearsayError("gone", `the caller has ${hasLeft ? "left" : "died"}`);
    this.#sources.schedule.runner.isolated(() => this.runs.abortAll(reason, { id, epoch }));
  }

  end(): void {
    this.runs.abortAll(closedError());
  }

  /** Whether this peer does all of that for others. */
  can({ subscribes, answers, works }: Abilities): boolean {
    const isOpen = this.#phase === "open";
    return (
      (subscribes === undefined || this.#sources.subscribes(String(subscribes))) &&
      (answers === undefined || (isOpen && this.#responderOf(String(answers))?.kind === "answer")) &&
      (works === undefined || (isOpen && this.#workers.has(works)))
    );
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
      if (handler instanceof WorkerSlots) table.setWorker(topic, step === 1 ? handler.concurrency : 0);
      else table.count("answers", topic, step);
      schedule.runner.call((_core, now) => table.announce(now));
      if (this.#phase === "open") this.#offers.changed();
      this.#sources.changed();
    };
    handlers.set(topic, handler);
    changed(1);
    return () => {
      if (handlers.get(topic) === handler && handlers.delete(topic)) changed(-1);
    };
  }

  #beginAll(list: LiveQuestion[]): void {
    const questions = list.splice(0);
    const { schedule } = this.#sources;
    for (const question of questions) if (!schedule.isEnded) schedule.runner.isolated(() => this.#begin(question));
  }

  #begin(question: LiveQuestion): void {
    const { topic, origin, call, attempt } = question;
    const isWelcome = this.#phase === "open" || origin === this.#sources.id;
    if (topic === controlTopic) this.#control(question);
    else if (!isWelcome && call !== undefined) this.runs.refuse(question);
    // An asker gets `left` with this peer's goodbye. An earlier refusal would make it ask the same owner again.
    else if (!isWelcome && this.#phase === "closing") return;
    else {
      const handler = attempt > 0 ? this.#workers.get(topic) : this.#responderOf(topic);
      if (handler === undefined) this.runs.refuse(question);
      else if (handler instanceof WorkerSlots && !handler.take()) this.runs.refuse(question, "full");
      else this.runs.begin(question, handler);
    }
  }

  #control(question: LiveQuestion): void {
    const control = Object(readControl(question.payload)) as Control;
    switch (control.type) {
      case "offers":
        if (control.isFirst) this.runs.cancel(question);
        this.#offers.asked(question, control.version);
        break;
      case "room":
        if (this.#workers.has(control.topic)) this.#workers.get(control.topic)!.wait(question);
        else this.#answer(question, 0);
        break;
      case "next":
        this.runs.next(question, control.call);
        break;
      case "cancel":
        this.runs.cancel(question, control.call);
        this.#answer(question, null);
        break;
      case "find":
        this.#answer(question, this.can(control));
        break;
      case "topics": {
        const topics = this.#sources.topics().slice(0, control.limit);
        while (json(topics).length > this.#sources.maxPayloadBytes && topics.length > 0) topics.length >>= 1;
        this.#answer(question, topics);
        break;
      }
      default:
        this.runs.refuse(question);
    }
  }

  /** `close` does not wait for these answers: its goodbye says the same. */
  #answer(question: LiveQuestion, value: unknown): void {
    const payload = json(value);
    if (payload.length > this.#sources.maxPayloadBytes) this.runs.refuse(question);
    else this.#sources.requests.reply(question, "answer", payload, undefined, false);
  }

  /** The responder of exactly this topic, or else the one with the longest matching beginning. */
  #responderOf(topic: string): Handler | undefined {
    let responder = this.#responders.get(topic);
    for (let length = topic.length; responder === undefined && length >= 0; length--) {
      responder = this.#responders.get(`${topic.slice(0, length)}*`);
    }
    return responder;
  }
}
