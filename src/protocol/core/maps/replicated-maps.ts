/**
 * Replicates the shared maps, by moving entries between the local replica and the neighbors.
 *
 * Changes travel from neighbor to neighbor (`replication-stream.ts`). A newcomer gets a copy (`bootstrap.ts`).
 * Anti-entropy repairs what is lost. `replica.ts` decides which entry wins.
 */

import type { ReplicatedSet } from "../anti-entropy/anti-entropy.ts";
import type { DigestSource } from "../anti-entropy/digest-index.ts";
import type { ComponentContext } from "../component.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import type { Copy, CopyOffer, CopyRequest, Entries, Entry } from "../model/message.ts";
import type { PeerEventOf, PeerSelf } from "../peer-events.ts";
import type { Timer, TimerHandler, TimerName } from "../timing/timers.ts";
import { longAgo } from "../timing/timers.ts";
import { costs, type Job, WorkScheduler } from "../timing/work-scheduler.ts";
import type { Writable } from "../writable.ts";
import { MapBootstrap } from "./bootstrap.ts";
import { rosterMap, type StoredEntry } from "./entry.ts";
import { Flushes } from "./flushes.ts";
import { unknownMaxMs } from "./owners.ts";
import { type Cause, type EntryRequest, MapReplica, type ReplicaSources } from "./replica.ts";
import { type CopySource, ReplicationStream } from "./replication-stream.ts";
import type { StoreLimit } from "./store.ts";
import { type Arrival, VerificationQueue } from "./verification-queue.ts";

/** Events of the shared maps. */
export type MapsEvent = PeerEventOf<"entry" | "state-known">;

/** What the shared maps read from other components. */
export interface MapsSources
  extends Pick<ReplicaSources, "members" | "listsAllPeers" | "peer" | "isDirectoryKnown" | "signatures" | "clockMs"> {
  /** Whether this peer waits for a seed or a dialed peer. */
  isSearching(): boolean;
  /** Whether the member list has another present peer that is not an observer. */
  hasOthers(): boolean;
  /** Asks for a call of {@link ReplicatedMaps.work} in a later turn of the event loop. Default: a timer. */
  readonly workLater?: (() => void) | undefined;
}

/** The application's side of the maps. The core calls it synchronously, so it must not feed the core an input. */
export interface MapsWatcher extends Pick<ReplicaSources, "showing"> {
  /** {@link ReplicatedMaps.isReady} may have become true for some map. */
  progressed(): void;
  /**
   * A neighbor waits for the ack that confirms its writes, and may then end. @returns true if the writes are stored
   * first, and `ack` is called in a later input
   */
  delaysAck(writer: Neighbor, ack: () => void): boolean;
}

/** The shortest time between two sends of changes. Changes are collected meanwhile. */
const holdMs = 20;
/** How often outdated entries are removed. */
const tidyMs = 60_000;
/** This many presence tombstones trigger compaction (`roster.ts`) at once, without waiting for `tidy`. */
const manyTombstones = 10_000;
/** Anti-entropy pauses above this many unverified entries, because it would mostly fetch those again. */
const arrivalsBusyMin = 256;
/** CPU limit per neighbor, in the scheduler's cost units, for sending queued changes at shutdown. */
const lastCostMax = 8_000;

/**
 * One peer's shared maps, with one replication stream per neighbor.
 *
 * After its start the peer copies the maps, then verifies the copied entries and waits for the member list. Then
 * {@link isKnown} becomes true for good, and `state-known` is emitted.
 *
 * Specification: docs/internals/protocol/maps.md.
 */
export class ReplicatedMaps implements ReplicatedSet {
  readonly #writable: Writable<ReplicatedMaps> = this;
  readonly replica: MapReplica;
  readonly flushes: Flushes;
  #watcher: MapsWatcher | undefined;
  /** Whether this peer has received all entries that existed when it joined. */
  readonly isKnown: boolean = false;
  readonly #id: PeerId;
  readonly #sources: MapsSources;
  readonly #io: ComponentContext<MapsEvent>;
  readonly #sendTimer: Timer;
  readonly #tidyTimer: Timer;
  readonly #scheduler: WorkScheduler;
  readonly #streams = new Map<Neighbor, ReplicationStream>();
  readonly #unverified = new VerificationQueue();
  readonly #bootstrap: MapBootstrap;
  /** Neighbors' requests for a copy, postponed until the persisted maps have been read from disk. */
  readonly #postponed = new Map<ReplicationStream, CopyRequest["scope"]>();
  #filesUnread = 0;
  #sentAt = longAgo;

