/** Turns the endpoint's answers into points and lines for the graph. */
import type {
  DirectoryEntryAnswer,
  LivenessAnswer,
  NeighborsAnswer,
  NetworkAnswer,
  NetworkPeer,
  OverviewAnswer,
  PeerRef,
  RegistrationsAnswer,
  SelfAnswer,
} from "../../src/operate/http/schemas.ts";

/**
 * The status of a point. `killed`: the process has ended, but most other peers have not noticed it yet.
 * `unreachable`: it was declared dead, but may only be cut off.
 */
export type PointStatus = "joining" | "alive" | "suspect" | "unreachable" | "frozen" | "killed" | "dead" | "left";

/** A peer or a seed. */
export interface Point {
  /** See {@link keyOf}. */
  readonly key: string;
  /** See {@link titleOf}. */
  readonly title: string;
  readonly role: "peer" | "seed";
  readonly status: PointStatus;
  /** More about its status, in words. May be empty. */
  readonly remark: string;
  /** True for a peer that does not count as a part of the network, such as a suspect whose process has ended. */
  readonly isGone?: boolean;
}

/** A link, or a registration with a seed. */
export interface Line {
  readonly key: string;
  readonly a: string;
  readonly b: string;
  readonly kind: "eager" | "lazy" | "classic" | "registered";
  readonly isCut: boolean;
}

/** The whole graph. */
export interface Picture {
  readonly points: readonly Point[];
  readonly lines: readonly Line[];
  /** Key of the peer or seed whose view this is. Undefined if the picture shows the whole network. */
  readonly center?: string;
}

/** A picture without points. */
export const emptyPicture: Picture = { points: [], lines: [] };

/** How many ended peers the picture shows: the latest ones. A network can lose many peers in a day. */
const endedShownMax = 20;
/** A large network shows more ended peers: this share of its living ones. */
const endedShownShare = 0.1;
/** A classic peer reports a neighbor dead that has missed this many tests in a row. */
export const missesMax = 3;
/** Up to this many points, each is large enough for its status to be seen, and has a label. */
export const sparseMax = 60;

/**
 * Identifies a peer or seed: by its name, else by its id. The address is not unique, because a new peer may use that of
 * a dead one. Classic peers and seeds have only an address.
 */
export function keyOf({ name, id, address }: PeerRef): string {
  return name ?? id ?? address;
}

/** The key of a peer in a member list. Also works if only its address is known, as for classic neighbors. */
export function keyIn(entries: readonly DirectoryEntryAnswer[], one: PeerRef): string {
  if (one.name !== null || one.id !== null) return keyOf(one);
  return keyOf(entries.find(({ address, status }) => address === one.address && !isEnded(status)) ?? one);
}

/** The name to show: the name, else the address, else the first digits of the id. */
export function titleOf({ name, id, address }: PeerRef): string {
  return name ?? (address === "" && id !== null ? id.slice(0, 8) : address);
}

/** The key of the line between two points, whatever their order. */
export function lineKey(a: string, b: string): string {
  return a < b ? `${a} ${b}` : `${b} ${a}`;
}

/** The picture of a network that runs in one process, as with `hearsay up`. */
export function pictureOfNetwork(network: NetworkAnswer): Picture {
  const ended = network.peers.filter(({ endedAt }) => endedAt !== null);
  const forgotten = new Set(
    [...ended]
      .sort((a, b) => b.endedAt! - a.endedAt!)
      .slice(Math.max(endedShownMax, endedShownShare * (network.peers.length - ended.length)))
      .map(({ name }) => name),
  );
  const peers = network.peers.filter(({ name }) => !forgotten.has(name));
  const points = [
    ...network.seeds.map(({ name, registered }): Point => {
      return { key: name, title: name, role: "seed", status: "alive", remark: `${registered} registered` };
    }),
    ...peers.map((peer): Point => {
      const status = statusOf(peer);
      const gone = status === "suspect" && peer.endedAt !== null && { isGone: true };
      return { key: peer.name, title: peer.name, role: "peer", status, remark: remarkOf(peer), ...gone };
    }),
  ];
  const known = new Set(points.map(({ key }) => key));
  const lines = network.links
    .filter(({ a, b }) => known.has(a) && known.has(b))
    .map(({ a, b, kind, isCut }): Line => ({ key: lineKey(a, b), a, b, kind, isCut }));
  const drawn = new Set(lines.map(({ key }) => key));
  const cuts = network.cuts
    .filter(({ a, b }) => known.has(a) && known.has(b) && !drawn.has(lineKey(a, b)))
    .map(({ a, b }): Line => ({ key: lineKey(a, b), a, b, kind: "lazy", isCut: true }));
  return { points, lines: [...lines, ...cuts] };
}

