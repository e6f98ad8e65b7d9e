/** The public options of `hearsay/bullmq`. */
import type { QueueOptions } from "../queue/types.js";

/** Options for each queue that this process stores for BullMQ. A peer with `dataDir` needs none of them. */
export interface BackendOptions extends Pick<QueueOptions, "copies" | "maxJobs" | "maxBytes" | "adoptFrom"> {
  /**
   * Whether this process stores the jobs of BullMQ's queues. With `true`, a peer without `dataDir` stores them in
   * memory. With `false`, a peer with `dataDir` leaves them to other processes. Default: true only if the factory or
   * its peer has a `dataDir`.
   *
   * The rest applies only to a factory that stores jobs in memory or in a plain folder, because a peer's `dataDir`
   * stores every queue of its network. Such a factory is a replica of the queues that its process opens. It may also
   * add a copy to the BullMQ queues of other processes, up to three replicas by default.
   *
   * **Give all processes of an application one service name**, clients included. A factory then continues a queue when
   * a process of its service drains, and creates a queue that only a client of its service opens. It does neither for
   * another service. A process that only stores the queues of several services must have no name. If either process has
   * no name, the factory guesses whether they belong together, so don't rely on it: open each queue in a storing
   * process.
   *
   * A factory in memory never takes a queue that is known to have files. After a crash of all processes with a queue's
   * own files, calls wait until one restarts, or another storing factory opens the queue.
   */
  readonly store?: boolean | undefined;
  /**
   * A plain folder with one file per queue, which no other process uses.
   *
   * A factory that drains without a successor leaves dormant copies of its queues with other factories:
   *
   * - Calls wait until a storing factory opens the queue, or a new one with a plain folder creates it for them.
   * - Each later drain passes the copy on, unless it has only completed jobs, and no pause or setting.
   * - The copy is deleted once the queue runs elsewhere. With `copies: 1`, one with jobs stays until the queue has only
   *   completed ones, or a daily check finds it outdated.
   * - If the factories that stay can't take a copy, the drain emits `storage` with the code `jobs-left-behind`. It is
   *   silent if none stays that has its service name or one of its queues.
   *
   * @deprecated Pass `dataDir` to `createPeer`, or set `HEARSAY_DATA_DIR`. The queues of a data directory survive more
   * failures, and the same folder keeps its jobs.
   */
  readonly dataDir?: string | undefined;
}
