/** The planted bugs of the workload `bullmq`: in the leader's claims, and in BullMQ's job schedulers. */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Edit } from "./edits.ts";

const schedulers = "src/integrations/bullmq/schedulers.ts";

function bullBug(violates: Guarantee, foundBy: number, edit: Edit) {
  return { violates, foundBy, workload: "bullmq", edits: [edit] } as const;
}

/** The bugs, keyed by their names for `--plant`. `planted-bugs.ts` explains the fields. */
export const bullmqBugs = {
  "ignored-renewal": bullBug("leases hold", 1, {
    file: "src/durable/queue/server/workers.ts",
    from: "this.#lease(job!, leaseMs);",
    to: "",
  }),
  "unfenced-token": bullBug("one token finishes", 13, {
    file: "src/durable/queue/machine/claims.ts",
    from: '(job.token === "" ? job.detail === member : job.token === token)',
    to: "true",
  }),
  "early-parent": bullBug("flows hold together", 5_000_000, {
    file: "src/durable/queue/machine/flows.ts",
    from: 'job.hold === "" && countChildren(job, "unprocessed") === 0',
    to: 'job.hold === "" && countChildren(job, "unprocessed") <= 1',
  }),
  "upsert-restarts-interval": bullBug("no run doubled", 1, {
    file: schedulers,
    from: "if (old.isPending) return old.nextAt;",
    to: "if (old.isPending) return now;",
  }),
  "upsert-drops-overdue-run": bullBug("no run skipped", 12, {
    file: schedulers,
    from: "isOverdue || hasRun",
    to: "hasRun",
  }),
};
