/** Converts jobs, states and numbers between BullMQ and the queue. */
import type { JobJson, JobState, JobsOptions } from "bullmq";
import {
  awaitsChildren,
  badOption,
  checkedKey,
  type DedupeMode,
  durationMaxMs,
  extensionOf,
  type FlowPlace,
  isOfBullmq,
  type JobRecord,
  type JobView,
  jobOf,
  nameOf,
  type Range,
  type Selection,
  settingsOf,
} from "../../durable/queue/internal.ts";
import type { JobListState } from "../../durable/queue/types.ts";
import { keyOfAddress, parentFieldsOf, type Viewpoint } from "./flow-keys.ts";

const waiting: Selection = { state: "waiting", priorities: [-(2 ** 31), 0] };

/** The jobs in each of BullMQ's states. */
export const selections: ReadonlyMap<string, Selection> = new Map([
  ["waiting", waiting],
  ["wait", waiting],
  ["prioritized", { state: "waiting", priorities: [1, 2 ** 31] }],
  ["delayed", { state: "delayed", awaitsChildren: false }],
  ["waiting-children", { state: "delayed", awaitsChildren: true }],
  ["active", { state: "running" }],
  ["completed", { state: "completed" }],
  ["failed", { state: "failed" }],
]);

/** BullMQ's name for a state. */
export function stateOf(state: JobListState | "waiting-children", priority: number): JobState | "unknown" {
  if (state === "waiting") return priority > 0 ? "prioritized" : "waiting";
  return state === "running" ? "active" : state === "doubtful" ? "unknown" : state;
}

/**
 * Converts a value to a number, rounds it up, and clamps it to the bounds. BullMQ passes on whatever the application
 * gave it, such as a numeric string, and relies on Redis to parse it.
 *
 * @throws HearsayError `bad-option` if the value is not numeric
 */
export function clampedInteger(
  name: string,
  value: unknown,
  least = 0,
  most: number = Number.MAX_SAFE_INTEGER,
): number {
  const number = Math.ceil(Number(value));
  if (Number.isNaN(number)) throw badOption(name, "a number", value);
  return Math.min(most, Math.max(least, number));
}

/** Like {@link clampedInteger}, for milliseconds up to the longest duration that the queue can store. */
export function durationOf(name: string, value: unknown, least = 0): number {
  return clampedInteger(name, value, least, durationMaxMs);
}

/** A range of indexes as in Redis: `end` is included, and negative indexes count from the last item. */
export function rangeOf(start: number, end: number, isReversed: boolean): Range {
  return {
    start: clampedInteger("start", start, Number.MIN_SAFE_INTEGER),
    end: clampedInteger("end", end, Number.MIN_SAFE_INTEGER),
    isReversed,
  };
}

/** The items from `start` to `end`, with indexes as in {@link rangeOf}. */
export function sliced<Item>(items: readonly Item[], start: number, end: number): Item[] {
  return items.slice(start, Number(end) + 1 || undefined);
}

function dedupeModeOf({
  ttl = 0,
  extend,
  replace,
  reschedule,
  keepLastIfActive,
}: NonNullable<JobsOptions["deduplication"]>): DedupeMode {
  const windowMs = ttl > 0 && !keepLastIfActive ? durationOf("ttl", ttl) : undefined;
  return { windowMs, extends: extend, replaces: replace, reschedules: reschedule, follows: keepLastIfActive };
}

/** The fields of BullMQ's job that {@link recordOf} needs. */
export interface NewJob extends Pick<JobJson, "name" | "data" | "opts" | "timestamp" | "repeatJobKey"> {
  /**
   * Set for a job that is moved from another queue. Its timestamp is in the past, although `opts.timestamp` is not set.
   */
  readonly isBackdated?: boolean;
  /** What a moved job brings along from its earlier queue. */
  readonly moved?: {
    /** How often it has stalled. It is set only if its last attempt has. */
    readonly stalls?: number;
    /** The options that it shows. Those in `opts` decide how it is added. */
    readonly deduplication?: NonNullable<JobsOptions["deduplication"]>;
    /** Whether it shows `lifo`. With that option in `opts`, it would overtake the jobs that were ahead of it. */
    readonly lifo?: true;
  };
}

/** A job's options as they are stored. */
type StoredOptions = JobsOptions & { readonly movedStalls?: number };

function storedOptionsOf({ opts, moved }: NewJob): StoredOptions {
  // JSON would turn Infinity into null, which means no retries.
  const finite = opts.attempts === Number.POSITIVE_INFINITY ? { ...opts, attempts: Number.MAX_SAFE_INTEGER } : opts;
  if (moved === undefined) return finite;
  const { stalls, ...shown } = moved;
  return { ...finite, ...shown, ...(stalls && { movedStalls: stalls }) };
}

