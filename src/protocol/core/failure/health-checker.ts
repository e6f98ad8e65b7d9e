/**
 * Checks whether a peer answers, on a pooled or a new connection, and accuses it if not.
 *
 * Keepalive probes only neighbors, but a health check can reach any peer. One starts when:
 * - A neighbor's link breaks, or the neighbor stops answering. If the check fails, other neighbors check the peer too
 *   (SWIM's indirect probes), which tells a dead peer from a bad path.
 * - A neighbor asks for it, as after a missed heartbeat, or too few peers accuse a suspect.
 * - The periodic *sweep* over all members reaches the peer. After a mass failure, some dead peers have no live neighbor
 *   to notice. The sweep prefers pooled connections, and seldom dials unless this peer has witnessed a death.
 *
 * An overloaded peer is silent too, and more checks would make that worse. So checks on behalf of others are
 * rate-limited, and silence alone starts further checks only for a peer that sends heartbeats, which an overloaded one
 * does not.
 */

import { lruSet } from "../collections/lru.ts";
import type { ComponentContext } from "../component.ts";
import type { DirectoryConfig, PeerConfig } from "../config.ts";
import type { DownReason, LinkId } from "../effects.ts";
import { acceptMs, isChannel } from "../links/channel-mux.ts";
import type { ConnectionPool } from "../links/connection-pool.ts";
import { type HelloSelf, isOfSameNetwork } from "../links/hello.ts";
import type { Keepalive } from "../links/keepalive.ts";
import { type Exchange, PendingExchanges } from "../links/pending-exchanges.ts";
import type { Address } from "../model/address.ts";
import type { Contact, Neighbor, PeerId } from "../model/identity.ts";
import { smallNetworkMax } from "../model/members.ts";
import type { Message, Summary } from "../model/message.ts";
import type { Evidence, PeerRecord } from "../model/record.ts";
import { isUndialable, maxPauseMsOf } from "../model/reserved-tags.ts";
import { nearly, sample } from "../random.ts";
import { type IdleDetector, idleFactor } from "../timing/idle-detector.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import { never, type Timer } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";
import { type Suspicion, type SuspicionSources, suspicionMaxMs } from "./suspicion.ts";

/** A checked peer sent the digest of its member list. */
export interface HealthCheckEvent {
  readonly type: "compared";
  readonly record: PeerRecord;
  readonly theirs: Summary;
}

/** Result of the last successful check of a peer. */
export interface Sighting {
  readonly seenAt: number;
  readonly rttMs: number;
}

/** What the health checker reads from other components. */
export interface HealthCheckSources extends SuspicionSources {
  readonly suspicion: Suspicion;
  readonly keepalive: Keepalive;
  readonly idleDetector: IdleDetector;
  readonly links: Pick<ConnectionPool, "isConnecting" | "isPooledTo" | "lastProgressWith" | "wasHeardSince">;
}

interface Check extends Exchange {
  readonly record: PeerRecord;
  readonly begunAt: number;
  /** If this check fails, neighbors are asked to check the peer too. */
  isUrgent: boolean;
  /** Whether the checked peer was a neighbor, so that this peer saw the failure itself. */
  isFirstHand: boolean;
  /** The peer was active a moment ago. If it can't be dialed now, it is unresponsive rather than silent. */
  wasActive: boolean;
  /** Whether to compare member lists with the peer after it answers. */
  isComparing: boolean;
  /** Whether only the sweep has asked for this check, without any sign of failure. */
  isRoutine: boolean;
  /** Whether the checked peer's machine has left all dials unanswered. */
  isUnreachable: boolean;
  /** Connections that the other side has closed before its hello. */
  hangUps: number;
  redialAt: number;
  greetedAt: number;
}

