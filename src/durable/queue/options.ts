/** Checks the arguments of a queue's calls, and fills in their defaults. All functions throw `HearsayError`. */

import { HearsayError } from "../../peer/api/errors.ts";
import { noteOf } from "../../peer/api/messages/message-note.ts";
import { checkPayload, json } from "../../peer/api/messages/payload.ts";
import { checkedCount } from "../../peer/api/options/limits.ts";
import { checkNames, choice, type Known } from "../../peer/api/options/option-names.ts";
import { checkedBackoff } from "../../peer/api/options/retry-backoff.ts";
import { checkTopic, isBroad } from "../../peer/api/topics/topic.ts";
import { contentBytes, defaultBackoff, durationMaxMs, type JobRecord, type JobSettings } from "./model/records.ts";
import { asBuffer } from "./protocol/codec.ts";
import type { AddDefaults, AddOptions, JobListState, JobOptions, QueueCallOptions, QueueOptions } from "./types.ts";

const nameMaxBytes = 200;
/** The limit for a key, in bytes of UTF-8. */
export const keyMaxBytes = 1_024;
const attemptsMax = 1_000_000;
/** The upper bounds for `maxJobs` and `maxBytes`. Without the options, only the disk limits a data directory. */
const jobsMax = 5_000_000;
const bytesMax = 1_073_741_824;

/** The default limits of a replica that was opened with `store`, and keeps its jobs in memory. */
const defaultLimits = { maxJobs: 100_000, maxBytes: 67_108_864 } as const;

/** The options of a replica in memory. */
export interface ReplicaSettings {
  readonly copies: number;
  readonly maxJobs: number;
  readonly maxBytes: number;
}

/** All states in which a job can be listed. */
export const jobListStates: readonly JobListState[] = [
  "waiting",
  "delayed",
  "running",
  "completed",
  "failed",
  "doubtful",
];

const jobOptions = {
  priority: true,
  attempts: true,
  maxCrashes: true,
  backoff: true,
  timeoutMs: true,
  headers: true,
  keepResultMs: true,
} as const;

const stepOptions = {
  delayMs: true,
  key: true,
  replace: true,
  dedupeKey: true,
  group: true,
  ...jobOptions,
} satisfies Known<JobOptions>;

/** The names of the options of each call. */
export const optionsOf = {
  open: {
    store: true,
    copies: true,
    adoptFrom: true,
    maxJobs: true,
    maxBytes: true,
    defaults: true,
  } satisfies Known<QueueOptions>,
  call: { waitMs: true, signal: true } satisfies Known<QueueCallOptions>,
  job: jobOptions,
  defaults: { ...jobOptions, delayMs: true } satisfies Known<AddDefaults>,
  step: stepOptions,
  add: { ...stepOptions, waitMs: true, signal: true } satisfies Known<AddOptions>,
} as const;

/** The error for a value that an option does not allow. */
export function badOption(name: string, expected: string, value: unknown): HearsayError {
  const given = typeof value === "number" || value === null ? value : `this ${typeof value}`;
  return new HearsayError("bad-option", `${name} must be ${expected}, not ${given}`);
}

/** Checks an optional integer. */
export function integer(name: string, value: number | undefined, least: number, most: number): number | undefined {
  if (value === undefined || (Number.isInteger(value) && value >= least && value <= most)) return value;
  throw badOption(name, `an integer from ${least} to ${most}`, value);
}

/**
 * Checks `delayMs`. A delay that is computed from a due date is negative once that date has passed, so a negative one
 * means 0.
 */
export function delayOf({ delayMs = 0 }: AddOptions): number {
  if (typeof delayMs === "number" && delayMs <= durationMaxMs) return Math.max(0, Math.ceil(delayMs));
  throw badOption("delayMs", "a number of milliseconds up to 100 years", delayMs);
}

function timeout(name: string, value: number): number {
  if (typeof value === "number" && value > 0) return value;
  throw badOption(name, "a number above 0", value);
}

/** Checks that the name of a queue or store is a topic without a wildcard, of at most `maxBytes`. */
export function checkName(name: string, of = "queue", maxBytes: number = nameMaxBytes): void {
  checkTopic(name, "name");
  if (isBroad(name)) throw new HearsayError("bad-topic", `the name of a ${of} can't end with *`);
  const bytes = Buffer.byteLength(name);
  if (bytes > maxBytes)
    throw new HearsayError("bad-topic", `the name has ${bytes} bytes of UTF-8, and the limit is ${maxBytes}`);
}

/** Checks the options of a call. @returns its timeout */
export function waitMsOf({ waitMs = 30_000, signal }: QueueCallOptions): number {
  if (signal !== undefined && typeof signal?.addEventListener !== "function")
    throw badOption("signal", "an AbortSignal", signal);
  return timeout("waitMs", waitMs);
}

/**
 * Checks the options of `openQueue`.
 *
 * @returns undefined if the process is not a replica
 */
