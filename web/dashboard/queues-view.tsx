import { signal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import type { PeerRef, QueueAnswer, QueueStatusAnswer, QueuesAnswer } from "../../src/http/schemas.js";
import { keyOf } from "../graph/picture.js";
import { Deed } from "./actions-view.js";
import { Deeds, open } from "./deeds.js";
import type { Endpoint } from "./endpoint.js";
import { canBrowse, JobList, type Listing } from "./job-list.js";
import { Reading } from "./reading.js";
import { connection, nameOf, network } from "./state.js";
import { visibleText } from "./visible.js";
import { lasting, many, rate, some } from "./words.js";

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
  const reading = useMemo(() => new Reading(() => read(endpoint), pace), [endpoint]);
  const deeds = useMemo(() => new Deeds(endpoint, () => reading.soon()), [endpoint, reading]);
  useEffect(() => {
    if (isLive) reading.start();
    return () => reading.stop();
  }, [reading, isLive]);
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
        {matching.length === 0 ? <p class="empty">{emptyWords()}</p> : null}
        {matching.map((queue) => (
          <Queue key={queue.name} queue={queue} endpoint={endpoint} deeds={deeds} />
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
  return matching < total ? `${many(matching)} of ${some(total, "queue")}` : some(total, "queue");
}

function emptyWords(): string {
  if (answer.value === undefined) return "Looking for queues …";
  return answer.value.total === 0
    ? "No peer stores or processes a queue. Open one with hearsay/queue. Jobs from dispatch are listed under Topics."
    : "No queue matches. Clear the search to see all.";
}

interface QueueProps {
  readonly queue: QueueAnswer;
  readonly endpoint: Endpoint;
  readonly deeds: Deeds;
}

function Queue({ queue: { name, status, error }, endpoint, deeds }: QueueProps) {
  const shown = expanded.value?.name === name ? expanded.value.listing : undefined;
  const showsFailed = shown === "failed";
  const showsOthers = shown !== undefined && !showsFailed;
  const show = (listing: Listing | undefined): void => {
    expanded.value = listing && { name, listing };
  };
  return (
    <article class="queue" aria-label={visibleText(name)}>
      <header>
        <h2>{visibleText(name)}</h2>
        <ul class="warnings">
          {(status === null ? [`Unavailable: ${visibleText(error ?? "")}`] : warningsOf(status)).map((warning) => (
            <li key={warning}>{warning}</li>
          ))}
        </ul>
        {status === null ? null : (
          <div class="queue-buttons">
            <KillLeader status={status} deeds={deeds} />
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
            <button type="button" onClick={() => void deeds.queue(status.isPaused ? "resume" : "pause", name)}>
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
            <JobList shown={shown} show={show} queue={name} status={status} endpoint={endpoint} deeds={deeds} />
          ) : null}
        </>
      )}
    </article>
  );
}

/** Only the peers of `hearsay up` can be killed, so other leaders get no button. */
function KillLeader({ status, deeds }: { readonly status: QueueStatusAnswer; readonly deeds: Deeds }) {
  const leader = status.replicas.find(({ role }) => role === "leader");
  const name = leader === undefined ? undefined : localNameOf(leader.peer);
  if (name === undefined) return null;
  return (
    <Deed
      action="kill"
      words="Kill the leader"
      title={`Terminate ${name} immediately, like SIGKILL`}
      run={() => deeds.peer("kill", name)}
    />
  );
}

/** A queue knows its replicas by id, but the panels and actions of `hearsay up` go by name. */
function localNameOf({ id }: PeerRef): string | undefined {
  return network.value?.peers.find((peer) => peer.id === id)?.name;
}

function warningsOf({ missingCopies, isPaused, workers, usage }: QueueStatusAnswer): string[] {
  const warnings: string[] = [];
  if (missingCopies > 0) warnings.push(`Unavailable: needs ${some(missingCopies, "more replica")}`);
  if (isPaused) warnings.push("Paused");
  if (workers === 0) warnings.push("No workers");
  if (usage > almostFull) warnings.push(`${Math.floor(100 * usage)}% full`);
  return warnings;
}

function Figures({ status }: { readonly status: QueueStatusAnswer }) {
  const { waiting, delayed, running, failed } = status.counts;
  const figures: readonly (readonly [label: string, value: string, isBad?: boolean])[] = [
    ["Waiting", many(waiting)],
    ["Oldest", waiting === 0 ? "–" : lasting(status.oldestWaitingMs)],
    ["Delayed", many(delayed)],
    ["Running", many(running)],
    ["Failed", many(failed), failed > 0],
    ["Workers", many(status.workers)],
    ["Added", rate(status.addedPerS)],
    ["Completed", rate(status.completedPerS)],
    ["Retried", rate(status.retriedPerS), Boolean(status.retriedPerS)],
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
        {some(replicas.length, "replica")}, {copies} required:
      </li>
      {replicas.map(({ peer, role, hasFile, isSynced, isDraining }) => (
        <li key={keyOf(peer)}>
          <button type="button" class="link" onClick={() => open(localNameOf(peer) ?? keyOf(peer))}>
            {visibleText(nameOf(peer))}
          </button>{" "}
          {role}, {hasFile ? "file" : "memory"}
          {isDraining ? ", draining" : ""}
          {isSynced || role === "standby" ? null : <span class="bad">, not synced</span>}
        </li>
      ))}
    </ul>
  );
}
