import type {
  DirectoryEntryAnswer,
  NetworkPeer,
  OverviewAnswer,
  OverviewPeer,
  OverviewReport,
} from "../../src/operate/http/schemas.ts";
import type { Marker } from "../graph/markers.ts";
import { type Incident, type IncidentKind, shortIdOf } from "./incidents.ts";

/** A process is late if its event loop was blocked for this long. */
const lateMs = 250;
/** A process counts as late if it waits for a CPU for this share of the time. */
const waitShareMax = 0.25;
/** A tag with more values than this is not offered for grouping. */
const groupsMax = 40;

/** The state of a peer in one word. `dead`: the cause is not known yet. `replaced`: a new process has taken its place. */
export type PeerCondition =
  "alive" | "late" | "suspected" | "dead" | "killed" | "frozen" | "unreachable" | "left" | "replaced";

/** The icon of each state, in the order in which peers are shown. */
export const conditionIcons: readonly (readonly [condition: PeerCondition, icon: Marker])[] = [
  ["killed", "dead"],
  ["dead", "dead"],
  ["frozen", "frozen"],
  ["unreachable", "unreachable"],
  ["suspected", "suspect"],
  ["late", "slow"],
  ["alive", "alive"],
  ["left", "left"],
  ["replaced", "left"],
];

/** Peers with the same value of a tag. */
export interface Group {
  /** Undefined for peers without the tag. */
  readonly value: string | undefined;
  /** In the order of {@link conditionIcons}. */
  readonly peers: readonly OverviewPeer[];
}

/** Totals over all peers that respond. */
export interface Figures {
  readonly answering: number;
  /** Deliveries a second, since the previous reports. Undefined before the second report. */
  readonly delivered: number | undefined;
  /** Published messages a second, since the previous reports. */
  readonly published: number | undefined;
  readonly lost: number;
  readonly queuedBytes: number;
  readonly links: ReadonlyMap<string, number>;
  readonly versions: ReadonlyMap<string, number>;
}

/**
 * The state of each peer, by its id.
 *
 * @param entries - the member list. Its statuses count, because the overview is some seconds older
 * @param local - the peers of a local network, which knows whether their processes run
 * @param replaced - the ids of the dead peers that have a successor
 */
export function conditionsOf(
  peers: readonly OverviewPeer[],
  incidents: readonly Incident[],
  entries: readonly DirectoryEntryAnswer[] = [],
  local: readonly NetworkPeer[] = [],
  replaced: Pick<ReadonlySet<string>, "has"> = new Set(),
): ReadonlyMap<string, PeerCondition> {
  const kinds = new Map<string, IncidentKind>();
  for (const { kind, peers: about } of incidents) for (const peer of about) kinds.set(peer, kind);
  const listed = new Map(entries.map(({ id, status }) => [id, status]));
  const processes = new Map(local.map(({ id, status, isOutside }) => [id, isOutside ? undefined : causes[status]]));
  return new Map(
    peers.map((peer) => {
      const status = listed.get(peer.id) ?? peer.status;
      // An incident that was derived from another status says nothing about this one.
      const kind = processes.get(peer.id) ?? (status === peer.status ? kinds.get(shortIdOf(peer.id)) : undefined);
      return [peer.id, conditionOf({ ...peer, status }, kind, replaced.has(peer.id))];
    }),
  );
}

/** Why a peer of a local network is considered dead, by the status of its process. */
const causes: Readonly<Partial<Record<NetworkPeer["status"], IncidentKind>>> = {
  joined: "lost",
  frozen: "frozen",
  killed: "killed",
};

function conditionOf(
  { status, report, port }: OverviewPeer,
  kind: IncidentKind | undefined,
  isReplaced: boolean,
): PeerCondition {
  if (status === "alive") return report !== null && isLate(report) ? "late" : "alive";
  if (status === "suspect") return "suspected";
  if (isReplaced) return "replaced";
  if (status === "left") return "left";
  if (kind === "frozen") return "frozen";
  if (kind === "split" || kind === "lost" || port === "silent") return "unreachable";
  return kind === "killed" || port === "refused" ? "killed" : "dead";
}

/** Whether a process is so late that it may suspect others wrongly. */
export function isLate({ loopDelayMs, processorWaitShare }: OverviewReport): boolean {
  return loopDelayMs >= lateMs || (processorWaitShare ?? 0) >= waitShareMax;
}

/** Tags that are useful for grouping these peers: they have fewer values than there are peers. */
export function groupingTags(peers: readonly OverviewPeer[]): string[] {
  const values = new Map<string, Set<string>>();
  for (const { tags } of peers) {
    for (const [name, value] of Object.entries(tags)) values.getOrInsertComputed(name, () => new Set()).add(value);
  }
  const isOfUse = (count: number) => count <= groupsMax && count < peers.length;
  return [...values]
    .filter(([, { size }]) => isOfUse(size))
    .map(([name]) => name)
    .sort();
}

/** Groups peers by the value of a tag. Without a tag, all are in one group. */
export function groupsOf(
  peers: readonly OverviewPeer[],
  tag: string | undefined,
  conditionOfPeer: ReadonlyMap<string, PeerCondition>,
): Group[] {
  const groups = new Map<string | undefined, OverviewPeer[]>();
  for (const peer of peers) {
    const value = tag !== undefined && Object.hasOwn(peer.tags, tag) ? peer.tags[tag] : undefined;
    groups.set(value, [...(groups.get(value) ?? []), peer]);
  }
  const order = conditionIcons.map(([condition]) => condition);
  const rank = ({ id }: OverviewPeer) => order.indexOf(conditionOfPeer.get(id)!);
  return [...groups]
    .sort(([a = "\uffff"], [b = "\uffff"]) => (a < b ? -1 : 1))
    .map(([value, members]) => ({ value, peers: members.sort((a, b) => rank(a) - rank(b)) }));
}

/** Computes sums over all peers, and rates since the previous reports. */
export function figuresOf({ peers }: OverviewAnswer, before: OverviewAnswer | undefined): Figures {
  const earlier = new Map(before?.peers.map(({ id, report }) => [id, report]));
  const links = new Map<string, number>();
  const versions = new Map<string, number>();
  const add = (counts: Map<string, number>, key: string) => counts.set(key, (counts.get(key) ?? 0) + 1);
  const rates = { delivered: 0, published: 0 };
  let [answering, lost, queuedBytes, compared] = [0, 0, 0, 0];
  for (const { id, report } of peers) {
    if (report === null) continue;
    answering++;
    lost += report.gaps;
    add(versions, report.version);
    queuedBytes += report.queuedBytes;
    for (const { security } of report.links) add(links, security);
    const then = earlier.get(id);
    if (!then || report.at <= then.at) continue;
    compared++;
    for (const name of ["delivered", "published"] as const) {
      rates[name] += (1_000 * Math.max(0, report[name] - then[name])) / (report.at - then.at);
    }
  }
  const known = compared === 0 ? { delivered: undefined, published: undefined } : rates;
  return { answering, ...known, lost, queuedBytes, links, versions };
}
