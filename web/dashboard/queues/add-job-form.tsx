import { useState } from "preact/hooks";
import type { QueueProps } from "./queue-state.js";

/** The form for a new job. It keeps its values if the job is refused. */
export function AddJobForm({ queue, actionClient, close }: QueueProps & { close(): void }) {
  const [isBusy, setBusy] = useState(false);
  // BullMQ's queues are named `prefix:name`, and its applications can choose the prefix.
  const [mayBeBullmq, isBullmq] = [queue.includes(":"), queue.startsWith("bull:")];
  const onSubmit = async (event: Event): Promise<void> => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const text = (field: string): string | undefined => (form.get(field) as string | null) || undefined;
    const number = (field: string, factor = 1): number | undefined =>
      text(field) === undefined ? undefined : Math.round(factor * Number(text(field)));
    setBusy(true);
    const isAdded = await actionClient.addJob({
      queue,
      text: text("payload") ?? (text("jobName") === undefined ? "" : "{}"),
      name: text("jobName"),
      key: text("key"),
      delayMs: number("delay", 1_000),
      priority: number("priority"),
      attempts: number("attempts"),
    });
    setBusy(false);
    if (isAdded) close();
  };
  return (
    <form class="job-form" aria-label="New job" onSubmit={onSubmit}>
      <label class="whole">
        Payload
        <textarea name="payload" rows={4} spellcheck={false} placeholder={isBullmq ? "{}" : ""} />
      </label>
      {mayBeBullmq ? (
        <label>
          BullMQ name
          <input name="jobName" required={isBullmq} autocapitalize="off" />
        </label>
      ) : null}
      <label>
        Key
        <input name="key" placeholder="none" autocapitalize="off" />
      </label>
      <label>
        Delay in seconds
        <input name="delay" type="number" min={0} step="any" placeholder="0" />
      </label>
      <label>
        Priority
        <input name="priority" type="number" placeholder="0" />
      </label>
      <label>
        Attempts
        <input name="attempts" type="number" min={1} placeholder={isBullmq ? "1" : "20"} />
      </label>
      <div class="queue-buttons whole">
        <button type="button" onClick={close}>
          Cancel
        </button>
        <button type="submit" disabled={isBusy}>
          Add
        </button>
      </div>
    </form>
  );
}
