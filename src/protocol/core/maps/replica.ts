/**
 * One peer's replica of the shared maps: which entry of a key wins, and when an entry is dropped.
 *
 * - **Latest**: one value per key. The last write wins. A new value always gets a later time than the one that its
 *   writer knew, whatever the machines' clocks say. A default loses to all other writes: see `defaults.ts`.
 * - **Presence**: one value per key and peer. It ends with the process of that peer.
 */
import type { EpochId } from "../model/batch.ts";
import type { Entry } from "../model/message.ts";
import { canBeOutdone, type PeerState } from "../model/record.ts";
import type { Signatures } from "../model/signatures.ts";
import { costs, type Job, type WorkScheduler } from "../timing/work-scheduler.ts";
import { DeclaredDefaults, isDefault, type Unlisted, writeTimeMin } from "./defaults.ts";
import { haveSameValue, isLater, type ProofState, rosterMap, type StoredEntry } from "./entry.ts";
import { type OwnerSources, Owners } from "./owners.ts";
import { RosterDraft } from "./roster.ts";
import { EntryStore, type StoreLimit } from "./store.ts";
import { Tombstones } from "./tombstones.ts";
import type { Arrival } from "./verification-queue.ts";

/** A value to set for all peers, or `undefined` to delete the key. */
export interface EntryRequest extends Pick<Entry, "kind" | "map" | "key" | "value"> {
  /** Whether the value is only a default: it loses to any other write of the key, even an older one. */
  readonly isDefault?: boolean | undefined;
}

/**
 * Where an entry comes from: a local `write`, or a neighbor. `kept` means that the entry was restored from a file, or
 * that it reissues an existing value.
 */
export type Cause = "write" | "kept" | Arrival;

/** What a replica needs of the rest of the peer. */
export interface ReplicaSources extends EpochId, Pick<OwnerSources, "members" | "peer" | "isDirectoryKnown"> {
  /** Whether the member list has all peers, and not only neighbors. Default: false. */
  readonly listsAllPeers?: boolean;
  readonly signatures: Signatures;
  readonly scheduler: WorkScheduler;
  /** The time of the machine's clock. Unlike `now`, it goes back when a wrong clock is corrected. */
  clockMs(now: number): number;
  onStored(now: number, stored: StoredEntry, cause: Cause): void;
  removed(stored: StoredEntry): void;
  /** `stored.shown` will change to `next`. `peer`: the owner of a presence entry. */
  showing(stored: StoredEntry, next: Entry | undefined, peer: PeerState | undefined): void;
}

/**
 * Concurrent writers can each stay within the limits, and exceed them together. Rejecting their entries would make
 * replicas diverge, so remote entries are accepted up to this multiple of the limits.
 */
const othersFactor = 2;

/**
 * Applies local writes and remote entries to the store. A `latest` key never moves back in time, and the watcher is
 * notified before a visible value changes. Local writes are signed lazily, but always before they are sent.
 *
 * Specification: docs/internals/protocol/maps.md, "Conflict resolution".
 */
export class MapReplica {
  readonly store = new EntryStore();
  readonly owners: Owners;
  /** Tombstones are kept per kind, so that heavy presence churn cannot evict the tombstones of `latest` maps. */
  readonly #tombstones = { latest: new Tombstones(), presence: new Tombstones() };
  readonly #defaults: DeclaredDefaults;
  readonly #sources: ReplicaSources;
  #unsigned: StoredEntry[] = [];
  #defersSigning = false;
  /** The timestamps of this process's latest presence entry, and of its latest list of live keys (`roster.ts`). */
  #presenceTime = 0;
  #rosterTime = 0;

  constructor(sources: ReplicaSources) {
    this.#sources = sources;
    this.#defaults = new DeclaredDefaults(sources);
    const { members, peer, isDirectoryKnown, scheduler } = sources;
    this.owners = new Owners(
      {
        members,
        peer,
        isDirectoryKnown,
        show: (stored) => this.#show(stored),
        remove: (stored) => this.#remove(stored),
      },
      scheduler,
    );
  }

