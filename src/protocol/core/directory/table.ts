/**
 * The entries of a member list: the newest record of each peer, and whether the peer is alive.
 *
 * Peers that have *ended* (died or left) stay as tombstones for at least ten minutes, or stale gossip would bring them
 * back. In its last minute a tombstone is no longer replicated, and only blocks such gossip. So all peers forget it at
 * about the same time, no matter when each heard of it.
 */

import { type Digest, DigestIndex, hashOf } from "../anti-entropy/digest-index.ts";
import type { DirectoryConfig } from "../config.ts";
import type { PeerId } from "../model/identity.ts";
import { type Members, mediumNetworkMax, type SizeOverride } from "../model/members.ts";
import type { Summary } from "../model/message.ts";
import { type Accusation, isNewer, type PeerRecord, type PeerStatus } from "../model/record.ts";
import { applicationTags, isUndialable } from "../model/reserved-tags.ts";
import type { Timer, Timers } from "../timing/timers.ts";
import { longAgo } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";

/** What happened to an entry. */
export type ChangeType = "join" | "update" | "suspect" | "alive" | "dead" | "leave";

/** Called after each change. */
export type Changed = (now: number, type: ChangeType, record: PeerRecord) => void;

/** The status of a peer that is suspect, dead or has left. To save memory, live peers have no such entry. */
interface StatusEntry {
  status: "suspect" | "dead" | "left";
  since: number;
  /** The accusations behind a suspicion or a death. */
  accusations: readonly Accusation[];
  /** Whether the entry counts in the digest, and is sent to neighbors. */
  isReplicated: boolean;
  /** Whether the peer was already dead when this peer first heard of it, so that the verdict came from other peers. */
  readonly isSecondHand?: boolean;
}

/** After {@link DirectoryTable.invalidate}, a peer that no neighbor mentions for this long is dead. */
const unconfirmedMaxMs = 15_000;
/** Tombstones are replicated for at least this long, and longer if messages are retained longer. */
export const endedMinAgeMs = 600_000;
/** Tombstones are replicated for at most this long, because the size of a member list is limited. */
const endedMostAgeMs = 86_400_000;
/** Tombstones are kept this much longer than they are replicated. Clock skew and gossip delays are far smaller. */
const keptOutMs = 60_000;
/** Tombstones expire at multiples of this time, so that all peers drop them together and their digests stay equal. */
const lookMs = 10_000;

/**
 * Stores records, and the status of each peer:
 * - `alive` becomes `suspect` by {@link accuse}, and returns by {@link clear}.
 * - `alive` or `suspect` becomes `dead` by {@link markDead}.
 * - Any status becomes `alive` or `left` when {@link put} stores a newer record.
 *
 * The digest always covers exactly the replicated entries. It includes deaths, but not suspicions.
 *
 * Specification: docs/internals/protocol/directory.md, "Dead and departed peers".
 */
export class DirectoryTable implements Members {
  readonly #writable: Writable<DirectoryTable> = this;
  /** Digests of the replicated entries. */
  readonly digests = new DigestIndex();
  /** How long the tombstone of a peer that has died or left is replicated to neighbors. */
  readonly endedMaxAgeMs: number;
  /** When an entry last changed. A new incarnation without other changes does not count. */
  readonly changedAt: number = longAgo;
  readonly #config: DirectoryConfig & SizeOverride;
  readonly #unconfirmedTimer: Timer;
  readonly #forgetTimer: Timer;
  readonly #onChange: Changed;
  readonly #records = new Map<PeerId, PeerRecord>();
  readonly #notes = new Map<PeerId, StatusEntry>();
  /** Number of peers that are dead or have left. */
  #ended = 0;
  /** Peers known before the last {@link invalidate}, and not mentioned since. */
  readonly #unconfirmed = new Map<PeerId, PeerRecord>();
  #cursor = this.#records.values();
  #removedSinceStep = 0;

  /** @param retainedMaxAgeMs - how long messages are kept: newcomers need their publishers' records */
  constructor(config: DirectoryConfig, timers: Timers, changed: Changed, retainedMaxAgeMs = 0) {
    this.#config = config;
    this.endedMaxAgeMs = Math.max(endedMinAgeMs, Math.min(endedMostAgeMs, retainedMaxAgeMs));
    this.#unconfirmedTimer = timers.add("bury-unmentioned-peers", (now) => this.expireUnconfirmed(now));
    this.#forgetTimer = timers.add("forget-ended-peers", (now) => this.forget(now));
    this.#onChange = changed;
  }

  get present(): number {
    return this.#records.size - this.#ended;
  }

