/** The public types of `moveQueue`. */
import type { IQueueBackend, Queue } from "bullmq";

/** A `Queue` of BullMQ, with any backend and any type of data. */
export interface MovableQueue extends Pick<Queue, "name" | "waitUntilReady" | "getJobSchedulers"> {
  /** The backend that stores the queue's jobs. */
  getBackend(): IQueueBackend;
}

/** Options of `moveQueue`. */
export interface MoveOptions {
  /**
   * Ends the move with `aborted`: after the current batch, so that no job is in both queues, or while it waits for a
   * connection or for another call.
   */
  readonly signal?: AbortSignal | undefined;
  /** Called after each batch of up to 500 jobs. If it throws, the move ends with that error. */
  readonly onProgress?: ((progress: MoveProgress) => unknown) | undefined;
  /**
   * The `maxStalledCount` of the target's workers. A stalled job that exceeds it fails in the target. By default, such
   * a job gets one more attempt on Redis and PostgreSQL. Workers on Hearsay apply their own.
   */
  readonly maxStalledCount?: number | undefined;
}

/** How far one call of `moveQueue` has got. */
export interface MoveProgress {
  /** The jobs that it has moved. */
  readonly moved: number;
  /** The jobs that it has found, including those that it will skip. This grows if producers still add jobs. */
  readonly total: number;
}

/** A job or job scheduler that could not be moved. One that only waits for a worker's lock is not listed. */
export interface SkippedItem {
  /** Whether it is a job or a job scheduler. */
  readonly kind: "job" | "scheduler";
  /** Its ID in the source. */
  readonly id: string;
  /**
   * Why it stays in the source, and what to do:
   *
   * - `flow`: the job's flow waits for a child that has failed or is missing, has more than 10,000 unfinished jobs, or
   *   has a job on which a scheduler or `keepLastIfActive` depends. Retry or remove that child, or let the flow finish in
   *   the source.
   * - `id-taken`: the target has another job with its ID, or a copy whose data has changed. Remove one of the two.
   * - `refused`: the target can't store it, for example because of its size. Run, change or remove it in the source. If
   *   the target is full, only the first job or scheduler that had no space is listed.
   * - `started`: the source was resumed during the move, and a worker has started the job. It runs in both queues.
   * - `no-next-run`: the scheduler has ended, or its next run was deleted. An upsert on the target starts it anew.
   * - `scheduler`: the job is the next run of a scheduler that stays. See that scheduler's `code`.
   */
  readonly code: "flow" | "id-taken" | "refused" | "started" | "no-next-run" | "scheduler";
  /** The reason, in words. */
  readonly message: string;
}

/** Why something stays in the source. */
export type Skip = Omit<SkippedItem, "kind" | "id">;

/** A job that a move has deleted, because a job of the other queue has the same deduplication ID. */
export interface DeduplicatedJob {
  /** The queue that had the job. */
  readonly queue: "source" | "target";
  /** The job's ID in that queue. */
  readonly id: string;
  /** The deduplication ID that both jobs have. */
  readonly deduplicationId: string;
  /** The ID in the target of the job that takes its place. */
  readonly keptId: string;
}

/** What one call of `moveQueue` has done. */
export interface MoveReport {
  /**
   * Whether the source has nothing left to run: only completed and failed jobs, and schedulers that have ended. It
   * can't know of producers that still run.
   */
  readonly isComplete: boolean;
  /**
   * When to call again. It is set if the target is full, or if jobs have arrived during the move or are active. By
   * then, the locks of stopped workers have expired.
   */
  readonly retryAfterMs?: number;
  /** The jobs that this call has deleted as duplicates, in either queue. */
  readonly deduplicated: readonly DeduplicatedJob[];
  /**
   * The IDs that Redis still listed after it had evicted their jobs. This call has removed them. Unset if there were
   * none.
   */
  readonly evicted?: readonly string[];
  /** What this call has moved. A scheduler's next run moves with it, and is not counted as a job. The jobs of flows
   * count in whichever queue they are. */
  readonly moved: { readonly jobs: number; readonly schedulers: number };
  /**
   * What the source still has: its jobs by state, and its schedulers. An `active` job has a worker's valid lock. If it
   * is a scheduler's run, that scheduler stays too.
   */
  readonly left: Readonly<
    Record<
      "waiting" | "prioritized" | "delayed" | "active" | "waiting-children" | "completed" | "failed" | "schedulers",
      number
    >
  >;
  /** What else could not be moved, and why. */
  readonly skipped: readonly SkippedItem[];
}
