/**
 * The `trace` attribute: a JSON array with the stacks of a job's failed attempts.
 *
 * The code and data of an `AnswerError` are stored as one more string in that array, so a retry replaces them together
 * with the stacks.
 */

const detailPrefix = "AnswerError detail: ";

/** @param detail - an `ErrorDetail` as JSON. @returns an empty string if there is nothing to store */
export function traceOf(stack: string | undefined, detail: string | undefined): string {
  const entries = [detail && detailPrefix + detail, stack].filter(Boolean);
  return entries.length === 0 ? "" : JSON.stringify(entries);
}

/** An import can have put any JSON into the attribute. */
function entriesIn(trace: string | undefined): unknown[] {
  const entries: unknown = trace && JSON.parse(trace);
  return Array.isArray(entries) ? entries : [];
}

/** The stack of the last failed attempt. */
export function lastStackIn(trace: string | undefined): string | undefined {
  const stack = entriesIn(trace).at(-1);
  return typeof stack === "string" && !stack.startsWith(detailPrefix) ? stack : undefined;
}

/** The `detail` that {@link traceOf} was given. */
export function detailIn(trace: string | undefined): string | undefined {
  const [first] = entriesIn(trace);
  return typeof first === "string" && first.startsWith(detailPrefix) ? first.slice(detailPrefix.length) : undefined;
}
