/** `hearsay queue delete`: says what a queue holds, asks for confirmation, and deletes it. */

import { deleteQueue, type Queue } from "../../../../durable/queue/index.ts";
import { checkDeletable, storedJobsOf } from "../../../../durable/queue/internal.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { exitFine } from "../../exit-codes.ts";
import type { ObserverOptions } from "../../observer.ts";
import { type Output, withProgress } from "../../terminal/output.ts";
import { StandardInput } from "../../terminal/standard-input.ts";
import { confirmDeletion } from "./confirm.ts";
import { withObserverQueue } from "./observer-queue.ts";

/** Deletes a queue. Resolves with the exit code. */
export function runDelete(name: string, options: ObserverOptions & { readonly yes?: boolean }): Promise<number> {
  const { timeout: waitMs } = options;
  const input = new StandardInput();
  const work = async (queue: Queue, output: Output, peer: Peer): Promise<number> => {
    const reading = Promise.all([queue.status({ waitMs }), queue.schedules({ waitMs })]);
    const [status, { length: schedules }] = await withProgress(output, "waiting for the queue", reading);
    checkDeletable(status);
    const jobs = storedJobsOf(status) + status.completedJobs;
    const what = `the queue ${JSON.stringify(name)} with ${counted(jobs, "job")} and ${counted(schedules, "schedule")}`;
    if (!options.yes) await confirmDeletion(input, what);
    const { isGone } = await withProgress(output, "deleting the queue", deleteQueue(peer, name, { waitMs }));
    output.note(`Deleted ${what}`);
    if (!isGone) output.warning("the empty queue stays listed while a process has it open, or a replica is down");
    output.jsonLine({ name, jobs, schedules, isGone });
    return exitFine;
  };
  return withObserverQueue(name, options, work, "deletion").finally(() => input.close());
}
