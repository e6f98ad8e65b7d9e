/** Tells the operator about jobs that a leader has set aside as doubtful. */
import type { Group } from "../group/group.ts";
import { shellWord } from "../model/shell-word.ts";

/**
 * Emits `storage`, unless the count is 0.
 *
 * @param why - the rest of a sentence that begins with "2 jobs of the queue" or "1 job of the queue"
 */
export function reportDoubts({ queue, hooks }: Group, count: number, why: string): void {
  if (count === 0) return;
  const [jobs, theyAre, them] = count === 1 ? ["job", "it is", "it"] : ["jobs", "they are", "them"];
  const message = `${count} ${jobs} of the queue ${JSON.stringify(queue)} ${why}, so ${theyAre} set aside as doubtful. List ${them} with hearsay queue failed ${shellWord(queue)} --doubtful, and retry or remove ${them}`;
  hooks.emit({ type: "storage", code: "jobs-doubtful", path: "", message });
}
