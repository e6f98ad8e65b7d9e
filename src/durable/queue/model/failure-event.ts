/** Describes a failed attempt to the application and its logger. */
import type { AttemptFailedEvent } from "../../../peer/api/events/attempt-failed-event.ts";

/** @param reason - the text of the error, without anything from the payload */
export function failureEventOf(
  failure: Omit<AttemptFailedEvent, "type" | "message">,
  reason: string,
): AttemptFailedEvent {
  const { queue, jobId, attempt, isLast } = failure;
  const which = isLast ? `the last attempt (${attempt})` : `attempt ${attempt}`;
  const message = `${which} of the job ${jobId} in the queue ${JSON.stringify(queue)} has failed: ${reason}`;
  return { type: "attempt-failed", ...failure, message };
}
