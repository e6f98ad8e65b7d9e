/** The requests between the processes of a queue, and their replies. Each is a JSON head and a page of records. */

import type { JobKey, QueueRecord } from "../model/records.js";
import type { QueueStatus } from "../types.js";
import type { Packed } from "./batch.js";
import { decodePage, encodePage } from "./codec.js";
import type { Command, CommandResult, LaneName } from "./commands.js";

const protocolVersion = 1;
/** The version, and the length of the JSON. */
const prefixBytes = 5;

/** Where the list of failed jobs continues. */
export interface FailedCursor extends JobKey {
  readonly at: number;
  /** The last failure when the listing began. Later ones are left out, so a loop that retries each job ends. */
  readonly until: number;
}

/** The last thing in a page of an export. */
export interface ExportCursor {
  /** Undefined once all entries are listed. Until then, `job` is the run of this schedule. */
  readonly entry?: string | undefined;
  readonly job?: JobKey;
  readonly attribute?: { readonly name: string; readonly version: number };
}

/** From any process to a leader of format 2. */
export interface CommandsRequest {
  readonly op: "commands";
  readonly lane: LaneName;
  readonly member: string;
  readonly commands: readonly Packed<Command>[];
}

/** From any process to the leader. */
export type LeaderRequest =
  | CommandsRequest
  /** `resent`: the numbers of the jobs that an earlier leader may have stored. Only a first try gets `awaits`. */
  | { readonly op: "add"; readonly resent: readonly number[]; readonly isFirstTry: boolean }
  /**
   * `name`: the job's key or ID. Release 0.5 has only `key`, which is a parsed ID. `version`: the failed state that is
   * to be retried. Without it, the leader only replies with that version.
   */
  | { readonly op: "retry" | "remove"; readonly key: JobKey; readonly name?: string; readonly version?: number }
  | { readonly op: "pause" | "resume" | "status" }
  | { readonly op: "failed"; readonly cursor: FailedCursor | undefined; readonly doubtful?: boolean }
  | { readonly op: "export"; readonly after: ExportCursor | undefined }
  | { readonly op: "import" }
  | { readonly op: "hello" | "release"; readonly member: string }
  | { readonly op: "report"; readonly member: string; readonly session: string };

/** From the leader to a replica. `open` begins a session, and ends the one before. */
export interface ReplicaRequest {
  readonly op: "open" | "list" | "fetch" | "append";
  /** Of `append`, after the snapshot: the leader's position at the end of these records. */
  readonly position?: number | undefined;
  /** During a merge: the first job in the replica's listing that the leader lacks. */
  readonly lacksFrom?: JobKey | undefined;
  readonly session: string;
  readonly now: number;
}

/** From the leader to a worker. `attach` begins a session, and ends the one before. */
export interface WorkerRequest {
  readonly op: "attach" | "run" | "dismiss";
  /** Of `run`: whether the queue retains what handlers return. */
  readonly keepsResults?: boolean | undefined;
  /** Of `run`: a claim that had found no job may find one now. */
  readonly hasJobs?: boolean | undefined;
  readonly session: string;
  readonly now: number;
}

/** From the leader to a member that listens. Without records, it asks where to begin. */
export interface ListenerRequest {
  readonly op: "events";
  /** The ID after which the leader has looked for these events. */
  readonly after?: number | undefined;
}

/** A place in the stream of changes to one follower. */
export interface StreamPosition {
  readonly session: string;
  readonly position: number;
}

/** Any message may have records. */
export interface WithRecords {
  readonly records?: readonly QueueRecord[] | undefined;
}

/** Any request. */
export type Request = (LeaderRequest | ReplicaRequest | WorkerRequest | ListenerRequest) & WithRecords;

