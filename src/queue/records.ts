/** The records of which messages and files consist. Times are on the queue's clock. See `docs/protocol/queues.md`. */
import type { MessageHeaders } from "../api/messages/message-note.js";
import type { Backoff } from "../api/options/retry-backoff.js";
import type { PeerId } from "../core/model/identity.js";

/** Identifies a job: the name of its producer, and a number from 1. */
export interface JobKey {
  readonly producer: string;
  readonly seq: number;
}

/** The part of a job that never changes. A producer sends its delay as `dueAt`. */
export interface JobRecord extends JobKey {
  readonly type: "job";
  readonly addedAt: number;
  readonly dueAt: number;
  readonly priority: number;
  /** Empty if it has none. */
  readonly dedupeKey: string;
  /** {@link JobSettings} as JSON, or empty. */
  readonly settings: string;
  /** One character per byte. A typed array would take about 250 bytes more. */
  readonly payload: string;
}

/** The options of `add` that matter only once a job runs. */
export interface JobSettings {
  readonly attempts?: number | undefined;
  readonly maxCrashes?: number | undefined;
  readonly backoff?: Backoff | undefined;
  readonly timeoutMs?: number | undefined;
  readonly headers?: MessageHeaders | undefined;
}

/** With {@link defaultBackoff}, the 19 pauses add up to more than ten minutes, whatever the jitter. */
export const defaultAttempts = 20;
/** The attempts are meant to outlast an outage. A job that kills its process must not do so that often. */
export const defaultMaxCrashes = 5;
/** For jobs whose settings have none. */
export const defaultBackoff: Backoff = { initialMs: 1_000, maxMs: 60_000 };
/** The longest delay: a hundred years, which keeps all times exact integers. */
export const durationMaxMs = 3_155_760_000_000;

/** The index of a phase is its code. */
export const phases = ["waiting", "running", "failed"] as const;

/**
 * The error that marks a failed job as doubtful. Release 0.5 writes the same string, and knows no further phase, so it
 * must never change.
 */
export const doubtfulError = "restored from an outdated replica, and may already have run: retry or remove it";

/** Whether this is the state of a doubtful job. */
export function isDoubtful(state: StateRecord | undefined): boolean {
  return state?.phase === "failed" && state.detail === doubtfulError;
}

/** The part of a job that changes. The highest version wins. */
export interface StateRecord extends JobKey {
  readonly type: "state";
  readonly version: number;
  readonly phase: (typeof phases)[number];
  /** Attempts that have started, and those of them whose worker crashed. */
  readonly attempts: number;
  readonly crashes: number;
  /** When it is due, or when it failed. */
  readonly at: number;
  /** The name of its worker, or its last error. */
  readonly detail: string;
}

/** The jobs from `seq` to `last` were completed or removed, no later than `at`. */
export interface DoneRecord extends JobKey {
  readonly type: "done";
  readonly last: number;
  readonly at: number;
}

/** The index of an outcome is its code. `fatal`: no attempt may follow. `returned`: it does not count. */
export const outcomes = ["running", "completed", "error", "fatal", "returned"] as const;

/** What a worker says about the attempt that began with this version of a job's state. */
export interface ResultRecord extends JobKey {
  readonly type: "result";
  readonly version: number;
  readonly attempts: number;
  readonly outcome: (typeof outcomes)[number];
  readonly error: string;
}

/** The highest version wins, and a pause wins a tie. */
export interface PauseRecord {
  readonly type: "pause";
  readonly version: number;
  readonly isPaused: boolean;
}

/** Any record. */
export type QueueRecord =
  | JobRecord
  | StateRecord
  | DoneRecord
  | PauseRecord
  | ResultRecord
  /** Drops the completion records of a producer. */
  | { readonly type: "forget"; readonly producer: string }
  /** Completion records up to this time may have been dropped. */
  | { readonly type: "horizon"; readonly at: number }
  /** How far the queue's clock is ahead of the machine's. Only in files. */
  | { readonly type: "clock"; readonly skewMs: number }
  /** The replica has become a standby. */
  | { readonly type: "clear" }
  /** `key`: a replica has or wants the job. `cancel`: its handler should stop. */
  | (JobKey & { readonly type: "key" | "cancel" })
  /** The worker may forget this result. */
  | (JobKey & { readonly type: "settled"; readonly version: number });

/** Upper bound for the encoded numbers of a record and the name of its producer. */
export const recordOverheadBytes = 128;

/** The bytes of a record that come from the application. */
export function contentBytes(record: QueueRecord): number {
  if (record.type === "job") return record.payload.length + utf8Bytes(record.settings) + utf8Bytes(record.dedupeKey);
  if (record.type === "state") return utf8Bytes(record.detail);
  return record.type === "result" ? utf8Bytes(record.error) : 0;
}

/** Upper bound for the encoded size. */
export function recordBytes(record: QueueRecord): number {
  return recordOverheadBytes + contentBytes(record);
}

function utf8Bytes(text: string): number {
  return text === "" ? 0 : Buffer.byteLength(text);
}

/** The result of the attempt that began with this state. */
export function resultOf(
  { producer, seq, version, attempts }: StateRecord,
  outcome: ResultRecord["outcome"],
  error = "",
): ResultRecord {
  return { type: "result", producer, seq, version, attempts, outcome, error };
}

/** Parses a job's settings. */
export function settingsOf({ settings }: JobRecord): JobSettings {
  return settings === "" ? {} : JSON.parse(settings);
}

/** The process of a producer or member, whose name begins with the id and epoch of its peer. */
export function processOf(name: string): { id: PeerId; epoch: number } {
  const [id, epoch] = name.split("-") as [PeerId, string];
  return { id, epoch: Number.parseInt(epoch, 36) };
}

/** The id that applications see. */
export function idOf({ producer, seq }: JobKey): string {
  return `${producer}.${seq}`;
}

/** The reverse of {@link idOf}. Any other string gives a key that no job has. */
export function keyOf(id: string): JobKey {
  const [, producer = "", seq = "0"] = /^([\w-]{1,64})\.([1-9]\d{0,14})$/.exec(id) ?? [];
  return { producer, seq: Number(seq) };
}
