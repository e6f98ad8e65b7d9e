/**
 * The records of which messages and commands consist. Times are on the queue's clock.
 *
 * Specification: docs/internals/protocol/formats.md, "Records".
 */
import type { MessageHeaders } from "../../../peer/api/messages/message-note.ts";
import type { Backoff } from "../../../peer/api/options/retry-backoff.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { childrenDetail, type FlowPlace } from "./flows.ts";
import type { RawValueRecord, ValueRecord } from "./key-records.ts";

/** Identifies a job: the name of its producer, and a number from 1. */
export interface JobKey {
  readonly producer: string;
  readonly seq: number;
}

/** The part of a job that never changes. Until the leader has admitted the job, `dueAt` holds its delay. */
export interface JobRecord extends JobKey {
  readonly type: "job";
  readonly addedAt: number;
  readonly dueAt: number;
  readonly priority: number;
  /** Empty if the job has none. */
  readonly dedupeKey: string;
  /** {@link JobSettings} as JSON, or empty. */
  readonly settings: string;
  /** One character per byte. A typed array would take about 250 bytes more. */
  readonly payload: string;
  /**
   * The application's key for the job. A job without a key has an empty string here if it uses settings that format 1
   * lacks (those after `group` in {@link JobSettings}), and otherwise undefined.
   */
  readonly key?: string;
}

/**
 * BullMQ's modes of deduplication. They say what happens to a new job whose `dedupeKey` is taken (a *duplicate*), and
 * to the job that has the key (the *holder*).
 */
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

/** The options of a job that are stored as JSON, because no index needs them. */
export interface JobSettings {
  readonly attempts?: number | undefined;
  readonly maxCrashes?: number | undefined;
  readonly backoff?: Backoff | undefined;
  readonly timeoutMs?: number | undefined;
  readonly headers?: MessageHeaders | undefined;
  /** How long the job is kept once it is completed. */
  readonly keepResultMs?: number | undefined;
  /** The jobs with the same group run one at a time. */
  readonly group?: string | undefined;
  /** The job takes the place of one with the same key. */
  readonly replace?: boolean | undefined;
  readonly dedupe?: DedupeMode | undefined;
  /** The job starts before the waiting jobs of its priority. */
  readonly isFirst?: boolean | undefined;
  /** The name of the schedule whose run the job is. */
  readonly schedule?: string | undefined;
  /** The kind of job, which is BullMQ's job name. The `added` event includes it. */
  readonly label?: string | undefined;
  /** When the job was created, by its producer's clock. */
  readonly createdAt?: number | undefined;
  /** When the job is due, in milliseconds since 1970. It replaces the delay. */
  readonly dueAt?: number | undefined;
  /** Only in a bulk, and until the job is stored. */
  readonly flow?: FlowPlace | undefined;
  /** Whatever else an adapter must remember. */
  readonly adapter?: unknown;
}

/** With {@link defaultBackoff}, the 19 pauses add up to more than ten minutes, whatever the jitter. */
export const defaultAttempts = 20;
/**
 * The limit for attempts is high so that retries outlast an outage. A job that kills its process must be given up much
 * sooner, so crashes have their own limit.
 */
export const defaultMaxCrashes = 5;
/** The backoff of jobs whose settings have none. */
export const defaultBackoff: Backoff = { initialMs: 1_000, maxMs: 60_000 };
/** The longest delay: a hundred years, which keeps all times exact integers. */
export const durationMaxMs = 3_155_760_000_000;

/** Limit for the error in a state. */
export const errorCharactersMax = 1_000;

/** The values of {@link StateRecord.phase}. The index of a phase is its code. */
export const phases = ["waiting", "running", "failed", "completed", "doubtful", "detached"] as const;

/** The error that applications see in a doubtful job. Formats 1 and 2 mark such a job by it, so it must never change. */
export const doubtfulError = "restored from an outdated replica, and may already have run: retry or remove it";

/**
 * Marks a job of BullMQ that was delayed by no time at all, and so is overdue from the start.
 */
export const overdueDetail = "overdue";

/** Whether this state has the {@link overdueDetail}. */
export function isMarkedOverdue(state: StateRecord | undefined): boolean {
  return state?.phase === "waiting" && state.detail === overdueDetail;
}

/** Whether this is the state of a job that waits for its children. */
export function awaitsChildren(state: StateRecord | undefined): boolean {
  return state?.phase === "waiting" && state.detail === childrenDetail;
}

