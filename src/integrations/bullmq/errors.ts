/** The errors that BullMQ and its applications expect. They compare codes and messages, so both are BullMQ's. */

import type { Refusal } from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";

/** An error with one of BullMQ's negative codes. */
export function codedError(code: number, message: string): Error {
  return Object.assign(new Error(message), { code });
}

/**
 * Throws the error for a refused command, if it was refused.
 *
 * @param operation - BullMQ's name for the command
 * @param state - the state that the job had to be in
 */
export function mustSucceed(refusal: Refusal | undefined, jobId: string, operation: string, state = "active"): void {
  switch (refusal) {
    case undefined:
      return;
    case "missing":
      throw codedError(-1, `Missing key for job ${jobId}. ${operation}`);
    case "unclaimed":
      throw codedError(-2, `Missing lock for job ${jobId}. ${operation}`);
    case "claimed":
      throw codedError(-6, `Lock mismatch for job ${jobId}. Cmd ${operation} from ${state}`);
    case "scheduled":
      throw codedError(-8, `Job ${jobId} belongs to a job scheduler and cannot be removed directly. ${operation}`);
    default:
      throw codedError(-3, `Job ${jobId} is not in the ${state} state. ${operation}`);
  }
}

/** BullMQ recognizes the end of a connection by this message, and then emits no `error`. */
export function connectionClosedError(): HearsayError {
  return new HearsayError("closed", "Connection is closed.");
}

/** The error for anything that needs parents or children. */
export function flowError(): HearsayError {
  return new HearsayError(
    "bad-option",
    "Hearsay does not support BullMQ's flows, because they span queues: add the next job from the processor instead",
  );
}
