/** The requests between the processes of a queue, and their replies. Each is a JSON head and a page of records. */
import type { QueueRecord } from "../model/records.ts";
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

/** What each request from the leader says. `now`: the queue's clock. */
export interface InSession {
  readonly session: string;
  readonly now: number;
}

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
  /** The reply may have results for only the first commands, in order. */
  commands: [
    {
      lane: LaneName;
      member: string;
      commands: readonly Packed<Command>[];
      /** The time since a leader may first have run one of the commands. */
      resentForMs?: number | undefined;
    },
    { results: readonly Packed<CommandResult>[] },
  ];
  hello: [{ member: string }, Nothing];
  report: [{ member: string; session: string }, Nothing];
  /** `call` is the same in a resend. The reply has no `result` if the queue needs no recovery. */
  recover: [{ call: string; copies: number | undefined }, { result?: RecoveryResult }];
}

/** From the leader to a worker. `attach` begins a session, and ends the one before. */
interface ToWorker {
  attach: [InSession, WorkerState];
  /**
   * `keepsResults`: the queue retains what handlers return. `hasJobs`: a claim may find a job now. `knowsSiblings`:
   * the leader has the worker's {@link AwaitedJobs} with their `added`. `hasOvertaken`: one of those jobs has started
   * ahead of its turn.
   */
  run: [
    InSession & {
      keepsResults?: boolean | undefined;
      hasJobs?: boolean | undefined;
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

/** From a process whose call has waited to a replica, which then checks whether its leader still answers. */
interface ToReplica {
  check: [Nothing, Nothing];
}

type Exchanges = ToOwnProcess & ToReplica & ToLeader & ToWorker & ToListener & ToWaiter;

/** The name of any request between the members of a queue. */
export type Op = keyof Exchanges;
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
  /** For `commands`: the leader may have run them. */
  readonly isApplied?: boolean;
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
