/** The public types of `hearsay/queue`. */
/// <reference lib="esnext.disposable" preserve="true" />
import type { MessageHeaders, NoteOptions } from "../../peer/api/messages/message-note.ts";
import type { Json, WithPayload } from "../../peer/api/messages/payload.ts";
import type { ReceivedMessage } from "../../peer/api/messages/received-message.ts";
import type { BackoffOptions } from "../../peer/api/options/retry-backoff.ts";
import type { PayloadOf } from "../../peer/api/topics/topic-types.ts";
import type { FoundingWait, ReplicaRole, ReplicaStatus, VotingStatus } from "../deployment/status.ts";

export type {
  FoundingWait,
  RecoveryResult,
  ReplicaRole,
  ReplicaStatus,
  VoterStatus,
  VotingStatus,
} from "../deployment/status.ts";

/**
 * Options of `openQueue`. All but `store` and `defaults` concern the replicas, which are the processes or data directories
 * that store the queue. A limit applies while a process that passes it runs, and the largest value wins.
 */
export interface QueueOptions {
  /**
   * Whether this process, or its data directory, stores the jobs. With `true`, a peer without `dataDir` keeps them in
   * memory, where they end with the last replica. Default: true with `dataDir`, otherwise false.
   */
  readonly store?: boolean | undefined;
  /**
   * The number of replicas that must have a job before `add` resolves. On several data directories, a majority of the voters
   * must have it too. It is stored with the queue, so pass the same value everywhere. Default: 2, or 1 with `dataDir` and
   * no seeds or peers.
   */
  readonly copies?: number | undefined;
  /**
   * The name of another network whose whole database this data directory accepts. Use it after renaming a network, not
   * to merge two queues. Default: none.
   */
  readonly adoptFrom?: string | undefined;
  /** The limit for stored jobs, including finished ones. Default: what fits on the disk with `dataDir`, otherwise 100,000. */
  readonly maxJobs?: number | undefined;
  /**
   * The limit for the size of the stored jobs, including their results and logs, and of the schedules.
   *
   * Default: 64 MiB in memory. With `dataDir`, it is a part of the space that the other queues and stores leave on the
   * smallest disk among the voters.
   */
  readonly maxBytes?: number | undefined;
  /** Default options for the jobs that this handle adds or schedules. Default: none. */
  readonly defaults?: AddDefaults | undefined;
}

/** The options of `add` that can have a default. */
export type AddDefaults = Omit<AddOptions, "key" | "replace" | "dedupeKey" | "group" | keyof QueueCallOptions>;

/**
 * {@link AddDefaults} without `keepResultMs`. Programs list all of these in a `Required<JobDefaults>`, so this type never
 * gains a member.
 */
export type JobDefaults = Pick<
  AddOptions,
  "attempts" | "backoff" | "delayMs" | "headers" | "maxCrashes" | "priority" | "timeoutMs"
>;

