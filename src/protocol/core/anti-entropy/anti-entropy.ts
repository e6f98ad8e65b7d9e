/**
 * Anti-entropy repairs what gossip and broadcasts have missed, after a broken link, a partition or a late join. It
 * covers the member list, retained messages, shared maps and the topic table.
 *
 * About every two seconds, a peer sends one neighbor the digest of each set (`summary`). If one side has far fewer ids,
 * it gets everything. Otherwise they narrow a difference down with digests of ever longer id prefixes (`sums`). Where
 * few ids are left, they exchange a digest per id (`versions`), and then the data that differs.
 */

import type { ComponentContext } from "../component.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import {
  type Ask,
  listMax,
  prefixesMax,
  type SetName,
  type Summary,
  type Sums,
  setNames,
  type VersionsOf,
} from "../model/message.ts";
import { nearly } from "../random.ts";
import { IdleDetector } from "../timing/idle-detector.ts";
import type { Timer } from "../timing/timers.ts";
import { longAgo } from "../timing/timers.ts";
import type { Digest, DigestSource } from "./digest-index.ts";

/** A set that anti-entropy keeps equal between neighbors. */
export interface ReplicatedSet {
  /** The digests to compare with this neighbor. Undefined to skip the set, for example during its initial sync. */
  digestsFor(neighbor: Neighbor): DigestSource | undefined;
  /** Asks a neighbor for everything that it has. */
  askForAll?(neighbor: Neighbor): void;
  /** Whether an id is missing from the local digest only because it has expired here, and so need not be fetched. */
  isOver?(id: PeerId): boolean;
  /**
   * Sends a neighbor everything that is known of these ids.
   *
   * @param isAll - whether `ids` is the whole set
   * @returns roughly how many bytes that takes
   */
  sendItems(now: number, neighbor: Neighbor, ids: Iterable<PeerId>, isAll: boolean): number;
}

/** A set differs from that of a neighbor. */
export interface AntiEntropyEvent {
  readonly type: "differs";
  readonly set: SetName;
}

/** The time near `at` when this peer writes to a neighbor anyway; undefined if there is none. */
export type WriteNear = (now: number, neighbor: Neighbor, at: number) => number | undefined;

/** The state of one neighbor. */
interface NeighborState {
  /**
   * How many more replies this neighbor gets in this interval. Replies are limited because a tiny request can ask for a
   * whole set.
   */
  answersLeft: number;
  readonly sentAllAt: Map<SetName, number>;
  /** The neighbor's last member list digest, and when it arrived. */
  last: Digest | undefined;
  lastAt: number;
}

/**
 * A digest mismatch usually means that gossip is still in flight, so every second mismatch is ignored. On a link that
 * is younger than this, every mismatch is examined.
 */
const youngMs = 3_000;
/** Limit for the replies to one neighbor per interval. A large reply counts once more for every `answerBytes`. */
const answersMax = 64;
const answerBytes = 65_536;
/** A neighbor that has less than this fraction of our ids is sent the whole set. */
const fewShare = 0.25;
/** A neighbor that discards most of a set would get all of it in every round, so full transfers are this far apart. */
const sentAllMs = 10_000;
/** A prefix with at most this many ids is compared id by id. */
const fewIds = 8;
/** If this many prefixes differ, sending everything is quicker than finding each difference. */
const manyPrefixes = 1_024;
/** The longest prefix on the wire, in digits. */
const prefixMax = 8;

/**
 * Compares digests with each neighbor in turn. Every frame is answered on its own, with no state per exchange, so a
 * broken link leaves nothing to clean up. Replies to each neighbor are rate-limited.
 *
 * Specification: docs/internals/protocol/anti-entropy.md, "Exchange".
 */
export class AntiEntropy {
  readonly #intervalMs: number;
  readonly #sets: Readonly<Record<SetName, ReplicatedSet>>;
  readonly #io: ComponentContext<AntiEntropyEvent>;
  readonly #timer: Timer;
  readonly #writeNear: WriteNear;
  readonly #idleDetector = new IdleDetector();
  /** The neighbors in round-robin order: each moves to the end after its turn. */
  readonly #neighbors = new Map<Neighbor, NeighborState>();
  readonly #passedOver = new Set<SetName>();

  /** @param intervalMs - time between anti-entropy rounds, ±25 %; four times as long while nothing differs */
  constructor(
    intervalMs: number,
    sets: Readonly<Record<SetName, ReplicatedSet>>,
    io: ComponentContext<AntiEntropyEvent>,
    writeNear: WriteNear = () => undefined,
  ) {
    this.#writeNear = writeNear;
    this.#intervalMs = intervalMs;
    this.#sets = sets;
    this.#io = io;
    this.#timer = io.timers.add("compare-with-neighbor", (now) => this.timeout(now));
  }

