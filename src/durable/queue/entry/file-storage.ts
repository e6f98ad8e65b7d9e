/** Connects the queues with the real disk. */

import { queueStorage } from "../../../peer/api/data-directory.ts";
import { type ExtensionHooks, extensionKey } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { heapBudget } from "../client/heap-budget.ts";
import { DiskFolder } from "../file/disk-folder.ts";
import { DirectoryStorage } from "../host/directory-storage.ts";
import { HeapShare } from "../model/heap-share.ts";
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
export function measureHeap(peer: Peer): void {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  if (hooks === undefined || hooks.schedule.runner.isVirtual) return;
  const heap = HeapShare.of(hooks.schedule);
  heap.setLimit(heapLimitOf(memoryFacts()));
  heapBudget.setHeap(heap);
}

/**
 * Makes a peer take part in storing the queues of its data directory. It does nothing for a peer without one, or a
 * value that is not a peer.
 */
export function storeDirectory(peer: Peer): void {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  const directory = hooks?.dataDirectory;
  if (directory === undefined || hooks!.schedule.isEnded || DirectoryStorage.of(peer) !== undefined) return;
  const isHolder = (): boolean => directory.readLock().holder === directory.self;
  measureHeap(peer);
  const report = (path: string, message: string): void =>
    hooks!.emit({ type: "storage", code: "file-duplicate", path, message });
  DirectoryStorage.start(peer, hooks!, new DiskFolder(directory.path, { isHolder, report }));
}

queueStorage.start = (peer) => storeDirectory(peer as Peer);
queueStorage.isOneOfSeveral = (peer) => DirectoryStorage.of(peer as Peer)?.isOneOfSeveral === true;
