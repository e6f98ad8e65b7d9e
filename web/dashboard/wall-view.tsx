import { signal } from "@preact/signals";
import { Fragment } from "preact";
import type { OverviewPeer } from "../../src/operate/http/schemas.ts";
import type { Marker } from "../graph/markers.ts";
import { keyOf } from "../graph/picture.ts";
import { StatusIcon } from "../graph/status-icon.tsx";
import { open } from "./action-client.ts";
import type { Endpoint } from "./endpoint.ts";
import { printableText } from "./escapes.ts";
import { counted, formatBytes, formatLatency, formatNumber, formatRate } from "./format.ts";
import { describeIncident, type Incident, type IncidentKind, shortIdOf } from "./incidents.ts";
import { conditionIcons, figuresOf, groupingTags, groupsOf, isLate, type PeerCondition } from "./overview.ts";
import { areQueuesFine, QueueIncidents } from "./queues/queue-incidents.tsx";
import { queues, useQueues } from "./queues/queue-state.ts";
import { Troubles } from "./queues/queue-troubles.tsx";
import { useSurvey } from "./queues/surveyed.ts";
import { saveFile } from "./save-file.ts";
import { areShardsFine, ShardIncidents } from "./shards-view.tsx";
import { conditions, incidents, labels, overview, overviewBefore, self } from "./state.ts";
import { areStoresFine, stores } from "./stores/store-state.ts";

const signs: Readonly<Record<IncidentKind, Marker>> = {
  killed: "dead",
  frozen: "frozen",
  lost: "unreachable",
  split: "unreachable",
  doubted: "suspect",
  late: "slow",
  left: "left",
};
/** With more peers than this, they are shown as icons without names. */
const namedMax = 80;
/** The default tags for grouping. The first one that the peers have is used. */
const usualTags = ["hearsay.zoneName", "region", "zone", "role"];

const chosenTag = signal<string | undefined>(undefined);

const nameOf = (peer: string) => labels.value.get(peer) ?? peer;

/** The incidents of the whole network, and the state of all peers. Any peer can show them. */
export function WallView({ endpoint }: { readonly endpoint: Endpoint }) {
  useQueues(endpoint);
  useSurvey(stores, endpoint);
  const { value } = overview;
  if (value === undefined) {
    return (
      <section class="wall" aria-label="Incidents">
        <p class="empty">Asking all peers …</p>
      </section>
    );
  }
  return (
    <section class="wall" aria-label="Incidents">
      <Late />
      <header>
        <h2>{verdict()}</h2>
        <button type="button" onClick={save} title="Save the incidents, and the reports of all peers, as a JSON file">
          Save
        </button>
      </header>
      {self.value?.dialect === "mixed" ? (
        <p class="why">Classic peers send no reports. The overlay and the timeline show them.</p>
      ) : null}
      <QueueIncidents endpoint={endpoint} />
      {stores.failure.value === undefined ? null : (
        <p class="late" role="note">
          The stores can’t be read: {printableText(stores.failure.value)}
        </p>
      )}
      <Troubles among={[...queues.troubles.value, ...stores.troubles.value]} />
      <ShardIncidents endpoint={endpoint} />
      <Incidents />
      <Disagreements />
      <Peers />
      <NetworkTotals />
    </section>
  );
}

/** The headline: `12 of 20 peers are alive: 2 killed, 1 frozen, 5 unreachable`. */
function verdict(): string {
  const counts = new Map<PeerCondition, number>();
  for (const condition of conditions.value.values()) counts.set(condition, (counts.get(condition) ?? 0) + 1);
  const count = (...wanted: PeerCondition[]) =>
    wanted.reduce((sum, condition) => sum + (counts.get(condition) ?? 0), 0);
  const alive = count("alive", "late");
  const gone = (["killed", "dead", "frozen", "unreachable", "suspected"] as const).filter((condition) =>
    counts.has(condition),
  );
  const noun = self.value?.dialect === "mixed" ? "native peer" : "peer";
  if (gone.length === 0)
    return alive === 1 ? `This is the only running ${noun}` : `All ${counted(alive, noun)} are alive`;
  const total = alive + count(...gone);
  return `${formatNumber(alive)} of ${counted(total, noun)} ${alive === 1 ? "is" : "are"} alive: ${gone.map((condition) => `${count(condition)} ${condition}`).join(", ")}`;
}

