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
  /** Whether it is over because its peers are back. It is also over if they have ended, or have been replaced. */
  readonly isRecovered: boolean;
}

/** What the page knows besides the reports of peers. Peers are named by {@link shortIdOf}. */
export interface Facts {
  /** The kills of a local network, with their exact times. */
  readonly kills?: readonly { readonly peer: string; readonly at: number }[];
  /** The dead peers that a new process has replaced. */
  readonly replaced?: ReadonlySet<string>;
}

/**
 * One peer's outage, from the first symptom until the peer is back or has ended. A peer that is killed while it is cut
 * off has two: its silence, and its kill.
 */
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
  /** Whether the peer will never be back: it was killed later, has left, or has been replaced. */
  hasEnded?: boolean;
  /** Whether a local network has said that it killed the peer. */
  isKnownKill?: boolean;
  /** When the peer's connections last broke. */
  unlinkedAt?: number;
}

/** A change, or a kill of {@link Facts}. */
type Sign = Change | { readonly type: "kill"; readonly peer: string; readonly at: number };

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
export function incidentsOf(seen: Seen, { kills = [], replaced }: Facts = {}): Incident[] {
  const peers = new Map(seen.peers.map((peer) => [shortIdOf(peer.id), peer]));
  const known = kills.filter(({ peer }) => peers.has(peer)).map((kill): Sign => ({ type: "kill", ...kill }));
  const episodes = episodesOf([...known, ...seen.changes].sort((a, b) => a.at - b.at));
  for (const episode of episodes) {
    // Peers keep only their latest changes, so the one that reported the return may have been dropped.
    const isAlive = peers.get(episode.peer)?.status === "alive" && !episode.hasEnded && !episode.isKnownKill;
    episode.isBack = episode.backAt !== undefined || isAlive;
    episode.hasEnded ||= !episode.isBack && replaced?.has(episode.peer) === true;
  }
  const kinds = new Map(episodes.map((episode) => [episode, kindOf(episode, peers.get(episode.peer))]));
  const ofKind = (kind: IncidentKind) => episodes.filter((episode) => kinds.get(episode) === kind);
  const incidentsOfKind = (kind: IncidentKind, ms: number, of = ofKind(kind)) =>
    clustersOf(of, within(ms)).map((cluster) => together(kind, cluster, seen.peers));
  const frozen = ofKind("frozen");
  const lost = clustersOf(ofKind("lost"), areLostTogether);
  const splits = lost
    .filter((cluster) => isSplit(cluster, episodes))
    .map((cluster) => splitOf(cluster, ofKind("killed"), seen));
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
    if (type !== "leave") continue;
    const over = { isOpen: false, isRecovered: false };
    incidents.push({ kind: "left", at, peers: [peer], trait: "", others: 0, steps: [], ...over });
  }
  return incidents.sort((a, b) => a.at - b.at);
}

/** Longest time from a lost link to the suspicion that it causes. A silent neighbor takes longest. */
const signMaxMs = 4_000;

function episodesOf(signs: readonly Sign[]): Episode[] {
  const all: Episode[] = [];
  const open = new Map<string, Episode>();
  const begin = (peer: string, at: number, mourners = 0): Episode => {
    const episode = { peer, at, mourners, isGone: false };
    open.set(peer, episode);
    all.push(episode);
    return episode;
  };
  for (const sign of signs) {
    const { type, peer, at } = sign;
    let episode = open.get(peer);
    if (episode !== undefined && isLaterKill(sign, episode)) {
      episode.hasEnded = true;
      const { unlinkedAt = at, mourners } = episode;
      episode = begin(peer, at - unlinkedAt <= signMaxMs ? unlinkedAt : at, mourners);
    }
    if (type === "kill") Object.assign(episode ?? begin(peer, at), { at, isGone: true, isKnownKill: true });
    else if (type === "unlink") (episode ?? begin(peer, at)).unlinkedAt = at;
    else if (type === "suspect" || type === "dead") accuse(episode ?? begin(peer, at), sign);
    else if (type === "late") {
      const from = at - sign.forMs!;
      // A stall explains any suspicion that overlaps it. Otherwise only a long stall counts, because short ones are
      // common.
      const touched = all.findLast((one) => one.peer === peer && one.at >= from && one.at <= at);
      if (touched !== undefined) touched.stopped = sign;
      else if (sign.forMs! >= awayMinMs)
        all.push({ peer, at: from, mourners: 0, isGone: false, stopped: sign, backAt: at });
    } else if (episode === undefined) continue;
    else if (type !== "leave" && isStaleNews(sign, episode, signs))
      episode.mourners = Math.max(0, episode.mourners - sign.count);
    else {
      if (type === "leave") episode.hasEnded = true;
      else episode.backAt = at;
      open.delete(peer);
    }
  }
  // A lost connection alone is not an incident.
  return all.filter((one) => one.isKnownKill || (one.suspected ?? one.dead ?? one.stopped) !== undefined);
}

function accuse(episode: Episode, change: Change): void {
  // Links also close for other reasons, so one that closed long before is not a symptom of this death.
  const isFirst = !episode.isKnownKill && (episode.suspected ?? episode.dead) === undefined;
  if (isFirst && change.at - episode.at > signMaxMs) episode.at = change.at;
  episode.isGone ||= change.isGone;
  if (change.type === "suspect") episode.suspected ??= change;
  else {
    episode.dead ??= change;
    episode.mourners += change.count;
  }
}

/** Whether a sign shows the kill of a peer that was silent before, for example because it was cut off. */
function isLaterKill(sign: Sign, { at, isGone, suspected, dead }: Episode): boolean {
  const silence = suspected ?? dead;
  if (isGone || silence === undefined) return false;
  if (sign.type === "kill") return true;
  // Broken connections are the first sign of a kill, so an accusation that follows them probably belongs to it.
  return sign.isGone && sign.at - silence.at > (at < silence.at ? signMaxMs : togetherMs);
}

