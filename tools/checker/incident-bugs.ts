/** Planted bugs that only the incidents of the workload `peers` reveal. */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Plan } from "./common/plan.ts";
import type { Edit } from "./edits.ts";

interface IncidentBug {
  readonly violates: Guarantee;
  readonly foundBy: number;
  readonly needs: (plan: Plan) => boolean;
  readonly edits: readonly Edit[];
}

function bug(
  incident: Plan["incident"],
  violates: Guarantee,
  foundBy: number,
  ...changes: (readonly [file: string, from: string, to: string])[]
): IncidentBug {
  const edits = changes.map(([file, from, to]) => ({ file: `src/protocol/core/${file}.ts`, from, to }));
  return { violates, foundBy, needs: (plan) => plan.incident === incident, edits };
}

/** The bugs, by their names for `--plant`. */
export const incidentBugs: Readonly<Record<string, IncidentBug>> = {
  // One unreachable peer moves all messages to a tree, which may not reach the connected peers. Taking a new neighbor
  // would repair that tree in time, and a worker's declared pause would keep it from counting as unreachable, so those
  // are turned off too.
  "tree-for-all": bug(
    "split",
    "progress",
    100_146,
    [
      "fanout/route-selector",
      "const receivers = all.filter(isDirect);",
      "const receivers = this.needsTree ? [] : all.filter(isDirect);",
    ],
    ["membership/rescue", "return views.neighbors.length > 0 &&", "return false &&"],
    ["fanout/stall-monitor", " || this.#mayBePaused(session)", ""],
  ),
  // An accusation that was made without a neighbor never spreads.
  "unheard-accusations": bug("blackout", "failures are noticed", 100_021, [
    "failure/suspicion",
    "checkedSince >= linkedAt + returnMs",
    "false",
  ]),
  // A closing peer leaves without a successor.
  "no-successor": bug("exodus", "confirmed outlasts exits", 985_002, [
    "fanout/handover",
    "this.#beganAt = now;",
    "this.#isSearching = false;",
  ]),
  // The neighbor search waits for the timeout of each dial to a lost machine.
  "awaited-dead-contacts": bug("replacement", "prompt start", 100_007, [
    "membership/neighbor-search",
    "this.#passes.take(now, 1)",
    "false",
  ]),
};
