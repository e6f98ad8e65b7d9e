/**
 * The directory: the peers that this peer knows, and which of them are alive.
 *
 * Each peer publishes a record about itself, and only that peer can renew it. Changes are gossiped, and anti-entropy
 * repairs what is lost, so all directories converge. The components in `failure/` decide who is dead. The directory
 * forwards accusations and stores the verdict. A peer that leaves announces it, and never counts as dead.
 */

import type { ReplicatedSet } from "../anti-entropy/anti-entropy.js";
import { type Digest, type DigestIndex, noDigests } from "../anti-entropy/digest-index.js";
import type { ComponentContext, ComponentSelf } from "../component.js";
import type { PeerConfig } from "../config.js";
import { accusersMax, isAbout, outweighs, type SuspicionEvent } from "../failure/suspicion.js";
import type { Address } from "../model/address.js";
import type { Contact, Neighbor, PeerId } from "../model/identity.js";
import type { News } from "../model/message.js";
import { type Accusation, canBeOutdone, isNewer, type PeerProfile, type PeerRecord } from "../model/record.js";
import { withRelays } from "../model/reserved-tags.js";
import type { Signatures, Statement } from "../model/signatures.js";
import type { IdleDetector } from "../timing/idle-detector.js";
import { DirectoryGossip, type RecordKind } from "./gossip.js";
import { JoinRateLimiter } from "./join-rate-limiter.js";
import { OwnRecord } from "./own-record.js";
import { type PartitionEvent, Partitions } from "./partitions.js";
import { type Changed, type ChangeType, DirectoryTable } from "./table.js";

/** Events of the directory. */
export type DirectoryEvent =
  | PartitionEvent
  | { readonly type: "changed"; readonly change: ChangeType; readonly record: PeerRecord }
  /** A peer has renewed its record. `hasRestarted`: its process is a new one. `before`: the record until now. */
  | {
      readonly type: "renewed";
      readonly record: PeerRecord;
      readonly hasRestarted: boolean;
      readonly before: PeerRecord | undefined;
    }
  /** Another process has used this peer's id at that address. It may be a predecessor. */
  | { readonly type: "own-id-seen"; readonly address: Address }
  /** Another peer says that this one does not answer. */
  | { readonly type: "accused-by"; readonly accuser: PeerRecord }
  /** A neighbor has passed on an accusation of one peer by another. */
  | { readonly type: "heard-accusation"; readonly accusation: Accusation; readonly from: Neighbor }
  /** A neighbor that was declared dead says that it is alive. */
  | { readonly type: "returned"; readonly neighbor: Neighbor; readonly record: PeerRecord }
  /** What this peer knows of others is too old to be trusted. */
  | { readonly type: "distrusted" };