const checksMax = 16;
/** Limit for the dials of one check. The kernel resends a lost SYN only after a second, so dialing again is faster. */
const dialsMax = 3;
/** The minimum timeout of a check, in round trips. A dial takes four, and a reverse dial three times as many. */
const checkTrips = 6;
const callFactor = 3;
/** Size limit for the caches of successful checks and of dialed addresses. */
const sightingsMax = 4_096;
/** A peer gets this many times `checkTimeoutMs` to find out that its address can't be dialed, and to announce that. */
const untestedFactor = 3;
/** If a connection closes before the hello, the redial waits for this fraction of `checkTimeoutMs`. */
const hangUpShare = 1 / 8;
const indirectProbesMax = 3;
/**
 * The sweep runs fast for this many steps after the last death that this peer has witnessed. One death costs the network
 * a few dozen checks. The steps of several deaths don't add up: once no more deaths are found, they would only dial
 * living peers, and each such dial costs a handshake.
 */
const hurriedSteps = 8;
/** In a large network, only one regular sweep step in this many may open a new connection. */
const turnsPerDial = 4;
/** Factor for the sweep's interval while it runs faster. */
const hurryShare = 1 / 8;
/**
 * A check usually follows a missed probe, which has already given the peer time to answer. Without such a probe, the
 * timeout is multiplied by this factor, which makes it 1.8 s by default.
 */
const unprobedFactor = 1.5;
/** A busy peer is slow to accept connections, so a routine check of the sweep waits this many times as long. */
const routineFactor = 4;
/** Member list entries that one step of the sweep may skip. */
const stepsMax = 64;

/**
 * Whether it is safe to ask other peers for a check as soon as a neighbor misses a heartbeat.
 *
 * A silent neighbor normally has the timeout of a probe to answer, and then that of a check. A peer that is asked
 * starts its check without waiting for a probe. If that check ended sooner, a shorter stall would get the neighbor
 * declared dead. So the probe timeout must fit into the time that {@link unprobedFactor} adds. It must also be shorter
 * than `acceptMs`, after which a check redials and restarts its timeout: a restart before the missed probe would add no
 * time.
 */
export function doChecksCoverProbe({ directory, links }: Pick<PeerConfig, "directory" | "links">): boolean {
  const { probeTimeoutMs } = links;
  return probeTimeoutMs < acceptMs && probeTimeoutMs <= (unprobedFactor - 1) * directory.checkTimeoutMs;
}

const silences: ReadonlySet<DownReason> = new Set(["timeout", "unreachable", "reset", "closed"] as const);

/**
 * Runs one peer's health checks.
 *
 * A check is `dialing`, then `greeting` until the peer's hello proves it alive. A check of the sweep continues to
 * `asked`, to compare member list digests. Each peer has at most one check, which later requests join. A failed check
 * only accuses: {@link Suspicion} decides who is dead.
 *
 * Specification: docs/internals/protocol/directory.md, "Health checks".
 */
export class HealthChecker extends PendingExchanges<Check, HealthCheckEvent> {
  readonly #writable: Writable<HealthChecker> = this;
  /** Checks begun since the start. */
  readonly checkCount: number = 0;
  readonly #config: DirectoryConfig;
  readonly #sources: HealthCheckSources;
  readonly #sweepTimer: Timer;
  readonly #sightings = new Map<PeerId, Sighting>();
  /**
   * The peer last dialed at each address, and a rate limit for dialing a different one there. An attacker could invent
   * many peers at a victim's address, to have it flooded with checks. A crash loop also leaves many ids at one address,
   * so the limit is lifted if the address accepts no connection, or a peer of this network answers there.
   */
  readonly #dials = new Map<Address, { readonly id: PeerId; readonly changes: TokenBucket }>();
  #isSweepOffset = false;
  /** Remaining sweep steps at the fast rate. */
  #hurried = 0;
  #isRunning = false;

  constructor(
    config: DirectoryConfig,
    self: HelloSelf,
    sources: HealthCheckSources,
    io: ComponentContext<HealthCheckEvent>,
  ) {
    super("expire-checks", config.checkTimeoutMs, self, io);
    this.#config = config;
    this.#sources = sources;
    this.#sweepTimer = io.timers.add("check-next-peer", (now) => this.#sweep(now));
  }

