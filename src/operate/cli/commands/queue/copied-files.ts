/** Lets one command read queue files that are in no data directory, such as a backup. */

import {
  type DiskFolder,
  measureHeap,
  type QueueFolder,
  Requests,
  readOnlyFile,
  type StoragePolicy,
  StoredQueues,
} from "../../../../durable/queue/internal.ts";
import { type ExtensionHooks, extensionKey } from "../../../../peer/api/extension.ts";
import type { Peer } from "../../../../peer/api/peer.ts";

const onlyWhenAsked: StoragePolicy = {
  interestIn: () => "none",
  optionsOf: () => ({ copies: 1 }),
};

/**
 * Lets a peer without contacts be the only replica of a folder's queues. A queue is opened only by calling `store` for
 * it.
 */
export function readFolder(peer: Peer, files: DiskFolder): StoredQueues {
  const folder = readOnly(files);
  const hooks: ExtensionHooks = Reflect.get(peer, extensionKey);
  measureHeap(peer);
  const queues = new StoredQueues(
    { peer, hooks, requests: Requests.of(peer, hooks), folder, isBullmq: false, isInspected: true },
    onlyWhenAsked,
  );
  queues.start();
  return queues;
}

/**
 * A view of a folder that discards all writes. Opening a file would otherwise lock it, and rewrite it in today's format
 * as this user. Each of those can keep its replica from starting.
 */
function readOnly(folder: DiskFolder): QueueFolder {
  return { queues: () => folder.queues(), fileOf: (queue) => readOnlyFile(folder.pathOf(queue)) };
}
