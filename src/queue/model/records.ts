/** The records of which messages and files consist. Times are on the queue's clock. See `docs/internals/protocol/queues.md`. */
import type { MessageHeaders } from "../../api/messages/message-note.js";
import type { Backoff } from "../../api/options/retry-backoff.js";
import type { PeerId } from "../../core/model/identity.js";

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
  /** The application's key. Only a job that needs format 2 has this field, which may be empty. */
  readonly key?: string;
}

/** What happens to a job whose `dedupeKey` is taken, and how long it holds that key itself. */
export interface DedupeMode {
  /** The key is held for this long, instead of until the job has finished. */
  readonly windowMs?: number | undefined;
  /** A duplicate restarts that window. */
  readonly extends?: boolean | undefined;
  /** A duplicate takes the place of a delayed holder. */
  readonly replaces?: boolean | undefined;
  /** A duplicate gives its delay to a delayed holder. */
  readonly reschedules?: boolean | undefined;
  /** The last duplicate of a running holder is parked, and runs after it. */
  readonly follows?: boolean | undefined;
}

/** The options of a job that no index needs. Those after `headers` occur only in format 2. */
export interface JobSettings {
  readonly attempts?: number | undefined;
  readonly maxCrashes?: number | undefined;
  readonly backoff?: Backoff | undefined;
  readonly timeoutMs?: number | undefined;
  readonly headers?: MessageHeaders | undefined;
  /** It takes the place of a job with the same key. */
  readonly replace?: boolean | undefined;
  readonly dedupe?: DedupeMode | undefined;
  /** It starts before the waiting jobs of its priority. */
  readonly isFirst?: boolean | undefined;
  /** The name of the schedule whose run it is. */
  readonly schedule?: string | undefined;
  /** The kind of job, which its `added` event repeats. */
  readonly label?: string | undefined;
  /** By its producer's clock. */
  readonly createdAt?: number | undefined;
  /** In milliseconds since 1970. It replaces the delay. */
  readonly dueAt?: number | undefined;
  /** Whatever else an adapter must remember. */
  readonly adapter?: unknown;
}

/** With {@link defaultBackoff}, the 19 pauses add up to more than ten minutes, whatever the jitter. */
export const defaultAttempts = 20;
/** The attempts are meant to outlast an outage. A job that kills its process must not do so that often. */
export const defaultMaxCrashes = 5;
/** For jobs whose settings have none. */
export const defaultBackoff: Backoff = { initialMs: 1_000, maxMs: 60_000 };
/** The longest delay: a hundred years, which keeps all times exact integers. */
export const durationMaxMs = 3_155_760_000_000;

/** Limit for the error in a state. */
export const errorCharactersMax = 1_000;

/** The index of a phase is its code. */
export const phases = ["waiting", "running", "failed", "completed"] as const;

/**
 * The error that marks a failed job as doubtful. Release 0.5 writes the same string, and knows no further phase, so it
 * must never change.
 */
export const doubtfulError = "restored from an outdated replica, and may already have run: retry or remove it";

/** Whether this is the state of a doubtful job. */
export function isDoubtful(state: StateRecord | undefined): boolean {
  return state?.phase === "failed" && state.detail === doubtfulError;
}

/** Where a state puts its job among those of the same priority. The index of a placement is its code. */
export const placements = ["kept", "last", "first"] as const;

/** How a job relates to its `dedupeKey`. A `parked` job waits for the holder. The index of a role is its code. */
export const dedupeRoles = ["holder", "none", "parked"] as const;

/** What format 2 adds to a state. Jobs that use none of it stay readable for release 0.5. */
export interface StateExtension {
  readonly priority: number;
  readonly placement: (typeof placements)[number];
  readonly dedupeRole: (typeof dedupeRoles)[number];
  /** The last delay that it was given. */
  readonly delayMs: number;
  /** How often it was claimed, including the claims that used no attempt. */
  readonly claims: number;
  /** By the worker's clock, or -1. */
  readonly claimedAt: number;
  readonly finishedAt: number;
  /** Of the last claim. The token is empty if there is no open claim, or if the leader has not seen it. */
  readonly token: string;
  readonly claimer: string;
  /** 0 unless its last attempt was claimed. */
  readonly leaseMs: number;
  /** Claims that began up to this version are over, whatever a worker still reports. */
  readonly endedVersion: number;
  /** Whether its last claim was lost, by a crash or an expired lease. */
  readonly isStalled: boolean;
}

