/** The state of the page, as signals. `follow.ts` and the user's actions write them, and the views read them. */
import { batch, computed, signal } from "@preact/signals";
import type {
  ActionName,
  CountersAnswer,
  DirectoryEntryAnswer,
  NeighborsAnswer,
  NetworkAnswer,
  OverviewAnswer,
  PeerRef,
  RegistrationsAnswer,
  SelfAnswer,
} from "../../src/operate/http/schemas.ts";
import {
  countsOf,
  emptyPicture,
  isEnded,
  keyOf,
  type Picture,
  type PointStatus,
  pictureOfNetwork,
  pictureOfOverview,
  pictureOfPeer,
  pictureOfSeed,
  statusOf,
  titleOf,
} from "../graph/picture.ts";
import type { ListedStatus } from "./directory-rows.ts";
import { incidentsOf, shortIdOf } from "./incidents.ts";
import type { Message } from "./messages.ts";
import { labelsOf } from "./names.ts";
import { conditionsOf } from "./overview.ts";
import { docks, type Place, type QueuePlace, type StorePlace, stages, type View } from "./place.ts";
import { successorsOf } from "./successors.ts";
import type { TimelineLine } from "./timeline.ts";

/** The state of the connection to the endpoint. */
export type Connection =
  | { readonly type: "loading" }
  | { readonly type: "token-wanted"; readonly wasRefused: boolean }
  | { readonly type: "live" }
  | { readonly type: "lost"; readonly reason: string; readonly retryAt: number }
  | { readonly type: "failed"; readonly reason: string };

/** A short message to the user, for example the result of an action. */
export interface Note {
  readonly number: number;
  /** `open`: an action has worked only in part, or its outcome is unknown. */
  readonly tone: "good" | "open" | "bad";
  readonly text: string;
}

/** The member list of one peer: the endpoint's own, or one of its network. */
export interface DirectoryState {
  readonly observer: PeerRef;
  /** Excludes observers that have ended, because each CLI command leaves one behind. */
  readonly entries: readonly DirectoryEntryAnswer[];
  /** The IDs of all peers that are dead or have left, including observers. */
  readonly endedIds: ReadonlySet<string | null>;
}

/** The current connection. */
export const connection = signal<Connection>({ type: "loading" });
/** The peer, seed or network that the endpoint belongs to. */
export const self = signal<SelfAnswer | undefined>(undefined);
/** The whole network, if it runs in the endpoint's process. */
export const network = signal<NetworkAnswer | undefined>(undefined);
/** The neighbors, if the endpoint belongs to a single peer. */
export const neighbors = signal<NeighborsAnswer | undefined>(undefined);
/** Whether publishers use direct fan-out, so that messages do not follow the overlay's links. */
export const sendsStraight = computed(() => (network.value ?? neighbors.value)?.sendsStraight === true);
/** The reports of all peers. */
export const overview = signal<OverviewAnswer | undefined>(undefined);
/** The previous value of {@link overview}, to compute rates. */
export const overviewBefore = signal<OverviewAnswer | undefined>(undefined);
/** The registered peers, if the endpoint belongs to a seed. */
export const registrations = signal<RegistrationsAnswer | undefined>(undefined);
/** The member list. Undefined before it is read, and for classic peers, which have none. */
export const directory = signal<DirectoryState | undefined>(undefined);
let lastLabels: ReadonlyMap<string, string> = new Map();
/** Peer names by short ID. The object is reused while the names are unchanged, to avoid rerendering. */
export const labels = computed(() => {
  // The member list is fresher, so its entries come last, and win.
  const peers = [...(overview.value?.peers ?? []), ...(directory.value?.entries ?? [])];
  const next = labelsOf([...new Map(peers.map((peer) => [peer.id, peer])).values()]);
  const isEqual = next.size === lastLabels.size && [...next].every(([id, label]) => lastLabels.get(id) === label);
  if (!isEqual) lastLabels = next;
  return lastLabels;
});

/** The name of a peer or seed on the page. */
export function nameOf(one: PeerRef): string {
  return (one.id === null ? undefined : labels.value.get(shortIdOf(one.id))) ?? titleOf(one);
}

