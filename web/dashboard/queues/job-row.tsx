import { printableText } from "../escapes.js";
import { queueLink } from "../place.js";
import { inQueues } from "../state.js";
import { JobButtons } from "./job-buttons.js";
import { attemptsText, durationText, type ListedJob, timeText } from "./job-text.js";
import { peerName } from "./peer-link.js";
import type { QueueProps } from "./queue-state.js";

/** One job of a list, with a link to its own view. */
export function JobRow(props: QueueProps & { readonly job: ListedJob }) {
  const { job } = props;
  const full = "state" in job ? job : undefined;
  const duration = full && durationText(full);
  const facts = [
    timeText(job),
    duration && `took ${duration}`,
    full?.worker && `on ${peerName(full.worker)}`,
    job.attempts > 0 && attemptsText(job),
    full?.priority && `priority ${full.priority}`,
    full?.state === "running" && full.progress && `progress ${printableText(full.progress.slice(0, 40))}`,
  ];
  return (
    <li>
      <div class="job">
        <p class="job-title">
          {full?.name ? <strong>{printableText(full.name)}</strong> : null}
          {full === undefined ? (
            job.id
          ) : (
            <a href={queueLink({ ...inQueues.value, list: full.state, job: job.id })}>
              {printableText(full.key ?? shortened(job.id))}
            </a>
          )}
          <span class="why">{facts.filter(Boolean).join(" · ")}</span>
        </p>
        {job.error === null ? null : <p class="bad">{printableText(job.error)}</p>}
        <pre>{job.text === null ? "(binary)" : `${printableText(job.text)}${job.isCut ? "…" : ""}`}</pre>
      </div>
      <JobButtons {...props} />
    </li>
  );
}

/** Most of an ID names its producer, and is the same in every row. */
function shortened(id: string): string {
  return id.replace(/^(.{6}).{8,}(?=\.\d+$)/, "$1…");
}
