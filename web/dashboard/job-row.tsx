import { useState } from "preact/hooks";
import type { FailedJobAnswer, JobAnswer, JobDetailsAnswer } from "../../src/http/schemas.js";
import type { Endpoint } from "./endpoint.js";
import { printableText } from "./escapes.js";
import { counted, formatBytes, formatDuration } from "./format.js";
import { now } from "./now.js";
import { useAnswer } from "./use-answer.js";

/** A leader of release 0.5 lists only failed jobs, with fewer fields. */
export type ListedJob = JobAnswer | FailedJobAnswer;

interface JobRowProps {
  readonly job: ListedJob;
  readonly queue: string;
  readonly endpoint: Endpoint;
  act(action: "retry" | "remove"): void;
}

/** One job of a list, with its buttons. */
export function JobRow({ job, queue, endpoint, act }: JobRowProps) {
  const [showsLog, setShowsLog] = useState(false);
  const full = "state" in job ? job : undefined;
  const at = "state" in job ? (job.finishedAt ?? job.dueAt!) : job.failedAt;
  const isUnfinished = full?.finishedAt === null;
  const when =
    isUnfinished && at > now.value ? `in ${formatDuration(at - now.value)}` : `${formatDuration(now.value - at)} ago`;
  const facts = [
    isUnfinished ? `due ${when}` : when,
    counted(job.attempts, "attempt"),
    full?.priority && `priority ${full.priority}`,
    job.bytes === 0 ? "empty" : formatBytes(job.bytes),
    full?.key && `key ${full.key}`,
    job.id,
  ];
  return (
    <li>
      <div class="job">
        {job.error === null ? null : <p class="bad">{job.error}</p>}
        <pre>{job.text === null ? "(binary)" : `${job.text}${job.isCut ? "…" : ""}`}</pre>
        {full?.progress ? <pre>Progress: {full.progress}</pre> : null}
        {full?.result ? <pre>Result: {full.result}</pre> : null}
        <p class="why" title={new Date(at).toLocaleString()}>
          {facts.filter(Boolean).join(" · ")}
        </p>
        {showsLog ? <JobLog job={job} queue={queue} endpoint={endpoint} /> : null}
      </div>
      <div class="queue-buttons">
        {full === undefined ? null : (
          <button type="button" aria-expanded={showsLog} onClick={() => setShowsLog(!showsLog)}>
            Log
          </button>
        )}
        {job.error === null ? null : (
          <button type="button" onClick={() => act("retry")}>
            Retry
          </button>
        )}
        <button type="button" onClick={() => act("remove")}>
          Remove
        </button>
      </div>
    </li>
  );
}

function JobLog({ job, queue, endpoint }: Omit<JobRowProps, "act">) {
  const { answer, failure } = useAnswer<JobDetailsAnswer>(endpoint, "queues/job", { queue, job: job.id });
  if (failure !== undefined) return <p class="bad">The log can’t be read: {printableText(failure)}</p>;
  if (!answer?.logLines) return <p class="why">{answer === undefined ? "Loading …" : "The log is empty."}</p>;
  const omitted = answer.logLines - answer.log.length;
  return (
    <pre class="job-log">
      {omitted > 0 ? `(${counted(omitted, "earlier line")})\n` : ""}
      {answer.log.join("\n")}
    </pre>
  );
}