/** Whether this is the state of a doubtful job. */
function isDoubtful(state: StateRecord | undefined): boolean {
  return state?.phase === "doubtful";
}

/** Whether this is the state of a job that stays as it is until it is retried or removed. */
export function isFinished(state: StateRecord | undefined): boolean {
  return state?.phase === "completed" || state?.phase === "failed" || state?.phase === "doubtful";
}

/** Why a failed or doubtful job does not run. Undefined for any other job. */
export function failureOf(state: StateRecord | undefined): string | undefined {
  return state?.phase === "failed" ? state.detail : isDoubtful(state) ? doubtfulError : undefined;
}

/** Where a state puts its job among those of the same priority. The index of a placement is its code. */
export const placements = ["kept", "last", "first"] as const;

/** How a job relates to its `dedupeKey`. A `parked` job waits for the holder. The index of a role is its code. */
export const dedupeRoles = ["holder", "none", "parked"] as const;

/** The optional fields of a state, which ordinary jobs don't need. */
export interface StateExtension {
  readonly priority: number;
  readonly placement: (typeof placements)[number];
  readonly dedupeRole: (typeof dedupeRoles)[number];
  /** The last delay that the job was given. */
  readonly delayMs: number;
  /** How often the job was claimed, including the claims that used no attempt. */
  readonly claims: number;
  /**
   * When the job was last claimed, by the worker's clock, or -1. `finishedAt` is the same for its end. If a finished
   * job was assigned instead of claimed, the two may hold the start and end of that attempt, by the clock of the
   * leader's machine.
   */
  readonly claimedAt: number;
  readonly finishedAt: number;
  /**
   * The token and the claimer of the last claim. The token is empty if there is no open claim, or if the leader has not
   * seen it.
   */
  readonly token: string;
  readonly claimer: string;
  /** The lease of the last attempt. 0 unless that attempt was claimed. */
  readonly leaseMs: number;
  /**
   * Attempts that began at this version or earlier have ended. The leader ignores a worker that still reports one as
   * running.
   */
  readonly endedVersion: number;
  /** Whether its last claim was lost, by a crash or an expired lease. */
  readonly isStalled: boolean;
}

/** The part of a job that changes. Each change raises its version. */
export interface StateRecord extends JobKey {
  readonly type: "state";
  readonly version: number;
  readonly phase: (typeof phases)[number];
  /** Attempts that have started, and those of them whose worker crashed. */
  readonly attempts: number;
  readonly crashes: number;
  /** When the job is due, or when it finished. */
  readonly at: number;
  /**
   * The worker's name while the job runs, and its last error once it has failed. For a doubtful job, its due time if
   * that has changed since it was added. For a waiting job, {@link overdueDetail}, {@link childrenDetail}
   * or nothing.
   */
  readonly detail: string;
  readonly extension?: StateExtension;
}

/** A named value of a job, such as its progress or a line of its log. */
export interface AttributeRecord extends JobKey {
  readonly type: "attribute";
  readonly name: string;
  readonly version: number;
  /** Empty if it was deleted. */
  readonly value: string;
}

/** A named value of the queue, such as a limit or a schedule. */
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

/** An event for listeners. */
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

/**
 * How an attempt can end. The index of an outcome is its code.
 *
 * - `fatal`: no further attempt may follow.
 * - `returned`: the job is handed back, and the attempt does not count.
 * - `postponed`: like `returned`, and the job is delayed.
 * - `crashed`: the worker's peer has been closed without a drain.
 */
export const outcomes = ["running", "completed", "error", "fatal", "returned", "postponed", "crashed"] as const;

/** How an attempt has ended, or that it goes on. */
export type Outcome =
  | { readonly outcome: "returned" | "crashed" }
  /** The start time of a running attempt is not stored, so its worker reports it to each new leader. */
  | { readonly outcome: "running"; readonly startedAt?: number }
  /**
   * `value`: what the handler has returned, as JSON. Empty if the queue does not keep it. `detail`: why the value could
   * not be stored.
   */
  | { readonly outcome: "completed"; readonly value: string; readonly detail?: string | undefined }
  /** `detail`: the code and data of an `AnswerError`, as JSON. */
  | {
      readonly outcome: "error" | "fatal";
      readonly error: string;
      readonly stack?: string | undefined;
      readonly detail?: string | undefined;
    }
  | { readonly outcome: "postponed"; readonly delayMs: number };

/** What a worker says about the attempt that began with this version of a job's state. */
export type ResultRecord = JobKey &
  Outcome & { readonly type: "result"; readonly version: number; readonly attempts: number };

