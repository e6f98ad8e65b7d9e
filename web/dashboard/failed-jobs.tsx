import { useEffect, useMemo, useState } from "preact/hooks";
import type { FailedJobAnswer, FailedJobsAnswer, QueueStatusAnswer } from "../../src/http/schemas.js";
import type { Deeds } from "./deeds.js";
import type { Endpoint } from "./endpoint.js";
import { now } from "./now.js";
import { Reading } from "./reading.js";
import { visibleText } from "./visible.js";
import { bytes, lasting, many, some } from "./words.js";

const pageSize = 20;
/** The leader sends whole payloads, so the list is read rarely unless the queue's status shows a change. */
const pace = { soonMs: 0, restMs: 15_000 };

interface FailedJobsProps {
  readonly queue: string;
  readonly status: QueueStatusAnswer;
  readonly endpoint: Endpoint;
  readonly deeds: Deeds;
}

/** The failed jobs of one queue, in pages, with buttons to retry and remove them. */
export function FailedJobs({ queue, status, endpoint, deeds }: FailedJobsProps) {
  const { failed } = status.counts;
  const [wantedPage, setPage] = useState(0);
  const page = Math.max(0, Math.min(wantedPage, Math.ceil(failed / pageSize) - 1));
  const offset = page * pageSize;
  const { answer, failure, reading } = usePage(endpoint, queue, offset);
  useEffect(() => reading.soon(), [reading, failed, status.failedPerS]);
  const jobs = answer?.jobs ?? [];
  const act = async (action: "retry" | "remove", chosen: readonly FailedJobAnswer[]): Promise<void> => {
    const ids = chosen.map(({ id }) => id);
    if (action === "remove" && !confirm(`Remove the job ${ids.join(", ")}? This can’t be undone.`)) return;
    await deeds.jobs(action, queue, ids);
    reading.soon();
  };
  return (
    <section class="failed-jobs" aria-label="Failed jobs">
      {failure === undefined ? null : (
        <p class="bad" role="alert">
          The failed jobs can’t be read: {visibleText(failure)}
        </p>
      )}
      {jobs.length === 0 ? (
        <p class="empty">{answer === undefined ? "Loading …" : "No failed jobs."}</p>
      ) : (
        <header>
          <span class="why">
            {many(offset + 1)}–{many(offset + jobs.length)} of {many(Math.max(failed, offset + jobs.length))}, oldest
            first
          </span>
          <div class="queue-buttons">
            <button type="button" disabled={page === 0} onClick={() => setPage(page - 1)}>
              Previous
            </button>
            <button type="button" disabled={!answer?.hasMore} onClick={() => setPage(page + 1)}>
              Next
            </button>
            <button type="button" onClick={() => void act("retry", jobs)}>
              Retry this page
            </button>
          </div>
        </header>
      )}
      <ol>
        {jobs.map((job) => (
          <li key={job.id}>
            <JobDetails job={job} />
            <div class="queue-buttons">
              <button type="button" onClick={() => void act("retry", [job])}>
                Retry
              </button>
              <button type="button" onClick={() => void act("remove", [job])}>
                Remove
              </button>
            </div>
          </li>
        ))}
      </ol>
    </section>
  );
}

/** Keeps one page of failed jobs up to date. */
function usePage(endpoint: Endpoint, queue: string, offset: number) {
  const [answer, setAnswer] = useState<FailedJobsAnswer>();
  const [failure, setFailure] = useState<string>();
  const [reading, abort] = useMemo(() => {
    const controller = new AbortController();
    const read = async (): Promise<void> => {
      if (document.visibilityState !== "visible") return;
      try {
        setAnswer(
          await endpoint.read<FailedJobsAnswer>("queues/failed", { queue, offset, limit: pageSize }, controller.signal),
        );
        setFailure(undefined);
      } catch (error) {
        if (!controller.signal.aborted) setFailure((error as Error).message);
      }
    };
    return [new Reading(read, pace), () => controller.abort()] as const;
  }, [endpoint, queue, offset]);
  useEffect(() => {
    reading.start();
    return () => {
      reading.stop();
      abort();
    };
  }, [reading, abort]);
  return { answer, failure, reading };
}

function JobDetails({ job }: { readonly job: FailedJobAnswer }) {
  return (
    <div class="job">
      <p class="bad">{job.error}</p>
      <pre>{job.text === null ? "(binary)" : `${job.text}${job.isCut ? "…" : ""}`}</pre>
      <p class="why" title={new Date(job.failedAt).toLocaleString()}>
        {lasting(now.value - job.failedAt)} ago · {some(job.attempts, "attempt")} ·{" "}
        {job.bytes === 0 ? "empty" : bytes(job.bytes)} · {job.id}
      </p>
    </div>
  );
}
