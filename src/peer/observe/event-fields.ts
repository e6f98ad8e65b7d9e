/** Events as JSON, for structured logs. */

import { stackWith } from "./error-details.ts";
import type { LoggedEvent } from "./events.ts";

/** The JSON fields of an event. A neighbor is given by its address and id. */
export function eventFields(event: LoggedEvent): object {
  const { type: _type, ...fields } = event;
  if ("peer" in fields) {
    const { id, address, dialect, status, epoch, incarnation, tags, isObserver } = fields.peer;
    return {
      peer: address,
      id,
      dialect,
      status,
      epoch,
      incarnation,
      tags,
      isObserver,
      ...("name" in fields && { task: fields.name }),
    };
  }
  // An Error serializes as an empty object, and other thrown values may not serialize at all.
  if (event.type === "handler-error" || event.type === "attempt-failed") {
    // The error's own message may quote the payload. The event's message ends with a redacted copy.
    const reason = event.message.replace(/^.*?" has failed: /s, "");
    return { ...fields, error: stackWith(event.error, reason) };
  }
  if (!("neighbor" in fields)) return fields;
  const { neighbor, ...rest } = fields;
  const { id, address, dialect } = neighbor;
  return { peer: address, id, dialect, ...rest };
}
