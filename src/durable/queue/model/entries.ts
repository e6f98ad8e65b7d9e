/** The named values of a queue: its settings, labels, schedules and deduplication windows. */

/** An entry's name is its kind, a colon, and a name within that kind. */
export type EntryKind = "setting" | "label" | "schedule" | "dedupe" | "rate" | "history";

/** The value of a `dedupe` entry: the job that opened the deduplication window. That job may no longer be stored. */
export interface DedupeWindow {
  readonly id: string;
  readonly name: string;
}

/** The label with the number of the Redis database whose jobs a queue of BullMQ has. */
export const databaseLabel = "hearsay.db";

/**
 * Whether a label is that one, or lists a database that has its own queue. These outlast an obliteration, because
 * running processes rely on them, and another database could otherwise take over the queue.
 */
export function isDatabaseLabel(name: string): boolean {
  return name === databaseLabel || name.startsWith(`${databaseLabel}.`);
}