function withoutMovedStalls({ movedStalls: _, ...opts }: StoredOptions): JobsOptions {
  return opts;
}

/** How often a job had stalled in the queue from which it was moved. */
export function movedStallsOf({ record }: JobView): number {
  return (settingsOf(record).adapter as StoredOptions | undefined)?.movedStalls ?? 0;
}

/**
 * A new job as the queue stores it.
 *
 * @param now - in milliseconds since 1970
 * @throws HearsayError `bad-option`, `too-large`
 */
export function recordOf(
  job: NewJob,
  jobId: string | undefined,
  { self, jobMaxBytes }: { self: string; jobMaxBytes: number },
  now: number,
  flow?: FlowPlace,
): JobRecord {
  const { name, data, opts, timestamp, repeatJobKey } = job;
  const { delay = 0, priority, lifo, deduplication } = opts;
  // A delay counts from the timestamp, which the application may have set. A parent's counts from the end of its wait.
  const isBackdated = job.isBackdated && !flow?.hasChildren;
  const hasTimestamp = opts.timestamp && !flow?.hasChildren;
  const delayMs =
    delay > 0 ? durationOf("delay", Number(delay) + (hasTimestamp || isBackdated ? timestamp - now : 0)) : 0;
  const options = {
    delayMs,
    priority: priority || 0,
    key: jobId ? checkedKey("jobId", String(jobId)) : undefined,
    dedupeKey: deduplication ? checkedKey("deduplication.id", String(deduplication.id)) : undefined,
  };
  return jobOf(self, data, options, jobMaxBytes, {
    label: name,
    createdAt: timestamp,
    dueAt: (isBackdated ? delayMs > 0 : delay > 0 && hasTimestamp && !repeatJobKey)
      ? clampedInteger("timestamp", Number(timestamp) + Number(delay), 0, now + durationMaxMs)
      : undefined,
    schedule: repeatJobKey,
    isFirst: (lifo && !priority) || undefined,
    dedupe: deduplication ? dedupeModeOf(deduplication) : undefined,
    adapter: storedOptionsOf(job),
    flow,
  });
}

/**
 * A job's data as JSON. A native producer may have added a payload that is not JSON. BullMQ would throw on it outside
 * of the processor, and never finish the job, so such a payload becomes a JSON string.
 */
function dataOf(record: JobRecord): string {
  const text = Buffer.from(record.payload, "latin1").toString();
  try {
    if (!isOfBullmq(record)) JSON.parse(text);
    return text;
  } catch {
    return JSON.stringify(text);
  }
}

/** A stored job as BullMQ reads it. */
export function jobJsonOf(view: JobView, listState: JobListState, from: Viewpoint): JobJson {
  const { record, state, attributes } = view;
  const { label = "", createdAt = record.addedAt, schedule, adapter = {} } = settingsOf(record);
  const { movedStalls = 0 } = adapter as StoredOptions;
  const opts = movedStalls > 0 ? withoutMovedStalls(adapter as StoredOptions) : (adapter as JobsOptions);
  const { priority, delayMs, claims, claimedAt, finishedAt, claimer } = extensionOf(view);
  const isAtFirstTime = (state?.at ?? record.dueAt) === record.dueAt;
  const hasFirstDelay = delayMs === record.dueAt - record.addedAt && isAtFirstTime && !awaitsChildren(state);
  const { parent, failedChild } = attributes;
  const fields: { [Name in keyof JobJson]: JobJson[Name] | undefined } = {
    id: nameOf(record),
    name: label,
    data: dataOf(record),
    opts,
    timestamp: createdAt,
    priority,
    delay: listState !== "delayed" ? 0 : hasFirstDelay ? (opts.delay ?? delayMs) : delayMs,
    progress: attributes.progress === undefined ? 0 : JSON.parse(attributes.progress),
    // The queue counts an attempt when it starts, and BullMQ when it ends.
    attemptsMade: (state?.attempts ?? 0) - Number(listState === "running"),
    attemptsStarted: claims,
    stalledCounter: movedStalls + (state?.crashes ?? 0),
    processedOn: claimedAt < 0 ? undefined : claimedAt,
    finishedOn: finishedAt < 0 ? undefined : finishedAt,
    processedBy: claimer || undefined,
    failedReason: attributes.error ?? (listState === "failed" ? state!.detail : undefined),
    stacktrace: attributes.trace,
    returnvalue: attributes.result ?? (listState === "completed" ? "null" : undefined),
    repeatJobKey: schedule,
    deduplicationId: record.dedupeKey || undefined,
    ...(parent && parentFieldsOf(JSON.parse(parent), from)),
    ...(failedChild && { deferredFailure: `child ${keyOfAddress(JSON.parse(failedChild), from)} failed` }),
  };
  return fields as JobJson;
}
