/** Gives a factory of BullMQ with `store: true` its replicas, and chooses their limits. */
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { KeptQueues } from "../../engine/memory/kept-queues.ts";
import { usesRaft } from "../../engine/switch.ts";
import type { ReplicaOptions } from "../group/storage-requests.ts";
import { storeInMemory } from "../host/memory-storage.ts";
import { replicaSettingsOf, sharedLimitsOf } from "../options.ts";
import { measureHeap } from "./file-storage.ts";
import { heapLimitOf, memoryFacts } from "./heap-limit.ts";

/**
 * Without `maxBytes`, a queue may take this share of the heap limit. Its jobs are not on the heap, but that limit tells how
 * much memory the process was meant to use.
 */
const jobsShare = 0.4;

/** The queues that a factory stores. */
export interface FactoryQueues {
  readonly replicas: readonly { secure(isForced: boolean): Promise<void> }[];
  /** Stores a queue that the application has opened. */
  store(name: string): Promise<void>;
}

/** Begins to store BullMQ's queues in this process's memory. */
export function keepInMemory(peer: Peer, hooks: ExtensionHooks, options: ReplicaOptions): FactoryQueues {
  if (!usesRaft()) {
    measureHeap(peer);
    return storeInMemory(peer, hooks, options);
  }
  const { copies } = replicaSettingsOf({ copies: options.copies, store: true })!;
  const { isVirtual } = hooks.schedule.runner;
  const shareBytes = isVirtual
    ? Number.POSITIVE_INFINITY
    : Math.floor(jobsShare * heapLimitOf(memoryFacts()).heapBytes);
  const { maxJobs, maxBytes } = sharedLimitsOf(options, shareBytes);
  return new KeptQueues(peer, hooks, { copies, maxJobs, maxBytes: options.maxBytes ?? Math.min(maxBytes, shareBytes) });
}
