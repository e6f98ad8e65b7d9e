import { useState } from "preact/hooks";
import { faultOf, type NumberField } from "./job-numbers.ts";
import { jsonQuestion } from "./payload-checks.ts";
import type { QueueProps } from "./queue-state.ts";

/** The form for a new job. It keeps its values unless the job is known to have been added. */
export function AddJobForm({ queue, actionClient, close }: QueueProps & { close(): void }) {
  const [isBusy, setBusy] = useState(false);
  const [faults, setFaults] = useState<Partial<Record<NumberField, string | undefined>>>({});
  // BullMQ's queues are named `prefix:name`, and its applications can choose the prefix.
  const [mayBeBullmq, isBullmq] = [queue.includes(":"), queue.startsWith("bull:")];
  const onSubmit = async (event: Event): Promise<void> => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const text = (field: string): string | undefined => (form.get(field) as string | null) || undefined;
    const digits = (field: NumberField): string => text(field)?.trim() ?? "";
    const number = (field: NumberField, factor = 1): number | undefined =>
      digits(field) === "" ? undefined : Math.round(factor * Number(digits(field)));
    const found = (["delay", "priority", "attempts"] as const).map((field) => [field, faultOf(field, digits(field))]);
    setFaults(Object.fromEntries(found));
    if (found.some(([, fault]) => fault !== undefined)) return;
    const question = jsonQuestion(text("payload") ?? "");
    if (question !== undefined && !confirm(question)) return;
    setBusy(true);
    const isAdded = await actionClient.addJob({
      queue,
      text: text("payload") ?? (text("jobName") === undefined ? "" : "{}"),
      name: text("jobName"),
      key: text("key"),
      group: text("group"),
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
      {isBullmq ? null : (
        <label>
          Group
          <input name="group" placeholder="none" autocapitalize="off" />
        </label>
      )}
      <label>
        Delay in seconds
        <input name="delay" inputMode="decimal" aria-invalid={faults.delay !== undefined} placeholder="0" />
      </label>
      <label>
        Priority
        <input name="priority" aria-invalid={faults.priority !== undefined} placeholder="0" />
      </label>
      <label>
        Attempts
        <input
          name="attempts"
          inputMode="numeric"
          aria-invalid={faults.attempts !== undefined}
          placeholder={isBullmq ? "1" : "20"}
        />
      </label>
      {Object.values(faults).some(Boolean) ? (
        <p class="bad whole" role="alert">
          {Object.values(faults).filter(Boolean).join(" ")}
        </p>
      ) : null}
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
