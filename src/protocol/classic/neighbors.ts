/**
 * Links of a classic peer: how it finds neighbors, and how it notices that one is dead.
 *
 * In the original, a refused peer believes that it is linked. So in nearly every network of 20 peers, some can't hear
 * all others. Here a link exists when both sides say so, and four rules connect all peers, with classic messages only:
 * 1. Ladder: every peer has a link to one with a lower address, and the lowest has one to the second lowest.
 * 2. Capacity for new peers: a peer looks for {@link neighborsWanted} neighbors, but accepts {@link neighborsMax}.
 * 3. Need: a peer that asks again after a refusal has found all other peers full. So it is accepted, up to a limit of
 * {@link inNeedMax} neighbors.
 * 4. Renewal: the other side may have restarted or dropped the link, so Hearsay programs keep asking their neighbors.
 */

import {
  type ClassicPeerConfig,
  classicTimestamp,
  type DeathReport,
  ipField,
  type LivenessReply,
  type LivenessRequest,
} from "../core/classic.ts";
import { lruSet } from "../core/collections/lru.ts";
import { type Address, isSameHost } from "../core/model/address.ts";
import { nearly, type Random, sample } from "../core/random.ts";
import { backoffMs } from "../core/timing/backoff.ts";
import type { Exchanges, Outcome } from "./exchange.ts";
import { isLoopbackAddress } from "./loopback.ts";

/** Unanswered tests in a row after which a neighbor is dead: the original's 3. */
const silencesMax = 3;
/** The number of neighbors that a peer looks for. Each peer asks for two, which makes four on average. */
const neighborsWanted = 2;
/** A peer's first connect request is refused if this peer already has this many neighbors, as in the original. */
const neighborsMax = 4;
/** A connect request that follows a refusal is accepted until this peer has this many neighbors. */
const inNeedMax = 8;
/** Maximum number of neighbors, including those that may be dead. It is needed because addresses can be forged. */
const allMax = 16;
/** Time for which both sides remember a refusal. */
const refusalMemoryMs = 30_000;
/**
 * Pause before a peer that could not be reached is asked again. A retry is needed because the original program
 * registers with seeds before it listens.
 */
const absenceMemoryMs = 8_000;
/** Maximum number of connect requests to a peer that may have a half-open link, until it gives a clear answer. */
const retriesMax = 9;
/** Limit for the refused peers that are remembered. A forgotten peer has to ask once more. */
const refusedMax = 1_000;

/** A peer that this one is linked to. */
export interface Neighbor {
  readonly address: Address;
  readonly linkedAt: number;
  /**
   * True for a Hearsay program, which ends its side of a connection before the answer comes. It can be asked again
   * whether the link exists. The original program would count each such request as another neighbor.
   */
  isHearsay: boolean;
  /** Whether the neighbor has ever answered a request of this peer. */
  hasAnswered: boolean;
  /** Whether the neighbor has answered a liveness test from another machine. */
  isOtherMachine: boolean;
  /**
   * True if the neighbor has answered, and then refused a connection: it has restarted, and does not know this link.
   */
  hasRefused: boolean;
  /**
   * When the neighbor refused a connect request, or Infinity. Either it does not know this link, or it died during the
   * request. The next liveness test shows which.
   */
  disownedAt: number;
  /**
   * When the neighbor's last connect request was accepted, or -Infinity. From then on it considers the link
   * established, and may never ask again. So an earlier refusal no longer counts, even if it arrives later.
   */
  acceptedAt: number;
  /** Time of the next liveness test. */
  testAt: number;
  /** When the last answered test began, or -Infinity. */
  answeredAt: number;
  /** When the last test began that counts in `silences`, or -Infinity. */
  missedAt: number;
  /** Unanswered tests in a row. After the first one, the neighbor may be dead, and another one can take its place. */
  silences: number;
  /** Round trip of the last test, in milliseconds. Undefined before the first. */
  rttMs: number | undefined;
}

