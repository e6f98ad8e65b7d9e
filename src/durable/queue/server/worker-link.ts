/**
 * The leader's sessions with one worker: it sends the jobs whose starts have been applied, and proposes the results. A
 * session begins with the attempts that the worker runs, so its jobs go on under a new leader.
 */
import { Queue } from "../../../protocol/core/collections/queue.ts";
import type { Client } from "../../deployment/service.ts";
import { type Encoded, encodedRecords, type HeldAttempt, type JobOutcome, type Order } from "../machine/changes.ts";
import { stateOf } from "../machine/job.ts";
import type { Worker } from "../machine/queue-state.ts";
import { idOf, type QueueRecord, type ResultRecord, recordBytes, resultOf } from "../model/records.ts";
import type { AwaitedJobs } from "../protocol/awaited.ts";
import type { Answer, Request, WorkerOp } from "../protocol/messages.ts";
import { type Host, Link } from "./host.ts";

/** A worker that has not replied after one or two of these intervals probably runs a job that blocks its event loop. */
const stallMs = 1_000;

const isResult = (record: QueueRecord): record is ResultRecord =>
  record.type === "result" && record.outcome !== "running";

/** Proposes the results in a message of a worker. Losing a completion only makes a job run again, so it is lazy. */
export function proposeResults(
  host: Host,
  worker: string,
  encoded: Encoded,
  done?: (outcome: JobOutcome | Error) => void,
  held?: readonly HeldAttempt[],
): void {
  const { records = [] } = encoded.message;
  const isLazy = records.every((one) => !isResult(one) || one.outcome === "completed" || one.outcome === "returned");
  host.propose({ op: "results", worker, held }, { encoded, isLazy, sender: worker, done });
}

/** One worker, for as long as it is announced. */
export class WorkerLink extends Link {
  client: Client;
  /** Set while the worker has stopped, and the handlers of its draining process may await jobs. */
  awaited: AwaitedJobs | undefined;
  /** Whether a claim has found no job, so that the worker must be woken when there is one. */
  awaitsJob = false;
  readonly #onChange: () => void;
  /**
   * `attaching`: the worker is listing its attempts. `attached`: they are proposed, so its claims and reports may
   * follow. `ready`: they are applied. Until then, a job that starts is not sent, because that list hands it back.
   */
  #phase: "attaching" | "attached" | "ready" = "attaching";
  #slots = 0;
  #claims = false;
  readonly #held = new Map<string, HeldAttempt>();
  readonly #outbox = new Queue<Order>();
  /** The worker keeps each result for the next leader, until a page that is sent anyway says that it is applied. */
  readonly #settled = new Queue<ResultRecord>();
  #mustWake = false;
  /** Whether a job has started ahead of its turn for the worker's drain. `due`: the next page says so. */
  #overtaking: "none" | "due" | "told" = "none";
  #dismissal: "none" | "syncing" | "done" = "none";
  /** Counts the pages, so that one timer can tell whether the same page is still unanswered. */
  #pages = 0;
  #isWatching = false;
  #isStalled = false;

  /** @param onChange - is called when {@link offer} may have changed */
  constructor(host: Host, client: Client, onChange: () => void) {
    super(host, client.name);
    this.client = client;
    this.#onChange = onChange;
  }

  /** Whether it can be given any job. */
  get isActive(): boolean {
    return this.#phase !== "attaching" && this.client.worker === "active" && (this.#slots > 0 || this.#claims);
  }

  get isClaiming(): boolean {
    return this.#claims && this.client.worker === "active";
  }

  /** The name of its session, once that has listed the worker's attempts. */
  get attachedSession(): string | undefined {
    return this.#phase === "attaching" ? undefined : this.session;
  }