/**
 * Whether the return of a killed peer is only old news. When a partition heals, the side that has missed the kill first
 * hears that the peer had outlived its silence, and then accuses it again at once.
 */
function isStaleNews(alive: Change, { peer, isGone, isKnownKill }: Episode, signs: readonly Sign[]): boolean {
  if (isKnownKill) return true;
  if (alive.type !== "alive" || !isGone) return false;
  return signs.some(
    (sign) =>
      sign.peer === peer &&
      (sign.type === "suspect" || sign.type === "dead") &&
      sign.lastAt >= alive.at &&
      sign.at <= alive.lastAt + signMaxMs,
  );
}

function kindOf(episode: Episode, peer: OverviewPeer | undefined): IncidentKind {
  const { isGone, isKnownKill, suspected, dead, stopped, isBack } = episode;
  if (isKnownKill || (isGone && dead !== undefined)) return "killed";
  if (suspected === undefined && dead === undefined) return "late";
  if (stopped !== undefined || (isOngoing(episode) && peer?.port === "open")) return "frozen";
  return dead === undefined && isBack ? "doubted" : "lost";
}

function isOngoing({ isBack, hasEnded }: Episode): boolean {
  return !isBack && !hasEnded;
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
  if (a.hasEnded || b.hasEnded) return Math.max(a.at, b.at) < Math.min(a.backAt ?? Infinity, b.backAt ?? Infinity);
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
  const isOpen = kind !== "killed" && cluster.some(isOngoing);
  const isRecovered = cluster.every(({ isBack }) => isBack);
  const steps =
    kind === "doubted" || kind === "late" ? suspicionStepsOf(cluster, at) : stepsOf(cluster, at, witnesses.length);
  const about = [...new Set(ids)];
  return { kind, at, peers: about, trait: commonTagOf(about, peers), others: 0, steps, isOpen, isRecovered };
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
  if (cluster.some(isOngoing)) return true;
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

function splitOf(cluster: readonly Episode[], kills: readonly Episode[], seen: Seen): Split {
  const { observer, peers } = seen;
  const starts = cluster.map((episode) => episode.at).sort((a, b) => a - b);
  const usual = starts[Math.floor(starts.length / 2)]!;
  const at = starts.find((one) => usual - one <= silentTogetherMs)!;
  const own = shortIdOf(observer.id ?? "");
  const isFar = farFrom(own, cluster);
  const lost = new Set(cluster.map(({ peer }) => peer));
  const members = new Set([...lost, ...runningAt(at, kills, seen)]);
  // A peer that was killed before its silence was noticed is not among the lost ones. Only its own side saw it go.
  const isKilledFar = (peer: string) =>
    kills.some(({ peer: killed, at: then, suspected }) => {
      if (killed !== peer || suspected === undefined || Math.abs(then - at) > silentTogetherMs) return false;
      return isFar(suspected.by[0]!) === suspected.isGone;
    });
  const far = [...members].filter((peer) => (lost.has(peer) ? isFar(peer) : isKilledFar(peer)));
  const near = [...members].filter((peer) => !far.includes(peer));
  const isOpen = cluster.some((episode) => isFar(episode.peer) && isOngoing(episode));
  const isRecovered = !isOpen && cluster.some(({ isBack }) => isBack);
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
  if (isRecovered) steps.push({ text: "partition healed", by: [], afterMs: backAt - at });
  const trait = commonTagOf(smaller, peers);
  return {
    incident: { kind: "split", at, peers: smaller, trait, others: larger.length, steps, isOpen, isRecovered },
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

/** The peers whose processes ran at some time. The sides of a split don't shrink when one of them ends later. */
function runningAt(at: number, kills: readonly Episode[], { peers, changes }: Seen): string[] {
  const joinedAt = new Map(changes.flatMap(({ type, peer, at: then }) => (type === "join" ? [[peer, then]] : [])));
  const killedAt = new Map(kills.flatMap(({ peer, at: then, isBack }) => (isBack ? [] : [[peer, then]])));
  return peers.flatMap(({ id, status, since }) => {
    const peer = shortIdOf(id);
    const endedAt = killedAt.get(peer) ?? (status === "dead" || status === "left" ? since : Number.POSITIVE_INFINITY);
    const startedAt = status === "alive" ? since : (joinedAt.get(peer) ?? 0);
    return startedAt < at && at < endedAt ? peer : [];
  });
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

const heads: Readonly<Record<IncidentKind, readonly [lasting: string, recovered: string]>> = {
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
  const { kind, peers, trait, others, steps, isOpen, isRecovered } = incident;
  const names = peers.slice(0, namedMax).map(nameOf).join(", ");
  const listed = peers.length <= namedMax ? names : `${names} and ${peers.length - namedMax} more`;
  const who = trait === "" ? listed : `all ${peers.length} of ${trait}`;
  const head =
    kind === "split"
      ? `Network split${isOpen ? "" : " for a while"}, two sides: ${others} and ${peers.length} (${who})`
      : `${who} ${heads[kind][isRecovered ? 1 : 0]}`;
  return [head, ...steps.map(({ text, by, afterMs }) => `${[text, ...by.map(nameOf)].join(" ")}${after(afterMs)}`)];
}

/** The time after the beginning: ` +0.412 s`, ` +83 s`. Empty for the beginning itself. */
function after(ms: number): string {
  if (ms === 0) return "";
  return ms < 10_000 ? ` +${(ms / 1_000).toFixed(3)} s` : ` +${Math.round(ms / 1_000)} s`;
}
