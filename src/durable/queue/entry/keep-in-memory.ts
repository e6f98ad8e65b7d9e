/** Gives a factory of BullMQ with `store: true` its replicas, and chooses their limits. */
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { severalCopies } from "../../deployment/copies.ts";
import { KeptQueues } from "../../engine/memory/kept-queues.ts";
import { sharedMemoryOf } from "../../engine/memory/shared-memory.ts";
import type { ReplicaOptions } from "../group/storage-requests.ts";
import { heapLimitOf, memoryFacts } from "./heap-limit.ts";

/** A queue may fill 3/8 of the shared memory, and SQLite can copy no database of more than 2 GiB for another replica. */
const sharedMaxBytes = 4 * 2 ** 30;

/** The queues that a factory stores. */
export interface FactoryQueues {
  readonly replicas: readonly { secure(isForced: boolean): Promise<void> }[];
  /** Stores a queue that the application has opened. */
  store(name: string): Promise<void>;
}

/** Begins to store BullMQ's queues in this process's memory. */
export function keepInMemory(peer: Peer, hooks: ExtensionHooks, options: ReplicaOptions): FactoryQueues {
  const { schedule } = hooks;
  // The jobs are not on the heap, but its limit tells how much memory the process was meant to use.
  if (!schedule.runner.isVirtual)
    sharedMemoryOf(schedule).limitBytes = Math.min(sharedMaxBytes, heapLimitOf(memoryFacts()));
  const { copies = severalCopies, maxJobs, maxBytes } = options;
  return new KeptQueues(peer, hooks, { copies, maxJobs, maxBytes });
}
