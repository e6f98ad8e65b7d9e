/**
 * The commands that a process can send to the leader. Many travel in one request. `job` is a job's key or ID.
 * Strings that can be large travel as records, because JSON could multiply their size.
 */

import type { Activity } from "../model/activity.js";
import type { Footprint } from "../model/footprint.js";
import type { JobKey, QueueRecord } from "../model/records.js";
import type { Timing } from "../model/timing.js";
import type { JobListState, QueueSettings, QueueStatus, RateLimit, Retention } from "../types.js";

/** Some of the jobs in one state. */
export interface Selection {
  readonly state: JobListState;
  /** Of waiting jobs: the lowest and the highest priority. */
  readonly priorities?: readonly [number, number];
  /** Of delayed jobs: only those that are due sooner than this. */
  readonly dueWithinMs?: number;
}

/** Where a listing continues. */
export interface Cursor {
  readonly position: readonly (number | string)[];
  /** The position of the last job when the listing began, so that a loop which retries or adds jobs ends. */
  readonly until: readonly (number | string)[];
  /** The member that made it. Each replica breaks ties with its own numbers. */
  readonly leader: string;
}

/** The items from `start` to `end`, inclusive. A negative index counts from the end. */
export interface Range {
  readonly start: number;
  readonly end: number;
  readonly isReversed: boolean;
  /** Only in {@link RangePage.rest}: names the leader's copy of the whole range. */
  readonly copy?: string | undefined;
}

/** One page of a {@link Range}. */
export interface RangePage {
  readonly total: number;
  readonly rest: Range | undefined;
  /** The leader does not have the copy, so this page may not continue the earlier ones. */
  readonly hasShifted?: boolean | undefined;
}

/** A worker's request for a job. */
export interface ClaimTerms {
  /** Whoever finishes the job must name it. */
  readonly token: string;
  /** Whether it is sent together with a `finish` that has the same token. */
  readonly followsFinish?: boolean;
  readonly claimer: string;
  /** After this time without a renewal, `reclaim` takes the job away. */
  readonly leaseMs: number;
  /** By the worker's clock. */
  readonly at: number;
  /** Applies if the queue has none. */
  readonly rateLimit?: RateLimit | undefined;
  /** A job that has just exceeded this number of lost claims is granted only so that the worker fails it. */
  readonly maxCrashes: number;
}

/** Where a worker sends a job that it has claimed. */
export type Destination =
  | { readonly to: "waiting"; readonly delayMs: number; readonly isFirst: boolean; readonly usesAttempt: boolean }
  | {
      readonly to: "completed" | "failed";
      /** By the worker's clock. */
      readonly at: number;
      /** Is applied once, to all jobs in that state. `expiredMax` limits those that go because of their age. */
      readonly keep: Retention & { readonly expiredMax?: number | undefined };
      /** The job's limit, for the event. */
      readonly attempts?: number | undefined;
      /** Counts the job in a history of this length. */
      readonly historyMinutes?: number | undefined;
    };

/** The number of jobs that have finished in one state. */
export interface History {
  readonly total: number;
  /** When the first job of the current minute finished, and the total before it. */
  readonly minuteAt: number;
  readonly minuteTotal: number;
}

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

/** The counts at the start of an import. */
export function emptyImportCounts(): ImportCounts {
  return { added: 0, present: 0, finished: 0, duplicates: 0, dropped: 0, entries: 0 };
}

/** What has become of the jobs of an `add`, by their numbers. A job that is not mentioned has been added. */
export interface AddVerdicts {
  /** The ID of the job's duplicate, or the error with which it is refused. */
  readonly refused: Record<number, { readonly id: string } | { readonly error: "busy" | "failed" }>;
  /** The key or ID of a job's duplicate, unless they share their key. A parked job has one, and is not refused. */
  readonly duplicates: Record<number, string>;
  /** For people: the reason for each error. */
  readonly reasons: { busy?: string | undefined; failed?: string | undefined };
}

/** Where the jobs of a command belong. */
export interface BulkPage {
  /** Tells a sender's bulks apart. It stages one at a time. */
  readonly bulk: number;
  /** The index of the first job. */
  readonly from: number;
  /** With the first of several pages: what the jobs take that can't be duplicates. A refusal then evicts no history. */
  readonly least?: Footprint | undefined;
  /** Whether an earlier leader may have added the bulk. */
  readonly isInDoubt: boolean;
}

/** A page of the duplicates among the jobs of a bulk. There is none if it has no duplicates. */
export interface BulkVerdicts {
  /** Each one's number, the name of the job that stays, and whether it is parked behind that one. */
  readonly duplicates: readonly (readonly [seq: number, name: string, isParked: boolean])[];
  readonly hasMore: boolean;
}

/** Names a job. Without `by`, it is the job with that ID, or else with that key. */
export type OfJob = { readonly job: string; readonly by?: "id" | "key" | undefined };
type Named = { readonly name: string };

