/** The processes that own presence entries. An entry is shown while its owner is present, and ends with its owner. */

import type { EpochId } from "../model/batch.ts";
import type { PeerId } from "../model/identity.ts";
import type { Members } from "../model/members.ts";
import type { Entry } from "../model/message.ts";
import type { PeerState } from "../model/record.ts";
import { costs, type Job, type WorkScheduler } from "../timing/work-scheduler.ts";
import { isPresent, rosterMap, type StoredEntry } from "./entry.ts";
import { isDeletedByRoster } from "./roster.ts";

/** One process, and its presence entries. */
export interface Owner extends EpochId {
  readonly entries: Set<StoredEntry>;
  /** The owner's lists of live presence keys, by id prefix: see `roster.ts`. */
  readonly rosters: Map<string, Entry>;
  tombstones: number;
  isPresent: boolean;
  /** The owner's state when it was last present. */
  peer: PeerState | undefined;
  /** Since when the member list has no record of this process; undefined if it has one. */
  unknownSince: number | undefined;
  /** Whether the owner's entries need another pass, to show, hide or remove them. */
  isStale: boolean;
}

/** What owners need of the rest of the peer. */
export interface OwnerSources {
  readonly members: Pick<Members, "get">;
  peer(id: PeerId): PeerState | undefined;
  /** Whether this peer has received the member list. */
  isDirectoryKnown(): boolean;
  /** Brings the application's view of an entry up to date. */
  show(stored: StoredEntry): void;
  remove(stored: StoredEntry): void;
}

/** Entries may arrive before the record of their owner. They wait this long for it. */
export const unknownMaxMs = 15_000;
/** An owner with at most this many entries has them updated at once. More are updated in time slices. */
const atOnceMax = 256;

/**
 * Tracks the owners of presence entries. Entries are visible while their owner is alive or suspect, and hidden while it
 * is dead or unknown. They are removed when it leaves, restarts or stays unknown.
 *
 * Specification: docs/internals/protocol/maps.md, "Deletion".
 */
export class Owners {
  readonly #byId = new Map<PeerId, Owner[]>();
  readonly #reviewed = new Set<Owner>();
  readonly #sources: OwnerSources;
  readonly #scheduler: WorkScheduler;

  constructor(sources: OwnerSources, scheduler: WorkScheduler) {
    this.#sources = sources;
    this.#scheduler = scheduler;
  }

  /**
   * Whether the visible entries are up to date. Entries can arrive before the member list, and are hidden until then.
   * An owner that the whole list lacks has joined later or is gone, and its record may never come.
   */
  get isSettled(): boolean {
    if (this.#reviewed.size > 0) return false;
    return this.#sources.isDirectoryKnown() || this.#all().every(({ unknownSince }) => unknownSince === undefined);
  }

  of({ origin, epoch }: EpochId): Owner | undefined {
    return this.#byId.get(origin)?.find((owner) => owner.epoch === epoch);
  }

  /** Whether the member list has the record of this process. */
  isKnown({ origin, epoch }: EpochId): boolean {
    return this.#sources.members.get(origin)?.epoch === epoch;
  }

  /** Whether an entry's owner has left or restarted, or has deleted the entry by omitting it from its live keys. */
  isOver(entry: Entry): boolean {
    const owner = this.of(entry);
    return this.#hasEnded(entry) || (owner !== undefined && isDeletedByRoster(entry, owner.rosters));
  }

  add(now: number, stored: StoredEntry): void {
    const { entry } = stored;
    const owner = this.of(entry) ?? this.#begin(now, entry);
    owner.entries.add(stored);
    if (entry.value === undefined) owner.tombstones++;
    if (entry.map !== rosterMap) return;
    owner.rosters.set(entry.key, entry);
    this.#reviewLater(now, owner);
  }

  /** Undoes {@link add}. `successor`: the entry that replaces the removed one, if any. */
  remove(stored: StoredEntry, successor?: Entry): void {
    const { entry } = stored;
    const owner = this.of(entry)!;
    if (entry.value === undefined) owner.tombstones--;
    if (entry.map === rosterMap) owner.rosters.delete(entry.key);
    // Re-adding a key would move it to the end of the set, so under constant writes `#reviewAll` would never finish.
    if (successor?.epoch === entry.epoch) return;
    owner.entries.delete(stored);
    if (owner.entries.size > 0) return;
    const others = this.#byId.get(owner.origin)!.filter((other) => other !== owner);
    if (others.length === 0) this.#byId.delete(owner.origin);
    else this.#byId.set(owner.origin, others);
  }

  /** The record or the status of a peer has changed. */
  onMemberChanged(now: number, id: PeerId): void {
    for (const owner of this.#byId.get(id) ?? []) {
      const wasPresent = owner.isPresent;
      this.#lookUp(now, owner);
      if (owner.isPresent === wasPresent && !this.#hasEnded(owner) && !isForgotten(now, owner)) continue;
      if (owner.entries.size > atOnceMax) this.#reviewLater(now, owner);
      else for (const stored of owner.entries) this.#review(now, owner, stored);
    }
  }

  /** Drops the entries of owners that the member list has forgotten, which it does without an event. */
  tidy(now: number): void {
    for (const { origin, isPresent } of this.#all()) if (!isPresent) this.onMemberChanged(now, origin);
  }

  #all(): Owner[] {
    return [...this.#byId.values()].flat();
  }

  #begin(now: number, { origin, epoch }: EpochId): Owner {
    const owner: Owner = {
      origin,
      epoch,
      entries: new Set(),
      rosters: new Map(),
      tombstones: 0,
      isPresent: false,
      peer: undefined,
      unknownSince: undefined,
      isStale: false,
    };
    this.#byId.set(origin, [...(this.#byId.get(origin) ?? []), owner]);
    this.#lookUp(now, owner);
    return owner;
  }

  #lookUp(now: number, owner: Owner): void {
    const peer = this.#sources.peer(owner.origin);
    owner.isPresent = isPresent(owner, peer);
    if (owner.isPresent) owner.peer = peer;
    owner.unknownSince = this.isKnown(owner) ? undefined : (owner.unknownSince ?? now);
  }

  #hasEnded({ origin, epoch }: EpochId): boolean {
    const record = this.#sources.members.get(origin);
    return record !== undefined && (record.epoch > epoch || (record.epoch === epoch && record.hasLeft));
  }

  #reviewLater(now: number, owner: Owner): void {
    owner.isStale = true;
    this.#reviewed.add(owner);
    this.#scheduler.start(now, owner, () => this.#reviewAll(owner));
  }

  *#reviewAll(owner: Owner): Job {
    while (owner.isStale) {
      owner.isStale = false;
      for (const stored of owner.entries) {
        this.#review(this.#scheduler.now, owner, stored);
        yield costs.entry;
      }
    }
    this.#reviewed.delete(owner);
  }

  #review(now: number, owner: Owner, stored: StoredEntry): void {
    if (isForgotten(now, owner) || this.isOver(stored.entry)) this.#sources.remove(stored);
    else this.#sources.show(stored);
  }
}

function isForgotten(now: number, { unknownSince = now }: Owner): boolean {
  return now - unknownSince >= unknownMaxMs;
}
