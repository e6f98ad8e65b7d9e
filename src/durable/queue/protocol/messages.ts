/** The requests between the processes of a queue, and their replies. Each is a JSON head and a page of records. */
import type { OpenLease } from "../consensus/leases.ts";
import type { VoterList } from "../consensus/voter-list.ts";
import type { Deletion } from "../model/deletion.ts";
import type { Allowance } from "../model/heap-share.ts";
import type { History } from "../model/history.ts";
import type { KeyHead, KeyPosition } from "../model/key-records.ts";
import type { Founding, JobKey, QueueRecord } from "../model/records.ts";
import type { RecoveryResult } from "../types.ts";
import type { AwaitedJobs } from "./awaited.ts";
import type { Packed } from "./batch.ts";
import { decodePage, encodePage } from "./codec.ts";
import type { Command, CommandResult, LaneName } from "./commands.ts";

/** The first byte of a message. */
const version = 2;
/** The version, and the length of the JSON. */
const prefixBytes = 5;

/** The page of records that any request or reply may have. */
export interface WithRecords {
  readonly records?: readonly QueueRecord[] | undefined;
}

/** A place in the stream of changes to one follower. */
export interface StreamPosition {
  readonly session: string;
  readonly position: number;
}

/** What each request from the leader says. `now`: the queue's clock. */
export interface InSession {
  readonly session: string;
  readonly now: number;
}

/** A replica's clock. */
export interface ClockReading {
  /** The queue's clock. A replica that knows of no job leaves it out. */
  readonly now?: number | undefined;
  /**
   * Set if the machine's clock has jumped forward: what the queue's time would be if that much time had really passed.
   */
  readonly claimedNow?: number | undefined;
}

/**
 * A replica's vote for a leader, with what the leader needs to merge its copy and to wait until the leases of earlier
 * leaders have expired.
 */
export interface Vote {
  readonly history: History;
  /** The leases that the replica has granted, and that still last. */
  readonly leases: readonly OpenLease[];
  readonly copyId: string;
  readonly voters: VoterList;
  readonly foundings: readonly Founding[];
  /** Set if the copy knows of a write to a key. */
  readonly keys?: KeyHead | undefined;
  /** The last deletion that the replica knows of in the candidate's lineage. */
  readonly deletion?: Deletion | undefined;
  /** When the replica's copy was last obliterated. */
  readonly erasedAt?: number | undefined;
  /** Why the vote is not on disk. */
  readonly reason?: string | undefined;
  /**
   * The replica's clock reading: see `boot-clocks.ts`. Unless it is final, it comes only from the replica's own file
   * and machine.
   */
  readonly clock?: { readonly now: number; readonly isFinal: boolean } | undefined;
}

/**
 * What the leader lacks during a merge. `lacksFrom`: the first such job in the replica's listing. `keysAfter`: the
 * position of the leader's keys, in a `fetch` that asks for the replica's.
 */
type Lacking = InSession & { readonly lacksFrom?: JobKey | undefined; readonly keysAfter?: KeyPosition | undefined };
type Page = ClockReading & { readonly hasMore: boolean };

interface WorkerState {
  /** The worker's concurrency, or 0 if it has stopped. */
  readonly slots: number;
  /** Whether the worker claims jobs. */
  readonly claims: boolean | undefined;
  /** Whether the worker has more attempts and results to report from before this session. */
  readonly hasMore: boolean;
  /** Sent when it has changed in this session. Null: no handler is left. */
  readonly awaited?: AwaitedJobs | null | undefined;
}

type Nothing = Record<never, never>;

/** From any process to the leader: each request, and its reply. */
interface ToLeader {
  /**
   * The reply may have results for only the first commands, in order. `mayConfirm` says that the sender's own replica
   * can be the second copy. The reply may then have a log position in `awaits`, and is valid only once that replica has
   * reached it.
   */
  commands: [
    {
      lane: LaneName;
      member: string;
      commands: readonly Packed<Command>[];
      mayConfirm?: boolean | undefined;
      /** The time since a leader may first have run one of the commands. */
      resentForMs?: number | undefined;
    },
    { results: readonly Packed<CommandResult>[]; awaits?: StreamPosition | undefined },
  ];
  /** Sent by a worker whose own replica is slow to reach the position in `awaits`. */
  confirm: [StreamPosition, Nothing];
  hello: [{ member: string }, Nothing];
  report: [{ member: string; session: string }, Nothing];
  /**
   * Asks whether a draining replica may leave.
   *
   * - `isAtRisk`: running jobs could crash all the replicas that stay, or no replica would be left to take their
   *   results.
   * - `isMajorityLeaving`: the queue will stop when the draining replicas have left. Undefined if it has stopped
   *   already.
   */
  release: [{ member: string }, { isAtRisk: boolean; isMajorityLeaving?: boolean | undefined }];
  /** Sent by a replica that announces `isOffering`. */
  offer: [{ member: string }, Nothing];
  /** `call` is the same in a resend. The reply has no `result` if the queue needs no recovery. */
  recover: [{ call: string; copies: number | undefined }, { result?: RecoveryResult }];
}

