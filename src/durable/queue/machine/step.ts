/** One change of one queue while it is applied, and the moves of a job that all commands share, each with its events. */
import type { EntryContext, Resource } from "../../deployment/service.ts";
import type { AttributeName } from "../model/attributes.ts";
import { type EventHead, idsPerMs } from "../model/events.ts";
import { type EventRecord, idOf, type JobSettings, type Outcome } from "../model/records.ts";
import { type ReplyLimits, replyLimitsOf } from "./batches.ts";
import { type CommandsHead, type JobChange, JobOutcome, type Order } from "./changes.ts";
import { countChildren } from "./children.ts";
import { appendEvents } from "./events.ts";
import { type Job, type List, lists } from "./job.ts";
import { nameKinds, type Queue } from "./queue.ts";
import type { QueueState } from "./queue-state.ts";

/**
 * A change moves or deletes at most this many jobs that it does not name, so that it takes a few milliseconds. The
 * server proposes further changes for the rest.
 */
export const stepRows = 1_024;

/** Two clocks are never read at the same instant, and equal times must stay equal when they are converted. */
const skewJitterMs = 20;

/** How far one clock is ahead of the other, unless that is close to what it has been. */
export function steadySkewMs(now: number, wallMs: number, beforeMs: number): number {
  const skewMs = Math.round(now - wallMs);
  return Math.abs(skewMs - beforeMs) > skewJitterMs ? skewMs : beforeMs;
}

/** A queue at one moment, which is all that a read needs. */
export interface View {
  readonly queue: Queue;
  readonly resource: Resource;
  readonly now: number;
}

/** How a change reaches the other jobs of a flow, which may be in other queues of the deployment. */
export interface Flows {
  /** Lets a queue take part in the present change. Undefined if the deployment has no such queue. */
  stepOf(name: string): Step | undefined;
  /** Lets all queues take part that have a running job with a parent. */
  withRunningChildren(): Step[];
  /** Tells the parent of a job how that has ended. */
  childEnded(step: Step, child: Job, outcome: End["type"], text: string): void;
  /** Makes the parent of a job stop waiting for it. */
  abandon(step: Step, child: Job): void;
}

/** The value of a `dedupe` entry: the job that has opened the window. That job may no longer be stored. */
export interface DedupeWindow {
  readonly id: string;
  readonly name: string;
}

/** Where and when a job waits next. */
export interface Wait {
  /** Default: its due time stays. */
  readonly at?: number | undefined;
  /** Default: it keeps its turn. */
  readonly place?: "first" | "last" | undefined;
  /** Even if it is due, it counts as delayed until a worker asks for a job. */
  readonly staysDelayed?: boolean | undefined;
  /** Changes its other fields. */
  readonly change?: (() => void) | undefined;
  readonly isSilent?: boolean | undefined;
}

/** How a job ends. */
export interface End {
  readonly type: "completed" | "failed";
  /** Changes its fields if it is retained. Undefined if it is deleted. */
  readonly retain: (() => void) | undefined;
  /** The result or the error, for the event. */
  readonly data: string;
  /** For `waitFor`. */
  readonly outcome: Outcome;
  readonly attempts?: number | undefined;
  readonly lostResult?: string | undefined;
}

/** It lives for one call of the machine's `apply`. */
export class Step implements View {
  readonly queue: Queue;
  readonly state: QueueState;
  readonly resource: Resource;
  readonly context: EntryContext;
  readonly now: number;
  readonly wallMs: number;
  readonly limits: ReplyLimits;
  readonly head: Partial<Omit<CommandsHead, "op">>;
  readonly flows: Flows;
  readonly outcome = new JobOutcome();
  /** The runs of schedules that have started, finished or been removed, and whose schedules may have to advance. */
  readonly takenRuns: Job[] = [];
  /** The tokens of the `finish` commands that were refused. */
  readonly refusedTokens: (string | undefined)[] = [];
  /** What is left of {@link stepRows}. */
  rowsLeft: number = stepRows;
  #events: EventRecord[] = [];

