/**
 * The states of a stored job, and the transitions between them. `transitions.ts` makes the record for each.
 *
 * Only a leader makes transitions. A merge is not one: it takes one copy's state, whatever that is.
 * A job leaves any state when it is removed, or completed without retention, and is then no longer stored.
 */
import { broken } from "../../../protocol/core/invariant.ts";
import { idOf, type JobRecord, type StateRecord } from "./records.ts";

/** A job has no state record until its first attempt. */
interface JobRecords {
  readonly record: JobRecord;
  readonly state: StateRecord | undefined;
}

/**
 * - `waiting`: it starts when it is due and a worker is free. Until it is due, it is counted as delayed.
 * - `parked`: it waits until the job that holds its `dedupeKey` has finished, and is not listed.
 * - `running`: it is assigned to a worker, and the attempt is already counted.
 * - `detached`: it is running, but all replicas are shutting down, so none may see how the attempt ends.
 * - `failed`: it stays until it is retried or removed.
 * - `completed`: it is retained with its result.
 * - `doubtful`: it comes from an outdated replica, and may have finished long ago. It stays like a failed job, but is
 *   listed apart, so that retrying all failed jobs does not repeat it.
 */
export type JobState = "waiting" | "parked" | "running" | "detached" | "failed" | "completed" | "doubtful";

const unfinished = ["waiting", "parked", "running", "detached"] as const;

const transitions = {
  /** A new job is a duplicate of a running one, and will run after it. */
  park: { from: ["waiting"], to: "parked" },
  /** The job gets another due time or place. */
  requeue: { from: ["waiting", "parked"], to: "waiting" },
  /** An attempt has succeeded, even one that the leader had already counted as lost. */
  complete: { from: [...unfinished, "failed", "doubtful"], to: "completed" },
  /** A worker is given the job. */
  start: { from: ["waiting"], to: "running" },
  /** A worker reports an attempt that this leader did not know of, or had given up. */
  adopt: { from: [...unfinished, "failed"], to: "running" },
  /** The last replicas begin to shut down. */
  detach: { from: ["running"], to: "detached" },
  /** The attempt has neither succeeded nor failed, so it does not count. */
  handBack: { from: ["running", "detached"], to: "waiting" },
  /** The attempt has failed, and another one follows. */
  backOff: { from: ["running", "detached"], to: "waiting" },
  /** The last attempt has failed, or the job must not start. */
  fail: { from: ["waiting", "running", "detached"], to: "failed" },
  /** An operator gives the job all its attempts again. */
  retry: { from: ["failed", "completed", "doubtful"], to: "waiting" },
  /** A merge has shown that the job's completion record may have expired, or that another job has its key. */
  doubt: { from: [...unfinished, "failed", "completed", "doubtful"], to: "doubtful" },
} as const satisfies Record<string, { from: readonly JobState[]; to: JobState }>;

/** The name of a transition. */
export type Transition = keyof typeof transitions;

/** A job's state. `parked` is not stored as a phase, but in the extension. A job without a state record is waiting. */
export function stateOf({ state }: JobRecords): JobState {
  if (state === undefined) return "waiting";
  return state.phase === "waiting" && state.extension?.dedupeRole === "parked" ? "parked" : state.phase;
}

/** The state to which a transition leads. @throws Error if the job's state does not allow it, which is a bug */
export function stateAfter(job: JobRecords, transition: Transition): JobState {
  const { from, to }: { from: readonly JobState[]; to: JobState } = transitions[transition];
  const state = stateOf(job);
  return from.includes(state) ? to : broken(`the ${state} job ${idOf(job.record)} allows the transition ${transition}`);
}
