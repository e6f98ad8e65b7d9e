import { computed } from "@preact/signals";
import type { QueueStatusAnswer } from "../../../src/operate/http/schemas.ts";
import type { Endpoint } from "../endpoint.ts";
import { printableText } from "../escapes.ts";
import { counted } from "../format.ts";
import { queueLink } from "../place.ts";
import { isRetrying, LatestFailures } from "./latest-failures.tsx";
import { queues } from "./queue-state.ts";
import { missingVoterCount } from "./queue-voters.tsx";

/** Whether all queues are known to be fine. Until they have answered, the page must not say that all is well. */
export const areQueuesFine = computed(
  () =>
    queues.answer.value !== undefined &&
    queues.failure.value === undefined &&
    queues.all.value.every(({ status, troubles }) => status !== null && troubles.length === 0 && isFine(status)),
);

function isFine(status: QueueStatusAnswer): boolean {
  if (status.missingCopies > 0 || missingVoterCount(status) > 0) return false;
  return status.counts.failed === 0 && !status.doubtfulJobs && !isRetrying(status);
}

/** The queues' part of the Incidents page: failed and doubtful jobs, and the latest errors. */
export function QueueIncidents({ endpoint }: { readonly endpoint: Endpoint }) {
  return (
    <div class="queue-incidents">
      {queues.failure.value === undefined ? null : (
        <p class="late" role="note">
          The queues can’t be read: {printableText(queues.failure.value)}
        </p>
      )}
      <JobCount list="failed" countOf={({ counts }) => counts.failed} />
      <LatestFailures queues={queues.all.value} endpoint={endpoint} />
      <JobCount list="doubtful" countOf={({ doubtfulJobs }) => doubtfulJobs} />
    </div>
  );
}

function JobCount({
  list,
  countOf,
}: {
  readonly list: "failed" | "doubtful";
  countOf(status: QueueStatusAnswer): number;
}) {
  const affected = queues.all.value.filter(({ status }) => status !== null && countOf(status) > 0);
  if (affected.length === 0) return null;
  const total = affected.reduce((sum, { status }) => sum + countOf(status!), 0);
  const queue = affected.length === 1 ? affected[0]!.name : undefined;
  return (
    <p class="job-count">
      <a href={queueLink(queue === undefined ? { sort: "failed" } : { queue, list })}>
        {counted(total, `${list} job`)} in{" "}
        {queue === undefined ? counted(affected.length, "queue") : printableText(queue)}
      </a>
    </p>
  );
}
