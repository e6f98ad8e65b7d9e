/** Planted bugs of `hearsay/shards`. Each drops one rule of its protocol. */
import type { Guarantee } from "./common/checks/violation.js";
import type { Plan } from "./common/plan.js";
import type { Edit } from "./edits.js";
import { isShardPlan } from "./shards/plan.js";

interface ShardBug {
  readonly violates: Guarantee;
  readonly foundBy: number;
  readonly workload: "shards";
  readonly needs?: (plan: Plan) => boolean;
  readonly edits: readonly Edit[];
}

function bug(violates: Guarantee, foundBy: number, file: string, from: string, to: string): ShardBug {
  return { violates, foundBy, workload: "shards", edits: [{ file: `src/shards/${file}.ts`, from, to }] };
}

/** The bugs, by their names for `--plant`. */
export const shardBugs: Readonly<Record<string, ShardBug>> = {
  // An owner does not wait for the previous host.
  "shard-opened-early": bug(
    "one host at a time",
    1,
    "custody",
    "[...holdings.claimed, ...holdings.running]",
    "holdings.claimed",
  ),
  // A drain does not wait until its parked shards are taken.
  "shard-abandoned": bug(
    "state moves with its shard",
    1,
    "host",
    "copy.state === undefined || mustGiveUp",
    'copy.state === undefined || this.#phase === "leaving"',
  ),
  // A shard is saved while its last calls still run.
  "shard-saved-early": bug("no older state", 1, "copy", "if (run.calls > 0) {", "if (run.calls < 0) {"),
  // The last host does not wait for one that is known to be starting.
  "shard-start-ignored": {
    ...bug("graceful shutdown", 7, "departure", "view.isHostStarting ? startMaxMs : 0", "0"),
    needs: (plan) => isShardPlan(plan) && plan.shards.hasBystander === true,
  },
  // The others do not wait for the lease of a host that is cut off.
  "shard-lease-ignored": {
    ...bug("one host at a time", 14, "lease", "this.#until = since + leaseMs;", "this.#until = since + 4 * leaseMs;"),
    needs: (plan) => isShardPlan(plan) && plan.shards.atLeast !== undefined,
  },
};
