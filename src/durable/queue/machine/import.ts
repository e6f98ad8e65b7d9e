/**
 * Applies the pages of an import. What the queue already has wins, and jobs keep their IDs, so a page that is applied
 * again adds nothing.
 */
import { logPrefix } from "../model/attributes.ts";
import { scheduleIn, splitName } from "../model/export-items.ts";
import { childAttribute, childrenEndAttribute, decodeChild } from "../model/flows.ts";
import {
  type AttributeRecord,
  awaitsChildren,
  type EntryRecord,
  idOf,
  isMarkedOverdue,
  type JobRecord,
  type QueueRecord,
  recordBytes,
  runKeyOf,
  type StateRecord,
} from "../model/records.ts";
import type { ScheduleEntry } from "../model/schedule-entry.ts";
import { emptyImportCounts, type ImportCounts } from "../protocol/commands.ts";
import { holderOf } from "./admission.ts";
import { makeSpace, textOf, whyFull } from "./capacity.ts";
import { childBytes } from "./children.ts";
import { childEnded, locate, parentOf, putChild, releaseIfFree, setHold } from "./flows.ts";
import { type Job, jobOf, type List, lists, type ValueName } from "./job.ts";
import { valueNames } from "./parts.ts";
import { nameKinds } from "./queue.ts";
import type { Demand } from "./queue-state.ts";
import { firstRun, pendingRunOf, resumeSchedule } from "./schedules.ts";
import { listOfFinished, type Step } from "./step.ts";

/** What the import has done with a record. Undefined if the record is not counted. */
type Verdict = keyof ImportCounts | "full" | undefined;

/** Whether a job still waits for its first attempt. */
function isUnstarted(state: StateRecord | undefined): boolean {
  return state === undefined || (state.phase === "waiting" && state.attempts === 0 && !state.extension?.claims);
}

/** An export may list a parent before its child has finished, and the child afterwards. The parent must not wait for that. */
function reportEnd(step: Step, child: Job): void {
  const { parts } = step.queue.tables;
  if (child.state === "completed") childEnded(step, child, "completed", parts.value(child, "result"));
  else if (child.state === "failed") childEnded(step, child, "failed", parts.value(child, "error") || child.detail);
}

/** Adds the records of one page. */
export class Importer {
  readonly #step: Step;
  /** The sender of an `import`. Undefined for a restore. */
  readonly #member: string | undefined;
  readonly #isWhole: boolean;
  /** The IDs of the page's jobs that were waiting or running. */
  readonly #active = new Set<string>();
  /** The jobs that the page has added as parked, and the schedules that it has added. */
  readonly #parked: Job[] = [];
  readonly #schedules: string[] = [];

  /** @param isWhole - see `restoreProposal` */
  constructor(step: Step, member: string | undefined, isWhole = false) {
    this.#isWhole = isWhole;
    this.#step = step;
    this.#member = member;
  }

  /** Adds the records in order, and stops at the first one that does not fit. */
  page(records: readonly QueueRecord[]): { imported: ImportCounts; whyFull: string | undefined } {
    const step = this.#step;
    const { queue } = step;
    const imported = emptyImportCounts();
    let reason: string | undefined;
    for (const [index, record] of records.entries()) {
      const next = records[index + 1];
      let verdict: Verdict;
      if (record.type === "job") verdict = this.#addJob(record, next?.type === "state" ? next : undefined);
      else if (record.type === "attribute") verdict = this.#addAttribute(record);
      else if (record.type === "entry") verdict = this.#addEntry(record);
      else if (record.type === "pause" && record.isPaused) step.state.isPaused = true;
      if (verdict === "full") {
        reason = whyFull(step);
        break;
      }
      if (verdict !== undefined) imported[verdict]++;
    }
    // The job that holds a `dedupeKey` may have finished, or be missing. One that has given it up is still waited for.
    for (const { dedupeKey } of this.#parked)
      if (queue.named(nameKinds.former, dedupeKey).length === 0) step.unpark(dedupeKey);
    for (const name of this.#schedules) this.#resume(name, queue.entries.schedule(name)!);
    return { imported, whyFull: reason };
  }

  #makeSpace(more: Demand): boolean {
    return this.#member === undefined || makeSpace(this.#step, more);
  }

  #addJob(record: JobRecord, state: StateRecord | undefined): Verdict {
    const step = this.#step;
    const { queue, now } = step;
    if (state === undefined || ["waiting", "running", "detached"].includes(state.phase)) this.#active.add(idOf(record));
    if (queue.knows(record)) return queue.get(record) === undefined ? "finished" : "present";
    const isRestore = this.#member === undefined;
    const job = isRestore
      ? jobOf(record, record.addedAt, record.dueAt)
      : jobOf(record, now, Math.max(now, record.dueAt));
    job.at = record.dueAt;
    let list = this.#adopt(job, state);
    const isPending = list <= lists.held || list === lists.blocked;
    if (list !== lists.doubtful && job.key && !this.#isWhole) {
      const schedule = queue.entries.schedule(job.schedule);
      // The queue has defined the schedule by itself, and has its own next run.
      if (schedule !== undefined && schedule.run.producer !== job.producer && isUnstarted(state)) return "duplicates";
      if (queue.find(job.key, "key") !== undefined) {
        if (!isRestore || state?.phase === "completed") return "duplicates";
        job.detail = isPending ? String(job.at) : "";
        job.at = now;
        list = lists.doubtful;
      }
    }
    if (!this.#makeSpace({ jobs: 1, bytes: job.bytes })) return state?.phase === "completed" ? "dropped" : "full";
    job.turn = queue.nextTurn(state?.extension?.placement === "first" && isPending && list !== lists.doubtful);
    queue.create(job);
    // Only now does a job have a place in its group, behind the jobs that are stored already.
    queue.enter(job, list === lists.blocked || list <= lists.suspect ? step.listOfPending(job) : list);
    if (list === lists.parked) this.#parked.push(job);
    step.outcome.added++;
    return "added";
  }

  /** Gives a job its exported state. No worker of this queue runs it. @returns its list */
  #adopt(job: Job, state: StateRecord | undefined): List {
    const { phase = "waiting", extension } = state ?? {};
    // An interrupted attempt does not count.
    const interrupted = Number(phase === "running" || phase === "detached");
    job.at = state?.at ?? job.at;
    job.attempts = Math.max(0, (state?.attempts ?? 0) - interrupted);
    job.crashes = state?.crashes ?? 0;
    job.detail = phase === "failed" || phase === "doubtful" ? state!.detail : "";
    if (extension !== undefined) {
      const { priority, delayMs, claimedAt, finishedAt, claimer, leaseMs, isStalled } = extension;
      Object.assign(job, { priority, delayMs, claimedAt, finishedAt, claimer, leaseMs, isStalled });
      job.claims = Math.max(0, extension.claims - interrupted);
      job.isMoved = extension.placement === "last";
      job.hasFreedKey = extension.dedupeRole === "none";
    }
    if (phase === "doubtful") return lists.doubtful;
    if (phase === "completed" || phase === "failed") return listOfFinished(job, phase);
    if (awaitsChildren(state)) return lists.parent;
    if (extension?.dedupeRole === "parked" && job.dedupeKey !== "") return lists.parked;
    return this.#step.listOfPending(job, isMarkedOverdue(state) || (job.delayMs > 0 && job.isOfBullmq));
  }

