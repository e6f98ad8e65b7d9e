/**
 * The changes of a queue that the log holds, and what applying one tells the server. A change is a length, a JSON head
 * with what only the leader knows, and the message of a client as it has arrived, if there is one.
 */
import type { Proposal } from "../../deployment/service.ts";
import type { JobKey, JobRecord, Outcome, QueueRecord } from "../model/records.ts";
import { asBuffer } from "../protocol/codec.ts";
import { type Command, type CommandResult, type ImportCounts, lanes } from "../protocol/commands.ts";
import { type Crash, decodeMessage, encodeMessage, type WithRecords } from "../protocol/messages.ts";
import type { Plan } from "../schedules/cron-plan.ts";
import type { Batch } from "./batches.ts";
import type { Job } from "./job.ts";
import type { Attempt, Worker } from "./queue-state.ts";

/** What any change may say. */
interface Facts {
  /** The largest payload that all processes of the queue accept. */
  readonly maxPayloadBytes: number;
  /** Replaces the workers that may be given jobs. */
  readonly workers?: readonly Worker[] | undefined;
  /** Whether events are logged from now on. */
  readonly isListened?: boolean | undefined;
}

/** What the leader has computed for a `setSchedule` with a cron expression. Runtimes may differ in their time zones. */
export interface CronStart {
  /** The first time from now, or why there is none. */
  readonly first: number | string;
  /** If the schedule has this timing already: the plan for a new run in place of the one with this ID. */
  readonly kept?: { readonly run: string; readonly plan: Plan } | undefined;
}

/** The next run of a cron schedule, whose present run must have this ID. Without a plan, it has no further time. */
export interface CronPlan {
  readonly name: string;
  readonly run: string;
  /** `advance` follows a run that was taken. The others correct a pending run for the machine's clock. */
  readonly action: "advance" | "replace" | "retime";
  readonly plan?: Plan | undefined;
}

/** A batch of commands, which is the message. Commands are named by their numbers. */
export interface CommandsHead {
  readonly op: "commands";
  /** The claims that don't belong to the worker's present session, and those that follow a refused `finish`. */
  readonly unattached?: readonly number[] | undefined;
  readonly skipped?: readonly number[] | undefined;
  /** The rows and versions of the claimed jobs whose leases have run out. */
  readonly expired?: readonly (readonly [id: number, version: number])[] | undefined;
  /** For `reclaim`: the jobs that have stalled since the last one. */
  readonly stalled?: readonly string[] | undefined;
  readonly crons?: Readonly<Record<number, CronStart>> | undefined;
}

/** An attempt that a worker says it runs. */
export interface HeldAttempt extends JobKey {
  readonly version: number;
  readonly attempts: number;
  readonly isClaim: boolean;
}

/** The results of a worker, which are the message's records. */
interface ResultsHead {
  readonly op: "results";
  readonly worker: string;
  /** Set when a session begins: all attempts that the worker runs. */
  readonly held?: readonly HeldAttempt[] | undefined;
}

/** What the leader proposes by itself. Like any change, it also does the work that has become due. */
export interface UpkeepHead {
  readonly op: "upkeep";
  /** The workers whose jobs are taken back, and whether each has crashed. */
  readonly gone?: readonly (readonly [worker: string, hasCrashed: boolean])[] | undefined;
  /** See `QueueState.detached`. */
  readonly detached?: readonly string[] | undefined;
  readonly plans?: readonly CronPlan[] | undefined;
  /** See `QueueState.cronSkewMs`. */
  readonly cronSkewMs?: number | undefined;
}

/** The head of a change, without its {@link Facts}. For the last two, see {@link restoreProposal} and {@link additionOf}. */
export type Head =
  | CommandsHead
  | ResultsHead
  | UpkeepHead
  | { readonly op: "restore"; readonly isWhole?: true | undefined }
  | { readonly op: "transaction" }
  /** Never in the log: the queue joins the change of another, whose flows reach into it. */
  | { readonly op: "flow" };

/** Any change of a queue. */
export interface JobChange {
  readonly head: Head & Facts;
  readonly message?: WithRecords | undefined;
}

/** A message, and its bytes. */
export interface Encoded<Message extends WithRecords = WithRecords> {
  readonly message: Message;
  readonly bytes: Uint8Array;
}

