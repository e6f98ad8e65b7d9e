/** Finds the parts of a result that `JSON.stringify` drops without an error, as it turns a `Map` into `{}`. */
import type { Group } from "../group/group.js";

/** Objects of these classes are written faithfully even if they have no properties. */
const writableClasses = new Set(["Object", "Array", "Number", "String", "Boolean"]);

/** Warns, once for each open queue, if a handler's value is not fully contained in its JSON `text`. */
export function warnOfLossyResult(group: Group, value: unknown, text: string | undefined): void {
  const { hooks, queue } = group;
  hooks.handlerWarnings.droppedResult(group, queue, () => {
    const lost = lostPartOf(value, text);
    if (lost === undefined) return undefined;
    const what = `a job of the queue ${JSON.stringify(queue)} is completed, but JSON can't hold the ${lost} in its result`;
    return `${what}. Return plain objects and arrays, or nothing`;
  });
}

function lostPartOf(value: unknown, text: string | undefined): string | undefined {
  if (text === undefined) return value === undefined ? undefined : typeof value;
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return undefined;
  if (Symbol.asyncIterator in value && !("toJSON" in value)) return "stream";
  // A replacer is slow, so it runs only if the text has an empty object.
  if (!text.includes("{}")) return undefined;
  let lost: string | undefined;
  try {
    JSON.stringify(value, (_key, part: unknown) => {
      if (typeof part !== "object" || part === null) return part;
      const name = Object.prototype.toString.call(part).slice("[object ".length, -1);
      if (!writableClasses.has(name) && Object.keys(part).length === 0) lost ??= name;
      return part;
    });
  } catch {
    // A getter has thrown at the second reading. The result is already written, and must not fail because of a check.
  }
  return lost;
}
