/** Copies a job's progress and log. Its processor may continue from that progress, and the original is then deleted. */
import { isDeepStrictEqual } from "node:util";
import type { JobJson } from "bullmq";
import type { Side } from "./side.ts";

/** Whether a job has a progress or a log. */
export async function hasNotes({ backend }: Side, job: JobJson): Promise<boolean> {
  return (job.progress ?? 0) !== 0 || (await backend.getJobLogs(job.id, 0, 0, true)).count > 0;
}

/** Gives a copy what it lacks of them, because an interrupted move may have begun. One that has started has its own. */
export async function copyNotes(source: Side, job: JobJson, target: Side, copyId: string): Promise<void> {
  const copy = await target.read(copyId);
  if (copy === undefined || copy.attemptsStarted > 0) return;
  const progress = job.progress ?? 0;
  if (!isDeepStrictEqual(copy.progress ?? 0, progress)) await target.backend.updateProgress(copyId, progress);
  const { count } = await target.backend.getJobLogs(copyId, 0, 0, true);
  const { logs } = await source.backend.getJobLogs(job.id, count, -1, true);
  for (const line of logs) await target.backend.addLog(copyId, line);
}
