/**
 * The timing model. Three modules make all decisions that depend on load or delay, and other code asks them for a
 * deadline or a permit. `tools/build/timing.grit` enforces that.
 *
 * Each rule that depends on load has a test that fails without it. Most of those tests put one component under load and
 * count its dials or frames, which shows what the rule saves. `test/tools/lab/fleet-guarantees.sim.test.ts` tests the
 * rules together, and `npm run lab -- fleet` measures how much they matter to a whole network.
 */

import { WorkAdmission } from "./admission.ts";
import type { InputClock } from "./input-clock.ts";
import type { LocalLoad } from "./local-load.ts";
import { PeerDelays } from "./peer-delays.ts";
import { Timers } from "./timers.ts";

/** The clock, the timers and the timing model of one peer. */
export interface Timing {
  readonly clock: InputClock;
  readonly timers: Timers;
  readonly load: LocalLoad;
  readonly delays: PeerDelays;
  readonly admission: WorkAdmission;
}

/** Makes the timing model of a peer. `peerCount` returns the size of its network. */
export function createTiming(timers: Timers = new Timers(), peerCount: () => number = () => 1): Timing {
  const delays = new PeerDelays(timers);
  return {
    clock: timers.clock,
    timers,
    load: timers.load,
    delays,
    admission: new WorkAdmission(timers, delays, peerCount),
  };
}
