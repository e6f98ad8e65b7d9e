/** One of the two queues of a move, and the operations on it that all parts of a move share. */
import type { IQueueBackend, JobJson, PostgresQueueBackend, RedisQueueBackend } from "bullmq";
import { runKeyOf } from "../../../durable/queue/internal.ts";
import type { MoveWrites } from "../flows.ts";
import type { MoveReads } from "../reading.ts";
import { hearsayStorage } from "./storage/hearsay.ts";
import { postgresStorage } from "./storage/postgres.ts";
import { redisStorage } from "./storage/redis.ts";
import { type Storage, unknownStorage } from "./storage/storage.ts";
import type { MovableQueue } from "./types.ts";

/** A field of a queue's metadata. It tells a repeated move that the pause is not the application's. */
export const pauseField = "hearsay-paused-by-move";

/** Backends are told apart by their shape, because they may come from another copy of BullMQ or Hearsay. */
export function isHearsay(backend: IQueueBackend): backend is IQueueBackend & MoveReads & MoveWrites {
  return "getDueTime" in backend;
}

function isRedis(backend: IQueueBackend): backend is RedisQueueBackend {
  return "client" in backend && "execCommand" in backend;
}

function isPostgres(backend: IQueueBackend): backend is PostgresQueueBackend {
  return "schema" in backend && "connection" in backend && "pool" in Object(backend.connection);
}

function storageOf(backend: IQueueBackend, name: string): Storage {
  if (isHearsay(backend)) return hearsayStorage(backend);
  if (isRedis(backend)) return redisStorage(backend);
  return isPostgres(backend) ? postgresStorage(backend, name) : unknownStorage;
}

/** Whether a job in this state waits for its next attempt. */
export function isPending(state: string): boolean {
  return state === "waiting" || state === "prioritized" || state === "delayed";
}

/**
 * Whether an error is about one job or scheduler, and would recur: a limit of Hearsay, one of BullMQ's negative codes, or
 * PostgreSQL's classes for invalid data (22) and exceeded limits (54).
 */
export function isRefusal(error: unknown): error is Error {
  return /^(?:too-large|bad-option|-\d+|(?:22|54)\w{3})$/.test(String(Object(error).code));
}

/** Whether Hearsay has no space for what it was given. It has then stored none of it. */
export function isFull(error: unknown): error is Error {
  return Object(error).code === "busy";
}

/**
 * Like `Promise.all`, but it rejects only after all have settled. If a removal were still pending after a move has
 * ended, one in the opposite direction would see that job as already copied, and delete it too.
 */
export async function allEnded<Value>(promises: readonly Promise<Value>[]): Promise<Value[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}

/** The source or the target. */
export class Side {
  readonly queue: MovableQueue;
  readonly backend: IQueueBackend;
  readonly storage: Storage;
  /** Whether this call has begun to pause the queue, and has not seen that pause end. */
  mayBePaused = false;

  constructor(queue: MovableQueue) {
    this.queue = queue;
    this.backend = queue.getBackend();
    this.storage = storageOf(this.backend, queue.name);
  }

  /** Whether the queue's metadata has one of these fields. */
  async hasAny(fields: string[]): Promise<boolean> {
    return (await this.backend.getQueueMetaFields(fields)).some(Boolean);
  }

  /** Reads a job. Redis leaves out its ID, and its scripts can write single fields of a job that it has evicted. */
  async read(id: string): Promise<JobJson | undefined> {
    const job = await this.backend.getJobData(id);
    return job === undefined || Number.isNaN(job.timestamp) ? undefined : { ...job, id };
  }

  /** Whether a job is the run on which its scheduler depends. */
  async isNextRun({ id, repeatJobKey }: JobJson): Promise<boolean> {
    if (!repeatJobKey) return false;
    const [, next] = await this.backend.getJobScheduler(repeatJobKey);
    return Boolean(next) && runKeyOf(repeatJobKey, Number(next)) === id;
  }

  /** Removes a job, and the scheduler whose next run it is. @returns false if a worker has the job */
  async remove(job: JobJson): Promise<boolean> {
    // Removing a scheduler leaves a run that is already waiting.
    if (await this.isNextRun(job)) await this.backend.removeJobScheduler(job.repeatJobKey!);
    await this.storage.prepareRemoval(job);
    // `remove` also returns 0 for a job that is already gone.
    return (await this.backend.remove(job.id, false)) > 0 || (await this.backend.getJobData(job.id)) === undefined;
  }

  /** Gives a job another due time, unless it is gone or no longer delayed. */
  async postpone({ id }: JobJson, dueAt: number): Promise<void> {
    await this.backend.changeDelay(id, Math.max(0, dueAt - Date.now())).catch((error) => {
      if (!isRefusal(error)) throw error;
    });
  }

  /** Keeps workers from starting jobs. @returns false if the queue was paused already */
  async pause(): Promise<boolean> {
    if (await this.backend.hasQueueMetaField("paused")) return false;
    await this.backend.setQueueMeta({ [pauseField]: 1 });
    this.mayBePaused = true;
    await this.backend.pause(true);
    return true;
  }

  /** Resumes the queue if a move has paused it. */
  async endPause(): Promise<void> {
    const isPaused = await this.backend.hasQueueMetaField(pauseField);
    if (isPaused) await this.backend.pause(false);
    this.mayBePaused = false;
    if (isPaused) await this.backend.removeQueueMetaFields([pauseField]);
  }

  /** Makes a change of several steps, none of which a worker may see. After an error, the queue stays paused. */
  async whilePaused<Value>(change: () => Promise<Value>): Promise<Value> {
    const hasPaused = await this.pause();
    const value = await change();
    if (hasPaused) await this.endPause();
    return value;
  }
}
