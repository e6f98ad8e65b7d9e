/** The lines of a history: what applications have called and seen, and what was done to them. */
import type { JobListState, LocalQueue, QueueSettings } from "../../../src/durable/queue/types.ts";
import type { DiskEvent } from "../../../src/sim/data-directory/virtual-volume.ts";
import type { Call, DiskFault, Ending, Outage } from "./plan.ts";

/** A process as others see it: its id and its epoch. */
export type ProcessName = string;

/** The application code that a call reaches. The `subscriber` has an unlimited buffer, and the `loop` a small one. */
export type Reader = "listener" | "subscriber" | "loop" | "responder" | "worker" | "changes";

/** What a process believes at one moment. Map values are the ids of the calls that wrote them. */
export interface Snapshot {
  readonly members: readonly ProcessName[];
  readonly owner: ProcessName | undefined;
  readonly latest: Readonly<Record<string, string>>;
  readonly presence: readonly string[];
  /** The presence list as rebuilt from `changes()`. */
  readonly presenceByChanges: readonly string[];
  /** Resources that are still in use, by name. */
  readonly inUse: Readonly<Record<string, number>>;
  readonly queue?: LocalQueue | undefined;
  /** Replaces `queue` in a plan with several queues. */
  readonly queues?: readonly LocalQueue[];
}

/** An entry of a queue's failed list. `call` is the `add` that its payload names. */
export interface FailedEntry {
  readonly job: string;
  readonly call: string;
  readonly attempts: number;
  readonly error: string;
  /** Whether the queue says that the job may have finished already. */
  readonly isDoubtful?: boolean;
}

/** A job as `get` has found it. */
export interface Sighting {
  readonly job: string;
  /** `call` is the call that has added the job, and `writer` the one that has written its payload. */
  readonly call: string;
  readonly writer: string;
  readonly state: JobListState;
  readonly priority: number;
  /** The time until the job is due, by the caller's clock. Undefined if it has finished. */
  readonly dueInMs?: number | undefined;
}

/** A key as a read of a store has found it. */
export interface KeySighting {
  readonly key: string;
  readonly value: number;
  readonly version: number;
  readonly ttlMs?: number | undefined;
}

/** What a call has resolved with. */
export interface Result {
  /** The sequence number of a published message. */
  readonly seq?: number;
  /** The handler runs whose results the call has received. */
  readonly runs?: readonly string[];
  /** The peers that have not answered `ask`, with the reasons. */
  readonly missing?: readonly (readonly [ProcessName, string])[];
  readonly pieces?: number;
  /** The id from `add`. */
  readonly job?: string;
  /** The result of `retry`, `remove`, `update` or `unschedule`. */
  readonly isFound?: boolean;
  readonly failed?: readonly FailedEntry[];
  /** The retained jobs, with the handler runs that their results name. */
  readonly completed?: readonly { readonly job: string; readonly run: unknown }[];
  /** The ids of the delayed jobs. */
  readonly delayed?: readonly string[];
  readonly sighting?: Sighting | undefined;
  /** The result of `purge` or `count`. */
  readonly count?: number;
  readonly settings?: QueueSettings;
  readonly schedules?: readonly string[];
  /** The interval of each of the `schedules`, by its name. */
  readonly intervalsMs?: Readonly<Record<string, number>>;
  /** What `get` or `list` has found in a store. */
  readonly found?: readonly KeySighting[];
  /** The version from `set`, or the token from `lock`. */
  readonly version?: number | undefined;
  /** The result of `increment`. */
  readonly sum?: number | undefined;
}