  constructor(queue: Queue, resource: Resource, context: EntryContext, { head }: JobChange, flows: Flows) {
    this.flows = flows;
    this.queue = queue;
    this.state = queue.state;
    this.resource = resource;
    this.context = context;
    this.now = this.state.now = Math.floor(context.now);
    this.wallMs = Math.floor(context.wallMs);
    this.state.name = resource.name;
    this.limits = replyLimitsOf(head.maxPayloadBytes);
    this.head = head.op === "commands" ? head : {};
    this.state.skewMs = steadySkewMs(context.now, context.wallMs, this.state.skewMs);
  }

  /** The step of the queue in a `JobAddress`. */
  reach(queue: string): Step | undefined {
    return queue === "" ? this : this.flows.stepOf(queue);
  }

  /** Logs an event, if any process listens. */
  emit(head: EventHead, job?: Job, data = ""): void {
    if (!this.state.isListened) return;
    // The head is changed in place. Callers pass a new object, and copying it would slow each event.
    if (job !== undefined) Object.assign(head, { id: idOf(job), key: job.key || undefined });
    if (job?.dedupeKey) Object.assign(head, { dedupeKey: job.dedupeKey });
    this.log(head, data);
  }

  /** @returns the event's ID */
  log(head: EventHead, data: string): number {
    const previousId = this.state.lastEventId;
    // BullMQ reads the failure of a last attempt as two events, and each needs an ID.
    const id = Math.max(previousId + (head.attempts === undefined ? 1 : 2), this.now * idsPerMs);
    this.#events.push({ type: "event", id, previousId, head: JSON.stringify(head), data });
    this.state.lastEventId = id;
    return id;
  }

