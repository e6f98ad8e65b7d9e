/** The words in which `hearsay queue export` and `hearsay doctor` describe a queue that may lack jobs. */
import type { MissingJobs } from "../../../../durable/queue/internal.ts";
import { titleOf } from "../../../../durable/queue/internal.ts";

/** What to do about any {@link MissingJobs}. */
export const gapRemedy = "start the other replicas with their files, and use the secret and peers of their network";

/** Says what a queue lacks, and why. */
export function gapText(queue: string, { running, known }: MissingJobs): string {
  return `${titleOf(queue)} may be outdated: it has had ${known} replicas, and only ${running} ${running === 1 ? "is" : "are"} in reach`;
}
