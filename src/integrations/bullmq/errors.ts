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
    case "has-children":
      throw codedError(-4, `Job ${jobId} has pending dependencies. ${operation}`);
    case "failed-child": {
      const message = `Cannot complete job ${jobId} because it has at least one failed child. ${operation}`;
      // This name keeps BullMQ from retrying the job.
      throw Object.assign(codedError(-9, message), { name: "UnrecoverableError" });
    }
    default:
      throw codedError(-3, `Job ${jobId} is not in the ${state} state. ${operation}`);
  }
}

/** BullMQ recognizes the end of a connection by this message, and then emits no `error`. */
export function connectionClosedError(): HearsayError {
  return new HearsayError("closed", "Connection is closed.");
}

/** BullMQ's codes for a job that its parent has refused. */
export const parentCodes = { "no-parent": -5, "other-parent": -7 } as const;

/** The error that goes with one of those codes. @param operation - BullMQ's name for the command */
export function parentError(
  refusal: keyof typeof parentCodes,
  parentKey: string | undefined,
  operation: string,
): Error {
  const what =
    refusal === "no-parent"
      ? `Missing key for parent job ${parentKey}`
      : `The parent job ${parentKey} cannot be replaced`;
  return codedError(parentCodes[refusal], `${what}. ${operation}`);
}
