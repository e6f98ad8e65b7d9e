import { useRef, useState } from "preact/hooks";
import type { QueueStatusAnswer } from "../../../src/operate/http/schemas.ts";
import { ActionButton } from "../actions-view.tsx";
import { printableText } from "../escapes.ts";
import { formatDuration, formatNumber, formatRate } from "../format.ts";
import { GuardedButton } from "../guarded-button.tsx";
import { queueLink } from "../place.ts";
import { inQueues } from "../state.ts";
import { AddJobForm } from "./add-job-form.tsx";
import { DeleteButton } from "./delete-button.tsx";
import { JobList } from "./job-list.tsx";
import { QueueChart } from "./queue-chart.tsx";
import { type QueueProps, queues } from "./queue-state.ts";
import { Troubles } from "./queue-troubles.tsx";
import { QueueWarnings } from "./queue-warnings.tsx";
import { Replicas } from "./replicas.tsx";
import { leaderOf, localNameOf } from "./surveyed.ts";

/** One queue: its figures, its chart, its replicas and its jobs. */
export function QueuePage(props: QueueProps) {
  const { queue: name, actionClient } = props;
  const queue = queues.all.value.find((one) => one.name === name);
  const status = queue?.status ?? undefined;
  // A failover is what the operator has come to watch, so the chart and the list stay during one.
  const lastStatus = useRef<QueueStatusAnswer>(undefined);
  lastStatus.current = status ?? lastStatus.current;
  const [isAdding, setAdding] = useState(false);
  const isKnown = (queue ?? lastStatus.current) !== undefined;
  return (
    <article class="queue-page" aria-label={printableText(name)}>
      <header>
        <a href={queueLink({})}>Queues</a>
        <h2 tabIndex={-1}>{printableText(name)}</h2>
        {queue === undefined ? null : <QueueWarnings queue={queue} />}
        {isKnown ? (
          <div class="queue-buttons">
            <FindJob />
            <button type="button" aria-expanded={isAdding} onClick={() => setAdding(!isAdding)}>
              Add a job
            </button>
            <GuardedButton
              disabled={status === undefined}
              run={() => actionClient.queue(status?.isPaused ? "resume" : "pause", name)}
            >
              {lastStatus.current?.isPaused ? "Resume" : "Pause"}
            </GuardedButton>
            <DeleteButton {...props} status={status} />
          </div>
        ) : null}
      </header>
      {queue === undefined ? <p class="empty">{queues.whyUnlisted(name)}</p> : null}
      <Troubles among={queues.troubles.value} of={name} />
      {isAdding ? <AddJobForm {...props} close={() => setAdding(false)} /> : null}
      {lastStatus.current === undefined ? null : (
        <>
          <Figures status={status} />
          <QueueChart {...props} />
          <Replicas status={queues.isCurrent.value ? status : undefined}>
            {status === undefined ? null : <KillButton {...props} status={status} />}
          </Replicas>
          <JobList {...props} status={lastStatus.current} />
        </>
      )}
    </article>
  );
}

function FindJob() {
  const [job, setJob] = useState("");
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    if (job.trim() !== "") inQueues.value = { ...inQueues.value, job: job.trim() };
  };
  return (
    <form class="find-job" onSubmit={onSubmit}>
      <input
        type="search"
        aria-label="Key or ID of a job"
        placeholder="Key or ID of a job"
        required
        autocapitalize="off"
        spellcheck={false}
        value={job}
        onInput={({ currentTarget }) => setJob(currentTarget.value)}
      />
      <button type="submit">Find</button>
    </form>
  );
}

const figures: readonly (readonly [label: string, valueOf: (status: QueueStatusAnswer) => string])[] = [
  ["Waiting", ({ counts }) => formatNumber(counts.waiting)],
  ["Oldest", ({ counts, oldestWaitingMs }) => (counts.waiting === 0 ? "–" : formatDuration(oldestWaitingMs))],
  ["Workers", ({ workers }) => formatNumber(workers)],
  ["Full", ({ usage }) => `${Math.floor(100 * usage)}%`],
  ["Added", ({ addedPerS }) => formatRate(addedPerS)],
  ["Completed", ({ completedPerS }) => formatRate(completedPerS)],
  ["Retried", ({ retriedPerS }) => formatRate(retriedPerS)],
  ["Failed", ({ failedPerS }) => formatRate(failedPerS)],
];

/** Most queues have no groups. */
const groupFigures: typeof figures = [
  ["Groups", ({ groups = 0 }) => formatNumber(groups)],
  ["Blocked", ({ blockedJobs = 0 }) => formatNumber(blockedJobs)],
];

function Figures({ status }: { readonly status: QueueStatusAnswer | undefined }) {
  return (
    <dl class="figures">
      {(status?.groups ? [...figures, ...groupFigures] : figures).map(([label, read]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{status === undefined ? "–" : read(status)}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Only the peers of `hearsay up` can be killed. */
function KillButton({ status, actionClient }: QueueProps & { readonly status: QueueStatusAnswer }) {
  const leader = leaderOf(status);
  const leaderName = leader && localNameOf(leader);
  return leaderName === undefined ? null : (
    <ActionButton
      action="kill"
      label="Kill the leader"
      title={`Terminate ${leaderName} immediately, like SIGKILL`}
      run={() => actionClient.peer("kill", leaderName)}
    />
  );
}
