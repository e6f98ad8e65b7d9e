import { useEffect, useState } from "preact/hooks";
import type { JobAnswer, QueueStatusAnswer } from "../../../src/operate/http/schemas.ts";
import { purgeRemark } from "../action-client.ts";
import { printableText } from "../escapes.ts";
import { counted, formatNumber } from "../format.ts";
import { GuardedButton } from "../guarded-button.tsx";
import { type Listing, listings, queueLink } from "../place.ts";
import { inQueues } from "../state.ts";
import { JobRow } from "./job-row.tsx";
import { ListNotice, offsetIn, Pager, pageSize } from "./list-parts.tsx";
import type { QueueProps } from "./queue-state.ts";
import { ScheduleList } from "./schedule-list.tsx";
import { useAnswer } from "./use-answer.ts";

type State = JobAnswer["state"];
type ListProps = QueueProps & { readonly status: QueueStatusAnswer };

/** Without a choice, the first of these states that has jobs is listed. */
const byInterest = ["failed", "waiting", "delayed", "running", "completed"] as const;

/** The jobs of one queue in one state, or its schedules. */
export function JobList(props: ListProps) {
  const { status } = props;
  const place = inQueues.value;
  const [usual] = useState(() => byInterest.find((state) => countOf(status, state) > 0) ?? "waiting");
  const shown = place.list ?? usual;
  const isOffered = (list: Listing): boolean => list === shown || list !== "doubtful" || countOf(status, list) > 0;
  return (
    <section class="job-list" aria-label="Jobs">
      <nav aria-label="What to list">
        {listings.filter(isOffered).map((list) => (
          <a key={list} href={queueLink({ ...place, list, page: undefined })} aria-current={list === shown}>
            {list[0]!.toUpperCase() + list.slice(1)}{" "}
            {list === "schedules" ? null : (
              <span class={list === "failed" && countOf(status, list) > 0 ? "bad" : ""}>
                {formatNumber(countOf(status, list))}
              </span>
            )}
          </a>
        ))}
      </nav>
      {shown === "schedules" ? <ScheduleList {...props} /> : <Jobs key={shown} state={shown} {...props} />}
    </section>
  );
}

function countOf({ counts, completedJobs, doubtfulJobs }: QueueStatusAnswer, state: State): number {
  return { ...counts, completed: completedJobs, doubtful: doubtfulJobs }[state];
}

function Jobs({ state, status, ...props }: ListProps & { readonly state: State }) {
  const { queue, endpoint, actionClient } = props;
  const total = countOf(status, state);
  const offset = offsetIn(total);
  const isNewestFirst = state === "completed" || state === "failed";
  const { answer, failure, poller } = useAnswer<{ jobs: JobAnswer[] }>(endpoint, "queues/jobs", {
    queue,
    state,
    order: isNewestFirst ? "desc" : "asc",
    offset,
    limit: pageSize,
  });
  // Jobs can come and go while their number and the rates stay the same.
  const isMoving = state === "failed" ? status.failedPerS : status.completedPerS || status.retriedPerS;
  useEffect(() => poller.soon(), [poller, total, isMoving ? status : undefined]);
  const jobs = answer?.jobs ?? [];
  const name = printableText(queue);
  const order = isNewestFirst ? "newest" : state === "waiting" || state === "delayed" ? "next" : "oldest";
  return (
    <>
      <Pager list={state} offset={offset} total={total} order={`${order} first`}>
        {state === "failed" ? (
          <>
            <GuardedButton
              question={`Retry ${counted(total, "failed job")} of ${name}?`}
              busyLabel="Retrying …"
              run={() => actionClient.retryAll(queue)}
            >
              Retry all
            </GuardedButton>
            <GuardedButton disabled={jobs.length === 0} run={() => actionClient.jobs("retry", queue, jobs)}>
              Retry this page
            </GuardedButton>
          </>
        ) : null}
        <GuardedButton
          question={`Remove all ${state} jobs of ${name}, on every page?${purgeRemark(state)} This can’t be undone.`}
          busyLabel="Purging …"
          run={() => actionClient.purge(queue, state)}
        >
          Purge
        </GuardedButton>
      </Pager>
      <ListNotice what={`${state} jobs`} count={answer?.jobs.length} failure={failure} />
      <ol>
        {jobs.map((job) => (
          <JobRow key={job.id} job={job} {...props} />
        ))}
      </ol>
    </>
  );
}
