/** Decides what becomes of each job that a producer sends: its key or `dedupeKey` may be taken, or the queue full. */
import type { FlowPlace, FlowRefusal } from "../model/flows.ts";
import {
  contentBytes,
  type DedupeMode,
  idOf,
  type JobRecord,
  type JobSettings,
  keyOf,
  type QueueRecord,
  settingsOf,
} from "../model/records.ts";
import type { AddVerdicts, BulkVerdicts } from "../protocol/commands.ts";
import { evictForAdded, makeSpace, whyFull } from "./capacity.ts";
import { adopt, locate, noteSibling, whyNotAdopted } from "./flows.ts";
import { type Job, jobOf, lists } from "./job.ts";
import { nameKinds } from "./queue.ts";
import type { Demand } from "./queue-state.ts";
import type { DedupeWindow, Step, View } from "./step.ts";

/** The job that holds a `dedupeKey`. If a window holds the key, the job that opened it may be gone. */
interface Holder extends DedupeWindow {
  readonly job: Job | undefined;
  readonly expiresAt?: number;
}

type Verdict = "added" | "full" | { readonly duplicateOf: Holder; readonly isParked?: boolean };

/** The keys of the earlier jobs of a bulk. */
export interface SeenKeys {
  has(key: string): boolean;
  add(key: string): unknown;
}

const noSettings: JobSettings = {};
const plainMode: DedupeMode = {};

const asHolder = (job: Job): Holder => ({ job, id: idOf(job), name: job.name });

/** The job or window that holds a `dedupeKey`. */
export function holderOf({ queue, now }: View, dedupeKey: string): Holder | undefined {
  const [job] = queue.named(nameKinds.holder, dedupeKey);
  if (job !== undefined) return asHolder(job);
  const entry = queue.entries.current("dedupe", dedupeKey, now);
  if (entry === undefined) return undefined;
  const window: DedupeWindow = JSON.parse(entry.value);
  return { ...window, job: queue.get(keyOf(window.id)), expiresAt: entry.expiresAt };
}

/** Frees a `dedupeKey`. @returns false if it is free, or if another job than the named one holds it */
export function releaseDedupeKey(step: Step, dedupeKey: string, name: string | undefined): boolean {
  const holder = holderOf(step, dedupeKey);
  if (holder === undefined || (name !== undefined && holder.name !== name)) return false;
  if (holder.expiresAt !== undefined) step.queue.entries.delete("dedupe", dedupeKey);
  for (const job of step.queue.named(nameKinds.holder, dedupeKey)) setFreedKey(step, job, true);
  return true;
}

/** Adds the jobs that fit. @returns undefined if all of them are stored */
export function addJobs(step: Step, records: readonly QueueRecord[]): AddVerdicts | undefined {
  let verdicts: AddVerdicts | undefined;
  for (const record of records) {
    // A producer that splits a page for a resend gives the parts new command numbers.
    if (record.type !== "job" || step.queue.knows(record)) continue;
    const verdict = admit(step, record, false, true);
    if (verdict === "added") continue;
    verdicts ??= { refused: {}, duplicates: {}, reasons: {} };
    if (verdict === "full") {
      verdicts.refused[record.seq] = { error: "busy" };
      verdicts.reasons.busy ??= whyFull(step, { jobs: 1, bytes: contentBytes(record) });
    } else {
      const { id, name } = verdict.duplicateOf;
      if (!verdict.isParked) verdicts.refused[record.seq] = { id };
      if (record.key !== undefined && name !== record.key) verdicts.duplicates[record.seq] = name;
    }
  }
  return verdicts;
}

/**
 * Adds jobs of a bulk, whether or not they fit.
 *
 * @param silent - the number of first jobs that get no events
 * @returns the duplicates
 */