/** The part of a job that changes. The highest version wins. */
export interface StateRecord extends JobKey {
  readonly type: "state";
  readonly version: number;
  readonly phase: (typeof phases)[number];
  /** Attempts that have started, and those of them whose worker crashed. */
  readonly attempts: number;
  readonly crashes: number;
  /** When it is due, or when it finished. */
  readonly at: number;
  /** The name of its worker, or its last error. */
  readonly detail: string;
  readonly extension?: StateExtension;
}

/** A named value of a job, such as its progress or a line of its log. The highest version wins, and then the value. */
export interface AttributeRecord extends JobKey {
  readonly type: "attribute";
  readonly name: string;
  readonly version: number;
  /** Empty if it was deleted. */
  readonly value: string;
}

/** A named value of the queue, such as a limit or a schedule. The highest `at` wins, then `step`, then the value. */
export interface EntryRecord {
  readonly type: "entry";
  readonly name: string;
  readonly at: number;
  readonly step: number;
  /** 0 if it never expires. */
  readonly expiresAt: number;
  /** JSON, or empty if it was deleted. */
  readonly value: string;
}

/** An event for listeners. Replicas keep the latest ones in memory, so that a new leader can still deliver them. */
export interface EventRecord {
  readonly type: "event";
  readonly id: number;
  /** The ID of the event before it, by which a listener notices a gap. 0 if there is none. */
  readonly previousId: number;
  /** JSON. */
  readonly head: string;
  /** A result, error or progress. It can be as large as a job, so it is not escaped as part of the head. */
  readonly data: string;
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
  /** For `completed`, the result as JSON. For `returned`, the milliseconds by which the job is postponed. */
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
  | AttributeRecord
  | EntryRecord
  | EventRecord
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
  /** The worker may forget this result or claim. */
  | (JobKey & { readonly type: "settled"; readonly version: number });

/** Upper bound for the encoded numbers of a record and the name of its producer. */
export const recordOverheadBytes = 128;

/** Upper bound for the encoded numbers of a {@link StateExtension}. */
const extensionBytes = 64;

/** The newest format of records and files. Release 0.5 knows only format 1. */
export const latestFormat = 2;

/** The encoding of an attribute's value. A payload has one character per byte, as in its job. */
export function encodingOf(attribute: string): "latin1" | "utf8" {
  return attribute === "payload" ? "latin1" : "utf8";
}

/** Whether a record needs format 2. */
export function isExtended(record: QueueRecord): boolean {
  if (record.type === "job") return record.key !== undefined;
  if (record.type === "state") return record.extension !== undefined || record.phase === "completed";
  return record.type === "attribute" || record.type === "entry" || record.type === "event";
}

/** The bytes of a record that {@link recordOverheadBytes} does not cover. */
export function contentBytes(record: QueueRecord): number {
  switch (record.type) {
    case "job":
      return (
        record.payload.length + utf8Bytes(record.settings) + utf8Bytes(record.dedupeKey) + utf8Bytes(record.key ?? "")
      );
    case "state": {
      const { detail, extension } = record;
      if (extension === undefined) return utf8Bytes(detail);
      return utf8Bytes(detail) + extensionBytes + utf8Bytes(extension.token) + utf8Bytes(extension.claimer);
    }
    case "result":
      return utf8Bytes(record.error);
    case "attribute":
      return utf8Bytes(record.name) + Buffer.byteLength(record.value, encodingOf(record.name));
    case "entry":
      return utf8Bytes(record.name) + utf8Bytes(record.value);
    case "event":
      return utf8Bytes(record.head) + utf8Bytes(record.data);
    default:
      return 0;
  }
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

/** What the application calls a job: its key, or else its ID. */
export function nameOf(job: JobRecord): string {
  return job.key || idOf(job);
}

/** Begins the key of each run of a schedule. BullMQ's IDs have the same form. */
export const runKeyPrefix = "repeat:";

/** The key of a schedule's run. */
export function runKeyOf(schedule: string, dueAt: number): string {
  return `${runKeyPrefix}${schedule}:${dueAt}`;
}

/** The name of the schedule whose run a job is, if any. */
export function scheduleOf(job: JobRecord): string | undefined {
  return job.key?.startsWith(runKeyPrefix) ? settingsOf(job).schedule : undefined;
}

/** The reverse of {@link idOf}. Any other string gives a key that no job has. */
export function keyOf(id: string): JobKey {
  const [, producer = "", seq = "0"] = /^([\w-]{1,64})\.([1-9]\d{0,14})$/.exec(id) ?? [];
  return { producer, seq: Number(seq) };
}
