/**
 * A key-value store is a queue without jobs, under a reserved name. It thereby has the clients, the status and
 * the commands for operators of a queue.
 *
 * Specification: docs/internals/protocol/stores.md.
 */

import { shellWord } from "./shell-word.ts";

const prefix = "hearsay/keys/";

/** The limit for the name of a store, in bytes of UTF-8. With its prefix, it must be a valid name of a queue. */
export const storeNameMaxBytes = 180;

/** The name of the queue that holds a store. */
export function queueOfStore(store: string): string {
  return prefix + store;
}

/** Whether a queue holds a store. Applications can't open those as queues, and lists of queues leave them out. */
export function isStore(queue: string): boolean {
  return queue.startsWith(prefix);
}

/** The name of the store that a queue holds. Undefined for any other queue. */
export function storeOfQueue(queue: string): string | undefined {
  return isStore(queue) ? queue.slice(prefix.length) : undefined;
}

/** What messages call a queue or store, such as `the queue "mail"` or `the store "app"`. */
export function titleOf(queue: string): string {
  return `the ${isStore(queue) ? "store" : "queue"} ${JSON.stringify(storeOfQueue(queue) ?? queue)}`;
}

/** What messages call the content of a queue or store. */
export function contentOf(queue: string): "jobs" | "keys" {
  return isStore(queue) ? "keys" : "jobs";
}

/** The command line for a queue or store, such as `hearsay queue status mail` or `hearsay keys status app`. */
export function commandFor(queue: string, verb: "status" | "export" | "recover"): string {
  return `hearsay ${isStore(queue) ? "keys" : "queue"} ${verb} ${shellWord(storeOfQueue(queue) ?? queue)}`;
}
