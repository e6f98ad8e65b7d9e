/** Adds exported jobs at the leader. They keep their IDs, so a page that is sent again adds nothing. */
import { doubtVersionAt } from "../jobs/transitions.js";
import type { Change } from "../messages.js";
import { contentBytes, isDoubtful, type QueueRecord, type StateRecord } from "../records.js";
import type { Term } from "../replication/term.js";
import { jobsOf, type WholeJob } from "./whole-job.js";

/** Adds the jobs in order, and stops at the first one that does not fit. */
export function importPage(term: Term, records: readonly QueueRecord[]): Change {
  const { store, now } = term.copy;
  const { maxJobs, maxBytes } = term.settings;
  const imported = { added: 0, present: 0, finished: 0 };
  let reason: string | undefined;
  for (const job of jobsOf(records)) {
    const { record } = job;
    if (store.knows(record)) {
      imported[store.get(record) === undefined ? "finished" : "present"]++;
      continue;
    }
    const state = stateOnImport(job, now);
    const bytes = contentBytes(record) + (state === undefined ? 0 : contentBytes(state));
    if (store.size >= maxJobs || store.bytes + bytes > maxBytes) {
      reason = `it has ${store.size} jobs and ${store.bytes} bytes; maxJobs is ${maxJobs}, and maxBytes is ${maxBytes}`;
      break;
    }
    // With its original time, a merge could take the job for a leftover of a stale file.
    term.write({ ...record, addedAt: now, dueAt: Math.max(now, record.dueAt) });
    if (state !== undefined) term.write(state);
    term.totals.added++;
    imported.added++;
  }
  for (const record of store.expirations(now)) term.write(record);
  return { isApplied: true, imported, reason };
}

function stateOnImport({ record: { producer, seq, dueAt }, state }: WholeJob, now: number): StateRecord | undefined {
  // No worker of this queue runs the job, and an interrupted attempt does not count.
  if (state?.phase === "running")
    return { ...state, version: 1, phase: "waiting", attempts: Math.max(0, state.attempts - 1), detail: "" };
  if (state !== undefined) return { ...state, version: isDoubtful(state) ? doubtVersionAt(now) : 1 };
  if (dueAt >= now) return undefined;
  // A job record can't be due before it was added, and an overdue job must keep its place in the line.
  return { type: "state", producer, seq, version: 1, phase: "waiting", attempts: 0, crashes: 0, at: dueAt, detail: "" };
}
