/**
 * Converts a job into its copy. The copy's ID follows from the job, which lets a repeated move find it instead of adding
 * another.
 */
import { isDeepStrictEqual } from "node:util";
import type { DeduplicationOptions, JobJson } from "bullmq";
import { runKeyPrefix } from "../../../durable/queue/internal.ts";
import { isHearsay, type Side } from "./side.ts";
import type { Copy } from "./storage/storage.ts";
import type { Skip } from "./types.ts";

/** The ID for a job's copy, and whether the target has that copy already. */
export interface Place {
  readonly id: string;
  readonly isStored: boolean;
}

/**
 * Converts a job into a new job for the target, with its current priority and due time, and without deduplication.
 *
 * @param dueAt - undefined for a job that is not delayed
 */
export function copyOf(job: JobJson, id: string, dueAt: number | undefined): Copy {
  const { name, data, timestamp, priority, repeatJobKey } = job;
  const { deduplication: _, ...opts } = job.opts;
  // Redis and PostgreSQL count the delay from the timestamp.
  if (dueAt !== undefined) opts.delay = Math.max(1, dueAt - timestamp);
  else if (opts.delay) opts.delay = 0;
  if (priority !== undefined && priority !== (opts.priority ?? 0)) opts.priority = priority;
  return { id, name, data, opts, timestamp, repeatJobKey, isBackdated: true } as Copy;
}

/** Only a job that holds its deduplication ID keeps it. The target would drop all but one of the others. */
export function withDeduplication(copy: Copy, { opts }: JobJson, takes: DeduplicationOptions | undefined): Copy {
  if (takes === undefined) return copy;
  return {
    ...copy,
    deduplicationId: String(takes.id),
    opts: { ...copy.opts, deduplication: takes },
    moved: { ...copy.moved, deduplication: opts.deduplication! },
  };
}

/** Finds a job's copy in the target, or a free ID for it. */
export async function placeOf(job: JobJson, source: Side, target: Side): Promise<Place | Skip> {
  // The ID of a run names its scheduler and its time, so the target's scheduler may have planned the same run.
  if (isRun(job) && (await target.read(job.id))) return { id: job.id, isStored: true };
  const original = await originalIn(target, job, source);
  if (original !== undefined && mayBeCopy(original, job)) return withoutNewCopy(original, job);
  for (const id of idsFor(job, target)) {
    const existing = await target.read(id);
    if (existing === undefined) return { id, isStored: false };
    if (mayBeCopy(existing, job)) return withoutNewCopy(existing, job);
  }
  return { code: "id-taken", message: "the target has another job with this ID" };
}

/** Compares parsed JSON, because PostgreSQL reorders keys. */
export function isSameJson(one: string, other: string): boolean {
  return isDeepStrictEqual(JSON.parse(one), JSON.parse(other));
}

function isRun({ id, opts, repeatJobKey }: JobJson): boolean {
  return id.startsWith(runKeyPrefix) && (Boolean(repeatJobKey) || "repeat" in opts);
}

/**
 * The IDs that a copy may get, best first. Redis and PostgreSQL number their jobs, and when their counter reached a copied
 * integer, one of the two jobs would be lost.
 */
function idsFor(job: JobJson, target: Side): string[] {
  const { id, timestamp } = job;
  // The IDs of runs belong to the target's scheduler. Hearsay deletes a run that this scheduler has not planned.
  if (isRun(job)) return [`moved-${id}`];
  if (!/^[1-9]\d*$/.test(id)) return [id];
  return [...(isHearsay(target.backend) ? [id] : []), `${id}-${timestamp}`];
}

/**
 * Looks for a job's original, which an interrupted move in the opposite direction may have left in the target.
 * {@link idsFor} never leads back to an integer of Redis or PostgreSQL, or to the ID of a run.
 */
async function originalIn(target: Side, job: JobJson, source: Side): Promise<JobJson | undefined> {
  const id = job.id.startsWith(`moved-${runKeyPrefix}`) ? job.id.slice("moved-".length) : /^\d+/.exec(job.id)?.[0];
  if (id === undefined || !idsFor({ ...job, id }, source).includes(job.id)) return undefined;
  return target.read(id);
}

function mayBeCopy(existing: JobJson, job: JobJson): boolean {
  if (existing.name !== job.name || existing.timestamp !== job.timestamp) return false;
  return existing.attemptsStarted > 0 || isSameJson(existing.data, job.data);
}

/**
 * A started job with different data is either a copy that its processor has updated, or an unrelated job. Copying could
 * repeat the source's job, and removing could lose it, so it stays and is reported.
 */
function withoutNewCopy(existing: JobJson, job: JobJson): Place | Skip {
  if (isSameJson(existing.data, job.data)) return { id: existing.id, isStored: true };
  const message = "the target has started a job with this ID and other data, which may be an updated copy";
  return { code: "id-taken", message };
}
