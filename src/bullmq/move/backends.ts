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

/** Moves a job from one of two lists to a sorted set. It searches the lists from their oldest job. */
const unlist = {
  numberOfKeys: 3,
  lua: `if redis.call("LREM", KEYS[1], -1, ARGV[1]) == 1 or redis.call("LREM", KEYS[2], -1, ARGV[1]) == 1 then
    redis.call("ZADD", KEYS[3], 0, ARGV[1])
  end`,
};
const clientsWithUnlist = new WeakSet<object>();

/**
 * Moves a waiting job to Redis's set of prioritized jobs before it is removed. To remove a waiting job, BullMQ searches
 * Redis's list from the newest job. A move takes the oldest first, so it would need quadratic time. BullMQ checks the
 * prioritized set first, which avoids the search. If a crash leaves the job in that set, it can still run or be moved.
 */
async function makeCheapToRemove(backend: RedisQueueBackend, id: string): Promise<void> {
  const client = await backend.client;
  if (!clientsWithUnlist.has(client)) client.defineCommand("hearsayUnlist", unlist);
  clientsWithUnlist.add(client);
  const keys = ["paused", "wait", "prioritized"].map((name) => backend.toKey(name));
  await client.runCommand("hearsayUnlist", [...keys, id]);
}

/** Removes a job whose scheduler, if any, is gone. @returns false if a worker has the job */
export async function removeJob(queue: MovableQueue, { id, opts, repeatJobKey }: JobJson): Promise<boolean> {
  const backend = queue.getBackend();
  // Jobs with `lifo` move in reverse, which suits BullMQ's search.
  if (isRedis(backend) && !opts.lifo) await makeCheapToRemove(backend, id);
  // PostgreSQL refuses to remove a scheduler's job even after that scheduler has been removed.
  if (repeatJobKey && isPostgres(backend))
    await backend.connection.pool.query("UPDATE job SET scheduler_id = NULL WHERE queue = $1 AND id = $2", [
      queue.name,
      id,
    ]);
  // `remove` also returns 0 for a job that is already gone.
  return (await backend.remove(id, false)) > 0 || (await backend.getJobData(id)) === undefined;
}

/**
 * Whether an error is about one job or scheduler, and would recur: a limit of Hearsay, one of BullMQ's negative codes, or
 * PostgreSQL's classes for invalid data (22) and exceeded limits (54).
 */
export function isRefusal(error: unknown): error is Error {
  return /^(?:too-large|bad-option|-\d+|(?:22|54)\w{3})$/.test(String(Object(error).code));
}
