import { useEffect, useState } from "preact/hooks";
import type { JobAnswer, QueueStatusAnswer, SchedulesAnswer } from "../../src/http/schemas.js";
import type { ActionClient } from "./action-client.js";
import type { Endpoint } from "./endpoint.js";
import { printableText } from "./escapes.js";
import { formatNumber } from "./format.js";
import { JobRow, type ListedJob } from "./job-row.js";
import { useAnswer } from "./use-answer.js";

const pageSize = 20;
const titles = {
  waiting: "Waiting",
  delayed: "Delayed",
  running: "Running",
  completed: "Completed",
  failed: "Failed",
  doubtful: "Doubtful",
  schedules: "Schedules",
} as const;

/** What the list of a queue shows. */
export type Listing = keyof typeof titles;

interface QueueProps {
  readonly queue: string;
  readonly status: QueueStatusAnswer;
  readonly endpoint: Endpoint;
  readonly actionClient: ActionClient;
}

/** Whether the leader can list every state. One of release 0.5 lists only failed jobs. */
export function canBrowse({ completedJobs }: QueueStatusAnswer): boolean {
  return completedJobs !== null;
}

/** The jobs of one queue in one state, or its schedules. */
export function JobList({
  shown,
  show,
  ...props
}: QueueProps & { readonly shown: Listing; show(listing: Listing): void }) {
  return (
    <section class="job-list" aria-label={shown === "schedules" ? titles[shown] : `${titles[shown]} jobs`}>
      {canBrowse(props.status) ? (
        <fieldset class="chips">
          <legend class="unseen">What to list</legend>
          {(Object.keys(titles) as Listing[]).map((listing) => (
            <button
              type="button"
              key={listing}
              class="chip"
              aria-current={listing === shown}
              onClick={() => show(listing)}
            >
              {titles[listing]} {listing === "schedules" ? "" : formatNumber(countOf(props.status, listing))}
            </button>
          ))}
        </fieldset>
      ) : null}
      {shown === "schedules" ? <Schedules {...props} /> : <Jobs key={shown} state={shown} {...props} />}
    </section>
  );
}

function countOf({ counts, completedJobs, doubtfulJobs }: QueueStatusAnswer, state: JobAnswer["state"]): number {
  return { ...counts, completed: completedJobs, doubtful: doubtfulJobs }[state] ?? 0;
}

function Jobs({ queue, state, status, endpoint, actionClient }: QueueProps & { readonly state: JobAnswer["state"] }) {
  const total = countOf(status, state);
  const [wantedPage, setPage] = useState(0);
  const page = Math.max(0, Math.min(wantedPage, Math.ceil(total / pageSize) - 1));
  const offset = page * pageSize;
  const usesOldRoute = state === "failed" && !canBrowse(status);
  const query = { queue, state: usesOldRoute ? undefined : state, offset, limit: pageSize };
  const path = usesOldRoute ? "queues/failed" : "queues/jobs";
  const { answer, failure, poller } = useAnswer<{ jobs: ListedJob[]; hasMore: boolean }>(endpoint, path, query);
  const turnover = state === "failed" ? status.failedPerS : status.completedPerS;
  useEffect(() => poller.soon(), [poller, total, turnover]);
  const jobs = answer?.jobs ?? [];
  const act = async (action: "retry" | "remove", chosen: readonly ListedJob[]): Promise<void> => {
    const ids = chosen.map(({ id }) => id);
    if (action === "remove" && !confirm(`Remove the job ${ids.join(", ")}? This can’t be undone.`)) return;
    await actionClient.jobs(action, queue, ids);
    poller.soon();
  };
  const purge = async (): Promise<void> => {
    if (!confirm(`Remove all ${state} jobs of ${printableText(queue)}, on every page? This can’t be undone.`)) return;
    await actionClient.purge(queue, state);
    poller.soon();
  };
  return (
    <>
      <ListNotice what={`${state} jobs`} count={answer?.jobs.length} failure={failure} />
      {jobs.length === 0 ? null : (
        <header>
          <span class="why">
            {formatNumber(offset + 1)}–{formatNumber(offset + jobs.length)} of{" "}
            {formatNumber(Math.max(total, offset + jobs.length))},{" "}
            {state === "waiting" || state === "delayed" ? "next" : "oldest"} first
          </span>
          <div class="queue-buttons">
            <button type="button" disabled={page === 0} onClick={() => setPage(page - 1)}>
              Previous
            </button>
            <button type="button" disabled={!answer?.hasMore} onClick={() => setPage(page + 1)}>
              Next
            </button>
            {state === "failed" ? (
              <button type="button" onClick={() => void act("retry", jobs)}>
                Retry this page
              </button>
            ) : null}
            {canBrowse(status) ? (
              <button type="button" onClick={() => void purge()}>
                Purge
              </button>
            ) : null}
          </div>
        </header>
      )}
      <ol>
        {jobs.map((job) => (
          <JobRow key={job.id} job={job} queue={queue} endpoint={endpoint} act={(action) => void act(action, [job])} />
        ))}
      </ol>
    </>
  );
}

function Schedules({ queue, endpoint }: QueueProps) {
  const { answer, failure } = useAnswer<SchedulesAnswer>(endpoint, "queues/schedules", { queue });
  const { schedules = [], total = 0 } = answer ?? {};
  return (
    <>
      <ListNotice what="schedules" count={answer?.total} failure={failure} />
      {total > schedules.length ? (
        <p class="why">
          The first {formatNumber(schedules.length)} of {formatNumber(total)}
        </p>
      ) : null}
      <ol>
        {schedules.map((schedule) => (
          <li key={schedule.name}>
            <span>{schedule.name}</span>
            <span class="why">
              {timingText(schedule)} · next run {new Date(schedule.nextAt).toLocaleString()}
            </span>
          </li>
        ))}
      </ol>
    </>
  );
}

function timingText({ everyMs, cron, timeZone }: SchedulesAnswer["schedules"][number]): string {
  if (everyMs !== null) return `every ${everyMs / 1_000} s`;
  return cron === null ? "set by BullMQ" : `${cron} (${timeZone})`;
}

/** Says why a list is empty or out of date. */
function ListNotice({
  what,
  count,
  failure,
}: {
  readonly what: string;
  readonly count: number | undefined;
  readonly failure: string | undefined;
}) {
  if (failure !== undefined)
    return (
      <p class="bad" role="alert">
        The {what} can’t be read: {printableText(failure)}
      </p>
    );
  return count ? null : <p class="empty">{count === undefined ? "Loading …" : `No ${what}.`}</p>;
}