/** Warns of late processes: they suspect others wrongly, and their times are wrong. */
function Late() {
  const { observer, peers } = overview.value!;
  const late = peers.filter(({ report }) => report !== null && isLate(report));
  const own = late.find(({ id }) => id === observer.id);
  if (late.length === 0) return null;
  // The peers of a test network share one process, and are all late at the same time.
  const elsewhere = self.value?.kind === "network" ? [] : late.filter((peer) => peer !== own);
  const others = elsewhere.map(({ id }) => nameOf(shortIdOf(id)));
  const named = others.slice(0, 5).join(", ") + (others.length > 5 ? ` and ${others.length - 5} more` : "");
  return (
    <p class="late" role="note">
      {own === undefined ? null : (
        <>
          <strong>This process is lagging:</strong> {lateness(own)}. It notices events too late, and may suspect peers
          that are alive.{" "}
        </>
      )}
      {others.length === 0 ? null : `These processes are lagging, and others may suspect them wrongly: ${named}.`}
    </p>
  );
}

function lateness({ report }: OverviewPeer): string {
  const { loopDelayMs, processorWaitShare } = report!;
  const waits = Math.round(100 * (processorWaitShare ?? 0));
  return `its event loop was blocked for up to ${formatLatency(loopDelayMs)}${waits < 5 ? "" : `, and it waits ${waits} % of the time for a CPU`}`;
}

function Incidents() {
  const isCalm = areQueuesFine.value && areStoresFine.value && areShardsFine.value;
  if (incidents.value.length === 0) return isCalm ? <p class="calm">No recent incidents.</p> : null;
  return (
    <ol class="incidents">
      {incidents.value.map((incident) => (
        <li
          key={`${incident.kind} ${incident.at} ${incident.peers[0]}`}
          data-kind={incident.kind}
          data-open={incident.isOpen}
        >
          <Line incident={incident} />
        </li>
      ))}
    </ol>
  );
}

function Line({ incident }: { readonly incident: Incident }) {
  const [head, ...steps] = describeIncident(incident, nameOf);
  const peer = overview.value!.peers.find(({ id }) => shortIdOf(id) === incident.peers[0]);
  return (
    <>
      <time dateTime={new Date(incident.at).toISOString()}>{clockMs(incident.at)}</time>
      <StatusIcon status={signs[incident.kind]} />
      <span class="story">
        <button type="button" class="link" onClick={() => open(peer && keyOf(peer))} disabled={peer === undefined}>
          {head}
        </button>
        {steps.map((step) => (
          <Fragment key={step}>
            {" "}
            <span class="step">→ {step}</span>
          </Fragment>
        ))}
        {incident.isOpen ? <span class="still">ongoing</span> : null}
      </span>
    </>
  );
}

/** Peers that others do not agree about, if there are any. */
function Disagreements() {
  const { disagreements } = overview.value!;
  if (disagreements.length === 0) return null;
  return (
    <div class="disagreements">
      <h3>Peers with a disputed status</h3>
      <ul>
        {disagreements.slice(0, 12).map(({ peer, views }) => (
          <li key={peer}>
            <strong>{nameOf(peer)}</strong> is{" "}
            {views.map(({ status, count, by }, i) => {
              const named = by.slice(0, 3).map(nameOf).join(", ");
              return `${i === 0 ? "" : "; "}${status} to ${count <= 3 ? named : counted(count, "peer")}`;
            })}
          </li>
        ))}
      </ul>
      {disagreements.length > 12 ? <p class="more">and {disagreements.length - 12} more</p> : null}
    </div>
  );
}