/** What one peer knows: itself, its neighbors, and all others in its member list, but not the links of others. */
export function pictureOfPeer(
  self: SelfAnswer,
  { observer, neighbors }: NeighborsAnswer,
  entries: readonly DirectoryEntryAnswer[],
  nameOf: (one: PeerRef) => string = titleOf,
): Picture {
  const center = keyOf(observer);
  const remark = self.isReady ? "" : self.notReady.join("; ");
  const status = self.isReady ? "alive" : "joining";
  const points: Point[] = [{ key: center, title: nameOf(observer), role: "peer", status, remark }];
  const lines: Line[] = [];
  const statuses = new Map(entries.map((entry) => [keyOf(entry), entry.status]));
  for (const neighbor of neighbors) {
    const key = keyIn(entries, neighbor);
    const how = neighbor.isCongested ? "reads too slowly" : "";
    points.push({ key, title: nameOf(neighbor), role: "peer", status: statuses.get(key) ?? "alive", remark: how });
    const kind = neighbor.dialect === "classic" ? "classic" : neighbor.eager.length > 0 ? "eager" : "lazy";
    lines.push({ key: lineKey(center, key), a: center, b: key, kind, isCut: false });
  }
  const drawn = new Set(points.map(({ key }) => key));
  for (const entry of entries) {
    const key = keyOf(entry);
    if (!drawn.has(key)) points.push({ key, title: nameOf(entry), role: "peer", status: entry.status, remark: "" });
  }
  return { points, lines, center };
}

/** All peers, and the links that they report. `labels`: their names, by the first 12 digits of their ids. */
export function pictureOfOverview({ peers }: OverviewAnswer, labels: ReadonlyMap<string, string>): Picture {
  const keys = new Map(peers.map(({ id }) => [id.slice(0, 12), id]));
  const lines = new Map<string, Line>();
  for (const { id: a, report } of peers) {
    for (const { to, isEager } of report?.links ?? []) {
      const b = keys.get(to);
      if (b === undefined) continue;
      const key = lineKey(a, b);
      const kind = isEager || lines.get(key)?.kind === "eager" ? "eager" : "lazy";
      lines.set(key, { key, a, b, kind, isCut: false });
    }
  }
  const points = peers.map((peer): Point => {
    return {
      key: peer.id,
      title: labels.get(peer.id.slice(0, 12)) ?? titleOf(peer),
      role: "peer",
      status: peer.status,
      remark: "",
    };
  });
  return { points, lines: [...lines.values()] };
}

/** A seed, and the peers that are registered with it. */
export function pictureOfSeed({ seed, registrations }: Pick<RegistrationsAnswer, "seed" | "registrations">): Picture {
  const center = seed.address;
  const others = registrations.map(({ address }) => address).filter((address) => address !== center);
  const remark = `${others.length} registered`;
  return {
    points: [
      { key: center, title: center, role: "seed", status: "alive", remark },
      ...others.map((key): Point => ({ key, title: key, role: "peer", status: "alive", remark: "" })),
    ],
    lines: others.map((key) => ({ key: lineKey(center, key), a: center, b: key, kind: "registered", isCut: false })),
    center,
  };
}

/** How many of these are in each state. */
export function countsOf(statuses: readonly PointStatus[]): ReadonlyMap<PointStatus, number> {
  const counts = new Map<PointStatus, number>();
  for (const status of statuses) counts.set(status, (counts.get(status) ?? 0) + 1);
  return counts;
}

