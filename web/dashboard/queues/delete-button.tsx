import { useState } from "preact/hooks";
import type { QueueStatusAnswer } from "../../../src/operate/http/schemas.ts";
import { printableText } from "../escapes.ts";
import { counted } from "../format.ts";
import { inQueues } from "../state.ts";
import type { QueueProps } from "./queue-state.ts";

/** Deletes a queue without workers after confirmation, and returns to the list of queues. */
export function DeleteButton({
  queue,
  actionClient,
  status,
}: QueueProps & { readonly status: QueueStatusAnswer | undefined }) {
  const [isBusy, setBusy] = useState(false);
  const isInUse = status !== undefined && status.workers + status.counts.running > 0;
  const onClick = async (): Promise<void> => {
    const { counts, completedJobs, doubtfulJobs } = status!;
    const jobs = counted(counts.waiting + counts.delayed + counts.failed + completedJobs + doubtfulJobs, "job");
    if (
      !confirm(
        `Delete the queue ${printableText(queue)} with ${jobs}, its schedules and its settings? This can’t be undone.`,
      )
    )
      return;
    setBusy(true);
    const isDeleted = await actionClient.deleteQueue(queue);
    setBusy(false);
    if (isDeleted && inQueues.value.queue === queue) inQueues.value = {};
  };
  return (
    <button
      type="button"
      disabled={status === undefined || isInUse || isBusy}
      title={isInUse ? "Stop its workers first" : undefined}
      onClick={onClick}
    >
      {isBusy ? "Deleting …" : "Delete queue"}
    </button>
  );
}
