/** The subcommands of `hearsay queue` that change jobs and schedules, and `pause` and `resume`. */

import type { Queue } from "../../../../durable/queue/index.ts";
import { isBullmqQueue } from "../../../../durable/queue-admin/details.ts";
import { addJob } from "../../../../durable/queue-admin/pages.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { counted, printable } from "../../../../peer/observe/format.ts";
import { exitFailed, exitFine } from "../../exit-codes.ts";
import { usageFailure } from "../../failure.ts";
import type { ObserverOptions } from "../../observer.ts";
import { wholeInput } from "../../terminal/whole-input.ts";
import { missingFailure, withObserverQueue } from "./observer-queue.ts";

/** The options of `hearsay queue add`. Times are in milliseconds. */
export interface AddCommandOptions extends ObserverOptions {
  readonly key?: string;
  readonly name?: string;
  readonly delay?: number;
  readonly priority?: number;
  readonly dedupeKey?: string;
  readonly group?: string;
  readonly attempts?: number;
  readonly backoff?: number;
  readonly maxBackoff?: number;
  readonly attemptTimeout?: number;
}

/** Maximum number of jobs whose changes are in flight together. */
const batchSize = 1_000;

const wordsOf = {
  retry: { wanted: "failed job", done: "Retried" },
  promote: { wanted: "delayed or waiting job", done: "Promoted" },
  remove: { wanted: "job", done: "Removed" },
} as const;

/** Adds a job and prints its id. Resolves with the exit code. */
export async function runAdd(name: string, text: string | undefined, options: AddCommandOptions): Promise<number> {
  const { delay: delayMs, priority, dedupeKey, attempts, attemptTimeout: timeoutMs, timeout: waitMs } = options;
  const backoff = { initialMs: options.backoff, maxMs: options.maxBackoff };
  const payload = text === "-" ? await wholeInput() : (text ?? (options.name === undefined ? "" : "{}"));
  return withObserverQueue(
    name,
    options,
    async (queue, output, peer) => {
      const given = {
        name: options.name,
        key: options.key,
        delayMs,
        priority,
        dedupeKey,
        group: options.group,
        attempts,
        backoff,
        timeoutMs,
      };
      const warning = await jsonWarning(peer, queue, payload, waitMs);
      const { id } = await addJob(peer, queue, payload, { ...given, waitMs });
      if (warning !== undefined) output.warning(`${warning}; with --name, such a job is refused`);
      output.line(printable(id));
      output.jsonLine({ id });
      return exitFine;
    },
    "add",
  );
}

/**
 * Returns a warning if a payload for a BullMQ queue is not JSON. That is allowed without `--name`, but is probably a
 * typo.
 */
async function jsonWarning(
  peer: Peer,
  queue: Queue,
  payload: string | Uint8Array,
  waitMs: number,
): Promise<string | undefined> {
  try {
    JSON.parse(Buffer.from(payload).toString());
    return undefined;
  } catch {
    if (!(await isBullmqQueue(peer, queue, { waitMs }))) return undefined;
    return "the payload is not valid JSON, so BullMQ's workers get it as a string in job.data";
  }
}

/** Replaces a job's payload. Resolves with the exit code. */
export async function runUpdate(name: string, job: string, text: string, options: ObserverOptions): Promise<number> {
  const payload = text === "-" ? await wholeInput() : text;
  return withObserverQueue(name, options, async (queue, output, peer) => {
    const warning = await jsonWarning(peer, queue, payload, options.timeout);
    if (!(await queue.update(job, { payload }, { waitMs: options.timeout })))
      throw missingFailure(output, name, "job", job);
    if (warning !== undefined) output.warning(warning);
    output.note(`Updated ${job}`);
    output.jsonLine({ id: job, done: true });
    return exitFine;
  });
}

/** Adds an extra run of a schedule, and prints its id. Resolves with the exit code. */
export function runExtraRun(name: string, schedule: string, options: ObserverOptions): Promise<number> {
  return withObserverQueue(name, options, async (queue, output) => {
    const id = await queue.runSchedule(schedule, { waitMs: options.timeout });
    if (id === undefined) throw missingFailure(output, name, "schedule", schedule);
    output.line(printable(id));
    output.jsonLine({ id });
    return exitFine;
  });
}

/** Deletes a schedule. Resolves with the exit code. */
export function runUnschedule(name: string, schedule: string, options: ObserverOptions): Promise<number> {
  return withObserverQueue(name, options, async (queue, output) => {
    if (!(await queue.unschedule(schedule, { waitMs: options.timeout })))
      throw missingFailure(output, name, "schedule", schedule);
    output.note(`Removed the schedule ${schedule}`);
    output.jsonLine({ schedule, done: true });
    return exitFine;
  });
}

/** Retries, promotes or removes jobs, and prints the id of each. Resolves with the exit code. */
export async function runJobs(
  action: keyof typeof wordsOf,
  name: string,
  given: readonly string[],
  options: ObserverOptions & { readonly allFailed?: boolean; readonly allDoubtful?: boolean },
): Promise<number> {
  const { allFailed = false, allDoubtful = false, timeout: waitMs } = options;
  const isAll = allFailed || allDoubtful;
  if (isAll ? given.length > 0 : given.length === 0) {
    throw usageFailure(`give either job ids or --all-failed; see hearsay queue ${action} --help`);
  }
  return withObserverQueue(name, options, async (queue, output) => {
    const unique = new Set(given);
    // All ids are listed before the first change. Otherwise a retried job that fails again could be listed without end.
    if (allFailed) for await (const { id } of queue.failed({ waitMs })) unique.add(id);
    if (allDoubtful) for await (const { id } of queue.failed({ waitMs, doubtful: true })) unique.add(id);
    const ids = [...unique];
    let changed = 0;
    const apply = async (id: string): Promise<void> => {
      // A listed job may be gone by now, and a string would then match another job that has this id as its key.
      const done = await queue[action](isAll ? { id } : id, { waitMs });
      output.jsonLine({ id, done });
      if (done) {
        changed++;
        output.line(printable(id));
      } else output.warning(`there is no ${wordsOf[action].wanted} ${JSON.stringify(id)}`);
    };
    for (let from = 0; from < ids.length; from += batchSize) {
      await Promise.all(ids.slice(from, from + batchSize).map(apply));
      await output.waitForDrain();
    }
    output.note(`${wordsOf[action].done} ${counted(changed, "job")}`);
    return isAll || changed === ids.length ? exitFine : exitFailed;
  });
}

/** Pauses or resumes a queue. Resolves with the exit code. */
export function runPause(action: "pause" | "resume", name: string, options: ObserverOptions): Promise<number> {
  return withObserverQueue(name, options, async (queue, output) => {
    await queue[action]({ waitMs: options.timeout });
    const isPaused = action === "pause";
    output.note(`${isPaused ? "Paused" : "Resumed"} ${name}`);
    output.jsonLine({ name, isPaused });
    return exitFine;
  });
}
