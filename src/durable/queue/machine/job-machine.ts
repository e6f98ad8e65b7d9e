/**
 * The state machine of all queues. A change first does what has become due, then what it says, and ends by applying the
 * retention and giving jobs to free workers.
 */
import type { EntryContext, Resource, StateMachine } from "../../deployment/service.ts";
import type { Sql } from "../../storage/types.ts";
import { databaseLabel, isDatabaseLabel } from "../model/entries.ts";
import type { EventRecord, JobRecord } from "../model/records.ts";
import type { ArgsOf, CommandContext, CommandName, CommandResult, Handlers, ResultOf } from "../protocol/commands.ts";
import { addEach, addJobs, releaseDedupeKey } from "./admission.ts";
import { dismiss, reconcile, takeResult } from "./attempts.ts";
import { applyBatch, type Batch } from "./batches.ts";
import { addBulk, bulksAt, bulkVerdicts, continueBulks, refusalOfTransaction, stage } from "./bulks.ts";
import { applyRetention, diskBytesOf, retentionAt } from "./capacity.ts";
import { decodeChange, firstRunOf, type JobChange, type JobOutcome } from "./changes.ts";
import { claim, finish, reclaim, whyFenced } from "./claims.ts";
import { dispatch } from "./dispatch.ts";
import { type EntryKind, shortNameOf } from "./entries.ts";
import { trimEvents } from "./events.ts";
import { leaveParent, purgeWithParents, removeChildren } from "./flow-removal.ts";
import { abandon, childEnded } from "./flows.ts";
import { Importer } from "./import.ts";
import { type List, listStates, lists } from "./job.ts";
import { annotate, log, remove, removeIdle, rerun, restoreChildren, retry, sweep, update } from "./job-changes.ts";
import { Queue, type Tables, tablesOf } from "./queue.ts";
import { rateLimitChanged, throttle } from "./rate-limit.ts";
import { advanceSchedules, applyPlan, planRun, removeSchedule, setSchedule } from "./schedules.ts";
import { type Flows, Step, stepRows } from "./step.ts";
import { schema, unbounded } from "./tables.ts";

type Commands = {
  readonly [Name in CommandName]?: (step: Step, args: ArgsOf<Name>, context: CommandContext) => ResultOf<Name>;
};

const commands: Commands = {
  add: (step, _args, { records }) => ({ value: addJobs(step, records) }),
  stage,
  addBulk,
  bulkVerdicts: (step, { bulk, from }, { member }) => bulkVerdicts(step, bulk, from, member),
  // The session already keeps a late request from adding the jobs.
  import(step, { isRestore }, { member, records }) {
    const before = step.queue.count(lists.doubtful);
    const value = new Importer(step, isRestore ? undefined : member).page(records);
    return { value: isRestore ? { ...value, doubtful: step.queue.count(lists.doubtful) - before } : value };
  },
  retry: (step, { job, by }) => retry(step, step.queue.find(job, by)),
  remove: (step, { job, by }) => remove(step, step.queue.find(job, by)),
  removeIdle,
  removeChildren,
  leaveParent,
  restoreChildren: (step, { job }, { records }) => restoreChildren(step, step.queue.find(job), records),
  annotate: (step, { job, by }, { records }) => annotate(step, step.queue.find(job, by), records),
  update,
  rerun,
  sweep,
  log,
  pause: (step) => setPaused(step, true),
  resume: (step) => setPaused(step, false),
  configure,
  erase,
  setSchedule: (step, { name, timing }, context) => setSchedule(step, name, timing, context),
  planRun,
  removeSchedule: (step, { name }) => ({ value: removeSchedule(step, name) }),
  releaseDedupeKey: (step, { dedupeKey, holder }) => ({ value: releaseDedupeKey(step, dedupeKey, holder) }),
  claim,
  finish,
  reclaim,
  renew({ queue }, { job, token }, { member }) {
    const refusal = whyFenced(queue.find(job), token, member);
    return refusal === undefined ? {} : { refusal };
  },
  throttle: (step, { forMs }) => ({ value: throttle(step, forMs) }),
  emit(step, _args, { records }) {
    const { head, data } = records[0] as EventRecord;
    return { value: step.log(JSON.parse(head), data) };
  },
  trimEvents(step, { keep }) {
    step.saveEvents();
    return { value: trimEvents(step.queue, Math.floor(keep)) };
  },
};

function setPaused(step: Step, isPaused: boolean): ResultOf<"pause"> {
  step.emit({ type: isPaused ? "paused" : "resumed" });
  step.state.isPaused = isPaused;
  return {};
}

