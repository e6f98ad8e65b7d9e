/**
 * The commands that a process can send to the leader. Many travel in one request. `job` is a job's key or ID.
 * Strings that can be large travel as records, because JSON could multiply their size.
 */

import type { Activity } from "../model/activity.ts";
import type { ChildState, FlowRefusal, JobAddress } from "../model/flows.ts";
import type { Footprint } from "../model/footprint.ts";
import type { MissingJobs } from "../model/missing-jobs.ts";
import type { JobKey, QueueRecord } from "../model/records.ts";
import type { Timing } from "../model/schedule-entry.ts";
import type { JobListState, QueueSettings, QueueStatus, RateLimit, Retention } from "../types.ts";
import type { AwaitedNames } from "./awaited.ts";

/** Some of the jobs in one state. */
export interface Selection {
  readonly state: JobListState;
  /** For waiting jobs: the lowest and the highest priority. */
  readonly priorities?: readonly [number, number];
  /** For delayed jobs: only those that are due sooner than this. */
  readonly dueWithinMs?: number;
  /** For delayed jobs: only those that wait for their children, or only the others. */
  readonly awaitsChildren?: boolean;
}

/** Where a listing continues. */
export interface Cursor {
  readonly position: readonly (number | string)[];
  /**
   * The position of the last job when the listing began. The listing stops there, so that a loop which retries or adds
   * jobs comes to an end.
   */
  readonly until: readonly (number | string)[];
}

/** The items from `start` to `end`, inclusive. A negative index counts from the end. */
export interface Range {
  readonly start: number;
  readonly end: number;
  readonly isReversed: boolean;
  /** Only in {@link RangePage.rest}: names the leader's copy of the whole range. */
  readonly copy?: string | undefined;
}

/** What a reply says about its part of a {@link Range}. `rest` is the range to ask for next. */
export interface RangePage {
  readonly total: number;
  readonly rest: Range | undefined;
  /** Set if the leader does not have the copy of the range, so that this page may not continue the earlier ones. */
  readonly hasShifted?: boolean | undefined;
}

/** A worker's request for a job. */
export interface ClaimTerms {
  /** Identifies the claim. Whoever finishes the job must name this token. */
  readonly token: string;
  /** Whether the claim is sent together with a `finish` that has the same token. */
  readonly followsFinish?: boolean;
  readonly claimer: string;
  /** After this time without a renewal, `reclaim` takes the job away. */
  readonly leaseMs: number;
  /** When the job was claimed, by the worker's clock. */
  readonly at: number;
  /** The worker's own limit, which applies if the queue has none. */
  readonly rateLimit?: RateLimit | undefined;
  /**
   * How many claims of a job may be lost. A job that has just exceeded this is still granted, but only so that the
   * worker can mark it as failed.
   */
  readonly maxCrashes: number;
}

