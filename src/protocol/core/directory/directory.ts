/**
 * The member list (`directory` in names; unrelated to the data directory): the peers that this peer knows, and which of
 * them are alive.
 *
 * Each peer publishes a record about itself, and only that peer can renew it. Changes are gossiped, and anti-entropy
 * repairs what is lost, so all member lists converge. The components in `failure/` decide who is dead. The member list
 * forwards accusations and stores the verdict. A peer that leaves announces it, and never counts as dead.
 */

import type { ReplicatedSet } from "../anti-entropy/anti-entropy.ts";
import { type Digest, type DigestIndex, noDigests } from "../anti-entropy/digest-index.ts";
import type { ComponentContext, ComponentSelf } from "../component.ts";
import type { PeerConfig } from "../config.ts";
import { isConfirmed, isSettledAsGone } from "../failure/accuser-quorum.ts";
import { accusersMax, isAbout, outweighs, type SuspicionEvent, saysUnresponsive } from "../failure/suspicion.ts";
import type { Address } from "../model/address.ts";
import type { Contact, Neighbor, PeerId } from "../model/identity.ts";
import type { News } from "../model/message.ts";
import {
  type Accusation,
  canBeOutdone,
  isNewer,
  type PeerProfile,
  type PeerRecord,
  type Tags,
} from "../model/record.ts";
import { withoutPause, withPause, withRelays } from "../model/reserved-tags.ts";
import type { Signatures, Statement } from "../model/signatures.ts";
import type { IdleDetector } from "../timing/idle-detector.ts";
import { DirectoryGossip, type RecordKind } from "./gossip.ts";
import { JoinRateLimiter } from "./join-rate-limiter.ts";
import { OwnRecord } from "./own-record.ts";
import { type PartitionEvent, Partitions } from "./partitions.ts";
import { type Changed, type ChangeType, DirectoryTable } from "./table.ts";

/** Events of the member list. */
export type DirectoryEvent =
  | PartitionEvent
  | { readonly type: "changed"; readonly change: ChangeType; readonly record: PeerRecord }
  /**
   * A peer has renewed its record. `hasRestarted` is true if the record is from a new process, and `isBack` if it is
   * from one that was listed as dead. `before` is the record that it replaces.
   */
  | {
      readonly type: "renewed";
      readonly record: PeerRecord;
      readonly hasRestarted: boolean;
      readonly isBack: boolean;
      readonly before: PeerRecord | undefined;
    }
  /** Another process has used this peer's id at that address. It may be this peer before a restart. */
  | { readonly type: "own-id-seen"; readonly address: Address }
  /** Another peer says that this one does not answer. */
  | { readonly type: "accused-by"; readonly accuser: PeerRecord }
  /** A neighbor has forwarded an accusation in which this peer is neither the accuser nor the accused. */
  | { readonly type: "heard-accusation"; readonly accusation: Accusation; readonly from: Neighbor }
  /** A neighbor that was declared dead says that it is alive. */
  | { readonly type: "returned"; readonly neighbor: Neighbor; readonly record: PeerRecord }
  /** This peer's member list entries are too old to be trusted. `ids` are the peers that it forgets. */
  | { readonly type: "invalidated"; readonly ids: readonly PeerId[] };

/**
 * Old entries would revive dead peers, so a peer empties its member list after it has been stalled or without neighbors
 * for this long.
 */
const outdatedAfterMs = 300_000;

/**
 * Validates incoming records and accusations, stores them and forwards them. It runs from {@link start} to
 * {@link leave}.
 *
 * A record is stored only if it is authentic and newer than the known one. This peer never adopts a record about
 * itself, but refutes it. A dead peer cannot revive itself: a neighbor must readmit it through flap damping.
 *
 * Specification: docs/internals/protocol/directory.md, "Records".
 */
