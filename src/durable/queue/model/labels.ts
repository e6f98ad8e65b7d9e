/** The labels of a queue that the queue itself knows. */

/** The label with the number of the Redis database whose jobs a queue of BullMQ has. */
export const databaseLabel = "hearsay.db";

/**
 * Whether a label is that one, or lists a database that has its own queue. These outlast an obliteration, because
 * running processes rely on them, and another database could otherwise take over the queue.
 */
export function isDatabaseLabel(name: string): boolean {
  return name === databaseLabel || name.startsWith(`${databaseLabel}.`);
}
