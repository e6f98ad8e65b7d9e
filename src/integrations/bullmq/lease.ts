/** How a backend gets its queues. BullMQ's factory is synchronous, but the peer behind it may still have to start. */
import type { Queues } from "./queues.ts";

/**
 * A clock that a test may stop, or advance by days. If a lease has one, calls must finish without waiting for a timer.
 */
export interface TestClock {
  /** Skips the queue's backoffs between retries, until this call has settled. */
  skipBackoffs(call: Promise<unknown>): void;
}

/** One backend's use of a peer, from its creation until {@link release}. */
export interface PeerLease {
  /** Undefined while the peer has not started. */
  readonly queues: Queues | undefined;
  readonly testClock?: TestClock;
  /** Starts the peer, unless it runs. After a rejection, the next call tries again. */
  start(): Promise<Queues>;
  /** Called once, when the backend has closed. @param isForced - whether that close was forced, and must not wait */
  release(isForced: boolean): Promise<void>;
}

/** A lease on a running peer that outlives its backends. */
export function leaseOn(queues: Queues): PeerLease {
  return { queues, start: async () => queues, release: async () => {} };
}

/**
 * Makes leases on the application's own peer. The process may end as soon as the last one is released, so that release
 * waits for {@link Queues.secure}.
 */
export function leasesOn(queues: Queues): () => PeerLease {
  let leases = 0;
  const release = async (isForced: boolean): Promise<void> => {
    if (--leases === 0) await queues.secure(isForced);
  };
  return () => {
    leases++;
    return { ...leaseOn(queues), release };
  };
}
