/** Merges two states of one job, whether the other one comes from a replica or from a file. */
import type { StoredJob } from "../model/job-index.js";
import type { QueueRecord, StateRecord } from "../model/records.js";
import { doubted, versionOf, wouldRevive } from "../model/transitions.js";

/**
 * The higher version wins. But a state from before a doubt of release 0.5 can outrank that doubt and
 * repeat a finished job, so such a job is made doubtful again.
 *
 * @param write - applies a record to the job's store
 */
export function mergeState(
  job: StoredJob,
  other: StateRecord,
  clock: { readonly now: number },
  write: (state: StateRecord) => void,
): void {
  const staysDoubtful = wouldRevive(other, job.state) || wouldRevive(job.state, other);
  if (other.version > versionOf(job)) write(other);
  if (staysDoubtful) write(doubted(job, clock.now));
}

/** The job's own completed state or attribute, if it says the same as another replica's. */
export function equalRecordOf({ state, attributes }: StoredJob, other: QueueRecord): QueueRecord | undefined {
  if (other.type === "attribute") {
    const own = attributes?.get(other.name);
    return own?.version === other.version && own.value === other.value ? own : undefined;
  }
  if (other.type !== "state" || other.phase !== "completed") return undefined;
  return state?.phase === "completed" && state.version === other.version && state.at === other.at ? state : undefined;
}
