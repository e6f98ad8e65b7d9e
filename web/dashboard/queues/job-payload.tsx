import { useEffect, useState } from "preact/hooks";
import type { JobAnswer, JobPayloadAnswer } from "../../../src/operate/http/schemas.ts";
import type { Endpoint, RequestError } from "../endpoint.ts";
import { printableText } from "../escapes.ts";
import { formOf, shownValue } from "../reader.tsx";
import { showNote } from "../state.ts";
import { conflictQuestion, jsonQuestion } from "./payload-checks.ts";
import type { QueueProps } from "./queue-state.ts";
import { useAnswer } from "./use-answer.ts";

const restMs = 60_000;

type Content = Pick<JobPayloadAnswer, "text" | "base64">;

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
  const [draft, setDraft] = useState<{ readonly original: string; readonly text: string }>();
  const [isBusy, setBusy] = useState(false);
  // The job comes with only the start of its payload, and saving that would cut off the rest.
  const whole = job.isCut ? answer : job;
  const { text } = whole ?? job;
  const obstacle = whyNotEditable(whole);
  const onSubmit = async (event: Event): Promise<void> => {
    event.preventDefault();
    const question = jsonQuestion(draft!.text, draft!.original);
    if (question !== undefined && !confirm(question)) return;
    setBusy(true);
    const agreed = await agreeToReplace(endpoint, { queue, job: job.id }, draft!.original);
    if (agreed && (await actionClient.updateJob(queue, job.id, draft!.text, agreed.sha256))) setDraft(undefined);
    poller.soon();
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
            <button
              type="button"
              disabled={obstacle !== undefined}
              title={obstacle}
              onClick={() => setDraft({ original: text!, text: text! })}
            >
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
            value={draft.text}
            onInput={({ currentTarget }) => setDraft({ ...draft, text: currentTarget.value })}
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

/**
 * Asks the user if the payload is no longer the one that was edited. A question can stay open for minutes, so the
 * payload is read again after each.
 *
 * @returns the payload that may be replaced, or nothing if the edit must not be saved
 */
async function agreeToReplace(
  endpoint: Endpoint,
  query: Record<"queue" | "job", string>,
  original: string,
): Promise<Partial<JobPayloadAnswer> | undefined> {
  let agreed: Content = { text: original, base64: null };
  try {
    for (;;) {
      const current = await endpoint.readExact<JobPayloadAnswer>("queues/payload", query);
      if (current.text === agreed.text && current.base64 === agreed.base64) return current;
      if (!confirm(conflictQuestion(current))) return undefined;
      agreed = current;
    }
  } catch (error) {
    const { code, message } = error as RequestError;
    // There is nothing to overwrite, and the refusal of the update says what has happened.
    if (code === "no-job") return {};
    showNote("bad", `Nothing was saved, because the current payload can’t be read: ${printableText(message)}`);
    return undefined;
  }
}

function whyNotEditable(payload: Content | undefined): string | undefined {
  if (payload === undefined) return "The whole payload has not been read yet.";
  // A browser turns each line end of a text field into a line feed.
  const isPlain = payload.text !== null && !payload.text.includes("\r");
  return isPlain ? undefined : "A text field would change these bytes: use hearsay queue update.";
}
