/** The errors of calls to a queue. */
import { HearsayError } from "../../api/errors.js";
import { type CommandResult, errorRefusals } from "../protocol/commands.js";

/** The error of calls to a closed queue. */
export function queueClosedError(name: string): HearsayError {
  return new HearsayError("closed", `the queue ${JSON.stringify(name)} or its peer has been closed`);
}

/** The error for a refusal that no caller expects. Undefined for any other result. */
export function errorOf(queue: string, { refusal, reason }: CommandResult): HearsayError | undefined {
  const code = refusal && errorRefusals.find((one) => one === refusal);
  return (
    code &&
    new HearsayError(
      code,
      `the queue ${JSON.stringify(queue)} ${code === "busy" ? "is full" : "has refused the call"}: ${reason}`,
    )
  );
}