function Peers() {
  const { peers, observer } = overview.value!;
  const tags = groupingTags(peers);
  const tag = chosenTag.value ?? usualTags.find((name) => tags.includes(name));
  const groups = groupsOf(peers, tag === "" ? undefined : tag, conditions.value);
  const there = new Set(conditions.value.values());
  return (
    <div class="peers" data-dense={peers.length > namedMax}>
      <div class="filter">
        <h3>Peers</h3>
        {tags.length === 0 ? null : (
          <label>
            grouped by tag{" "}
            <select
              value={tag ?? ""}
              onChange={({ currentTarget }) => {
                chosenTag.value = currentTarget.value;
              }}
            >
              <option value="">none</option>
              {tags.map((name) => (
                <option key={name} value={name}>
                  {name}
                </option>
              ))}
            </select>
          </label>
        )}
        <ul class="legend" aria-label="Legend">
          {conditionIcons
            .filter(([condition]) => there.has(condition))
            .map(([condition, sign]) => (
              <li key={condition}>
                <StatusIcon status={sign} /> {condition}
              </li>
            ))}
        </ul>
      </div>
      {groups.map(({ value, peers: members }) => (
        <div class="group" key={value ?? ""}>
          {tag === undefined || tag === "" ? null : (
            <h4>
              {value ?? "without this tag"} <span>{formatNumber(members.length)}</span>
            </h4>
          )}
          <ul>
            {members.map((peer) => (
              <li key={peer.id}>
                <PeerButton peer={peer} isOwn={peer.id === observer.id} />
              </li>
            ))}
          </ul>
        </div>
      ))}
    </div>
  );
}

function PeerButton({ peer, isOwn }: { readonly peer: OverviewPeer; readonly isOwn: boolean }) {
  const condition = conditions.value.get(peer.id)!;
  const name = nameOf(shortIdOf(peer.id));
  const [, sign] = conditionIcons.find(([one]) => one === condition)!;
  const label = `${name}: ${condition}${isOwn ? ", this peer" : ""}`;
  return (
    <button
      type="button"
      data-fate={condition}
      data-own={isOwn}
      onClick={() => open(keyOf(peer))}
      title={label}
      aria-label={label}
    >
      <StatusIcon status={sign} /> <span>{name}</span>
    </button>
  );
}

const securityLabels: Readonly<Record<string, string>> = {
  secret: "encrypted by a secret",
  certificate: "encrypted by certificates",
  plain: "not encrypted",
};

function NetworkTotals() {
  const figures = figuresOf(overview.value!, overviewBefore.value);
  const counts = (of: ReadonlyMap<string, number>, label: (key: string) => string) =>
    [...of].map(([key, count]) => (of.size === 1 ? label(key) : `${formatNumber(count)} ${label(key)}`)).join(", ");
  const rows = [
    ["Responding", counted(figures.answering, "peer")],
    ["Published", formatRate(figures.published)],
    ["Delivered", formatRate(figures.delivered)],
    ["Permanently lost", counted(figures.lost, "message")],
    ["Send queue", formatBytes(figures.queuedBytes)],
    ["Links", counts(figures.links, (key) => securityLabels[key] ?? key)],
    ["Version", counts(figures.versions, (key) => (figures.versions.size === 1 ? key : `on ${key}`))],
  ];
  return (
    <dl class="together">
      {rows.map(([key, value]) => (
        <div key={key}>
          <dt>{key}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

function save(): void {
  const lines = incidents.value.map(
    (incident) => `${new Date(incident.at).toISOString()} ${describeIncident(incident, nameOf).join(" → ")}`,
  );
  const text = JSON.stringify(
    { incidents: lines, queues: queues.troubles.value, stores: stores.troubles.value, overview: overview.value },
    undefined,
    1,
  );
  saveFile(new Blob([text], { type: "application/json" }), "hearsay", overview.value!.at, "json");
}

/** A time in the time zone of this machine: `14:03:07.120`. */
function clockMs(at: number): string {
  return `${new Date(at).toLocaleTimeString("en-GB")}.${String(at % 1_000).padStart(3, "0")}`;
}
