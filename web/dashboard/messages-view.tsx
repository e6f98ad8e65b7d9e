import { scaleLinear } from "d3-scale";
import { curveStepAfter, line } from "d3-shape";
import { useState } from "preact/hooks";
import type { MessageAnswer } from "../../src/operate/http/schemas.ts";
import type { Endpoint } from "./endpoint.ts";
import { formatLatency, formatNumber, formatTime, formatTransit } from "./format.ts";
import { deliveredOf, type Message, numberedHopsOf } from "./messages.ts";
import { read } from "./reader.tsx";
import { followedTopic, isClassic, messages, nameOf, self, toggleTrace, traced, tracedMessage } from "./state.ts";

/** How many messages have a curve. More curves would hide each other. */
const curvesMax = 8;
const listedMax = 30;
const hopsListedMax = 20;
const size = { width: 340, height: 132, left: 42, right: 26, top: 10, bottom: 24 };

/** The latest messages, and how fast they reached all peers. A click on one draws its path on the graph. */
export function MessagesView({ endpoint }: { readonly endpoint: Endpoint }) {
  const topic = followedTopic.value;
  // In a busy network, a message would be gone before it can be clicked.
  const [held, setHeld] = useState<{ readonly topic: string; readonly messages: readonly Message[] }>();
  const isHeld = held?.topic === topic;
  const all = isHeld ? held.messages : messages.value;
  const isNetwork = self.value?.kind === "network";
  const withPaths = all.filter(({ hops, expected }) => hops.length > 0 && expected !== null && expected > 0);
  return (
    <section class="card messages" aria-label="Messages">
      <h2>Messages</h2>
      {self.value?.kind === "seed" ? null : (
        <div class="follow">
          {isClassic.value ? null : (
            <input
              type="search"
              aria-label="Topic to follow"
              placeholder="Follow a topic, or orders/*"
              autocapitalize="off"
              spellcheck={false}
              value={topic}
              onInput={({ currentTarget }) => {
                followedTopic.value = currentTarget.value;
                setHeld(undefined);
              }}
            />
          )}
          <button
            type="button"
            aria-pressed={isHeld}
            title="Keep the list as it is"
            onClick={() => setHeld(isHeld ? undefined : { topic, messages: all })}
          >
            Hold
          </button>
        </div>
      )}
      {tracedMessage.value === undefined ? null : <Hops message={tracedMessage.value} />}
      {isNetwork ? <CoverageChart messages={withPaths.slice(0, curvesMax)} /> : null}
      {all.length === 0 ? (
        <p class="empty">
          {self.value?.kind === "seed"
            ? "Messages do not pass through seeds."
            : topic === ""
              ? "No messages since this page was opened."
              : "No recent message has this topic. New ones appear here."}
        </p>
      ) : (
        <ol class="message-list">
          {all.slice(0, listedMax).map((message) => (
            <li key={message.id}>
              {isNetwork ? <TracedLine message={message} /> : <ReceivedLine message={message} />}
              <ReadButton message={message} endpoint={endpoint} />
            </li>
          ))}
        </ol>
      )}
    </section>
  );
}

/** Leads to the whole payload, unless the preview is all of it. */
function ReadButton({
  message: { id, topic, preview },
  endpoint,
}: {
  readonly message: Message;
  readonly endpoint: Endpoint;
}) {
  if (preview !== "" && !preview.endsWith("…")) return null;
  const onClick = () => void read(`Message on ${topic}`, endpoint.readExact<MessageAnswer>("message", { id }));
  return (
    <button type="button" class="link whole-message" onClick={onClick}>
      Read all of it
    </button>
  );
}

/** A message of a network. A click draws its path. */
function TracedLine({ message }: { readonly message: Message }) {
  const isTraced = traced.value === message.id;
  const delivered = deliveredOf(message);
  const { expected } = message;
  const isEverywhere = expected !== null && delivered >= expected;
  const onClick = () => toggleTrace(message.id);
  return (
    <button type="button" class="message" aria-pressed={isTraced} onClick={onClick} title="Draw its path on the graph">
      <MessageText message={message} />
      <span class={isEverywhere ? "reach whole" : "reach"}>
        {expected === null ? delivered : `${delivered} of ${expected}`}
        {delivered === 0 ? "" : ` in ${formatLatency(lengthOf(message))}`}
      </span>
    </button>
  );
}

