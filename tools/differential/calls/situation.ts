/** What an accepted difference may look at to decide whether it applies. All of it comes from Redis. */
import type { Redis } from "ioredis";
import { type Data, dedupeIds, type JobView, queueName, type Side, type Snapshot } from "../side.ts";
import type { Call } from "./program.ts";

/** A job that `keepLastIfActive` will add once the holder of its deduplication ID has ended. */
export interface Follower {
  readonly dedupeId: string;
  readonly id: string;
  readonly data: Data;
}

/** A call that is about to be made. IDs and times are Redis's own. */
export interface Situation {
  readonly call: Call;
  /** The job on which the call acts. */
  readonly job: JobView | undefined;
  readonly queue: Snapshot;
  readonly now: number;
  readonly followers: readonly Follower[];
  /** By deduplication ID, the rest of its window in milliseconds. Negative if it has none. */
  readonly windows: Readonly<Record<string, number>>;
  /** The prioritized jobs that were put in front of their priority. */
  readonly putFirst: readonly JobView[];
}

/** A prioritized job's score is its priority times this number, plus a counter that is 0 if it was put first. */
const scoresPerPriority = 2 ** 32;

/** Reads the parts of a situation that BullMQ's API does not show. */
export async function readHidden(
  client: Redis,
  { prefix }: Side,
  queue: Snapshot,
): Promise<Pick<Situation, "followers" | "windows" | "putFirst">> {
  const base = `${prefix}:${queueName}`;
  const [parked, windows, scores] = await Promise.all([
    Promise.all(dedupeIds.map((id) => client.hmget(`${base}:dn:${id}`, "jid", "data"))),
    Promise.all(dedupeIds.map(async (id) => [id, await client.pttl(`${base}:de:${id}`)] as const)),
    Promise.all(queue.prioritized.map(({ id }) => client.zscore(`${base}:prioritized`, id))),
  ]);
  return {
    followers: parked.flatMap(([id, data], index) =>
      id ? { dedupeId: dedupeIds[index]!, id, data: JSON.parse(data!) } : [],
    ),
    windows: Object.fromEntries(windows),
    putFirst: queue.prioritized.filter((_job, index) => Number(scores[index]) % scoresPerPriority === 0),
  };
}

/** Whether a job is the next run of a scheduler that exists. */
export function isNextRun({ schedulers }: Snapshot, { id }: JobView): boolean {
  return schedulers.some(({ key, next }) => id === `repeat:${key}:${next}`);
}
