/** The kinds of runs. This file loads neither BullMQ nor Hearsay, so that the search can import it. */

/** `calls` and `flows` compare Hearsay with Redis. `moves` compares a queue that is moved with one that stays on Redis. */
export const workloads = ["calls", "moves", "flows"] as const;

/** One of {@link workloads}. */
export type Workload = (typeof workloads)[number];