/** The arguments and the value of each command. */
interface Signatures {
  /** Carries jobs. It has no value if all of them have been added. */
  add: [object, AddVerdicts];
  /** Carries a page of a bulk that is not the last. The leader only holds it in memory. */
  stage: [BulkPage, never];
  /** Carries the last page, and adds all jobs of the bulk or none. `missing`: the leader lacks the earlier pages. */
  addBulk: [BulkPage, BulkVerdicts];
  bulkVerdicts: [{ bulk: number; from: number }, BulkVerdicts];
  /** The sender has been told that these jobs of its own were not added. An earlier leader's copy may still have them. */
  withdraw: [{ seqs: readonly number[] }, never];

  /** `now`: the queue's clock. */
  status: [object, { status: QueueStatus; now: number }];
  /** Release 0.6 does not know it. */
  activity: [object, Activity];
  /** Replies with a page of jobs and their states. */
  failed: [{ cursor: FailedCursor | undefined; doubtful: boolean }, { cursor: FailedCursor | undefined; now: number }];
  /** Replies with a page of entries and jobs. The cursor is undefined after the last one. */
  export: [{ after: ExportCursor | undefined }, { cursor: ExportCursor | undefined }];
  /** Replies with the job's view, unless `isBrief`. */
  get: [
    OfJob & { isBrief?: boolean },
    { state: JobListState; priority: number; skewMs: number; startedAt?: number | undefined },
  ];
  /** Replies with a page of views. `starts`: when each running job has started, if the leader knows it. Release 0.6 ignores `range`. */
  list: [
    { state: JobListState; cursor?: Cursor | undefined; range?: Range },
    { cursor?: Cursor | undefined; skewMs: number; starts?: (number | null)[] | undefined; page?: RangePage },
  ];
  names: [{ selection: Selection; range: Range }, RangePage & { names: string[] }];
  count: [{ selections: readonly Selection[] }, number[]];
  /** Replies with the lines as attributes. */
  logs: [OfJob & { range: Range }, RangePage];
  settings: [
    object,
    {
      settings: QueueSettings;
      labels: Record<string, string>;
      isPaused: boolean;
      isSaturated: boolean;
      window: { starts: number; leftMs: number } | undefined;
    },
  ];
  /** Both reply with entries. */
  schedule: [Named, { isPending: boolean; runKey: string | undefined }];
  /** `byTime`: a range in the order of their next runs. Release 0.6 ignores it, and sends no `page`. */
  schedules: [{ after?: string | undefined; byTime?: Range }, { hasMore: boolean; skewMs: number; page?: RangePage }];
  dedupeHolder: [{ dedupeKey: string }, string];
  /** `minutes` begins with the latest full one. */
  history: [{ state: "completed" | "failed" }, History & { minutes: number[] }];
  /** The value is the ID of the last event. */
  subscribe: [object, number];

  /** Carries a page of an export. With `whyFull`, the remaining jobs did not fit. */
  import: [object, { imported: ImportCounts; whyFull: string | undefined }];
  /** `unlessRetriedSince`: a version of the job, from a sender whose resends the leader can't recognize. */
  retry: [OfJob & { unlessRetriedSince?: number }, boolean];
  remove: [OfJob, boolean];
  pause: [object, never];
  resume: [object, never];
  /** May carry a `payload` attribute. With `place`, a waiting job moves to that end of its priority. */
  update: [
    OfJob & {
      from?: JobListState;
      delayMs?: number | undefined;
      priority?: number | undefined;
      place?: "first" | "last";
    },
    never,
  ];
  rerun: [
    OfJob & { from: "completed" | "failed"; isFirst: boolean; resetsAttempts: boolean; resetsClaims: boolean },
    never,
  ];
  /** Unlike `remove`, it refuses a job with a valid claim, and the next run of a schedule. */
  removeIdle: [OfJob, never];
  /** Acts on a page of jobs. `before`: only those whose last activity was up to this time since 1970. */
  sweep: [
    {
      selection: Selection;
      action: "remove" | "removeIdle" | "rerun" | "promote";
      before?: number | undefined;
      limit?: number | undefined;
      cursor?: Cursor | undefined;
    },
    { names: string[]; cursor: Cursor | undefined },
  ];
  /** Null deletes a value. */
  configure: [{ settings?: Record<string, unknown>; labels?: Record<string, string | null> }, { existed: string[] }];
  /** Deletes a page of everything in a paused queue, and resumes it after the last. The value: whether more is left. */
  erase: [{ evenRunning: boolean }, boolean];
  /** Both carry a job as the template. `ifRun`, `ifPending`: what the caller has read of the next run. */
  setSchedule: [Named & { timing: Timing }, never];
  planRun: [
    Named & { ifRun: string | undefined; ifPending: boolean; nextAt: number; adapter: unknown; isAdvance: boolean },
    "planned" | "changed" | "taken",
  ];
  removeSchedule: [Named, boolean];
  releaseDedupeKey: [{ dedupeKey: string; holder?: string }, boolean];

