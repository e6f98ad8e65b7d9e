import { useEffect, useState } from "preact/hooks";
import type { JobAnswer, JobPayloadAnswer } from "../../../src/operate/http/schemas.ts";
import { printableText } from "../escapes.ts";
import { formOf, shownValue } from "../reader.tsx";
import type { QueueProps } from "./queue-state.ts";
import { useAnswer } from "./use-answer.ts";

const restMs = 60_000;

/** A job's whole payload, which can be edited if it is text. */
export function JobPayload({
  job,
  isGone,
  queue,
  endpoint,
  actionClient,
}: QueueProps & { readonly job: JobAnswer; readonly isGone: boolean }) {
  const { answer, failure, poller } = useAnswer<JobPayloadAnswer>(
    endpoint,
    "queues/payload",
    { queue, job: job.id },
    restMs,
  );
  useEffect(() => poller.soon(), [poller, job.text, job.bytes]);
  const [draft, setDraft] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  // The job comes with only the start of its payload, and saving that would cut off the rest.
  const whole = job.isCut ? answer : job;
  const { text } = whole ?? job;
  const obstacle = whyNotEditable(whole);
  const onSubmit = async (event: Event): Promise<void> => {
    event.preventDefault();
    setBusy(true);
    if (await actionClient.updateJob(queue, job.id, draft!)) setDraft(undefined);
    setBusy(false);
  };
  if (isGone && draft === undefined) return null;
  return (
    <section class="job-part" aria-label="Payload">
      <header>
        <h3>Payload</h3>
        <span class="why">{formOf({ text, bytes: job.bytes })}</span>
        {draft === undefined && job.state !== "completed" && job.state !== "running" ? (
          <div class="queue-buttons">
            <button type="button" disabled={obstacle !== undefined} title={obstacle} onClick={() => setDraft(text!)}>
              Edit
            </button>
          </div>
        ) : null}
      </header>
      {whole === undefined && failure !== undefined ? (
        <p class="bad" role="alert">
          The rest can’t be read: {printableText(failure.message)}
        </p>
      ) : null}
      {draft === undefined ? (
        <pre>
          {shownValue(whole ?? job)}
          {whole === undefined ? "…" : ""}
        </pre>
      ) : (
        <form class="job-form" onSubmit={onSubmit}>
          <textarea
            class="whole"
            aria-label="New payload"
            rows={8}
            spellcheck={false}
            value={draft}
            onInput={({ currentTarget }) => setDraft(currentTarget.value)}
          />
          <div class="queue-buttons whole">
            <button type="button" onClick={() => setDraft(undefined)}>
              Cancel
            </button>
            <button type="submit" disabled={isBusy}>
              Save
            </button>
          </div>
        </form>
      )}
    </section>
  );
}

function whyNotEditable(payload: JobPayloadAnswer | undefined): string | undefined {
  if (payload === undefined) return "The whole payload has not been read yet.";
  // A browser turns each line end of a text field into a line feed.
  const isPlain = payload.text !== null && !payload.text.includes("\r");
  return isPlain ? undefined : "A text field would change these bytes: use hearsay queue update.";
}
