/**
 * Suspicion: decides when an accused peer is dead.
 *
 * A peer that gets no answer can't tell a dead peer from a bad path, or from a fault of its own network. So one
 * accusation decides nothing. Accusations spread to all peers, and each peer applies the same rule: the accused is dead
 * when enough peers agree and it has not refuted in time. The accused hears of the accusation over its other links.
 *
 * This is the suspicion of SWIM (Das et al., DSN 2002) with the several observers of Rapid (Suresh et al., ATC 2018).
 *
 * A peer with a single bad link therefore becomes suspect at worst. One that cannot respond for `probeTimeoutMs` +
 * `checkTimeoutMs` + `silentGraceMs` can be declared dead, whether its event loop is stalled or packets in flight block
 * its uplink. The latter takes a sudden loss of bandwidth during several transfers, or a burst to many peers over a
 * very narrow link.
 */

import { lruSet } from "../collections/lru.ts";
import type { ComponentContext, ComponentSelf } from "../component.ts";
import type { DirectoryConfig } from "../config.ts";
import type { ConnectionPool } from "../links/connection-pool.ts";
import type { Keepalive } from "../links/keepalive.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import type { Members } from "../model/members.ts";
import type { Accusation, Evidence, PeerRecord } from "../model/record.ts";
import { isUndialable, maxPauseMsOf } from "../model/reserved-tags.ts";
import { longAgo, never, type Timer } from "../timing/timers.ts";
import { AccusationDamping } from "./accusation-damping.ts";
import { AccuserQuorum, saysGone, silentAccusersMin } from "./accuser-quorum.ts";
import { Connectivity } from "./connectivity.ts";
import { Desertion } from "./desertion.ts";
import type { UntestedPeers } from "./untested-peers.ts";

/** Events of {@link Suspicion}. */
export type SuspicionEvent =
  /** An accusation to forward. `accusations` holds all accusations of the same suspect, and may still grow. */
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
  /** A suspect has too few accusers, or doubtful ones: this peer must check it. */
  | { readonly type: "check-needed"; readonly record: PeerRecord }
  /** This peer has heard from no other peer for a while. A reply from a seed would show that its own network works. */
  | { readonly type: "peers-silent" }
  | { readonly type: "died"; readonly record: PeerRecord; readonly accusations: readonly Accusation[] };

/** What {@link Suspicion} reads from other components. */
export interface SuspicionSources {
  readonly members: Members;
  readonly keepalive: Pick<Keepalive, "lastHeardAt">;
  readonly links: Pick<ConnectionPool, "lastProgressWith" | "wasHeardSince">;
  readonly untested: UntestedPeers;
  isDirectoryKnown(): boolean;
}

/** The accusations and deadlines of one suspect, called its *case*. */
interface Case {
  readonly incarnation: number;
  readonly since: number;
  /** How long the accused may stall. Until then, silence alone decides nothing. */
  readonly maxPauseMs: number;
  /** Whether, at the first accusation, the accused was still too new to have tested for NAT while this peer was not. */
  readonly isUntested: boolean;
  /** Whether the accused may have begun a declared pause before it could announce that it is behind NAT. */
  readonly mayHideNat: boolean;
  /** The accusations of this suspect, one per accuser. */
  readonly accusations: Accusation[];
  /** Time of the latest accusation, once there are enough accusers. Undefined while there are too few. */
  agreedAt: number | undefined;
  /** When the accusers first reached a quorum. */
  firstAgreedAt: number;
  /** When this peer checks the accused itself. */
  checkAt: number;
  /** When this peer gossips the accusations a second time, if they still lack a quorum. */
  repeatAt: number;
  /** When this peer last gossiped its own accusation. */
  accusedAt: number;
  /** When enough accusers first said that the process is gone. */
  goneAt: number;
  /** The grace period that starts at `goneAt`. It is fixed, because the news of a death itself slows round trips. */
  goneGraceMs: number;
  /** Since when this peer could have heard a refutation. */
  hearingSince: number;
  /** When bulk data last moved between the accused and this peer. A refutation may wait behind it. */
  progressAt: number;
  /** The time for which the verdict waits for this peer's own check. Undefined unless the case has needed one. */
  ownCheck: { readonly since: number; readonly until: number } | undefined;
}