/** A job that has finished with an outcome, or has been deleted without one. */
export interface Ending {
  readonly job: JobKey;
  readonly outcome: Outcome | undefined;
}

/** What a worker must be told. `start` sends it a job, `cancel` fires a signal, and `revoke` ends a claim. */
export interface Order extends Attempt {
  readonly type: "start" | "cancel" | "revoke";
  /** The key of the job's row. */
  readonly id: number;
  /** Whether a drain has started the job ahead of its turn. */
  readonly hasOvertaken?: boolean;
}

/** What applying a change has given. */
export class JobOutcome {
  /** The results of the first commands of a batch. */
  results: readonly CommandResult[] = [];
  /** What a `restore` has done. */
  imported: ImportCounts | undefined = undefined;
  /** For a `transaction`: the ID of each job, or of its duplicate. */
  ids: readonly string[] | undefined = undefined;
  /** The names of the other queues that have taken part. */
  participants: readonly string[] | undefined = undefined;
  readonly orders: Order[] = [];
  /** The jobs that were claimed, and whether a drain has taken one of them ahead of its turn. */
  readonly claimed: Job[] = [];
  hasOvertaken = false;
  readonly endings: Ending[] = [];
  readonly crashes: Crash[] = [];
  /** The names of the claimed jobs that have lost their workers. */
  readonly stalled: string[] = [];
  added = 0;
  completed = 0;
  retried = 0;
  failed = 0;
  evictedCompleted = 0;
  evictedFailed = 0;
}

/** A change with its bytes. */
export function proposalOf(head: Head & Facts, encoded?: Encoded, isLazy = false): Proposal<JobChange> {
  const json = JSON.stringify(head);
  const end = 4 + Buffer.byteLength(json);
  const bytes = Buffer.allocUnsafe(end + (encoded?.bytes.length ?? 0));
  bytes.writeUInt32BE(end, 0);
  bytes.write(json, 4);
  if (encoded !== undefined) bytes.set(encoded.bytes, end);
  // The leader must apply exactly what the others decode, and JSON changes some values.
  return { bytes, change: { head: JSON.parse(json), message: encoded?.message }, isLazy };
}

/** The reverse of {@link proposalOf}. */
export function decodeChange(bytes: Uint8Array): JobChange {
  const buffer = asBuffer(bytes);
  const end = buffer.readUInt32BE(0);
  const head = JSON.parse(buffer.toString("utf8", 4, end));
  return { head, message: end === buffer.length ? undefined : decodeMessage(buffer.subarray(end)) };
}

/** Whether a command only looks at the queue. A running job may send one among its changes. */
export const isRead = ({ name }: Pick<Command, "name">): boolean => lanes[name] === "read" || lanes[name] === "status";

/** The commands of a batch up to the first change after a read, or the reverse. Its sender repeats the rest. */
export function firstRunOf(batch: Batch): Batch {
  const { commands } = batch;
  const end = commands.findIndex((command) => isRead(command) !== isRead(commands[0]!));
  return end < 0 ? batch : { ...batch, commands: commands.slice(0, end) };
}

/** A message of these records. */
export function encodedRecords(records: readonly QueueRecord[]): Encoded {
  const bytes = encodeMessage({ records });
  return { bytes, message: decodeMessage(asBuffer(bytes))! };
}

/**
 * The change that brings in a page of another copy of the queue, such as the files of an earlier release, or a history
 * that has lost. It is safe to repeat. Unlike with the command `import`, no limit applies, jobs keep the time at which
 * they were added, and a job whose key is taken becomes doubtful.
 *
 * @param records - as `importPages` orders them, or a page of `exportPage`. A `pause` record pauses the queue
 * @param isWhole - whether the copy is all that the queue has. A retry can have given two of its jobs one key, which both keep
 */
export function restoreProposal(
  records: readonly QueueRecord[],
  maxPayloadBytes: number,
  isWhole?: true,
): Proposal<JobChange> {
  return proposalOf({ op: "restore", maxPayloadBytes, isWhole }, encodedRecords(records));
}

/**
 * The part that a queue has in the transaction of a store. The log has only the store's change, from which each replica
 * derives this one. No reply is made of it, so it needs no limit.
 */
export function additionOf(records: readonly JobRecord[]): JobChange {
  return { head: { op: "transaction", maxPayloadBytes: Number.MAX_SAFE_INTEGER }, message: { records } };
}
