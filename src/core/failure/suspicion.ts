/**
 * Suspicion: decides when an accused peer is dead.
 *
 * A peer that gets no answer can't tell a dead peer from a bad path, or from a fault of its own network. So one
 * accusation decides nothing. Accusations spread to all peers, and each peer applies the same rule: the accused is dead
 * when enough observers agree and it has not refuted in time. The accused hears of the accusation over its other links.
 *
 * This is the suspicion of SWIM (Das et al., DSN 2002) with the several observers of Rapid (Suresh et al., ATC 2018).
 */

import { setRecent } from "../collections/recent.js";
import type { DirectoryConfig } from "../config.js";
import type { Neighbor, PeerId } from "../identity.js";
import { maxPauseMsOf } from "../max-pause.js";
import type { Members } from "../members.js";
import { smallNetworkMax } from "../members.js";
import type { PartIo, PartSelf } from "../part.js";
import type { Accusation, Evidence, PeerRecord } from "../record.js";
import type { LocalHealth } from "../timing/local-health.js";
import type { Pace } from "../timing/pace.js";
import { never, type Timer } from "../timing/timers.js";
import { isUndialable } from "../undialable.js";

/** Events of the suspicion. */
export type SuspicionEvent =
  /** An accusation to pass on. `accusations` holds all against this peer, and may grow while the peer is suspect. */
  | {
      readonly type: "accused";
      readonly record: PeerRecord;
      readonly accusation: Accusation;
      readonly accusations: readonly Accusation[];
      /** The neighbor that passed the accusation on. Undefined for this peer's own, and for a repetition. */
      readonly from: Neighbor | undefined;
    }
  /** A peer is no longer suspect. */
  | { readonly type: "cleared"; readonly record: PeerRecord }
  /** A suspect has too few accusers, or doubtful ones: this peer must check it. `mustDial`: also under overload. */
  | { readonly type: "unclear"; readonly record: PeerRecord; readonly mustDial: boolean }
  | { readonly type: "died"; readonly record: PeerRecord; readonly accusations: readonly Accusation[] };

/** Parts of the peer that the suspicion reads. */
export interface SuspicionSources {
  readonly members: Members;
  readonly health: LocalHealth;
  readonly pace: Pace;
  /** Like `pace`, with the acks that came late. */
  readonly queuedPace?: Pace;
  isDirectoryKnown(): boolean;
}

/** The open case against one peer. */
interface Case {
  readonly incarnation: number;
  readonly since: number;
  /** How long the accused may stand still. Until then, silence alone decides nothing. */
  readonly maxPauseMs: number;
  /** One per accuser. */
  readonly accusations: Accusation[];
  /** Time of the latest accusation, once there are enough accusers. Undefined while there are too few. */
  agreedAt: number | undefined;
  /** When there first were enough accusers. */
  firstAgreedAt: number;
  /** When this peer checks the accused itself. */
  checkAt: number;
  /** When it passes the accusations on a second time, if they are still too few. */
  repeatAt: number;
  decideAt: number;
}

/** Accusers needed if they say that the process is gone. In a network of two, one is enough. */
const goneAccusersMin = 2;
/** Accusers needed if they only say that the peer is silent. */
const silentAccusersMin = 3;
/**
 * A suspect that has not refuted after this time is dead, even with few accusers. Up to four times as long while this
 * peer receives nothing from anybody, or is overloaded.
 */
export const suspicionMaxMs = 30_000;
/** Pause before this peer checks a suspect that has too few accusers, and between such checks. */
const checkAfterMs = 1_000;
/** A suspect that has heard its accusation has usually refuted by then. */
const repeatAfterMs = 4_000;
/** A random extra pause, which grows by this much per observer: the observers must not all dial the suspect at once. */
const checkSpacingMs = 5;
/** Round trips to a neighbor that a refutation takes: the accusation and the answer each cross a few links. */
const refutationTrips = 4;
/** The longest time to refute after other accusations turned out to be wrong. */
const doubtMaxMs = 6_000;
/** A peer that receives nothing from anybody, or is overloaded, waits up to this many times {@link suspicionMaxMs}. */
const unheardFactor = 4;
/** How often such a peer looks whether that has changed. */
const recheckMs = 5_000;
/**
 * A process that joins a large, running network compiles its code, checks every signature of the past, and shakes hands
 * with all. On a busy machine it alone is slow for a while, and no other peer sees a sign of overload.
 */
