import { useEffect } from "preact/hooks";
import type { SelfAnswer } from "../../src/operate/http/schemas.ts";
import { StatusIcon, statusLabels } from "../graph/status-icon.tsx";
import { theme, toggleTheme } from "../graph/theme.ts";
import type { ActionClient } from "./action-client.ts";
import { ActionsView } from "./actions-view.tsx";
import { CustomMetrics } from "./custom-metrics.tsx";
import { DirectoryView } from "./directory-view.tsx";
import type { Endpoint } from "./endpoint.ts";
import { formatDuration, formatNumber } from "./format.ts";
import { GraphView } from "./graph-view.tsx";
import { Help } from "./help.tsx";
import { listenToKeys } from "./keys.ts";
import { MessagesView } from "./messages-view.tsx";
import { now } from "./now.ts";
import { PeerPanel } from "./peer-panel.tsx";
import { docks, stages, type View } from "./place.ts";
import { QueuesView } from "./queues/queues-view.tsx";
import { Reader } from "./reader.tsx";
import { SeedsView } from "./seeds-view.tsx";
import {
  connection,
  counters,
  dismissNote,
  dock,
  hasPart,
  hasWall,
  isClassic,
  isHelpOpen,
  nameOf,
  notes,
  registrations,
  selected,
  self,
  show,
  stage,
  totals,
  view,
} from "./state.ts";
import { StoresView } from "./stores/stores-view.tsx";
import { TimelineView } from "./timeline-view.tsx";
import { TokenForm } from "./token-form.tsx";
import { TopicsView } from "./topics-view.tsx";
import { ValuesView } from "./values-view.tsx";
import { WallView } from "./wall-view.tsx";

/** The endpoint that the page shows, and its actions. */
export interface AppProps {
  readonly endpoint: Endpoint;
  readonly actionClient: ActionClient;
  readonly onToken: (token: string) => void;
  readonly onSignOut: () => void;
}

const views: readonly (readonly [view: View, words: string, path: string])[] = [
  ["wall", "Incidents", "M8 2.500L14.500 13.500h-13ZM8 6.500v3.500M8 11.800v.2"],
  [
    "graph",
    "Overlay",
    "M5.200 4.600l5.600 1.300M4.400 5.800l2.200 5M9 11.500l2.700-3.900M2.500 4a1.500 1.500 0 1 0 3 0a1.500 1.500 0 1 0-3 0M11 6a1.500 1.500 0 1 0 3 0a1.500 1.500 0 1 0-3 0M6 12.500a1.500 1.500 0 1 0 3 0a1.500 1.500 0 1 0-3 0",
  ],
  ["topics", "Topics", "M6.500 2.500l-1.500 11M11 2.500l-1.500 11M3 6h10.500M2.500 10h10.500"],
  ["queues", "Queues", "M2 4v8M5.500 4v8M9 8h5M11.800 5.500L14.200 8l-2.400 2.500"],
  ["stores", "Stores", "M3 4a5 1.800 0 1 0 10 0a5 1.800 0 1 0-10 0v8a5 1.800 0 0 0 10 0v-8M3 8a5 1.800 0 0 0 10 0"],
  ["messages", "Messages", "M2.500 3.500h11v7h-6l-3 3v-3h-2Z"],
  ["directory", "Directory", "M3 4h10M3 8h10M3 12h10"],
  ["seeds", "Seeds", "M2.500 2.500h4v4h-4ZM2.500 9.500h4v4h-4ZM9.500 4.500h4M9.500 11.500h4"],
  ["timeline", "Timeline", "M8 2.500a5.500 5.500 0 1 1 0 11 5.500 5.500 0 1 1 0-11M8 5v3.200l2.200 1.300"],
  [
    "values",
    "Maps",
    "M6.500 3q-2.500 0-2.500 2v1.500q0 1.500-1.500 1.500q1.500 0 1.500 1.500v1.500q0 2 2.500 2M9.500 3q2.500 0 2.500 2v1.500q0 1.500 1.500 1.500q-1.500 0-1.500 1.500v1.500q0 2-2.500 2",
  ],
  ["actions", "Actions", "M9 2L4 9h4l-1 5 5-7H8Z"],
];

