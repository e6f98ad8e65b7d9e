/** The planted bugs of the workload `bullmq`: in the leader's claims, and in BullMQ's job schedulers. */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Edit } from "./edits.ts";

const schedulers = "src/integrations/bullmq/schedulers.ts";

function bullBug(violates: Guarantee, foundBy: number, edit: Edit) {
  return { violates, foundBy, workload: "bullmq", edits: [edit] } as const;
}

/** The bugs, keyed by their names for `--plant`. `planted-bugs.ts` explains the fields. */
export const bullmqBugs = {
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