/** The addresses that a peer knows: its own, and those of others. */
export interface Acquaintances {
  /** The address that others use to reach this peer. Undefined until a seed has reported it. */
  readonly own: Address | undefined;
  /** The IP of `own`; 0.0.0.0 while that is undefined. */
  readonly ownIp: string;
  /** Whether this is an address of this peer, which may have several. */
  isOwn(address: Address): boolean;
  /** Other peers that this one could link to. May include neighbors. */
  candidates(): Address[];
  /** The peers of which one must be a neighbor to satisfy the ladder rule. */
  ladderPeers(): Address[];
}

/** Changes among the neighbors. */
export type NeighborsEvent =
  /** A link that both sides know. `asked`: this side made the request. */
  | { readonly type: "linked"; readonly peer: Address; readonly asked: boolean }
  /** A link has ended. `dead`: the neighbor is dead. `disowned`: one side does not know or need the link any more. */
  | { readonly type: "unlinked"; readonly peer: Address; readonly reason: "dead" | "disowned" }
  /**
   * Other peers are known, but none of them can be linked to. `isRefused`: at least one has refused a link, whereas
   * otherwise none answers.
   */
  | { readonly type: "alone"; readonly retryInMs: number; readonly isRefused?: true }
  /** A liveness test of a neighbor begins. */
  | { readonly type: "testing"; readonly peer: Address; readonly request: LivenessRequest }
  /** A neighbor answered its liveness test. */
  | { readonly type: "alive"; readonly peer: Address; readonly roundTripMs: number; readonly reply?: LivenessReply }
  /**
   * A neighbor did not answer, `silences` times in a row. `isOneWay`: it has asked for the link from another machine,
   * and has never answered.
   */
  | { readonly type: "silent"; readonly peer: Address; readonly silences: number; readonly isOneWay?: true }
  /** A neighbor is dead. The report goes to every seed. */
  | { readonly type: "dead"; readonly peer: Address; readonly report: DeathReport };

/** A peer that gets no connect request for a while. */
interface Mark {
  readonly until: number;
  /**
   * How often the peer has refused. After the first refusal, it may be asked once more. 0 if it is unreachable or dead.
   */
  readonly refusals: number;
  /**
   * Number of connect requests that are still to be sent, even if no neighbor is missing. The peer may believe in a
   * link that this side does not have: a request got no answer in time, or the peer seemed dead and was only cut off.
   */
  readonly retriesLeft: number;
}

/** The neighbors of one peer. */
export class Neighbors {
  readonly #exchanges: Exchanges;
  readonly #config: ClassicPeerConfig;
  readonly #random: Random;
  readonly #known: Acquaintances;
  readonly #emit: (now: number, event: NeighborsEvent) => void;
  readonly #all = new Map<Address, Neighbor>();
  /** Peers with an open request. */
  readonly #asking = new Set<Address>();
  readonly #marks = new Map<Address, Mark>();
  /** The peers that were refused here, each with the time until which its second request counts as urgent (rule 3). */
  readonly #refused = new Map<Address, number>();
  #retryAt = Number.POSITIVE_INFINITY;
  /** Searches in a row without success. Each doubles the pause before the next. */
  #fruitless = 0;

  constructor(
    exchanges: Exchanges,
    config: ClassicPeerConfig,
    random: Random,
    known: Acquaintances,
    emit: (now: number, event: NeighborsEvent) => void,
  ) {
    this.#exchanges = exchanges;
    this.#config = config;
    this.#random = random;
    this.#known = known;
    this.#emit = emit;
  }