/** The whole dashboard. */
export function App({ endpoint, actionClient, onToken, onSignOut }: AppProps) {
  useEffect(() => listenToKeys(), []);
  const { type } = connection.value;
  const isThere = self.value !== undefined && type !== "token-wanted" && type !== "failed";
  return (
    <div class="page" data-kind={self.value?.kind} data-view={view.value} data-connection={type}>
      <Header onSignOut={endpoint.token === undefined || type === "token-wanted" ? undefined : onSignOut} />
      {type === "lost" && isThere ? <ConnectionLost /> : null}
      {self.value?.isExposed === true && isThere ? <ExposureWarning kind={self.value.kind} /> : null}
      {isThere ? (
        <Parts endpoint={endpoint} actionClient={actionClient} />
      ) : (
        <main class="alone">
          <Placeholder onToken={onToken} />
        </main>
      )}
      <ul class="notes" aria-live="polite">
        {notes.value.map(({ number, tone, text }) => (
          <li key={number} class={tone}>
            <span>{text}</span>
            {tone === "good" ? null : (
              <button type="button" class="close" aria-label="Dismiss" onClick={() => dismissNote(number)}>
                ✕
              </button>
            )}
          </li>
        ))}
      </ul>
      {isThere ? <Reader /> : null}
      {isHelpOpen.value ? <Help /> : null}
    </div>
  );
}

function Parts({ endpoint, actionClient }: Pick<AppProps, "endpoint" | "actionClient">) {
  return (
    <>
      <main class="parts">
        <Stage endpoint={endpoint} />
        <div class="dock" data-dock={dock.value}>
          <div class="tabs" role="tablist" aria-label="Under the graph">
            {docks.filter(hasPart).map((tab) => (
              <button type="button" role="tab" key={tab} aria-selected={dock.value === tab} onClick={() => show(tab)}>
                {tabLabel(tab)}
              </button>
            ))}
          </div>
          {hasPart("directory") ? <DirectoryView /> : null}
          {hasPart("seeds") ? <SeedsView /> : null}
          <TimelineView />
          {hasPart("values") ? <ValuesView endpoint={endpoint} /> : null}
        </div>
        <aside class="side">
          {selected.value === undefined ? null : (
            <PeerPanel key={selected.value} of={selected.value} endpoint={endpoint} actionClient={actionClient} />
          )}
          <CustomMetrics />
          <ActionsView actionClient={actionClient} />
          <MessagesView endpoint={endpoint} />
        </aside>
      </main>
      <nav class="views" aria-label="Page sections">
        {views
          .filter(([name]) => isPartHere(name))
          .map(([name, label, path]) => (
            <button
              type="button"
              key={name}
              aria-current={view.value === name ? "page" : undefined}
              onClick={() => {
                show(name);
                selected.value = undefined;
              }}
            >
              <svg class="icon" viewBox="0 0 16 16" width="20" height="20" aria-hidden="true">
                <path class="outline" d={path} />
              </svg>
              {label}
            </button>
          ))}
      </nav>
    </>
  );
}

/**
 * Whether a part has its own button on narrow screens. Space is short, so the actions may be shown above the messages.
 */
function isPartHere(part: View): boolean {
  return hasPart(part) && (part !== "actions" || !hasWall.value);
}

/** Incidents, overlay, topics, queues and stores. Seeds and classic peers ask no other peers, so they have only the overlay. */
function Stage({ endpoint }: Pick<AppProps, "endpoint">) {
  if (!hasWall.value) return <GraphView />;
  return (
    <div class="stage">
      <div class="tabs" role="tablist" aria-label="The network">
        {stages.map((tab) => (
          <button type="button" role="tab" key={tab} aria-selected={stage.value === tab} onClick={() => show(tab)}>
            {views.find(([name]) => name === tab)![1]}
          </button>
        ))}
      </div>
      {stage.value === "wall" ? <WallView endpoint={endpoint} /> : null}
      {stage.value === "graph" ? <GraphView /> : null}
      {stage.value === "topics" ? <TopicsView endpoint={endpoint} /> : null}
      {stage.value === "queues" ? <QueuesView endpoint={endpoint} /> : null}
      {stage.value === "stores" ? <StoresView endpoint={endpoint} /> : null}
    </div>
  );
}

function tabLabel(tab: typeof dock.value): string {
  if (tab === "timeline") return "Timeline";
  if (tab === "seeds") return "Seeds’ lists";
  if (tab === "values") return "Shared maps";
  return self.value?.kind === "seed" ? "Registrations" : "Directory";
}

