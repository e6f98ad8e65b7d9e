/** What operators see of stores. The admin endpoint reads it without loading the rest of `hearsay/keys`. */

import type { Peer } from "../../peer/api/peer.ts";
import type { LocalQueue, QueueStatus } from "../queue/index.ts";
import { registryOf, storeOfQueue } from "../queue/internal.ts";

/** A store of `listStores`. */
export interface StoreListing {
  /** The name of the store. */
  readonly name: string;
  /** Number of its running replicas. */
  readonly replicas: number;
}

/** A store as its leader sees it. Its replicas and voters are like those of a queue. */
export interface StoreStatus
  extends Pick<QueueStatus, "leader" | "copies" | "missingCopies" | "replicas" | "voting" | "founding"> {
  /** The name of the store. */
  readonly name: string;
  /** The number of keys, including those that have expired in the last moments. */
  readonly keys: number;
  /** The number of held locks. */
  readonly locks: number;
  /** What the keys take of `maxBytes`. */
  readonly bytes: number;
  /** The budget in force: the option `maxBytes`, or else what the disk has for the store at present. */
  readonly maxBytes: number;
  /**
   * The used share of the budget, including what other stores and queues take of the disk. At 1, writes fail with `busy`.
   * While a store makes room with `evict`, only the disk counts.
   */
  readonly usage: number;
  /** The number of keys that it has evicted. Undefined if it has never been written with `evict`. */
  readonly evicted?: number | undefined;
}

/** A process that holds a lock, or waits for it. */
export interface LockProcess {
  /** The ID of its peer. */
  readonly id: string;
  /** Undefined if the peer that asks does not know it. */
  readonly address: string | undefined;
}

/** A place in the line for a lock. The calls of one handle share a place. */
export interface LockWaiter extends LockProcess {
  /** The number of those calls, as of the last second. */
  readonly callers: number;
  /** How long it has had the place. A new leader counts from its election. */
  readonly waitedMs: number;
}

/** A held lock, as the leader of its store sees it. */
export interface LockStatus {
  readonly name: string;
  /** The fencing token. */
  readonly token: number;
  readonly holder: LockProcess;
  /** The time since it was granted. */
  readonly ageMs: number;
  /** The length of its lease. */
  readonly ttlMs: number;
  /** It ends after this time, unless its holder renews it. */
  readonly leftMs: number;
  /** The number of calls that wait for it, in all processes. */
  readonly waiting: number;
  /** The first ten places of its line. */
  readonly waiters: readonly LockWaiter[];
}

/** A store of `localStores`. */
export interface LocalStore extends Pick<LocalQueue, "role" | "leader" | "fileError"> {
  /** The name of the store. */
  readonly name: string;
  /** Undefined unless this process is the leader. */
  readonly status: StoreStatus | undefined;
}

/** The status of a store, from that of the queue that holds it. */
export function storeStatusOf(status: QueueStatus): StoreStatus {
  const { leader, keys = 0, locks = 0, bytes, maxBytes, usage, copies, missingCopies, replicas } = status;
  const { voting, founding, evictedKeys: evicted } = status;
  const name = storeOfQueue(status.name)!;
  const optional = {
    ...(voting && { voting }),
    ...(founding && { founding }),
    ...(evicted !== undefined && { evicted }),
  };
  return { name, leader, keys, locks, bytes, maxBytes, usage, copies, missingCopies, replicas, ...optional };
}

/** What this process knows of each store that it has open or keeps. It sends nothing, so it suits metrics scrapes. */
export function localStores(peer: Peer): LocalStore[] {
  return [...registryOf(peer).byName].flatMap(([queue, entry]) => {
    const name = storeOfQueue(queue);
    if (name === undefined) return [];
    const { role, leader, fileError, status } = entry.snapshot();
    return { name, role, leader, fileError, status: status && storeStatusOf(status) };
  });
}
