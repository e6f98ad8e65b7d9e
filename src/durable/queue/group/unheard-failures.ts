/** Warns about failing jobs that nothing listens for. Without this, a bug in a handler would print nothing at all. */

import { HearsayError } from "../../../peer/api/errors.ts";
import { WarningLimit } from "../../../peer/api/events/warning-limit.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import { failureEventOf } from "../model/failure-event.ts";
import type { Crash } from "../protocol/messages.ts";
import type { Group } from "./group.ts";

/** A single crash may be a deployment or a lost machine. From this many on, the job itself is the likely cause. */
export const repeatedCrashes = 2;

/** `retry`: the first attempt has failed, and another follows. `failure`: the last one has. `crash`: workers keep dying. */
type Kind = "retry" | "failure" | "crash";

/**
 * The rate limits for warnings. Retries are far more frequent than the other kinds, so they have a separate limit, and
 * can't crowd the others out.
 */
const limits = new WeakMap<ExtensionHooks, Record<"retries" | "others", WarningLimit>>();

/** Whether some process listens to the queue's events. */
export function hasQueueListener({ members }: Group): boolean {
  return members.some(({ listens }) => listens);
}

/**
 * Prints a warning, unless the rate limit is exhausted.
 *
 * @param describe - called only if the warning is printed
 * @param frames - likewise: the stack of the handler's error
 * @returns whether it was printed
 */
export function warnOfUnheard(
  { hooks, queue, schedule }: Group,
  kind: Kind,
  describe: () => string,
  frames?: () => string[],
): boolean {
  if (!limits.has(hooks)) limits.set(hooks, { retries: new WarningLimit(), others: new WarningLimit() });
  const limit = limits.get(hooks)![kind === "retry" ? "retries" : "others"];
  const text = limit.admit(`${kind} ${queue}`, schedule.now, describe);
  if (text !== undefined) hooks.warn(text, frames?.());
  return text !== undefined;
}

/**
 * Like {@link warnOfUnheard}, for a failed attempt. It prints nothing if the event `attempt-failed` has a listener or a
 * logger. A listener of the queue only hears of a job's last attempt, so it does not suppress the warning about a
 * retry.
 */
export function warnOfUnheardAttempt(group: Group, kind: Kind, message: string, frames?: () => string[]): void {
  if (group.hooks.hasListener("attempt-failed") || (kind !== "retry" && hasQueueListener(group))) return;
  const remedy = 'To see every failure, give createPeer a logger, or listen with peer.on("attempt-failed")';
  warnOfUnheard(group, kind, () => `${message}. ${remedy}`, frames);
}

/** Emits `attempt-failed` for an attempt whose worker can't, and warns if the job may be the cause. */
export function reportCrash(group: Group, { jobId, attempt, crashes, isLast, error }: Crash): void {
  const failure = { queue: group.queue, jobId, attempt, isLast, error: new HearsayError("gone", error) };
  const event = failureEventOf(failure, error);
  group.hooks.emit(event);
  if (isLast) warnOfUnheardAttempt(group, "failure", event.message);
  else if (crashes >= repeatedCrashes)
    warnOfUnheardAttempt(
      group,
      "crash",
      `${event.message}. The job has lost ${crashes} workers, and may be crashing them`,
    );
}
