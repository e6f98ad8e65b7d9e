import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { PeerRef, TopicAnswer, TopicPeers, TopicsAnswer } from "../../src/http/schemas.js";
import { keyOf } from "../graph/picture.js";
import { open } from "./deeds.js";
import type { Endpoint } from "./endpoint.js";
import { Reading } from "./reading.js";
import { connection, nameOf } from "./state.js";
import { bytes, many, rate, some } from "./words.js";

/** The search finds the others. */
const shownMax = 100;
const namedMax = 3;
const pace = { soonMs: 200, restMs: 2_200 };

const search = signal("");
const answer = signal<TopicsAnswer | undefined>(undefined);
const order = new Intl.Collator("en", { numeric: true });

/** The topics of the whole network. The endpoint asks all peers for them, so they are read only while they are shown. */
export function TopicsView({ endpoint }: { readonly endpoint: Endpoint }) {
  const isLive = connection.value.type === "live";
  useEffect(() => (isLive ? follow(endpoint) : undefined), [endpoint, isLive]);
  const wanted = search.value.trim().toLowerCase();
  const matching = (answer.value?.topics ?? [])
    .filter(({ topic }) => topic.toLowerCase().includes(wanted))
    .sort((a, b) => Number(hasTrouble(b)) - Number(hasTrouble(a)) || order.compare(a.topic, b.topic));
  return (
    <section class="topics" aria-label="Topics">
      <div class="filter">
        <input
          type="search"
          id="search-topics"
          aria-label="Search the topics"
          placeholder="topic"
          value={search.value}
          onInput={({ currentTarget }) => {
            search.value = currentTarget.value;
          }}
        />
        <span class="whose">{summary(matching.length)}</span>
      </div>
      <div class="topic-rows">
        {matching.length === 0 ? (
          <p class="empty">{emptyWords()}</p>
        ) : (
          <table aria-label="Topics">
            <thead>
              <tr>
                <th scope="col">Topic</th>
                <th scope="col">Rate</th>
                <th scope="col">From</th>
                <th scope="col">To</th>
                <th scope="col">Backlog</th>
              </tr>
            </thead>
            <tbody>
              {matching.slice(0, shownMax).map((topic) => (
                <Row key={topic.topic} topic={topic} />
              ))}
            </tbody>
          </table>
        )}
      </div>
    </section>
  );
}

/** Reads the topics regularly. Returns a function that ends this. */
function follow(endpoint: Endpoint): () => void {
  const reading = new Reading(async () => {
    if (document.visibilityState === "visible") answer.value = await endpoint.read<TopicsAnswer>("topics");
  }, pace);
  reading.start();
  return () => reading.stop();
}

function hasTrouble({ slow, waitingJobs, failedJobs }: TopicAnswer): boolean {
  return slow.length > 0 || waitingJobs > 0 || failedJobs > 0;
}

function summary(matching: number): string {
  if (answer.value === undefined) return "";
  const { asked, answering, isCut } = answer.value;
  const topics = matching > shownMax ? `the first ${shownMax} of ${many(matching)} topics` : some(matching, "topic");
  const peers = answering < asked ? `${many(answering)} of ${some(asked, "peer")}` : some(asked, "peer");
  return `${topics}, reported by ${peers}${isCut ? " · low-traffic topics are omitted" : ""}`;
}

function emptyWords(): string {
  if (answer.value === undefined) return "Asking all peers …";
  return answer.value.topics.length === 0
    ? "No peer has published, subscribed or answered yet."
    : "No topic matches. Clear the search to see all.";
}

function Row({ topic }: { readonly topic: TopicAnswer }) {
  const { published, requested, failed, publishedBytesPerS: bytesPerS, waitingJobs, running, slow } = topic;
  const isUnread = topic.subscribers.count + topic.responders.count + topic.workers.count === 0;
  return (
    <tr data-topic={topic.topic}>
      <th scope="row">{topic.topic}</th>
      <td class="rates">
        {published === 0 ? null : (
          <p title={`${some(published, "message")}, ${bytes(topic.publishedBytes)} in total`}>
            {rate(topic.publishedPerS)} <span>messages{bytesPerS ? `, ${bytes(Math.ceil(bytesPerS))}/s` : ""}</span>
          </p>
        )}
        {requested === 0 ? null : (
          <p title={`${some(requested, "call")} of ask, request and dispatch in total`}>
            {rate(topic.requestedPerS)} <span>calls</span>
          </p>
        )}
        {topic.completedJobs === 0 ? null : (
          <p title={`${some(topic.completedJobs, "job")} in total`}>
            {rate(topic.completedJobsPerS)} <span>jobs completed</span>
          </p>
        )}
        {failed === 0 ? null : (
          <p class={topic.failedPerS ? "bad" : ""} title={`${many(failed)} of ${many(topic.handled)} in total`}>
            {rate(topic.failedPerS)} <span>fail</span>
          </p>
        )}
      </td>
      <td class="from">
        <Peers does="published by" of={topic.publishers} />
        <Peers does="called by" of={topic.callers} />
      </td>
      <td class="to">
        <Peers does="read by" of={topic.subscribers} />
        <Peers does="answered by" of={topic.responders} />
        <Peers does="processed by" of={topic.workers} />
        {isUnread ? <span>nobody</span> : null}
      </td>
      <td class="backlog">
        {slow.map(({ peer, buffered, dropped }) => (
          <p key={keyOf(peer)} class="bad">
            <Name of={peer} /> is slow: {many(buffered)} waiting{dropped > 0 ? `, ${many(dropped)} dropped` : ""}
          </p>
        ))}
        {waitingJobs === 0 ? null : <p>{some(waitingJobs, "job")} waiting</p>}
        {topic.failedJobs === 0 ? null : <p class="bad">{some(topic.failedJobs, "job")} failed permanently</p>}
        {running === 0 ? null : (
          <p>
            <span>{many(running)} running</span>
          </p>
        )}
      </td>
    </tr>
  );
}

function Peers({ does, of: { count, peers } }: { readonly does: string; readonly of: TopicPeers }) {
  if (count === 0) return null;
  const sorted = [...peers].sort((a, b) => order.compare(nameOf(a), nameOf(b)));
  return (
    <p>
      <span>{does}</span>{" "}
      {sorted.slice(0, namedMax).flatMap((peer, at) => [at === 0 ? "" : ", ", <Name key={keyOf(peer)} of={peer} />])}
      {count > namedMax ? (
        <span title={sorted.slice(namedMax).map(nameOf).join(", ")}> and {many(count - namedMax)} more</span>
      ) : null}
    </p>
  );
}

function Name({ of }: { readonly of: PeerRef }) {
  return (
    <button type="button" class="link" onClick={() => open(keyOf(of))}>
      {nameOf(of)}
    </button>
  );
}
