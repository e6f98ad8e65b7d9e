import { lastProgressAt, type PooledConnection, transferPauseMs } from "../links/connection.ts";
import type { PeerId } from "../model/identity.ts";
import { epochKey } from "../model/message.ts";
import type { PeerRecord } from "../model/record.ts";
import { longAgo, never } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";
import { fingerprintOf, type PeerProcess } from "./remote-process.ts";
import { type SequenceNumbers, Session, type SessionContext } from "./session.ts";

/** Limit for sessions with absent processes, which are kept to report losses. The longest absent are evicted first. */
const absentMax = 256;
/**
 * How many evicted sessions keep their sequence numbers. Without them, a returning process would lose or repeat frames.
 */
const forgottenMax = 100_000;
/** A process that publishes counts as present for this long, even if the member list does not say so yet. */
const unlistedGraceMs = 10_000;
/** How long the session with an ended process is kept, to recognize duplicates of its last batches. */
const endedMs = 60_000;

/**
 * Creates, finds and evicts sessions, and decides which processes receive broadcasts.
 *
 * A session is *present* while its process is in the member list, is a neighbor, or has just begun to publish.
 * Otherwise it is *absent*, and may be *forgotten* once idle. Presence is recomputed lazily after {@link invalidate}:
 * for all sessions, or in a large network only for those of the peers that have changed.
 *
 * Invariants:
 * - There is at most one session per ID and epoch.
 * - A reopened session never reuses an outgoing sequence number.
 *
 * Specification: docs/internals/protocol/sessions.md
 */
export class SessionTable {
  readonly #writable: Writable<SessionTable> = this;
  readonly #all = new Set<Session>();
  readonly all: ReadonlySet<Session> = this.#all;
  readonly ownFingerprint: number;
  /** The absent sessions that track losses, and the digest of all present processes, as of the last refresh. */
  readonly absent: readonly Session[] = [];
  readonly audience: number = 0;
  readonly #context: SessionContext;
  readonly #byId = new Map<PeerId, Session[]>();
  readonly #byLink = new WeakMap<PooledConnection, Session>();
  readonly #forgotten = new Map<string, SequenceNumbers>();
  /** The highest outgoing sequence number evicted from `#forgotten`. New sessions start above it. */
  #forgottenSeq = 0;
  #present: readonly Session[] = [];
  /** When all sessions must be scanned again. Until then, only those of `#changedPeers` can be stale. */
  #validUntil = longAgo;
  readonly #changedPeers = new Set<PeerId>();
  #changesSinceScan = 0;
  /** Whether to keep a session for every known process. That is needed only once this peer takes part in broadcasts. */
  #hasAll = false;

  constructor(context: SessionContext) {
    this.#context = context;
    this.ownFingerprint = fingerprintOf(context.self.contact.id, context.self.epoch);
  }

  /** The sessions with all processes of a peer. */
  ofPeer(id: PeerId): readonly Session[] {
    return this.#byId.get(id) ?? [];
  }

  find(id: PeerId, epoch: number): Session | undefined {
    const sessions = this.#byId.get(id);
    if (sessions !== undefined) for (const session of sessions) if (session.process.epoch === epoch) return session;
    return undefined;
  }

