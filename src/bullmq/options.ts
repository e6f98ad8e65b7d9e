/** The public options of `hearsay/bullmq`. */
import type { QueueOptions } from "../queue/types.js";

/** They apply to each queue that this process uses through BullMQ. */
export interface BackendOptions extends Pick<QueueOptions, "copies" | "maxJobs" | "maxBytes" | "adoptFrom"> {
  /** Whether this process stores the jobs, from a queue's first use until the peer closes. Default: only with `dataDir`. */
  readonly store?: boolean | undefined;
  /** A directory for one file per queue. Each process needs its own. Default: memory only. */
  readonly dataDir?: string | undefined;
}
