/** How a draining worker tells its leader which jobs it still takes: see `machine/awaited.ts`. */
import { isOfBullmq, type JobRecord, keepResultMsOf } from "../model/records.ts";

/** What the handlers of a draining process await. */
export interface AwaitedNames {
  /** IDs or keys. The list is empty between two waits. */
  readonly names: readonly string[];
  /**
   * The numbers of two of the process's own jobs, which delimit the siblings: the first one since its drain began, and
   * the last one before its latest wait began.
   */
  readonly added?: { readonly first: number; readonly last: number } | undefined;
}

/** The jobs that a stopped worker still takes. */
export interface AwaitedJobs extends AwaitedNames {
  /** The worker's concurrency, or 0 if it claims its jobs. */
  readonly slots: number;
}

/** Whether a handler could wait for a job's result. @param keepsResults - whether the queue has `keepCompleted` */
export function canBeAwaited(job: JobRecord, keepsResults: boolean): boolean {
  return keepsResults || isOfBullmq(job) || keepResultMsOf(job) !== undefined;
}
