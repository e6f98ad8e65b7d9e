/** Gives the data directories of a plan the contacts with which they can found a deployment. */
import type { Plan } from "../common/plan.ts";

/** With seeds, this many empty directories found a deployment. */
export const foundersMin = 3;

/**
 * Seeds stay if enough directories start at first, and too few are empty later to look like a new deployment. Otherwise
 * the first replicas name each other in `peers`, and all other processes name every replica. A replica with its own
 * `queue` options comes later, in a rollout.
 */
export function withContacts(plan: Plan): Plan {
  const { slots, seeds, steps } = plan;
  const replicas = [...slots.keys()].filter((slot) => slots[slot]!.store !== undefined);
  const first = replicas.filter((slot) => slots[slot]!.queue === undefined);
  const directoriesIn = (some: readonly number[]): number =>
    some.filter((slot) => slots[slot]!.store === "directory").length;
  const mayBeEmpty = (slot: number): boolean =>
    !first.includes(slot) || steps.some((step) => step.slot === slot && "disk" in step && step.disk !== "power-loss");
  const suitsSeeds = directoriesIn(first) >= foundersMin && directoriesIn(replicas.filter(mayBeEmpty)) < foundersMin;
  if (directoriesIn(replicas) === 0 || (seeds > 0 && suitsSeeds)) return plan;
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
