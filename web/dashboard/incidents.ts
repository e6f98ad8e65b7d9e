/**
 * Derives incidents from the reports of all peers, and describes them in as few lines as possible.
 *
 * - A killed process refuses connections.
 * - A frozen process does not answer. When it runs again, it reports how long it was stopped.
 * - Several peers that become silent at the same time are the other side of a split network.
 */
import type { Change, OverviewAnswer, OverviewPeer } from "../../src/operate/http/schemas.ts";

/**
 * `killed`: the process ended without leaving. `frozen`: it was stopped or blocked. `lost`: it can't be reached.
 * `split`: several peers can't be reached, and may still reach each other. `doubted`: it was suspected, and answered.
 * `late`: it was stopped or blocked, but not suspected.
 */
export type IncidentKind = "killed" | "frozen" | "lost" | "split" | "doubted" | "late" | "left";

/** A later event of an incident, with its time since the incident began. */
export interface Step {
  readonly text: string;
  /** {@link shortIdOf} of the peers that took this step. Their names follow its text. May be empty. */
  readonly by: readonly string[];
  readonly afterMs: number;
}

/** An incident: one line on the page. */
export interface Incident {
  readonly kind: IncidentKind;
  /** When it began, in milliseconds since 1970, as far as is known. */
  readonly at: number;
  /** {@link shortIdOf} of the affected peers. For a split: those of the smaller side. */
  readonly peers: readonly string[];
  /** A tag that all of these and no other peers have, such as `region=us`. Empty if there is none. */
  readonly trait: string;
  /** For a split: number of peers on the larger side. Else 0. */
  readonly others: number;
  readonly steps: readonly Step[];
  /** Whether the incident is not over yet. */
  readonly isOpen: boolean;
}

/** One peer's outage, from the first symptom until the peer is back. */
interface Episode {
  readonly peer: string;
  at: number;
  suspected?: Change;
  dead?: Change;
  mourners: number;
  isGone: boolean;
  /** The peer's own report that it was stopped. */
  stopped?: Change;
  backAt?: number;
  isBack?: boolean;
}

type Seen = Pick<OverviewAnswer, "observer" | "peers" | "changes">;

/** Peers that are killed within this time of each other are one incident. */
const togetherMs = 1_500;
/**
 * Peers that become silent within this time of each other are one incident. Silence is noticed after three probes, by
 * some peers sooner than by others.
 */
const silentTogetherMs = 4_000;
/** Lost peers can be one incident up to this time apart. On a busy machine, some are suspected before a split. */
const lostTogetherMs = 30_000;
/** Refuted suspicions within this time form one incident, because a busy machine produces many. */
const doubtedTogetherMs = 60_000;
/** A shorter stall is not an incident, unless the peer was suspected. */
const awayMinMs = 2_000;

/** Incidents show only tags that match this. Other strings could be mistaken for the page's own text. */
const plainWord = /^[\w.-]{1,30}$/;

/** The first digits of an id, by which changes name a peer. */
export function shortIdOf(id: string): string {
  return id.slice(0, 12);
}

/** All incidents, the oldest first. */
export function incidentsOf(seen: Seen): Incident[] {
  const peers = new Map(seen.peers.map((peer) => [shortIdOf(peer.id), peer]));
  const episodes = episodesOf(seen.changes);
  for (const episode of episodes) {
    // Peers keep only their latest changes, so the one that reported the return may have been dropped.
    episode.isBack = episode.backAt !== undefined || peers.get(episode.peer)?.status === "alive";
  }
  const kinds = new Map(episodes.map((episode) => [episode, kindOf(episode, peers.get(episode.peer))]));
  const ofKind = (kind: IncidentKind) => episodes.filter((episode) => kinds.get(episode) === kind);
  const incidentsOfKind = (kind: IncidentKind, ms: number, of = ofKind(kind)) =>
    clustersOf(of, within(ms)).map((cluster) => together(kind, cluster, seen.peers));
  const frozen = ofKind("frozen");
  const lost = clustersOf(ofKind("lost"), areLostTogether);
  const splits = lost.filter((cluster) => isSplit(cluster, episodes)).map((cluster) => splitOf(cluster, seen));
  const doubted = ofKind("doubted").filter((episode) => !splits.some(({ explains }) => explains(episode)));
  const incidents = [
    ...incidentsOfKind("killed", togetherMs),
    ...incidentsOfKind(
      "frozen",
      silentTogetherMs,
      frozen.filter(({ isBack }) => isBack),
    ),
    ...incidentsOfKind(
      "frozen",
      silentTogetherMs,
      frozen.filter(({ isBack }) => !isBack),
    ),
    ...incidentsOfKind("late", doubtedTogetherMs),
    ...incidentsOfKind("doubted", doubtedTogetherMs, doubted),
    ...lost.filter((cluster) => !isSplit(cluster, episodes)).map((cluster) => together("lost", cluster, seen.peers)),
    ...splits.map(({ incident }) => incident),
  ];
  for (const { type, peer, at } of seen.changes) {
    if (type === "leave")
      incidents.push({ kind: "left", at, peers: [peer], trait: "", others: 0, steps: [], isOpen: false });
  }
  return incidents.sort((a, b) => a.at - b.at);
}

