/** Connects the queues with the real disk. */

import { queueStorage } from "../../api/data-directory.js";
import { type ExtensionHooks, extensionKey } from "../../api/extension.js";
import type { Peer } from "../../api/peer.js";
import { realPathOf } from "../../storage/real-path.js";
import { heapBudget } from "../client/heap-budget.js";
import { DiskFile } from "../file/disk-file.js";
import { DiskFolder, type FolderOptions } from "../file/disk-folder.js";
import { foreignMarksIn } from "../file/foreign-marks.js";
import type { FactoryFiles } from "../file/queue-folder.js";
import { DirectoryStorage } from "../host/directory-storage.js";
import { HeapShare } from "../model/heap-share.js";
import type { Queue, QueueOptions } from "../types.js";
import { heapLimitOf, memoryFacts } from "./heap-limit.js";
import { type OpenOptions, openQueue } from "./open-queue.js";

/** `openQueue` with real files. */
export function openOnDisk<Value, Result = unknown>(
  peer: Peer,
  name: string,
  options: QueueOptions,
  role?: OpenOptions["role"],
): Promise<Queue<Value, Result>> {
  measureHeap(peer);
  if (role !== "visitor" && options?.store !== false) storeDirectory(peer);
  return openQueue(peer, name, options, { diskFile: (path) => new DiskFile(path), role });
}

/**
 * Tells the queues of a real peer the size of its heap. It does nothing for a virtual peer, or a value that is not a
 * peer.
 */
export function measureHeap(peer: Peer): void {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  if (hooks === undefined || hooks.schedule.runner.virtualLogs !== undefined) return;
  const heap = HeapShare.of(hooks.schedule);
  heap.setLimit(heapLimitOf(memoryFacts()));
  heapBudget.setHeap(heap);
}

/** The queues' files in a directory. Conflicts between file names become `storage` events of the peer. */
export function folderAt(peer: Peer, path: string, options: Omit<FolderOptions, "report"> = {}): DiskFolder {
  const hooks: ExtensionHooks = Reflect.get(peer, extensionKey);
  return new DiskFolder(path, {
    ...options,
    report: (path, message) => hooks.emit({ type: "storage", code: "file-duplicate", path, message }),
  });
}

/** Whether a path names a peer's data directory, directly or through links. */
export function leadsTo(path: string, directory: string | undefined): boolean {
  return realPathOf(path) === directory;
}

/** The files of a BullMQ factory that has its own folder. */
export function factoryFilesAt(peer: Peer, dataDir: string): FactoryFiles {
  const hooks: ExtensionHooks = Reflect.get(peer, extensionKey);
  const root = realPathOf(dataDir);
  const report = (path: string, message: string): void =>
    hooks.emit({ type: "storage", code: "file-unusable", path, message });
  return {
    folder: folderAt(peer, root, { prefersOlderNames: true }),
    marks: foreignMarksIn(root, report),
  };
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
  DirectoryStorage.start(peer, hooks!, folderAt(peer, directory.path, { isHolder }));
}

queueStorage.start = (peer) => storeDirectory(peer as Peer);
