/** The planted bugs of the workloads `keys` and `locks`. Each drops one rule of stores. */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Plan } from "./common/plan.ts";
import type { Edit } from "./edits.ts";
import type { StoreWorkload } from "./keys/plan.ts";
import { isMachinePlan, type Operation } from "./machines/plan.ts";

const table = "src/durable/queue/model/key-table.ts";
const merge = "src/durable/queue/recovery/key-merge.ts";
const locks = "src/durable/queue/leader/keys/locks.ts";

function bug(workload: StoreWorkload, violates: Guarantee, foundBy: number, ...edits: Edit[]) {
  return { workload, violates, foundBy, edits };
}

/** The plans that have such an operation. */
function having(fits: (operation: Operation) => boolean): (plan: Plan) => boolean {
  return (plan) => isMachinePlan(plan) && plan.operations.some(fits);
}

/** The bugs, by their names for `--plant`. `planted-bugs.ts` explains the fields. */
export const keyBugs = {
  // A leader answers a read without knowing that it still leads, or that the writes that it shows are confirmed.
  "unconfirmed-key-read": bug("keys", "like a single server", 8, {
    file: "src/durable/queue/leader/commands/command-requests.ts",
    from: "return mayAnswer() ? reply(true) :",
    to: "return this.#isStore || mayAnswer() ? reply(true) :",
  }),
  "increment-resent-twice": bug("keys", "like a single server", 5, {
    file: "src/durable/queue/leader/commands/executor.ts",
    from: '  "takeLock",\n',
    to: '  "takeLock",\n  "incrementKey",\n',
  }),
  "transfer-without-deletions": bug("keys", "copies are equal", 1, {
    file: table,
    from: "[this.#deletions.toArray(), ...all]",
    to: "all",
  }),
  // A replica gets only the changes, although the oldest deletions among them have been forgotten.
  "forgotten-deletions": {
    ...bug("keys", "copies are equal", 61, {
      file: table,
      from: "this.#deletionsAfter = this.#deletions.shift()!.version;",
      to: "this.#deletions.shift();",
    }),
    needs: having((one) => one.do === "interrupt" && one.floods),
  },
  // Snapshots and transfers drop the time at which a key expires.
  "expiry-lost-in-copies": bug("keys", "like a single server", 7, {
    file: table,
    from: "yield { type, key, version, expiresAt, value };",
    to: "yield { type, key, version, expiresAt: 0, value };",
  }),
  "early-expiry": bug("keys", "like a single server", 3, {
    file: "src/durable/queue/leader/keys/key-commands.ts",
    from: "copy.now + ttlMs",
    to: "copy.now + Math.ceil(0.8 * ttlMs)",
  }),
  // Versions only count the writes, so those of a copy that has lost are given again.
  "versions-given-again": {
    ...bug(
      "keys",
      "versions rise",
      8,
      { file: "src/durable/queue/leader/keys/key-writer.ts", from: "now * versionsPerMs", to: "0" },
      { file: merge, from: "version: this.#head.highest", to: "version: 0" },
      { file: table, from: "this.#floor = this.head.highest;", to: "" },
    ),
    needs: having((one) => one.do === "diverge" && one.by === "recovery"),
  },
  "newer-store-wins": {
    ...bug("keys", "keys are never merged", 28, {
      file: "src/durable/queue/recovery/key-choice.ts",
      from: "other.head.origin!.since < own.head.origin!.since",
      to: "other.head.origin!.since > own.head.origin!.since",
    }),
    needs: having((one) => one.do === "diverge" && one.by === "founding"),
  },
  "losing-keys-dropped": {
    ...bug("keys", "keys are never merged", 8, {
      file: table,
      from: "setsAside && !hasPassed(lineage, this.head)",
      to: "false",
    }),
    needs: having((one) => one.do === "diverge"),
  },
  // A new leader takes each lock that it has not renewed itself for expired.
  "lease-lost-in-failover": bug("locks", "one holder at a time", 1, {
    file: locks,
    from: "?.token !== version) this.#renew(key, version);",
    to: "?.token !== version) return 0;",
  }),
  // A holder that thaws trusts its lock until its timer has run.
  "thawed-holder": bug("locks", "one holder at a time", 9, {
    file: "src/durable/keys/held-lock.ts",
    from: "&& this.#leftMs <= 0) this.#lapse();",
    to: "&& false) this.#lapse();",
  }),
  "lease-too-long": bug("locks", "a lock becomes free", 6, {
    file: locks,
    from: "renewedAt + lockIn(record).ttlMs",
    to: "renewedAt + 3 * lockIn(record).ttlMs",
  }),
};