/** What an import has done with its jobs. */
export interface ImportCounts {
  added: number;
  /** The queue had them already. */
  present: number;
  /** The queue remembers that they were completed or removed. */
  finished: number;
  /** Another job has their key, or is the next run of their schedule. */
  duplicates: number;
  /** Completed jobs for which the queue had no space. */
  dropped: number;
  /** Not jobs: the settings, schedules and other entries that were added. */
  entries: number;
}

/** Any reply. */
export interface Reply extends WithRecords {
  /** If false, the sender tries again, with a new session or another leader. */
  readonly ok: boolean;
  /** Whether the leader has changed its state. Without `ok`, that change has too few copies so far. */
  readonly isApplied?: boolean;
  /** For people: why the request or some of its jobs were refused, or why a replica's file can't be written. */
  readonly reason?: string | undefined;
  /** Of `add`: the jobs that were not added, by number, with the id of their duplicate, or empty if the queue is full. */
  readonly refused?: Readonly<Record<number, string>>;
  /** Of `add`: the key or ID of the duplicate of a job of format 2, unless they share their key. */
  readonly duplicates?: Readonly<Record<number, string>>;
  /** Of `add` and `import`: why the jobs of format 2 were refused. */
  readonly outdated?: string | undefined;
  /** Of `commands`: the results of the first ones, in order. */
  readonly results?: readonly Packed<CommandResult>[];
  /** Of `events`: the ID after which the next page must begin. Undefined if nobody listens. */
  readonly after?: number | undefined;
  /** Of a worker: whether it claims jobs. */
  readonly claims?: boolean | undefined;
  /** Of `add`: it has enough copies only once the producer's own replica has reached this position. */
  readonly awaits?: StreamPosition;
  /** Of `retry`: what the next request must name. */
  readonly version?: number;
  /** Of `release`: whether running jobs could crash all the replicas that stay, or find none to take their results. */
  readonly isAtRisk?: boolean;
  /** Of the leader's own `release`: no replica can come, and no job is left to run. */
  readonly isHopeless?: boolean;
  /** Whether another page follows. */
  readonly hasMore?: boolean;
  /** The queue's clock. A replica that knows of no job leaves it out. */
  readonly now?: number | undefined;
  /** Of a replica whose machine's clock has jumped forward: the time if that jump was real. */
  readonly claimedNow?: number | undefined;
  /** Of `failed`: see {@link FailedCursor}. */
  readonly until?: number | undefined;
  /** Of a worker: its concurrency, or 0 if it has stopped. */
  readonly slots?: number;
  readonly status?: QueueStatus;
  /** Of `status`: whether the leader knows `export` and `import`. One of release 0.5 refuses them without a reason. */
  readonly canTransfer?: boolean;
  /** Of `export`: where it continues. Undefined after the last page. */
  readonly cursor?: ExportCursor;
  /** Of `import`. With a `reason`, the remaining jobs did not fit. */
  readonly imported?: Readonly<ImportCounts>;
}

/** What an operation contributes to its reply. */
export type Change = Omit<Reply, "ok">;

/** The reply to a request that has had no effect. */
export const refusal: Reply = { ok: false };

/** The payload of a request or reply. */
export function encodeMessage({ records = [], ...head }: Request | Reply): Uint8Array {
  const json = JSON.stringify(head);
  const length = Buffer.byteLength(json);
  const bytes = encodePage(records, prefixBytes + length);
  bytes[0] = protocolVersion;
  bytes.writeUInt32BE(length, 1);
  bytes.write(json, prefixBytes, length);
  return bytes;
}

/** @returns undefined if it is malformed, or of another protocol version */
export function decodeMessage<Message extends Request | Reply>(bytes: Buffer): Message | undefined {
  if (bytes[0] !== protocolVersion) return undefined;
  try {
    const end = prefixBytes + bytes.readUInt32BE(1);
    const message = JSON.parse(bytes.toString("utf8", prefixBytes, end));
    message.records = decodePage(bytes.subarray(end));
    return message;
  } catch {
    return undefined;
  }
}
