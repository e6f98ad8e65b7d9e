/**
 * Says what has become of a job that a queue no longer has. The queue itself keeps no trace that tells a completed job
 * from a removed one, so this says only what the page has seen and done.
 */
import type { JobAnswer } from "../../../src/operate/http/schemas.ts";

type Action = "retry" | "promote" | "remove";

interface LastAction {
  readonly action: Action;
  /** The ID of the job. */
  readonly id: string;
}

/** This page's last action on each job, by its queue and its ID, and also by its key. */
const lastActions = new Map<string, LastAction>();

/** Records an action that has taken effect. */
export function noteAction(queue: string, { id, key }: Pick<JobAnswer, "id" | "key">, action: Action): void {
  for (const name of [id, key ?? id]) lastActions.set(JSON.stringify([queue, name]), { action, id });
}

/** @param lastSeen - the job as the page has last read it, if it has */
export function fateOf(queue: string, keyOrId: string, lastSeen: Pick<JobAnswer, "id" | "state"> | undefined): string {
  if (lastSeen?.state === "completed" && actionOn(queue, lastSeen.id)?.action !== "remove")
    return "This job was completed, and has since been deleted.";
  const last = actionOn(queue, lastSeen?.id ?? keyOrId);
  // A key can be used again, so the page may have acted on an earlier job than the one that the user means.
  const job = lastSeen !== undefined || last?.id === keyOrId ? "this job" : "a job with this key";
  const unknown = "It has either completed or been removed, and the queue keeps no record of which.";
  if (last?.action === "remove") return `You have removed ${job}.`;
  if (last?.action === "retry") return `You have retried ${job}, and the queue no longer has it. ${unknown}`;
  if (lastSeen !== undefined)
    return `This job was last seen ${lastSeen.state}, and the queue no longer has it. ${unknown}`;
  return "The queue has no job with this key or ID. A completed job is deleted unless the queue retains it.";
}

function actionOn(queue: string, keyOrId: string): LastAction | undefined {
  return lastActions.get(JSON.stringify([queue, keyOrId]));
}