/** Longest time from a lost link to the suspicion that it causes. A silent neighbor takes longest. */
const signMaxMs = 4_000;

function episodesOf(changes: readonly Change[]): Episode[] {
  const all: Episode[] = [];
  const open = new Map<string, Episode>();
  for (const change of changes) {
    const { type, peer, at, isGone, count } = change;
    let episode = open.get(peer);
    if (episode === undefined && (type === "unlink" || type === "suspect" || type === "dead")) {
      episode = { peer, at, mourners: 0, isGone: false };
      open.set(peer, episode);
      all.push(episode);
    }
    if (type === "late") {
      const from = at - change.forMs!;
      // A stall explains any suspicion that overlaps it. Otherwise only a long stall counts, because short ones are
      // common.
      const touched = all.findLast((one) => one.peer === peer && one.at >= from && one.at <= at);
      if (touched !== undefined) touched.stopped = change;
      else if (change.forMs! >= awayMinMs)
        all.push({ peer, at: from, mourners: 0, isGone: false, stopped: change, backAt: at });
    }
    if (episode === undefined) continue;
    // Links also close for other reasons, so one that closed long before is not a symptom of this death.
    const isFirst = (type === "suspect" || type === "dead") && (episode.suspected ?? episode.dead) === undefined;
    if (isFirst && at - episode.at > signMaxMs) episode.at = at;
    if (type === "suspect") episode.suspected ??= change;
    if (type === "dead") {
      episode.dead ??= change;
      episode.mourners += count;
    }
    if (type === "suspect" || type === "dead") episode.isGone ||= isGone;
    if (type === "alive" || type === "join") episode.backAt = at;
    if (type === "alive" || type === "join" || type === "leave") open.delete(peer);
  }
  // A lost connection alone is not an incident.
  return all.filter(({ suspected, dead, stopped }) => (suspected ?? dead ?? stopped) !== undefined);
}

function kindOf({ isGone, suspected, dead, stopped, isBack }: Episode, peer: OverviewPeer | undefined): IncidentKind {
  if (isGone && dead !== undefined) return "killed";
  if (suspected === undefined && dead === undefined) return "late";
  if (stopped !== undefined || (!isBack && peer?.port === "open")) return "frozen";
  return dead === undefined && isBack ? "doubted" : "lost";
}

/** Groups episodes that belong together, oldest first. */
function clustersOf(episodes: readonly Episode[], isOne: (a: Episode, b: Episode) => boolean): Episode[][] {
  const clusters: Episode[][] = [];
  for (const episode of [...episodes].sort((a, b) => a.at - b.at)) {
    const known = clusters.findLast((cluster) => cluster.some((one) => isOne(one, episode)));
    if (known === undefined) clusters.push([episode]);
    else known.push(episode);
  }
  return clusters;
}

/** Returns a predicate for whether two episodes began within this time of each other. */
function within(ms: number): (a: Episode, b: Episode) => boolean {
  return (a, b) => Math.abs(a.at - b.at) <= ms;
}

/** Whether two peers were lost for the same reason: they became silent together, or came back together. */
function areLostTogether(a: Episode, b: Episode): boolean {
  if (within(silentTogetherMs)(a, b)) return true;
  if (!within(lostTogetherMs)(a, b)) return false;
  if (!a.isBack || !b.isBack) return !a.isBack && !b.isBack;
  return (
    a.backAt !== undefined &&
    b.backAt !== undefined &&
    b.at < a.backAt &&
    Math.abs(a.backAt - b.backAt) <= silentTogetherMs
  );
}

