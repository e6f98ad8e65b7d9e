/** Gives the data directories of a plan the contacts with which they can found a deployment. */
import type { Plan } from "../common/plan.js";

/** With seeds, this many empty directories found a deployment. */
export const foundersMin = 3;

/**
 * Seeds stay if enough directories start at first. Otherwise the first replicas name each other in `peers`, and all
 * other processes name every replica. A replica with its own `queue` options comes later, in a rollout.
 */
export function withContacts(plan: Plan): Plan {
  const { slots, seeds } = plan;
  const replicas = [...slots.keys()].filter((slot) => slots[slot]!.store !== undefined);
  const first = replicas.filter((slot) => slots[slot]!.queue === undefined);
  const directoriesIn = (some: readonly number[]): number =>
    some.filter((slot) => slots[slot]!.store === "directory").length;
  if (directoriesIn(replicas) === 0 || (seeds > 0 && directoriesIn(first) >= foundersMin)) return plan;
  return {
    ...plan,
    seeds: 0,
    contacts: 0,
    slots: slots.map((slot, index) => {
      const { changesAddress, ...withFixedAddress } = slot;
      if (slot.isForeign) return slot;
      return { ...(slot.store ? withFixedAddress : slot), peers: first.includes(index) ? first : replicas };
    }),
  };
}