/** Counters since the start. */
export const counters = signal<CountersAnswer | undefined>(undefined);
/** The latest messages, newest first. */
export const messages = signal<readonly Message[]>([]);
/** The topic whose messages are collected, or its beginning and a `*`. Empty: all topics. */
export const followedTopic = signal("");
/** The timeline, newest first. */
export const timeline = signal<readonly TimelineLine[]>([]);

/** The latest removals from the lists of a network's seeds, oldest first, by name. */
export const removals = signal<readonly { readonly seed: string; readonly peer: string }[]>([]);

/** Key of the peer or seed whose panel is open. */
export const selected = signal<string | undefined>(undefined);
/** Id of the message whose path is drawn. */
export const traced = signal<string | undefined>(undefined);
let lastTraced: Message | undefined;
/** The message whose path is drawn. It outlasts {@link messages}, which a busy network replaces within seconds. */
export const tracedMessage = computed(() => {
  lastTraced = [...messages.value, lastTraced].find((message) => message !== undefined && message.id === traced.value);
  return lastTraced;
});
/** Whether the page has incidents. Only peers of Hearsay's own protocol report them. */
export const hasWall = computed(
  () => self.value?.kind === "peer" || (self.value?.kind === "network" && self.value.dialect !== "classic"),
);
/** Whether the page is that of a network with only classic peers. */
export const isClassic = computed(() => self.value?.kind === "network" && self.value.dialect === "classic");

/** Whether the endpoint has anything to show in a part of the page. */
export function hasPart(part: View): boolean {
  if (part === "wall" || part === "topics" || part === "queues" || part === "stores") return hasWall.value;
  if (part === "directory" || part === "values") return !isClassic.value;
  return part !== "seeds" || (self.value?.kind === "network" && self.value.dialect !== "native");
}

/** The visible part on narrow screens. */
export const view = signal<View>("graph");
/** The selected tab in the middle. */
export const stage = signal<Place["stage"]>("wall");
/** What the Queues tab shows. */
export const inQueues = signal<QueuePlace>({});

/** What the Stores tab shows. */
export const inStores = signal<StorePlace>({});

/** Whether a part is one of {@link stages}. */
export function isOnStage(part: View): part is Place["stage"] {
  return stages.some((one) => one === part);
}

/** Shows a part of the page. The tabs of queues and stores begin with their lists. */
export function show(part: View): void {
  batch(() => {
    view.value = part;
    if (isOnStage(part)) stage.value = part;
    dock.value = docks.find((tab) => tab === part) ?? dock.value;
    if (part === "queues") inQueues.value = {};
    if (part === "stores") inStores.value = {};
  });
}

/** Draws the path of a message on the graph, or removes it if it is drawn. */
export function toggleTrace(id: string): void {
  traced.value = traced.value === id ? undefined : id;
  if (traced.value !== undefined) show("graph");
}

/** The tab at the bottom, on wide screens. */
export const dock = signal<Place["dock"]>("directory");
/** Whether the list of keyboard shortcuts is open. */
export const isHelpOpen = signal(false);
/** The visible notes. */
export const notes = signal<readonly Note[]>([]);

/** Peers that this page has killed or made leave. They get no more requests. */
export const ending = signal<ReadonlySet<string>>(new Set());

/** Whether a peer's process is known to have run at some time. Only a local network knows that. */
export function wasRunning({ name }: PeerRef, at: number): boolean {
  const peer = network.value?.peers.find((one) => one.name === name && !one.isOutside);
  return peer !== undefined && at < (peer.endedAt ?? Number.POSITIVE_INFINITY);
}

/** The process that has replaced a dead peer, by that peer's id. */
export const successors = computed(() => successorsOf(directory.value?.entries ?? [], overview.value));

/** The incidents of the whole network, oldest first. */
export const incidents = computed(() => {
  if (overview.value === undefined) return [];
  const kills = (network.value?.peers ?? []).flatMap(({ id, status, endedAt, isOutside }) =>
    status === "killed" && id !== null && !isOutside ? { peer: shortIdOf(id), at: endedAt! } : [],
  );
  return incidentsOf(overview.value, { kills, replaced: new Set([...successors.value.keys()].map(shortIdOf)) });
});

/** The state of each peer of the overview, by its id. */
export const conditions = computed(() =>
  conditionsOf(
    overview.value?.peers ?? [],
    incidents.value,
    directory.value?.entries,
    network.value?.peers,
    successors.value,
  ),
);

