/** The planted bugs of the workloads `keys` and `locks`. Each drops one rule of stores. */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Plan } from "./common/plan.ts";
import { isStorePlan, type StoreWorkload } from "./keys/plan.ts";
import { isMachinePlan } from "./machines/plan.ts";

function bug(workload: StoreWorkload, violates: Guarantee, foundBy: number, file: string, from: string, to: string) {
  return { workload, violates, foundBy, edits: [{ file: `src/durable/${file}.ts`, from, to }] };
}

const transactions = "keys/machine/transactions";
const inTransactions = (violates: Guarantee, foundBy: number, file: string, from: string, to: string) => ({
  ...bug("keys", violates, foundBy, file, from, to),
  needs: (plan: Plan) => isStorePlan(plan) && plan.hasTransactions === true,
});
const leases = "keys/server/leases";

/** The bugs, by their names for `--plant`. `planted-bugs.ts` explains the fields. */
export const keyBugs = {
  "newer-store-wins": {
    ...bug(
      "keys",
      "keys are never merged",
      1,
      "deployment/history",
      "one.startedAt - other.startedAt",
      "other.startedAt - one.startedAt",
    ),
    needs: (plan: Plan) =>
      isMachinePlan(plan) && plan.operations.some((one) => one.do === "diverge" && one.by === "first-start"),
  },
  // The jobs of the steps before a failed check are added.
  "transaction-in-part": inTransactions(
    "all or nothing",
    100_001,
    transactions,
    "return unchanged;",
    "return parts.forEach((part, at) => part!.apply(additionOf(jobs[at]!))), unchanged;",
  ),
  // A transaction writes only one of its keys.
  "transaction-skips-a-key": inTransactions(
    "like a single server",
    100_001,
    transactions,
    'if (typeof next === "object") store.write(',
    'if (typeof next === "object" && key === slots.values().next().value!.key) store.write(',
  ),
  // A job in backoff does not hold its group.
  "group-overtaken": inTransactions(
    "groups keep their order",
    100_001,
    "queue/machine/groups",
    "this.jobOf(first).place < job.place;",
    "!this.jobOf(first).isDelayed && this.jobOf(first).place < job.place;",
  ),
  // A new leader takes each lock that it has not renewed itself for expired.
  "lease-lost-in-failover": bug(
    "locks",
    "one holder at a time",
    1,
    leases,
    "resource.id)) this.#begin(lock);",
    "resource.id)) this.#begin({ ...lock, leftMs: 0 });",
  ),
  // A holder that thaws trusts its lock until its timer has run.
  "thawed-holder": bug(
    "locks",
    "one holder at a time",
    9,
    "keys/held-lock",
    "&& this.#leftMs <= 0) this.#lapse();",
    "&& false) this.#lapse();",
  ),
};