  start(now: number): void {
    this.#isRunning = true;
    this.onPeerAppeared(now, this.self.contact);
    if (this.#config.directory === "full") this.#sweepTimer.set(now + this.#sweepPauseMs(now));
  }

  /** Ends all checks, and starts no new ones. */
  leave(): void {
    this.#isRunning = false;
    this.closeAll();
  }

  sightingOf(id: PeerId): Sighting | undefined {
    return this.#sightings.get(id);
  }

  /**
   * A peer has joined or moved, and may not know yet that it is behind NAT. So failed dials to it don't count for a
   * while. If it dies meanwhile, peers with links to it still notice.
   */
  onPeerAppeared(now: number, { id }: Contact): void {
    const testMs = untestedFactor * this.#config.checkTimeoutMs;
    const until = this.io.delays.deadline(undefined, now, testMs);
    this.#sources.untested.add(id, until, now + testMs);
    // While this peer is joining, it may not have detected its own NAT either, so extend its grace period too.
    if (!this.#sources.isDirectoryKnown()) this.#sources.untested.add(this.self.contact.id, until);
  }

  // Reasons for a check

  /** Checks a neighbor that is silent, or whose link has failed. `wasActive`: the peer was active a moment ago. */
  check(now: number, id: PeerId, wasActive = false): void {
    const { members } = this.#sources;
    const record = members.get(id);
    // A recently active peer is checked even if it was already declared dead, because its accusers may not know that it
    // is unresponsive rather than silent.
    const isOfUse = members.isPresent(id) || wasActive;
    if (record === undefined || !isOfUse) return;
    // A former neighbor is a real peer, so the rate limit against invented peers must not block its check.
    this.#dials.delete(record.address);
    const check = this.#begin(now, record);
    if (check === undefined) return;
    check.isUrgent = check.isFirstHand = true;
    check.wasActive ||= wasActive;
  }

  /**
   * Accuses a neighbor that has missed a probe here and failed another peer's check. This peer's own check continues,
   * and may still reach it or find stronger evidence.
   */
  confirmSilence(now: number, id: PeerId): void {
    const check = this.all.find(({ record }) => record.id === id);
    if (check !== undefined) this.#onCheckFailed(now, { ...check, isUrgent: false }, "silent");
  }

  /**
   * Asks all other neighbors to check a neighbor that has missed its probe turn. A verdict needs three accusers, and
   * the others would notice the silence only when their own heartbeat is due, which can be seconds later.
   */
  askNeighborsToCheck(id: PeerId): void {
    for (const { contact, link } of this.io.neighbors)
      if (contact.id !== id) this.io.send(link, { type: "probe-request", subject: id });
  }

  /** Another component could not dial a peer that should be present. */
  onDialFailed(now: number, { id, address }: Contact, reason: DownReason): void {
    const { members } = this.#sources;
    const record = members.get(id);
    if (record === undefined || record.address !== address || !members.isPresent(id) || !this.#isRunning) return;
    if (reason !== "refused" && reason !== "timeout") return;
    if (this.#defersUntested(now, record, reason === "refused" ? "refused" : "silent")) return;
    if (reason === "refused") this.#accuse(now, record, "refused", true);
    // If many dials time out together, the cause is most likely this peer's path, or a relay.
    else if (this.all.length === 0) this.probe(now, id, { indirect: true });
  }

  /**
   * Checks a peer that others find silent, or to which a dial has timed out, as soon as the rate limit permits.
   *
   * @param how - `indirect`: whether neighbors are asked to check it too if this check fails. `notBefore`: the earliest
   * start time
   */
  probe(
    now: number,
    id: PeerId,
    { indirect, notBefore }: { readonly indirect: boolean; readonly notBefore?: number },
  ): void {
    const { members } = this.#sources;
    const record = members.get(id);
    if (record === undefined || !members.isPresent(id) || id === this.self.contact.id) return;
    const start = (then: number): boolean => {
      // Skip the check if the peer has renewed its record, died or left during the wait for a permit.
      const check = members.get(id) === record && members.isPresent(id) && this.#begin(then, record, unprobedFactor);
      if (!check) return false;
      check.isUrgent ||= indirect;
      return true;
    };
    if (notBefore === undefined && this.all.some((check) => check.record.id === id)) start(now);
    else this.io.admission.dials.request(now, id, "check", start, notBefore);
  }

  /**
   * A seed has answered. If this peer has long been without any neighbor, it may be the last one alive. Then no news of
   * deaths can come, and the sweep would take minutes, so it checks all peers that it does not suspect yet.
   */
  onSeedAnswered(now: number): void {
    const { members, suspicion } = this.#sources;
    if (this.io.neighbors.length > 0 || !suspicion.connectivity.arePeersSilent(now)) return;
    for (const { id } of members.records()) {
      if (members.statusOf(id) === "alive") this.probe(now, id, { indirect: false });
    }
  }

  override remove(check: Check): void {
    this.io.admission.dials.release(this.io.clock.now, check.record.id);
    super.remove(check);
  }

  /** Speeds up the sweep after a death or a sign of a partition, because more peers may be affected. */
  speedUpSweep(now: number, turns = hurriedSteps): void {
    this.#hurried = Math.max(this.#hurried, turns);
    this.rescheduleSweep(now);
  }

  /** Brings the next sweep step forward, because something has changed after an idle period. */
  rescheduleSweep(now: number): void {
    if (this.#sweepTimer.isOn) this.#sweepTimer.setBy(now + this.#sweepPauseMs(now));
  }

  // Links

  override linkUp(now: number, link: LinkId): void {
    super.linkUp(now, link);
    const check = this.on(link);
    if (check === undefined) return;
    check.redialAt = never;
    // A channel comes up together with its hello, so its round trip is measured from the start of the check.
    if (!isChannel(link)) check.greetedAt = now;
    // Restart the timeout: the handshake shows progress, and a slow peer needs as long again for its hello.
    if (check.hangUps === 0) this.wait(now, check, check.timeoutMs);
    this.setTimer();
  }

  /**
   * Redials if the connection closes before the hello. The cause may be a proxy in front of a dead peer, or a live peer
   * at its connection limit. Repeated hang-ups count only as silence, which leaves a live peer time to refute.
   */
  override linkDown(now: number, link: LinkId, reason: DownReason): void {
    const check = this.on(link);
    if (check === undefined || reason !== "closed" || check.state === "asked" || ++check.hangUps >= dialsMax) {
      super.linkDown(now, link, reason);
      return;
    }
    check.links = check.links.filter((other) => other !== link);
    check.state = "dialing";
    check.redialAt = now + Math.ceil(this.#config.checkTimeoutMs * hangUpShare);
    // A proxy may have hung up while the peer is healthy, so this is no evidence that the peer is unresponsive.
    check.wasActive = false;
    this.setTimer();
  }

  receive(now: number, link: LinkId, message: Message): void {
    const check = this.on(link);
    if (check === undefined) return;
    const { record, state } = check;
    if (message.type === "hello" && isOfSameNetwork(this.self, message)) this.#dials.delete(record.address);
    if (state === "asked" || message.type !== "hello") {
      this.close(check);
      if (state === "asked" && message.type === "summary") {
        if (isChannel(link)) this.#slowDownSweep(now, message);
        this.io.emit(now, { type: "compared", record, theirs: message });
      }
    } else if (message.self.id !== record.id || !isOfSameNetwork(this.self, message)) {
      this.close(check);
      this.#onCheckFailed(now, check, "replaced");
    } else {
      if (check.isComparing) this.say(now, check, "asked", this.#sources.members.summary);
      else this.close(check);
      this.#onCheckPassed(now, check, message.epoch);
    }
  }

  /** Ends overdue checks, and dials again where no link is up yet. */
  override timeout(now: number): void {
    for (const check of this.all) {
      const dials = check.deadline > now ? [] : check.links.filter((link) => !isChannel(link));
      check.isUnreachable = dials.length > 0 && dials.every((link) => this.#sources.links.isConnecting(link));
    }
    super.timeout(now);
    for (const check of this.all) {
      if (check.redialAt > now) continue;
      // Under overload the peer is probably just slow, and dialing it three times would slow it further.
      if (check.links.length > 0 && !this.io.admission.takeHedge(now)) {
        check.redialAt = never;
        continue;
      }
      check.links = [...check.links, this.io.dial(check.record.address, check.record.id, true)];
      check.redialAt = check.links.length >= dialsMax ? never : now + Math.ceil((this.deadlineOf(check) - now) / 2);
    }
    this.setTimer();
  }

  protected override deadlineOf(check: Check): number {
    const { record, timeoutMs, begunAt, isFirstHand } = check;
    const { links } = this.#sources;
    const progressAt = Math.max(check.progressAt, links.lastProgressWith(record.id));
    const isLinked = links.isPooledTo(record.id);
    const trips = checkTrips * (isUndialable(record) && !isLinked ? callFactor : 1);
    // The kernel accepts connections even for a slow process, so allow for the peer's slowness only once connected.
    const slowPeer = this.isConnected(check) ? record.id : undefined;
    // Handshakes get a much longer timeout under load, which would delay the detection of a frozen peer. So it applies
    // only if the peer has been heard meanwhile, or a slow handshake is the only evidence against it.
    return (isFirstHand || isLinked || !this.isConnected(check)) && !links.wasHeardSince(record.id, begunAt)
      ? this.io.delays.deadline(slowPeer, progressAt, timeoutMs, trips)
      : this.io.delays.handshakeDeadline(record.id, progressAt, timeoutMs, trips);
  }

  protected override get nextAt(): number {
    return this.all.reduce((next, { redialAt }) => Math.min(next, redialAt), super.nextAt);
  }

  /** Checks the next present peer that is not a neighbor. */
  #sweep(now: number): void {
    const isHurried = this.#hurried > 0;
    if (isHurried) this.#hurried--;
    this.#sweepTimer.setWithSlack(now, now + this.#sweepPauseMs(now));
    // A suspicion can begin long after the stall that causes it, and needs to know whether the suspect was new at the
    // time. So these entries are kept beyond their grace period.
    this.#sources.untested.expire(now - suspicionMaxMs);
    const record = this.#nextInSweep();
    if (record === undefined || !(isHurried || this.#isAffordable(record.id))) return;
    // `#begin` clears `isRoutine` on a running check. A repeated sweep is no evidence of failure, so preserve it.
    const isRoutine = this.all.find((one) => one.record.id === record.id)?.isRoutine ?? true;
    const check = this.#begin(now, record, isHurried ? unprobedFactor : routineFactor);
    if (check === undefined) return;
    check.isRoutine = isRoutine;
    check.isUrgent = check.isComparing = true;
  }

  #isAffordable(id: PeerId): boolean {
    const { members, links } = this.#sources;
    if (members.present <= smallNetworkMax) return true;
    // A busy peer skips the sweep of a large network, because routine checks would keep it dialing.
    return this.io.admission.permits("optional") && (links.isPooledTo(id) || this.io.random.below(turnsPerDial) === 0);
  }

  /**
   * A dial to a new peer may fail only because it is behind NAT and has not announced its relays yet. But it may also
   * have died together with its only neighbors, so it is checked again later.
   *
   * @returns whether to ignore this failure
   */
  #defersUntested(now: number, record: PeerRecord, evidence: Evidence): boolean {
    if (isUndialable(record)) return false;
    const { members, untested } = this.#sources;
    const latestAt = Math.max(untested.until(record.id), this.io.delays.caughtUpAt(record.id));
    if (now >= latestAt) return false;
    // Load and a slow start delay a new peer's reachability test, so it may need extra time. But that time would also
    // keep the killed processes of a crash loop listed. After a refused dial, it is therefore granted only if the
    // network has peers behind NAT. After an unanswered dial, the extra time for load is always granted.
    const withoutNatAt = evidence === "silent" ? untested.until(record.id) : untested.unloadedUntil(record.id);
    const notBefore = [...members.records()].some(isUndialable) ? latestAt : withoutNatAt;
    if (now >= notBefore) return false;
    if (!this.io.admission.dials.isWaiting(record.id)) this.probe(now, record.id, { indirect: true, notBefore });
    return true;
  }

  // Steps of a check

  /** @returns the running check of this peer; undefined if a limit forbids a new one */
  #begin(now: number, record: PeerRecord, timeoutFactor = 1): Check | undefined {
    const timeoutMs = this.#config.checkTimeoutMs * timeoutFactor;
    const redialAt = now + Math.ceil(this.io.delays.timeoutMs(record.id, now, timeoutMs, checkTrips) / dialsMax);
    const known = this.all.find((check) => check.record.id === record.id);
    if (known !== undefined) {
      known.isRoutine = false;
      // Compare deadlines, not timeouts: load scales both timeouts, but not the time that has already passed.
      const isSooner = this.deadlineOf({ ...known, progressAt: now, timeoutMs }) < this.deadlineOf(known);
      if (timeoutMs < known.timeoutMs && isSooner) this.wait(now, known, timeoutMs);
      if (known.redialAt !== never) known.redialAt = Math.min(known.redialAt, redialAt);
      this.setTimer();
      return known;
    }
    if (!this.#isRunning || this.all.length >= checksMax) return undefined;
    const { id, address } = record;
    const dialed = this.#dials.get(address) ?? { id, changes: new TokenBucket(0.1, 2) };
    // Peers behind different NATs may have the same address.
    if (!isUndialable(record)) {
      if (dialed.id !== id && !dialed.changes.take(now, 1)) return undefined;
      lruSet(this.#dials, address, { id, changes: dialed.changes }, sightingsMax);
    }
    this.#writable.checkCount++;
    // This reuses a pooled connection if there is one. A killed peer has none left, so its dial is refused at once.
    return this.begin(now, this.io.dial(address, id), {
      record,
      begunAt: now,
      isUrgent: false,
      isFirstHand: false,
      wasActive: false,
      isComparing: false,
      isRoutine: false,
      isUnreachable: false,
      hangUps: 0,
      redialAt,
      greetedAt: now,
      timeoutMs,
    });
  }

  #onCheckPassed(now: number, { record, greetedAt }: Check, epoch: number): void {
    const { suspicion } = this.#sources;
    lruSet(this.#sightings, record.id, { seenAt: now, rttMs: now - greetedAt }, sightingsMax);
    // A reply from a restarted process does not clear the old one. The new one will send its own record.
    if (epoch === record.epoch) suspicion.onCheckPassed(now, record);
  }

  /** Turns a failed link into evidence. Rejected credentials and invalid frames don't count: something answered. */
  protected failed(now: number, check: Check, reason: DownReason): void {
    if (check.state === "asked") return;
    if (reason === "refused") {
      this.#dials.delete(check.record.address);
      this.#onCheckFailed(now, check, "refused");
    } else if (silences.has(reason)) {
      check.isUnreachable ||= reason === "unreachable";
      if (check.isUnreachable) this.#dials.delete(check.record.address);
      this.#onCheckFailed(now, check, "silent");
    }
  }

  #onCheckFailed(now: number, check: Check, evidence: Evidence): void {
    const { record, isUrgent, isRoutine, wasActive, isUnreachable, state, begunAt } = check;
    const { members, suspicion, keepalive, links, untested } = this.#sources;
    const { id, address, epoch } = record;
    const current = members.get(id);
    if (current?.address !== address || current.epoch !== epoch) return;
    if (isRoutine && this.#defersUntested(now, record, evidence)) return;
    // Every peer verifies a reported refusal. If each of them then accused the suspect too, they would all gossip, run
    // extra checks and report to the seeds. So once there is a quorum, only the suspect's former neighbors add
    // accusations.
    if (!check.isFirstHand && suspicion.isReportedGone(id)) return;
    // Without a neighbor no gossip comes, so only the sweep can find further deaths.
    const isGone = evidence === "refused" || (isUnreachable && isUndialable(current));
    if (isGone && this.io.neighbors.length === 0) this.speedUpSweep(now);
    // A peer that still sends data is only behind with its reading. If it never catches up, keepalive detects that.
    const wasHeard = links.wasHeardSince(id, begunAt);
    // If all neighbors are silent, the fault is probably local, so this peer normally accuses nobody. It still accuses
    // a peer that has set `maxPauseMs`, because messages are kept for such a peer only while it is a suspect. A paused
    // peer's machine still accepts connections, unless it is behind NAT.
    const mayBePaused =
      maxPauseMsOf(current) > 0 && (!isUnreachable || isUndialable(current) || untested.hasFailed(id));
    if (evidence !== "silent") this.#accuse(now, current, evidence, isUrgent, begunAt);
    else if (suspicion.damping.mayAccuse(now) && (mayBePaused || !keepalive.isIsolated)) {
      const neighbor = this.#neighbor(id);
      // A frozen process must count only as `silent`. Its kernel still accepts connections, so a dial that never
      // connects is what marks a peer as `unresponsive`.
      const isUndialed = maxPauseMsOf(current) > 0 ? !mayBePaused : wasActive && state === "dialing";
      const isUnresponsive = isUndialed || (neighbor !== undefined && keepalive.isUnresponsive(now, neighbor));
      if (isUnresponsive) this.#accuse(now, current, "unresponsive", isUrgent, begunAt);
      else if (!wasHeard) this.#accuse(now, current, "silent", isUrgent, begunAt);
    }
  }

  #accuse(now: number, record: PeerRecord, evidence: Evidence, isUrgent: boolean, checkedSince = now): void {
    const { suspicion } = this.#sources;
    suspicion.accuse(now, record, evidence, checkedSince);
    if (!isUrgent || suspicion.hasEnoughAccusers(now, record.id)) return;
    const others = this.io.neighbors.filter(({ contact }) => contact.id !== record.id);
    for (const { link } of sample(this.io.random, others, indirectProbesMax)) {
      this.io.send(link, { type: "probe-request", subject: record.id });
    }
  }

  #neighbor(id: PeerId): Neighbor | undefined {
    return this.io.neighbors.find(({ contact }) => contact.id === id);
  }

  #nextInSweep(): PeerRecord | undefined {
    const { members } = this.#sources;
    // Each peer starts its sweep at a random member. Otherwise all peers would check the oldest member first.
    if (!this.#isSweepOffset && members.present > 1) {
      this.#isSweepOffset = true;
      for (let skips = this.io.random.below(members.present); skips > 0; skips--) members.next();
    }
    for (let step = 0; step < stepsMax; step++) {
      const record = members.next();
      if (record === undefined) return undefined;
      const isWatched = record.id === this.self.contact.id || this.#neighbor(record.id) !== undefined;
      if (members.isPresent(record.id) && !isWatched) return record;
    }
    return undefined;
  }

  /**
   * Slows the sweep down if a pooled peer has the same member list. Connected peers notice each other's deaths anyway.
   */
  #slowDownSweep(now: number, { lower, upper }: Summary): void {
    const { members, idleDetector } = this.#sources;
    const own = members.summary;
    if (lower !== own.lower || upper !== own.upper || this.#hurried > 0) return;
    // An idle small network has slowed down already, and all of its peers are connected.
    const factor = idleFactor * (members.present <= smallNetworkMax ? idleDetector.factor(now) : 1);
    this.#sweepTimer.setWithSlack(now, now + nearly(this.io.random, this.#config.sweepIntervalMs * factor));
  }

  #sweepPauseMs(now: number): number {
    const { members, idleDetector } = this.#sources;
    const calmFactor = members.present > smallNetworkMax ? idleFactor : idleDetector.factor(now);
    const factor = this.#hurried > 0 ? hurryShare : calmFactor;
    return nearly(this.io.random, this.io.load.scale(this.#config.sweepIntervalMs * factor));
  }
}
