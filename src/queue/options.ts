/** Checks the arguments of a queue's calls, and fills in their defaults. All functions throw `HearsayError`. */

import { HearsayError } from "../api/errors.js";
import { noteOf } from "../api/messages/message-note.js";
import { checkPayload } from "../api/messages/payload.js";
import { checkedCount } from "../api/options/call-options.js";
import { checkNames, choice } from "../api/options/option-names.js";
import { checkedBackoff } from "../api/options/retry-backoff.js";
import type { OptionNames } from "../api/options/unknown-options.js";
import { checkTopic, isBroad } from "../api/topics/topic.js";
import { asBuffer } from "./codec.js";
import { contentBytes, defaultBackoff, durationMaxMs, type JobRecord, type JobSettings } from "./records.js";
import type { AddOptions, QueueCallOptions, QueueOptions, QueueStorage } from "./types.js";

const nameMaxBytes = 200;
const dedupeKeyMaxBytes = 1_024;
const attemptsMax = 1_000_000;
/** With these, a file stays below the 4 GiB that a buffer of Node.js 20 holds. */
const jobsMax = 5_000_000;
const bytesMax = 1_073_741_824;

/** The options of a replica. */
export interface ReplicaSettings {
  readonly copies: number;
  readonly maxJobs: number;
  readonly maxBytes: number;
  readonly storage: QueueStorage | undefined;
  readonly adoptFrom: string | undefined;
}

/** The names of the options of each call. */
export const optionsOf = {
  open: {
    store: true,
    copies: true,
    file: true,
    adoptFrom: true,
    maxJobs: true,
    maxBytes: true,
  } satisfies OptionNames<QueueOptions>,
  call: { waitMs: true, signal: true } satisfies OptionNames<QueueCallOptions>,
  add: {
    delayMs: true,
    priority: true,
    dedupeKey: true,
    attempts: true,
    maxCrashes: true,
    backoff: true,
    timeoutMs: true,
    headers: true,
    waitMs: true,
    signal: true,
  } satisfies OptionNames<AddOptions>,
} as const;

function badOption(name: string, expected: string, value: unknown): HearsayError {
  const given = typeof value === "number" || value === null ? value : `this ${typeof value}`;
  return new HearsayError("bad-option", `${name} must be ${expected}, not ${given}`);
}

function integer(name: string, value: number | undefined, least: number, most: number): number | undefined {
  if (value === undefined || (Number.isInteger(value) && value >= least && value <= most)) return value;
  throw badOption(name, `an integer from ${least} to ${most}`, value);
}

/** A delay that is computed from a due date is negative once that date has passed, and the job is then due at once. */
function delayOf({ delayMs = 0 }: AddOptions): number {
  if (typeof delayMs === "number" && delayMs <= durationMaxMs) return Math.max(0, Math.ceil(delayMs));
  throw badOption("delayMs", "a number of milliseconds up to 100 years", delayMs);
}

function timeout(name: string, value: number): number {
  if (typeof value === "number" && value > 0) return value;
  throw badOption(name, "a number above 0", value);
}

/** Checks the name of a queue. */
export function checkName(name: string): void {
  checkTopic(name, "name");
  if (isBroad(name)) throw new HearsayError("bad-topic", "the name of a queue can't end with *");
  const bytes = Buffer.byteLength(name);
  if (bytes > nameMaxBytes)
    throw new HearsayError("bad-topic", `the name has ${bytes} bytes of UTF-8, and the limit is ${nameMaxBytes}`);
}

/** The timeout of a call. */
export function waitMsOf({ waitMs = 30_000, signal }: QueueCallOptions): number {
  if (signal !== undefined && typeof signal?.addEventListener !== "function")
    throw badOption("signal", "an AbortSignal", signal);
  return timeout("waitMs", waitMs);
}

/** @returns undefined if the process is no replica */
export function replicaSettingsOf(
  options: QueueOptions,
  fileAt: (path: string) => QueueStorage,
): ReplicaSettings | undefined {
  checkNames(options, optionsOf.open);
  const { file, adoptFrom, store = file !== undefined, copies = 2, maxJobs = 100_000, maxBytes = 67_108_864 } = options;
  checkedCount("copies", copies);
  integer("maxJobs", maxJobs, 1, jobsMax);
  integer("maxBytes", maxBytes, 1, bytesMax);
  if (file !== undefined && (typeof file === "string" ? file === "" : typeof file?.append !== "function"))
    throw badOption("file", "the path of a file", file);
  if (adoptFrom !== undefined && (typeof adoptFrom !== "string" || adoptFrom === ""))
    throw badOption("adoptFrom", "the name of a network", adoptFrom);
  if (choice("store", store, [true, false]))
    return { copies, maxJobs, maxBytes, adoptFrom, storage: typeof file === "string" ? fileAt(file) : file };
  if (file !== undefined) throw new HearsayError("bad-option", "only a replica has a file: pass store: true");
  return undefined;
}

function settingsTextOf(options: AddOptions): string {
  const { attempts, maxCrashes, backoff, timeoutMs = Number.POSITIVE_INFINITY, headers } = options;
  const settings: JobSettings = {
    attempts: integer("attempts", attempts, 1, attemptsMax),
    maxCrashes: integer("maxCrashes", maxCrashes, 1, attemptsMax),
    backoff: backoff === undefined ? undefined : checkedBackoff(backoff, defaultBackoff),
    timeoutMs: Number.isFinite(timeout("timeoutMs", timeoutMs)) ? timeoutMs : undefined,
    headers: noteOf({ headers }, () => 0)?.headers,
  };
  const text = JSON.stringify(settings);
  return text === "{}" ? "" : text;
}

function dedupeKeyOf({ dedupeKey: key }: AddOptions): string {
  if (key === undefined) return "";
  if (
    typeof key === "string" &&
    key !== "" &&
    Buffer.byteLength(key) <= dedupeKeyMaxBytes &&
    !/\p{Surrogate}/u.test(key)
  )
    return key;
  throw badOption("dedupeKey", `a string of 1 to ${dedupeKeyMaxBytes} bytes of UTF-8`, key);
}

/** A job without its number. The payload is copied. */
export function jobOf(producer: string, payload: unknown, options: AddOptions, maxBytes: number): JobRecord {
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
    priority: integer("priority", options.priority, -(2 ** 31), 2 ** 31 - 1) ?? 0,
    dedupeKey: dedupeKeyOf(options),
    settings: settingsTextOf(options),
    payload: (typeof payload === "string" ? Buffer.from(payload) : asBuffer(payload)).toString("latin1"),
  };
  mustFit(contentBytes(job));
  return job;
}
