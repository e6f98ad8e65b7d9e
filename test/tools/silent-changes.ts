/** Bugs that change what peers send or report, but not when. The simulator's own hash misses them. */

import type { Run } from "../../tools/checker/compare/record.ts";
import type { Edit } from "../../tools/checker/edits.ts";

interface SilentChange extends Edit {
  readonly name: string;
  readonly workload: Run["workload"];
  /** Matches the first record of the original run that the bug changes. */
  readonly record: RegExp;
}

export const silentChanges: readonly SilentChange[] = [
  {
    name: "a missing dead event",
    file: "src/protocol/core/wiring/directory-routes.ts",
    from: "notify({ type: change,",
    to: 'notify({ type: change === "dead" ? "update" : change,',
    workload: "swarm",
    record: /"event":"dead"/,
  },
  {
    name: "a wrong hop count",
    file: "src/protocol/core/plumtree/plumtree.ts",
    from: "round: round + 1, batch",
    to: "round: round + 2, batch",
    workload: "swarm",
    record: / gossip /,
  },
  {
    name: "a wrong attempt number",
    file: "src/peer/api/calls/jobs/dispatched-job.ts",
    from: "attempt: this.#attempts + 1",
    to: "attempt: this.#attempts + 2",
    workload: "peers",
    record: /"event":"began".*"reader":"worker"/,
  },
];
