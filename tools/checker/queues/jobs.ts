/** A history, indexed by the ids of its queue's jobs. */

import { type CallRecord, type HandlerRun, type History, isBefore, type LineOf } from "../common/history.ts";
import type { FailedEntry } from "../common/lines.ts";
import { type Call, isKind, type QueueKind } from "../common/plan.ts";
import { mayHaveForgotten } from "./conditions.ts";

/** All that applications have seen of one job. */
export interface JobRecord {
  readonly name: string;
  readonly id: string;
  /** The calls of `add` that have resolved with the job's id. Without one, the job was never accepted. */
  readonly adds: CallRecord[];
  readonly runs: HandlerRun[];
  /** `retries` and `updates` include the calls that have named the job's key, and so may have found another job. */
  readonly retries: CallRecord[];
  readonly updates: CallRecord[];
  readonly removes: CallRecord[];
  /** The calls that may have purged the job, or removed or replaced it by its key. */
  readonly displacers: CallRecord[];
  /** The job's entry in the failed list at the end of the run. */
  failed?: FailedEntry;
}

/** The calls of one kind, in the order in which they were made. */
export function callsOf({ calls }: History, kind: QueueKind): CallRecord[] {
  return [...calls.values()].filter(({ plan }) => plan.kind === kind);
}

/** The *audit*: the line with the final failed list. Undefined if the run has stalled before that read. */
export function auditOf(history: History): LineOf<"settled"> | undefined {
  const { called, settled } = callsOf(history, "failed").at(-1) ?? {};
  return settled?.failed && isBefore(history.phases.probe, called) ? settled : undefined;
}

/** The jobs that were accepted, have run or have failed. */
export function jobsOf(history: History): JobRecord[] {
  const jobs = new Map<string, JobRecord>();
  const jobOf = (id: string): JobRecord => {
    if (!jobs.has(id))
      jobs.set(id, {
        name: `job ${id}`,
        id,
        adds: [],
        runs: [],
        retries: [],
        updates: [],
        removes: [],
        displacers: [],
      });
    return jobs.get(id)!;
  };
  for (const call of history.calls.values()) {
    const { called, settled, plan } = call;
    if (settled?.job !== undefined) jobOf(settled.job).adds.push(call);
    if (called.job !== undefined) jobOf(called.job)[listOf(plan)].push(call);
  }
  for (const run of history.runs.values()) jobOf(run.began.job!).runs.push(run);
  for (const entry of auditOf(history)?.failed ?? []) jobOf(entry.job).failed = entry;
  const indirect = [...history.calls.values()].filter(({ plan }) => plan.key !== undefined || plan.kind === "purge");
  for (const job of jobs.values()) {
    for (const call of callsThatMayFind(history, job, indirect)) {
      const { plan } = call;
      if (plan.replace || isKind(plan, "remove", "purge")) job.displacers.push(call);
      else if (isKind(plan, "retry", "update")) job[listOf(plan)].push(call);
    }
  }
  return [...jobs.values()];
}

function listOf({ kind }: Call): "retries" | "updates" | "removes" {
  return kind === "retry" ? "retries" : kind === "update" ? "updates" : "removes";
}

function callsThatMayFind(history: History, { id, adds, runs }: JobRecord, calls: readonly CallRecord[]): CallRecord[] {
  const add = runs[0]?.call ?? adds[0];
  if (add?.plan.kind !== "add") return [];
  return calls.filter((call) => {
    const { plan, called, settled } = call;
    if ((plan.kind !== "purge" && plan.key !== add.plan.key) || settled?.job === id) return false;
    if (plan.kind === "get" || (plan.kind === "add" && !plan.replace)) return false;
    return (
      mayActBetween(call, add.called, history.last) ||
      mayHaveForgotten(history, called, (add.settled ?? history.last).at)
    );
  });
}

/** Whether the handler of a run has returned without an error. */
export function isSuccess({ ended }: HandlerRun): boolean {
  return ended?.event === "returned";
}

/** Whether a call may have taken effect between two lines. One that has not resolved may do so at any later time. */
export function mayActBetween({ called, settled }: CallRecord, from: LineOf, to: LineOf): boolean {
  return isBefore(called, to) && (settled?.code !== "resolved" || isBefore(from, settled));
}