/** The status that the page shows for an entry of the member list. A peer that was declared dead may still run. */
export function shownStatusOf({ id, status }: DirectoryEntryAnswer): ListedStatus {
  if (successors.value.has(id ?? "")) return "replaced";
  const condition = status === "dead" && id !== null ? conditions.value.get(id) : undefined;
  return condition === "unreachable" || condition === "frozen" ? condition : status;
}

/**
 * The status of each peer, by its key, including peers that the graph no longer shows. In a partition, every peer is
 * lost to some other. So the header, the graph, the list and the incidents all take the view of one member list. A
 * local network adds what it has done to its peers, before the others have noticed. Replaced peers are left out.
 */
const statuses = computed<ReadonlyMap<string, PointStatus>>(() => {
  const listed = new Map<string, PointStatus>();
  for (const entry of directory.value?.entries ?? []) {
    const status = shownStatusOf(entry);
    if (status !== "replaced") listed.set(keyOf(entry), status);
  }
  if (network.value === undefined) return listed;
  return new Map(
    network.value.peers.map((peer) => {
      const isRunning = peer.status === "joined" && peer.dialect === "native" && !peer.isOutside;
      const seen = isRunning ? listed.get(peer.name) : undefined;
      return [peer.name, seen === "dead" ? "unreachable" : (seen ?? statusOf(peer))];
    }),
  );
});

/** The graph. */
export const picture = computed<Picture>(() => {
  const drawn = withoutReplaced(answeredPicture.value);
  const points = drawn.points.map((point) => {
    const status = point.status === "joining" ? point.status : (statuses.value.get(point.key) ?? point.status);
    if (status === point.status) return point;
    // A single peer knows no links of those that it has declared dead, so they are no part of its network.
    return { ...point, status, isGone: isEnded(point.status) && status !== "alive" };
  });
  return points.every((point, at) => point === drawn.points[at]) ? drawn : { ...drawn, points };
});

function withoutReplaced(drawn: Picture): Picture {
  const { value: replaced } = successors;
  if (replaced.size === 0) return drawn;
  const points = drawn.points.filter(({ key }) => !replaced.has(key));
  return { ...drawn, points, lines: drawn.lines.filter(({ a, b }) => !replaced.has(a) && !replaced.has(b)) };
}

const answeredPicture = computed<Picture>(() => {
  if (network.value !== undefined) return pictureOfNetwork(network.value);
  if (registrations.value !== undefined) return pictureOfSeed(registrations.value);
  // The overview has no classic peers. Only their neighbors know them.
  const hasClassic = neighbors.value?.neighbors.some(({ dialect }) => dialect === "classic");
  if (overview.value !== undefined && !hasClassic) return pictureOfOverview(overview.value, labels.value);
  if (self.value === undefined || neighbors.value === undefined) return emptyPicture;
  return pictureOfPeer(self.value, neighbors.value, directory.value?.entries ?? [], nameOf);
});

/** Number of peers in each state. */
export const totals = computed(() => countsOf([...statuses.value.values()]));

/** The actions that this endpoint supports. */
export const actions = computed<ReadonlySet<ActionName>>(() => new Set(self.value?.actions ?? []));

/** Why an action is not possible. Undefined if it is. */
export function disabledReason(action: ActionName): string | undefined {
  if (connection.value.type !== "live") return "There is no connection to the endpoint.";
  if (actions.value.has(action)) return undefined;
  const kind = self.value?.kind;
  return kind === "seed"
    ? "A seed can't publish: open the page of a peer."
    : "This endpoint does not support this action.";
}

let noteNumber = 0;
const noteMs = 6_000;

/** Shows a note. Good news goes after six seconds. Anything else stays until it is dismissed, or the next note comes. */
export function showNote(tone: Note["tone"], text: string): void {
  const note = { number: noteNumber++, tone, text };
  notes.value = [...notes.value.filter((earlier) => earlier.tone === "good").slice(-2), note];
  if (tone === "good") setTimeout(() => dismissNote(note.number), noteMs);
}

/** Removes a note. */
export function dismissNote(number: number): void {
  notes.value = notes.value.filter((note) => note.number !== number);
}