function configure(
  step: Step,
  { settings = {}, labels = {}, unlessLabel }: ArgsOf<"configure">,
): ResultOf<"configure"> {
  const { entries } = step.queue;
  if (unlessLabel !== undefined && entries.record("label", unlessLabel)) return { value: { existed: [unlessLabel] } };
  const before = entries.settings;
  const existed: string[] = [];
  for (const [kind, values] of [
    ["setting", settings],
    ["label", labels],
  ] as const)
    for (const [name, value] of Object.entries(values)) {
      if (entries.record(kind, name) !== undefined) existed.push(name);
      if (value === null) entries.delete(kind, name);
      else entries.set(kind, name, value);
    }
  if ("rateLimit" in settings) rateLimitChanged(step, before.rateLimit);
  if ("keepCompleted" in settings) step.state.clearing = settings.keepCompleted === null ? [0, -unbounded, 0] : null;
  return { value: { existed } };
}

/** The kinds of entries that an obliteration deletes. Schedules come first, so that they create no further runs. */
const erasedKinds: readonly EntryKind[] = ["schedule", "setting", "label", "history"];

function erase(step: Step, { evenRunning }: ArgsOf<"erase">): ResultOf<"erase"> {
  const { queue, state } = step;
  if (!state.isPaused) return { refusal: "wrong-state" };
  if (queue.running.size > 0 && !evenRunning) return { refusal: "claimed" };
  let left = stepRows;
  for (const kind of erasedKinds)
    for (const entry of queue.entries.ofKind(kind)) {
      if (kind === "label" && isDatabaseLabel(shortNameOf(entry))) continue;
      if (left-- === 0) return { value: true };
      queue.entries.remove(entry);
    }
  state.unplanned = [];
  for (let list = 0; list < listStates.length; list++)
    for (const job of list === lists.running ? queue.runningAt() : queue.first(list as List, left)) {
      if (job.list !== lists.gone) purgeWithParents(step, job);
      if (step.rowsLeft < 0) return { value: true };
      left--;
    }
  if (queue.size > 0) return { value: true };
  state.wasErased = true;
  state.isPaused = false;
  return { value: false };
}

/** When a change that says nothing would have something to do. Infinity for an idle queue. */
export function nextWorkAt(queue: Queue): number {
  const { state } = queue;
  if (state.isBehind) return 0;
  const at = Math.min(queue.firstTime(lists.delayed), retentionAt(queue), bulksAt(state));
  if (state.workers.length === 0) return at;
  // Workers are offered jobs when one is overdue, and when the window of the rate limit ends.
  let heldAt = queue.firstTime(lists.held);
  if (heldAt <= state.now) {
    const isAwaiting = state.workers.some(({ awaited }) => awaited !== undefined);
    const next = isAwaiting
      ? queue.tables.statements.minorAfter.get(queue.codeOf(lists.held), 0, state.now)
      : undefined;
    heldAt = (next?.at as number | undefined) ?? Number.POSITIVE_INFINITY;
  }
  const window = queue.waiting > 0 && queue.entries.settings.rateLimit ? queue.entries.record("rate", "") : undefined;
  return Math.min(at, heldAt, window !== undefined && window.expiresAt > state.now ? window.expiresAt : at);
}

function end(step: Step): void {
  const { queue, resource } = step;
  step.saveEvents();
  queue.end();
  resource.grow(diskBytesOf(queue) - resource.diskBytes);
}

