/** The state that a job gets when it is imported. Its versions begin again, and no worker of the new queue runs it. */

import type { WholeJob } from "../../model/export-items.ts";
import type { StateRecord } from "../../model/records.ts";
import { workerOf } from "../../model/transitions.ts";
import { termAfter, versionAfter } from "../../model/versions.ts";

/** Whether a job still waits for its first attempt. */
export function isUnstarted(state: StateRecord | undefined): boolean {
  return state === undefined || (state.phase === "waiting" && state.attempts === 0 && !state.extension?.claims);
}

/** Adapts an exported job's state to this queue. @returns undefined if the job needs no state record */
export function stateOnImport(
  { record: { producer, seq, dueAt }, state }: WholeJob,
  now: number,
  term: number,
): StateRecord | undefined {
  if (state === undefined) {
    if (dueAt >= now) return undefined;
    // A job record can't be due before it was added, and an overdue job must keep its place in the line.
    return {
      type: "state",
      producer,
      seq,
      version: 1,
      phase: "waiting",
      attempts: 0,
      crashes: 0,
      at: dueAt,
      detail: "",
    };
  }
  const { attempts, extension } = state;
  const isRunning = workerOf({ state }) !== undefined;
  // An interrupted attempt does not count.
  const uncounted = (count: number): number => (isRunning ? Math.max(0, count - 1) : count);
  return {
    ...state,
    // A job that has not started gets version 1, because a schedule removes the runs of replaced definitions only up to
    // that version. Any other state must outrank the states in the exported queue's files, whose terms may be later
    // than this leader's.
    version: isUnstarted(state) ? 1 : versionAfter(0, termAfter(term, now)),
    retriedVersion: 0,
    payloadVersion: 0,
    attempts: uncounted(attempts),
    ...(isRunning && { phase: "waiting", detail: "" }),
    // The old `endedVersion` would end the next claims as soon as they begin.
    ...(extension && { extension: { ...extension, claims: uncounted(extension.claims), token: "", endedVersion: 0 } }),
  };
}
