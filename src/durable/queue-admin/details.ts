/** What the tools show of jobs and schedules beyond the public API, including what BullMQ stores in its own form. */
import type { Peer } from "../../peer/api/peer.ts";
import type { JobInfo, Queue, QueueCallOptions, ScheduleInfo } from "../queue/index.ts";
import {
  checkedJob,
  defaultAttempts,
  defaultBackoff,
  isBullmqName,
  isOfBullmq,
  type JobRecord,
  JobSnapshot,
  readSchedules,
  settingsOf,
  viewsOf,
} from "../queue/internal.ts";
import { senderOf } from "./pages.ts";

/** Like `queue.get`, with the job's options under the names of the API that has added it. */
export async function jobWithOptions(
  peer: Peer,
  queue: Queue,
  keyOrId: string,
  call: QueueCallOptions,
): Promise<{ job: JobInfo; options: Record<string, unknown> } | undefined> {
  const { value, records } = await senderOf(peer, queue, call)("get", checkedJob(keyOrId));
  if (value === undefined) return undefined;
  const view = viewsOf(records)[0]!;
  return { job: new JobSnapshot(view, value.state, value.skewMs, value.startedAt), options: optionsIn(view.record) };
}

function optionsIn(record: JobRecord): Record<string, unknown> {
  const {
    adapter,
    attempts = defaultAttempts,
    backoff = defaultBackoff,
    timeoutMs,
    maxCrashes,
    replace,
  } = settingsOf(record);
  if (isOfBullmq(record)) return adapter as Record<string, unknown>;
  return {
    attempts,
    backoff,
    timeoutMs,
    maxCrashes,
    replace,
    delayMs: Math.max(0, record.dueAt - record.addedAt) || undefined,
    priority: record.priority || undefined,
    dedupeKey: record.dedupeKey || undefined,
  };
}

/**
 * Like `queue.schedules`, with the pattern or interval of BullMQ's job schedulers too. A pattern without a `timeZone`
 * follows the local time of its workers.
 */
export async function schedulesWithTiming(peer: Peer, queue: Queue, call: QueueCallOptions): Promise<ScheduleInfo[]> {
  const schedules = await readSchedules(senderOf(peer, queue, call));
  return schedules.map(({ name, timing, adapter, nextAt }) => ({ name, ...(timing ?? bullmqTiming(adapter)), nextAt }));
}

/** Reads the timing of a BullMQ job scheduler. The types are checked, because an import may have stored any JSON. */
function bullmqTiming(adapter: unknown): Omit<ScheduleInfo, "name" | "nextAt"> {
  const { every, pattern, tz }: Record<string, unknown> = Object(adapter);
  if (typeof every === "number" && every > 0) return { everyMs: every };
  return typeof pattern === "string" ? { cron: pattern, timeZone: typeof tz === "string" ? tz : undefined } : {};
}

/**
 * Whether BullMQ uses a queue. Applications can choose another prefix than `bull`, and native queues may have a colon in
 * their names too. So any other prefix counts only if BullMQ has stored its metadata in the queue.
 */
export async function isBullmqQueue(peer: Peer, queue: Queue, call: QueueCallOptions): Promise<boolean> {
  if (queue.name.startsWith("bull:")) return true;
  if (!isBullmqName(queue.name)) return false;
  const { value } = await senderOf(peer, queue, call)("settings", {});
  return Object.keys(value!.labels).length > 0;
}