/** Number of connected parts of the network. Counts living peers, and links that are not cut. */
export function componentCountOf({ points, lines }: Picture): number {
  const living = points.filter(isLivingPeer);
  const parent = new Map(living.map(({ key }) => [key, key]));
  const rootOf = (key: string): string => {
    let root = key;
    for (let next = parent.get(root)!; next !== root; next = parent.get(root)!) root = next;
    for (let at = key; at !== root;) {
      const next = parent.get(at)!;
      parent.set(at, root);
      at = next;
    }
    return root;
  };
  let pieces = living.length;
  for (const { a, b, isCut } of lines) {
    if (isCut || !parent.has(a) || !parent.has(b)) continue;
    const [one, other] = [rootOf(a), rootOf(b)];
    if (one === other) continue;
    parent.set(one, other);
    pieces--;
  }
  return pieces;
}

/** The indices of the points that must stand out: the suspects and dead peers of a crowded picture. */
export function markedIn({ points }: Picture): ReadonlySet<number> {
  if (points.length <= sparseMax) return new Set();
  return new Set(points.flatMap(({ status }, index) => (isTroubled(status) ? [index] : [])));
}

/** Whether a peer with this status is a suspect, is unreachable, or has ended without a goodbye. */
export function isTroubled(status: string): boolean {
  return status === "suspect" || status === "unreachable" || status === "killed" || status === "dead";
}

/** Whether a point is a peer that has not ended. */
export function isLivingPeer({ role, status, isGone }: Point): boolean {
  return role === "peer" && !isEnded(status) && isGone !== true;
}

/** Whether a peer with this status has ended. */
export function isEnded(status: PointStatus): boolean {
  return status === "killed" || status === "dead" || status === "left";
}

/** The status of a peer in a network: what has happened to its process, and what the others have noticed of it. */
export function statusOf({ status, liveness, dialect }: NetworkPeer): PointStatus {
  // Classic peers share no suspicions, so a missed test is all that the network knows of a failure.
  if (dialect === "classic" && status !== "left") {
    if (liveness.type === "silent" || liveness.type === "suspect") return "suspect";
    if (liveness.type === "dead" && status === "frozen") return "suspect";
  }
  if (status === "killed") return isConsideredDead(liveness) ? "dead" : "killed";
  if (status !== "joined") return status;
  // Its process runs. Peers that consider it dead are cut off from it.
  return liveness.type === "untested" || liveness.type === "ok" ? "alive" : "suspect";
}

/** Whether most peers consider it dead. Peers that joined later have never heard of it, so not all will. */
function isConsideredDead(liveness: LivenessAnswer): boolean {
  if (liveness.type !== "dead") return false;
  return liveness.by === null || liveness.of === null || 2 * liveness.by > liveness.of;
}

/** The details shown after a peer's status, without repeating it. */
function remarkOf(peer: NetworkPeer): string {
  const isHidden = statusOf(peer) === "suspect" && (peer.status === "killed" || peer.status === "frozen");
  return [isHidden ? peer.status : "", livenessText(peer)].filter((text) => text !== "").join(", ");
}

function livenessText(peer: NetworkPeer): string {
  const { status, liveness } = peer;
  switch (liveness.type) {
    case "ok":
      return status === "joined" ? `answers in ${roundedMs(liveness.roundTripMs)}` : "";
    case "silent":
      return `missed ${liveness.silences} of ${missesMax} tests`;
    case "suspect":
      return statusOf(peer) === "suspect" ? "" : "suspected";
    case "dead": {
      const witnesses =
        liveness.of === null || liveness.by === null ? [] : [`seen by ${liveness.by} of ${liveness.of}`];
      const verdict = peer.dialect === "classic" ? "reported dead" : "dead";
      return [...(statusOf(peer) === "dead" ? [] : [verdict]), ...witnesses].join(", ");
    }
    default:
      return "";
  }
}

function roundedMs(value: number): string {
  return value < 10 ? `${value.toFixed(1)} ms` : `${Math.round(value)} ms`;
}
