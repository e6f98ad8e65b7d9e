/** The public options of `hearsay/bullmq`. */
import type { QueueOptions } from "../queue/types.js";

/** Options for each queue that this process stores for BullMQ. A peer with `dataDir` needs none of them. */
export interface BackendOptions extends Pick<QueueOptions, "copies" | "maxJobs" | "maxBytes" | "adoptFrom"> {
  /**
   * Whether this process stores the jobs of BullMQ's queues, including those that only other processes use. Default: only
   * if it or its peer has a `dataDir`.
   */
  readonly store?: boolean | undefined;
  /**
   * A plain folder with one file per queue, which no other process uses.
   *
   * @deprecated Pass `dataDir` to `createPeer`, or set `HEARSAY_DATA_DIR`. The queues of a data directory survive more
   * failures, and the same folder keeps its jobs.
   */
  readonly dataDir?: string | undefined;
}
