/** Counts queues and stores apart, for the commands that cover both. */

import { isStore } from "../../../../durable/queue/internal.ts";
import { counted } from "../../../../peer/observe/format.ts";

/** As in `2 queues and 1 store`. A kind of which there is none is left out. */
export function countedQueues(names: readonly string[]): string {
  const stores = names.filter(isStore).length;
  const queues = names.length - stores;
  return [queues && counted(queues, "queue"), stores && counted(stores, "store")].filter(Boolean).join(" and ");
}