/** After this long stopped or without neighbors, a peer empties its directory. Old entries would revive dead peers. */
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
  /** The entries. Outside, only the verdicts of failure detection change them. */
  readonly table: DirectoryTable;
  readonly news: DirectoryGossip;
  readonly partitions: Partitions;
  readonly #io: ComponentContext<DirectoryEvent>;
  readonly #own: OwnRecord;
  readonly #signatures: Signatures;
  /** Whether the message that is being read contains a forged statement. */
  #hasForgery = false;
  readonly #introductions = new JoinRateLimiter();
  readonly #holdsAll: boolean;
  /** Since when this peer has had no neighbor. */
  #aloneSince = Number.POSITIVE_INFINITY;
  #isOver = true;
  /** The address in an authentic record with this peer's id that is about to be refuted. */
  #rivalAddress: Address | undefined;
  /** Undefined while this peer can be dialed. */
  #relays: readonly Address[] | undefined;

  constructor(self: ComponentSelf, config: PeerConfig, stillness: IdleDetector, io: ComponentContext<DirectoryEvent>) {
    this.#io = io;
    this.#holdsAll = config.directory.directory === "full";
    this.#own = new OwnRecord(self, io.timers, (now, record) => {
      this.#say(now, record, "refutation");
      // The backoff of refutations also limits these dials.
      if (this.#rivalAddress !== undefined) io.emit(now, { type: "own-id-seen", address: this.#rivalAddress });
      this.#rivalAddress = undefined;
    });
    this.#signatures = self.signatures;
    const changed: Changed = (now, change, record) => io.emit(now, { type: "changed", change, record });
    this.table = new DirectoryTable(config.directory, io.timers, changed, config.history.retainedMaxAgeMs);
    this.news = new DirectoryGossip(config.directory.newsHoldMs, this.table, io);
    this.partitions = new Partitions(self.contact.id, this.table, stillness, io);
    io.timers.add("send-pulse", (now) => {
      if (this.partitions.isPulseDue(now)) this.#say(now, this.#own.change({}));
    });
  }

  /** Whether all other peers have died or left. A directory that holds only neighbors cannot tell. */
  get isLastMember(): boolean {
    return this.#holdsAll && this.table.present === 1 && !this.own.hasLeft;
  }

  get own(): PeerRecord {
    return this.#own.record;
  }

  /** See {@link ReplicatedSet}. Directories that hold neighbors only have nothing in common to compare. */
  versionsFor(): DigestIndex {
    return this.#holdsAll ? this.table.versions : noDigests;
  }

  /** See {@link ReplicatedSet}. A peer that died or left long ago is no longer in the digest, and needs no fetching. */
  isOver(id: PeerId): boolean {
    return this.table.get(id) !== undefined;
  }

  /** See {@link ReplicatedSet}. */
  tell(now: number, neighbor: Neighbor, ids: Iterable<PeerId>): number {
    return this.news.tellOf(now, neighbor, ids);
  }

  start(now: number): void {
    this.#isOver = false;
    this.#aloneSince = now;
    this.table.put(now, this.#own.record);
    if (this.#holdsAll) this.partitions.start(now);
  }

  /** Tells all neighbors that this peer leaves. The directory does nothing afterwards. */
  leave(now: number): void {
    if (this.#isOver) return;
    this.#say(now, this.#own.change({ hasLeft: true }));
    this.news.flush(now);
    this.#isOver = true;
  }

  /** Changes this peer's own record. The caller checks the values. */
  change(now: number, changes: Partial<PeerProfile & Pick<PeerRecord, "address">>): void {
    const record = this.#own.change({ ...changes, tags: withRelays(changes.tags ?? this.own.tags, this.#relays) });
    if (!this.#isOver) this.#say(now, record);
  }

  /** Names this peer's relays in its record. Undefined: it can be dialed. */
  setRelays(now: number, relays: readonly Address[] | undefined): void {
    this.#relays = relays;
    this.change(now, {});
  }

  /** Up to `count` other peers that may be alive, for a peer that has lost all neighbors. */
  some(count: number): Contact[] {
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
    if (now - this.#aloneSince > outdatedAfterMs) this.#distrust(now);
    this.#aloneSince = Number.POSITIVE_INFINITY;
    this.#io.send(neighbor.link, { type: "news", records: [this.own], ended: [], accusations: [] });
  }

  /** `hasEnded`: the neighbor said goodbye. */
  neighborDown(now: number, neighbor: Neighbor, hasEnded: boolean): void {
    const { id } = neighbor.contact;
    this.#introductions.neighborDown(neighbor);
    if (this.#io.neighbors.length === 0) this.#aloneSince = now;
    if (hasEnded && !this.#holdsAll && !this.#isOver && this.table.isPresent(id)) this.table.remove(id);
  }

  /** Reads news from a neighbor. @returns false if the news contains a forged statement */
  receive(now: number, neighbor: Neighbor, { records, ended, accusations }: News): boolean {
    this.#hasForgery = false;
    const endedIds = new Set(ended.map(({ record }) => record.id));
    const isCredible = ({ epoch, incarnation }: PeerRecord) => canBeOutdone(now, Math.max(epoch, incarnation));
    for (const record of records) {
      if (!isCredible(record)) continue;
      this.table.forgetHearsay(record);
      this.#record(now, neighbor, record);
    }
    for (const { record, agoMs } of ended) {
      if (!isCredible(record)) continue;
      if (this.table.get(record.id) !== undefined) this.#record(now, neighbor, record, agoMs);
      else if (this.#holdsAll && agoMs < this.table.endedMaxAgeMs && this.#isIntroduced(now, neighbor, record)) {
        if (!this.#isSaid(record)) continue;
        if (record.hasLeft) this.table.put(now, record, agoMs);
        else {
          const some = accusations.filter((accusation) => isAbout(accusation, record)).slice(0, accusersMax + 1);
          const its = some.filter((accusation) => this.#isSaid(accusation));
          this.table.putDead(now, record, its, agoMs);
        }
      }
    }
    for (const accusation of accusations) {
      this.#accusation(now, neighbor, accusation, endedIds.has(accusation.subject));
    }
    return !this.#hasForgery;
  }

  // Results of failure detection

  /** A peer is accused. Its list of accusations may grow while it is suspect. */
  accused(now: number, { record, accusation, accusations, from }: Extract<SuspicionEvent, { type: "accused" }>): void {
    this.table.accuse(now, record, accusations);
    if (this.#holdsAll) this.news.tellAccusation(now, accusation, from, accusations);
  }

  /** This process was stopped or blocked for `forMs`. */
  wasAway(now: number, forMs: number): void {
    if (forMs > outdatedAfterMs) this.#distrust(now);
  }

  // Other parts of the network

  /** A seed has named these peers. */
  met(now: number, contacts: readonly Contact[]): void {
    if (this.#holdsAll && !this.#isOver) this.partitions.named(now, contacts);
  }

  /** A random peer has sent its digest. `isOfNeighbor`: a neighbor has sent the same one since the last change. */
  compared(now: number, record: PeerRecord, { lower, upper }: Digest, isOfNeighbor: boolean): void {
    const own = this.versionsFor();
    const isSame = lower === own.lower && upper === own.upper;
    this.partitions.compared(now, record, isSame || isOfNeighbor);
  }

  // Statements of other peers

  /** Whether a statement is authentic. This takes a tenth of a millisecond, so cheaper checks come first. */
  #isSaid(statement: Statement): boolean {
    const verdict = this.#signatures.judge(statement);
    if (verdict === "forged") this.#hasForgery = true;
    return verdict === "believed";
  }

  #record(now: number, neighbor: Neighbor, record: PeerRecord, agoMs = 0): void {
    const { id } = record;
    if (id === this.own.id) {
      if (!isNewer(record, this.own)) return;
      // Even a forged record needs a refutation: peers without a secret believe it.
      if (this.#isSaid(record) && !record.hasLeft) this.#rivalAddress = record.address;
      this.#own.impersonated(now, record);
      return;
    }
    const isItself = id === neighbor.contact.id;
    if (!this.#holdsAll && !isItself) return;
    const known = this.table.get(id);
    if (known !== undefined && !isNewer(record, known)) {
      this.news.heard(neighbor, record);
      if (isItself) this.#correct(neighbor, known, record);
      return;
    }
    if (known === undefined && !this.#isIntroduced(now, neighbor, record)) return;
    if (!this.#isSaid(record)) return;
    if (this.#isBack(record)) {
      if (isItself) {
        this.#io.emit(now, { type: "returned", neighbor, record });
        return;
      }
      // A neighbor that counts as dead itself can't bring others back.
      if (!this.table.isPresent(neighbor.contact.id)) return;
    }
    this.accept(now, record, neighbor, agoMs);
  }

  /**
   * Whether a neighbor may add this peer to the directory. It may always add itself, and others within its rate limit.
   */
  #isIntroduced(now: number, neighbor: Neighbor, { id }: PeerRecord): boolean {
    return this.#introductions.take(now, neighbor, this.table.present) || id === neighbor.contact.id;
  }

  /** Whether a peer that was declared dead says that it is alive, in the same epoch. */
  #isBack({ id, epoch, hasLeft }: PeerRecord): boolean {
    return !hasLeft && this.table.statusOf(id) === "dead" && this.table.get(id)!.epoch === epoch;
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
  accept(now: number, record: PeerRecord, from: Neighbor, agoMs = 0): void {
    const before = this.table.get(record.id);
    const hasRestarted = before?.epoch !== record.epoch;
    const isRefutation = this.table.statusOf(record.id) === "suspect";
    const isJoin = before === undefined && record.incarnation === record.epoch;
    if (!this.table.put(now, record, agoMs)) return;
    this.#io.emit(now, { type: "renewed", record, hasRestarted, before });
    if (this.#holdsAll)
      this.news.tellRecord(now, record, from, isRefutation ? "refutation" : isJoin ? "join" : "change");
  }

  /** `isOver`: the accused is already dead. Its accuser may have died since. */
  #accusation(now: number, from: Neighbor, accusation: Accusation, isOver: boolean): void {
    const { subject, accuser } = accusation;
    const ownId = this.own.id;
    if (subject === ownId) {
      if (!isAbout(accusation, this.own)) return;
      this.#isSaid(accusation);
      this.#own.accused(now);
      const record = this.table.get(accuser);
      if (record !== undefined) this.#io.emit(now, { type: "accused-by", accuser: record });
    }
    // Ignore echoes of this peer's own accusations, and peers that accuse themselves.
    else if (!this.#holdsAll || accuser === ownId || accuser === subject) return;
    else if (isOver ? this.table.get(accuser) !== undefined : this.table.isPresent(accuser)) {
      const record = this.table.get(subject);
      if (record === undefined || !isAbout(accusation, record)) return;
      const isKnown = this.table
        .accusationsOf(subject)
        .some((one) => one.accuser === accuser && !outweighs(accusation, one));
      if (!isKnown && this.#isSaid(accusation)) this.#io.emit(now, { type: "heard-accusation", accusation, from });
    }
  }

  #say(now: number, record: PeerRecord, kind?: RecordKind): void {
    this.table.put(now, record);
    this.news.tellRecord(now, record, undefined, kind);
  }

  /** Forgets the other peers after a long absence. Anti-entropy then fetches current records from the neighbors. */
  #distrust(now: number): void {
    this.#io.emit(now, { type: "distrusted" });
    this.table.distrust(now, this.own.id);
  }
}