/** The content of a line, without its time and process. `call` and `run` are ids that are unique in a history. */
export type Entry =
  /** `release` is set if the process runs the last release, and `volume` may differ from the slot's own. */
  | { readonly event: "spawned"; readonly slot: number; readonly release: string | undefined; readonly volume?: number }
  | { readonly event: "started"; readonly name: ProcessName; readonly address: string }
  /** The process's subscriptions are `ready()`, or its queues are open. */
  | { readonly event: "ready" }
  | {
      readonly event: "called";
      readonly call: string;
      readonly plan: Call;
      readonly to?: ProcessName | undefined;
      /** The argument of `retry`, `remove` or `update`, unless that is a key. */
      readonly job?: string | undefined;
    }
  /** `code` is `resolved`, or the code of the error. */
  | ({ readonly event: "settled"; readonly call: string; readonly code: string; readonly text?: string } & Result)
  /** `waitFor` begins and ends for the job of an `add`. `detail` is the code of an `AnswerError`. */
  | { readonly event: "waiting"; readonly call: string; readonly job: string }
  | {
      readonly event: "waited";
      readonly call: string;
      readonly job: string;
      readonly code: string;
      readonly text?: string;
      readonly result?: unknown;
      readonly detail?: string | undefined;
    }
  | {
      readonly event: "began";
      readonly call: string;
      readonly run: string;
      readonly reader: Reader;
      readonly job?: string;
      readonly attempt?: number;
      /** The call that has written the job's payload, if that is not `call`. */
      readonly writer?: string;
      /** For the run of a schedule: the time in its key, and how long ago that is by the worker's clock. */
      readonly due?: { readonly at: number; readonly agoMs: number };
    }
  /** The subscriber's buffer has received this many messages so far, and some still wait in it. */
  | { readonly event: "buffered"; readonly total: number }
  /**
   * The loop lost `count` messages out of a burst of `arrived`, and `buffered` remain. `hasAwaited` says whether its
   * body has awaited anything since its buffer was last empty.
   */
  | {
      readonly event: "dropped";
      readonly count: number;
      readonly arrived: number;
      readonly buffered: number;
      readonly hasAwaited: boolean;
    }
  /** A handoff to the peer with the id `receiver`. `count` is the number that an `unclaimed` event has reported. */
  | {
      readonly event: "handoff";
      readonly step: "confirmed" | "listening" | "got" | "reported";
      readonly receiver: string;
      readonly message?: string;
      readonly count?: number;
    }
  | { readonly event: "duplicate-address"; readonly ids: readonly string[] }
  /** The loop has ended with the error `overflow`. */
  | { readonly event: "overflowed" }
  | { readonly event: "returned" | "threw"; readonly run: string; readonly isAborted?: boolean }
  | { readonly event: "join" | "alive" | "dead" | "leave"; readonly subject: ProcessName }
  | {
      readonly event: "gap";
      readonly subject: ProcessName;
      readonly first: number;
      readonly last: number;
      readonly count: number;
    }
  /** The process begins to end. `poison` means that the handler of a job has killed it. */
  | { readonly event: "ending"; readonly how: Ending | "poison"; readonly disk?: DiskFault }
  /** The peer's `storage` event, with the ids of the jobs that it could not save. */
  | { readonly event: "storage"; readonly code?: string; readonly text: string; readonly unsaved: readonly string[] }
  /** All bytes that a replica has received from the queue's other processes. */
  | { readonly event: "traffic"; readonly totalBytes: number }
  /** The caller of `lock` finds its signal unaborted, or hears of its abort with the code of the reason. */
  | { readonly event: "lock"; readonly call: string; readonly step: "held" | "aborted"; readonly code?: string }
  /** The database of a voter: the ID of its log's history, its last applied entry, and a hash of all its rows. */
  | { readonly event: "copy"; readonly log: string; readonly position?: string; readonly hash?: string }
  | ({ readonly event: "disk" } & DiskEvent)
  /** A bystander has opened the queue with the file of another network. */
  | { readonly event: "adopted" }
  /** `drain` or `close` has settled. */
  | { readonly event: "closed"; readonly code: string; readonly text?: string }
  | { readonly event: "exited" }
  /** What an operator has done or seen, for the reader of a trace. */
  | { readonly event: "note"; readonly text: string }
  | { readonly event: "outage"; readonly outage: Outage }
  | ({ readonly event: "state" } & Snapshot)
  /** `failure`: an uncaught error or an endless loop. `damage`: a payload or stream differs from what was sent. */
  | { readonly event: "failure" | "damage"; readonly text: string }
  | { readonly event: "phase"; readonly phase: "recovery" | "probe" | "shutdown" };

/** `at`: milliseconds since the start. `peer`: the number of the process from 1, or 0 for the checker itself. */
export type Line = Entry & { readonly at: number; readonly peer: number };
