/**
 * Gives due jobs to free workers. That is part of every change, so a result shares its entry with the next start, and an
 * `add` with the start of its job.
 */
import { reservedBytes } from "../group/members.ts";
import { idOf } from "../model/records.ts";
import type { AwaitedNames } from "../protocol/awaited.ts";
import { reject } from "./attempts.ts";
import { AwaitedSearch } from "./awaited.ts";
import { isAddingBulk } from "./bulks.ts";
import { compareStarts, type Job, type List, lists } from "./job.ts";
import type { Queue } from "./queue.ts";
import type { Worker } from "./queue-state.ts";
import { allowanceOf, countStarts } from "./rate-limit.ts";
import { holdsBack, scheduleOfNextRun } from "./schedules.ts";
import { type Step, stepRows, type View } from "./step.ts";

/** How long a job is delayed if its worker must not start it yet. The jobs behind it go ahead. */
const stepAsideMs = 1_000;

/** The waiting jobs in order. It is valid while jobs only leave. */
class Line {
  readonly #queue: Queue;
  readonly #rows: number;
  /** For the two lists: the jobs that have been read, last first. */
  readonly #read: Job[][] = [[], []];

  /** @param rows - how many jobs are likely to be needed */
  constructor(queue: Queue, rows: number) {
    this.#queue = queue;
    this.#rows = rows;
  }

  /** A worker runs at most one suspect, so that a job that crashes workers is separated from the others. */
  next(allowsSuspect: boolean): Job | undefined {
    const ready = this.#first(lists.ready);
    const suspect = allowsSuspect ? this.#first(lists.suspect) : undefined;
    return suspect !== undefined && (ready === undefined || compareStarts(suspect, ready) < 0) ? suspect : ready;
  }

  #first(list: List): Job | undefined {
    const read = this.#read[list]!;
    while (read.length > 0 && read.at(-1)!.list !== list) read.pop();
    if (read.length === 0) this.#read[list] = this.#queue.first(list, list === lists.ready ? this.#rows : 1).reverse();
    return this.#read[list]!.at(-1);
  }
}

const fitsAt = (job: Job, { maxPayloadBytes }: Worker): boolean =>
  maxPayloadBytes === undefined || job.contentBytes + reservedBytes <= maxPayloadBytes;
const hasSuspect = (queue: Queue, { name }: Worker): boolean => (queue.loads.get(name)?.suspects ?? 0) > 0;
const freeSlotsOf = (queue: Queue, { name, slots }: Worker): number => (slots === 0 ? 0 : slots - queue.busyAt(name));

/** All due jobs must have been promoted, because one of them may have a higher priority than those that wait. */
function mayStart({ queue, now }: View): boolean {
  const { state } = queue;
  return queue.waiting > 0 && !state.isPaused && queue.firstTime(lists.delayed) > now && !isAddingBulk(state);
}

function needsOtherWorker({ state }: Queue, job: Job, worker: Worker): boolean {
  return !fitsAt(job, worker) && state.workers.some((one) => one.awaited === undefined && fitsAt(job, one));
}

/**
 * Whether a job could take others with it. If it crashed the process that has their last copy, no drain would report them.
 * So a job whose worker has crashed before waits until only such jobs are left, and the next runs of schedules.
 * It can't wait for blocked jobs, which may be waiting for it.
 */
function endangersOthers({ queue }: Step, job: Job, { hasLastCopy }: Worker): boolean {
  if (!hasLastCopy || job.crashes === 0) return false;
  const unfinished = queue.size - queue.count(lists.completed) - queue.count(lists.kept) - queue.count(lists.blocked);
  if (unfinished > stepRows) return true;
  const pending = [lists.ready, lists.suspect, lists.delayed, lists.held].flatMap((list) =>
    queue.first(list, stepRows),
  );
  const mayBeRisked = (one: Job): boolean => one.crashes > 0 || scheduleOfNextRun(queue, one) !== undefined;
  return [...pending, ...queue.runningAt()].filter(mayBeRisked).length < unfinished;
}

/** Whether a due job can start at a worker. `settled`: it no longer waits, because it has been blocked, delayed or failed. */
function screen(step: Step, job: Job, worker: Worker): "start" | "settled" | "other-worker" {
  if (step.queue.groups.holdBack(job)) {
    step.requeue(job, { isSilent: true });
    return "settled";
  }
  if (needsOtherWorker(step.queue, job, worker)) return "other-worker";
  if (holdsBack(step, job)) return "settled";
  // A worker runs one attempt of a job at a time, and it may still run one that no longer counts.
  const isStray = step.state.strays.some(
    (one) => one.seq === job.seq && one.producer === job.producer && one.worker === worker.name,
  );
  // A parent that is being imported lacks the results of some of its children.
  if (isStray || job.hold === "importing" || endangersOthers(step, job, worker))
    step.requeue(job, { at: step.now + stepAsideMs, place: "last", isSilent: true });
  else if (fitsAt(job, worker)) return "start";
  else {
    // The job fits no worker, and would block all the jobs behind it.
    const remedy = `raise its maxPayloadBytes to ${job.contentBytes + reservedBytes} or more`;
    reject(step, job, `the job ${idOf(job)} is too large for the peer at ${worker.address}: ${remedy}`);
  }
  return "settled";
}

