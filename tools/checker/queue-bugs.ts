/** The planted bugs of the workload `queues`. Each drops one rule of jobs, or of replicas in memory. */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Call, Plan } from "./common/plan.ts";

function bug(violates: Guarantee, foundBy: number, file: string, from: string, to: string) {
  return { violates, foundBy, workload: "queues", edits: [{ file: `src/durable/${file}.ts`, from, to }] } as const;
}

/** The plans that have such a call. */
function calling(fits: (call: Call) => boolean): (plan: Plan) => boolean {
  return ({ steps }) => steps.some((step) => step.do === "calls" && step.stages.flat().some(fits));
}

const hasSchedule = calling(({ kind }) => kind === "schedule");
const isInMemory = ({ slots }: Plan): boolean => slots.every(({ store }) => store !== "directory");
const [admission, attempts] = ["queue/machine/admission", "queue/machine/attempts"];
const [limits, schedules] = ["queue/machine/rate-limit", "queue/machine/schedules"];
const departure = "engine/memory/departure";

/** The bugs, by their names for `--plant`. `planted-bugs.ts` explains the fields. */
export const queueBugs = {
  "short-delay": bug("no early start", 1, admission, "now + record.dueAt :", "now + (record.dueAt >> 1) :"),
  // The third job of each producer is confirmed, and not stored.
  "dropped-job": bug(
    "no job lost",
    1,
    admission,
    "step.add(job, settings,",
    "if (job.seq !== 3) step.add(job, settings,",
  ),
  "ignored-key": {
    ...bug("a key names one job", 4, admission, "job.key ? queue.find(", "false ? queue.find("),
    needs: calling(({ kind }) => kind === "get"),
  },
  "extra-attempt": bug("attempts count", 2, attempts, "job.attempts >= attempts", "job.attempts > attempts"),
  // A job that its worker hands back in a drain loses an attempt.
  "counted-interruption": {
    ...bug("attempts count", 48, attempts, "job.attempts--;\n    if (job.isClaimed", "if (job.isClaimed"),
    needs: ({ slots }: Plan) => slots.some(({ drainMs }) => drainMs !== undefined),
  },
  // A new leader takes back the jobs that their workers still run.
  "running-job-taken-back": bug(
    "no job repeated",
    1,
    attempts,
    "const { queue, state, outcome } = step;",
    "const { queue, state, outcome } = step; held = [];",
  ),
  // The job of a crashed worker is dropped.
  "job-ends-with-worker": bug(
    "no job lost",
    21,
    attempts,
    'fail(step, job, { kind: "crash", error: lostWorkerError });',
    "step.discard(job);",
  ),
  "ignored-pause": {
    ...bug("commands take effect", 39, "queue/machine/dispatch", " && !state.isPaused", ""),
    needs: calling(({ kind }) => kind === "pause"),
  },
  "skipped-run": {
    ...bug(
      "no run skipped",
      2,
      schedules,
      "/ timing.everyMs) + 1);",
      "/ timing.everyMs) + (old.run.seq === 2 ? 2 : 1));",
    ),
    needs: hasSchedule,
  },
  "doubled-run": {
    ...bug(
      "no run doubled",
      2,
      schedules,
      "/ timing.everyMs) + 1);",
      "/ timing.everyMs) + (old.run.seq === 2 ? 0 : 1));",
    ),
    needs: hasSchedule,
  },
  "exceeded-rate": {
    ...bug(
      "limits hold",
      51,
      limits,
      "setWindow(step, starts + count, leftMs);",
      "setWindow(step, count - 1, leftMs);",
    ),
    needs: ({ features }: Plan) => features?.settings.rateLimit !== undefined,
  },
  "exceeded-concurrency": {
    ...bug("limits hold", 4, limits, "= concurrency - running.size", "= concurrency + 1 - running.size"),
    needs: ({ features }: Plan) => features?.settings.concurrency !== undefined,
  },
  "excess-retention": {
    ...bug(
      "retention holds",
      9,
      "queue/machine/capacity",
      "queue.count(other) - count;",
      "queue.count(other) - count - 1;",
    ),
    needs: ({ features }: Plan) => features?.settings.keepCompleted?.count !== undefined,
  },
  // The last replica in memory ends without naming its jobs.
  "silent-drain": {
    ...bug("drain reports losses", 1, departure, "if (keys.length === 0) return undefined;", "return undefined;"),
    needs: isInMemory,
  },
  // A replica in memory names the jobs that its successors have.
  "false-loss-report": {
    ...bug(
      "drain reports losses",
      1,
      departure,
      "this.setDraining(true);",
      `const keys = await this.#unfinished(1);
      if (keys.length > 0) group.hooks.emit({ type: "storage", message: "", lost: { keys } });
      this.setDraining(true);`,
    ),
    needs: isInMemory,
  },
};