/** The state that a worker asks for when it finishes a job that it has claimed. */
export type Destination =
  | {
      readonly to: "waiting";
      readonly delayMs: number;
      readonly isFirst: boolean;
      readonly usesAttempt: boolean;
      /** Even without a delay, the job counts as delayed until a worker asks for a job. */
      readonly staysDelayed?: boolean;
    }
  | {
      readonly to: "children";
      /** If set, the job waits only if one of these children is unprocessed. */
      readonly child?: readonly JobAddress[] | undefined;
    }
  | {
      readonly to: "completed" | "failed";
      /** When the job finished, by the worker's clock. */
      readonly at: number;
      /**
       * A retention rule that is applied once, to all jobs in that state. `expiredMax` limits how many are deleted for
       * their age.
       */
      readonly keep: Retention & { readonly expiredMax?: number | undefined };
      /** The job's limit of attempts, for the event. */
      readonly attempts?: number | undefined;
      /** If set, the job is counted in a history of this many minutes. */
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

/** Where an export continues: the last entry, job and attribute of the previous page. */
export interface ExportCursor {
  /** Undefined once all entries are listed. Until then, `job` is the run of this schedule. */
  readonly entry?: string | undefined;
  /** Set once the groups are listed: the last name in their index. */
  readonly member?: string | undefined;
  readonly job?: JobKey;
  readonly attribute?: { readonly name: string; readonly version: number };
  /** Set once the job's children are listed: the name of the last. */
  readonly child?: string;
  /** The last block of job numbers, and the last place in any group, when the export began. */
  readonly lastBlock?: number;
  readonly lastPlace?: number;
}

/** What an import has done with its jobs. */
export interface ImportCounts {
  added: number;
  /** Jobs that the queue had already. */
  present: number;
  /** Jobs that the queue remembers as completed or removed. */
  finished: number;
  /** Jobs whose key is taken, or whose schedule has another next run. */
  duplicates: number;
  /** Completed jobs for which the queue had no space. */
  dropped: number;
  /** The settings, schedules and other entries that were added. */
  entries: number;
}

/** The counts at the start of an import. */
export function emptyImportCounts(): ImportCounts {
  return { added: 0, present: 0, finished: 0, duplicates: 0, dropped: 0, entries: 0 };
}

/** The outcome of an `add` for each job, by sequence number. A job that is not listed has been added. */
export interface AddVerdicts {
  /** The ID of the job's duplicate, or the error with which it is refused. */
  readonly refused: Record<number, { readonly id: string } | { readonly error: "busy" | "failed" }>;
  /**
   * The key or ID of the existing job that each job duplicates, unless the two have the same key. A parked job is
   * listed here, but not in `refused`.
   */
  readonly duplicates: Record<number, string>;
  /** The message for each kind of error. */
  readonly reasons: { busy?: string | undefined; failed?: string | undefined };
}

/** Says which bulk the jobs of a command belong to, and where in it. */
export interface BulkPage {
  /** Tells a sender's bulks apart. A sender stages one bulk at a time. */
  readonly bulk: number;
  /** The index of the first job. */
  readonly from: number;
  /**
   * Sent with the first of several pages: the footprint of the jobs that can't be duplicates. A bulk that can't fit is
   * then refused before it has evicted history.
   */
  readonly least?: Footprint | undefined;
  /** Whether an earlier leader may have added the bulk. */
  readonly isInDoubt: boolean;
}

/** A page of the duplicates among the jobs of a bulk. The reply to a bulk without duplicates has no such page. */
export interface BulkVerdicts {
  /**
   * For each duplicate: its number, the name of the job that stays, and whether it is parked behind that job. A job that
   * its parent has refused is listed too.
   */
  readonly duplicates: readonly (readonly [seq: number, name: string, isParked: boolean, refusal?: FlowRefusal])[];
  readonly hasMore: boolean;
}

/** Names a job. Without `by`, it is the job with that ID, or else with that key. */
export type OfJob = { readonly job: string; readonly by?: "id" | "key" | undefined };
type Named = { readonly name: string };

/** The arguments and the value of each command. */
interface Signatures {
  /** Carries jobs. It has no value if all of them have been added. */
  add: [object, AddVerdicts];
  /** Carries a page of a bulk that is not the last. */
  stage: [BulkPage, never];
  /** Carries the last page, and adds all jobs of the bulk or none. `missing`: the leader lacks the earlier pages. */
  addBulk: [BulkPage, BulkVerdicts];
  bulkVerdicts: [{ bulk: number; from: number }, BulkVerdicts];

  /**
   * `now`: the queue's clock. `gap` is sent only if `withGap` asks for it. `fits`: whether the queue has space for `more`.
   */
  status: [
    { withGap?: boolean; more?: Footprint },
    { status: QueueStatus; now: number; gap?: MissingJobs | undefined; fits?: boolean | undefined },
  ];
  activity: [object, Activity];
  /** Replies with a page of jobs and their states. */
  failed: [{ cursor: FailedCursor | undefined; doubtful: boolean }, { cursor: FailedCursor | undefined; now: number }];
  /** Replies with a page of entries and jobs. The cursor is undefined after the last one. */
  export: [{ after: ExportCursor | undefined }, { cursor: ExportCursor | undefined; gap?: MissingJobs | undefined }];
  /** Replies with the job's view, unless `isBrief`. */
  get: [
    OfJob & { isBrief?: boolean },
    { state: JobListState; priority: number; skewMs: number; startedAt?: number | undefined; awaitsChildren: boolean },
  ];
  /** Replies with a page of views. `starts`: when each running job has started, if the leader knows it. */
  list: [
    { state: JobListState; cursor?: Cursor | undefined; range?: Range },
    { cursor?: Cursor | undefined; skewMs: number; starts?: (number | null)[] | undefined; page?: RangePage },
  ];
  names: [{ selection: Selection; range: Range }, RangePage & { names: string[] }];
  count: [{ selections: readonly Selection[] }, number[]];
  /** Replies with the lines as attributes. */
  logs: [OfJob & { range: Range }, RangePage];
  /**
   * Replies with a page of a job's children in one state, as attributes. `after` is the version of an earlier one, and
   * `offset` skips further ones. `counts` has a number for each of the `childStates`.
   */
  children: [
    OfJob & { state: ChildState; limit?: number | undefined; after?: number | undefined; offset?: number | undefined },
    { counts: readonly number[]; hasMore: boolean },
  ];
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
  /** Replies with the schedule's entry. */
  schedule: [Named, { isPending: boolean; runKey: string | undefined }];
  /** Replies with entries. `byTime`: a range in the order of their next runs, which `page` then describes. */
  schedules: [{ after?: string | undefined; byTime?: Range }, { hasMore: boolean; skewMs: number; page?: RangePage }];
  /** `isParked`: name the job that is parked behind the holder instead. */
  dedupeHolder: [{ dedupeKey: string; isParked?: boolean }, string];
  /** `minutes` begins with the latest full minute. */
  history: [{ state: "completed" | "failed" }, History & { minutes: number[] }];
  /**
   * Replies with the job's outcome if it has one. Otherwise the leader watches the job for the sender, in the session
   * that the value names.
   *
   * The refusal `wrong-state` means that the job's result is not kept.
   */
  watch: [OfJob, { id: string; session: string }];
  /**
   * Replies with a page of the outcomes of watched jobs, and renews the watch. The sender passes the reply's `count` as
   * `confirmed` in its next command. The refusal `missing` means that the leader watches nothing for the sender.
   */
  endings: [{ session: string | undefined; confirmed: number }, { session: string; count: number; hasMore: boolean }];
  /** The value is the ID of the last event. */
  subscribe: [object, number];

  /**
   * Carries a page of an export. With `whyFull`, the remaining jobs did not fit. `isRestore`: the jobs were confirmed by
   * another copy of the queue, so no limit applies, and `doubtful` counts those whose key is taken.
   */
  import: [{ isRestore?: boolean }, { imported: ImportCounts; whyFull: string | undefined; doubtful?: number }];
  retry: [OfJob, boolean];
  remove: [OfJob, boolean];
  pause: [object, never];
  resume: [object, never];
  /** May carry a `payload` attribute. With `place`, a waiting job moves to that end of its priority. */
  update: [
    OfJob & {
      from?: JobListState;
      /** Refuses with `changed` unless the payload has this SHA-256, in hexadecimal. */
      ifSha256?: string | undefined;
      delayMs?: number | undefined;
      /** As in a {@link Destination}. */
      staysDelayed?: boolean;
      priority?: number | undefined;
      place?: "first" | "last";
    },
    never,
  ];
  rerun: [
    OfJob & {
      from: "completed" | "failed";
      /** Puts the job ahead of the waiting ones, unless it has a priority when the leader runs the command. */
      isLifo?: boolean;
      /**
       * Puts the job ahead of the waiting ones, as the caller has decided from the priority that it knows. Ignored if
       * `isLifo` is set.
       */
      isFirst: boolean;
      resetsAttempts: boolean;
      resetsClaims: boolean;
    },
    never,
  ];
  /** Unlike `remove`, it refuses a job with a valid claim, and the next run of a schedule. `withChildren` also
   * refuses a job that waits for a claimed one. The value is set if the command must be repeated for the rest of a flow.
   */
  removeIdle: [OfJob & { withChildren?: boolean }, true];
  /**
   * Removes the unprocessed children of a job, and theirs, apart from those that are claimed or have failed. If there is a
   * value, the command must be repeated with it as `after`.
   */
  removeChildren: [OfJob & { after?: number | undefined }, number];
  /** Ends the tie of an unprocessed child to its parent. */
  leaveParent: [OfJob, "left" | "kept" | "no-parent"];
  /** Carries children as attributes, which a job has had in the queue from which it is moved. */
  restoreChildren: [OfJob, never];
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
  /** Null deletes a value. If the label `unlessLabel` exists, nothing is changed, and only that is listed. */
  configure: [
    {
      settings?: Record<string, unknown>;
      labels?: Record<string, string | null>;
      unlessLabel?: string;
    },
    { existed: string[] },
  ];
  /**
   * Deletes one page of a paused queue's contents, and resumes the queue after the last page. The value says whether
   * more is left.
   */
  erase: [{ evenRunning: boolean }, boolean];
  /**
   * This command and `planRun` carry a job, which is the template of the runs. `ifRun` and `ifPending` are what the
   * caller has read of the next run, for a compare-and-set.
   */
  setSchedule: [Named & { timing: Timing }, never];
  planRun: [
    Named & { ifRun: string | undefined; ifPending: boolean; nextAt: number; adapter: unknown; isAdvance: boolean },
    "planned" | "changed" | "taken",
  ];
  removeSchedule: [Named, boolean];
  releaseDedupeKey: [{ dedupeKey: string; holder?: string }, boolean];

  /**
   * Replies with a job's view. If there is no job, the worker is woken when one can start, unless it must wait for
   * `limitedMs`. With `only` and `added`, a stopped worker asks for one of the jobs with these names, or for a sibling.
   * An empty list stands for the worker's `AwaitedJobs`, once the leader has confirmed those with `knowsSiblings`.
   */
  claim: [
    { session: string; terms: ClaimTerms; only?: readonly string[] | undefined; added?: AwaitedNames["added"] },
    { limitedMs?: number; isOverCrashLimit?: boolean },
  ];
  /**
   * Ends the attempt of a job that a worker has claimed, and moves the job to `destination`. The command's records are
   * attributes of the job, such as its result. If the sender has claimed the job itself, `claim` identifies that
   * attempt, so that a leader which has missed the claim can adopt it. Without a token, the command ends whichever
   * claim is open.
   */
  finish: [
    OfJob & {
      token: string | undefined;
      claim?: { version: number; attempts: number } | undefined;
      destination: Destination;
    },
    never,
  ];
  renew: [OfJob & { token: string; leaseMs: number }, never];
  /** Ends expired claims. The value lists their jobs, and the jobs whose workers have crashed since the last call. */
  reclaim: [object, string[]];
  /** Carries attributes. */
  annotate: [OfJob, never];
  /**
   * May carry a line as an attribute. It then drops all but `keep` lines. The value is the number of lines that are
   * left.
   */
  log: [OfJob & { keep?: number | undefined }, number];
  throttle: [{ forMs: number }, boolean];
  /** Carries an event. The value is its ID. */
  emit: [object, number];
  trimEvents: [{ keep: number }, number];
  /** Replies with the key's record, and the time that it has left. Without a record, the value is its version. */
  getKey: [{ key: string; isBare?: boolean | undefined }, number];
  /** Replies with a page of records. In the value, `after` is set if more follow. */
  listKeys: [{ prefix: string; after: string | undefined }, { now: number; after: string | undefined }];
  /** Carries the key and its value. The value is the new version. Here and below, null says that `ifVersion` has failed. */
  setKey: [KeyWrite, number | null];
  /** The value says whether the key existed. */
  deleteKey: [KeyWrite & { key: string }, boolean | null];
  /**
   * - `withState`: the value also has the version, and the time that the key has left, which is 0 if it never expires.
   * - `ifPositive`: a counter that is absent or not above 0 stays as it is, and the value is null.
   */
  incrementKey: [
    KeyWrite & { key: string; by: number; withState?: boolean | undefined; ifPositive?: boolean | undefined },
    number | [sum: number, version: number, leftMs: number] | null,
  ];
  /** The value is the new version. It is also null if the key is absent. */
  expireKey: [KeyWrite & { key: string }, number | null];
  /** Deletes some keys. The value is the next command's `after`, or null if none is left. */
  clearKeys: [{ prefix: string; after: string | undefined }, string | null];
  /**
   * Carries a record for each step: a key with its value, or a job as a page of its own. `ids` are those of the jobs, or
   * of their duplicates.
   */
  transact: [
    { steps: readonly TransactionStep[]; queues: readonly string[]; evicts?: boolean | undefined },
    { version: number; ids: string[] } | null,
  ];
  /** Replies with a page of the keys as they were at `now`. `floor` is the highest version at that time. */
  exportKeys: [
    { cursor: KeyCursor | undefined },
    { now: number; floor: number; gap: MissingJobs | undefined; cursor: KeyCursor | undefined },
  ];
  /** Carries keys, each with its old version, and in `expiresAt` the time that it has left. All get versions above `floor`. */
  importKeys: [{ floor: number; overwrites: boolean }, { imported: KeyImportCounts; whyFull: string | undefined }];
  /**
   * - `waits`: the caller takes a place in the line if it does not get the lock.
   * - `callers`: how many calls wait in the sender's own line for this lock, with this one.
   * - `directory`: the ID of the caller's data directory.
   * - `silentHolder`: the holder's process, if it has had the same directory, and the leader does not know what has
   *   become of it. The caller can ask the operating system, and name the process in `exited` if it has ended.
   */
  takeLock: [
    {
      name: string;
      claim: string;
      ttlMs: number;
      waits: boolean;
      callers?: number | undefined;
      directory?: string | undefined;
      exited?: string | undefined;
    },
    { token?: number; silentHolder?: string | undefined },
  ];
  /** The value says whether the caller still has the lock. */
  renewLock: [{ name: string; token: number }, boolean];
  /** Frees the lock, or gives up the place in its line. */
  releaseLock: [{ name: string; claim: string }, never];
  /** Replies with a page of the held locks. `after` is set if more follow. */
  listLocks: [{ after: string | undefined }, { locks: ListedLock[]; after: string | undefined }];
}

/** A lock of `listLocks`. Processes have the names under which they send commands. */
export interface ListedLock {
  name: string;
  token: number;
  holder: string;
  ageMs: number;
  ttlMs: number;
  leftMs: number;
  /** The number of calls that wait for it. */
  waiting: number;
  /** The first places in its line. */
  waiters: { member: string; callers: number; waitedMs: number }[];
}

/** Where an export of keys continues: in which of the leader's views, and after which key. */
interface KeyCursor {
  view: string;
  after: string;
}

/** What has become of imported keys. */
export interface KeyImportCounts {
  written: number;
  /** The store had them with the same value. */
  present: number;
  /** The store had them with another value, which it keeps. */
  differing: number;
}

/** A step of `transact`. `queue` is an index into its `queues`. */
export type TransactionStep =
  | ({ readonly do: "check" | "set" | "delete" } & Readonly<Omit<KeyWrite, "evicts">>)
  | { readonly do: "add"; readonly queue: number };

interface KeyWrite {
  ifVersion?: number | undefined;
  ttlMs?: number | undefined;
  /** Whether the store's oldest keys give way if it is full. */
  evicts?: boolean | undefined;
}

/** The interval at which a process that waits for a lock sends `takeLock`, which keeps its place in the line. */
export const lockPollMs = 1_000;

/** The interval at which a process that waits for jobs sends `endings`, in case a `wake` was lost. */
export const watchRenewalMs = 30_000;

/** The name of a command. A new one needs a signature above, an entry in {@link lanes}, and a handler. */
export type CommandName = keyof Signatures;

/** The JSON arguments of a command, without the records that it carries. */
export type ArgsOf<Name extends CommandName> = Readonly<Signatures[Name][0]>;

/** Refusals that become a `HearsayError` with this code. */
export const errorRefusals = ["busy", "too-large", "bad-option", "failed", "timeout"] as const;

/** The refusals of a `finish` that the job's children cause. The job then still runs. */
export const childRefusals = ["has-children", "no-children", "failed-child"] as const;

/**
 * Why a command has had no effect. `unattached`: the leader has no session with this worker yet. `deferred`: its result
 * would not fit into the reply, or it must wait for a bulk, so it is left for the next request. `unready`: a queue
 * of a transaction lacks copies, so the client sends the command again later, and others go ahead of it.
 * `queue-full`: like `busy`, but about such a queue instead of the store.
 */
export type Refusal =
  | (typeof errorRefusals)[number]
  | "missing"
  | "wrong-state"
  | "changed"
  | "unclaimed"
  | "claimed"
  | "scheduled"
  | (typeof childRefusals)[number]
  | "unattached"
  | "deferred"
  | "unready"
  | "queue-full";

/** What the leader replies to a command: a value and records, or a refusal. */
export interface CommandResult<Value = unknown> {
  readonly value?: Value | undefined;
  readonly refusal?: Refusal;
  /** The message that explains the refusal. */
  readonly reason?: string;
  readonly records?: readonly QueueRecord[] | undefined;
}

/** The result of the command with this name, with the type of its value. */
export type ResultOf<Name extends CommandName> = CommandResult<Signatures[Name][1]>;

/** A command as a lane sends it. */
export interface Command {
  readonly name: CommandName;
  /** Rises with each command of its sender and lane. */
  readonly number: number;
  readonly args: object;
  readonly records?: readonly QueueRecord[] | undefined;
  /** Whether a leader may have run the command before. */
  readonly isResent?: boolean;
}

/** What the leader knows of a command besides its arguments. */
export interface CommandContext {
  readonly member: string;
  readonly number: number;
  readonly records: readonly QueueRecord[];
  readonly isResent: boolean;
  /** The space that the reply has left for the records of this command's result. */
  readonly freeBytes: number;
}

/** The functions that run some of the commands. */
export type Handlers<Names extends CommandName> = {
  readonly [Name in Names]: (args: ArgsOf<Name>, context: CommandContext) => ResultOf<Name>;
};

/**
 * Commands of one lane run in order. Each lane waits for a different condition, and must not hold up the others:
 *
 * - `status` needs only the leader. An operator needs it most when the queue is unavailable, and a listener must have
 *   subscribed before jobs start again.
 * - `read` waits until the leader knows that it still leads, and that what it has read is confirmed.
 * - `add` and `change` wait until `copies` replicas have the change.
 * - `work` is what running jobs need. It goes on with a full disk or missing copies, so that running jobs can finish
 *   and free space.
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
  children: "read",
  settings: "read",
  schedule: "read",
  schedules: "read",
  dedupeHolder: "read",
  history: "read",
  watch: "read",
  endings: "read",
  subscribe: "status",
  import: "change",
  retry: "change",
  remove: "change",
  pause: "change",
  resume: "change",
  update: "change",
  rerun: "change",
  removeIdle: "change",
  removeChildren: "change",
  leaveParent: "change",
  restoreChildren: "change",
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
  getKey: "read",
  listKeys: "read",
  setKey: "change",
  deleteKey: "change",
  incrementKey: "change",
  expireKey: "change",
  clearKeys: "change",
  transact: "change",
  exportKeys: "read",
  importKeys: "change",
  takeLock: "change",
  renewLock: "read",
  releaseLock: "change",
  listLocks: "read",
};