export function addAll(step: Step, records: readonly JobRecord[], silent: number): BulkVerdicts["duplicates"] {
  const duplicates: BulkVerdicts["duplicates"][number][] = [];
  for (const [index, record] of records.entries()) {
    const [place, hasEvents] = [flowPlaceOf(record), index >= silent];
    let verdict: Verdict | FlowRefusal = "added";
    if (place !== undefined) verdict = admitToFlow(step, record, place, hasEvents);
    else if (!step.queue.knows(record)) verdict = admit(step, record, true, hasEvents);
    if (typeof verdict === "object") duplicates.push([record.seq, verdict.duplicateOf.name, verdict.isParked === true]);
    else if (verdict !== "added" && verdict !== "full") duplicates.push([record.seq, "", false, verdict]);
  }
  return duplicates;
}

/** The place of a new job in its flow. Most jobs have none, and need no parsing. */
export function flowPlaceOf(record: JobRecord): FlowPlace | undefined {
  return record.settings.includes('"flow":{') ? settingsOf(record).flow : undefined;
}

/** Adds a job of a flow to its own queue, and to its parent. @param from - the step of the queue that has got the bulk */
function admitToFlow(from: Step, record: JobRecord, place: FlowPlace, hasEvents: boolean): Verdict | FlowRefusal {
  const step = from.reach(place.queue);
  // The sender keeps all queues of its flow open. But it may have died since the first page, and one be deleted.
  if (step === undefined) return "no-parent";
  const { queue } = step;
  const link = place.parent;
  const parent = link && locate(step, link);
  let verdict: Verdict | FlowRefusal = "added";
  if (!queue.knows(record)) {
    const stored = link && record.key ? queue.find(record.key) : undefined;
    const refusal = link && (parent === undefined ? "no-parent" : whyNotAdopted(step, parent, stored));
    verdict = refusal ?? admit(step, record, true, hasEvents);
    const child = verdict === "added" ? queue.get(record) : typeof verdict === "object" ? stored : undefined;
    if (link !== undefined && child !== undefined) adopt(step, child, link);
  }
  if (parent !== undefined) noteSibling(parent, place, typeof verdict === "string" && verdict !== "added");
  return verdict;
}

/** Adds the jobs of a transaction, whether or not they fit. @returns the ID of each job, or of its duplicate */
export function addEach(step: Step, records: readonly JobRecord[]): string[] {
  return records.map((record) => {
    const verdict = step.queue.knows(record) ? "added" : admit(step, record, true, true);
    return typeof verdict === "object" ? verdict.duplicateOf.id : idOf(record);
  });
}

/** An upper bound for the capacity that some jobs of a bulk or a transaction need. Their keys are added to `seen`. */
export function demandOf(view: View, records: readonly JobRecord[], seen: SeenKeys): Demand {
  const { queue } = view;
  const demand = { jobs: 0, bytes: 0 };
  for (const record of records) {
    const { key, dedupeKey } = record;
    if (queue.knows(record)) continue;
    const stored = key ? queue.find(key) : undefined;
    if (stored !== undefined || (key && seen.has(`k${key}`))) {
      if (settingsOf(record).replace) demand.bytes += Math.max(0, contentBytes(record) - (stored?.bytes ?? 0));
      continue;
    }
    const { replaces, follows } = dedupeKey === "" ? plainMode : (settingsOf(record).dedupe ?? plainMode);
    const isTaken = dedupeKey !== "" && (seen.has(`d${dedupeKey}`) || holderOf(view, dedupeKey) !== undefined);
    if (isTaken && !replaces && !follows) continue;
    if (key) seen.add(`k${key}`);
    if (dedupeKey !== "") seen.add(`d${dedupeKey}`);
    demand.jobs++;
    demand.bytes += contentBytes(record);
  }
  return demand;
}