  /** What the state machine may give it. @param isWindingDown - then only awaited jobs start */
  offer(isWindingDown: boolean): Worker | undefined {
    const { name, address, maxPayloadBytes } = this.client;
    const awaited = this.isActive && !isWindingDown ? undefined : this.awaited;
    if (awaited === undefined ? !this.isActive || isWindingDown : this.#phase === "attaching") return undefined;
    return { name, address, slots: this.#isStalled ? 0 : (awaited?.slots ?? this.#slots), maxPayloadBytes, awaited };
  }

  order(order: Order): void {
    if (this.#phase !== "ready") return;
    this.#outbox.push(order);
    if (order.hasOvertaken) this.reportOvertaking();
  }

  /** Tells the worker to claim again. */
  wake(): void {
    this.awaitsJob = false;
    this.#mustWake = true;
  }

  /** Tells the worker, once, that its drain makes a job overtake another. */
  reportOvertaking(): void {
    if (this.#overtaking === "none") this.#overtaking = "due";
  }

  /** Takes a `report`. @param done - learns whether the worker may forget it */
  takeReport(encoded: Encoded<Request<"report">>, done: (isTaken: boolean) => void): void {
    const isCurrent = encoded.message.session === this.attachedSession;
    this.#propose(encoded, undefined, (isApplied) => done(isApplied && isCurrent));
  }

  /** Makes the next call, if there is anything to say. */
  pump(): void {
    if (!this.isFree || this.#phase !== "ready") return;
    if (this.#outbox.size > 0 || this.isGreeted || this.#mustWake || this.#overtaking === "due") this.#sendPage();
    else if (this.#dismissal === "none" && this.#isFinished) this.#dismiss();
  }

  protected begin(): void {
    this.call("attach", {}, this.#take);
  }

  protected reset(): void {
    this.#phase = "attaching";
    this.awaited = undefined;
    this.awaitsJob = this.#mustWake = false;
    this.#held.clear();
    this.#outbox.takeAll();
    this.#settled.takeAll();
    if (this.#overtaking === "told") this.#overtaking = "due";
    this.#dismissal = "none";
    this.#onChange();
  }

  get #isFinished(): boolean {
    const { queue } = this.host;
    if (this.#slots > 0 || this.#claims || queue.busyAt(this.name) > 0) return false;
    return !queue.state.workers.some(({ name, awaited }) => name === this.name && awaited === undefined);
  }

  get #keepsResults(): true | undefined {
    return this.host.queue.entries.settings.keepCompleted !== undefined || undefined;
  }

  readonly #take = (message: Answer<WorkerOp>, bytes: Uint8Array): void => {
    const { slots, claims = false, awaited, hasMore, records = [] } = message;
    if (slots !== this.#slots || claims !== this.#claims || awaited !== undefined || this.#isStalled) this.#onChange();
    this.#slots = slots;
    this.#claims = claims;
    this.#isStalled = false;
    if (awaited !== undefined) this.awaited = awaited ?? undefined;
    const encoded = { message, bytes };
    if (this.#phase !== "attaching") {
      if (records.length > 0) this.#propose(encoded);
      return;
    }
    for (const record of records) {
      if (record.type !== "result") continue;
      const { producer, seq, version, attempts } = record;
      if (record.outcome === "running")
        this.#held.set(idOf(record), { producer, seq, version, attempts, isClaim: record.startedAt === undefined });
      else if (this.#held.get(idOf(record))?.version === version) this.#held.delete(idOf(record));
    }
    if (hasMore) {
      if (records.some(isResult)) this.#propose(encoded);
      this.call("run", { keepsResults: this.#keepsResults }, this.#take);
      return;
    }
    this.#phase = "attached";
    this.#onChange();
    this.#propose(encoded, [...this.#held.values()]);
    this.#held.clear();
  };

  #propose(encoded: Encoded, held?: readonly HeldAttempt[], done?: (isApplied: boolean) => void): void {
    const { session } = this;
    const onOutcome = (outcome: JobOutcome | Error): void => {
      done?.(!(outcome instanceof Error));
      if (session !== this.session || session === "") return;
      if (outcome instanceof Error) {
        this.restart();
        return;
      }
      for (const record of encoded.message.records ?? []) if (isResult(record)) this.#settled.push(record);
      if (held === undefined) return;
      this.#phase = "ready";
      this.markEstablished();
    };
    proposeResults(this.host, this.name, encoded, onOutcome, held);
  }

  #sendPage(): void {
    const { queue, limits } = this.host;
    const records: QueueRecord[] = [];
    const unsent: Order[] = [];
    let bytes = 0;
    /** @returns false if the page is full */
    const append = (...more: QueueRecord[]): boolean => {
      for (const record of more) bytes += recordBytes(record);
      if (bytes > limits.pageBytes && records.length > 0) return false;
      records.push(...more);
      return true;
    };
    for (let order = this.#outbox.first; order !== undefined; order = this.#outbox.first) {
      const { type, id, producer, seq, version } = order;
      const job = queue.running.get(id);
      if (type !== "start") {
        if (!append(type === "cancel" ? { type, producer, seq } : { type: "settled", producer, seq, version })) break;
      } else if (job?.version !== version || job.detail !== this.name) unsent.push(order);
      else if (!append(queue.tables.parts.record(job), stateOf(job)!)) break;
      this.#outbox.shift();
    }
    for (let result = this.#settled.first; result !== undefined; result = this.#settled.first) {
      if (!append({ type: "settled", producer: result.producer, seq: result.seq, version: result.version })) break;
      this.#settled.shift();
    }
    // A job that has been removed since its start still occupies a slot.
    this.#handBack(unsent);
    const body = {
      records,
      hasJobs: this.#mustWake || undefined,
      knowsSiblings: this.awaited?.added !== undefined || undefined,
      hasOvertaken: this.#overtaking === "due" || undefined,
      keepsResults: this.#keepsResults,
    };
    this.#mustWake = false;
    this.#dismissal = "none";
    if (body.hasOvertaken) this.#overtaking = "told";
    this.call("run", body, this.#take);
    this.#pages++;
    if (!this.#isWatching) this.#watch();
  }

  #handBack(starts: readonly Order[]): void {
    if (starts.length === 0) return;
    const results = starts.map((order) => resultOf({ ...order, attempts: 0 }, { outcome: "returned" }));
    proposeResults(this.host, this.name, encodedRecords(results));
  }

  #watch(): void {
    const page = this.#pages;
    this.#isWatching = true;
    this.host.context.after(stallMs, () => {
      this.#isWatching = false;
      if (this.isFree || this.#phase !== "ready" || this.session === "") return;
      if (this.#pages !== page) return this.#watch();
      // The jobs that were sent may already be running. The others go to other workers.
      this.#isStalled = true;
      this.#onChange();
      this.returnUnsent();
      this.host.review();
    });
  }

  /** Hands back the jobs that wait for a worker that does not answer. */
  returnUnsent(): void {
    if (!this.#isStalled || this.#outbox.size === 0) return;
    const orders = this.#outbox.takeAll();
    for (const order of orders) if (order.type !== "start") this.#outbox.push(order);
    this.#handBack(orders.filter(({ type }) => type === "start"));
  }

  /** Tells a stopped worker that it may leave, once its results would survive a power failure. */
  #dismiss(): void {
    const { session } = this;
    this.#dismissal = "syncing";
    this.host.context.read(() => {
      if (session !== this.session || this.#dismissal !== "syncing") return;
      this.#dismissal = this.isFree && this.#outbox.size === 0 && this.#isFinished ? "done" : "none";
      if (this.#dismissal === "done") this.call("dismiss", {}, this.#take);
    });
  }
}
