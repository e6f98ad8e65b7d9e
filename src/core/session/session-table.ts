import { lastProgressAt, type PooledConnection, transferPauseMs } from "../links/connection.js";
import type { PeerId } from "../model/identity.js";
import { epochKey } from "../model/message.js";
import { longAgo, never } from "../timing/timers.js";
import type { Writable } from "../writable.js";
import { fingerprintOf, type PeerProcess } from "./remote-process.js";
import { type SequenceNumbers, Session, type SessionContext } from "./session.js";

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
 * Otherwise it is *absent*, and may be *forgotten* once idle. Presence is recomputed lazily after {@link invalidate}.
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
  #validUntil = longAgo;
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
    this.invalidate();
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
    if (now >= this.#validUntil || !this.#hasAll) {
      this.#hasAll = true;
      this.invalidate();
      this.refresh(now);
    }
    return this.#present;
  }

  /** The member list or the neighbors have changed. */
  invalidate(): void {
    this.#validUntil = longAgo;
  }

  /** Recomputes which processes are present, if the last result is stale. */
  refresh(now: number): void {
    if (now < this.#validUntil) return;
    const { members, observer } = this.#context;
    const neighbors = this.#openExpected();
    this.#validUntil = never;
    const [present, absent, changed]: [Session[], Session[], Session[]] = [[], [], []];
    for (const session of this.#all) {
      const { process, link, broadcastUsedAt, reliableOut } = session;
      const isKnown = members.get(process.id)?.epoch === process.epoch;
      const isInGrace = !isKnown && link !== undefined && now < broadcastUsedAt + unlistedGraceMs;
      if (isInGrace) this.#validUntil = Math.min(this.#validUntil, broadcastUsedAt + unlistedGraceMs);
      const isPresent = isInGrace || neighbors.has(session) || session.isListed;
      if (session.isPresent !== isPresent) changed.push(session);
      session.updatePresence(now, isPresent);
      if (isPresent && this.#hasAll) session.trackLosses();
      const isIdle = session.reliableDueAt === never && !reliableOut.isParked && !session.isDialing;
      if (isPresent) present.push(session);
      else if (!isIdle) continue;
      else if (link === undefined && now - session.presentAt > endedMs && session.isOver) this.#forget(session);
      else absent.push(session);
    }
    // Evict sessions with a partly received payload last, because acknowledged slices cannot be retransmitted.
    const rankOf = ({ reliableIn }: Session): number => Math.sign(reliableIn.joiner.bytes);
    if (absent.length > absentMax) absent.sort((a, b) => rankOf(a) - rankOf(b) || a.presentAt - b.presentAt);
    for (const session of absent.splice(0, absent.length - absentMax)) this.#forget(session);
    this.#writable.absent = [...this.#all].filter(({ isPresent, tracksLosses }) => tracksLosses && !isPresent);
    // If all peers used the same order, they would all dial the same peer first and ask it for acks. So sort by hash
    // distance from this peer.
    const distanceOf = ({ fingerprint }: Session): number => (fingerprint - this.ownFingerprint) >>> 0;
    this.#present = present.sort((a, b) => distanceOf(a) - distanceOf(b));
    this.#writable.audience = present.reduce((sum, { fingerprint }) => (sum + fingerprint) | 0, this.ownFingerprint);
    for (const session of changed) {
      if (!session.isPresent) observer.lost(now, session);
      else this.#returned(now, session);
    }
  }

  /** Opens the sessions that broadcasts need. @returns those of the neighbors */
  #openExpected(): Set<Session> {
    const { members, topics, self } = this.#context;
    for (const record of this.#hasAll ? members.records() : []) {
      // A subscriber that counts as dead may return, and must then get a loss report.
      const tracksLosses = members.isPresent(record.id) || topics.of(record.id, record.epoch) !== undefined;
      if (tracksLosses && record.id !== self.contact.id) this.open(record).trackLosses();
    }
    const neighbors = new Set<Session>();
    for (const neighbor of this.#context.io.neighbors) {
      const session = this.open({ ...neighbor.contact, epoch: neighbor.epoch });
      neighbors.add(session);
      session.markReached();
    }
    return neighbors;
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