/** @param record - its `dueAt` is still its delay */
function admit(step: Step, record: JobRecord, mayOverfill: boolean, hasEvents: boolean): Verdict {
  const { queue, now, state } = step;
  const settings = record.key === undefined ? noSettings : settingsOf(record);
  const dueAt =
    settings.dueAt === undefined ? now + record.dueAt : Math.max(now, Math.ceil(settings.dueAt + state.skewMs));
  const job = jobOf(record, now, dueAt);
  if (settings.flow !== undefined) job.settings = JSON.stringify({ ...settings, flow: undefined });
  const { replace, dedupe = plainMode } = settings;
  // BullMQ does not distinguish keys from IDs, so a BullMQ job's custom ID also conflicts with an equal generated ID.
  let replaced = job.key ? queue.find(job.key, settings.adapter === undefined ? "key" : undefined) : undefined;
  if (replaced !== undefined && !replace) {
    if (hasEvents) step.emit({ type: "duplicated" }, replaced);
    return { duplicateOf: asHolder(replaced) };
  }
  const holder = job.dedupeKey === "" ? undefined : holderOf(step, job.dedupeKey);
  if (holder !== undefined && (replaced === undefined || holder.job !== replaced)) {
    if (!dedupe.replaces || !holder.job?.isDelayed) return deduplicate(step, job, dedupe, holder, mayOverfill);
    replaced = holder.job;
  }
  const hasSpace = makeSpaceFor(step, job, replaced);
  if (!hasSpace && !mayOverfill) return "full";
  // Making space may have evicted the job that is replaced.
  if (replaced !== undefined && replaced.list !== lists.gone) step.remove(replaced);
  if (holder !== undefined && dedupe.replaces) emitDuplicate(step, job.dedupeKey, job.name, holder.name);
  // A job that replaces the holder inherits its window, unless it asks to extend it. So if the holder had no window, the
  // new job gets none.
  const inheritsNoWindow = dedupe.replaces && !dedupe.extends && holder !== undefined && holder.expiresAt === undefined;
  job.hasFreedKey = dedupe.windowMs !== undefined && !inheritsNoWindow;
  step.add(job, settings, hasEvents);
  if (!hasSpace) evictForAdded(step, job);
  if (job.hasFreedKey)
    setWindow(
      step,
      job.dedupeKey,
      asHolder(job),
      (dedupe.extends ? undefined : holder?.expiresAt) ?? now + dedupe.windowMs!,
    );
  return "added";
}

function deduplicate(step: Step, job: Job, mode: DedupeMode, holder: Holder, mayOverfill: boolean): Verdict {
  const { queue, now } = step;
  const { dedupeKey } = job;
  const isParked = mode.follows === true && holder.job?.isRunning === true;
  if (isParked) {
    if (!makeSpaceFor(step, job, queue.named(nameKinds.parked, dedupeKey)[0]) && !mayOverfill) return "full";
    // The parked job must wait for the running one, even if the window closes first. So that job holds the key again.
    if (holder.expiresAt !== undefined) {
      setFreedKey(step, holder.job!, false);
      queue.entries.delete("dedupe", dedupeKey);
    }
    step.park(job);
  } else if (mode.replaces) return { duplicateOf: holder };
  emitDuplicate(step, dedupeKey, holder.name, job.name);
  if (mode.extends && mode.windowMs !== undefined) {
    setWindow(step, dedupeKey, holder, now + mode.windowMs);
    if (holder.expiresAt === undefined) setFreedKey(step, holder.job!, true);
  }
  if (mode.reschedules && holder.job?.isDelayed) step.move(holder.job, job.at - now, { staysDelayed: true });
  return { duplicateOf: holder, isParked };
}

function makeSpaceFor(step: Step, job: Job, replaced: Job | undefined): boolean {
  return makeSpace(step, { jobs: replaced === undefined ? 1 : 0, bytes: job.contentBytes - (replaced?.bytes ?? 0) });
}

function setFreedKey(step: Step, job: Job, hasFreedKey: boolean): void {
  step.amend(job, () => {
    job.hasFreedKey = hasFreedKey;
  });
}

function setWindow(step: Step, dedupeKey: string, { id, name }: Holder, until: number): void {
  step.queue.entries.set("dedupe", dedupeKey, { id, name } satisfies DedupeWindow, Math.ceil(until));
}

function emitDuplicate(step: Step, dedupeKey: string, kept: string, dropped: string): void {
  step.emit({ type: "deduplicated", dedupeKey, kept, dropped });
}
