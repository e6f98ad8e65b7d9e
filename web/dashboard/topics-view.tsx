import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { PeerRef, TopicAnswer, TopicPeers, TopicsAnswer } from "../../src/operate/http/schemas.ts";
import { keyOf } from "../graph/picture.ts";
import { open } from "./action-client.ts";
import type { Endpoint } from "./endpoint.ts";
import { counted, formatBytes, formatNumber, formatRate } from "./format.ts";
import { Poller } from "./poller.ts";
import { ShardsView } from "./shards-view.tsx";
import { connection, followedTopic, nameOf, show } from "./state.ts";

/** The maximum number of topics shown. The others can be found by searching. */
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
        <ShardsView endpoint={endpoint} wanted={wanted} />
        {matching.length === 0 ? (
          <p class="empty">{emptyText()}</p>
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

/** Polls the topics. Returns a function that stops polling. */
function follow(endpoint: Endpoint): () => void {
  const poller = new Poller(async () => {
    if (document.visibilityState === "visible") answer.value = await endpoint.read<TopicsAnswer>("topics");
  }, pace);
  poller.start();
  return () => poller.stop();
}

function followTopic(topic: string): void {
  followedTopic.value = topic;
  show("messages");
}

function hasTrouble({ slow, waitingJobs, failedJobs }: TopicAnswer): boolean {
  return slow.length > 0 || waitingJobs > 0 || failedJobs > 0;
}

function summary(matching: number): string {
  if (answer.value === undefined) return "";
  const { asked, answering, isCut } = answer.value;
  const topics =
    matching > shownMax ? `the first ${shownMax} of ${formatNumber(matching)} topics` : counted(matching, "topic");
  const peers = answering < asked ? `${formatNumber(answering)} of ${counted(asked, "peer")}` : counted(asked, "peer");
  return `${topics}, reported by ${peers}${isCut ? " · low-traffic topics are omitted" : ""}`;
}

function emptyText(): string {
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
      <th scope="row">
        {published === 0 ? (
          topic.topic
        ) : (
          <button type="button" class="link" title="Follow its messages" onClick={() => followTopic(topic.topic)}>
            {topic.topic}
          </button>
        )}
      </th>
      <td class="rates">
        {published === 0 ? null : (
          <p title={`${counted(published, "message")}, ${formatBytes(topic.publishedBytes)} in total`}>
            {formatRate(topic.publishedPerS)}{" "}
            <span>messages{bytesPerS ? `, ${formatBytes(Math.ceil(bytesPerS))}/s` : ""}</span>
          </p>
        )}
        {requested === 0 ? null : (
          <p title={`${counted(requested, "call")} of ask, request and dispatch in total`}>
            {formatRate(topic.requestedPerS)} <span>calls</span>
          </p>
        )}
        {topic.completedJobs === 0 ? null : (
          <p title={`${counted(topic.completedJobs, "job")} in total`}>
            {formatRate(topic.completedJobsPerS)} <span>jobs completed</span>
          </p>
        )}
        {failed === 0 ? null : (
          <p
            class={topic.failedPerS ? "bad" : ""}
            title={`${formatNumber(failed)} of ${formatNumber(topic.handled)} in total`}
          >
            {formatRate(topic.failedPerS)} <span>fail</span>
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
            <Name of={peer} /> is slow: {formatNumber(buffered)} waiting
            {dropped > 0 ? `, ${formatNumber(dropped)} dropped` : ""}
          </p>
        ))}
        {waitingJobs === 0 ? null : <p>{counted(waitingJobs, "job")} waiting</p>}
        {topic.failedJobs === 0 ? null : <p class="bad">{counted(topic.failedJobs, "job")} failed permanently</p>}
        {running === 0 ? null : (
          <p>
            <span>{formatNumber(running)} running</span>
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
        <span title={sorted.slice(namedMax).map(nameOf).join(", ")}> and {formatNumber(count - namedMax)} more</span>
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
