/** `hearsay queue add`, `retry`, `remove`, `pause` and `resume`. */
import { counted, printable } from "../../../observe/format.js";
import { exitFailed, exitFine } from "../../exit-codes.js";
import { usageFailure } from "../../failure.js";
import type { ObserverOptions } from "../../observer.js";
import { wholeInput } from "../../terminal/whole-input.js";
import { withObserverQueue } from "./observer-queue.js";

/** The options of `hearsay queue add`. Times are in milliseconds. */
export interface AddCommandOptions extends ObserverOptions {
  readonly delay?: number;
  readonly priority?: number;
  readonly dedupeKey?: string;
  readonly attempts?: number;
  readonly backoff?: number;
  readonly maxBackoff?: number;
  readonly attemptTimeout?: number;
}

/** Jobs that are retried or removed at a time. */
const batchSize = 1_000;

/** Adds a job and prints its id. Resolves with the exit code. */
export async function runAdd(name: string, text: string | undefined, options: AddCommandOptions): Promise<number> {
  const { delay: delayMs, priority, dedupeKey, attempts, attemptTimeout: timeoutMs, timeout: waitMs } = options;
  const backoff = { initialMs: options.backoff, maxMs: options.maxBackoff };
  const payload = text === "-" ? await wholeInput() : (text ?? "");
  return withObserverQueue(
    name,
    options,
    async (queue, output) => {
      const id = await queue.add(payload, { delayMs, priority, dedupeKey, attempts, backoff, timeoutMs, waitMs });
      output.line(printable(id));
      output.jsonLine({ id });
      return exitFine;
    },
    "add",
  );
}

/** Retries or removes jobs, and prints the id of each. Resolves with the exit code. */
export async function runJobs(
  action: "retry" | "remove",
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
    // Listed first: a retried job that fails again would otherwise come up again, without end.
    if (allFailed) for await (const { id } of queue.failed({ waitMs })) unique.add(id);
    if (allDoubtful) for await (const { id } of queue.failed({ waitMs, doubtful: true })) unique.add(id);
    const ids = [...unique];
    let changed = 0;
    const apply = async (id: string): Promise<void> => {
      const done = await queue[action](id, { waitMs });
      output.jsonLine({ id, done });
      if (done) {
        changed++;
        output.line(printable(id));
      } else output.warning(`there is no ${action === "retry" ? "failed job" : "job"} ${JSON.stringify(id)}`);
    };
    for (let from = 0; from < ids.length; from += batchSize) {
      await Promise.all(ids.slice(from, from + batchSize).map(apply));
      await output.waitForDrain();
    }
    output.note(`${action === "retry" ? "Retried" : "Removed"} ${counted(changed, "job")}`);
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
