/** Finds the jobs that a draining worker may start, because handlers of its process await them: see `awaited-work.ts`. */
import { fits } from "../group/members.js";
import { compareStarts, isSuspect, type StoredJob } from "../model/job-index.js";
import { currentRecordOf } from "../model/views.js";
import type { Term } from "../replication/term.js";
import type { WorkerLink } from "./worker-link.js";

/** The stored jobs with these IDs or keys. */
export function jobsNamed({ copy }: Term, names: readonly string[]): StoredJob[] {
  return [...new Set(names.flatMap((name) => copy.store.find(name) ?? []))];
}

/** Those of the named jobs that are due and that the worker can take, in the order in which they start. */
export function startableJobs(term: Term, names: readonly string[], link: WorkerLink): StoredJob[] {
  const { ready, suspects } = term.copy.store.index;
  return jobsNamed(term, names)
    .filter((job) => (job.list === ready || job.list === suspects) && fits(currentRecordOf(job), link.member))
    .filter((job) => !(link.hasSuspect && isSuspect(job)))
    .sort(compareStarts);
}