/** The error of a job whose last attempt has the outcome `crashed`. Formats 1 and 2 mark that outcome by it. */
export const closedWorkerError = "its worker crashed or was closed without a drain";

/** Whether the queue is paused. */
export interface PauseRecord {
  readonly type: "pause";
  readonly version: number;
  readonly isPaused: boolean;
}

/** Any record that a message or a command can contain. */
export type QueueRecord =
  | JobRecord
  | StateRecord
  | PauseRecord
  | ResultRecord
  | AttributeRecord
  | EntryRecord
  | EventRecord
  | ValueRecord
  | RawValueRecord
  /** The handler of this job should stop. */
  | (JobKey & { readonly type: "cancel" })
  /** The worker may forget this result or claim. */
  | (JobKey & { readonly type: "settled"; readonly version: number });

/** Upper bound for the encoded numbers of a record and the name of its producer. */
export const recordOverheadBytes = 128;

/** Upper bound for the encoded numbers of a {@link StateExtension}. */
const extensionBytes = 64;

/** The encoding of an attribute's value. A payload has one character per byte, as in its job. */
export function encodingOf(attribute: string): "latin1" | "utf8" {
  return attribute === "payload" ? "latin1" : "utf8";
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
      return (
        utf8Bytes(textOf(record)) +
        ("stack" in record ? utf8Bytes(record.stack ?? "") : 0) +
        ("detail" in record ? utf8Bytes(record.detail ?? "") : 0)
      );
    case "value":
      return utf8Bytes(record.key) + utf8Bytes(record.value);
    case "rawValue":
      return utf8Bytes(record.key) + record.value.length;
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

/** The value, the error or the start time of a result. Empty if it has none of them. */
export function textOf(result: Outcome): string {
  if ("value" in result) return result.value;
  return "error" in result ? result.error : "startedAt" in result ? String(result.startedAt) : "";
}

/** The result of the attempt that began with this state. */
export function resultOf(
  { producer, seq, version, attempts }: JobKey & Pick<StateRecord, "version" | "attempts">,
  outcome: Outcome,
): ResultRecord {
  // Nearly every attempt ends as completed, and a spread would take several times as long as this literal.
  if (outcome.outcome === "completed" && outcome.detail === undefined)
    return { type: "result", producer, seq, version, attempts, outcome: "completed", value: outcome.value };
  return { type: "result", producer, seq, version, attempts, ...outcome };
}

/** Parses a job's settings. Each call parses them again. */
export function settingsOf({ settings }: JobRecord): JobSettings {
  return settings === "" ? {} : JSON.parse(settings);
}

/** A job's option `keepResultMs`. Most jobs lack it, and need no parsing. */
export function keepResultMsOf(job: JobRecord): number | undefined {
  return job.settings.includes('"keepResultMs":') ? settingsOf(job).keepResultMs : undefined;
}

/**
 * Whether a job was added through BullMQ. A substring test is enough: header values are strings, so a header named
 * `adapter` can't match.
 */
export function isOfBullmq({ settings }: JobRecord): boolean {
  return settings.includes('"adapter":{');
}

/** Parses the peer ID and the epoch from the beginning of a producer's or member's name. */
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

/** The key prefix of the runs of schedules. BullMQ's IDs have the same form. */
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

/** A job's state extension. If it has none, the default values are derived from its job record. */
export function extensionOf({ record, state }: { record: JobRecord; state: StateRecord | undefined }): StateExtension {
  return (
    state?.extension ?? {
      priority: record.priority,
      placement: "kept",
      dedupeRole: "holder",
      delayMs: record.dueAt - record.addedAt,
      claims: 0,
      claimedAt: -1,
      finishedAt: -1,
      token: "",
      claimer: "",
      leaseMs: 0,
      endedVersion: 0,
      isStalled: false,
    }
  );
}

/** The name of the worker that runs a job, if it runs. */
export function workerOf({ state }: { state: StateRecord | undefined }): string | undefined {
  return state?.phase === "running" || state?.phase === "detached" ? state.detail : undefined;
}

/** Whether a job is given up if its running attempt ends in this way. */
export function isLastAttempt(
  record: JobRecord,
  { attempts: made, crashes }: StateRecord,
  kind: "error" | "fatal" | "crash",
): boolean {
  const { attempts = defaultAttempts, maxCrashes = defaultMaxCrashes } = settingsOf(record);
  return kind === "fatal" || made >= attempts || (kind === "crash" && crashes + 1 >= maxCrashes);
}
