import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { JobDetailsAnswer } from "../../../src/operate/http/schemas.ts";
import { printableText } from "../escapes.ts";
import { counted, formatDateTime } from "../format.ts";
import { queueLink } from "../place.ts";
import { inQueues } from "../state.ts";
import { indentedJson } from "./indented-json.ts";
import { JobButtons } from "./job-buttons.tsx";
import { fateOf } from "./job-fate.ts";
import { JobPayload } from "./job-payload.tsx";
import { attemptsText, durationText, relativeTime } from "./job-text.ts";
import { PeerLink } from "./peer-link.tsx";
import { type QueueProps, queues } from "./queue-state.ts";
import { Troubles } from "./queue-troubles.tsx";
import { useAnswer } from "./use-answer.ts";

/** As in src/durable/queue/model/records.ts. */
const storedErrorMax = 1_000;
const restMs = 2_500;
/** A whole log can have megabytes. */
const wholeLogRestMs = 30_000;

/** One job, by its key or ID, with all that is known of it. */
export function JobView({ job: wanted, ...props }: QueueProps & { readonly job: string }) {
  const { queue, endpoint } = props;
  const [log, setLog] = useState<"whole">();
  const { answer, failure } = useAnswer<JobDetailsAnswer>(
    endpoint,
    "queues/job",
    { queue, job: wanted, log },
    log === undefined ? restMs : wholeLogRestMs,
  );
  const isGone = failure?.code === "no-job";
  const job = isGone ? undefined : answer;
  return (
    <article class="queue-page job-view" aria-label="Job">
      <header>
        <a href={queueLink({})}>Queues</a>
        <a href={queueLink({ ...inQueues.value, job: undefined })}>{printableText(queue)}</a>
        <h2 tabIndex={-1}>{printableText([answer?.name, answer?.key ?? wanted].filter(Boolean).join(" "))}</h2>
        {job === undefined ? null : (
          <>
            <span class="job-state" data-series={job.state}>
              {job.state}
            </span>
            <JobButtons job={job} {...props} />
          </>
        )}
      </header>
      {isGone ? (
        <p class="empty" role="status">
          {fateOf(queue, wanted, answer)}
        </p>
      ) : failure !== undefined ? (
        <p class="bad" role="alert">
          The job can’t be read: {printableText(failure.message)}
        </p>
      ) : job === undefined ? (
        <p class="empty">Loading …</p>
      ) : null}
      {job?.finishedAt === null ? <Troubles among={queues.troubles.value} of={queue} /> : null}
      {job === undefined ? null : <Facts job={job} />}
      {/* It stays when the job has gone, because it may hold an edit that was not saved. */}
      {answer === undefined ? null : <JobPayload key={answer.id} job={answer} isGone={isGone} {...props} />}
      {job === undefined ? null : <Parts job={job} showWholeLog={() => setLog("whole")} />}
    </article>
  );
}

function Facts({ job }: { readonly job: JobDetailsAnswer }) {
  const time = (at: number | null | undefined): ComponentChildren =>
    at ? (
      <>
        {relativeTime(at)} <span class="why">{formatDateTime(at)}</span>
      </>
    ) : null;
  const facts: readonly (readonly [label: string, value: ComponentChildren])[] = [
    ["Attempts", attemptsText(job)],
    ["Worker", job.worker && <PeerLink peer={job.worker} />],
    ["Added", time(job.addedAt)],
    [job.error === null ? "Due" : "Next attempt", job.state !== "running" && time(job.dueAt)],
    ["Started", time(job.startedAt)],
    ["Finished", time(job.finishedAt)],
    ["Duration", durationText(job)],
    ["Group", job.group && printableText(job.group)],
    ["Priority", String(job.priority)],
    ["ID", job.id],
  ];
  return (
    <>
      <dl class="job-facts">
        {facts
          .filter(([, value]) => value)
          .map(([label, value]) => (
            <div key={label}>
              <dt>{label}</dt>
              <dd>{value}</dd>
            </div>
          ))}
      </dl>
      {job.error === null ? null : (
        <section class="job-part" aria-label="Last error">
          <h3>Last error</h3>
          <p class="bad">{printableText(job.error)}</p>
          {job.error.length === storedErrorMax && job.error.endsWith("...") ? (
            <p class="why">
              The queue stores only {counted(storedErrorMax, "character")} of an error. The worker’s attempt-failed
              event had all of it.
            </p>
          ) : null}
          {job.stack ? <pre>{printableText(job.stack)}</pre> : null}
        </section>
      )}
    </>
  );
}

function Parts({ job, showWholeLog }: { readonly job: JobDetailsAnswer; showWholeLog(): void }) {
  const hasHeaders = Object.keys(job.headers ?? {}).length > 0;
  const omitted = job.logLines - job.log.length;
  return (
    <>
      <Part title="Progress" text={job.progress && indentedJson(job.progress)} />
      <Part title="Result" text={job.result && indentedJson(job.result)} />
      <Part
        title="Log"
        text={[...(omitted > 0 ? [`(${counted(omitted, "earlier line")})`] : []), ...job.log].join("\n")}
      >
        {job.isLogCut ? (
          <button type="button" onClick={showWholeLog}>
            Show the whole log
          </button>
        ) : null}
      </Part>
      <Part title="Options" text={JSON.stringify(job.options, undefined, 2)} />
      <Part title="Headers" text={hasHeaders ? JSON.stringify(job.headers, undefined, 2) : null} />
    </>
  );
}

function Part({
  title,
  text,
  children,
}: {
  readonly title: string;
  readonly text: string | null;
  readonly children?: ComponentChildren;
}) {
  return text ? (
    <section class="job-part" aria-label={title}>
      <header>
        <h3>{title}</h3>
        <div class="queue-buttons">{children}</div>
      </header>
      <pre>{printableText(text)}</pre>
    </section>
  ) : null;
}
