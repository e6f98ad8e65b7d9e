/** The errors of calls to a queue. */
import { HearsayError } from "../../../peer/api/errors.ts";
import { titleOf } from "../model/store-name.ts";
import { type CommandResult, errorRefusals } from "../protocol/commands.ts";

/** The `closed` error, which does not say whether the handle or its peer was closed. */
export function queueClosedError(name: string): HearsayError {
  return new HearsayError("closed", `${titleOf(name)} or its peer has been closed`);
}

/**
 * The error for a refusal that rejects its call. Undefined for a success, and for a refusal that the caller handles.
 */
export function errorOf(queue: string, { refusal, reason }: CommandResult): HearsayError | undefined {
  const code = refusal && errorRefusals.find((one) => one === refusal);
  const verdict =
    code === "busy" ? "is full" : code === "timeout" ? "has not confirmed the call" : "has refused the call";
  return code && new HearsayError(code, `${titleOf(queue)} ${verdict}: ${reason}`);
}