  /** Replies with a view. Without one, the worker is woken when a job can start, unless it must wait for `limitedMs`. */
  claim: [{ session: string; terms: ClaimTerms }, { limitedMs?: number; isOverCrashLimit?: boolean }];
  /** May carry attributes. `claim`: how the attempt began, if the sender has claimed it. Without a token, any claim ends. */
  finish: [
    OfJob & {
      token: string | undefined;
      claim?: { version: number; attempts: number } | undefined;
      destination: Destination;
    },
    never,
  ];
  renew: [OfJob & { token: string; leaseMs: number }, never];
  /** Ends expired claims. The value names them, and the claims that crashes have ended since the last call. */
  reclaim: [object, string[]];
  /** Carries attributes. */
  annotate: [OfJob, never];
  /** May carry a line as an attribute, and then drops all but `keep` lines. The value is their number. */
  log: [OfJob & { keep?: number | undefined }, number];
  throttle: [{ forMs: number }, boolean];
  /** Carries an event. The value is its ID. */
  emit: [object, number];
  trimEvents: [{ keep: number }, number];
}

/** The name of a command. */
export type CommandName = keyof Signatures;

/** The arguments of a command. */
export type ArgsOf<Name extends CommandName> = Readonly<Signatures[Name][0]>;

/** Refusals that become a `HearsayError` with this code. */
export const errorRefusals = ["busy", "too-large", "bad-option", "failed"] as const;

/**
 * Why a command has had no effect. `unattached`: the leader has no session with this worker yet. `deferred`: its result
 * would not fit into the reply, so it is left for the next request.
 */
export type Refusal =
  | (typeof errorRefusals)[number]
  | "missing"
  | "wrong-state"
  | "unclaimed"
  | "claimed"
  | "scheduled"
  | "unattached"
  | "deferred";

/** The result of any command. */
export interface CommandResult<Value = unknown> {
  readonly value?: Value | undefined;
  readonly refusal?: Refusal;
  /** For people. */
  readonly reason?: string;
  readonly records?: readonly QueueRecord[] | undefined;
}

/** The result of one command. */
export type ResultOf<Name extends CommandName> = CommandResult<Signatures[Name][1]>;

/** A command on its way. */
export interface Command {
  readonly name: CommandName;
  /** Rises with each command of its sender and lane. */
  readonly number: number;
  readonly args: object;
  readonly records?: readonly QueueRecord[] | undefined;
  /** Whether a leader may have run it before. */
  readonly isResent?: boolean;
}

/** What the leader knows of a command besides its arguments. */
export interface CommandContext {
  readonly member: string;
  readonly number: number;
  readonly records: readonly QueueRecord[];
  readonly isResent: boolean;
  /** How large the records of its result may be. */
  readonly freeBytes: number;
}

/** The functions that run some of the commands. */
export type Handlers<Names extends CommandName> = {
  readonly [Name in Names]: (args: ArgsOf<Name>, context: CommandContext) => ResultOf<Name>;
};

/**
 * Commands of one lane run in order. Each lane waits for something else, and must not hold up the others:
 *
 * - `status` needs only the leader. An operator needs it most when the queue is unavailable, and a listener must have
 *   subscribed before jobs start again.
 * - `read` waits until the leader knows that it still leads, and that what it has read is confirmed.
 * - `add` and `change` wait until `copies` replicas have the change.
 * - `work` is what running jobs need. It goes on with a full disk or missing copies, because finishing jobs helps then.
 */
export type LaneName = "status" | "read" | "add" | "change" | "work";

/** The usual lane of each command. */
export const lanes: Readonly<Record<CommandName, LaneName>> = {
  add: "add",
  stage: "add",
  addBulk: "add",
  bulkVerdicts: "add",
  status: "status",
  activity: "status",
  failed: "read",
  export: "read",
  get: "read",
  list: "read",
  names: "read",
  count: "read",
  logs: "read",
  settings: "read",
  schedule: "read",
  schedules: "read",
  dedupeHolder: "read",
  history: "read",
  subscribe: "status",
  withdraw: "change",
  import: "change",
  retry: "change",
  remove: "change",
  pause: "change",
  resume: "change",
  update: "change",
  rerun: "change",
  removeIdle: "change",
  sweep: "change",
  configure: "change",
  erase: "change",
  setSchedule: "change",
  planRun: "change",
  removeSchedule: "change",
  releaseDedupeKey: "change",
  claim: "work",
  finish: "work",
  renew: "work",
  reclaim: "work",
  annotate: "work",
  log: "work",
  throttle: "work",
  emit: "work",
  trimEvents: "work",
};