/** The traced message hop by hop. It stands above the list, where newer messages don't push it away. */
function Hops({ message }: { readonly message: Message }) {
  const hops = numberedHopsOf(message);
  return (
    <div class="hops">
      <header>
        <h3>
          Path of “{message.preview}” from {message.origin}
        </h3>
        <button type="button" class="close" onClick={() => toggleTrace(message.id)} aria-label="Hide the path">
          ✕
        </button>
      </header>
      <ol class="steps" aria-label="Hops">
        {hops.slice(0, hopsListedMax).map(({ peer, from, number, at }) => (
          <li key={peer}>
            <span class="more">{number === undefined ? "" : `hop ${number}`}</span>
            <span>
              {from ?? "?"} → {peer}{" "}
              <span class="more">after {formatLatency(Math.max(0, at - message.publishedAt))}</span>
            </span>
          </li>
        ))}
      </ol>
      {hops.length > hopsListedMax ? <p class="more">and {formatNumber(hops.length - hopsListedMax)} more</p> : null}
    </div>
  );
}

/** A message on the page of a single peer. */
function ReceivedLine({ message }: { readonly message: Message }) {
  const { receivedAt, publishedAt } = message;
  return (
    <div class="message">
      <MessageText message={message} />
      <span class="reach">{formatTime(receivedAt ?? publishedAt)}</span>
      {receivedAt === null ? null : <span class="reach way">{formatTransit(receivedAt - publishedAt)}</span>}
    </div>
  );
}

function MessageText({ message: { preview, topic, origin, publisher } }: { readonly message: Message }) {
  return (
    <>
      <span class="preview">{preview === "" ? "(no text)" : preview}</span>
      <span class="origin">
        {publisher === undefined ? origin : nameOf(publisher)}
        {topic === "" ? "" : ` · ${topic}`}
      </span>
    </>
  );
}

/** For each message, the share of expected peers that had it, over time. The newest curve is bright. */
function CoverageChart({ messages: shown }: { readonly messages: readonly Message[] }) {
  const longest = Math.max(5, ...shown.map(lengthOf));
  const x = scaleLinear([0, longest], [size.left, size.width - size.right]).nice(4);
  const y = scaleLinear([0, 1], [size.height - size.bottom, size.top]);
  const path = line<readonly [number, number]>(
    ([at]) => x(at),
    ([, share]) => y(share),
  ).curve(curveStepAfter);
  const label = shown[0] === undefined ? "" : `${deliveredOf(shown[0])} of ${shown[0].expected}`;
  return (
    <figure class="coverage">
      <figcaption>Peers reached by the latest messages, over time. The thick line is the newest</figcaption>
      <svg
        viewBox={`0 0 ${size.width} ${size.height}`}
        role="img"
        aria-label={`The newest message has reached ${label} peers.`}
      >
        {[0, 0.5, 1].map((share) => (
          <g key={share}>
            <path class="grid" d={`M${size.left} ${y(share)}H${size.width - size.right}`} />
            <text x={size.left - 6} y={y(share) + 4} text-anchor="end">
              {share * 100} %
            </text>
          </g>
        ))}
        {x.ticks(3).map((at) => (
          <text key={at} x={x(at)} y={size.height - 7} text-anchor={at === 0 ? "start" : "middle"}>
            {at === 0 ? "0" : formatLatency(at).replace(".0 ", " ")}
          </text>
        ))}
        {[...shown].reverse().map((message, at) => (
          <path
            key={message.id}
            class={at === shown.length - 1 || message.id === traced.value ? "curve newest" : "curve"}
            d={path(stepsOf(message, x.domain()[1]!)) ?? ""}
          />
        ))}
      </svg>
    </figure>
  );
}

function stepsOf(message: Message, until: number): (readonly [number, number])[] {
  const { publishedAt, expected, hops, origin } = message;
  const steps: (readonly [number, number])[] = [[0, 0]];
  let count = 0;
  for (const { at } of hops.filter(({ peer }) => peer !== origin).sort((a, b) => a.at - b.at)) {
    steps.push([Math.max(0, at - publishedAt), Math.min(1, ++count / expected!)]);
  }
  return [...steps, [until, steps.at(-1)![1]]];
}

/** Time from publishing a message until its last known hop. */
function lengthOf({ publishedAt, hops }: Message): number {
  return hops.reduce((longest, { at }) => Math.max(longest, at - publishedAt), 0);
}