function Header({ onSignOut }: { readonly onSignOut: (() => void) | undefined }) {
  return (
    <header class="top">
      <h1>
        <img src="./icon.svg" alt="" width="22" height="22" /> Hearsay
      </h1>
      <span class="whose" title={whoseText()}>
        {whoseText()}
      </span>
      <Totals />
      {self.value?.hasPlayground === true ? <PlaygroundLinks /> : null}
      <span class={`connection ${connection.value.type}`} role="status">
        {connectionText()}
      </span>
      {onSignOut === undefined ? null : (
        <button type="button" class="sign-out" onClick={onSignOut}>
          Sign out
        </button>
      )}
      <button
        type="button"
        class="round"
        onClick={toggleTheme}
        aria-label={theme.value === "dark" ? "Light theme" : "Dark theme"}
        title={`${theme.value === "dark" ? "Light" : "Dark"} theme (t)`}
      >
        {theme.value === "dark" ? "☀" : "☾"}
      </button>
      <button
        type="button"
        class="round"
        aria-label="Keys"
        title="Keys (?)"
        onClick={() => {
          isHelpOpen.value = true;
        }}
      >
        ?
      </button>
    </header>
  );
}

/** The links open new tabs, because this page would lose the messages that it has collected. */
function PlaygroundLinks() {
  return (
    <p class="learn">
      <a href="./playground/story.html" target="_blank" rel="noopener" title="How gossip works, step by step">
        Tutorial
      </a>
      <a href="./playground/" target="_blank" rel="noopener" title="Simulate a network in your browser">
        Playground
      </a>
    </p>
  );
}

function whoseText(): string {
  const { value } = self;
  if (value === undefined) return "";
  // The classic protocol has no names of networks.
  if (isClassic.value) return "classic network";
  if (value.kind === "network") return `${value.dialect} network “${value.network}”`;
  return `${value.kind} ${nameOf({ id: value.id, name: null, address: value.address ?? "" })} of “${value.network}”`;
}

const statuses = ["alive", "joining", "suspect", "unreachable", "frozen", "killed", "dead", "left"] as const;

function Totals() {
  const total = counters.value;
  return (
    <ul class="totals" aria-label="Totals">
      {statuses.map((status) => {
        const count = totals.value.get(status);
        return count === undefined ? null : (
          <li key={status} data-status={status}>
            <StatusIcon status={status} /> {formatNumber(count)} {statusLabels[status]}
          </li>
        );
      })}
      {registrations.value === undefined ? null : <li>{formatNumber(registrations.value.total)} registered</li>}
      {total?.kind === "network" ? (
        <li class="wide" title="Actual and expected deliveries">
          {formatNumber(total.happened)} of {formatNumber(total.expected)} deliveries
        </li>
      ) : total?.kind === "peer" ? (
        <li class="wide" title="Messages that this peer received from others, and its own">
          {formatNumber(total.delivered)} received, {formatNumber(total.published)} published
        </li>
      ) : null}
      {total === undefined ? null : (
        <li class="wide">up {formatDuration(total.upMs + Math.max(0, now.value - total.at))}</li>
      )}
    </ul>
  );
}

function connectionText(): string {
  const { value } = connection;
  switch (value.type) {
    case "loading":
      return "connecting";
    case "live":
      return "live";
    case "lost":
      return "connection lost";
    case "token-wanted":
      return "token needed";
    default:
      return "failed";
  }
}

function ExposureWarning({ kind }: Pick<SelfAnswer, "kind">) {
  return (
    <p class="banner exposed" role="note">
      Other machines can link to this {kind} without encryption. Anyone can join, read and publish.
    </p>
  );
}

/** Says that the connection is lost. The page keeps its last content. */
function ConnectionLost() {
  const { value } = connection;
  if (value.type !== "lost") return null;
  const left = Math.max(0, Math.ceil((value.retryAt - now.value) / 1_000));
  return (
    <p class="banner" role="alert">
      Connection lost: {value.reason}. This page shows the last known state.{" "}
      {left > 0 ? `Retrying in ${left} s.` : "Retrying …"}
    </p>
  );
}

/** Fills the page while there is nothing else to show. */
function Placeholder({ onToken }: Pick<AppProps, "onToken">) {
  const { value } = connection;
  if (value.type === "token-wanted") return <TokenForm wasRefused={value.wasRefused} onToken={onToken} />;
  if (value.type === "loading") return <p class="big">Connecting to the endpoint …</p>;
  if (value.type === "lost") {
    return (
      <div class="big">
        <h2>The endpoint is not responding</h2>
        <p>The process has exited, is stalled, or can’t be reached from here. This page keeps trying.</p>
        <p class="why">{value.reason}</p>
      </div>
    );
  }
  return (
    <div class="big">
      <h2>This page cannot be used here</h2>
      <p>{value.type === "failed" ? value.reason : ""}</p>
    </div>
  );
}
