/**
 * A leader is *stranded* if it is shutting down, and neither a file nor another replica can take its jobs. It then runs
 * jobs in the process that has their last copy. If a job crashed that process, the other jobs would be lost, and no
 * drain would report them. So a job whose worker has crashed before waits until there is nothing else to lose.
 */
import type { StoredJob } from "../model/job-index.ts";
import type { LocalCopy } from "../replication/local-copy.ts";

/** Whether a worker has crashed while it ran this job. */
export function hasCrashedWorker({ state }: StoredJob): boolean {
  return (state?.crashes ?? 0) > 0;
}

/** Whether all jobs that must not be lost are still waiting to run, and each has crashed a worker before. */
export function areOnlyCrashedLeft({ store, dispensableRuns }: LocalCopy): boolean {
  const { failed, parked, running, ready, overdue, delayed } = store.index;
  const mayBeRisked = (job: StoredJob): boolean => hasCrashedWorker(job) || dispensableRuns.has(job);
  return (
    failed.size === 0 &&
    [...running, ...parked].every(hasCrashedWorker) &&
    [ready, overdue, delayed].every(({ blocks }) => blocks.every((block) => block.every(mayBeRisked)))
  );
}
