/** The queues that a factory of BullMQ stores, in memory or in a directory that no other process uses. */
import type { ExtensionHooks } from "../../api/extension.js";
import type { Peer } from "../../api/peer.js";
import type { QueueFolder } from "../file/queue-folder.js";
import { type ReplicaOptions, Requests } from "./requests.js";
import { needsReplicas, StoredQueues } from "./stored-queues.js";

/** Begins to store all of BullMQ's queues. The replicas of native queues stay where the application has put them. */
export function storeForFactory(
  peer: Peer,
  hooks: ExtensionHooks,
  folder: QueueFolder | undefined,
  options: ReplicaOptions,
): StoredQueues {
  const queues = new StoredQueues(
    { peer, hooks, requests: Requests.of(peer, hooks), folder, isBullmq: true },
    {
      // Another factory of this peer may be about to store the queue with other options.
      interestIn: (_queue, requests) =>
        requests.some((request) => request.isBullmq && needsReplicas(request) && request.id !== peer.id)
          ? "wanted"
          : "none",
      optionsOf: () => options,
      // The names of BullMQ's queues have a prefix, and the application may keep the files of native ones next to them.
      opensFileOf: (queue) => queue.includes(":"),
    },
  );
  queues.start();
  return queues;
}