function together(kind: IncidentKind, cluster: readonly Episode[], peers: readonly OverviewPeer[]): Incident {
  const at = Math.min(...cluster.map(beginningOf));
  const ids = cluster.map(({ peer }) => peer);
  const witnesses = peers.filter(
    ({ id, report, since }) => report !== null && since < at && !ids.includes(shortIdOf(id)),
  );
  const isOpen = kind !== "killed" && cluster.some(({ isBack }) => !isBack);
  const steps =
    kind === "doubted" || kind === "late" ? suspicionStepsOf(cluster, at) : stepsOf(cluster, at, witnesses.length);
  const about = [...new Set(ids)];
  return { kind, at, peers: about, trait: commonTagOf(about, peers), others: 0, steps, isOpen };
}

/** When an episode began. A stalled process's own report is the most accurate source. */
function beginningOf({ at, stopped }: Episode): number {
  return stopped === undefined ? at : Math.min(at, stopped.at - stopped.forMs!);
}

function suspicionStepsOf(cluster: readonly Episode[], at: number): Step[] {
  const afterMs = Math.max(...cluster.map((episode) => episode.backAt ?? episode.at)) - at;
  return [{ text: cluster.length === 1 ? "recovered" : `${cluster.length} times, until`, by: [], afterMs }];
}

function stepsOf(cluster: readonly Episode[], at: number, witnesses: number): Step[] {
  const steps: Step[] = [];
  const first = cluster.flatMap(({ suspected }) => suspected ?? []).sort((a, b) => a.at - b.at)[0];
  if (first !== undefined) steps.push({ text: "suspected by", by: first.by.slice(0, 1), afterMs: first.at - at });
  const deaths = cluster.flatMap(({ dead }) => dead ?? []);
  if (deaths.length > 0) {
    const fewest = Math.min(...cluster.flatMap(({ dead, mourners }) => (dead === undefined ? [] : [mourners])));
    const text = fewest >= witnesses ? "declared dead by all" : `declared dead by ${fewest} of ${witnesses}`;
    steps.push({ text, by: [], afterMs: Math.max(...deaths.map(({ lastAt }) => lastAt)) - at });
  }
  if (cluster.every(({ backAt }) => backAt !== undefined)) {
    steps.push({ text: "back", by: [], afterMs: Math.max(...cluster.map(({ backAt }) => backAt!)) - at });
  }
  return steps;
}

/**
 * Whether lost peers were on the other side of a partition. If so, they report on their return that they lost this side
 * too. Otherwise they were only slow.
 */
function isSplit(cluster: readonly Episode[], all: readonly Episode[]): boolean {
  if (cluster.length < 2) return false;
  if (cluster.some(({ isBack }) => !isBack)) return true;
  const far = new Set(cluster.map(({ peer }) => peer));
  const [from, to] = [cluster[0]!.at - silentTogetherMs, Math.max(...cluster.map(({ at, backAt = at }) => backAt))];
  return all.some(
    ({ at, suspected }) => at > from && at < to && suspected?.by.some((accuser) => far.has(accuser)) === true,
  );
}

interface Split {
  readonly incident: Incident;
  /** Whether a peer was suspected only because it was on the other side. */
  explains(episode: Episode): boolean;
}

function splitOf(cluster: readonly Episode[], { observer, peers }: Seen): Split {
  const starts = cluster.map((episode) => episode.at).sort((a, b) => a - b);
  const usual = starts[Math.floor(starts.length / 2)]!;
  const at = starts.find((one) => usual - one <= silentTogetherMs)!;
  const there = peers.filter(({ status, since }) => status !== "left" && (status !== "alive" || since < at));
  const own = shortIdOf(observer.id ?? "");
  const isFar = farFrom(own, cluster);
  const lost = new Set(cluster.map(({ peer }) => peer));
  const far = [...lost].filter(isFar);
  const near = there
    .map(({ id }) => shortIdOf(id))
    .filter((id) => !far.includes(id) && (lost.has(id) || !isEnded(id, there)));
  const isOpen = cluster.some(({ peer, isBack }) => isFar(peer) && !isBack);
  const [smaller, larger] = far.length <= near.length ? [far, near] : [near, far];
  const steps: Step[] = [];
  const deaths = cluster.flatMap(({ dead }) => dead ?? []);
  if (deaths.length > 0) {
    const afterMs = Math.max(...deaths.map(({ at: first }) => first)) - at;
    // During a split, only this side answers.
    const isMutual = new Set(deaths.map(({ peer }) => isFar(peer))).size > 1;
    const judges = isFar(deaths[0]!.peer) ? near : far;
    const text = isMutual
      ? "each side declared the other dead"
      : `the side of ${judges.length} declared the other dead`;
    steps.push({ text, by: [], afterMs });
  }
  const backAt = Math.max(...cluster.map((episode) => episode.backAt ?? at));
  if (!isOpen) steps.push({ text: "partition healed", by: [], afterMs: backAt - at });
  const trait = commonTagOf(smaller, peers);
  return {
    incident: { kind: "split", at, peers: smaller, trait, others: larger.length, steps, isOpen },
    explains({ peer, at: then, suspected }) {
      const isMeanwhile = then > at - silentTogetherMs && (isOpen || then < backAt + silentTogetherMs);
      return isMeanwhile && suspected?.by.every((accuser) => isFar(accuser) !== isFar(peer)) === true;
    },
  };
}

