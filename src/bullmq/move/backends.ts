/** What a move needs beyond BullMQ's interface for backends, and therefore does differently on each of them. */
import type { IQueueBackend, JobJson, PostgresQueueBackend, RedisQueueBackend } from "bullmq";
import type { DueTimes } from "../reading.js";
import type { MovableQueue } from "./types.js";

/** Backends are told apart by their shape, because they may come from another copy of BullMQ or Hearsay. */
export function isHearsay(backend: IQueueBackend): backend is IQueueBackend & DueTimes {
  return "getDueTime" in backend;
}

function isRedis(backend: IQueueBackend): backend is RedisQueueBackend {
  return "client" in backend && "execCommand" in backend;
}

function isPostgres(backend: IQueueBackend): backend is PostgresQueueBackend {
  return "schema" in backend && "connection" in backend && "pool" in Object(backend.connection);
}

/** The low 12 bits of a score in Redis order the jobs within a millisecond. */
const scoresPerMs = 0x1000;

/**
 * When a delayed job is due, in milliseconds since 1970. Undefined if it is no longer delayed.
 *
 * A job has only its latest delay, but not the time of the failure or the `changeDelay` from which that delay counts. So
 * the time comes from the backend's storage, and is an estimate on an unknown backend.
 */
export async function dueTimeOf(queue: MovableQueue, job: JobJson): Promise<number | undefined> {
  const backend = queue.getBackend();
  if (isHearsay(backend)) return backend.getDueTime(job.id);
  if (isRedis(backend)) {
    const score = await (await backend.client).zscore(backend.toKey("delayed"), job.id);
    return score === null ? undefined : Math.floor(Number(score) / scoresPerMs);
  }
  if (!isPostgres(backend)) return (job.processedOn ?? job.timestamp) + (job.delay ?? 0);
  const { rows } = await backend.connection.pool.query<{ state: string; process_at_ms: string }>(
    "SELECT state, process_at_ms FROM job WHERE queue = $1 AND id = $2",
    [queue.name, job.id],
  );
  return rows[0]?.state === "delayed" ? Number(rows[0].process_at_ms) : undefined;
}

/** Removes a job whose scheduler, if any, is gone. @returns false if a worker has the job */
export async function removeJob(queue: MovableQueue, { id, repeatJobKey }: JobJson): Promise<boolean> {
  const backend = queue.getBackend();
  // PostgreSQL refuses to remove a scheduler's job even after that scheduler has been removed.
  if (repeatJobKey && isPostgres(backend))
    await backend.connection.pool.query("UPDATE job SET scheduler_id = NULL WHERE queue = $1 AND id = $2", [
      queue.name,
      id,
    ]);
  // It also answers 0 for a job that is already gone.
  return (await backend.remove(id, false)) > 0 || (await backend.getJobData(id)) === undefined;
}

/**
 * Whether an error is about one job or scheduler, and would recur: a limit of Hearsay, one of BullMQ's negative codes, or
 * PostgreSQL's classes for invalid data (22) and exceeded limits (54).
 */
export function isRefusal(error: unknown): error is Error {
  return /^(?:too-large|bad-option|-\d+|(?:22|54)\w{3})$/.test(String(Object(error).code));
}