const newcomerMs = 30_000;
const newcomerPauseMs = 10_000;
/** By then a peer has its neighbors, and has found out whether it can be dialed, even if many have started with it. */
const settlingMs = 15_000;
const settlingFactor = 4;
/** Accusers remembered per case. A decision needs no more. */
export const accusersMax = 8;
/** Limit for open cases. Above it, accusations of further peers are ignored. */
const casesMax = 100_000;

/**
 * The number of accusers that decide a case.
 *
 * @param most - the number needed in a large network
 * @param others - peers that could accuse: all but the accused
 */
export function accusersNeeded(most: number, others: number): number {
  return Math.max(1, Math.min(most, others));
}

/** Decides for one peer which others are dead. */
export class Suspicion {
  readonly #self: PartSelf;
  readonly #config: DirectoryConfig;
  readonly #sources: SuspicionSources;
  readonly #io: PartIo<SuspicionEvent>;
  readonly #timer: Timer;
  readonly #credibility = new Credibility();
  readonly #cases = new Map<PeerId, Case>();
  #hasSeenUndialable = false;
  /** Until then, the processes that have started together with this one may still be slow: see {@link #startEndsAt}. */
  #slowStartUntil = -never;

  constructor(self: PartSelf, config: DirectoryConfig, sources: SuspicionSources, io: PartIo<SuspicionEvent>) {
    this.#self = self;
    this.#config = config;
    this.#sources = sources;
    this.#io = io;
    this.#timer = io.timers.add("judge-suspects", (now) => this.timeout(now));
  }

  /** Whether enough observers accuse a peer. */
  hasEnoughAccusers(id: PeerId): boolean {
    const one = this.#cases.get(id);
    return one !== undefined && this.#graceMs(decisive(one)) !== undefined;
  }

  /** How long a peer may stand still: what it has announced, or the allowance of a newcomer to a large network. */
  maxPauseMsOf(now: number, record: PeerRecord): number {
    const isLater =
      record.epoch > this.#self.epoch + newcomerPauseMs && this.#sources.members.present > smallNetworkMax;
    const isNewcomer = isLater && Math.abs(now - record.epoch) < newcomerMs;
    return Math.max(maxPauseMsOf(record), isNewcomer ? newcomerPauseMs : 0);
  }