  /** Stores the events so far. */
  saveEvents(): void {
    if (this.#events.length === 0) return;
    appendEvents(this.queue, this.#events, this.resource.capacityBytes);
    this.#events = [];
  }

  /** Changes the fields of a job, which stays in its list. */
  amend(job: Job, change: () => void): void {
    this.queue.leave(job);
    change();
    this.queue.enter(job, job.list);
  }

  annotate(job: Job, name: AttributeName, value: string): void {
    if (name === "progress" && value !== "") this.emit({ type: "progress" }, job, value);
    if (value !== "" || name === "payload" || job.values?.[name] !== undefined)
      this.amend(job, () => this.queue.tables.parts.set(job, name, value));
  }

  /** The list for a job that has not started, by its due time and its group. */
  listOfPending(job: Job, staysDelayed = false): List {
    if (job.at > this.now) return job.delayMs > 0 && job.isOfBullmq ? lists.held : lists.delayed;
    if (staysDelayed) return lists.held;
    return this.queue.groups.holdBack(job) ? lists.blocked : job.isSuspect ? lists.suspect : lists.ready;
  }

  /** Stores a new job. */
  add(job: Job, { isFirst, label, dueAt, flow }: JobSettings, hasEvents = true): void {
    const isDue = job.at <= this.now;
    // BullMQ counts a delay from the job's timestamp, so it may have passed already.
    const isOverdue = isDue && dueAt !== undefined && job.isOfBullmq;
    job.turn = this.queue.nextTurn(isFirst === true && isDue && !isOverdue);
    this.queue.create(job);
    if (flow?.hasChildren) job.at = this.now;
    this.queue.enter(job, flow?.hasChildren ? lists.parent : this.listOfPending(job, isOverdue));
    this.outcome.added++;
    if (!hasEvents || !this.state.isListened) return;
    this.emit({ type: "added", label }, job);
    this.#emitWait(job, undefined);
  }

  /** Stores a job that waits for the holder of its `dedupeKey`, in place of any that waited before. */
  park(job: Job): void {
    for (const earlier of this.queue.named(nameKinds.parked, job.dedupeKey)) this.discard(earlier);
    job.turn = this.queue.nextTurn();
    this.queue.create(job);
    this.queue.enter(job, lists.parked);
    this.outcome.added++;
  }

  /** Releases the job that is parked behind a key, unless a job other than `ending` holds that key. */
  unpark(dedupeKey: string, ending?: Job): void {
    const [job] = this.queue.named(nameKinds.parked, dedupeKey);
    if (job === undefined || job === ending) return;
    if (this.queue.named(nameKinds.holder, dedupeKey).some((holder) => holder !== ending)) return;
    const { isFirst, label } = job.options;
    const place = isFirst && job.delayMs === 0 ? "first" : "last";
    this.move(job, job.delayMs, { place, isSilent: true });
    this.emit({ type: "added", label }, job);
    this.#emitWait(job, undefined);
  }

  /** Makes a job waiting or delayed. */
  requeue(job: Job, { at = job.at, place, staysDelayed, change, isSilent }: Wait): void {
    const from = shownStateOf(job);
    this.queue.leave(job);
    // The times of an assigned attempt belong only to the finished job.
    if (job.hasEnded && !job.isClaimed) job.claimedAt = job.finishedAt = -1;
    job.at = at;
    job.detail = job.token = "";
    job.startedAt = 0;
    if (place !== undefined) job.turn = this.queue.nextTurn(place === "first");
    change?.();
    this.queue.enter(job, this.listOfPending(job, staysDelayed));
    if (!isSilent) this.#emitWait(job, from);
  }

  /** Makes a job that has not started due after a delay, as a call has asked. By default it goes behind the others. */
  move(job: Job, delayMs: number, wait: Omit<Wait, "at"> = {}): void {
    const change = (): void => {
      job.delayMs = delayMs;
      job.isMoved = true;
      wait.change?.();
    };
    this.requeue(job, { place: "last", ...wait, at: this.now + delayMs, change });
  }

  /** Makes a job that has not finished wait for its children. */
  awaitChildren(job: Job, change?: () => void): void {
    const from = job.state;
    this.queue.leave(job);
    job.at = this.now;
    job.turn = this.queue.nextTurn();
    job.detail = job.token = "";
    job.startedAt = 0;
    change?.();
    this.queue.enter(job, lists.parent);
    this.#emitWait(job, from);
  }

  /** Ends a parent's wait. As on Redis, it goes ahead of the waiting jobs, unless it has a priority. */
  release(job: Job, delayMs: number, isSilent = false): void {
    this.move(job, delayMs, { place: delayMs === 0 && job.priority === 0 ? "first" : "last", isSilent: true });
    if (!isSilent) this.#emitWait(job, "waiting-children");
  }

  /** Makes the delayed jobs that are due wait for a worker. */
  promote(): void {
    for (const job of this.queue.upTo(lists.delayed, this.now, this.rowsLeft)) {
      this.rowsLeft--;
      this.requeue(job, {});
    }
  }

  /**
   * Unblocks the first job of each group that has become free. It keeps its due time, so it goes ahead of the jobs that
   * were added after it.
   *
   * @returns whether there was any
   */
  advanceGroups(): boolean {
    const { groups } = this.queue;
    if (groups.changed.size === 0) return false;
    const blocked = Array.from(groups.changed, (group) => groups.nextOf(group)).filter((job) => job?.isBlocked);
    for (const job of blocked) this.requeue(job!, { isSilent: true });
    groups.changed.clear();
    return blocked.length > 0;
  }

  /** Makes overdue jobs waiting, because a worker asks for a job. As on Redis, they go behind those that wait. */
  ask(): void {
    for (const job of this.queue.upTo(lists.held, this.now, this.rowsLeft)) {
      this.rowsLeft--;
      this.move(job, 0);
    }
  }

  /**
   * Begins an attempt, which counts from now, so that a job that crashes every process still runs out of attempts. Its
   * version follows the clock, because a power failure can undo a start of which a worker on another machine knows.
   */
  start(job: Job, worker: string, change?: () => void): void {
    this.queue.leave(job);
    job.version = Math.max(job.version + 1, this.now);
    job.attempts++;
    job.detail = worker;
    job.startedAt = this.now;
    change?.();
    this.queue.enter(job, lists.running);
    if (this.state.isListened) this.emit({ type: "running", from: "waiting" }, job);
    this.#noteTaken(job);
  }

  /** Tells the worker of a running job something about its attempt. */
  order(type: Order["type"], { id, producer, seq, version, detail: worker }: Job, hasOvertaken = false): void {
    this.outcome.orders.push({ type, id, producer, seq, version, worker, hasOvertaken });
  }

  /** Fires the signal of a job that is about to end without its worker. Its handler keeps its slot until it returns. */
  interrupt(job: Job): void {
    if (!job.isRunning) return;
    const { producer, seq, version, detail: worker, group } = job;
    if (job.isClaimed) this.order("cancel", job);
    else this.state.strays.push({ producer, seq, version, worker, group });
  }

  finish(job: Job, { type, retain, data, outcome, attempts, lostResult }: End): void {
    const { queue, state } = this;
    // As on Redis, the events of a parked job come before the last event of the job that it has waited for.
    if (job.dedupeKey !== "") this.unpark(job.dedupeKey, job);
    if (job.values?.parent !== undefined) {
      this.flows.childEnded(this, job, type, data);
      if (retain === undefined) this.flows.abandon(this, job);
    }
    if (job.values?.failedChild !== undefined && type === "failed") this.annotate(job, "failedChild", "");
    if (state.isListened) this.emit({ type, from: job.state, attempts, lostResult }, job, data);
    queue.leave(job);
    if (retain === undefined) queue.delete(job);
    else {
      job.at = this.now;
      job.turn = queue.nextTurn();
      job.detail = job.token = "";
      retain();
      job.startedAt = 0;
      queue.enter(job, listOfFinished(job, type));
    }
    this.outcome[type]++;
    this.outcome.endings.push({ job, outcome: retain && outcome });
    if (type === "completed") this.#cancelStrays(job);
    this.#noteTaken(job);
    if (state.isListened && queue.due === 0 && queue.running.size === 0) this.emit({ type: "drained" });
  }

  /** Deletes a job at an application's request. */
  remove(job: Job): void {
    this.emit({ type: "removed", priority: job.priority, from: shownStateOf(job) }, job);
    this.purge(job);
  }

  /** Like {@link remove}, without an event. */
  purge(job: Job): void {
    const { queue } = this;
    const { dedupeKey } = job;
    this.interrupt(job);
    this.#cancelStrays(job);
    if (dedupeKey !== "") {
      const window = queue.entries.current("dedupe", dedupeKey, this.now);
      const hasWindow = window !== undefined && (JSON.parse(window.value) as DedupeWindow).id === idOf(job);
      if (hasWindow || queue.named(nameKinds.holder, dedupeKey)[0] === job)
        for (const parked of queue.named(nameKinds.parked, dedupeKey)) if (parked !== job) this.discard(parked);
      if (hasWindow) queue.entries.remove(window);
    }
    this.discard(job);
    this.#noteTaken(job);
  }

  /** Deletes a job on which nothing but its parent depends. */
  discard(job: Job): void {
    if (job.values?.parent !== undefined) this.flows.abandon(this, job);
    this.rowsLeft -= countChildren(job);
    if (!job.hasEnded) this.outcome.endings.push({ job, outcome: undefined });
    this.queue.leave(job);
    this.queue.delete(job);
  }

  #cancelStrays({ id, producer, seq }: Job): void {
    for (const stray of this.state.strays)
      if (stray.seq === seq && stray.producer === producer) this.outcome.orders.push({ type: "cancel", id, ...stray });
  }

  #noteTaken(job: Job): void {
    if (this.state.schedules > 0 && job.schedule !== undefined) this.takenRuns.push(job);
  }

  #emitWait(job: Job, from: EventHead["from"]): void {
    if (!this.state.isListened) return;
    if (job.state === "waiting") this.emit({ type: "waiting", from }, job);
    else if (job.awaitsChildren) this.emit({ type: "waiting-children", from }, job);
    else this.emit({ type: "delayed", from, dueAt: this.wallMs + job.at - this.now }, job);
  }
}

const shownStateOf = (job: Job): EventHead["from"] => (job.awaitsChildren ? "waiting-children" : job.state);

/** The list of a job that is retained with this outcome. */
export function listOfFinished(job: Job, type: End["type"]): List {
  if (type === "completed") return job.keepResultMs === undefined ? lists.completed : lists.kept;
  return job.schedule === undefined ? lists.failed : lists.failedRun;
}