function nextAwaited(queue: Queue, search: AwaitedSearch, worker: Worker, first: Job | undefined): Job | undefined {
  return search.next(first, (job) => fitsAt(job, worker) && !(job.isSuspect && hasSuspect(queue, worker)));
}

function assign(step: Step, job: Job, worker: Worker, hasOvertaken: boolean): void {
  step.start(job, worker.name, job.isClaimed ? () => (job.leaseMs = 0) : undefined);
  step.order("start", job, hasOvertaken);
}

/** Assigns jobs round robin to the workers with a free slot. @returns whether more could start than one change may */
export function dispatch(step: Step): boolean {
  const { queue, state } = step;
  const { workers } = state;
  let free = 0;
  let hasAwaiting = false;
  for (const worker of workers)
    if (worker.awaited === undefined) free += Math.max(0, freeSlotsOf(queue, worker));
    else hasAwaiting = true;
  if (free > 0) step.ask();
  const hasMore = free > 0 && mayStart(step) && startJobs(step, Math.min(free, allowanceOf(step)));
  if (hasAwaiting)
    for (const worker of workers) if (worker.awaited !== undefined) startAwaited(step, worker, worker.awaited);
  return hasMore || (free > 0 && step.rowsLeft <= 0 && queue.firstTime(lists.held) <= step.now);
}

function startJobs(step: Step, allowed: number): boolean {
  const { queue, state } = step;
  const { workers } = state;
  const line = new Line(queue, Math.min(allowed, stepRows));
  let [starts, tries] = [0, 0];
  for (let skipped = 0; starts < allowed && tries < stepRows && skipped < workers.length && queue.waiting > 0;) {
    state.lastWorker = (state.lastWorker + 1) % workers.length;
    const worker = workers[state.lastWorker]!;
    const isFree = worker.awaited === undefined && freeSlotsOf(queue, worker) > 0;
    const job = isFree ? line.next(!hasSuspect(queue, worker)) : undefined;
    const verdict = job === undefined ? "other-worker" : screen(step, job, worker);
    skipped = verdict === "other-worker" ? skipped + 1 : 0;
    if (verdict !== "other-worker") tries++;
    if (verdict !== "start") continue;
    assign(step, job!, worker, false);
    starts++;
  }
  countStarts(step, starts);
  return tries === stepRows;
}

function startAwaited(step: Step, worker: Worker, awaited: AwaitedNames): void {
  const { queue } = step;
  const search = new AwaitedSearch(queue, worker.name, awaited);
  if (freeSlotsOf(queue, worker) > 0 && search.hasOverdue(step.now)) step.ask();
  const line = new Line(queue, 1);
  while (freeSlotsOf(queue, worker) > 0 && mayStart(step) && allowanceOf(step) > 0) {
    const first = line.next(!hasSuspect(queue, worker));
    const job = nextAwaited(queue, search, worker, first);
    if (job === undefined) return;
    if (screen(step, job, worker) !== "start") continue;
    assign(step, job, worker, job !== first);
    countStarts(step, 1);
  }
}

/** The job that a worker may claim now. @param awaited - set if the worker takes only those jobs */
export function nextToClaim(step: Step, worker: Worker, awaited: AwaitedNames | undefined): Job | undefined {
  const { queue } = step;
  const search = awaited && new AwaitedSearch(queue, worker.name, awaited);
  const line = new Line(queue, 1);
  for (let tries = 0; tries < stepRows && mayStart(step) && allowanceOf(step) > 0; tries++) {
    const first = line.next(search === undefined || !hasSuspect(queue, worker));
    const job = search === undefined ? first : nextAwaited(queue, search, worker, first);
    const verdict = job === undefined ? "other-worker" : screen(step, job, worker);
    if (verdict === "start" && job !== first) step.outcome.hasOvertaken = true;
    if (verdict !== "settled") return verdict === "start" ? job : undefined;
  }
  return undefined;
}

/** Whether a claim of this worker would change anything now. */
export function hasJobToClaim(view: View, worker: Worker): boolean {
  const { queue, now } = view;
  const search = worker.awaited && new AwaitedSearch(queue, worker.name, worker.awaited);
  if (search === undefined ? queue.firstTime(lists.held) <= now : search.hasOverdue(now)) return true;
  if (!mayStart(view) || allowanceOf(view) <= 0) return false;
  const line = new Line(queue, 1);
  if (search !== undefined)
    return nextAwaited(queue, search, worker, line.next(!hasSuspect(queue, worker))) !== undefined;
  const limitsDiffer = queue.state.workers.some((one) => one.maxPayloadBytes !== worker.maxPayloadBytes);
  return !limitsDiffer || !needsOtherWorker(queue, line.next(true)!, worker);
}