  constructor({ contact, epoch }: PeerSelf, sources: MapsSources, io: ComponentContext<MapsEvent>) {
    this.#id = contact.id;
    this.#sources = sources;
    this.#io = io;
    const addTimer = (name: TimerName, handler: TimerHandler): Timer =>
      io.timers.add(name, (now) => {
        handler(now);
        this.#checkSynced(now);
      });
    this.#sendTimer = addTimer("send-entries", (now) => this.#sendChanges(now));
    this.#tidyTimer = addTimer("tidy-entries", (now) => this.#tidy(now));
    const workTimer = addTimer("work-on-entries", (now) => this.#scheduler.work(now));
    const flushTimer = addTimer("expire-flushes", (now) => this.flushes.timeout(now));
    this.#scheduler = new WorkScheduler(sources.workLater ?? ((now) => workTimer.set(now + 1)));
    this.replica = new MapReplica({
      ...sources,
      origin: contact.id,
      epoch,
      scheduler: this.#scheduler,
      onStored: (now, stored, cause) => this.#onStored(now, stored, cause),
      removed: (stored) => this.flushes.untrack(stored),
      showing: (stored, next, peer) => this.#watcher?.showing(stored, next, peer),
    });
    const count = (): number => this.size + this.#unverified.size;
    const ended = (now: number): void => this.#checkSynced(now);
    this.#bootstrap = new MapBootstrap({ count, isSearching: sources.isSearching, ended }, io);
    const streams = (): Iterable<ReplicationStream> => this.#streams.values();
    const keeps = ({ neighbor }: ReplicationStream): boolean => sources.peer(neighbor.contact.id)?.isObserver !== true;
    const hasKeeper = (): boolean | undefined =>
      [...streams()].some(keeps) || sources.hasOthers() || (this.#bootstrap.isDone ? false : undefined);
    this.flushes = new Flushes({ timer: flushTimer, load: io.load, streams, keeps, hasKeeper });
  }

  /** Number of entries, deleted keys included. */
  get size(): number {
    return this.replica.store.size;
  }

  /** Like {@link isKnown}, for one map. Also moves that map to the front of the signature verification queue. */
  isReady(kind: Entry["kind"], map: string): boolean {
    if (this.isKnown) return true;
    if (this.#unverified.prioritize(kind, map) || !this.#bootstrap.isDone) return false;
    return kind === "latest" || this.replica.owners.isSettled;
  }

  /** All entries in no order, deleted keys included. */
  *all(): Iterable<Entry> {
    for (const { entry } of this.replica.store.all()) if (entry.map !== rosterMap) yield entry;
  }

  // Inputs of the application

  /** Sets the one watcher of all maps. */
  watch(watcher: MapsWatcher): void {
    this.#watcher = watcher;
  }

  /** Sets a value for all peers. @returns the limit that the write would exceed, if it is rejected */
  set(now: number, request: EntryRequest): StoreLimit | undefined {
    const limit = this.replica.set(now, request);
    if (request.kind === "presence" && request.value === undefined) this.replica.compact(now, manyTombstones);
    return limit;
  }

  /**
   * A file is being read (true), or has been read (false). Copies for neighbors wait meanwhile, or they would be
   * incomplete.
   */
  reading(now: number, isReading: boolean): void {
    this.#filesUnread += isReading ? 1 : -1;
    this.replica.deferSigning(now, this.#filesUnread > 0);
    if (this.#filesUnread > 0) return;
    for (const [stream, scope] of this.#postponed) this.#copy(now, stream, scope);
    this.#postponed.clear();
  }

  /** Adds entries from this peer's file. `isOlder`: the file is older than all writes of this process. */
  restore(now: number, entries: Iterable<Entry>, isOlder: boolean): void {
    for (const entry of entries) {
      if (isOlder) this.replica.outdo(now, entry);
      this.replica.restore(now, entry);
    }
  }

  /** Whether a neighbor is in the middle of reading many entries. */
  isFeeding(now: number): boolean {
    return [...this.#streams.values()].some((stream) => stream.isRead(now));
  }

  /**
   * Sends the queued changes before this peer leaves. The CPU time for this is limited so that the event loop is not
   * blocked, except in virtual time.
   */
  leave(): void {
    const costMax = this.#sources.workLater === undefined ? Number.POSITIVE_INFINITY : lastCostMax;
    for (const stream of this.#streams.values()) stream.sendLast(costMax);
  }

  // Inputs of other components

  /** There is no other peer, so there is nothing to wait for. */
  onAlone(now: number): void {
    this.flushes.onAlone();
    this.#bootstrap.alone(now);
  }

  neighborUp(now: number, neighbor: Neighbor): void {
    const stream = new ReplicationStream(neighbor, {
      scheduler: this.#scheduler,
      send: this.#io.send,
      sign: (stored) => this.replica.sign(stored),
      unconfirmed: this.flushes.unconfirmed,
    });
    this.#streams.set(neighbor, stream);
    // A new stream starts with all unconfirmed writes, so its ack can complete the open flushes.
    this.flushes.extend(stream);
    stream.send(now);
    this.#bootstrap.neighborUp(now, neighbor);
  }

  neighborDown(now: number, neighbor: Neighbor): void {
    const stream = this.#streams.get(neighbor);
    if (stream === undefined) return;
    stream.end();
    this.#streams.delete(neighbor);
    this.#postponed.delete(stream);
    this.#bootstrap.onNeighborLost(now, neighbor);
  }

  /** This peer has received the member list. */
  onJoinEnded(now: number): void {
    this.#checkSynced(now);
  }

  /** The record or the status of a peer has changed. */
  onMemberChanged(now: number, id: PeerId): void {
    this.replica.owners.onMemberChanged(now, id);
    this.replica.reclaimDefaults(now);
    this.#checkSynced(now);
  }

  /** A neighbor has answered the probe of its replication stream. */
  onAck(now: number, neighbor: Neighbor, nonce: number): void {
    this.flushes.onAck(now, this.#streams.get(neighbor)!, nonce);
  }

  /** A probe of a neighbor's replication stream has come. @returns whether the maps send its ack later */
  delaysAck(neighbor: Neighbor, nonce: number): boolean {
    return this.#streams.get(neighbor)!.delaysAck(nonce, (ack) => this.#watcher?.delaysAck(neighbor, ack) === true);
  }

  receive(now: number, neighbor: Neighbor, message: Entries | Copy | CopyOffer | CopyRequest): void {
    const stream = this.#streams.get(neighbor)!;
    if (message.type === "copy-offer") this.#bootstrap.onOffer(now, neighbor, message);
    else if (message.type === "copy-request") this.#copy(now, stream, message.scope);
    else {
      const isEarly = !this.#bootstrap.isDone;
      const isNews = !isEarly || message.type === "entries";
      for (const entry of message.entries) this.#onEntry(now, stream, { entry, from: neighbor, isNews, isEarly });
      if (message.type === "copy") stream.onCopyPage(message.entries.length);
      if (message.isAll) this.#onCopyComplete(now, stream);
    }
    this.#checkSynced(now);
  }

  /** Runs one time slice of the background jobs, such as signing, verifying and sending entries. */
  work(now: number): void {
    this.#scheduler.work(now);
    this.#checkSynced(now);
  }

  // Anti-entropy

  /** See {@link ReplicatedSet}. */
  digestsFor(neighbor: Neighbor): DigestSource | undefined {
    const stream = this.#streams.get(neighbor)!;
    if (!this.#bootstrap.isDone) return undefined;
    if (stream.isBusy || this.#unverified.early > 0 || this.#unverified.size > arrivalsBusyMin) return undefined;
    return this.replica.store.index;
  }

  /** See {@link ReplicatedSet}. Returns 0 bytes, because the stream has its own flow control. */
  sendItems(now: number, neighbor: Neighbor, ids: Iterable<PeerId>, isAll: boolean): number {
    const stream = this.#streams.get(neighbor)!;
    if (isAll) {
      if (this.#bootstrap.isDone && this.size > 0) this.#copy(now, stream, "known");
      return 0;
    }
    for (const id of ids) {
      const stored = this.replica.store.index.get(id);
      if (stored !== undefined && this.#isWithin("known", stored.entry)) stream.add(stored);
    }
    stream.send(now);
    return 0;
  }

  /** See {@link ReplicatedSet}. */
  askForAll(neighbor: Neighbor): void {
    this.#io.send(neighbor.link, { type: "copy-request", scope: "known" });
  }

  #copy(now: number, stream: ReplicationStream, scope: CopyRequest["scope"]): void {
    if (this.#filesUnread > 0) this.#postponed.set(stream, scope);
    else stream.copy(now, this.#entriesWithin(scope));
  }

  /**
   * Handles the end of a neighbor's copy. Anti-entropy sends a copy only to the side with far fewer entries. If most of
   * the copied entries are obsolete here, the sender would never learn that, so it is sent our entries in return.
   */
  #onCopyComplete(now: number, stream: ReplicationStream): void {
    const isMostlyOver = stream.takeReceivedCount() > 2 * (this.size + this.#unverified.size);
    if (!this.#bootstrap.isDone) this.#bootstrap.onCopyComplete(now, stream.neighbor);
    else if (isMostlyOver) this.#copy(now, stream, "known");
  }

  *#entriesWithin(scope: CopyRequest["scope"]): CopySource {
    // Unverified entries go first. One that is verified during the iteration is then found in the store.
    if (scope === "all") yield* this.#unverified.all();
    for (const stored of this.replica.store.all()) yield this.#isWithin(scope, stored.entry) ? stored : undefined;
  }

  /**
   * Whether a copy includes an entry. Presence entries of forgotten peers are left out, or they would circulate
   * forever.
   */
  #isWithin(scope: CopyRequest["scope"], entry: Entry): boolean {
    if (scope === "own") return entry.origin === this.#id;
    if (entry.kind === "latest") return true;
    const { owners } = this.replica;
    if (!owners.isKnown(entry)) return scope === "all" && !this.isKnown;
    return scope === "known" || owners.of(entry)!.isPresent;
  }

  #onEntry(now: number, stream: ReplicationStream, arrival: Arrival): void {
    const { entry } = arrival;
    if (entry.kind === "latest" && entry.origin === stream.neighbor.contact.id) stream.onWrite();
    // A neighbor infers deletions from our lists of live keys, so it needs no new tombstone.
    const isOwn = entry.kind === "presence" && entry.origin === this.#id && this.replica.owners.isKnown(entry);
    if (isOwn && this.replica.owners.isOver(entry)) return;
    const stored = this.replica.store.get(entry);
    if (!this.replica.matters(now, entry, stored)) {
      const hasIt = stored?.entry.time === entry.time && stored.entry.origin === entry.origin;
      if (hasIt && !this.flushes.unconfirmed.has(stored)) stream.skip(stored);
    } else if (!this.#sources.signatures.isSigning || entry.proof === undefined) this.#verify(now, arrival, stored);
    // The neighbor wrote this entry, and the connection has authenticated it. So the signature needs no check.
    else if (entry.origin === stream.neighbor.contact.id) this.replica.take(now, arrival, stored);
    else {
      this.#unverified.add(arrival);
      this.#scheduler.start(now, this.#unverified, () => this.#checkArrivals());
    }
  }

  *#checkArrivals(): Job {
    while (this.#unverified.size > 0) {
      const { now } = this.#scheduler;
      const arrival = this.#unverified.take();
      const stored = this.replica.store.get(arrival.entry);
      const matters = this.replica.matters(now, arrival.entry, stored);
      if (matters) this.#verify(now, arrival, stored);
      yield matters ? costs.verify : costs.entry;
    }
  }

  /** A forged entry is dropped without blaming the neighbor, which may forward entries before it verifies them. */
  #verify(now: number, arrival: Arrival, stored: StoredEntry | undefined): void {
    if (this.#sources.signatures.verify(arrival.entry) === "believed") this.replica.take(now, arrival, stored);
  }

  #onStored(now: number, stored: StoredEntry, cause: Cause): void {
    const { entry } = stored;
    const arrival = typeof cause === "object" ? cause : undefined;
    if (cause === "write") this.flushes.track(stored);
    else this.flushes.untrack(stored);
    for (const stream of this.#streams.values()) {
      const { neighbor } = stream;
      const isWriter = neighbor.contact.id === entry.origin && neighbor.epoch === entry.epoch;
      if (arrival?.isNews === false || neighbor === arrival?.from || isWriter) continue;
      stream.add(stored, cause === "write");
      // A flush may be waiting for tombstones that were compacted. The list of live keys takes their place.
      if (cause === "write" && entry.map === rosterMap) this.flushes.extend(stream);
    }
    if (this.#streams.size > 0) this.#sendTimer.setBy(Math.max(now, this.#sentAt + holdMs));
    this.#tidyLater(now);
    if (entry.map !== rosterMap) this.#io.emit(now, { type: "entry", entry });
  }

  #sendChanges(now: number): void {
    this.#sentAt = now;
    for (const stream of this.#streams.values()) stream.send(now);
  }

  #tidy(now: number): void {
    if (this.size > 0) this.#tidyLater(now);
    this.replica.tidy(now);
    this.replica.compact(now, 1);
  }

  /** Schedules the next cleanup. It comes sooner during the initial sync, when entries often lack their owner's record. */
  #tidyLater(now: number): void {
    this.#tidyTimer.setBy(now + (this.isKnown ? tidyMs : unknownMaxMs));
  }

  #checkSynced(now: number): void {
    if (this.isKnown || !this.#bootstrap.isDone) return;
    this.#writable.isKnown = this.#unverified.early === 0 && this.replica.owners.isSettled;
    this.#watcher?.progressed();
    if (this.isKnown) this.#io.emit(now, { type: "state-known" });
  }
}
