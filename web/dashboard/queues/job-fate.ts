/**
 * Says what has become of a job that a queue no longer has. The queue itself keeps no trace that tells a completed job
 * from a removed one, so this uses what the page has seen and done.
 */
import type { JobAnswer } from "../../../src/operate/http/schemas.ts";

type Action = "retry" | "promote" | "remove";

/** This page's last action on each job, by its queue and its ID, and also by its key. */
const lastActions = new Map<string, Action>();

/** Records an action that has taken effect. */
export function noteAction(queue: string, { id, key }: Pick<JobAnswer, "id" | "key">, action: Action): void {
  for (const name of [id, key ?? id]) lastActions.set(JSON.stringify([queue, name]), action);
}

/** @param lastSeen - the job as the page has last read it, if it has */
export function fateOf(queue: string, keyOrId: string, lastSeen: Pick<JobAnswer, "id" | "state"> | undefined): string {
  const action = lastActions.get(JSON.stringify([queue, lastSeen?.id ?? keyOrId]));
  if (action === "remove") return "You have removed this job.";
  const state = lastSeen?.state;
  if (state === "completed") return "This job was completed, and has since been deleted.";
  const notKept = "and the queue has not kept it, unless someone else has removed it.";
  if (action === "retry") return `This job was retried. It has completed since, ${notKept}`;
  if (state === "failed" || state === "doubtful")
    return `This job was ${state}, and is gone. It was deleted, or was retried and has completed.`;
  if (action !== undefined || state !== undefined) return `This job has already run, ${notKept}`;
  return "The queue has no job with this key or ID. A completed job is deleted unless the queue retains it.";
}