/** Options of every call that needs the queue's leader. */
export interface QueueCallOptions {
  /**
   * The longest wait for the replicas, in milliseconds. After that, the call rejects with `timeout`, but may still take
   * effect. Default: 30,000.
   */
  readonly waitMs?: number | undefined;
  /** Ends the wait with `aborted`. The call may still take effect. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of {@link Queue.failed}. */
export interface FailedOptions extends QueueCallOptions {
  /** Lists the doubtful jobs instead: see {@link JobListState}. Default: false. */
  readonly doubtful?: boolean | undefined;
}

/** Options of {@link Queue.add}. */
export interface AddOptions extends QueueCallOptions, Pick<NoteOptions, "headers"> {
  /**
   * The job starts no earlier than this many milliseconds after the leader has received it. Default, and if negative:
   * 0.
   */
  readonly delayMs?: number | undefined;
  /** A 32-bit integer. Due jobs start in order of priority, lowest first, and then of due time. Default: 0. */
  readonly priority?: number | undefined;
  /**
   * Names the job in other calls. While a job with this key is stored, even as failed or completed, `add` returns that
   * job's ID and adds nothing. Default: none.
   */
  readonly key?: string | undefined;
  /** Removes the job that has the same `key`, and adds this one. Default: false. */
  readonly replace?: boolean | undefined;
  /** While a job with this key is waiting, delayed or running, `add` returns its ID and adds nothing. Default: none. */
  readonly dedupeKey?: string | undefined;
  /**
   * The jobs of a group run one at a time, in the order in which they were added, whatever their delays and priorities.
   * A job keeps its turn through retries, crashes and failovers, until it is completed, has failed for good, or is
   * removed. Other jobs never wait for the group. A name has up to 1,024 bytes. Default: none.
   */
  readonly group?: string | undefined;
  /**
   * The job fails after this many failed attempts, including crashes. An attempt that a drain has interrupted does not
   * count. Default: 20.
   */
  readonly attempts?: number | undefined;
  /** The job also fails once this many of its workers have crashed or become unreachable. Default: 5. */
  readonly maxCrashes?: number | undefined;
  /**
   * The delay between attempts, which doubles each time. Jitter shortens it by up to a quarter. Default: from 1,000 up
   * to 60,000 ms, so that 20 attempts span over ten minutes.
   */
  readonly backoff?: BackoffOptions | undefined;
  /**
   * The timeout of each attempt, in milliseconds. It fails the attempt, aborts `job.signal` and frees the worker's
   * slot. Default: none, so a hung handler keeps its slot forever.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Keeps the completed job with its result and its `key` for this many milliseconds, for {@link Queue.waitFor} and
   * {@link Queue.get}. For this job, it replaces the queue's `keepCompleted`. Default, and if 0: `keepCompleted`
   * applies.
   */
  readonly keepResultMs?: number | undefined;
}

/** The options of a job in a transaction: those of {@link Queue.add}, without the ones of the call itself. */
export type JobOptions = Omit<AddOptions, keyof QueueCallOptions>;

/** The payload of a job that a queue hands out. An untyped queue's job fits any annotation, such as `Job<Mail>`. */
// biome-ignore lint/suspicious/noExplicitAny: the data of an untyped queue is read like the result of `JSON.parse`.
type JobData<Value> = unknown extends Value ? any : Value;

/** A running job. `topic` is the queue's name, `origin` the producer, and `publishedAt` when it was added. */
export interface Job<Value = unknown> extends ReceivedMessage<Value> {
  /** The `key` that was passed to `add`. The run of a schedule has `repeat:<name>:<due time>`. */
  readonly key?: string | undefined;
  /** The `group` that was passed to `add`. */
  readonly group?: string | undefined;
  /** The id that `add` has returned. It is the same in every attempt. */
  readonly id: string;
  /**
   * The number of this attempt. It starts at 1, and is reset by `retry`. An attempt that a shutdown has interrupted is
   * repeated with the same number.
   */
  readonly attempt: number;
  /** Fires when the attempt times out, the job is removed, or the peer closes. */
  readonly signal: AbortSignal;
  /** The payload as JSON, or undefined if it is not JSON. */
  readonly data: JobData<Value>;
  /**
   * Stores any JSON value as the job's progress, and tells listeners. Await it only if you want to see it reject, with
   * `bad-payload`, `too-large`, `busy`, or like any call of the queue.
   */
  progress(value: unknown): Promise<void>;
  /** Adds a line to the job's log. Await it only if you want to see it reject, as {@link Job.progress} can. */
  log(line: string): Promise<void>;
  /** When the handler returns, the job is not completed, but runs again after this delay. That uses no attempt. */
  postpone(delayMs: number): void;
}

/** Another name of {@link Job}, for files that also import the `Job` of `hearsay` or BullMQ. */
export type QueueJob<Value = unknown> = Job<Value>;

type HandlerResult<Result> = Result | Json<Result> | PromiseLike<Result | Json<Result>>;

/** Runs a job. Throwing fails the attempt, and throwing an `AnswerError` fails the job at once. */
export type JobHandler<Value = unknown, Result = unknown> = (job: Job<JobData<Value>>) => HandlerResult<Result>;

/** A job whose last attempt has failed. */
export interface FailedJob<Value = unknown> extends WithPayload<Value> {
  /** The ID that `add` returned. */
  readonly id: string;
  /** The job's name, if BullMQ has added it. */
  readonly name?: string | undefined;
  /** The option `group`, if the job has one. */
  readonly group?: string | undefined;
  /** The headers that `add` was given. Empty if there were none. */
  readonly headers: MessageHeaders;
  /** Number of attempts that were made. */
  readonly attempts: number;
  /** The message of the last error, up to 1,000 characters. */
  readonly error: string;
  /** When the job was added, in milliseconds since 1970. */
  readonly addedAt: number;
  /** When its last attempt failed, in milliseconds since 1970. */
  readonly failedAt: number;
  /** The payload as JSON, or undefined if it is not JSON. */
  readonly data: JobData<Value>;
}

/**
 * The state in which a job is listed. A job in backoff is `delayed`.
 *
 * A job is `doubtful` if the queue can't tell whether it should still run: it comes from a replica that has gone on
 * by itself, and another job has taken its key, or an earlier release has marked it. It never starts by itself, so `retry` or `remove` it. See
 * docs/guides/queues.md#doubtful-jobs.
 */
export type JobListState = "waiting" | "delayed" | "running" | "completed" | "failed" | "doubtful";

/** A stored job, at the time when it was read. Times are milliseconds since 1970. */
export interface JobInfo<Value = unknown, Result = unknown> extends WithPayload<Value> {
  /** The ID that `add` returned. */
  readonly id: string;
  /** The option `key`. Undefined if the job has none. */
  readonly key: string | undefined;
  /** The job's name, if BullMQ has added it. */
  readonly name?: string | undefined;
  /** The option `group`, if the job has one. */
  readonly group?: string | undefined;
  /** The job's state when it was read. */
  readonly state: JobListState;
  /** The headers that `add` was given. Empty if there were none. */
  readonly headers: MessageHeaders;
  /** The option `priority`, as it is now. */
  readonly priority: number;
  /** Number of attempts that have started. */
  readonly attempts: number;
  /** The option `attempts`. */
  readonly maxAttempts?: number | undefined;
  /** When the job was added, in milliseconds since 1970. */
  readonly addedAt: number;
  /** When the job may start. Undefined once it has finished. */
  readonly dueAt: number | undefined;
  /** When the running attempt has started. */
  readonly startedAt?: number | undefined;
  /** The id of the peer that runs the job, while it is running. */
  readonly worker?: string | undefined;
  /** When the job was completed or failed for good. Undefined until then. */
  readonly finishedAt: number | undefined;
  /**
   * How long the last attempt of a finished job took, from its assignment to its result. For a job that BullMQ has not
   * run, it is missing if the worker crashed, if the attempt ended during a failover, or if the queue with its history
   * was more than a quarter full.
   */
  readonly durationMs?: number | undefined;
  /**
   * The message of the last failed attempt, until the job is completed or you call `retry`. Unless the job has failed
   * for good, it is not stored while the queue is more than three quarters full. For a completed job, it says why the
   * result could not be stored.
   */
  readonly error: string | undefined;
  /** The stack of that error. It is not stored while the queue is more than a quarter full. */
  readonly stack?: string | undefined;
  /** The last value of {@link Job.progress}. It is deleted if it leaves no space for the result. */
  readonly progress: unknown;
  /** What the handler of a completed job has returned, after a round trip through JSON. */
  readonly result: Result | undefined;
  /** The payload as JSON, or undefined if it is not JSON. */
  readonly data: JobData<Value>;
}

/** Names a job. A string means the job with that id, or else the one with that key. */
export type JobName = string | { readonly id: string } | { readonly key: string };

/** What {@link Queue.update} can change. */
export interface JobChanges<Value = unknown> {
  /** The payload for the attempts that start from now on. That of a BullMQ job must be JSON. */
  readonly payload?: PayloadOf<Value> | undefined;
  /** The new delay, counted from now. Only for a waiting or delayed job. */
  readonly delayMs?: number | undefined;
  /** See {@link AddOptions.priority}. */
  readonly priority?: number | undefined;
}

/** Options of {@link Queue.purge}. */
export interface PurgeOptions extends QueueCallOptions {
  /** Only jobs that finished, or else were added, at least this long ago. An explicit `undefined` is refused. Default: all. */
  readonly olderThanMs?: number;
  /** At most this many, in the order of {@link Queue.list}. An explicit `undefined` is refused. Default: all. */
  readonly limit?: number;
}

/** Which finished jobs are kept. The oldest are deleted first. */
export interface Retention {
  /** Keeps at most this many jobs. Default: no limit. */
  readonly count?: number | undefined;
  /** Keeps a job for at most this many milliseconds after it has finished. Default: no limit. */
  readonly ageMs?: number | undefined;
}

/**
 * At most `max` attempts start in a fixed window of `perMs` milliseconds, which begins with the first of them. So up to
 * twice as many can start where two windows meet.
 */
export interface RateLimit {
  /** The number of attempts that may start within `perMs`. */
  readonly max: number;
  /** The length of the period, in milliseconds. */
  readonly perMs: number;
}

/** The settings that are stored with a queue, and apply to all its processes. */
export interface QueueSettings {
  /** Limit for the running jobs of all workers together. Default: none. */
  readonly concurrency?: number;
  /** Limit for the attempts that all workers together start. Default: none. */
  readonly rateLimit?: RateLimit;
  /** Which completed jobs are kept, with their results. Default: they are deleted at once. */
  readonly keepCompleted?: Retention;
  /** Which failed jobs are kept. Default: all, until they are retried or removed. */
  readonly keepFailed?: Retention;
}

/** Null restores a default, and a setting that is left out stays as it is. */
export type QueueSettingsChanges = { readonly [Name in keyof QueueSettings]?: QueueSettings[Name] | null | undefined };

/** Options of {@link Queue.schedule}. It needs either `everyMs` or `cron`. */
export interface ScheduleOptions extends QueueCallOptions, Omit<AddDefaults, "delayMs"> {
  /**
   * The interval between runs, in milliseconds. The first run is due after one interval. Default: none, so `cron` is
   * needed.
   */
  readonly everyMs?: number | undefined;
  /**
   * A cron expression, which follows the clock of the leader's machine:
   *
   * - Five fields are the minute, hour, day of the month, month and day of the week, as in `30 9 * * MON-FRI`.
   * - Six fields begin with the second, as in `0,30 * * * * *`.
   * - Seven fields also end with the year, as in `0 0 9 1 1 * 2040`.
   * - The names are `@hourly`, `@daily`, `@weekly`, `@monthly` and `@yearly`. `@daily` is `0 0 * * *`.
   *
   * Croner parses the fields, so its extensions work too, such as `L` for the last day of the month. If both day fields
   * are restricted, a day needs to match only one. An expression without a future match is refused with `bad-option`.
   *
   * Default: none, so `everyMs` is needed.
   */
  readonly cron?: string | undefined;
  /**
   * An IANA name such as `Europe/Berlin`, for `cron`. Default: `UTC`. When daylight saving time begins or ends:
   *
   * - Fixed times, such as `30 2 * * *`, `0 2,14 * * *` or `@daily`, get one run right after a skipped hour, for all
   *   the times in it. In a repeated hour, they run in the first pass only.
   * - If the minute or the hour begins with an asterisk, as in `0 * * * *` or `@hourly`, a skipped hour has no runs,
   *   and a repeated one has them in both passes.
   *
   * Every replica's runtime must know the zone. Otherwise `schedule` rejects with `bad-option`, or, if such a replica
   * becomes the leader later, the schedule stops after its pending run. That emits `storage`, and lasts until the
   * leader changes.
   */
  readonly timeZone?: string | undefined;
}

/** Options of {@link Queue.setSchedule}. `data` is that of each run, and may be left out if its type allows undefined. */
export type ScheduleDefinition<Value = unknown> = ScheduleOptions &
  (undefined extends Value
    ? {
        /** The JSON value that each run gets. */
        readonly data?: Value;
      }
    : {
        /** The JSON value that each run gets. */
        readonly data: Value;
      });

/** A stored schedule. One that BullMQ has made has only `name` and `nextAt`. */
export interface ScheduleInfo extends Pick<ScheduleOptions, "everyMs" | "cron" | "timeZone"> {
  /** The name that `schedule` was given. */
  readonly name: string;
  /** When its next run is due, in milliseconds since 1970. */
  readonly nextAt: number;
}

type JobEvent<Type, Fields = unknown> = {
  readonly type: Type;
  readonly id: string;
  readonly key: string | undefined;
} & Fields;

/**
 * Something that has happened in a queue. The events of a job have its `id` and `key`.
 *
 * - `added`, `waiting`, `running`, `removed`: the job was added, is due, has started, or was removed. `purge` and
 *   retention cause no event.
 * - `delayed`: it is delayed, postponed or in backoff until `dueAt`.
 * - `progress`: its handler has reported `progress`.
 * - `completed`: its handler has returned. The event has a `result` only with `keepResultMs` or `keepCompleted`.
 *   If that could not be stored, `error` says why.
 * - `failed`: its last attempt has failed with `error`.
 * - `paused`, `resumed`: the queue was paused or resumed.
 * - `drained`: a job has finished, and none is waiting or running.
 * - `gap`: this listener has fallen too far behind, and has missed events.
 */
export type QueueEvent<Result = unknown> =
  | JobEvent<"added" | "waiting" | "running" | "removed">
  | JobEvent<"delayed", { readonly dueAt: number }>
  | JobEvent<"progress", { readonly progress: unknown }>
  | JobEvent<"completed", { readonly result: Result | undefined; readonly error?: string | undefined }>
  | JobEvent<"failed", { readonly error: string }>
  | { readonly type: "paused" | "resumed" | "drained" | "gap" };

/** The number of stored jobs in each state. */
export interface QueueCounts {
  /** Due, and waiting for a worker or for another job of its group. */
  readonly waiting: number;
  /** Not due yet, because of `delayMs` or backoff, or in a flow of BullMQ because of its children. */
  readonly delayed: number;
  /** Assigned to a worker. */
  readonly running: number;
  /** Failed for good, and still stored: see {@link QueueSettings.keepFailed}. */
  readonly failed: number;
}

/** How many jobs a process has added and finished while it led the queue. */
export interface QueueTotals {
  /** Jobs that were added. */
  readonly added: number;
  /** Jobs that have succeeded, whether they are kept or not. */
  readonly completed: number;
  /** Failed attempts after which the job had attempts left. */
  readonly retried: number;
  /** Jobs whose last attempt has failed. */
  readonly failed: number;
}

/** The jobs that a full queue has deleted to make space for new ones. */
export interface EvictedJobs {
  /** Completed jobs that were deleted. */
  readonly completed: number;
  /** Only runs of schedules, including BullMQ's job schedulers. */
  readonly failed: number;
}

/** The options of `recoverQueue`. */
export interface RecoveryOptions extends QueueCallOptions {
  /**
   * The number of copies from now on. Pass 1 to continue on one machine. Default: unchanged, or 1 for a lone directory
   * without seeds or peers.
   */
  readonly copies?: number | undefined;
}

/** A queue as its leader sees it. It can be written as JSON. */
export interface QueueStatus {
  /** The name of the queue. */
  readonly name: string;
  /** Id of the leader's peer. */
  readonly leader: string;
  /** The newest data format that all running replicas know. */
  readonly format: number;
  /** Whether {@link Queue.pause} is in effect. */
  readonly isPaused: boolean;
  /** The numbers of waiting, delayed, running and failed jobs. */
  readonly counts: QueueCounts;
  /** The number of groups that have an unfinished job. A store has no such number. */
  readonly groups?: number;
  /** The part of `counts.waiting` that waits for another job of its group, so that more workers would not help it. */
  readonly blockedJobs?: number;
  /** The number of doubtful jobs: see {@link JobListState}. `counts` omits them. */
  readonly doubtfulJobs: number;
  /** Retained completed jobs. `counts` omits them. */
  readonly completedJobs: number;
  /** The part of `bytes` that retained completed jobs take. */
  readonly completedBytes: number;
  /** How long the oldest waiting job has been due, in milliseconds. 0 if none is waiting. */
  readonly oldestWaitingMs: number;
  /** What the leader's process has counted while it led. Another leader has other totals. */
  readonly totals: QueueTotals;
  /** Counted like `totals`. */
  readonly evicted: EvictedJobs;
  /** The stored bytes that count toward `maxBytes`. */
  readonly bytes: number;
  /** The limit in force for the number of jobs. Without the option, it estimates how many fit at present. */
  readonly maxJobs: number;
  /** The limit in force for `bytes`. Without the option, it estimates how much fits at present. */
  readonly maxBytes: number;
  /**
   * The share of its capacity that no eviction can free, including what other queues take of a shared disk. At 1, `add`
   * rejects.
   */
  readonly usage: number;
  /** Like `usage`, without the other queues. */
  readonly ownUsage: number;
  /** The number of replicas that must have a job before `add` resolves. */
  readonly copies: number;
  /** The copies that the queue lacks. While this is above 0, `add` waits. */
  readonly missingCopies: number;
  /** The replicas that the leader knows to be running, with the leader first. */
  readonly replicas: readonly ReplicaStatus[];
  /** Undefined before the first start of its deployment. */
  readonly voting?: VotingStatus | undefined;
  /** Set while the running data directories don't have the queue, and can't tell whether it is new. Calls then wait. */
  readonly founding?: FoundingWait | undefined;
  /** Number of processes that can be given jobs. */
  readonly workers: number;
  /** The number of keys, if this is the status of a store of `hearsay/keys`. */
  readonly keys?: number;
  /** The number of held locks, in the same case. */
  readonly locks?: number;
  /** The number of keys that the store has evicted, if it has ever been written with `evict`. */
  readonly evictedKeys?: number;
}

/** A queue that has a replica or a worker, with the number of each. */
export interface QueueListing {
  /** The name of the queue. */
  readonly name: string;
  /** Number of its running replicas. */
  readonly replicas: number;
  /** Number of processes whose worker takes its jobs. */
  readonly workers: number;
}

/** What one process knows of a queue that it has open. */
export interface LocalQueue {
  /** The name of the queue. */
  readonly name: string;
  /** The role of this process's replica, or `client` if it runs none. */
  readonly role: ReplicaRole | "client";
  /** Id of the leader's peer. Undefined if no replica is running. */
  readonly leader: string | undefined;
  /** The jobs that this process's replica holds, in any state. 0 if it runs no replica. */
  readonly storedJobs: number;
  /** Handlers that are running in this process. */
  readonly runningJobs: number;
  /** What this process has counted while it led. The sum over all processes is the queue's total. */
  readonly totals: QueueTotals;
  /** Counted like `totals`. */
  readonly evicted: EvictedJobs;
  /** Why the replica can't use its files. Undefined if it can, or if it has none. */
  readonly fileError: string | undefined;
  /** Undefined unless this process is the leader. */
  readonly status: QueueStatus | undefined;
}

/**
 * A durable job queue. Calls that need the leader reject with `timeout`, `aborted` or `closed`.
 *
 * All methods except `work` and `close` accept a `signal`, and wait up to `waitMs` for the replicas. If all peers have
 * just started, the first calls wait for an election. That takes a fraction of a second on one data directory, and
 * otherwise a few seconds. Calls can overtake each other unless you await them.
 *
 * @typeParam Value - the type of the payloads
 * @typeParam Result - the type of what handlers return. Its default is `any`, so that a function which takes a
 *   `Queue<Value>` accepts a queue with any result
 */
// biome-ignore lint/suspicious/noExplicitAny: see above.
export interface Queue<Value = unknown, Result = any> extends AsyncDisposable {
  /** The name that was passed to `openQueue`. */
  readonly name: string;
  /**
   * Adds a job, whose payload is a string or bytes. Resolves with its ID when `copies` replicas have it, on disk where
   * they have files. Concurrent calls are batched, so use `Promise.all` to add many jobs.
   *
   * @throws HearsayError as a rejection: `busy` if the queue is full or too many calls are pending, and the job will
   *   not run; `timeout`, after which the job may still run; `bad-payload`, `too-large`, `bad-option`
   */
  add(payload: PayloadOf<Value>, options?: AddOptions): Promise<string>;
  /**
   * Runs jobs in this process, `concurrency` at a time (default: 1). An attempt has one of these outcomes:
   *
   * - The handler returns. The job is deleted, or kept with the return value as JSON. A result that must be kept but is
   *   too large or not JSON is dropped with the event `handler-error`, and the job still completes. One with a part
   *   that JSON would empty, such as a `Map`, is dropped too, with one warning.
   * - The handler throws, or exceeds `timeoutMs`. The attempt fails. An `AnswerError` also prevents further attempts.
   * - A drain times out, or `peer.close()` cuts it short. The job is handed back without using an attempt, and the
   *   handler's result is ignored.
   * - The process crashes, becomes unreachable, or closes without a drain. The attempt fails and counts as a crash,
   *   even if another job caused it.
   *
   * The worker's peer emits and logs `attempt-failed` when a handler throws or times out. After a crash, the leader's
   * peer does so, with the error code `gone`. Without a logger or a listener for that event, a handler's first failure
   * on a job becomes a process warning. So do last attempts and repeated crashes, unless a process listens to the
   * queue. Each kind of warning appears at most once a minute for each queue.
   *
   * @returns a function that stops taking jobs. Running ones are finished
   * @throws HearsayError `bad-option`, also if this peer is an observer or already has a worker for the queue; `closed`
   */
  work(handler: JobHandler<Value, Result>, options?: { readonly concurrency?: number | undefined }): () => void;
  /** The failed jobs, oldest failure first. They are fetched in pages as you iterate. */
  failed(options?: FailedOptions): AsyncGenerator<FailedJob<JobData<Value>>, void, void>;
  /**
   * Gives a failed or doubtful job all its attempts again. A failed job is due at once, and a doubtful one keeps its
   * due time. In a group, it has its old place, so it is ahead of all later jobs apart from one that is running.
   *
   * @returns false if there is no such job, or if it is in another state
   */
  retry(id: JobName, options?: QueueCallOptions): Promise<boolean>;
  /** Deletes a job in any state. If it is running, its signal fires. @returns false if there is no such job */
  remove(id: JobName, options?: QueueCallOptions): Promise<boolean>;
  /** Stops giving jobs to workers in all processes. Running jobs finish, and `add` still works. */
  pause(options?: QueueCallOptions): Promise<void>;
  /** Undoes {@link Queue.pause}. */
  resume(options?: QueueCallOptions): Promise<void>;
  /** The numbers of waiting, delayed, running and failed jobs. For the other states, use {@link Queue.count}. */
  counts(options?: QueueCallOptions): Promise<QueueCounts>;
  /**
   * The queue's numbers, limits, replicas and voters. It needs only one replica, so it works while the queue is
   * unavailable, but its numbers can then be outdated.
   */
  status(options?: QueueCallOptions): Promise<QueueStatus>;
  /**
   * Finishes this handle's calls and jobs, and hands its replica over, as `peer.drain()` does. The peer stays open.
   *
   * @throws HearsayError as a rejection: `storage` if jobs or results could not be saved; `timeout` if work was unfinished
   */
  close(options?: Pick<QueueCallOptions, "waitMs">): Promise<void>;
  /** Like {@link Queue.add}, with a value that is stored as by `json`. The worker reads it as `job.data`. */
  addJson(data: Value, options?: AddOptions): Promise<string>;
  /**
   * Resolves with what a job's handler has returned, after a round trip through JSON. **The job needs `keepResultMs`,
   * or the queue `keepCompleted`.** Any process can call it, before or after the job has finished, and the wait
   * outlasts retries, failovers and restarts of workers.
   *
   * Kept results count toward the queue's capacity, and a full queue evicts them early. Callers that are already
   * waiting still get them.
   *
   * A shutdown delivers the results that exist by its end. A drain also runs the jobs that a running responder,
   * listener or job of another queue awaits, while there is time for them. It can't tell who awaits a job, so it may
   * run a few others too.
   *
   * @param options - `waitMs` limits the whole wait. Without it, the job may take any time, even while no worker runs,
   *   and only the replicas must answer within 30 s
   * @throws HearsayError as a rejection:
   * - `failed` if the job has failed for good or is doubtful. The message has its last error, and `detail` has the
   *   `code` and `data` of an `AnswerError`
   * - `gone` if the job is unknown, removed or no longer kept, or, in any state, if its result is not to be kept
   * - `bad-payload` if the job is completed, but its result was too large or not JSON
   * - `timeout`, `aborted` or `closed`, which don't affect the job
   */
  waitFor(job: JobName, options?: QueueCallOptions): Promise<Result>;
  /** Reads a job. Resolves with undefined if there is no such job. */
  get(job: JobName, options?: QueueCallOptions): Promise<JobInfo<JobData<Value>, Result> | undefined>;
  /**
   * Changes the given fields of a job.
   *
   * @returns false if there is no such job, or if `delayMs` is given and the job is running or finished
   */
  update(job: JobName, changes: JobChanges<Value>, options?: QueueCallOptions): Promise<boolean>;
  /**
   * Makes a delayed or waiting job the next of its priority to start. A pause, the queue's limits and the order of its
   * group still apply.
   *
   * @returns false if there is no such job, or if it is in another state
   */
  promote(job: JobName, options?: QueueCallOptions): Promise<boolean>;
  /** The lines of {@link Job.log}, oldest first. */
  logs(job: JobName, options?: QueueCallOptions): Promise<string[]>;
  /**
   * The jobs in a state, in the order in which they start or have finished. They are fetched in pages as you iterate,
   * so concurrent changes or a failover can make it skip or repeat some.
   */
  list(state: JobListState, options?: QueueCallOptions): AsyncGenerator<JobInfo<JobData<Value>, Result>, void, void>;
  /** The number of jobs in a state. */
  count(state: JobListState, options?: QueueCallOptions): Promise<number>;
  /** Deletes the jobs in a state, except the next runs of schedules. It is not atomic. @returns their number */
  purge(state: JobListState, options?: PurgeOptions): Promise<number>;
  /**
   * Changes the limits and the retention, for all processes and across restarts. Changes apply at once, so
   * `keepCompleted: null` deletes the retained jobs.
   */
  configure(changes: QueueSettingsChanges, options?: QueueCallOptions): Promise<void>;
  /** Reads what {@link Queue.configure} has stored. */
  settings(options?: QueueCallOptions): Promise<QueueSettings>;
  /**
   * Creates or replaces a schedule, which adds a job at an interval or at the times of a cron expression. With the same
   * arguments it changes nothing, so each process can call it at its start. If the timing is unchanged, the next run
   * keeps its due time.
   *
   * The next run is a delayed job, so `remove` skips it and `promote` runs it early. While that job is doubtful, the
   * schedule waits, unless you call `schedule` again.
   *
   * @throws HearsayError as a rejection: `timeout`, after which it keeps trying until the handle closes; `bad-option`,
   *   `bad-payload`, `too-large`
   */
  schedule(name: string, payload: PayloadOf<Value>, options: ScheduleOptions): Promise<void>;
  /** Like {@link Queue.schedule}, with optional `data` as in {@link Queue.addJson} instead of a payload. */
  setSchedule(name: string, definition: ScheduleDefinition<Value>): Promise<void>;
  /** Deletes a schedule, and its next run unless that is due. @returns false if there is no such schedule */
  unschedule(name: string, options?: QueueCallOptions): Promise<boolean>;
  /**
   * Adds an extra run of a schedule, and leaves its times as they are.
   *
   * @returns the run's ID, or undefined if there is no such schedule
   */
  runSchedule(name: string, options?: QueueCallOptions): Promise<string | undefined>;
  /** All schedules, sorted by name. */
  schedules(options?: QueueCallOptions): Promise<ScheduleInfo[]>;
  /**
   * Calls the listener for each event of the queue, whichever process has caused it. Resolves once the subscription is
   * active, with a function that unsubscribes. An error in the listener causes the peer's event `handler-error`.
   *
   * **Use events as notifications, `get` for a job's state, and `waitFor` for its result.** A failover can repeat an
   * event. Some can be lost without a `gap` in a partition, after ten minutes without contact, or when all replicas
   * restart.
   *
   * If this process adds a job, the job's events come after `add` has resolved, so a listener knows the ID by then. If
   * that call takes more than 100 ms, other events overtake them. `drained` still follows the end of the job.
   */
  listen(listener: (event: QueueEvent<Result>) => void, options?: QueueCallOptions): Promise<() => void>;
}