  /** Finds or begins the session with a process. */
  open(process: PeerProcess): Session {
    const known = this.find(process.id, process.epoch);
    if (known !== undefined) return known;
    const key = epochKey({ origin: process.id, epoch: process.epoch });
    const session = new Session(process, this.#context, this.#forgotten.get(key) ?? [this.#forgottenSeq, 0]);
    this.#forgotten.delete(key);
    this.#byId.set(process.id, [...this.ofPeer(process.id), session]);
    this.#all.add(session);
    this.invalidate(process.id);
    if (!session.isPresent) this.#context.checkBy(this.#context.io.clock.now);
    return session;
  }

  /** The session to which a frame on this link belongs. A newer link replaces a quiet one, which may be dead. */
  onLink(now: number, connection: PooledConnection): Session {
    let session = this.#byLink.get(connection);
    // The cached session of an absent process may have been evicted, so look it up again.
    if (session === undefined || !session.isPresent) {
      session = this.open({ ...connection.hello.self, epoch: connection.hello.epoch });
      this.#byLink.set(connection, session);
    }
    const { link } = session;
    if (link === undefined || (link.link < connection.link && now >= lastProgressAt(link) + transferPauseMs))
      session.attach(now, connection);
    return session;
  }

  /** All other processes that get this peer's broadcasts. */
  present(now: number): readonly Session[] {
    if (!this.#hasAll) this.invalidate();
    this.#hasAll = true;
    this.refresh(now);
    return this.#present;
  }

  /**
   * The member list or the neighbors have changed.
   *
   * @param id - the only peer that the change concerns. Default: any peer
   */
  invalidate(id?: PeerId): void {
    // Only a scan evicts sessions. One scan per n changes among n sessions keeps the amortized cost constant.
    if (id !== undefined && this.#context.members.isLarge && ++this.#changesSinceScan <= this.#all.size)
      this.#changedPeers.add(id);
    else this.#validUntil = longAgo;
  }

  /** Recomputes which processes are present, if the last result is stale. */
  refresh(now: number): void {
    if (now >= this.#validUntil) this.#scan(now);
    else if (this.#changedPeers.size > 0) this.#update(now);
  }

  /** The present sessions of the peers that pass a test. In a large network, this opens none with other peers. */
  presentAmong(now: number, isWanted: (id: PeerId) => boolean): Session[] {
    const { members, self } = this.#context;
    if (!members.isLarge) return this.present(now).filter(({ process }) => isWanted(process.id));
    for (const record of members.records())
      if (isWanted(record.id) && members.isPresent(record.id) && record.id !== self.contact.id) this.open(record);
    this.refresh(now);
    return this.#present.filter(({ process }) => isWanted(process.id));
  }

  /** Recomputes the presence of all sessions, and evicts those that are no longer needed. */
  #scan(now: number): void {
    if (this.#hasAll) for (const record of this.#context.members.records()) this.#openForBroadcasts(record);
    const neighbors = this.#openNeighbors();
    this.#validUntil = never;
    this.#changedPeers.clear();
    this.#changesSinceScan = 0;
    const [present, absent, changed]: [Session[], Session[], Session[]] = [[], [], []];
    for (const session of this.#all) {
      if (this.#updatePresence(now, session, neighbors)) changed.push(session);
      const { link, reliableOut } = session;
      const isIdle = session.reliableDueAt === never && !reliableOut.isParked && !session.isDialing;
      if (session.isPresent) present.push(session);
      else if (!isIdle) continue;
      else if (link === undefined && now - session.presentAt > endedMs && session.isOver) this.#forget(session);
      else absent.push(session);
    }
    // Evict sessions with a partly received payload last, because acknowledged slices cannot be retransmitted.
    const rankOf = ({ reliableIn }: Session): number => Math.sign(reliableIn.joiner.bytes);
    if (absent.length > absentMax) absent.sort((a, b) => rankOf(a) - rankOf(b) || a.presentAt - b.presentAt);
    for (const session of absent.splice(0, absent.length - absentMax)) this.#forget(session);
    this.#writable.absent = [...this.#all].filter(({ isPresent, tracksLosses }) => tracksLosses && !isPresent);
    this.#present = present.sort((a, b) => this.#distanceOf(a) - this.#distanceOf(b));
    this.#writable.audience = present.reduce((sum, { fingerprint }) => (sum + fingerprint) | 0, this.ownFingerprint);
    this.#report(now, changed);
  }

  /** Recomputes the presence of the sessions of changed peers, and reads no others. */
  #update(now: number): void {
    for (const id of this.#hasAll ? this.#changedPeers : []) {
      const record = this.#context.members.get(id);
      if (record !== undefined) this.#openForBroadcasts(record);
    }
    const neighbors = this.#openNeighbors();
    const sessions = [...this.#changedPeers].flatMap((id) => this.ofPeer(id));
    this.#changedPeers.clear();
    const changed = sessions.filter((session) => this.#updatePresence(now, session, neighbors));
    // Callers may still be iterating over the old lists, so the changes go into copies.
    const [present, absent] = [[...this.#present], [...this.absent]];
    for (const session of sessions) {
      if (remove(present, session)) this.#writable.audience = (this.audience - session.fingerprint) | 0;
      else remove(absent, session);
      if (session.isPresent) {
        present.splice(this.#placeIn(present, session), 0, session);
        this.#writable.audience = (this.audience + session.fingerprint) | 0;
      } else if (session.tracksLosses) absent.push(session);
    }
    this.#present = present;
    this.#writable.absent = absent;
    this.#report(now, changed);
  }

  /** @returns whether the session's presence has changed */
  #updatePresence(now: number, session: Session, neighbors: ReadonlySet<Session>): boolean {
    const { process, link, broadcastUsedAt, isPresent: wasPresent } = session;
    const isKnown = this.#context.members.get(process.id)?.epoch === process.epoch;
    const isInGrace = !isKnown && link !== undefined && now < broadcastUsedAt + unlistedGraceMs;
    if (isInGrace) this.#validUntil = Math.min(this.#validUntil, broadcastUsedAt + unlistedGraceMs);
    const isPresent = isInGrace || neighbors.has(session) || session.isListed;
    session.updatePresence(now, isPresent);
    if (isPresent && this.#hasAll) session.trackLosses();
    return isPresent !== wasPresent;
  }

  /**
   * The order of the present sessions. If all peers used the same order, they would all dial the same peer first and
   * ask it for acks. So each sorts by the hash distance from itself.
   */
  #distanceOf({ fingerprint }: Session): number {
    return (fingerprint - this.ownFingerprint) >>> 0;
  }

  /** The index at which a session belongs in a sorted list. */
  #placeIn(sorted: readonly Session[], session: Session): number {
    let [low, high] = [0, sorted.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#distanceOf(sorted[middle]!) <= this.#distanceOf(session)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Opens the session with a member, if broadcasts need it. */
  #openForBroadcasts(record: PeerRecord): void {
    const { members, topics, self } = this.#context;
    // A subscriber that counts as dead may return, and must then get a loss report.
    const tracksLosses = members.isPresent(record.id) || topics.of(record.id, record.epoch) !== undefined;
    if (tracksLosses && record.id !== self.contact.id) this.open(record).trackLosses();
  }

  #openNeighbors(): Set<Session> {
    const neighbors = new Set<Session>();
    for (const neighbor of this.#context.io.neighbors) {
      const session = this.open({ ...neighbor.contact, epoch: neighbor.epoch });
      neighbors.add(session);
      session.markReached();
    }
    return neighbors;
  }

  /** Acts on the sessions that have become present or absent. */
  #report(now: number, changed: readonly Session[]): void {
    for (const session of changed) {
      if (!session.isPresent) this.#context.observer.lost(now, session);
      else this.#returned(now, session);
    }
  }

  #returned(now: number, session: Session): void {
    // The process may have added subscriptions while it considered us dead. Unlike the topic table, direct interest is
    // not repaired by anti-entropy, so request it again.
    if (session.interest.theirs !== undefined) session.interest.request(now);
    session.broadcastOut.progressed(now);
    this.#context.connect(now, session);
  }

  #forget(session: Session): void {
    const { process, key, reliableOut, reliableIn } = session;
    const others = this.ofPeer(process.id).filter((other) => other !== session);
    if (others.length > 0) this.#byId.set(process.id, others);
    else this.#byId.delete(process.id);
    this.#all.delete(session);
    if (reliableOut.sentSeq + reliableIn.receivedSeq > 0)
      this.#forgotten.set(key, [reliableOut.sentSeq, reliableIn.receivedSeq]);
    for (const [oldest, [sentSeq]] of this.#forgotten) {
      if (this.#forgotten.size <= forgottenMax) break;
      this.#forgotten.delete(oldest);
      this.#forgottenSeq = Math.max(this.#forgottenSeq, sentSeq);
    }
  }
}

/** @returns whether the list had the session */
function remove(sessions: Session[], session: Session): boolean {
  const index = sessions.indexOf(session);
  if (index >= 0) sessions.splice(index, 1);
  return index >= 0;
}