  /** All neighbors, including those that may be dead. */
  get all(): readonly Neighbor[] {
    return [...this.#all.values()];
  }

  get nextWake(): number {
    let next = this.#retryAt;
    if (this.#all.size === 0) return next;
    for (const { testAt } of this.#all.values()) next = Math.min(next, testAt);
    return next;
  }

  wake(now: number): void {
    for (const neighbor of this.all) if (neighbor.testAt <= now) this.#test(now, neighbor);
    if (this.#retryAt <= now) this.seek(now);
  }

  /** A message did not reach this address. A neighbor there is tested now, because it may have to be replaced. */
  doubted(now: number, address: Address): void {
    const neighbor = this.#all.get(address);
    if (neighbor?.silences === 0) neighbor.testAt = now;
  }

  /** Handles a connect request, and returns whether it is accepted. A neighbor's request always is. */
  requested(now: number, from: Address, isHearsay: boolean): boolean {
    if (this.#known.isOwn(from)) return false;
    const known = this.#all.get(from);
    if (known !== undefined) {
      known.isHearsay ||= isHearsay;
      known.acceptedAt = now;
      known.disownedAt = Number.POSITIVE_INFINITY;
      return true;
    }
    const isInNeed = (this.#refused.get(from) ?? 0) > now;
    this.#refused.delete(from);
    const isFull = this.#all.size >= allMax || this.#reachable() >= (isInNeed ? inNeedMax : neighborsMax);
    // Two peers that ask each other at the same time both want the link.
    if (isFull && !this.#asking.has(from)) {
      lruSet(this.#refused, from, now + refusalMemoryMs, refusedMax);
      return false;
    }
    this.#add(now, from, false, isHearsay);
    // Send a connect request in return, which shows the neighbor that this peer is a Hearsay program too. Do so only if
    // the link still exists: a bridge drops a link to a native peer at once, so two bridges would otherwise exchange
    // requests forever.
    if (isHearsay && this.#all.has(from)) this.#ask(now, from);
    return true;
  }

  /** Ends a link on this side. The classic protocol has no message for that: the other side finds out by its tests. */
  drop(now: number, peer: Address, reason: "dead" | "disowned"): void {
    if (!this.#all.delete(peer)) return;
    if (reason === "dead") this.#leaveAlone(now, peer, retriesMax);
    this.#emit(now, { type: "unlinked", peer, reason });
    this.seek(now);
  }

  /** Looks for neighbors, if some are missing. Unless `isNews`, a search that is backing off keeps waiting. */
  seek(now: number, isNews = true): void {
    if (!isNews && this.#retryAt !== Number.POSITIVE_INFINITY) return;
    this.#retryAt = Number.POSITIVE_INFINITY;
    for (const [address, { until, retriesLeft }] of this.#marks) {
      if (until > now) continue;
      this.#marks.delete(address);
      if (retriesLeft > 0) this.#ask(now, address, retriesLeft - 1);
    }
    const ladderPeers = this.#missingLadderPeers();
    if (!ladderPeers.some((address) => this.#asking.has(address))) this.#askLadderPeer(now, ladderPeers);
    const candidates = this.#known.candidates();
    const linkedCount = candidates.filter((address) => this.#isReachable(address) || this.#asking.has(address)).length;
    const missing = neighborsWanted - linkedCount;
    for (const address of sample(this.#random, this.#untried(candidates), missing)) this.#ask(now, address);
    if (this.#asking.size > 0) return;
    if (ladderPeers.length > 0 || (missing > 0 && candidates.some((address) => !this.#all.has(address)))) {
      this.#retryLater(now);
    } else this.#fruitless = 0;
  }

  /**
   * The peers of which one must become a neighbor to satisfy the ladder rule. Empty if the rule is satisfied. The peer
   * with the lowest address must ask for a link too, because it may be new, and unknown to the second lowest.
   *
   * Other machines know a peer with a loopback address by another IP, so the two sides would disagree about who is
   * lower. Such peers therefore form a ladder of their own, whose lowest also links to the lowest of all other peers.
   */
  #missingLadderPeers(): Address[] {
    const { own } = this.#known;
    const isOnLoopback = own !== undefined && isLoopbackAddress(own);
    const isComparable = (address: Address) => !isOnLoopback || isLoopbackAddress(address);
    const isLower = (address: Address) => own !== undefined && address < own && isComparable(address);
    if (this.all.some(({ address, silences }) => silences === 0 && isLower(address))) return [];
    const ladderPeers = this.#known.ladderPeers();
    const lower = ladderPeers.filter(isLower);
    if (lower.length > 0) return lower;
    ladderPeers.sort();
    const lowest = [ladderPeers.find(isComparable), ladderPeers.find((address) => !isComparable(address))];
    return lowest.filter((address) => address !== undefined).filter((address) => !this.#isReachable(address));
  }

  /**
   * Sends a connect request to one of these peers. If all have refused, one is asked again, because a second request is
   * accepted up to a higher limit (rule 3).
   */
  #askLadderPeer(now: number, ladderPeers: readonly Address[]): void {
    const untried = this.#untried(ladderPeers);
    const refused = ladderPeers.filter(
      (address) => !this.#all.has(address) && this.#marks.get(address)?.refusals === 1,
    );
    const [chosen] = sample(this.#random, untried.length > 0 ? untried : refused, 1);
    if (chosen !== undefined) this.#ask(now, chosen);
  }

  #untried(peers: readonly Address[]): Address[] {
    return peers.filter((peer) => !this.#all.has(peer) && !this.#asking.has(peer) && !this.#marks.has(peer));
  }

  #ask(now: number, to: Address, retriesLeft = retriesMax): void {
    const { own } = this.#known;
    // A peer learns its address from the first seed that answers. Before that, it accepts links, but can't ask for any.
    if (own === undefined || this.#asking.has(to)) return;
    this.#asking.add(to);
    this.#exchanges.ask(now, {
      to,
      message: { type: "connect-request", from: own },
      onOutcome: (at, { type }) => {
        this.#asking.delete(to);
        if (type === "answered") this.#accepted(at, to);
        else if (type === "closed") this.#refusedBy(at, to, now);
        else this.#leaveAlone(at, to, type === "silent" ? retriesLeft : 0);
        this.seek(at);
      },
    });
  }

  #accepted(now: number, by: Address): void {
    this.#marks.delete(by);
    this.#fruitless = 0;
    const neighbor = this.#all.get(by);
    if (neighbor === undefined) this.#add(now, by, true, false);
    else {
      neighbor.hasAnswered = true;
      neighbor.disownedAt = Number.POSITIVE_INFINITY;
    }
  }

  #refusedBy(now: number, by: Address, askedAt: number): void {
    const refusals = (this.#marks.get(by)?.refusals ?? 0) + 1;
    this.#marks.set(by, { until: now + refusalMemoryMs, refusals, retriesLeft: 0 });
    const neighbor = this.#all.get(by);
    if (neighbor === undefined || neighbor.acceptedAt >= askedAt) return;
    neighbor.disownedAt = now;
    neighbor.testAt = now;
  }

  /**
   * Adds a neighbor. If this peer requested the link, the neighbor is tested at once, as in the original. Otherwise the
   * test waits, because the neighbor may be an original program that is not listening yet.
   */
  #add(now: number, peer: Address, asked: boolean, isHearsay: boolean): void {
    const testAt = asked ? now : now + this.#config.probeIntervalMs;
    const acceptedAt = asked ? Number.NEGATIVE_INFINITY : now;
    const untested = { hasRefused: false, disownedAt: Number.POSITIVE_INFINITY, silences: 0, rttMs: undefined };
    this.#all.set(peer, {
      address: peer,
      linkedAt: now,
      isHearsay,
      hasAnswered: asked,
      isOtherMachine: false,
      acceptedAt,
      testAt,
      answeredAt: Number.NEGATIVE_INFINITY,
      missedAt: Number.NEGATIVE_INFINITY,
      ...untested,
    });
    this.#emit(now, { type: "linked", peer, asked });
  }

  #test(now: number, neighbor: Neighbor): void {
    const { probeIntervalMs } = this.#config;
    neighbor.testAt = now + probeIntervalMs;
    // If the last test still waits in a backlog of this process, another one would only add to that backlog.
    if (this.#exchanges.isBacklogged(neighbor.address, now - probeIntervalMs)) return;
    const { silences } = neighbor;
    const request: LivenessRequest = {
      type: "liveness-request",
      timestamp: classicTimestamp(now),
      ip: ipField(this.#known.ownIp),
    };
    this.#emit(now, { type: "testing", peer: neighbor.address, request });
    this.#exchanges.ask(now, {
      to: neighbor.address,
      message: request,
      limitMs: Math.min(3_000, Math.ceil(0.75 * probeIntervalMs)),
      onOutcome: (at, outcome) => this.#tested(at, neighbor, outcome, silences, now),
    });
  }

  /** @param silencesBefore - the neighbor's `silences` when this test began */
  #tested(now: number, neighbor: Neighbor, outcome: Outcome, silencesBefore: number, askedAt: number): void {
    const { address: peer } = neighbor;
    // The neighbor may have been dropped, and even linked again. Then this was a test of the old link.
    if (outcome.type === "not-tried" || this.#all.get(peer) !== neighbor) return;
    if (outcome.type === "answered") {
      neighbor.silences = 0;
      neighbor.answeredAt = Math.max(neighbor.answeredAt, askedAt);
      neighbor.hasAnswered = true;
      neighbor.isOtherMachine = outcome.isOtherMachine;
      neighbor.rttMs = outcome.roundTripMs;
      const { roundTripMs, answer } = outcome;
      this.#emit(now, {
        type: "alive",
        peer,
        roundTripMs,
        ...(answer?.type === "liveness-reply" && { reply: answer }),
      });
      if (!this.#all.has(peer)) return;
      if (askedAt >= neighbor.disownedAt) {
        this.drop(now, peer, "disowned");
        return;
      }
      if (neighbor.isHearsay || neighbor.hasRefused) this.#ask(now, peer);
      neighbor.hasRefused = false;
      return;
    }
    neighbor.hasRefused ||= outcome.type === "refused" && neighbor.rttMs !== undefined;
    // The neighbor has answered a later test, so it has outlived this one.
    if (askedAt < neighbor.answeredAt) return;
    // Overlapping tests that both fail count as one failure, unless they began a whole interval apart.
    if (silencesBefore >= neighbor.silences || askedAt - neighbor.missedAt >= this.#config.probeIntervalMs) {
      neighbor.silences++;
      neighbor.missedAt = askedAt;
    }
    const { silences } = neighbor;
    const { own } = this.#known;
    const isOneWay = !neighbor.hasAnswered && own !== undefined && !isSameHost(own, peer);
    this.#emit(now, { type: "silent", peer, silences, ...(isOneWay && { isOneWay }) });
    if (silences < silencesMax) {
      this.seek(now);
      return;
    }
    this.#emit(now, { type: "dead", peer, report: deathReport(now, peer, this.#known.ownIp) });
    this.drop(now, peer, "dead");
  }

  #leaveAlone(now: number, peer: Address, retriesLeft: number): void {
    this.#marks.set(peer, { until: now + absenceMemoryMs, refusals: 0, retriesLeft });
  }

  #retryLater(now: number): void {
    const { retryMinMs, retryMaxMs } = this.#config;
    const retryInMs = nearly(this.#random, 0.8 * backoffMs(this.#fruitless, retryMinMs, retryMaxMs));
    this.#fruitless++;
    this.#retryAt = now + retryInMs;
    if (this.#reachable() > 0) return;
    // Unreachable peers may be listening by the next search, so let it try them again.
    for (const [address, mark] of this.#marks)
      if (mark.refusals === 0) this.#marks.set(address, { ...mark, until: now });
    const isRefused = [...this.#marks].some(([address, { refusals }]) => refusals > 0 && !this.#all.has(address));
    this.#emit(now, { type: "alone", retryInMs, ...(isRefused && { isRefused }) });
  }

  #isReachable(address: Address): boolean {
    return this.#all.get(address)?.silences === 0;
  }

  #reachable(): number {
    return this.all.filter(({ silences }) => silences === 0).length;
  }
}

/** The report of a dead peer, for seeds. */
export function deathReport(now: number, dead: Address, reporterIp: string): DeathReport {
  return { type: "death-report", dead, timestamp: classicTimestamp(now), reporterIp };
}
