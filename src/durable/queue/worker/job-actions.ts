/** What a handler can do with its job besides finishing it. */
import { HearsayError } from "../../../peer/api/errors.ts";
import { emptiedPartOf, plainDataAdvice } from "../../../peer/api/messages/json-changes.ts";
import { readJson } from "../../../peer/api/messages/payload.ts";
import type { Client } from "../client/client.ts";
import type { Group } from "../group/group.ts";
import { attributeRecords } from "../model/attributes.ts";
import { badOption, delayOf } from "../options.ts";
import type { JobActions } from "./jobs.ts";

/**
 * Converts a result or a progress to JSON. A value from `json()` is accepted too, as from a responder.
 *
 * @throws HearsayError
 */
export function jsonOf(what: "result" | "progress", value: unknown, maxBytes: number): string {
  let text: string | undefined;
  let cause: unknown;
  try {
    text = JSON.stringify(value instanceof Uint8Array ? readJson(value) : value);
  } catch (error) {
    cause = error;
  }
  if (text === undefined) throw new HearsayError("bad-payload", `the ${what} can't be written as JSON`, { cause });
  const bytes = Buffer.byteLength(what + text);
  if (bytes > maxBytes)
    throw new HearsayError("too-large", `the ${what} has ${bytes} bytes, and the limit is ${maxBytes}`);
  return text;
}

function progressOf(value: unknown, maxBytes: number): string {
  const text = jsonOf("progress", value, maxBytes);
  const emptied = emptiedPartOf(value);
  if (emptied === undefined) return text;
  throw new HearsayError("bad-payload", `JSON can't hold the ${emptied} in the progress: ${plainDataAdvice}`);
}

/** The errors that say that a value is not stored although its job and its queue are there. */
const refusals: ReadonlySet<unknown> = new Set(["too-large", "bad-payload", "bad-option", "busy"]);

/** Implements `progress`, `log` and `postpone` for the jobs of one worker. */
export function jobActions(group: Group, client: Client, postpone: JobActions["postpone"]): JobActions {
  /**
   * Marks a call's rejection as handled. Handlers seldom await progress or a log line, and an unhandled rejection would
   * end their process. For the same reason, the first refused value causes a warning.
   */
  function optional(call: () => Promise<unknown>): Promise<void> {
    const promise = (async () => void (await call()))();
    promise.catch((error) => {
      if (!refusals.has(error?.code)) return;
      const what = `the progress or a log line of a job of the queue ${JSON.stringify(group.queue)} is not stored`;
      group.hooks.handlerWarnings.droppedResult(client, group.queue, () => `${what}: ${error.message}`);
    });
    return promise;
  }

  return {
    progress: (job, value) =>
      optional(() =>
        client.command(
          job,
          "annotate",
          { job: job.id, by: "id" },
          { records: attributeRecords({ progress: progressOf(value, group.jobMaxBytes) }) },
        ),
      ),
    log: (job, line) =>
      optional(() => {
        if (typeof line !== "string") throw badOption("a line of the log", "a string", line);
        return client.command(job, "log", { job: job.id, by: "id" }, { records: attributeRecords({ line }) });
      }),
    postpone: (job, delayMs) => postpone(job, delayOf({ delayMs })),
  };
}
