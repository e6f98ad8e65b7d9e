import { useEffect, useState } from "preact/hooks";
import type { ClassicPeerAnswer, MessageListEntryAnswer, NetworkPeer } from "../../src/operate/http/schemas.ts";
import { missesMax } from "../graph/picture.ts";
import { type ActionClient, open } from "./action-client.ts";
import { ActionButton } from "./actions-view.tsx";
import type { Endpoint } from "./endpoint.ts";
import { counted, formatLatency, formatNumber, formatTime } from "./format.ts";
import { Poller } from "./poller.ts";
import { ending, messages, network, timeline, toggleTrace, traced } from "./state.ts";

interface ClassicDetailsProps {
  readonly peer: NetworkPeer;
  readonly endpoint: Endpoint;
  readonly actionClient: ActionClient;
}

const entriesMax = 10;
const eventsMax = 12;
const hashDigits = 8;
const pace = { soonMs: 100, restMs: 1_000 };

/** What the panel shows of a classic peer: the seeds that list it, its failures, its neighbors and its Message List. */
export function ClassicDetails({ peer, endpoint, actionClient }: ClassicDetailsProps) {
  const answer = useClassicPeer(peer.name, endpoint, peer.endedAt === null && !ending.value.has(peer.name));
  return (
    <>
      <Failures name={peer.name} />
      {answer === undefined ? null : (
        <>
          <Neighbors name={peer.name} neighbors={answer.neighbors} actionClient={actionClient} />
          <MessageList {...answer.messageList} />
        </>
      )}
    </>
  );
}

/** What the panel shows of a peer in another process. Its Message List and its other links can't be seen from here. */
export function OutsideDetails({ peer }: Pick<ClassicDetailsProps, "peer">) {
  return (
    <>
      <p class="why">It has joined from another process. Its own terminal shows its log.</p>
      <Failures name={peer.name} />
      {peer.neighbors.length === 0 ? null : (
        <>
          <h3>{counted(peer.neighbors.length, "neighbor")} in this process</h3>
          <ul class="names">
            {peer.neighbors.map((name) => (
              <li key={name}>
                <PeerName name={name} />
              </li>
            ))}
          </ul>
        </>
      )}
    </>
  );
}

function useClassicPeer(name: string, endpoint: Endpoint, isRunning: boolean): ClassicPeerAnswer | undefined {
  const [answer, setAnswer] = useState<ClassicPeerAnswer | undefined>();
  useEffect(() => {
    if (!isRunning) return;
    const stop = new AbortController();
    const read = async () =>
      setAnswer(await endpoint.read<ClassicPeerAnswer>("classic", { peer: name, messages: entriesMax }, stop.signal));
    const poller = new Poller(read, pace);
    poller.start();
    return () => {
      poller.stop();
      stop.abort();
    };
  }, [name, endpoint, isRunning]);
  return isRunning ? answer : undefined;
}

/** The timeline's lines about a failure of this peer, oldest first: its misses, the reports, and the seeds' verdicts. */
function Failures({ name }: { readonly name: string }) {
  const lines = timeline.value.filter(({ subject, kind }) => subject === name && kind !== "link" && kind !== "join");
  if (!lines.some(({ kind }) => kind === "suspicion" || kind === "death")) return null;
  return (
    <>
      <h3>What happened</h3>
      <ol class="steps" aria-label="What happened">
        {lines
          .slice(0, eventsMax)
          .reverse()
          .map(({ number, at, text, observers }) => (
            <li key={number}>
              <span class="more">{formatTime(at)}</span>
              <span>
                {text} {observers.length === 0 ? null : <span class="more">({observers.join(", ")})</span>}
              </span>
            </li>
          ))}
      </ol>
    </>
  );
}

interface NeighborsProps extends Pick<ClassicPeerAnswer, "neighbors"> {
  readonly name: string;
  readonly actionClient: ActionClient;
}

function Neighbors({ name: own, neighbors, actionClient }: NeighborsProps) {
  if (neighbors.length === 0) return <p class="empty">It has no neighbors.</p>;
  return (
    <>
      <h3>{counted(neighbors.length, "neighbor")}</h3>
      <table class="small" aria-label="Neighbors">
        <thead>
          <tr>
            <th scope="col">Peer</th>
            <th scope="col">Round trip</th>
            <th scope="col" title="Liveness tests in a row that the neighbor has not answered">
              Misses
            </th>
            <th scope="col">
              <span class="unseen">Cut</span>
            </th>
          </tr>
        </thead>
        <tbody>
          {neighbors.map(({ name, address, misses, rttMs }) => (
            <tr key={address} data-peer={name ?? address} data-misses={misses}>
              <td>
                <PeerName name={name ?? address} />
              </td>
              <td>{formatLatency(rttMs)}</td>
              <td class={misses > 0 ? "bad" : ""}>{misses === 0 ? "0" : `${misses} of ${missesMax}`}</td>
              <td>
                {name === null ? null : (
                  <ActionButton
                    action="cut"
                    label="Cut"
                    title={`Cut the path to ${name}`}
                    run={() => actionClient.cut(own, name)}
                  />
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}

function MessageList({ size, entries }: ClassicPeerAnswer["messageList"]) {
  return (
    <>
      <h3>Message List: {counted(size, "message")}</h3>
      {size === 0 ? <p class="more">It has neither sent nor received a message yet.</p> : null}
      <ol class="message-list" aria-label="Message List">
        {entries.map((entry) => (
          <li key={entry.hash}>
            <Entry {...entry} />
          </li>
        ))}
      </ol>
      {size > entries.length ? <p class="more">and {formatNumber(size - entries.length)} earlier</p> : null}
    </>
  );
}

/** One entry. A click draws its path, if the page still has that. The id of a classic message is its text. */
function Entry({ text, hash, at, from }: MessageListEntryAnswer) {
  const content = (
    <>
      <span class="text">{text}</span>
      <span class="origin">
        {from === null ? "its own" : `from ${from}`} · {formatTime(at)} · hash {hash.slice(0, hashDigits)}
      </span>
    </>
  );
  const isTraced = traced.value === text;
  if (!isTraced && !messages.value.some(({ id }) => id === text)) return <div class="message">{content}</div>;
  return (
    <button
      type="button"
      class="message"
      aria-pressed={isTraced}
      title="Draw its path on the graph"
      onClick={() => toggleTrace(text)}
    >
      {content}
    </button>
  );
}

/** A link to the panel of a peer, if the network lists it. */
function PeerName({ name }: { readonly name: string }) {
  if (network.value?.peers.some((peer) => peer.name === name) !== true) return <>{name}</>;
  return (
    <button type="button" class="link" onClick={() => open(name)}>
      {name}
    </button>
  );
}