  /** Adds a neighbor. `goesFirst`: whether this side starts the exchange of digests, for these `sets`. */
  neighborUp(now: number, neighbor: Neighbor, goesFirst: boolean, sets: readonly SetName[] = setNames): void {
    this.#neighbors.set(neighbor, { answersLeft: answersMax, sentAllAt: new Map(), last: undefined, lastAt: 0 });
    this.markActive(now);
    if (!this.#timer.isOn) this.#timer.set(this.#nextTurn(now));
    if (goesFirst) this.compare(neighbor, sets);
  }

  neighborDown(neighbor: Neighbor): void {
    this.#neighbors.delete(neighbor);
    if (this.#neighbors.size === 0) this.#timer.clear();
  }

  /**
   * Records that data has changed here or differs at a neighbor. If rounds had slowed down during an idle period, the
   * next round is brought forward.
   */
  markActive(now: number): void {
    if (this.#idleDetector.markActive(now) && this.#neighbors.size > 0) this.#timer.setBy(this.#nextTurn(now));
  }

  /** Whether any neighbor has sent this member list digest after `since`. */
  isOfNeighbor({ lower, upper }: Digest, since: number): boolean {
    for (const { last, lastAt } of this.#neighbors.values()) {
      if (last?.lower === lower && last.upper === upper && lastAt > since) return true;
    }
    return false;
  }

  compare(neighbor: Neighbor, sets: readonly SetName[] = setNames): void {
    for (const set of sets) {
      const digests = this.#sets[set].digestsFor(neighbor);
      if (digests === undefined) continue;
      const { lower, upper, count } = digests;
      this.#io.send(neighbor.link, { type: "summary", set, lower, upper, count });
    }
  }

  /** Fetches ids that this peer has dropped. Rounds would take seconds, because they ignore the first mismatch. */
  fetch(set: SetName, ids: Iterable<PeerId>): void {
    const neighbor = this.#neighbors.keys().find(({ isCongested }) => !isCongested);
    const first = Iterator.from(ids).take(listMax).toArray();
    if (neighbor !== undefined && first.length > 0) this.#io.send(neighbor.link, { type: "ask", set, ids: first });
  }

  /** Starts an anti-entropy round with the next neighbor that is not congested. */
  timeout(now: number): void {
    for (const state of this.#neighbors.values()) state.answersLeft = answersMax;
    for (const [neighbor, state] of this.#neighbors) {
      if (neighbor.isCongested) continue;
      this.#neighbors.delete(neighbor);
      this.#neighbors.set(neighbor, state);
      this.compare(neighbor);
      break;
    }
    this.#scheduleRound(now);
  }

  /** An idle peer sends its digests along with a heartbeat, which saves a packet and TCP's acknowledgement of it. */
  #scheduleRound(now: number): void {
    const at = this.#nextTurn(now);
    const [next] = this.#neighbors.keys();
    const isIdle = this.#idleDetector.factor(now) > 1;
    const sharedAt = isIdle && next !== undefined ? this.#writeNear(now, next, at) : undefined;
    if (sharedAt === undefined) this.#timer.setWithSlack(now, at);
    else this.#timer.set(sharedAt);
  }

  /** Handles an anti-entropy frame. @returns false if the frame is invalid, which is a protocol violation */
  receive(now: number, neighbor: Neighbor, message: Summary | Sums | VersionsOf | Ask): boolean {
    const state = this.#neighbors.get(neighbor);
    if (state === undefined || state.answersLeft <= 0) return true;
    if (this.#sets[message.set].digestsFor(neighbor) === undefined) return true;
    state.answersLeft--;
    switch (message.type) {
      case "summary":
        this.#onSummary(now, neighbor, state, message);
        return true;
      case "sums":
        return this.#onSums(now, neighbor, state, message);
      case "versions":
        return this.#onVersions(now, neighbor, state, message);
      case "ask":
        this.#sendItems(now, neighbor, state, message.set, message.ids);
        return true;
    }
  }

  #nextTurn(now: number): number {
    const { load, random } = this.#io;
    const intervalMs = Math.max(this.#intervalMs * this.#idleDetector.factor(now), load.scale(this.#intervalMs));
    return load.coalesce(now + nearly(random, intervalMs));
  }

  #sendItems(
    now: number,
    neighbor: Neighbor,
    state: NeighborState,
    set: SetName,
    ids: Iterable<PeerId>,
    isAll = false,
  ): void {
    state.answersLeft -= Math.floor(this.#sets[set].sendItems(now, neighbor, ids, isAll) / answerBytes);
  }

  #onSummary(now: number, neighbor: Neighbor, state: NeighborState, { set, lower, upper, count }: Summary): void {
    const digests = this.#sets[set].digestsFor(neighbor)!;
    if (set === "directory") {
      state.last = { lower, upper };
      state.lastAt = now;
    }
    // A neighbor that has nothing gets an answer even if there is nothing to send: its initial sync may be waiting for
    // that answer.
    if (count === 0 || count < digests.count * fewShare) {
      if (wasSentAll(now, state, set)) return;
      if (digests.count > 0) state.sentAllAt.set(set, now);
      this.#sendItems(now, neighbor, state, set, digests.ids(), true);
      return;
    }
    if (lower === digests.lower && upper === digests.upper) return;
    this.markActive(now);
    this.#io.emit(now, { type: "differs", set });
    if (now - neighbor.since >= youngMs && !this.#passedOver.has(set)) {
      this.#passedOver.add(set);
      return;
    }
    this.#passedOver.delete(set);
    if (digests.count < count * fewShare) this.compare(neighbor, [set]);
    else this.#io.send(neighbor.link, { type: "sums", set, parts: digests.sums([""]) });
  }

  #onSums(now: number, neighbor: Neighbor, state: NeighborState, { set, parts }: Sums): boolean {
    const { link } = neighbor;
    const prefixes = parts.map(({ prefix }) => prefix);
    if (!areAlike(prefixes) || prefixes[0]!.length >= prefixMax) return false;
    const digests = this.#sets[set].digestsFor(neighbor)!;
    const own = digests.sums(prefixes);
    const differing = parts.flatMap(({ prefix, sums }, part) =>
      sums.flatMap((sum, digit) => (sum === own[part]!.sums[digit] ? [] : [prefix + digit.toString(16)])),
    );
    if (differing.length > manyPrefixes && !wasSentAll(now, state, set) && this.#sets[set].askForAll !== undefined) {
      this.#sets[set].askForAll(neighbor);
      state.sentAllAt.set(set, now);
      this.#sendItems(now, neighbor, state, set, digests.ids(), true);
      return true;
    }
    const longer: string[] = [];
    const few: string[] = [];
    let ids: PeerId[] = [];
    const sendVersions = () => {
      if (few.length === 0) return;
      const told = ids.slice(0, listMax).map((id) => ({ id, version: digests.of(id)! }));
      this.#io.send(link, { type: "versions", set, prefixes: few.splice(0), versions: told });
      ids = [];
    };
    const found = digests.under(differing, prefixes[0]!.length + 1 < prefixMax ? fewIds : undefined);
    for (const prefix of differing) {
      const its = found.get(prefix);
      if (its === undefined) {
        longer.push(prefix);
        continue;
      }
      if (few.length === prefixesMax || ids.length + its.length > listMax) sendVersions();
      few.push(prefix);
      ids.push(...its);
    }
    sendVersions();
    for (let i = 0; i < longer.length; i += prefixesMax) {
      this.#io.send(link, { type: "sums", set, parts: digests.sums(longer.slice(i, i + prefixesMax)) });
    }
    return true;
  }

  #onVersions(
    now: number,
    neighbor: Neighbor,
    state: NeighborState,
    { set, prefixes, versions: told }: VersionsOf,
  ): boolean {
    if (!areAlike(prefixes)) return false;
    const theirs = new Map(told.map(({ id, version }) => [id, version]));
    const digests = this.#sets[set].digestsFor(neighbor)!;
    const given: PeerId[] = [];
    const lacking: PeerId[] = [];
    for (const ids of digests.under(prefixes).values()) {
      for (const id of ids) {
        const version = theirs.get(id);
        theirs.delete(id);
        if (version === digests.of(id)) continue;
        given.push(id);
        if (version !== undefined) lacking.push(id);
      }
    }
    for (const id of theirs.keys()) if (!this.#sets[set].isOver?.(id)) lacking.push(id);
    if (given.length > 0) this.#sendItems(now, neighbor, state, set, given);
    for (let i = 0; i < lacking.length; i += listMax) {
      this.#io.send(neighbor.link, { type: "ask", set, ids: lacking.slice(i, i + listMax) });
    }
    return true;
  }
}

function wasSentAll(now: number, { sentAllAt }: NeighborState, set: SetName): boolean {
  return now - (sentAllAt.get(set) ?? longAgo) < sentAllMs;
}

/** Whether the list is not empty, and its prefixes are distinct and of the same length. */
function areAlike(prefixes: readonly string[]): boolean {
  const [first] = prefixes;
  return (
    first !== undefined &&
    prefixes.every(({ length }) => length === first.length) &&
    new Set(prefixes).size === prefixes.length
  );
}