/** A tag that all of these peers have, and no other peer whose process may still run. */
function commonTagOf(ids: readonly string[], peers: readonly OverviewPeer[]): string {
  const [first, ...rest] = peers.filter(({ id }) => ids.includes(shortIdOf(id)));
  if (first === undefined || rest.length === 0) return "";
  const others = peers.filter(
    ({ id, status, port }) => status !== "left" && port !== "refused" && !ids.includes(shortIdOf(id)),
  );
  const has = (name: string, value: string) => (peer: OverviewPeer) => peer.tags[name] === value;
  const tag = Object.entries(first.tags).find(
    ([name, value]) =>
      plainWord.test(name) && plainWord.test(value) && rest.every(has(name, value)) && !others.some(has(name, value)),
  );
  return tag === undefined ? "" : tag.join("=");
}

function isEnded(id: string, peers: readonly OverviewPeer[]): boolean {
  const status = peers.find((peer) => shortIdOf(peer.id) === id)?.status;
  return status === "dead" || status === "left";
}

/**
 * Tells which peers are on the far side of a split, as seen from the peer `own`. An accuser and the accused are always
 * on different sides. A lost peer that can't be placed in this way is on the far side.
 */
function farFrom(own: string, cluster: readonly Episode[]): (peer: string) => boolean {
  const opposite = new Map<string, string[]>();
  const add = (one: string, other: string) => opposite.set(one, [...(opposite.get(one) ?? []), other]);
  for (const { peer, suspected, dead } of cluster) {
    for (const accuser of [...(suspected?.by ?? []), ...(dead?.by ?? [])]) {
      add(peer, accuser);
      add(accuser, peer);
    }
  }
  const isFar = new Map<string, boolean>();
  const accused = new Set(cluster.map(({ peer }) => peer));
  const place = (start: string, side: boolean) => {
    const queue: [string, boolean][] = isFar.has(start) ? [] : [[start, side]];
    for (const [peer, far] of queue) {
      if (isFar.has(peer)) continue;
      isFar.set(peer, far);
      for (const other of opposite.get(peer) ?? []) queue.push([other, !far]);
    }
  };
  place(own, false);
  for (const peer of opposite.keys()) if (!accused.has(peer)) place(peer, false);
  return (peer) => isFar.get(peer) ?? true;
}

const heads: Readonly<Record<IncidentKind, readonly [now: string, then: string]>> = {
  killed: ["killed", "killed"],
  frozen: ["frozen", "temporarily frozen"],
  lost: ["unreachable", "temporarily unreachable"],
  split: ["", ""],
  doubted: ["suspected", "suspected, but alive"],
  late: ["briefly stalled", "briefly stalled"],
  left: ["left", "left"],
};
const namedMax = 4;

/** An incident in words: first its beginning, then each step. */
export function describeIncident(incident: Incident, nameOf: (peer: string) => string): string[] {
  const { kind, peers, trait, others, steps, isOpen } = incident;
  const names = peers.slice(0, namedMax).map(nameOf).join(", ");
  const listed = peers.length <= namedMax ? names : `${names} and ${peers.length - namedMax} more`;
  const who = trait === "" ? listed : `all ${peers.length} of ${trait}`;
  const head =
    kind === "split"
      ? `Network split${isOpen ? "" : " for a while"}, two sides: ${others} and ${peers.length} (${who})`
      : `${who} ${heads[kind][isOpen ? 0 : 1]}`;
  return [head, ...steps.map(({ text, by, afterMs }) => `${[text, ...by.map(nameOf)].join(" ")}${after(afterMs)}`)];
}

/** The time after the beginning: ` +0.412 s`, ` +83 s`. Empty for the beginning itself. */
function after(ms: number): string {
  if (ms === 0) return "";
  return ms < 10_000 ? ` +${(ms / 1_000).toFixed(3)} s` : ` +${Math.round(ms / 1_000)} s`;
}