  accuse(now: number, { id, incarnation }: PeerRecord, evidence: Evidence): void {
    const accusation = { subject: id, incarnation, accuser: this.#self.contact.id, evidence };
    this.weigh(now, this.#self.signatures.sign(accusation), undefined);
  }

  /** Adds an accusation. It must be about the newest record of its subject. */
  weigh(now: number, accusation: Accusation, from: Neighbor | undefined): void {
    const { members } = this.#sources;
    const record = members.get(accusation.subject);
    if (record === undefined) return;
    const accusations = members.isPresent(record.id) ? this.#add(now, accusation) : this.#addLate(accusation);
    if (accusations !== undefined) this.#io.emit(now, { type: "accused", record, accusation, accusations, from });
  }

  /** A peer has answered this one. Its accusations are dropped, and count again only if others repeat them. */
  found(now: number, record: PeerRecord): void {
    if (this.#cases.get(record.id)?.incarnation !== record.incarnation) return;
    this.#cases.delete(record.id);
    this.#io.emit(now, { type: "cleared", record });
  }

  /** A peer has renewed its record. Earlier accusations no longer count. */
  renewed(now: number, record: PeerRecord, hasRestarted: boolean): void {
    this.#hasSeenUndialable ||= isUndialable(record);
    if (hasRestarted && this.#isOfCohort(record) && this.#io.timers.wasOverloadedSince(now - newcomerMs)) {
      const joinedInMs = now - Math.max(record.epoch, this.#self.epoch);
      this.#slowStartUntil = Math.max(this.#slowStartUntil, now + Math.min(newcomerMs, joinedInMs));
    }
    const one = this.#cases.get(record.id);
    if (one === undefined) return;
    this.#cases.delete(record.id);
    // An announced pause is no mistake of its accusers, and must not slow down the cases of other peers.
    if (record.hasLeft || decisive(one).length === 0) return;
    const { id } = this.#self.contact;
    const wasWrong = one.accusations.some(({ accuser, evidence }) => accuser === id && evidence !== "refused");
    if (wasWrong) this.#sources.health.wasWrong(now);
    if (hasRestarted || one.agreedAt === undefined) return;
    this.#credibility.refuted(now, record.id, this.#isGone(one.accusations));
  }

  /** This process was stopped or blocked. Suspects get more time, because they may have refuted meanwhile. */
  wasAway(now: number): void {
    for (const one of this.#cases.values()) one.decideAt = Math.max(one.decideAt, now + this.#config.silentGraceMs);
  }

  clear(): void {
    this.#cases.clear();
    this.#timer.clear();
  }

  /** Decides the cases that are due, and asks for checks of suspects with too few accusers. */
  timeout(now: number): void {
    for (const [id, one] of this.#cases) {
      const record = this.#sources.members.get(id);
      if (one.decideAt <= now) one.decideAt = Math.max(this.#decisionAt(now, one), this.#startEndsAt(one, record));
      if (record === undefined || one.decideAt <= now) {
        this.#cases.delete(id);
        if (!this.#sources.members.isPresent(id)) continue;
        this.#io.emit(now, { type: "died", record: record!, accusations: one.accusations });
      } else {
        if (one.checkAt <= now) {
          one.checkAt = this.#nextCheckAt(now);
          // The missing witness may have ended meanwhile.
          if (one.agreedAt === undefined && this.#isGone(one.accusations)) this.#schedule(now, one);
          const mustDial = now - one.since >= (unheardFactor * suspicionMaxMs) / 2;
          if (this.#mustCheck(now, one)) this.#io.emit(now, { type: "unclear", record, mustDial });
          else if (this.#hasLostAccusers(one)) this.found(now, record);
          else this.#repeat(now, record, one);
        }
        this.#timer.setBy(Math.min(one.checkAt, one.decideAt));
      }
    }
  }

  /**
   * Adds an accusation of a dead peer, if it is the first to say that the peer was unresponsive. Distant observers
   * often decide first and know only of silence. The difference matters to flap damping.
   */
  #addLate(accusation: Accusation): readonly Accusation[] | undefined {
    const known = this.#sources.members.accusationsOf(accusation.subject);
    const isNews = saysUnresponsive(accusation) && !known.some(saysUnresponsive);
    return isNews && this.#sources.members.statusOf(accusation.subject) === "dead" ? [...known, accusation] : undefined;
  }

  /** @returns all accusations of the subject; undefined if this one adds nothing */
  #add(now: number, accusation: Accusation): readonly Accusation[] | undefined {
    const { subject, incarnation, accuser } = accusation;
    let one = this.#cases.get(subject);
    if (one === undefined || one.incarnation !== incarnation) {
      if (one === undefined && this.#cases.size >= casesMax) return undefined;
      const maxPauseMs = this.maxPauseMsOf(now, this.#sources.members.get(subject)!);
      const decideAt = now + Math.max(suspicionMaxMs, maxPauseMs);
      const checkAt = this.#nextCheckAt(now);
      const unagreed = { accusations: [], agreedAt: undefined, firstAgreedAt: never };
      one = { incarnation, since: now, maxPauseMs, ...unagreed, checkAt, repeatAt: now + repeatAfterMs, decideAt };
      this.#cases.set(subject, one);
    }
    const { accusations } = one;
    const own = accusations.findIndex((other) => other.accuser === accuser);
    if (own < 0 && accusations.length < accusersMax) accusations.push(accusation);
    else {
      // In a full case, better evidence takes the place of weaker: a frozen process may be killed.
      const index = own >= 0 ? own : accusations.findIndex((other) => outweighs(accusation, other));
      if (index < 0 || !outweighs(accusation, accusations[index]!)) return undefined;
      accusations[index] = accusation;
    }
    this.#schedule(now, one);
    return accusations;
  }

  /** Starts the time to refute if there are enough accusers. */
  #schedule(now: number, one: Case): void {
    const graceMs = this.#graceMs(one.accusations);
    if (graceMs !== undefined) {
      const mayPause = one.maxPauseMs > 0 && this.#graceMs(decisive(one)) === undefined;
      one.decideAt = Math.min(one.decideAt, Math.max(now + graceMs, mayPause ? one.since + one.maxPauseMs : 0));
      one.agreedAt = now;
      one.firstAgreedAt = Math.min(one.firstAgreedAt, now);
    }
    this.#timer.setBy(Math.min(one.decideAt, one.checkAt));
  }

  /**
   * The time at which a due case is decided: now or later.
   *
   * - Too few accusers: perhaps this peer is cut off. It must first have received messages for `suspicionMaxMs`.
   * - Enough accusers: the accused gets more time if other accusations turned out to be wrong, or this peer is overloaded.
   */
  #decisionAt(now: number, { since, decideAt, agreedAt, firstAgreedAt, accusations }: Case): number {
    if (agreedAt !== undefined) {
      const isGone = this.#isGone(accusations);
      const factor = this.#credibility.factor(now, isGone, this.#sources.members.observers);
      // An overload may have shown only after the accusations that it has caused.
      const isLate = !isGone && this.#io.timers.isOverloaded;
      const lateAt = isLate ? firstAgreedAt + (this.#graceMs(accusations) ?? 0) : decideAt;
      if (factor === 1) return Math.max(decideAt, lateAt);
      return Math.max(decideAt, lateAt, agreedAt + Math.min(doubtMaxMs, this.#refutesInMs(isGone) * factor));
    }
    const hearingSince = this.#sources.health.hearingSince(now);
    // An overloaded peer puts off checks that need a dial. They get their time after the overload.
    const isUnsure = hearingSince === never || this.#io.timers.wasOverloadedSince(now - suspicionMaxMs / 2);
    const heardAt = isUnsure ? now + recheckMs : hearingSince + suspicionMaxMs;
    return Math.max(decideAt, Math.min(heardAt, since + unheardFactor * suspicionMaxMs));
  }

  /**
   * A few accusers decide: if all observers dialed a slow peer, it would get slower. But while a liar says that peers
   * are gone, each observer checks for itself. The lie may never reach the accused, which then can't refute.
   */
  #mustCheck(now: number, { accusations, agreedAt, since }: Case): boolean {
    const { observers } = this.#sources.members;
    // Neither refuted nor confirmed for so long: the accusation may have reached only some peers, and not the accused.
    const isStale = agreedAt === undefined && now - since >= suspicionMaxMs / 2;
    if (isStale && this.#sources.health.hearingSince(now) !== never) return true;
    if (this.#isGone(accusations) && this.#credibility.factor(now, true, observers) > 1) return true;
    return observers <= accusersMax || this.#io.random.below(observers) < accusersMax;
  }

  /**
   * While an overloaded fleet is still joining, silence decides nothing: its first contacts have many times the work of
   * the others, on the same share of a core. They get as long again as the last join has taken. A rollout's old
   * processes get no such time.
   */
  #startEndsAt({ since, accusations }: Case, record: PeerRecord | undefined): number {
    if (record === undefined || !this.#isOfCohort(record) || this.#isGone(accusations)) return -never;
    return Math.min(this.#slowStartUntil, since + unheardFactor * suspicionMaxMs);
  }

  #isOfCohort({ epoch }: PeerRecord): boolean {
    return Math.abs(epoch - this.#self.epoch) <= newcomerPauseMs;
  }

  /** While a fleet starts, peers drop accusations by and of those they do not know yet. No comparison finds that. */
  #repeat(now: number, record: PeerRecord, one: Case): void {
    if (one.agreedAt !== undefined || now < one.repeatAt) return;
    one.repeatAt = never;
    const { accusations } = one;
    for (const accusation of accusations) {
      this.#io.emit(now, { type: "accused", record, accusation, accusations, from: undefined });
    }
  }

  /** Nobody passes on the accusation of a peer that has died, so the accused may never get to refute it. */
  #hasLostAccusers({ accusations, agreedAt }: Case): boolean {
    return agreedAt === undefined && !accusations.some(({ accuser }) => this.#sources.members.isPresent(accuser));
  }

  #nextCheckAt(now: number): number {
    const spreadMs = Math.min(15_000, Math.max(2_000, this.#sources.members.observers * checkSpacingMs));
    return now + checkAfterMs + this.#io.random.below(spreadMs);
  }

  /** The time to refute. Undefined if there are too few accusers. */
  #graceMs(accusations: readonly Accusation[]): number | undefined {
    const { silentGraceMs } = this.#config;
    if (this.#isGone(accusations)) return this.#refutesInMs(true);
    // A newcomer that knows only its slow first contact is not in a network of two.
    const observers = this.#sources.isDirectoryKnown() ? this.#sources.members.observers : silentAccusersMin;
    if (accusations.length < accusersNeeded(silentAccusersMin, observers)) return undefined;
    // If this peer is slow, a refutation may have arrived and wait unread.
    const { patience } = this.#sources.health;
    const factor = Math.max(patience, this.isSettling(accusations[0]!.subject) ? settlingFactor : 1);
    // A refutation waits in the same queues as acks do.
    const queuedMs = this.#io.timers.isOverloaded ? (this.#sources.queuedPace?.atMost(suspicionMaxMs / 2) ?? 0) : 0;
    return Math.max(this.#refutesInMs(false), silentGraceMs * factor, queuedMs);
  }

  /**
   * Whether a peer has just started in a large network where some can't be dialed. Until all know which ones, many
   * dials fail. Records and refutations then cross a sparse overlay, through relays that are busy with handshakes.
   */
  isSettling(id: PeerId): boolean {
    if (!this.#hasSeenUndialable || this.#sources.members.present <= smallNetworkMax) return false;
    return Math.abs(this.#io.timers.ranAt - (this.#sources.members.get(id)?.epoch ?? -never)) < settlingMs;
  }

  #refutesInMs(isGone: boolean): number {
    const { refusedGraceMs, silentGraceMs } = this.#config;
    return this.#sources.pace.atLeast(isGone ? refusedGraceMs : silentGraceMs, refutationTrips);
  }

  /** Whether enough accusers say that the process is gone. */
  #isGone(accusations: readonly Accusation[]): boolean {
    const needed = accusersNeeded(goneAccusersMin, this.#sources.members.observers);
    const gone = accusations.filter(saysGone);
    return gone.length >= needed || (gone.length > 0 && !this.#hasOtherWitness(gone[0]!));
  }

  /**
   * Whether any peer could confirm that a process is gone. Its successor can't, because it would dial itself. Nor can a
   * peer that this one has found gone too. But if all peers of a large network refuse, the cause is more likely a firewall.
   */
  #hasOtherWitness({ subject, accuser }: Accusation): boolean {
    const { members } = this.#sources;
    if (members.observers > smallNetworkMax) return true;
    const address = members.get(subject)?.address;
    const isOwnFinding = (one: Accusation): boolean => one.accuser === this.#self.contact.id && saysGone(one);
    for (const record of members.records()) {
      const { id } = record;
      if (id === subject || id === accuser || !members.isPresent(id)) continue;
      const sharesAddress = record.address === address && !isUndialable(record);
      if (!sharesAddress && !this.#cases.get(id)?.accusations.some(isOwnFinding)) return true;
    }
    return false;
  }
}

/** A refutation makes other accusations less credible for this time. */
const memoryMs = 60_000;
/** The time to refute grows by this factor for a peer whose process is said to be gone. */
const goneFactor = 10;
/** The time to refute grows by this factor for a peer that is said to be silent. That time is longer from the start. */
const silentFactor = 4;
/** Accusations of silence lose credibility after this many peers have refuted them. A single peer may just be slow. */
const refutersMin = 3;
/** In large networks, one in this many peers must have refuted. */
const refutersShare = 20;
const refutersMax = 64;

/**
 * How credible accusations are at the moment.
 *
 * Without signatures, a liar can accuse in any peer's name. With signatures, it can still invent peers.
 * Refutations expose it. A process that is gone can't refute, and several silent peers seldom refute together. After
 * such refutations, a slow peer or a liar may sit between the accused and this peer. So the accused get more time for a
 * minute.
 */
export class Credibility {
  #goneRefutedAt = Number.NEGATIVE_INFINITY;
  /** When each peer last refuted. */
  readonly #refuters = new Map<PeerId, number>();

  /** A peer has refuted although enough observers accused it. `isGone`: they said that its process was gone. */
  refuted(now: number, id: PeerId, isGone: boolean): void {
    if (isGone) this.#goneRefutedAt = now;
    setRecent(this.#refuters, id, now, refutersMax);
  }

  /** The factor by which the time to refute grows. `others`: peers that can be accused. */
  factor(now: number, isGone: boolean, others: number): number {
    if (isGone) return now - this.#goneRefutedAt <= memoryMs ? goneFactor : 1;
    let refuters = 0;
    for (const at of this.#refuters.values()) if (now - at <= memoryMs) refuters++;
    return refuters >= Math.min(refutersMax, Math.max(refutersMin, others / refutersShare)) ? silentFactor : 1;
  }
}

/** The accusations that a pause does not explain. */
function decisive({ accusations, maxPauseMs }: Case): readonly Accusation[] {
  return maxPauseMs === 0 ? accusations : accusations.filter(({ evidence }) => evidence !== "silent");
}

/** Whether the accuser has found the process gone. Lateness never causes that. */
export function saysGone({ evidence }: Accusation): boolean {
  return evidence === "refused" || evidence === "replaced";
}

const weights: Readonly<Record<Evidence, number>> = { refused: 2, replaced: 2, unresponsive: 1, silent: 0 };

/** Whether `one` replaces `other`, an accusation by the same accuser. */
export function outweighs(one: Accusation, other: Accusation): boolean {
  return weights[one.evidence] > weights[other.evidence];
}

/** Whether the accuser received messages from the accused, but no answers. */
export function saysUnresponsive({ evidence }: Accusation): boolean {
  return evidence === "unresponsive";
}

/** Whether an accusation is about this incarnation of the record. */
export function isAbout({ subject, incarnation }: Accusation, record: PeerRecord): boolean {
  return subject === record.id && incarnation === record.incarnation;
}
