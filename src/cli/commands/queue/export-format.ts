/**
 * The lines of an export: a header, one line for each job, and a trailer with their number. This is a stored format,
 * described in `docs/cli/queue.md`. Every later release must read `test/cli/queue-export-1.jsonl`.
 */
import { isUtf8 } from "node:buffer";
import type { WholeJob } from "../../../queue/backup/whole-job.js";
import { jobOf, optionsOf } from "../../../queue/options.js";
import { doubtfulError, idOf, isDoubtful, keyOf, settingsOf } from "../../../queue/records.js";
import type { AddOptions } from "../../../queue/types.js";

const format = "hearsay-queue";
/** A new field needs a new version, because a reader must not drop what it does not know. */
const version = 1;

const states = ["waiting", "running", "failed", "doubtful"] as const;
const jobFields: ReadonlySet<string> = new Set(
  "id state addedAt dueAt failedAt priority attempts crashes error dedupeKey options text base64".split(" "),
);
/** The options of `add` that are no setting of a job, or have their own field. */
const otherOptions: ReadonlySet<string> = new Set([
  "delayMs",
  "priority",
  "dedupeKey",
  "key",
  "replace",
  "waitMs",
  "signal",
]);
/** The year 2286. It is beyond the longest delay, and rejects times in microseconds. */
const timeMax = 9_999_999_999_999;
const countMax = 2 ** 31;
/** A message has this much space for an error beside the largest job. */
const errorMaxBytes = 4_096;

/** The first line. */
export interface Header {
  readonly queue: string;
  /** Milliseconds since 1970. */
  readonly exportedAt: number;
  readonly isPaused: boolean;
}

/** A parsed line. */
export type Fields = Readonly<Record<string, unknown>>;

/** The first line of an export. */
export function headerLine(header: Header): string {
  return lineOf({ format, version, ...header });
}

/** The last line. Without it, an export is incomplete. */
export function trailerLine(jobs: number): string {
  return lineOf({ end: true, jobs });
}

/** The line of one job. */
export function jobLine({ record, state }: WholeJob): string {
  const phase = state?.phase ?? "waiting";
  const payload = Buffer.from(record.payload, "latin1");
  // In `text`, U+FFFD is the sign of a file that was saved in a wrong encoding.
  const isText = isUtf8(payload) && !payload.includes("\ufffd");
  return lineOf({
    id: idOf(record),
    state: isDoubtful(state) ? "doubtful" : phase,
    addedAt: record.addedAt,
    [phase === "failed" ? "failedAt" : "dueAt"]: state?.at ?? record.dueAt,
    priority: record.priority,
    attempts: state?.attempts ?? 0,
    crashes: state?.crashes ?? 0,
    error: phase === "running" || isDoubtful(state) || !state?.detail ? undefined : state.detail,
    dedupeKey: record.dedupeKey || undefined,
    options: record.settings === "" ? undefined : settingsOf(record),
    ...(isText ? { text: payload.toString() } : { base64: payload.toString("base64") }),
  });
}

/** Pure ASCII survives any shell or editor that changes the encoding, and cannot control a terminal. */
function lineOf(fields: object): string {
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `${JSON.stringify(fields).replace(/[\x7f-\uffff]/g, escaped)}\n`;
}

/** Like the functions below, it throws an error that says what is wrong, and quotes no payload. */
export function fieldsOf(line: string): Fields {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    throw new Error("it is not valid JSON. The file may be cut off, or not have one object on each line");
  }
  if (!isObject(value)) throw new Error("it is not a JSON object");
  return value;
}

/** Reads the first line. */
export function headerOf(fields: Fields): Header {
  if (fields.format !== format) throw new Error("it is not the header that hearsay queue export writes first");
  if (integerOf(fields, "version", countMax) !== version)
    throw new Error(
      `the export has version ${fields.version}, and this release reads only ${version}: upgrade Hearsay`,
    );
  const exportedAt = integerOf(fields, "exportedAt", timeMax);
  return { queue: stringOf(fields, "queue"), exportedAt, isPaused: fields.isPaused === true };
}

/** The number of jobs, if this is the last line. */
export function trailerOf(fields: Fields): number | undefined {
  return fields.end === true ? integerOf(fields, "jobs", Number.MAX_SAFE_INTEGER) : undefined;
}

/** Reads a job. @param maxBytes - the limit for its size */
export function wholeJobOf(fields: Fields, maxBytes: number): WholeJob {
  if ("format" in fields) throw new Error("another export begins here. Import each one by itself");
  const unknown = Object.keys(fields).find((name) => !jobFields.has(name));
  if (unknown !== undefined) throw new Error(`a job has no field ${JSON.stringify(unknown.slice(0, 40))}`);
  const key = keyOf(stringOf(fields, "id"));
  if (key.seq === 0) throw new Error("id must be the ID of a job");
  const state = states.find((one) => one === fields.state);
  if (state === undefined) throw new Error(`state must be one of ${states.join(", ")}`);
  const phase = state === "doubtful" ? "failed" : state;
  const at = integerOf(fields, phase === "failed" ? "failedAt" : "dueAt", timeMax);
  const addedAt = Math.min(at, integerOf(fields, "addedAt", timeMax));
  const attempts = integerOf(fields, "attempts", countMax);
  const crashes = integerOf(fields, "crashes", countMax);
  const error = fields.error === undefined ? "" : stringOf(fields, "error");
  const detail = state === "doubtful" ? doubtfulError : error;
  if (Buffer.byteLength(detail) > errorMaxBytes) throw new Error(`error must have at most ${errorMaxBytes} bytes`);
  const options = { ...settingsIn(fields), priority: fields.priority, dedupeKey: fields.dedupeKey } as AddOptions;
  const record = { ...jobOf(key.producer, payloadOf(fields), options, maxBytes), ...key, addedAt, dueAt: at };
  const isUntouched = phase === "waiting" && attempts === 0 && crashes === 0 && detail === "";
  return {
    record,
    state: isUntouched ? undefined : { type: "state", ...key, version: 1, phase, attempts, crashes, at, detail },
  };
}

function settingsIn({ options = {} }: Fields): Fields {
  if (!isObject(options)) throw new Error("options must be an object");
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(optionsOf.add, name) || otherOptions.has(name));
  if (unknown !== undefined) throw new Error(`options has no field ${JSON.stringify(unknown.slice(0, 40))}`);
  return options;
}

function payloadOf(fields: Fields): Buffer {
  if ("text" in fields === "base64" in fields) throw new Error("a job must have either text or base64");
  if ("text" in fields) {
    const text = stringOf(fields, "text");
    if (/[\ufffd\p{Surrogate}]/u.test(text)) throw new Error("text has damaged characters. Save the file as UTF-8");
    return Buffer.from(text);
  }
  const base64 = stringOf(fields, "base64");
  const bytes = Buffer.from(base64, "base64");
  // The decoder skips what it does not understand.
  if (bytes.toString("base64") !== base64) throw new Error("base64 is not valid Base64");
  return bytes;
}

function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function stringOf(fields: Fields, name: string): string {
  const value = fields[name];
  if (typeof value === "string") return value;
  throw new Error(`${name} must be a string`);
}

function integerOf(fields: Fields, name: string, most: number): number {
  const value = fields[name];
  if (typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= most) return value;
  throw new Error(`${name} must be an integer from 0 to ${most}`);
}
