/**
 * The catalog of a deployment is a queue without jobs. It has one label for each queue that exists, so that directories
 * without a queue's file can tell a new queue from one whose machines are out of reach.
 *
 * Specification: docs/internals/protocol/queues.md, "Founding".
 */
import type { CopyLog } from "./deletion.ts";
import type { Store } from "./store.ts";

const catalogName = "hearsay/catalog";
/** A queue's name has at most 200 bytes. Services whose names differ only beyond this length share a catalog. */
const serviceMaxLength = 150;
const labelPrefix = "queue/";

/**
 * The name of the catalog for a directory with these services. Each service has its own, because it must not depend on
 * the disks of another.
 */
export function catalogNameOf(services: readonly string[] = []): string {
  const [first] = services;
  return first === undefined
    ? catalogName
    : `${catalogName}/${first.replace(/[^\w.-]/g, "_").slice(0, serviceMaxLength)}`;
}

/** Whether a queue is a catalog. Applications can't open those, and lists of queues leave them out. */
export function isCatalog(queue: string): boolean {
  return queue === catalogName || queue.startsWith(`${catalogName}/`);
}

/** The name of a queue's label in a catalog. */
export function labelOf(queue: string): string {
  return labelPrefix + queue;
}

/**
 * The value of a queue's label. It has the voters, and the last term of the copy that was entered, which shows whether a
 * tombstone is later.
 */
export function entryText({ voters, history }: CopyLog): string {
  return JSON.stringify({ voters, history: history.slice(-1) });
}

/** Parses the value of a queue's label. */
export function parseEntry(text: string): CopyLog {
  return JSON.parse(text);
}

/** The value of a queue's label in one copy of a catalog. It may be outdated, or not confirmed yet. */
export function entryIn({ entries }: Store, queue: string): string | undefined {
  return entries.value<string>("label", labelOf(queue));
}

/** The queues in one copy of a catalog, with the values of their labels. */
export function entriesIn({ entries }: Store): [queue: string, text: string][] {
  return entries.values<string>("label").map(([label, text]) => [label.slice(labelPrefix.length), text]);
}
