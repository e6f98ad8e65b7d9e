import { useEffect } from "preact/hooks";
import type { JobsAnswer, QueueAnswer, QueueStatusAnswer } from "../../../src/operate/http/schemas.ts";
import type { Endpoint } from "../endpoint.ts";
import { printableText } from "../escapes.ts";
import { queueLink } from "../place.ts";
import { attemptsText, timeText } from "./job-text.ts";
import { useAnswer } from "./use-answer.ts";

/** The number of queues shown for each of the two states. Each costs requests, and the table has the counts of all. */
const queuesMax = 3;
/** A job in backoff is due soon, so it is among the first delayed ones. */
const queries = { delayed: { limit: 10 }, failed: { order: "desc", limit: 1 } } as const;

interface FailureProps {
  readonly queue: string;
  readonly state: keyof typeof queries;
  readonly status: QueueStatusAnswer;
  readonly endpoint: Endpoint;
}

/** Whether some of a queue's delayed jobs may be waiting for another attempt. */
export function isRetrying({ counts, hasRetried }: QueueStatusAnswer): boolean {
  return hasRetried && counts.delayed > 0;
}

/** One error each from the queues whose jobs are being retried, and from those with the most failed jobs. */
export function LatestFailures({
  queues,
  endpoint,
}: {
  readonly queues: readonly QueueAnswer[];
  readonly endpoint: Endpoint;
}) {
  const known = queues.flatMap(({ name, status }) => (status !== null ? [{ queue: name, status }] : []));
  const worstIn = (state: FailureProps["state"]) =>
    known
      .filter(({ status }) => (state === "failed" ? status.counts.failed > 0 : isRetrying(status)))
      .sort((one, other) => other.status.counts[state] - one.status.counts[state])
      .slice(0, queuesMax)
      .map((one) => <Failure key={`${state} ${one.queue}`} {...one} state={state} endpoint={endpoint} />);
  return (
    <ul class="failures" aria-label="Latest failures">
      {worstIn("delayed")}
      {worstIn("failed")}
    </ul>
  );
}

function Failure({ queue, state, status, endpoint }: FailureProps) {
  const { answer, poller } = useAnswer<JobsAnswer>(endpoint, "queues/jobs", { queue, state, ...queries[state] });
  useEffect(() => poller.soon(), [poller, status.counts[state], status.retriedPerS, status.failedPerS]);
  const job = answer?.jobs.find(({ error }) => error !== null);
  if (job === undefined) return null;
  return (
    <li>
      <strong>{printableText(queue)}</strong>
      <a class="bad" href={queueLink({ queue, list: job.state, job: job.id })}>
        {printableText(job.error || "(no message)")}
      </a>
      <span class="why">
        {attemptsText(job)} · {timeText(job)}
      </span>
    </li>
  );
}
