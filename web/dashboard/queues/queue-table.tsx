import { signal } from "@preact/signals";
import type { QueueAnswer, QueueStatusAnswer } from "../../../src/operate/http/schemas.ts";
import type { Endpoint } from "../endpoint.ts";
import { printableText } from "../escapes.ts";
import { counted, formatDuration, formatNumber, formatRate } from "../format.ts";
import { type QueuePlace, queueLink } from "../place.ts";
import { inQueues } from "../state.ts";
import { Deployments } from "./deployments.tsx";
import { LatestFailures } from "./latest-failures.tsx";
import { queues } from "./queue-state.ts";
import { Troubles } from "./queue-troubles.tsx";
import { QueueWarnings } from "./queue-warnings.tsx";

/** More troubles would push the table off the screen. */
const troublesMax = 2;

const search = signal("");

/** All queues, after their troubles, deployments and latest failures. By default they are sorted by name, so that links don't move. */
export function QueueTable({ endpoint }: { readonly endpoint: Endpoint }) {
  const wanted = search.value.trim().toLowerCase();
  const matching = queues.all.value.filter(({ name }) => name.toLowerCase().includes(wanted));
  const { sort } = inQueues.value;
  if (sort !== undefined)
    matching.sort((one, other) => (other.status?.counts[sort] ?? 0) - (one.status?.counts[sort] ?? 0));
  return (
    <div class="queue-page">
      <header>
        <h2>Queues</h2>
        <span class="why">{summary(matching.length)}</span>
        <input
          type="search"
          id="search-queues"
          aria-label="Search the queues"
          placeholder="Search the queues"
          value={search.value}
          onInput={({ currentTarget }) => {
            search.value = currentTarget.value;
          }}
        />
      </header>
      <Troubles
        among={queues.troubles.value.filter(({ name }) => name.toLowerCase().includes(wanted))}
        shownMax={troublesMax}
      />
      <Deployments among={queues.isCurrent.value ? queues.all.value : []} kind="queue" />
      <LatestFailures queues={matching} endpoint={endpoint} />
      {matching.length === 0 ? (
        <p class="empty">{emptyText()}</p>
      ) : (
        <table class="queue-table">
          <thead>
            <tr>
              <Heading label="Queue" sort={undefined} />
              <Heading label="Waiting" sort="waiting" />
              <th scope="col" class="wide">
                Oldest
              </th>
              <Heading label="Delayed" sort="delayed" />
              <Heading label="Running" sort="running" />
              <Heading label="Failed" sort="failed" />
              <th scope="col" class="wide">
                Completed
              </th>
              <th scope="col" class="wide">
                Workers
              </th>
            </tr>
          </thead>
          <tbody>
            {matching.length > 1 ? <Sums queues={matching} /> : null}
            {matching.map((queue) => (
              <Row key={queue.name} queue={queue} />
            ))}
          </tbody>
        </table>
      )}
    </div>
  );
}

function summary(matching: number): string {
  if (queues.answer.value === undefined) return "";
  const { total } = queues.answer.value;
  return matching < total ? `${formatNumber(matching)} of ${counted(total, "queue")}` : counted(total, "queue");
}

function emptyText(): string {
  if (queues.answer.value === undefined) return "Looking for queues …";
  return queues.answer.value.total === 0
    ? "No peer stores or processes a queue. Open one with hearsay/queue. Jobs from dispatch are listed under Topics."
    : "No queue matches. Clear the search to see all.";
}

function Heading({ label, sort }: { readonly label: string; readonly sort: QueuePlace["sort"] }) {
  const order = sort === undefined ? "ascending" : "descending";
  return (
    <th
      scope="col"
      class={sort === "delayed" ? "wide" : ""}
      aria-sort={sort === inQueues.value.sort ? order : undefined}
    >
      <a href={queueLink({ sort })}>{label}</a>
    </th>
  );
}

function Sums({ queues: all }: { readonly queues: readonly QueueAnswer[] }) {
  const sum = (read: (status: QueueStatusAnswer) => number | null): number =>
    all.reduce((total, { status }) => total + ((status && read(status)) ?? 0), 0);
  const count = (state: keyof QueueStatusAnswer["counts"]): string => formatNumber(sum(({ counts }) => counts[state]));
  const hasRate = all.some(({ status }) => typeof status?.completedPerS === "number");
  return (
    <tr class="sums">
      <th scope="row">Total</th>
      <td>{count("waiting")}</td>
      <td class="wide" />
      <td class="wide">{count("delayed")}</td>
      <td>{count("running")}</td>
      <td>{count("failed")}</td>
      <td class="wide">{formatRate(hasRate ? sum(({ completedPerS }) => completedPerS) : undefined)}</td>
      <td class="wide" />
    </tr>
  );
}

function Row({ queue }: { readonly queue: QueueAnswer }) {
  const { name, status } = queue;
  const count = (list: keyof QueueStatusAnswer["counts"]) =>
    status?.counts[list] ? (
      <a href={queueLink({ queue: name, list })} class={list === "failed" ? "bad" : ""}>
        {formatNumber(status.counts[list])}
      </a>
    ) : (
      status && 0
    );
  return (
    <tr>
      <th scope="row">
        <a href={queueLink({ queue: name })}>{printableText(name)}</a> <QueueWarnings queue={queue} isInTable />
      </th>
      <td>{count("waiting")}</td>
      <td class="wide">{status?.counts.waiting ? formatDuration(status.oldestWaitingMs) : "–"}</td>
      <td class="wide">{count("delayed")}</td>
      <td>{count("running")}</td>
      <td>{count("failed")}</td>
      <td class="wide">{status && formatRate(status.completedPerS)}</td>
      <td class="wide">{status && formatNumber(status.workers)}</td>
    </tr>
  );
}