/**
 * A suspect that has not refuted after this time is declared dead, even without a quorum of accusers. The time is up to
 * four times as long while this peer is overloaded, or receives nothing from any peer or seed.
 */
export const suspicionMaxMs = 30_000;
/** Pause before this peer checks a suspect that has too few accusers, and between such checks. */
const checkAfterMs = 1_000;
/** After an outage, a living suspect gets this long to return, before a check of it can confirm an old accusation. */
const returnMs = 3_000;
/** How long a verdict waits for this peer's own check, if the suspect may not have heard the accusations. */
const ownCheckMs = 3_000;
/** Delay before unconfirmed accusations are gossiped again. A suspect that got them has usually refuted by then. */
const repeatAfterMs = 4_000;
/**
 * Each peer adds a random delay before its check, so that they don't all dial the suspect at once. The range of that
 * delay grows by this much per member.
 */
const checkSpacingMs = 5;
/** How long a refutation takes, in round trips to a neighbor. The accusation and the answer each cross a few links. */
const refutationTrips = 4;
/**
 * How many event loop turns a peer that is reported gone gets to refute. This process needs one turn to forward the
 * accusation, and one to read the answer.
 */
const goneTurns = 2;
/**
 * How many event loop turns a peer accused of silence gets to refute. It and every peer on the path may be as slow as
 * this process, so allow one turn per hop in each direction.
 */
const silentTurns = 2 * refutationTrips;
/** Upper limit for a suspect's grace period, when it is extended because recent accusations proved false. */
const doubtMaxMs = 6_000;
/** When all peers are silent, each one is still suspect for this long, so that it misses several checks. */
const lastSuspicionMinMs = 10_000;
/** A peer that is cut off waits up to this many times {@link suspicionMaxMs}. */
const unheardFactor = 4;
/** Limit for the accusers that are remembered per suspect. No verdict needs more than this. */
export const accusersMax = 8;
/** Limit for the returned peers that are remembered. The accusations of earlier ones count as usual. */
const returnedMax = 4_096;
/** Limit for simultaneous suspects. Above it, accusations of further peers are ignored. */
const casesMax = 100_000;
/**
 * A review reads all cases, and each case has its own deadlines. When half of a large network is lost, that would be
 * quadratic work. So the pause between reviews is at least a millisecond for each full group of this many cases.
 */
const casesPerPauseMs = 32;

/**
 * Collects accusations, and declares suspects dead.
 *
 * Each suspect has one case, for one incarnation. A case moves forward through up to three states:
 * - Unconfirmed: there are too few accusers. The timeout is long, and this peer may check the suspect itself.
 * - Agreed: a quorum accuses it, so it has `silentGraceMs` to refute.
 * - Gone: a quorum has found its process gone, so it has `refusedGraceMs`.
 *
 * A newer record or a successful check closes the case. Otherwise it ends in a `died` event.
 *
 * Specification: docs/internals/protocol/directory.md, "Accusations".
 */
export class Suspicion {
  readonly #self: ComponentSelf;
  readonly #config: DirectoryConfig;
  readonly #sources: SuspicionSources;
  readonly #io: ComponentContext<SuspicionEvent>;
  readonly #timer: Timer;
  readonly damping = new AccusationDamping();
  readonly connectivity: Connectivity;
  readonly #cases = new Map<PeerId, Case>();
  readonly #quorum: AccuserQuorum;
  readonly #desertion = new Desertion();
  /** When each peer that was listed as dead has come back. */
  readonly #returnedAt = new Map<PeerId, number>();
  #nextReviewAt = Number.NEGATIVE_INFINITY;

  constructor(
    self: ComponentSelf,
    config: DirectoryConfig,
    sources: SuspicionSources,
    io: ComponentContext<SuspicionEvent>,
  ) {
    this.#self = self;
    this.#config = config;
    this.#sources = sources;
    this.#io = io;
    this.#quorum = new AccuserQuorum(self, config, sources, this.#cases);
    this.connectivity = new Connectivity(sources.keepalive);
    this.#timer = io.timers.add("judge-suspects", (now) => this.timeout(now));
  }

