/** How a backend gets its queues. BullMQ's factory is synchronous, but the peer behind it may still have to start. */
import type { Queues } from "./queues.js";

/** A clock that a test may hold still, or advance by days. With it, no call may wait for a timer. */
export interface TestClock {
  /** Cuts the engine's pauses before a retry short, until this call has settled. */
  skipBackoffs(call: Promise<unknown>): void;
}

/** One backend's use of a peer, from its creation until {@link release}. */
export interface Lease {
  /** Undefined while the peer has not started. */
  readonly queues: Queues | undefined;
  readonly testClock?: TestClock;
  /** Starts the peer, unless it runs. After a rejection, the next call tries again. */
  start(): Promise<Queues>;
  /** Called once, when the backend has closed. @param isForced - whether the caller wants to wait for nothing */
  release(isForced: boolean): Promise<void>;
}

/** A lease on a running peer that outlives its backends. */
export function leaseOn(queues: Queues): Lease {
  return { queues, start: async () => queues, release: async () => {} };
}

/** Makes leases on the application's own peer. The process may end as soon as the last one is released. */
export function leasesOn(queues: Queues): () => Lease {
  let leases = 0;
  const release = async (isForced: boolean): Promise<void> => {
    if (--leases === 0) await queues.secure(isForced);
  };
  return () => {
    leases++;
    return { ...leaseOn(queues), release };
  };
}