/** The queues of one replica. */
export class JobMachine implements StateMachine<JobChange, JobOutcome> {
  readonly #tables: Tables;
  readonly #queues = new Map<number, Queue>();
  readonly #unsaved = new Set<Queue>();
  readonly #handlers: Partial<Handlers<CommandName>>;
  #step: Step | undefined;
  /** By name, the other queues that take part in that step's change. */
  readonly #joined = new Map<string, Step>();
  readonly #flows: Flows = {
    stepOf: (name) => this.#stepOf(name),
    withRunningChildren: () => this.#withRunningChildren(),
    childEnded,
    abandon,
  };

  constructor(sql: Sql) {
    sql.exec(schema);
    this.#tables = tablesOf(sql);
    const handlers = Object.entries(commands).map(([name, run]) => [
      name,
      (args: never, context: CommandContext) => {
        const result = run(this.#step!, args, context);
        advanceSchedules(this.#step!);
        this.#step!.advanceGroups();
        return result;
      },
    ]);
    this.#handlers = Object.fromEntries(handlers);
  }

  /** The object is replaced when the database is rolled back. */
  queueOf({ id }: Pick<Resource, "id">): Queue {
    if (!this.#queues.has(id)) this.#queues.set(id, new Queue(this.#tables, id));
    return this.#queues.get(id)!;
  }

  decode(bytes: Uint8Array): JobChange {
    return decodeChange(bytes);
  }

  apply(resource: Resource, change: JobChange, context: EntryContext): JobOutcome {
    const queue = this.queueOf(resource);
    const step = new Step(queue, resource, context, change, this.#flows);
    this.#unsaved.add(queue);
    queue.begin();
    // The step stays open, and its outcome grows, until the change that it has joined ends.
    if (change.head.op === "flow") return this.#joined.set(resource.name, step).get(resource.name)!.outcome;
    const { state } = queue;
    const { workers = state.workers, isListened = state.isListened } = change.head;
    this.#step = step;
    if (state.isListened && !isListened) trimEvents(queue, 0);
    state.workers = workers;
    state.isListened = isListened;
    queue.entries.expire(step.now, stepRows);
    step.promote();
    this.#run(step, change);
    advanceSchedules(step);
    step.advanceGroups();
    // Only the queue's own server knows whether the list of workers is up to date, so it proposes the start of these jobs.
    state.isBehind = change.head.op === "transaction" ? state.isBehind || workers.length > 0 : dispatch(step);
    advanceSchedules(step);
    applyRetention(step);
    if (step.advanceGroups()) state.isBehind = true;
    if (this.#joined.size > 0) step.outcome.participants = this.#endJoined();
    end(step);
    this.#step = undefined;
    return step.outcome;
  }

  refusalOf(resource: Resource, { message }: JobChange, context: EntryContext): CommandResult<never> | undefined {
    const view = { queue: this.queueOf(resource), resource, now: Math.floor(context.now) };
    return refusalOfTransaction(view, message!.records as readonly JobRecord[]);
  }

  isErased(resource: Resource): boolean {
    const { state, size, entries } = this.queueOf(resource);
    if (!state.wasErased || state.isPaused || size + state.schedules + state.bulks.length > 0) return false;
    // The label of the database matters only while the queue is open, or has something else.
    const labels = Object.keys(entries.values("label"));
    return Object.keys(entries.settings).length === 0 && labels.every((name) => name === databaseLabel);
  }

  drop({ id }: Resource): void {
    const { statements, blocks } = this.#tables;
    this.#unsaved.delete(this.queueOf({ id }));
    this.#queues.delete(id);
    blocks.dropAll(id);
    statements.dropEntries.run(id);
    statements.dropEvents.run(id, unbounded);
    statements.dropQueue.run(id);
  }

  save(): void {
    for (const queue of this.#unsaved) queue.save();
    this.#unsaved.clear();
    this.#tables.blocks.save();
  }

  reload(): void {
    this.#queues.clear();
    this.#unsaved.clear();
    this.#joined.clear();
    this.#tables.blocks.reload();
  }

  #stepOf(name: string): Step | undefined {
    const step = this.#step!;
    if (name === step.resource.name) return step;
    if (!this.#joined.has(name))
      step.context.participantOf?.(name)?.apply({ head: { op: "flow", maxPayloadBytes: Number.MAX_SAFE_INTEGER } });
    return this.#joined.get(name);
  }

  /** In the order of their IDs, because the replicas may have loaded different queues. */
  #withRunningChildren(): Step[] {
    const ids = new Set(Array.from(this.#unsaved, ({ id }) => id));
    const { queueAfter } = this.#tables.statements;
    for (let row = queueAfter.get(0); row !== undefined; row = queueAfter.get(row.queue!)) ids.add(row.queue as number);
    return [...ids]
      .sort((one, other) => one - other)
      .map((id) => this.queueOf({ id }))
      .filter(({ running }) => running.values().some(({ values }) => values?.parent !== undefined))
      .flatMap(({ state }) => this.#stepOf(state.name) ?? []);
  }

  /** As in a transaction, the servers of those queues propose the start of their jobs. @returns their names */
  #endJoined(): string[] {
    for (const step of this.#joined.values()) {
      advanceSchedules(step);
      step.advanceGroups();
      step.state.isBehind ||= step.state.workers.some(({ slots }) => slots > 0);
    }
    for (const step of this.#joined.values()) end(step);
    const names = [...this.#joined.keys()];
    this.#joined.clear();
    return names;
  }

  #run(step: Step, { head, message }: JobChange): void {
    const { state, outcome } = step;
    const records = message?.records ?? [];
    if (head.op === "commands")
      outcome.results = applyBatch(firstRunOf(message as Batch), this.#handlers, step.limits, step.context);
    else if (head.op === "restore")
      outcome.imported = new Importer(step, undefined, head.isWhole).page(records).imported;
    else if (head.op === "transaction") outcome.ids = addEach(step, records as readonly JobRecord[]);
    else if (head.op === "results") {
      for (const record of records) if (record.type === "result") takeResult(step, head.worker, record);
      if (head.held !== undefined) reconcile(step, head.worker, head.held);
    } else if (head.op === "upkeep") {
      for (const [worker, hasCrashed] of head.gone ?? []) dismiss(step, worker, hasCrashed);
      state.detached = [...new Set([...state.detached, ...(head.detached ?? [])])];
      for (const plan of head.plans ?? []) applyPlan(step, plan);
      state.cronSkewMs = head.cronSkewMs ?? state.cronSkewMs;
      if (state.bulks.length > 0) continueBulks(step);
    }
  }
}
