/** Connects the queues with the real disk. */

import { queueStorage } from "../../../peer/api/data-directory.ts";
import { type ExtensionHooks, extensionKey } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { Directory } from "../../engine/directory.ts";
import { heapBudget } from "../client/heap-budget.ts";
import type { Queue, QueueOptions } from "../types.ts";
import { heapLimitOf, memoryFacts } from "./heap-limit.ts";
import { type OpenOptions, openQueue } from "./open-queue.ts";
import { refuseFile } from "./removed-options.ts";

/** `openQueue` with real files. */
export async function openOnDisk<Value, Result = unknown>(
  peer: Peer,
  name: string,
  options: QueueOptions,
  role?: OpenOptions["role"],
): Promise<Queue<Value, Result>> {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  refuseFile(name, options, hooks?.dataDirectory?.path);
  measureHeap(peer);
  if (role !== "visitor" && options?.store !== false) storeDirectory(peer);
  return openQueue(peer, name, options, { role });
}

/**
 * Tells the queues of a real peer the size of its heap. It does nothing for a virtual peer, or a value that is not a
 * peer.
 */
function measureHeap(peer: Peer): void {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  if (hooks === undefined || hooks.schedule.runner.isVirtual) return;
  heapBudget.heapBytes ??= heapLimitOf(memoryFacts());
}

/**
 * Makes a peer take part in storing the queues of its data directory. It does nothing for a peer without one, or a
 * value that is not a peer.
 */
export function storeDirectory(peer: Peer): void {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  if (hooks?.dataDirectory === undefined || hooks.schedule.isEnded) return;
  measureHeap(peer);
  Directory.start(peer, hooks);
}

queueStorage.start = (peer) => storeDirectory(peer as Peer);
queueStorage.isOneOfSeveral = (peer) => Directory.of(peer as Peer)?.isOneOfSeveral === true;