  /** A job that was already present gets its attributes too, because an earlier import may have stopped among them. */
  #addAttribute(attribute: AttributeRecord): Verdict {
    const step = this.#step;
    const { parts } = step.queue.tables;
    const job = step.queue.get(attribute);
    if (job !== undefined && attribute.name === childAttribute) return this.#addChild(job, attribute);
    if (job?.hold === "importing" && attribute.name === childrenEndAttribute) {
      setHold({ step, job }, "");
      releaseIfFree({ step, job });
    }
    const name = attribute.name as ValueName;
    const isLine = name.startsWith(logPrefix);
    if (job === undefined || !(isLine || valueNames.includes(name))) return undefined;
    if (isLine ? parts.hasLine(job, attribute) : job.values?.[name] !== undefined) return undefined;
    if (this.#makeSpace(textOf(recordBytes(attribute)))) {
      // Making space may have evicted this job.
      if (job.list !== lists.gone)
        step.amend(job, () => (isLine ? parts.addLine(job, attribute) : parts.set(job, name, attribute.value)));
      if (name === "parent") reportEnd(step, job);
    } else if (job.state === "completed") step.discard(job);
    else return "full";
    return undefined;
  }

  /** A job that has all its children, or has got some in this queue, takes none. It may have forgotten one on purpose. */
  #addChild(job: Job, attribute: AttributeRecord): Verdict {
    const step = this.#step;
    const child = decodeChild(attribute);
    if (job.children !== undefined && job.hold !== "importing") return undefined;
    if (step.queue.tables.children.get(job, child) !== undefined) return undefined;
    if (!this.#makeSpace(textOf(childBytes(child)))) return "full";
    if (job.list === lists.gone) return undefined;
    step.state.lastNumber = Math.max(step.state.lastNumber, attribute.version);
    setHold({ step, job }, "importing");
    putChild({ step, job }, child, attribute.version);
    const stored = child.state === "unprocessed" ? locate(step, child) : undefined;
    if (stored !== undefined && parentOf(stored.step, stored.job)?.job === job) reportEnd(stored.step, stored.job);
    return undefined;
  }

  #addEntry(entry: EntryRecord): Verdict {
    const step = this.#step;
    const { queue, now } = step;
    const [kind, name] = splitName(entry);
    const isWindow = kind === "dedupe" || kind === "rate";
    if (entry.value === "" || (isWindow && entry.expiresAt <= now)) return undefined;
    if (
      kind === "dedupe"
        ? holderOf(step, name)
        : isWindow
          ? queue.entries.current(kind, name, now)
          : queue.entries.record(kind, name)
    )
      return undefined;
    const schedule = scheduleIn(entry);
    // A run that is already stored must not start without its schedule, which may therefore exceed the limit.
    if (!this.#makeSpace(textOf(recordBytes(entry))) && !(schedule && queue.get(schedule.run))) return "full";
    queue.entries.set(kind, name, JSON.parse(entry.value), isWindow ? entry.expiresAt : 0);
    if (schedule !== undefined) this.#schedules.push(name);
    if (kind === "setting" && name === "keepCompleted") step.state.clearing = null;
    return "entries";
  }

  #resume(name: string, stored: ScheduleEntry): void {
    const step = this.#step;
    const { queue, now } = step;
    const times = this.#member === undefined ? {} : { addedAt: now, dueAt: Math.max(now, stored.run.dueAt) };
    const schedule = { ...stored, run: { ...stored.run, ...times } };
    if (schedule.timing === undefined && pendingRunOf(queue, schedule) === undefined) {
      // The schedule had ended before the export.
      if (!this.#active.has(idOf(schedule.run))) return;
      // The import has skipped the run, but a BullMQ schedule advances only when a worker takes one. So it gets a new
      // run, with an unused key.
      while (queue.find(runKeyOf(name, schedule.nextAt)) !== undefined) schedule.nextAt--;
      schedule.run = {
        ...schedule.run,
        ...firstRun(step, this.#member ?? stored.run.producer.split("-", 2).join("-")),
      };
    }
    queue.entries.set("schedule", name, schedule);
    resumeSchedule(step, name, schedule);
  }
}