  /** Applies a write by the application. @returns the limit that it would exceed, if it is rejected */
  set(now: number, request: EntryRequest): StoreLimit | undefined {
    const { kind, map, key, value } = request;
    const stored = this.store.get({ kind, map, key, origin: this.#sources.origin });
    const known = stored?.entry;
    if (request.isDefault) return this.#setDefault(now, request, stored);
    if (kind === "presence" && value === undefined && known?.value === undefined) return undefined;
    const time = Math.max(this.#sources.clockMs(now), kind === "latest" ? writeTimeMin : 0, (known?.time ?? 0) + 1);
    const limit = this.store.exceeded(value, stored);
    if (limit === undefined) this.#writeOwn(now, request, time, stored, "write");
    return limit;
  }

  /** Only a process's first default for a key counts. Otherwise two releases that call it often would take turns. */
  #setDefault(now: number, request: EntryRequest, known: StoredEntry | undefined): StoreLimit | undefined {
    if (known !== undefined && (!isDefault(known.entry) || this.#defaults.has(known))) return undefined;
    let stored = known;
    if (stored === undefined || this.#defaults.isReplacedByCall(stored.entry, request)) {
      const limit = this.store.exceeded(request.value, known);
      if (limit !== undefined) return limit;
      stored = this.#writeOwn(now, request, (known?.entry.time ?? 0) + 1, known, "write");
    }
    this.#defaults.declare(stored, request.value);
    return undefined;
  }

  /** Writes this process's default in place of another one, if `defaults.ts` says so. @returns whether it has */
  #replaceDefault(now: number, stored: StoredEntry, found: Entry, unlisted: Unlisted): boolean {
    const value = this.#defaults.replacementOf(stored, found, unlisted);
    if (value === undefined) return false;
    // A flush that waits for the declared value must now wait for this entry. Nobody waits if the key was overridden.
    const cause = this.#defaults.overridden.has(stored) ? "kept" : "write";
    this.#writeOwn(now, { ...found, value }, found.time + 1, stored, cause);
    return true;
  }

  /** Writes this process's defaults again where the processes that had replaced them have ended. */
  reclaimDefaults(now: number, unlisted: Unlisted = "running"): void {
    if (this.#defaults.overridden.size > 0)
      this.#sources.scheduler.start(now, this.#defaults, () => this.#reclaimAll(unlisted));
  }

  *#reclaimAll(unlisted: Unlisted): Job {
    for (const stored of this.#defaults.overridden) {
      this.#replaceDefault(this.#sources.scheduler.now, stored, stored.entry, unlisted);
      yield costs.entry;
    }
  }

  /** Adds an entry from this peer's file or data directory, regardless of its age and of the store's limits. */
  restore(now: number, saved: Entry): void {
    const stored = this.store.get(saved);
    if (stored !== undefined) {
      const known = stored.entry;
      const isSame = known.time === saved.time && haveSameValue(known, saved);
      if (isSame) this.store.markRestored(stored);
      if (isSame || !this.#isNewer(saved, stored) || this.#replaceDefault(now, stored, saved, "ended")) return;
    }
    const needsProof = this.#sources.signatures.isSigning === true && saved.proof === undefined;
    const restored = needsProof
      ? this.#writeOwn(now, saved, saved.time, stored, "kept")
      : this.#put(now, saved, stored, "signed", "kept");
    this.store.markRestored(restored);
  }

  /**
   * Keeps an entry from an outdated file from overriding this process's write of the same key. The file's entry may
   * have the later timestamp if the clock was ahead, so the write is reissued with a still later one.
   */
  outdo(now: number, older: Entry): void {
    const stored = this.store.get(older);
    if (stored === undefined || stored.isRestored || !this.#isOwn(stored.entry)) return;
    if (isDefault(stored.entry) || stored.entry.time > older.time) return;
    this.#writeOwn(now, stored.entry, older.time + 1, stored, "write");
  }

  /** Whether a neighbor's entry would change anything. `stored`: what the store has under its name. */
  matters(now: number, entry: Entry, stored: StoredEntry | undefined): boolean {
    if (entry.map.includes("\0") || !canBeOutdone(now, entry.time)) return false;
    if (entry.kind === "presence" && entry.origin === this.#sources.origin) return this.#isGhost(entry, stored);
    if (stored !== undefined && !this.#isNewer(entry, stored)) return false;
    if (entry.kind === "presence" && this.owners.isOver(entry)) return false;
    if (entry.value !== undefined) return this.store.exceeded(entry.value, stored, othersFactor) === undefined;
    return stored !== undefined || !this.#tombstones[entry.kind].isOver(this.#sources.clockMs(now), entry.time);
  }

  /** Stores an authentic entry that {@link matters}, or overrides it with a write of this peer. */
  take(now: number, arrival: Arrival, stored: StoredEntry | undefined): void {
    const { entry } = arrival;
    const { origin, signatures } = this.#sources;
    if (stored !== undefined && this.#replaceDefault(now, stored, entry, arrival.isEarly ? "ended" : "running")) return;
    if (entry.kind === "presence" && entry.origin === origin) {
      this.#writeOwn(now, stored?.entry ?? { ...entry, value: undefined }, entry.time + 1, stored, "kept");
    } else if (arrival.isEarly && entry.kind === "latest" && entry.proof === undefined && signatures.isSigning) {
      // The network is adopting a secret, and will soon reject unsigned values. So reissue this one with a signature.
      this.#writeOwn(now, entry, entry.time, stored, "kept");
    } else this.#put(now, entry, stored, "signed", arrival);
  }

  /** Signs an entry if it is unsigned. @returns the CPU cost, for the scheduler */
  sign(stored: StoredEntry): number {
    const { signatures } = this.#sources;
    const { entry, proof } = stored;
    if (proof !== "unsigned") return 0;
    this.store.markProven(stored);
    this.store.replaceWithSigned(stored, signatures.sign(entry));
    if (stored.shown === entry) stored.shown = stored.entry;
    return costs.sign;
  }

  /** Pauses or resumes background signing, which would delay `ready` while a map's file is being read. */
  deferSigning(now: number, defers: boolean): void {
    this.#defersSigning = defers;
    if (this.#unsigned.length > 0) this.#sources.scheduler.start(now, this.#sources.signatures, () => this.#signAll());
  }

  /** Removes expired tombstones and the entries of forgotten owners, and replaces the defaults of forgotten writers. */
  tidy(now: number): void {
    const { scheduler, clockMs } = this.#sources;
    this.owners.tidy(now);
    this.#defaults.tidy();
    this.reclaimDefaults(now, this.#sources.listsAllPeers ? "ended" : "running");
    for (const tombstones of Object.values(this.#tombstones)) {
      scheduler.start(now, tombstones, () => tombstones.collect(clockMs(now), (stored) => this.#remove(stored)));
    }
  }

  /**
   * Replaces this process's tombstones with lists of its live keys (`roster.ts`), if the tombstones number at least
   * `tombstonesMin` and an eighth of its entries.
   */
  compact(now: number, tombstonesMin: number): void {
    const own = this.owners.of(this.#sources);
    if (own === undefined || own.tombstones < Math.max(tombstonesMin, own.entries.size / 8)) return;
    this.#sources.scheduler.start(now, rosterMap, () =>
      this.#writeRosters(own.entries, own.entries.size - own.tombstones),
    );
  }

  *#writeRosters(entries: Iterable<StoredEntry>, count: number): Job {
    const { origin, epoch, scheduler } = this.#sources;
    // All writes from now on get a later time, so they need not be listed.
    const time = ++this.#presenceTime;
    this.#rosterTime = time;
    const draft = new RosterDraft(count);
    for (const { entry, word } of entries) {
      if (entry.value !== undefined && entry.map !== rosterMap) draft.add(entry, word);
      yield costs.entry;
    }
    for (const [key, value] of draft.rosters()) {
      const roster: Entry = { kind: "presence", map: rosterMap, key, origin, epoch, time, value };
      this.#put(scheduler.now, roster, this.store.get(roster), "unsigned", "write");
      yield costs.entry + value.length / 16;
    }
    // Remove the tombstones within this job. Otherwise they would trigger another compaction.
    for (const stored of entries) {
      if (stored.entry.value === undefined && this.owners.isOver(stored.entry)) this.#remove(stored);
      yield costs.entry;
    }
  }

  /** Stores a value under this process's name. */
  #writeOwn(
    now: number,
    { kind, map, key, value }: EntryRequest,
    at: number,
    stored: StoredEntry | undefined,
    cause: Cause,
  ): StoredEntry {
    const { origin, epoch } = this.#sources;
    const time = kind === "latest" ? at : Math.max(at, this.#rosterTime + 1);
    if (kind === "presence") this.#presenceTime = Math.max(this.#presenceTime, time);
    return this.#put(now, { kind, map, key, origin, epoch, time, value }, stored, "unsigned", cause);
  }

  #put(now: number, entry: Entry, known: StoredEntry | undefined, proof: ProofState, cause: Cause): StoredEntry {
    const { signatures, scheduler } = this.#sources;
    if (known !== undefined) this.#release(known, entry);
    const previous = known?.proof ?? "signed";
    const stored = this.store.put(entry, known, signatures.isSigning ? proof : previous);
    const isDue = stored.proof === "unsigned" && previous !== "unsigned";
    if (isDue && this.#unsigned.push(stored) === 1) scheduler.start(now, signatures, () => this.#signAll());
    if (entry.value === undefined) this.#tombstones[entry.kind].add(stored);
    if (entry.kind === "presence") this.owners.add(now, stored);
    else this.#defaults.onStored(stored);
    this.#show(stored);
    this.#sources.onStored(now, stored, cause);
    return stored;
  }

  /** Signs entries in the background, so that a joining peer need not wait for that. */
  *#signAll(): Job {
    while (this.#unsigned.length > 0 && !this.#defersSigning) {
      const entries = this.#unsigned;
      this.#unsigned = [];
      for (const stored of entries) yield costs.look + (stored.isRemoved ? 0 : this.sign(stored));
    }
  }

  #remove(stored: StoredEntry): void {
    this.#release(stored);
    this.store.remove(stored);
    this.#sources.removed(stored);
  }

  /** The current entry of a key is replaced by `successor`, or removed. */
  #release(stored: StoredEntry, successor?: Entry): void {
    const { kind, epoch, value } = stored.entry;
    if (successor === undefined || (kind === "presence" && successor.epoch !== epoch)) this.#show(stored, false);
    if (value === undefined) this.#tombstones[kind].delete(stored);
    if (kind === "presence") this.owners.remove(stored, successor);
  }

  #show(stored: StoredEntry, stays = true): void {
    const { entry, shown } = stored;
    const owner = entry.kind === "presence" ? this.owners.of(entry) : undefined;
    const counts = stays && entry.value !== undefined && entry.map !== rosterMap && owner?.isPresent !== false;
    const next = counts ? entry : undefined;
    const isSame = next === shown || (next !== undefined && shown !== undefined && isReissued(next, shown));
    if (!isSame) this.#sources.showing(stored, next, owner?.peer);
    stored.shown = next;
  }

  #isOwn({ origin, epoch }: Entry): boolean {
    return origin === this.#sources.origin && epoch === this.#sources.epoch;
  }

  /**
   * Whether an obsolete presence entry of ours is still circulating, with a timestamp that nothing here exceeds.
   * Either the key was deleted, or an earlier process wrote it with a clock that was ahead.
   */
  #isGhost(entry: Entry, stored: StoredEntry | undefined): boolean {
    if (entry.map === rosterMap) return false;
    if (stored === undefined) return this.#isOwn(entry) && entry.value !== undefined;
    return !this.#isOwn(entry) && entry.time >= stored.entry.time;
  }

  #isNewer(entry: Entry, { entry: known, proof }: StoredEntry): boolean {
    if (entry.kind === "presence" && entry.epoch !== known.epoch) {
      return this.owners.isKnown(entry) || (!this.owners.isKnown(known) && entry.epoch > known.epoch);
    }
    return isLater(entry, known, known.proof !== undefined || proof === "unsigned");
  }
}

/** Whether an entry is no change for the application: it has only got a signature, or repeats a default. */
function isReissued(next: Entry, shown: Entry): boolean {
  return (next.time === shown.time || (isDefault(next) && isDefault(shown))) && haveSameValue(next, shown);
}
