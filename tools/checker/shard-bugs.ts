/** Planted bugs of `hearsay/shards` and of elections. Each drops one rule of their protocols. */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Plan } from "./common/plan.ts";
import type { Edit } from "./edits.ts";
import { isShardPlan, type ShardOperation } from "./shards/plan.ts";

interface ShardBug {
  readonly violates: Guarantee;
  readonly foundBy: number;
  readonly workload: "shards";
  readonly needs?: (plan: Plan) => boolean;
  readonly edits: readonly Edit[];
}

function bug(violates: Guarantee, foundBy: number, file: string, from: string, to: string): ShardBug {
  return { violates, foundBy, workload: "shards", edits: [{ file: `src/durable/shards/${file}.ts`, from, to }] };
}

/** Whether a plan with unhealthy hosts has this operation. */
function has(plan: Plan, operation: ShardOperation["do"]): boolean {
  return isShardPlan(plan) && plan.shards.hasElection === true && plan.changes.some((one) => one.do === operation);
}

function takesLocks(plan: Plan): boolean {
  return isShardPlan(plan) && plan.shards.directories !== undefined;
}

/** The bugs, by their names for `--plant`. */
export const shardBugs: Readonly<Record<string, ShardBug>> = {
  // An owner does not wait for the previous host.
  "shard-opened-early": bug("one host at a time", 1, "custody", "[...claimed, ...running]", "claimed"),
  // The next host does not wait for the checkpoint.
  "shard-close-not-awaited": bug(
    "one host at a time",
    1,
    "copy",
    "!(await this.#callOnClose(run))",
    "!this.#callOnClose(run)",
  ),
  // A shard writes its checkpoint while its last calls still run.
  "shard-closed-early": bug("result or stated error", 1, "copy", "if (run.calls.size > 0) {", "if (run.calls < 0) {"),
  // The others do not wait for the lease of a host that is cut off.
  "shard-lease-ignored": {
    ...bug("one host at a time", 22, "permit", "{ atLeast, leaseMs, ", "{ atLeast, leaseMs: 4 * leaseMs, "),
    needs: (plan) => isShardPlan(plan) && plan.shards.atLeast !== undefined,
  },
  // A host that can't open its shards keeps them.
  "shard-failures-ignored": {
    ...bug("one host harms only itself", 1_000_011, "health", "const triesMax = 3;", "const triesMax = 3e9;"),
    needs: (plan) => has(plan, "break"),
  },
  // A write of `serve` replaces any version.
  "served-version-ignored": bug("stored state is kept", 3_000_013, "state-store", "text, { ifVersion })", "text, {})"),
  // A reply does not wait for the write.
  "served-reply-early": bug(
    "stored state is kept",
    3_000_010,
    "stored-key",
    "loaded.text = outcome.text;",
    "loaded.text = outcome.text; call.reply.resolve(Promise.try(outcome.reveal));",
  ),
  // A read is answered from memory.
  "served-read-unchecked": bug(
    "no stale read",
    3_000_013,
    "stored-key",
    " || batch.at(-1)![0].number > loaded.checkedCalls",
    "",
  ),
  // A call that the store has not confirmed counts as one that has not started.
  "served-call-resent": bug(
    "at most once",
    3_000_013,
    "stored-key",
    "...loaded.finished.splice(0)]) reject(finished, error);",
    '...loaded.finished.splice(0)]) finished[0].reply.resolve(refusal(""));',
  ),
  // The shards of a frozen host of `serve` wait until it is declared dead.
  "served-stall-ignored": bug(
    "one host harms only itself",
    3_000_121,
    "stalls",
    "suspect.isStalled = true;",
    "suspect.isStalled = false;",
  ),
  // A survey asks only the hosts that gossip shows.
  "shard-registry-ignored": {
    ...bug("one host at a time", 5_000_002, "contacts", "...this.required, ...registered, ", "...this.required, "),
    needs: takesLocks,
  },
  // A leader runs its task without its lock.
  "leader-lock-ignored": {
    violates: "one leader at a time",
    foundBy: 5_000_002,
    workload: "shards",
    needs: takesLocks,
    edits: [
      {
        file: "src/peer/api/membership/election.ts",
        from: 'return this.#checkLock() === "none";',
        to: "return false;",
      },
    ],
  },
  // A leader that is cut off keeps its task for its whole declared pause.
  "leader-pause-assumed": {
    violates: "one leader at a time",
    foundBy: 1_000_080,
    workload: "shards",
    needs: (plan) => has(plan, "split"),
    edits: [{ file: "src/peer/api/membership/lease.ts", from: "pausedMs(this.#askedAt)", to: "maxPauseMs" }],
  },
};
