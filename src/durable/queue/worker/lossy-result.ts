/** Reports the results of jobs that `JSON.stringify` empties without an error, as it turns a `Map` into `{}`. */
import { emptiedPartOf } from "../../../peer/api/messages/json-changes.ts";
import type { Group } from "../group/group.ts";

/** Warns, once for each open queue, if a handler's value is not fully contained in its JSON `text`. */
export function warnOfLossyResult(group: Group, value: unknown, text: string | undefined): void {
  const { hooks, queue } = group;
  hooks.handlerWarnings.droppedResult(group, queue, () => {
    const loss = lossOf(value, text);
    return loss && `a job of the queue ${JSON.stringify(queue)} is completed, but ${loss}`;
  });
}

/** What a handler's value loses in its JSON `text`, and the remedy. Undefined if it loses nothing. */
export function lossOf(value: unknown, text: string | undefined): string | undefined {
  const lost = lostPartOf(value, text);
  return lost && `JSON can't hold the ${lost} in its result. Return plain objects and arrays, or nothing`;
}

function lostPartOf(value: unknown, text: string | undefined): string | undefined {
  if (text === undefined) return value === undefined ? undefined : typeof value;
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return undefined;
  if (Symbol.asyncIterator in value && !("toJSON" in value)) return "stream";
  return emptiedPartOf(value);
}