export class Directory implements ReplicatedSet {
  /** The entries. Other components only read them, except to record a verdict of failure detection. */
  readonly table: DirectoryTable;
  readonly gossip: DirectoryGossip;
  readonly partitions: Partitions;
  readonly #io: ComponentContext<DirectoryEvent>;
  readonly #own: OwnRecord;
  readonly #signatures: Signatures;
  /** Whether the message that is being read contains a forged statement. */
  #hasForgery = false;
  readonly #joinLimiter = new JoinRateLimiter();
  readonly #hasFullDirectory: boolean;
  /** Since when this peer has had no neighbor. */
  #aloneSince = Number.POSITIVE_INFINITY;
  #isStopped = true;
  /** Whether this peer is still fetching its first member list. */
  #isJoining = false;
  /** The address in an authentic record with this peer's id that is about to be refuted. */
  #rivalAddress: Address | undefined;
  /** This peer's relays. Undefined while it can be dialed directly. */
  #relays: readonly Address[] | undefined;
  #declaredPauseMs: number | undefined;

  constructor(
    self: ComponentSelf,
    config: PeerConfig,
    idleDetector: IdleDetector,
    io: ComponentContext<DirectoryEvent>,
  ) {
    this.#io = io;
    this.#hasFullDirectory = config.directory.directory === "full";
    this.#own = new OwnRecord(self, io.timers, (now, record) => {
      this.#publishOwn(now, record, "refutation");
      // This event dials the address to look for a duplicate. Emitting it here limits that to one dial per refutation.
      if (this.#rivalAddress !== undefined) io.emit(now, { type: "own-id-seen", address: this.#rivalAddress });
      this.#rivalAddress = undefined;
    });
    this.#signatures = self.signatures;
    const changed: Changed = (now, change, record) => io.emit(now, { type: "changed", change, record });
    this.table = new DirectoryTable(config.directory, io.timers, changed, config.history.retainedMaxAgeMs);
    this.gossip = new DirectoryGossip(config.directory.newsHoldMs, this.table, io);
    this.partitions = new Partitions(self.contact.id, this.table, idleDetector, io);
    io.timers.add("send-pulse", (now) => {
      if (this.partitions.isPulseDue(now)) this.#publishOwn(now, this.#own.change({}));
    });
  }

  /** Whether all other peers have died or left. Always false if the member list holds only neighbors. */
  get isLastMember(): boolean {
    return this.#hasFullDirectory && this.table.present === 1 && !this.own.hasLeft;
  }

  get own(): PeerRecord {
    return this.#own.record;
  }

  /** See {@link ReplicatedSet}. Member lists that hold neighbors only have nothing in common to compare. */
  digestsFor(): DigestIndex {
    return this.#hasFullDirectory ? this.table.digests : noDigests;
  }

  /** See {@link ReplicatedSet}. A peer that died or left long ago is no longer in the digest, and needs no fetching. */
  isOver(id: PeerId): boolean {
    return this.table.get(id) !== undefined;
  }

  /** See {@link ReplicatedSet}. */
  sendItems(now: number, neighbor: Neighbor, ids: Iterable<PeerId>): number {
    return this.gossip.sendEntries(now, neighbor, ids);
  }

  /** Whether this very process was declared dead. A restarted one has a later epoch. */
  isListedAsDead(id: PeerId, epoch: number): boolean {
    return this.table.statusOf(id) === "dead" && this.table.get(id)!.epoch === epoch;
  }

  start(now: number): void {
    this.#isStopped = false;
    this.#isJoining = true;
    this.#aloneSince = now;
    this.table.put(now, this.#own.record);
    if (this.#hasFullDirectory) this.partitions.start(now);
  }

  /** The first member list has arrived, or there is no other peer. */
  onJoinEnded(): void {
    this.#isJoining = false;
  }

  /** Issues this peer's last record, which {@link leave} then spreads. */
  issueLastRecord(): PeerRecord {
    return this.own.hasLeft ? this.own : this.#own.change({ hasLeft: true });
  }

  /** Tells all neighbors that this peer leaves. The member list does nothing afterwards. */
  leave(now: number): void {
    if (this.#isStopped) return;
    this.#publishOwn(now, this.issueLastRecord());
    this.gossip.flush(now);
    this.#isStopped = true;
  }

  /** Changes this peer's own record. The caller checks the values. */
  change(now: number, changes: Partial<PeerProfile & Pick<PeerRecord, "address">>): void {
    const record = this.#own.change({ ...changes, tags: this.#completed(changes.tags ?? this.own.tags) });
    if (!this.#isStopped) this.#publishOwn(now, record);
  }

  /** Adds a pause to all later records of this peer. It skips the batching delay, as the process may be about to stall. */
  declarePause(now: number, maxPauseMs: number): void {
    this.#declaredPauseMs = maxPauseMs;
    this.change(now, {});
    this.gossip.flush(now);
  }

  /** If room is short, the relays come before the pause, because nobody could reach this peer without them. */
  #completed(tags: Tags): Tags {
    if (this.#declaredPauseMs === undefined) return withRelays(tags, this.#relays);
    return withPause(withRelays(withoutPause(tags), this.#relays), this.#declaredPauseMs);
  }

  /** Lists this peer's relays in its record. Pass undefined if this peer can be dialed directly. */
  setRelays(now: number, relays: readonly Address[] | undefined): void {
    this.#relays = relays;
    this.change(now, {});
  }

  /** Up to `count` other peers that may be alive, for a peer that has lost all neighbors. */
  fallbackContacts(count: number): Contact[] {
    const found = new Map<PeerId, Contact>();
    for (let tries = 0; tries < 4 * count && found.size < count; tries++) {
      const record = this.table.next();
      if (record === undefined) break;
      const { id, address, hasLeft } = record;
      if (id !== this.own.id && !hasLeft) found.set(id, { id, address });
    }
    return [...found.values()];
  }

  // Neighbors

  neighborUp(now: number, neighbor: Neighbor): void {
    if (now - this.#aloneSince > outdatedAfterMs) this.#invalidate(now);
    this.#aloneSince = Number.POSITIVE_INFINITY;
    this.#io.send(neighbor.link, { type: "news", records: [this.own], ended: [], accusations: [] });
  }

  /** Handles the loss of a neighbor. `hasEnded` is true if the neighbor said goodbye. */
  neighborDown(now: number, neighbor: Neighbor, hasEnded: boolean): void {
    const { id } = neighbor.contact;
    this.#joinLimiter.neighborDown(neighbor);
    if (this.#io.neighbors.length === 0) this.#aloneSince = now;
    if (hasEnded && !this.#hasFullDirectory && !this.#isStopped && this.table.isPresent(id)) this.table.remove(id);
  }

  /** Reads news from a neighbor. @returns false if the news contains a forged statement */
  receive(now: number, neighbor: Neighbor, { records, ended, accusations }: News): boolean {
    this.#hasForgery = false;
    const endedIds = new Set(ended.map(({ record }) => record.id));
    const isCredible = ({ epoch, incarnation }: PeerRecord) => canBeOutdone(now, Math.max(epoch, incarnation));
    for (const record of records) {
      if (!isCredible(record)) continue;
      this.table.forgetSecondHandDeath(record);
      this.#onRecord(now, neighbor, record);
    }
    for (const { record, agoMs } of ended) {
      if (!isCredible(record)) continue;
      if (this.table.get(record.id) !== undefined) this.#onRecord(now, neighbor, record, agoMs);
      else if (this.#hasFullDirectory && agoMs < this.table.endedMaxAgeMs && this.#mayAdd(now, neighbor, record)) {
        if (!this.#isAuthentic(record)) continue;
        if (record.hasLeft) this.table.put(now, record, agoMs);
        else {
          const some = accusations.filter((accusation) => isAbout(accusation, record)).slice(0, accusersMax + 1);
          const its = some.filter((accusation) => this.#isAuthentic(accusation));
          this.table.putDead(now, record, its, agoMs);
        }
      }
    }
    for (const accusation of accusations) {
      this.#onAccusation(now, neighbor, accusation, endedIds.has(accusation.subject));
    }
    return !this.#hasForgery;
  }

  /** A known process that is not a neighbor has sent its last record. @returns false if the record is forged */
  receiveLastRecord(now: number, record: PeerRecord): boolean {
    this.#hasForgery = false;
    const isKnown = this.table.get(record.id)?.epoch === record.epoch;
    if (!this.#isStopped && isKnown && canBeOutdone(now, record.incarnation) && this.#isAuthentic(record))
      this.accept(now, record, undefined);
    return !this.#hasForgery;
  }

  // Results of failure detection

  /** A peer is accused. Its list of accusations may grow while it is suspect. */
  onAccused(
    now: number,
    { record, accusation, accusations, from }: Extract<SuspicionEvent, { type: "accused" }>,
  ): void {
    this.table.accuse(now, record, accusations);
    if (this.#hasFullDirectory) this.gossip.spreadAccusation(now, accusation, from, accusations);
  }

  /** This process was stopped or blocked for `forMs`. */
  onStall(now: number, forMs: number): void {
    if (forMs > outdatedAfterMs) this.#invalidate(now);
  }

  // Partitions

  /** A seed has named these peers. */
  onSeedContacts(now: number, contacts: readonly Contact[]): void {
    if (this.#hasFullDirectory && !this.#isStopped) this.partitions.onSeedContacts(now, contacts);
  }

  /** A random peer has sent its digest. `isOfNeighbor`: a neighbor has sent the same one since the last change. */
  onDigestCompared(now: number, record: PeerRecord, { lower, upper }: Digest, isOfNeighbor: boolean): void {
    const own = this.digestsFor();
    const isSame = lower === own.lower && upper === own.upper;
    this.partitions.onDigestCompared(now, record, isSame || isOfNeighbor);
  }

  // Statements of other peers

  /** Whether a statement is authentic. This takes a tenth of a millisecond, so cheaper checks come first. */
  #isAuthentic(statement: Statement): boolean {
    const verdict = this.#signatures.verify(statement);
    if (verdict === "forged") this.#hasForgery = true;
    return verdict === "believed";
  }

  #onRecord(now: number, neighbor: Neighbor, record: PeerRecord, agoMs = 0): void {
    const { id } = record;
    if (id === this.own.id) {
      if (!isNewer(record, this.own)) return;
      // Even a forged record needs a refutation: peers without a secret accept it.
      if (this.#isAuthentic(record) && !record.hasLeft) this.#rivalAddress = record.address;
      this.#own.onNewerRecord(now, record);
      return;
    }
    const isItself = id === neighbor.contact.id;
    if (!this.#hasFullDirectory && !isItself) return;
    const known = this.table.get(id);
    if (known !== undefined && !isNewer(record, known)) {
      this.gossip.onDuplicate(neighbor, record);
      if (isItself) this.#correct(neighbor, known, record);
      return;
    }
    if (known === undefined && !this.#mayAdd(now, neighbor, record)) return;
    const isBack = this.#isBack(record);
    // A neighbor that is itself listed as dead cannot revive other peers.
    if (isBack && !isItself && !this.table.isPresent(neighbor.contact.id)) return;
    if (!this.#isAuthentic(record)) return;
    if (isBack && isItself) this.#io.emit(now, { type: "returned", neighbor, record });
    else this.accept(now, record, neighbor, agoMs);
  }

  /**
   * Whether a neighbor may add this peer to the member list. It may always add itself, and others within its rate
   * limit.
   */
  #mayAdd(now: number, neighbor: Neighbor, { id }: PeerRecord): boolean {
    return this.#joinLimiter.take(now, neighbor, this.table.present, this.#isJoining) || id === neighbor.contact.id;
  }

  /** Whether a peer that was declared dead says that it is alive, in the same epoch. */
  #isBack({ id, epoch, hasLeft }: PeerRecord): boolean {
    return !hasLeft && this.isListedAsDead(id, epoch);
  }

  /** Sends a neighbor the newer record or the accusations that are known about it, so that it can refute them. */
  #correct({ link }: Neighbor, known: PeerRecord, record: PeerRecord): void {
    if (isNewer(known, record)) this.#io.send(link, { type: "news", records: [known], ended: [], accusations: [] });
    else {
      const accusations = this.table.accusationsOf(known.id);
      if (accusations.length > 0) this.#io.send(link, { type: "news", records: [], ended: [], accusations });
    }
  }

  /** Stores a record if it is newer than the known one, and passes it on. */
  accept(now: number, record: PeerRecord, from: Neighbor | undefined, agoMs = 0): void {
    const before = this.table.get(record.id);
    const hasRestarted = before?.epoch !== record.epoch;
    const isRefutation = this.table.statusOf(record.id) === "suspect";
    const isJoin = before === undefined && record.incarnation === record.epoch;
    const isBack = this.#isBack(record);
    if (!this.table.put(now, record, agoMs)) return;
    this.#io.emit(now, { type: "renewed", record, hasRestarted, isBack, before });
    if (this.#hasFullDirectory)
      this.gossip.spreadRecord(now, record, from, isRefutation ? "refutation" : isJoin ? "join" : "change");
    // While this peer was listed as dead, its accusations were not forwarded. The accused must still hear of them.
    if (isBack)
      for (const accusation of this.table.accusationsBy(record.id)) this.gossip.spreadAccusation(now, accusation);
  }

  /**
   * Handles a gossiped accusation. `isOver` means that the accused is already dead. The accusation then counts even if
   * its accuser has died since.
   */
  #onAccusation(now: number, from: Neighbor, accusation: Accusation, isOver: boolean): void {
    const { subject, accuser } = accusation;
    const ownId = this.own.id;
    if (subject === ownId) {
      if (!isAbout(accusation, this.own)) return;
      this.#isAuthentic(accusation);
      this.#own.onAccused(now);
      const record = this.table.get(accuser);
      if (record !== undefined) this.#io.emit(now, { type: "accused-by", accuser: record });
    }
    // Ignore echoes of this peer's own accusations, and peers that accuse themselves.
    else if (!this.#hasFullDirectory || accuser === ownId || accuser === subject) return;
    else if (isOver ? this.table.get(accuser) !== undefined : this.table.isPresent(accuser)) {
      const record = this.table.get(subject);
      if (record === undefined || !isAbout(accusation, record)) return;
      const isKnown = this.table
        .accusationsOf(subject)
        .some((one) => one.accuser === accuser && !outweighs(accusation, one));
      if (isKnown) this.gossip.onAccusationFrom(from, accusation);
      if (isKnown || this.#isSuperfluous(accusation)) return;
      if (this.#isAuthentic(accusation)) this.#io.emit(now, { type: "heard-accusation", accusation, from });
    }
  }

  /**
   * Whether an accusation can no longer change a verdict, so that it needs neither a signature check nor forwarding. In
   * a large network, a lost process has many accusers, and every peer would check them all.
   */
  #isSuperfluous(accusation: Accusation): boolean {
    const { table } = this;
    if (!table.isLarge) return false;
    const known = table.accusationsOf(accusation.subject);
    // Flap damping needs one accusation of this kind.
    if (saysUnresponsive(accusation) && !known.some(saysUnresponsive)) return false;
    return (
      !table.isPresent(accusation.subject) || isSettledAsGone(known, table) || isConfirmed(accusation, known, table)
    );
  }

  #publishOwn(now: number, record: PeerRecord, kind?: RecordKind): void {
    this.table.put(now, record);
    this.gossip.spreadRecord(now, record, undefined, kind);
  }

  /** Forgets the other peers after a long absence. Anti-entropy then fetches current records from the neighbors. */
  #invalidate(now: number): void {
    const ids = Array.from(this.table.records(), ({ id }) => id).filter((id) => id !== this.own.id);
    this.#io.emit(now, { type: "invalidated", ids });
    this.table.invalidate(now, this.own.id);
  }
}
