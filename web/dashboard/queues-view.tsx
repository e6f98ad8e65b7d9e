import { signal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import type { PeerRef, QueueAnswer, QueueStatusAnswer, QueuesAnswer } from "../../src/http/schemas.js";
import { keyOf } from "../graph/picture.js";
import { ActionClient, open } from "./action-client.js";
import { ActionButton } from "./actions-view.js";
import type { Endpoint } from "./endpoint.js";
import { printableText } from "./escapes.js";
import { counted, formatDuration, formatNumber, formatRate } from "./format.js";
import { canBrowse, JobList, type Listing } from "./job-list.js";
import { Poller } from "./poller.js";
import { connection, nameOf, network } from "./state.js";

const pace = { soonMs: 0, restMs: 2_200 };
/** As in the alert HearsayQueueAlmostFull. */
const almostFull = 0.8;

const search = signal("");
const answer = signal<QueuesAnswer | undefined>(undefined);
/** Why the latest reading has failed. */
const failure = signal<string | undefined>(undefined);
/** The queue whose jobs are shown. */
const expanded = signal<{ readonly name: string; readonly listing: Listing } | undefined>(undefined);

/** The durable queues of the whole network. They stay in the order of their names, so that buttons don't move. */
export function QueuesView({ endpoint }: { readonly endpoint: Endpoint }) {
  const isLive = connection.value.type === "live";
  const poller = useMemo(() => new Poller(() => read(endpoint), pace), [endpoint]);
  const actionClient = useMemo(() => new ActionClient(endpoint, () => poller.soon()), [endpoint, poller]);
  useEffect(() => {
    if (isLive) poller.start();
    return () => poller.stop();
  }, [poller, isLive]);
  const wanted = search.value.trim().toLowerCase();
  const matching = (answer.value?.queues ?? []).filter(({ name }) => name.toLowerCase().includes(wanted));
  return (
    <section class="queues" aria-label="Queues">
      <div class="filter">
        <input
          type="search"
          id="search-queues"
          aria-label="Search the queues"
          placeholder="queue"
          value={search.value}
          onInput={({ currentTarget }) => {
            search.value = currentTarget.value;
          }}
        />
        <span class="whose">{summary(matching.length)}</span>
      </div>
      {failure.value === undefined ? null : (
        <p class="banner" role="alert">
          The queues can’t be refreshed: {failure.value}
        </p>
      )}
      <div class="queue-list">
        {matching.length === 0 ? <p class="empty">{emptyText()}</p> : null}
        {matching.map((queue) => (
          <Queue key={queue.name} queue={queue} endpoint={endpoint} actionClient={actionClient} />
        ))}
      </div>
    </section>
  );
}

async function read(endpoint: Endpoint): Promise<void> {
  if (document.visibilityState !== "visible") return;
  try {
    answer.value = await endpoint.readExact<QueuesAnswer>("queues");
    failure.value = undefined;
  } catch (error) {
    failure.value = (error as Error).message;
  }
}

function summary(matching: number): string {
  if (answer.value === undefined) return "";
  const { total } = answer.value;
  return matching < total ? `${formatNumber(matching)} of ${counted(total, "queue")}` : counted(total, "queue");
}

function emptyText(): string {
  if (answer.value === undefined) return "Looking for queues …";
  return answer.value.total === 0
    ? "No peer stores or processes a queue. Open one with hearsay/queue. Jobs from dispatch are listed under Topics."
    : "No queue matches. Clear the search to see all.";
}

interface QueueProps {
  readonly queue: QueueAnswer;
  readonly endpoint: Endpoint;
  readonly actionClient: ActionClient;
}

function Queue({ queue: { name, status, error }, endpoint, actionClient }: QueueProps) {
  const shown = expanded.value?.name === name ? expanded.value.listing : undefined;
  const showsFailed = shown === "failed";
  const showsOthers = shown !== undefined && !showsFailed;
  const show = (listing: Listing | undefined): void => {
    expanded.value = listing && { name, listing };
  };
  return (
    <article class="queue" aria-label={printableText(name)}>
      <header>
        <h2>{printableText(name)}</h2>
        <ul class="warnings">
          {(status === null ? [`Unavailable: ${printableText(error ?? "")}`] : warningsOf(status)).map((warning) => (
            <li key={warning}>{warning}</li>
          ))}
        </ul>
        {status === null ? null : (
          <div class="queue-buttons">
            <KillLeader status={status} actionClient={actionClient} />
            <button
              type="button"
              aria-expanded={showsOthers}
              disabled={!canBrowse(status) && !showsOthers}
              onClick={() => show(showsOthers ? undefined : "waiting")}
            >
              Browse
            </button>
            <button
              type="button"
              aria-expanded={showsFailed}
              disabled={status.counts.failed === 0 && !showsFailed}
              onClick={() => show(showsFailed ? undefined : "failed")}
            >
              Failed jobs
            </button>
            <button type="button" onClick={() => void actionClient.queue(status.isPaused ? "resume" : "pause", name)}>
              {status.isPaused ? "Resume" : "Pause"}
            </button>
          </div>
        )}
      </header>
      {status === null ? null : (
        <>
          <Figures status={status} />
          <Replicas status={status} />
          {shown ? (
            <JobList
              shown={shown}
              show={show}
              queue={name}
              status={status}
              endpoint={endpoint}
              actionClient={actionClient}
            />
          ) : null}
        </>
      )}
    </article>
  );
}

/** Only the peers of `hearsay up` can be killed, so other leaders get no button. */
function KillLeader({
  status,
  actionClient,
}: {
  readonly status: QueueStatusAnswer;
  readonly actionClient: ActionClient;
}) {
  const leader = status.replicas.find(({ role }) => role === "leader");
  const name = leader === undefined ? undefined : localNameOf(leader.peer);
  if (name === undefined) return null;
  return (
    <ActionButton
      action="kill"
      label="Kill the leader"
      title={`Terminate ${name} immediately, like SIGKILL`}
      run={() => actionClient.peer("kill", name)}
    />
  );
}

/** A queue knows its replicas by id, but the panels and actions of `hearsay up` go by name. */
function localNameOf({ id }: PeerRef): string | undefined {
  return network.value?.peers.find((peer) => peer.id === id)?.name;
}

function warningsOf({ missingCopies, isPaused, workers, usage }: QueueStatusAnswer): string[] {
  const warnings: string[] = [];
  if (missingCopies > 0) warnings.push(`Unavailable: needs ${counted(missingCopies, "more replica")}`);
  if (isPaused) warnings.push("Paused");
  if (workers === 0) warnings.push("No workers");
  if (usage > almostFull) warnings.push(`${Math.floor(100 * usage)}% full`);
  return warnings;
}

function Figures({ status }: { readonly status: QueueStatusAnswer }) {
  const { waiting, delayed, running, failed } = status.counts;
  const figures: readonly (readonly [label: string, value: string, isBad?: boolean])[] = [
    ["Waiting", formatNumber(waiting)],
    ["Oldest", waiting === 0 ? "–" : formatDuration(status.oldestWaitingMs)],
    ["Delayed", formatNumber(delayed)],
    ["Running", formatNumber(running)],
    ["Failed", formatNumber(failed), failed > 0],
    ["Workers", formatNumber(status.workers)],
    ["Added", formatRate(status.addedPerS)],
    ["Completed", formatRate(status.completedPerS)],
    ["Retried", formatRate(status.retriedPerS), Boolean(status.retriedPerS)],
  ];
  return (
    <dl>
      {figures.map(([label, value, isBad]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd class={isBad ? "bad" : ""}>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

function Replicas({ status: { replicas, copies } }: { readonly status: QueueStatusAnswer }) {
  return (
    <ul class="replicas" aria-label="Replicas">
      <li>
        {counted(replicas.length, "replica")}, {copies} required:
      </li>
      {replicas.map(({ peer, role, hasFile, isSynced, isDraining }) => (
        <li key={keyOf(peer)}>
          <button type="button" class="link" onClick={() => open(localNameOf(peer) ?? keyOf(peer))}>
            {printableText(nameOf(peer))}
          </button>{" "}
          {role}, {hasFile ? "file" : "memory"}
          {isDraining ? ", draining" : ""}
          {isSynced || role === "standby" ? null : <span class="bad">, not synced</span>}
        </li>
      ))}
    </ul>
  );
}
