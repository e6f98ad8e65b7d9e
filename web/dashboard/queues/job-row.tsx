import type { JobAnswer } from "../../../src/operate/http/schemas.ts";
import { printableText } from "../escapes.ts";
import { startOf } from "../format.ts";
import { queueLink } from "../place.ts";
import { inQueues } from "../state.ts";
import { JobButtons } from "./job-buttons.tsx";
import { attemptsText, durationText, timeText } from "./job-text.ts";
import { peerName } from "./peer-link.tsx";
import type { QueueProps } from "./queue-state.ts";

/** One job of a list, with a link to its own view. */
export function JobRow(props: QueueProps & { readonly job: JobAnswer }) {
  const { job } = props;
  const duration = durationText(job);
  const facts = [
    timeText(job),
    duration && `took ${duration}`,
    job.worker && `on ${peerName(job.worker)}`,
    job.attempts > 0 && attemptsText(job),
    job.group && `group ${printableText(startOf(job.group, 40))}`,
    job.priority && `priority ${job.priority}`,
    job.state === "running" && job.progress && `progress ${printableText(startOf(job.progress, 40))}`,
  ];
  return (
    <li>
      <div class="job">
        <p class="job-title">
          {job.name ? <strong>{printableText(job.name)}</strong> : null}
          <a href={queueLink({ ...inQueues.value, list: job.state, job: job.id })}>
            {printableText(job.key ?? shortened(job.id))}
          </a>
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