/** From the leader to a replica. `vote` begins a session, and ends the one before. */
interface ToReplica {
  /** `lineage` is that of the candidate's list. */
  vote: [InSession & { term: number; lineage?: string }, Vote];
  open: [Lacking, Page];
  list: [Lacking, Page];
  fetch: [Lacking, Page];
  /**
   * Sends changes to the replica.
   *
   * - `position`: the leader's log position after these records. Set if the replica then counts as a copy.
   * - `isPartial`: the records end in the middle of a group.
   * - `retiredId`: a copy ID that another replica has too.
   * - `isClockOpen`: `now` may still be corrected.
   * - `erasedAt`: when the queue was last obliterated. It is sent once, before any record that removes those jobs.
   *
   * In the reply, `reason` says why the replica's file can't be written, and `copyId` is set if the ID has changed.
   */
  append: [
    InSession & {
      position?: number | undefined;
      isPartial?: boolean | undefined;
      isStandby?: boolean | undefined;
      retiredId?: string | undefined;
      isClockOpen?: boolean | undefined;
      erasedAt?: number | undefined;
    },
    ClockReading & { reason: string | undefined; heap?: Allowance | undefined; copyId?: string | undefined },
  ];
}

/** From the leader to a worker. `attach` begins a session, and ends the one before. */
interface ToWorker {
  attach: [InSession, WorkerState];
  /**
   * `keepsResults`: the queue retains what handlers return. `hasJobs`: a claim may find a job now. `knowsAwaited`: the
   * leader has the worker's {@link AwaitedJobs}, and expects it to run them although it has stopped.
   * `knowsSiblings`: it has also read their `added`. `hasOvertaken`: one of those jobs has
   * started ahead of its turn.
   */
  run: [
    InSession & {
      keepsResults?: boolean | undefined;
      hasJobs?: boolean | undefined;
      knowsAwaited?: boolean | undefined;
      knowsSiblings?: boolean | undefined;
      hasOvertaken?: boolean | undefined;
    },
    WorkerState,
  ];
  dismiss: [InSession, WorkerState];
}

/** From the leader to a member that listens. */
interface ToListener {
  /**
   * `after`: the ID after which the leader has looked for these events. The reply names the ID after which the next
   * page must begin, unless the member no longer listens.
   */
  events: [InSession & { after?: number | undefined }, { after: number | undefined }];
}

/** From the leader to a process that waits for jobs or locks, which need not be a member. */
interface ToWaiter {
  /** Asks it to send `takeLock` for the lock with this name, or without a name `endings` and each `takeLock`. */
  wake: [{ lock?: string | undefined }, Nothing];
}

/** An attempt that has ended with its worker. */
export interface Crash {
  readonly jobId: string;
  readonly attempt: number;
  /** How many workers the job has lost. */
  readonly crashes: number;
  readonly isLast: boolean;
  readonly error: string;
}

/** From the leader's replica to its own process, whose application learns of crashed attempts. */
interface ToOwnProcess {
  crashes: [{ crashes: readonly Crash[] }, Nothing];
}

type Exchanges = ToOwnProcess & ToLeader & ToReplica & ToWorker & ToListener & ToWaiter;

/** The name of any request between the members of a queue, apart from a {@link StallRequest}. */
export type Op = keyof Exchanges;
/** The requests that the leader answers. */
export type LeaderOp = keyof ToLeader;
/** The requests that a replica answers. */
export type ReplicaOp = keyof ToReplica;
/** The requests that a worker answers. */
export type WorkerOp = keyof ToWorker;

/** What a request says besides its name. */
export type Body<Name extends Op> = Readonly<Exchanges[Name][0]> & WithRecords;

/** A request with one of these names. */
export type Request<Names extends Op = Op> = { [Name in Names]: { readonly op: Name } & Body<Name> }[Names];

/** The reply to a request that has succeeded. */
export type Answer<Name extends Op> = { readonly ok: true } & Readonly<Exchanges[Name][1]> & WithRecords;

/** The reply to a request that has not succeeded. The sender should try again, with a new session or another leader. */
export interface Refusal {
  readonly ok: false;
  /** Explains the refusal in the error of a call that times out. */
  readonly reason?: string | undefined;
  /** For `commands`: the leader has changed its state, but that change has too few copies so far. */
  readonly isApplied?: boolean;
  /** For the leader's own `release`: no other replica can join, and no job is left to run. */
  readonly isHopeless?: boolean;
  /** For `vote`: the term for which the replica has voted instead. */
  readonly votedTerm?: number;
}

/** The reply to a request with one of these names. */
export type Reply<Name extends Op = Op> = Answer<Name> | Refusal;

/** The reply to a request that has had no effect. */
export const refusal: Refusal = { ok: false };

/** The payload of a request or reply. */
export function encodeMessage(message: WithRecords & object): Uint8Array {
  const { records = [] } = message;
  const json = JSON.stringify(message.records === undefined ? message : { ...message, records: undefined });
  const length = Buffer.byteLength(json);
  const bytes = encodePage(records, prefixBytes + length);
  bytes[0] = version;
  bytes.writeUInt32BE(length, 1);
  bytes.write(json, prefixBytes, length);
  return bytes;
}

/** Decodes a request or reply. @returns undefined if the message is malformed, or has an unknown version */
export function decodeMessage<Message extends object>(
  bytes: Buffer,
  decodeRecords: (page: Buffer) => QueueRecord[] = decodePage,
): Message | undefined {
  if (bytes[0] !== version) return undefined;
  try {
    const end = prefixBytes + bytes.readUInt32BE(1);
    const message = JSON.parse(bytes.toString("utf8", prefixBytes, end));
    message.records = decodeRecords(bytes.subarray(end));
    return message;
  } catch {
    return undefined;
  }
}

/** A request that belongs to no role, and is answered at once. `check` asks a replica to `ping` the others. */
export interface StallRequest {
  readonly op: "ping" | "check";
}

/** Whether a request goes to the stall detector, and not to one of the process's roles. */
export function isStallRequest(request: Request | StallRequest): request is StallRequest {
  return request.op === "ping" || request.op === "check";
}
