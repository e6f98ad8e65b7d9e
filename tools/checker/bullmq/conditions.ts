/** When the guarantees of this workload apply. */
import type { History } from "../../../src/sim/checker/history.js";

/**
 * Whether the queue must behave like a single server. With more than 2 × `copies` − 1 replicas, both sides of an outage
 * may continue. The plans never destroy a copy while another replica is unreachable.
 */
export function isSingleServer({ plan, outages }: History): boolean {
  return plan.slots.filter(({ store }) => store).length < 2 * plan.queue!.copies || outages.length === 0;
}