  /** Whether there is a suspect whose process no accuser has found gone. */
  get hasSilentSuspect(): boolean {
    for (const { accusations } of this.#cases.values()) if (!accusations.some(saysGone)) return true;
    return false;
  }

  /** Whether enough accusers say that a peer's process is gone. */
  isReportedGone(id: PeerId): boolean {
    return (this.#cases.get(id)?.goneAt ?? never) !== never;
  }

  /** Whether enough peers accuse a peer. */
  hasEnoughAccusers(now: number, id: PeerId): boolean {
    const one = this.#cases.get(id);
    return one !== undefined && this.#quorum.isAgreed(now, decisive(one));
  }

  /**
   * Whether a suspect stays listed only because this peer is cut off, which can last for minutes. Also true for a peer
   * that is not suspect.
   */
  isVerdictDelayed(now: number, id: PeerId): boolean {
    const one = this.#cases.get(id);
    if (one === undefined) return true;
    return one.agreedAt === undefined && now >= one.since + one.maxPauseMs && this.connectivity.isCutOff(now);
  }

  /**
   * Schedules a probe of the seeds, because a neighbor is silent or lost. If all neighbors stay silent, the probe is
   * sent even though no peer is accused yet.
   */
  scheduleSeedProbe(now: number): void {
    this.#timer.setBy(Math.max(now, this.connectivity.seedProbeAt));
  }

  /** @param checkedSince - when the check began that has found this evidence */
  accuse(now: number, record: PeerRecord, evidence: Evidence, checkedSince = now): void {
    const { id: subject, incarnation } = record;
    const accusation = this.#self.signatures.sign({ subject, incarnation, accuser: this.#self.contact.id, evidence });
    const isNews = this.onAccusation(now, accusation, undefined);
    const one = this.#cases.get(subject);
    if (one?.incarnation !== incarnation) return;
    if (isNews) one.accusedAt = now;
    else this.#accuseAgain(now, record, one, accusation, checkedSince);
    if (isNews && saysGone(accusation)) this.#recountWitnesses(now);
  }

  /** A peer that has left or was found gone is no witness, so the cases that waited for it may have a quorum now. */
  #recountWitnesses(now: number): void {
    if (this.#sources.members.isLarge) return;
    for (const one of this.#cases.values())
      if (one.goneAt === never && this.#quorum.isGone(now, one.accusations)) this.#schedule(now, one);
  }

  /**
   * Gossips this peer's accusation again if a neighbor has connected since. Accusations made during an outage have
   * reached nobody, so each peer would otherwise wait for a quorum that exists already.
   *
   * An outage makes living peers look dead too. So a check counts only if it began after the suspect has had time to
   * return, and an earlier one is repeated. Silence never counts if the suspect has declared pauses, because a pause may
   * have begun long after the first accusation.
   */
  #accuseAgain(now: number, record: PeerRecord, one: Case, accusation: Accusation, checkedSince: number): void {
    const linkedAt = Math.min(...this.#io.neighbors.map(({ since }) => (since >= one.accusedAt ? since : never)));
    if (linkedAt === never || (accusation.evidence === "silent" && one.maxPauseMs > 0)) return;
    if (checkedSince >= linkedAt + returnMs) {
      one.accusedAt = now;
      this.#io.emit(now, { type: "accused", record, accusation, accusations: one.accusations, from: undefined });
    } else if (one.agreedAt === undefined) {
      one.checkAt = Math.max(now, linkedAt + returnMs);
      this.#reviewBy(one.checkAt);
    }
  }

  /** Adds an accusation. It must be about the newest record of its subject. @returns whether it is news */
  onAccusation(now: number, accusation: Accusation, from: Neighbor | undefined): boolean {
    const { members } = this.#sources;
    const record = members.get(accusation.subject);
    if (record === undefined) return false;
    const accusations = members.isPresent(record.id) ? this.#add(now, accusation) : this.#addLate(accusation);
    if (accusations === undefined) return false;
    this.#io.emit(now, { type: "accused", record, accusation, accusations, from });
    // If this completes a quorum with an accusation that only this peer knows, the others need that one too.
    const one = this.#cases.get(record.id);
    const own = accusations.find(({ accuser }) => accuser === this.#self.contact.id);
    if (from !== undefined && one !== undefined && own !== undefined && this.#quorum.isAgreed(now, decisive(one)))
      this.#accuseAgain(now, record, one, own, now);
    // Only the peer that has tested a newcomer's address can keep the others from taking its NAT for a lost machine. A
    // check of its own might end after their verdict, so it reports silence at once, which grants the declared pause.
    const knowsOfNat = one?.mayHideNat && this.#sources.untested.hasFailed(record.id);
    if (knowsOfNat && own === undefined && accusations.every(saysUnresponsive)) this.accuse(now, record, "silent");
    return true;
  }

  /**
   * A suspect has passed this peer's health check. The accusations against it are dropped, and count again only if
   * other peers repeat them.
   */
  onCheckPassed(now: number, record: PeerRecord): void {
    const one = this.#cases.get(record.id);
    if (one?.incarnation !== record.incarnation) return;
    if (one.goneAt !== never) this.damping.onRefuted(now, record.id, true);
    this.#cases.delete(record.id);
    this.#io.emit(now, { type: "cleared", record });
  }

  /** A peer has renewed its record. Earlier accusations no longer count. */
  onRecordRenewed(now: number, record: PeerRecord, hasRestarted: boolean): void {
    if (record.hasLeft && this.#io.neighbors.some(({ contact }) => contact.id === record.id))
      this.#desertion.onNeighborLeft(now);
    if (record.hasLeft) this.#recountWitnesses(now);
    const one = this.#cases.get(record.id);
    if (one === undefined) return;
    this.#cases.delete(record.id);
    // If a declared pause explains the accusations, they were no mistake and must not slow down other cases.
    if (record.hasLeft || decisive(one).length === 0) return;
    const { id } = this.#self.contact;
    const wasWrong = one.accusations.some(({ accuser, evidence }) => accuser === id && evidence !== "refused");
    if (wasWrong) this.damping.onOwnAccusationRefuted(now);
    if (hasRestarted || one.agreedAt === undefined) return;
    this.damping.onRefuted(now, record.id, this.#quorum.isGone(now, one.accusations));
  }

  /** A peer that was listed as dead is alive again. */
  onReturned(now: number, id: PeerId): void {
    lruSet(this.#returnedAt, id, now, returnedMax);
  }

  clear(): void {
    this.#cases.clear();
    this.#timer.clear();
  }

  /** Decides the cases that are due, and asks for checks of suspects with too few accusers. */
  timeout(now: number): void {
    this.#probeSeedsIfDue(now);
    this.#nextReviewAt = now + Math.floor(this.#cases.size / casesPerPauseMs);
    for (const [id, one] of this.#cases) {
      const record = this.#sources.members.get(id);
      if (this.connectivity.isCutOff(now)) one.hearingSince = now;
      // A refutation may be queued behind bulk data, so a transfer extends the deadline, but only up to a limit.
      // Otherwise a peer that never refutes could stay forever.
      if (now - one.since < unheardFactor * suspicionMaxMs)
        one.progressAt = Math.max(one.progressAt, this.#sources.links.lastProgressWith(id));
      let deadline = Math.max(this.#deadlineOf(now, one), one.ownCheck?.until ?? longAgo);
      if (record !== undefined && deadline <= now && one.ownCheck === undefined && this.#mayBeUnheard(one)) {
        deadline = this.#io.load.after(now, ownCheckMs);
        one.ownCheck = { since: now, until: deadline };
        this.#io.emit(now, { type: "check-needed", record });
      }
      if (record !== undefined && this.#wasHeardDuringCheck(id, one)) this.onCheckPassed(now, record);
      else if (record === undefined || deadline <= now) {
        this.#cases.delete(id);
        if (!this.#sources.members.isPresent(id)) continue;
        this.#io.emit(now, { type: "died", record: record!, accusations: one.accusations });
      } else {
        if (one.checkAt <= now) {
          one.checkAt = this.#nextCheckAt(now);
          // Recheck the quorum: the peer whose accusation was awaited may have died or left.
          if (one.agreedAt === undefined && this.#quorum.isAgreed(now, one.accusations)) this.#schedule(now, one);
          if (this.#mustCheck(now, one)) this.#io.emit(now, { type: "check-needed", record });
          else if (this.#hasLostAccusers(one)) this.onCheckPassed(now, record);
          else this.#repeat(now, record, one);
        }
        this.#reviewBy(Math.min(one.checkAt, deadline));
      }
    }
  }

  #reviewBy(at: number): void {
    this.#timer.setBy(Math.max(at, this.#nextReviewAt));
  }

  /** Probes the seeds while all peers are silent, until one is heard again or none is left. */
  #probeSeedsIfDue(now: number): void {
    const { connectivity } = this;
    if (this.#sources.members.present === 1) return;
    const isDue = now >= connectivity.seedProbeAt;
    if (isDue) {
      connectivity.onSeedProbeDue(now);
      this.#io.emit(now, { type: "peers-silent" });
    }
    if (connectivity.isProbingSeeds || this.#cases.size > 0) this.scheduleSeedProbe(now);
  }

  /**
   * Adds an accusation of a dead peer, if it is the first to say that the peer was unresponsive. Distant peers often
   * decide first and know only of silence. The difference matters to flap damping.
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
      const maxPauseMs = maxPauseMsOf(this.#sources.members.get(subject)!);
      const { untested } = this.#sources;
      const checkAt = this.#nextCheckAt(now);
      const unagreed = { accusations: [], agreedAt: undefined, firstAgreedAt: never, goneAt: never, goneGraceMs: 0 };
      one = {
        ownCheck: undefined,
        incarnation,
        since: now,
        maxPauseMs,
        isUntested: now < untested.until(subject) && now >= untested.until(this.#self.contact.id),
        mayHideNat: maxPauseMs > 0 && now < untested.until(subject) + suspicionMaxMs,
        ...unagreed,
        checkAt,
        repeatAt: now + repeatAfterMs,
        accusedAt: never,
        hearingSince: now,
        progressAt: now,
      };
      this.#cases.set(subject, one);
    }
    const { accusations } = one;
    const own = accusations.findIndex((other) => other.accuser === accuser);
    if (own < 0 && accusations.length < accusersMax) accusations.push(accusation);
    else if (own < 0 && one.mayHideNat && saysSilent(accusation) && accusations.every(saysUnresponsive))
      accusations[accusersMax - 1] = accusation;
    else {
      // Only the peer that has tested a newcomer's address knows that it is behind NAT, and that peer reports `silent`.
      // `decisive` relies on this accusation, so it enters even a full list, and no `unresponsive` displaces it.
      if (own < 0 && one.mayHideNat && !saysGone(accusation)) return undefined;
      // Stronger evidence replaces weaker even when the list is full, as when a frozen process is killed.
      const index = own >= 0 ? own : accusations.findIndex((other) => outweighs(accusation, other));
      if (index < 0 || !outweighs(accusation, accusations[index]!)) return undefined;
      accusations[index] = accusation;
    }
    this.#schedule(now, one);
    return accusations;
  }

  /** Starts the suspect's grace period if there are enough accusers. */
  #schedule(now: number, one: Case): void {
    if (this.#quorum.isAgreed(now, one.accusations)) {
      one.agreedAt = now;
      one.firstAgreedAt = Math.min(one.firstAgreedAt, now);
      if (one.goneAt === never && this.#quorum.isGone(now, one.accusations)) {
        one.goneAt = now;
        one.goneGraceMs = this.#io.delays.pathTimeoutMs(this.#config.refusedGraceMs, refutationTrips);
        this.#verifyRefusal(now, one);
      }
    }
    this.#reviewBy(Math.max(now, Math.min(this.#deadlineOf(now, one), one.checkAt)));
  }

  /**
   * One lost packet can delay a refutation beyond the short grace period. A dial to a closed port costs no handshake,
   * so each peer verifies the refusal meanwhile.
   */
  #verifyRefusal(now: number, { accusations }: Case): void {
    const record = this.#sources.members.get(accusations[0]!.subject)!;
    const isSecondHand = accusations.every(
      ({ accuser, evidence }) => evidence === "refused" && accuser !== this.#self.contact.id,
    );
    if (isSecondHand && !isUndialable(record)) this.#io.emit(now, { type: "check-needed", record });
  }

  /** When a suspect is dead unless it refutes. */
  #deadlineOf(now: number, one: Case): number {
    const { since, agreedAt, firstAgreedAt, goneAt, progressAt, maxPauseMs, accusations } = one;
    const { delays, load } = this.#io;
    const pauseEndsAt = this.#isPauseRuledOut(now, one) ? since : load.after(since, maxPauseMs);
    if (agreedAt === undefined) {
      // Checks cannot succeed while this peer is overloaded or cut off, so both extend the deadline.
      const after = (start: number, timeoutMs: number): number =>
        load.after(start, load.scale(timeoutMs, now - suspicionMaxMs / 2));
      const start = Math.max(one.hearingSince, progressAt);
      // The last survivor accuses late, because it first suspects its own network and must run all checks itself. So
      // its timeout counts from when all peers fell silent. While any peer is heard, the usual deadline comes first.
      const asLastAt = Math.max(after(this.connectivity.silentSince, suspicionMaxMs), after(start, lastSuspicionMinMs));
      const latestAt = load.after(since, unheardFactor * suspicionMaxMs);
      return Math.max(pauseEndsAt, Math.min(latestAt, asLastAt, after(start, this.#unconfirmedMs(one))));
    }
    const { silentGraceMs } = this.#config;
    const isGone = goneAt !== never;
    const graceMs = isGone ? one.goneGraceMs : delays.pathTimeoutMs(silentGraceMs, refutationTrips);
    const silentSince = Math.max(firstAgreedAt, progressAt);
    const silentMs = delays.timeoutMs(accusations[0]!.subject, silentSince, silentGraceMs, refutationTrips);
    const usualAt = isGone
      ? Math.max(load.afterTurns(goneAt, graceMs, goneTurns), this.#desertion.waitsUntil(goneAt))
      : Math.max(pauseEndsAt, load.afterTurns(silentSince, silentMs, silentTurns));
    const factor = this.damping.factor(now, isGone, this.#sources.members.possibleAccusers);
    return factor === 1 ? usualAt : Math.max(usualAt, load.after(agreedAt, Math.min(doubtMaxMs, graceMs * factor)));
  }

  /**
   * Whether the evidence shows that a suspect is not just stalling. That takes a quorum, because one accuser may have a
   * bad path to it. A peer that hears no other peer can't get a quorum, so it goes by the accusations that it has.
   */
  #isPauseRuledOut(now: number, one: Case): boolean {
    const evidence = decisive(one);
    if (this.#quorum.isAgreed(now, evidence)) return true;
    return evidence.length === one.accusations.length && this.connectivity.arePeersSilent(now);
  }

  /**
   * The timeout for a suspect without a quorum of accusers. As in Lifeguard, it falls from `suspicionMaxMs` to the
   * grace period with the logarithm of the number of accusers.
   */
  #unconfirmedMs({ accusations }: Case): number {
    const { silentGraceMs } = this.#config;
    const share = Math.log(accusations.length) / Math.log(silentAccusersMin);
    const spanMs = Math.max(0, suspicionMaxMs - silentGraceMs);
    return silentGraceMs + Math.round(spanMs * Math.max(0, 1 - share));
  }

  /**
   * Whether this peer should check a suspect itself. Dials from all peers would slow a busy suspect further, so usually
   * only a few random peers check. But after false reports that peers are gone, every peer checks, because such a
   * report may never reach the accused, which then can't refute it.
   */
  #mustCheck(now: number, one: Case): boolean {
    const { accusations, agreedAt, since, hearingSince } = one;
    const { possibleAccusers } = this.#sources.members;
    // After so long without a refutation or a quorum, the accusation may have reached only some peers, and not the
    // accused.
    const isStale = agreedAt === undefined && now - since >= this.#unconfirmedMs(one) / 2;
    if (isStale && hearingSince < now) return true;
    if (this.#quorum.isGone(now, accusations) && this.damping.factor(now, true, possibleAccusers) > 1) return true;
    return possibleAccusers <= accusersMax || this.#io.random.below(possibleAccusers) < accusersMax;
  }

  /**
   * Gossips unconfirmed accusations once more. While a fleet starts, peers drop accusations that involve peers they
   * don't know yet, and anti-entropy does not detect that.
   */
  #repeat(now: number, record: PeerRecord, one: Case): void {
    if (one.agreedAt !== undefined || now < one.repeatAt) return;
    one.repeatAt = never;
    const { accusations } = one;
    for (const accusation of accusations) {
      this.#io.emit(now, { type: "accused", record, accusation, accusations, from: undefined });
    }
  }

  /** Whether all accusers have died or left. No peer forwards their accusations, so the suspect could never refute. */
  #hasLostAccusers({ accusations, agreedAt }: Case): boolean {
    return agreedAt === undefined && !accusations.some(({ accuser }) => this.#sources.members.isPresent(accuser));
  }

  /**
   * Whether a silent suspect's quorum rests on accusations that may not reach it in time for a refutation. A partition
   * makes one side accuse living peers of the other, and in a large network those are many hops away. So an accuser is
   * doubtful if this peer:
   * - No longer lists it. Other peers drop its accusations.
   * - Has only just listed it, because one of the two has joined or returned. Its accusation may be from a partition.
   */
  #mayBeUnheard({ accusations, agreedAt, firstAgreedAt, goneAt }: Case): boolean {
    const { members, untested } = this.#sources;
    if (!members.isLarge || agreedAt === undefined || goneAt !== never) return false;
    const newUntil = (id: PeerId): number =>
      Math.max(untested.until(id), (this.#returnedAt.get(id) ?? longAgo) + returnMs);
    const isDoubtful = ({ accuser }: Accusation): boolean =>
      !members.isPresent(accuser) || firstAgreedAt < newUntil(accuser);
    const doubtful = accusations.filter(isDoubtful).length;
    return doubtful > 0 && accusations.length - doubtful < silentAccusersMin;
  }

  /** On a full uplink, a suspect's answer to the check can be late. Any other frame shows as well that it is not silent. */
  #wasHeardDuringCheck(id: PeerId, { ownCheck, goneAt }: Case): boolean {
    return ownCheck !== undefined && goneAt === never && this.#sources.links.wasHeardSince(id, ownCheck.since);
  }

  #nextCheckAt(now: number): number {
    const spreadMs = Math.min(15_000, Math.max(2_000, this.#sources.members.possibleAccusers * checkSpacingMs));
    return now + checkAfterMs + this.#io.random.below(spreadMs);
  }
}

/**
 * The accusations that count without waiting for the suspect's `maxPauseMs` to pass. If the suspect has set that
 * option, accusations of mere silence are excluded.
 *
 * Unanswered dials normally show that its machine is lost. But a newcomer may stall before it has learned that it is
 * behind NAT. Only the peer that has tested its address knows that, and reports mere silence. So for a newcomer,
 * unanswered dials count only if all accusers agree.
 */
function decisive({ accusations, maxPauseMs, mayHideNat }: Case): readonly Accusation[] {
  if (mayHideNat && accusations.some(saysSilent)) return accusations.filter(saysGone);
  return maxPauseMs === 0 ? accusations : accusations.filter(({ evidence }) => evidence !== "silent");
}

const weights: Readonly<Record<Evidence, number>> = { refused: 2, replaced: 2, unresponsive: 1, silent: 0 };

/** Whether `one` has stronger evidence than `other`, and may therefore replace it. */
export function outweighs(one: Accusation, other: Accusation): boolean {
  return weights[one.evidence] > weights[other.evidence];
}

function saysSilent({ evidence }: Accusation): boolean {
  return evidence === "silent";
}

/** Whether the accuser received messages from the accused, but no answers. */
export function saysUnresponsive({ evidence }: Accusation): boolean {
  return evidence === "unresponsive";
}

/** Whether an accusation is about this incarnation of the record. */
export function isAbout({ subject, incarnation }: Accusation, record: PeerRecord): boolean {
  return subject === record.id && incarnation === record.incarnation;
}