  /** See {@link Members}. */
  get isLarge(): boolean {
    return this.present > (this.#config.mediumNetworkMax ?? mediumNetworkMax);
  }

  /** Whether some peers from before {@link invalidate} have not yet been confirmed by a neighbor or declared dead. */
  get isRelearning(): boolean {
    return this.#unconfirmed.size > 0;
  }

  /** See {@link Members}. */
  get summary(): Summary {
    const { lower, upper, count } = this.digests;
    return { type: "summary", set: "directory", lower, upper, count };
  }

  /** See {@link Members}. */
  get possibleAccusers(): number {
    return this.#config.directory === "neighbors" ? 1 : this.present - 1;
  }

  /** All records, in no order, those of ended peers included. */
  records(): Iterable<PeerRecord> {
    return this.#records.values();
  }

  ids(): Iterable<PeerId> {
    return this.#records.keys();
  }

  get(id: PeerId): PeerRecord | undefined {
    return this.#records.get(id);
  }

  statusOf(id: PeerId): PeerStatus | undefined {
    return this.#notes.get(id)?.status ?? (this.#records.has(id) ? "alive" : undefined);
  }

  isPresent(id: PeerId): boolean {
    const note = this.#notes.get(id);
    return note === undefined ? this.#records.has(id) : note.status === "suspect";
  }

  /** Since when a peer has been in its state. For an alive peer: the start of its process, by its own clock. */
  sinceOf(record: PeerRecord): number {
    return this.#notes.get(record.id)?.since ?? record.epoch;
  }

  accusationsOf(id: PeerId): readonly Accusation[] {
    return this.#notes.get(id)?.accusations ?? none;
  }

  /** What a peer has said against those that are suspect now. */
  *accusationsBy(accuser: PeerId): Iterable<Accusation> {
    for (const { status, accusations } of this.#notes.values()) {
      if (status === "suspect") yield* accusations.filter((one) => one.accuser === accuser);
    }
  }

  /** Whether a peer's entry is sent to neighbors. False if it died or left long ago. */
  isReplicated(id: PeerId): boolean {
    return this.#records.has(id) && this.#notes.get(id)?.isReplicated !== false;
  }

  /** Milliseconds since a peer died or left. Undefined if it has not, or if its tombstone is no longer replicated. */
  endedAgo(now: number, id: PeerId): number | undefined {
    const note = this.#notes.get(id);
    if (note === undefined || note.status === "suspect" || !note.isReplicated) return undefined;
    return Math.max(0, now - note.since);
  }

  /** See {@link Members}. */
  next(): PeerRecord | undefined {
    this.#removedSinceStep = 0;
    const step = this.#cursor.next();
    if (!step.done) return step.value;
    this.#cursor = this.#records.values();
    return this.#cursor.next().value;
  }

  /** Stores a record if it is newer. `agoMs`: how long ago the peer left. @returns whether it was stored */
  put(now: number, record: PeerRecord, agoMs = 0): boolean {
    const { id } = record;
    const known = this.#records.get(id);
    if (known !== undefined && !isNewer(record, known)) return false;
    if (known === undefined && this.#isFull()) return false;
    const unconfirmed = this.#unconfirmed.get(id);
    this.#unconfirmed.delete(id);
    const before = unconfirmed === undefined ? this.statusOf(id) : "alive";
    if (known !== undefined) this.#tally(known, -1);
    this.#notes.delete(id);
    this.#records.set(id, record);
    if (record.hasLeft)
      this.#note(now, record, { status: "left", since: now - agoMs, accusations: none, isReplicated: true });
    this.#tally(record, 1);
    this.#reportPut(now, known ?? unconfirmed, before, record);
    return true;
  }

  /** Notes the accusations of a peer, dead or alive. The list may grow while the peer is suspect. */
  accuse(now: number, record: PeerRecord, accusations: readonly Accusation[]): void {
    const note = this.#notes.get(record.id);
    if (note !== undefined) {
      note.accusations = accusations;
      return;
    }
    this.#notes.set(record.id, { status: "suspect", since: now, accusations, isReplicated: true });
    this.#changed(now, "suspect", record);
  }

  clear(now: number, record: PeerRecord): void {
    if (this.statusOf(record.id) !== "suspect") return;
    this.#notes.delete(record.id);
    this.#changed(now, "alive", record);
  }

  markDead(now: number, record: PeerRecord, accusations: readonly Accusation[]): void {
    if (!this.isPresent(record.id)) return;
    this.#tally(record, -1);
    this.#note(now, record, { status: "dead", since: now, accusations, isReplicated: true });
    this.#tally(record, 1);
    this.#changed(now, "dead", record);
  }

  /**
   * Adds a peer that died before this member list heard of it. The application gets no event, unless it knew the peer
   * before {@link invalidate}.
   */
  putDead(now: number, record: PeerRecord, accusations: readonly Accusation[], agoMs: number): void {
    if (this.#records.has(record.id) || this.#isFull()) return;
    this.#records.set(record.id, record);
    this.#note(now, record, {
      status: "dead",
      since: now - agoMs,
      accusations,
      isReplicated: true,
      isSecondHand: true,
    });
    this.#tally(record, 1);
    const unconfirmed = this.#unconfirmed.get(record.id);
    this.#unconfirmed.delete(record.id);
    if (unconfirmed !== undefined) this.#changed(now, "dead", unconfirmed);
  }

  /**
   * A neighbor lists this record as present. If this peer only heard of the death from others, it forgets the death.
   */
  forgetSecondHandDeath({ id, epoch, incarnation }: PeerRecord): void {
    const record = this.#records.get(id);
    if (record?.epoch !== epoch || record.incarnation !== incarnation) return;
    if (this.#notes.get(id)?.isSecondHand) this.remove(id);
  }

  /**
   * Forgets all other peers until a neighbor mentions them again. After a long absence of this peer, the others may
   * have dropped their tombstones, so its old entries would revive dead peers. See {@link expireUnconfirmed}.
   */
  invalidate(now: number, self: PeerId): void {
    for (const [id, record] of this.#records) {
      // Keep the tombstones of processes that have certainly ended. Newcomers need them to accept their messages.
      const hasEnded = record.hasLeft || this.accusationsOf(id).some(({ evidence }) => evidence === "refused");
      if (id === self || (hasEnded && (this.endedAgo(now, id) ?? this.endedMaxAgeMs) < this.endedMaxAgeMs)) continue;
      if (this.isPresent(id)) this.#unconfirmed.set(id, record);
      this.remove(id);
    }
    if (this.#unconfirmed.size > 0) this.#unconfirmedTimer.set(now + unconfirmedMaxMs);
  }

  /** Forgets a peer without an event for the application. */
  remove(id: PeerId): void {
    const record = this.#records.get(id);
    if (record === undefined) return;
    this.#tally(record, -1);
    this.#records.delete(id);
    this.#notes.delete(id);
    // In V8, an idle iterator retains every hash table that its Map has outgrown or replaced, including the removed
    // records. The cursor is therefore recreated after many removals, when its position no longer matters.
    if (++this.#removedSinceStep <= this.#records.size) return;
    this.#removedSinceStep = 0;
    this.#cursor = this.#records.values();
  }

  /** Declares dead the peers that no neighbor has mentioned since {@link invalidate}. */
  expireUnconfirmed(now: number): void {
    for (const record of this.#unconfirmed.values()) this.#changed(now, "dead", record);
    this.#unconfirmed.clear();
  }

  /** Forgets peers that died or left long ago. */
  forget(now: number): void {
    this.#forgetTimer.set(this.#ended > 0 ? nextLook(now) : Number.POSITIVE_INFINITY);
    for (const [id, note] of this.#notes) {
      if (note.status === "suspect") continue;
      if (note.isReplicated && now - note.since >= this.endedMaxAgeMs) {
        this.digests.tally(id, digestOf(this.#records.get(id)!, note.status === "dead"), -1);
        note.isReplicated = false;
      }
      if (now - note.since >= this.endedMaxAgeMs + keptOutMs) this.remove(id);
    }
  }

  #changed(now: number, type: ChangeType, record: PeerRecord): void {
    this.#writable.changedAt = now;
    this.#onChange(now, type, record);
  }

  #isFull(): boolean {
    return this.#records.size >= this.#config.entriesMax;
  }

  #note(now: number, { id }: PeerRecord, note: StatusEntry): void {
    this.#notes.set(id, note);
    if (now - note.since >= this.endedMaxAgeMs) note.isReplicated = false;
    this.#forgetTimer.setBy(nextLook(now));
  }

  /** Adds an entry to the counters and digests (1), or removes it from them (-1). */
  #tally(record: PeerRecord, sign: 1 | -1): void {
    const note = this.#notes.get(record.id);
    if (note !== undefined && note.status !== "suspect") this.#ended += sign;
    if (note?.isReplicated === false) return;
    this.digests.tally(record.id, digestOf(record, note?.status === "dead"), sign);
  }

  #reportPut(now: number, known: PeerRecord | undefined, before: PeerStatus | undefined, record: PeerRecord): void {
    const wasPresent = before === "alive" || before === "suspect";
    const isNewProcess = known === undefined || known.epoch !== record.epoch;
    // The peer has restarted. Its earlier process is gone, even if nobody noticed or the new one has left too.
    if (isNewProcess && wasPresent) this.#changed(now, "dead", known!);
    if (record.hasLeft) {
      if (wasPresent && !isNewProcess) this.#changed(now, "leave", record);
      return;
    }
    if (isNewProcess) {
      this.#changed(now, "join", record);
      return;
    }
    if (before !== "alive") this.#changed(now, "alive", record);
    const isSame = known.address === record.address && isUndialable(known) === isUndialable(record);
    if (!isSame || !areEqual(applicationTags(known), applicationTags(record))) this.#changed(now, "update", record);
  }
}

const none: readonly Accusation[] = [];

function nextLook(now: number): number {
  return (Math.floor(now / lookMs) + 1) * lookMs;
}

function areEqual(one: PeerRecord["tags"], other: PeerRecord["tags"]): boolean {
  const names = Object.keys(one);
  return names.length === Object.keys(other).length && names.every((name) => one[name] === other[name]);
}

/** A hash of one state of a peer. */
export function digestOf({ id, epoch, incarnation }: PeerRecord, isDead: boolean): Digest {
  return hashOf(id, epoch, [incarnation, isDead ? 1 : 0]);
}
