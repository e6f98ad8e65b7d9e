/** The state that a job gets when it is imported. Its versions begin again, and no worker of the new queue runs it. */

import type { WholeJob } from "../../model/export-items.js";
import { isDoubtful, type StateRecord } from "../../model/records.js";
import { completionVersions, doubtVersionAt } from "../../model/transitions.js";

/** Whether a job still waits for its first attempt. */
export function isUnstarted(state: StateRecord | undefined): boolean {
  return state === undefined || (state.phase === "waiting" && state.attempts === 0 && !state.extension?.claims);
}

function versionOnImport(state: StateRecord, now: number): number {
  if (isDoubtful(state)) return doubtVersionAt(now);
  if (state.phase === "completed") return completionVersions;
  // A schedule removes the runs of other definitions up to version 1.
  return isUnstarted(state) ? 1 : 2;
}

/** @returns undefined if the job needs none */
export function stateOnImport(
  { record: { producer, seq, dueAt }, state }: WholeJob,
  now: number,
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
  const { phase, attempts, extension } = state;
  // An interrupted attempt does not count.
  const uncounted = (count: number): number => (phase === "running" ? Math.max(0, count - 1) : count);
  return {
    ...state,
    version: versionOnImport(state, now),
    attempts: uncounted(attempts),
    ...(phase === "running" && { phase: "waiting", detail: "" }),
    // The old `endedVersion` would end the next claims as soon as they begin.
    ...(extension && { extension: { ...extension, claims: uncounted(extension.claims), token: "", endedVersion: 0 } }),
  };
}
