/** Finds where two observations differ. */
import { isDeepStrictEqual } from "node:util";

/** Where Hearsay differs from Redis, with what each has there. */
export interface Difference {
  /** The call, or the stage of a move, after which it appeared. */
  readonly after: string;
  /** A path such as `queue.waiting[].delay`. */
  readonly where: string;
  readonly wanted: unknown;
  readonly saw: unknown;
}

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null;

/** A short name for an event, a scheduler or a job. */
function labelOf(item: unknown): unknown {
  return isObject(item) ? (item.type ?? item.key ?? (isObject(item.data) ? item.data.n : undefined) ?? item.id) : item;
}

/** The first place at which two values differ. Lists with different items are shown by the names of those items. */
export function firstDifference(wanted: unknown, saw: unknown, where = ""): Omit<Difference, "after"> | undefined {
  if (isDeepStrictEqual(wanted, saw)) return undefined;
  if (!isObject(wanted) || !isObject(saw)) return { where, wanted, saw };
  if (Array.isArray(wanted) && Array.isArray(saw)) {
    const labels = { wanted: wanted.map(labelOf), saw: saw.map(labelOf) };
    if (!isDeepStrictEqual(labels.wanted, labels.saw)) return { where, ...labels };
  }
  for (const key of new Set([...Object.keys(wanted), ...Object.keys(saw)])) {
    const inner = Array.isArray(wanted) ? `${where}[]` : where === "" ? key : `${where}.${key}`;
    const found = firstDifference(wanted[key], saw[key], inner);
    if (found !== undefined) return found;
  }
  return undefined;
}
