import type { QueueStatusAnswer } from "../../../src/operate/http/schemas.ts";
import { printableText } from "../escapes.ts";
import { counted } from "../format.ts";
import { GuardedButton } from "../guarded-button.tsx";
import { inQueues } from "../state.ts";
import type { QueueProps } from "./queue-state.ts";

/** Deletes a queue without workers after confirmation, and returns to the list of queues. */
export function DeleteButton({
  queue,
  actionClient,
  status,
}: QueueProps & { readonly status: QueueStatusAnswer | undefined }) {
  const isInUse = status !== undefined && status.workers + status.counts.running > 0;
  const jobs = counted(status === undefined ? 0 : jobCountOf(status), "job");
  const run = async (): Promise<void> => {
    if ((await actionClient.deleteQueue(queue)) && inQueues.value.queue === queue) inQueues.value = {};
  };
  return (
    <GuardedButton
      disabled={status === undefined || isInUse}
      title={isInUse ? "Stop its workers first" : undefined}
      question={`Delete the queue ${printableText(queue)} with ${jobs}, its schedules and its settings? This can’t be undone.`}
      busyLabel="Deleting …"
      run={run}
    >
      Delete queue
    </GuardedButton>
  );
}

function jobCountOf({ counts, completedJobs, doubtfulJobs }: QueueStatusAnswer): number {
  return counts.waiting + counts.delayed + counts.failed + completedJobs + doubtfulJobs;
}
