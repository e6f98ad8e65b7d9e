/** Which scenario runs beside a classic network. The worker needs only this of the scenes, and not their texts. */
import type { Scenario } from "../../src/sim/scenario/scenario.ts";

/** The name of that scenario, and of its scene. */
export const besideClassic = "beside-classic";

/** Whether the original classic network is shown beside Hearsay's. */
export function isComparedWithClassic({ name }: Pick<Scenario, "name">): boolean {
  return name === besideClassic;
}
