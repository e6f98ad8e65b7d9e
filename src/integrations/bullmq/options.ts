/** The public options of `hearsay/bullmq`. */
import type { QueueOptions } from "../../durable/queue/types.ts";

/** Options for each queue that this process stores for BullMQ. A peer with `dataDir` needs none of them. */
export interface BackendOptions extends Pick<QueueOptions, "copies" | "maxJobs" | "maxBytes" | "adoptFrom"> {
  /**
   * Whether this process stores the jobs of BullMQ's queues. With `true`, a peer without `dataDir` stores them in
   * memory. With `false`, a peer with `dataDir` leaves them to other processes. Default: true only if the peer
   * has a `dataDir`.
   *
   * A factory that stores jobs in memory is a replica of the queues that its process opens. It also joins the running
   * BullMQ queues of other processes, up to three replicas by default, so that a rollout keeps those that the new
   * processes have yet to open. It never joins a queue that has files, and creates none for a client: open each queue in
   * a storing process.
   *
   * If several applications share a network, give each a service name. A factory then only makes up the missing copies
   * of another service's queue.
   */
  readonly store?: boolean | undefined;
}