export function replicaSettingsOf(options: QueueOptions): ReplicaSettings | undefined {
  checkNames(options, optionsOf.open);
  const { adoptFrom, store = false, copies = 2 } = options;
  const { maxJobs = defaultLimits.maxJobs, maxBytes = defaultLimits.maxBytes } = options;
  checkedCount("copies", copies);
  integer("maxJobs", maxJobs, 1, jobsMax);
  integer("maxBytes", maxBytes, 1, bytesMax);
  if (adoptFrom !== undefined && (typeof adoptFrom !== "string" || adoptFrom === ""))
    throw badOption("adoptFrom", "the name of a network", adoptFrom);
  if (!choice("store", store, [true, false])) return undefined;
  return { copies, maxJobs, maxBytes };
}

function settingsTextOf(options: AddOptions, more: JobSettings | undefined): string {
  const { attempts, maxCrashes, backoff, timeoutMs = Number.POSITIVE_INFINITY, headers } = options;
  const settings: JobSettings = {
    attempts: integer("attempts", attempts, 1, attemptsMax),
    maxCrashes: integer("maxCrashes", maxCrashes, 1, attemptsMax),
    backoff: backoff === undefined ? undefined : checkedBackoff(backoff, defaultBackoff),
    timeoutMs: Number.isFinite(timeout("timeoutMs", timeoutMs)) ? timeoutMs : undefined,
    headers: noteOf({ headers }, () => 0)?.headers,
    keepResultMs: integer("keepResultMs", options.keepResultMs, 0, durationMaxMs) || undefined,
    group: options.group === undefined ? undefined : checkedKey("group", options.group),
    replace: options.replace || undefined,
  };
  const text = JSON.stringify(more === undefined ? settings : Object.assign(settings, more));
  return text === "{}" ? "" : text;
}

/** Whether a value can be a key: a string that is not empty, is valid Unicode, and has at most `maxBytes`. */
function isKey(key: unknown, maxBytes: number = keyMaxBytes): key is string {
  return typeof key === "string" && key !== "" && Buffer.byteLength(key) <= maxBytes && !/\p{Surrogate}/u.test(key);
}

/** Checks a key, or a name with the same rules. */
export function checkedKey(name: string, key: unknown, maxBytes: number = keyMaxBytes): string {
  if (isKey(key, maxBytes)) return key;
  throw badOption(name, `a string of 1 to ${maxBytes} bytes of UTF-8`, key);
}

/** Checks that a priority, if one is given, is a 32-bit integer. */
export function checkedPriority(priority: number | undefined): number | undefined {
  return integer("priority", priority, -(2 ** 31), 2 ** 31 - 1);
}

/** The payload for a job's `data`. Undefined gives an empty one. */
export function payloadOfData(data: unknown): Uint8Array | string {
  // JSON would turn them into an object with a member for each byte.
  if (ArrayBuffer.isView(data))
    throw new HearsayError("bad-payload", "a job's data can't be bytes: pass the value itself, without json()");
  return data === undefined ? "" : json(data);
}

/** Checks the option `defaults` as if it were passed to `add`. @returns a copy */
export function defaultsOf({ defaults }: QueueOptions): AddDefaults | undefined {
  if (defaults === undefined) return undefined;
  checkNames(defaults, optionsOf.defaults);
  jobOf("", "", defaults, Number.POSITIVE_INFINITY);
  return { ...defaults };
}

/**
 * Fills in the defaults of a job, also for options that are set to undefined. Headers are merged, because interceptors
 * add their own.
 */
export function withDefaults(options: AddOptions, defaults: AddDefaults | undefined): AddOptions {
  if (defaults === undefined) return options;
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
  return {
    ...defaults,
    ...given,
    ...(defaults.headers && options.headers && { headers: { ...defaults.headers, ...options.headers } }),
  };
}

/**
 * Checks a job, and makes its record, which has no sequence number yet. The payload is copied.
 *
 * @param more - settings of format 2 that are not options of `add`
 */
export function jobOf(
  producer: string,
  payload: unknown,
  options: AddOptions,
  maxBytes: number,
  more?: JobSettings,
): JobRecord {
  const { key, dedupeKey, replace } = options;
  if (replace !== undefined && choice("replace", replace, [true, false]) && key === undefined)
    throw new HearsayError("bad-option", "replace needs the key of the job to replace");
  checkPayload(payload);
  const mustFit = (bytes: number): void => {
    if (bytes <= maxBytes) return;
    throw new HearsayError(
      "too-large",
      `the job has ${bytes} bytes, and the limit is ${maxBytes}: store the data elsewhere and pass its address`,
    );
  };
  mustFit(payload.length);
  const job: JobRecord = {
    type: "job",
    producer,
    seq: 0,
    addedAt: 0,
    dueAt: delayOf(options),
    priority: checkedPriority(options.priority) ?? 0,
    dedupeKey: dedupeKey === undefined ? "" : checkedKey("dedupeKey", dedupeKey),
    settings: settingsTextOf(options, more),
    payload: (typeof payload === "string" ? Buffer.from(payload) : asBuffer(payload)).toString("latin1"),
  };
  if (key !== undefined || more !== undefined)
    Object.assign(job, { key: key === undefined ? "" : checkedKey("key", key) });
  mustFit(contentBytes(job));
  return job;
}
