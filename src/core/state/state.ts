/**
 * Shared state: values by key that all peers hold. A newcomer receives them all.
 *
 * - **Latest**: one value per key. The last write wins. A new value always gets a later time than the one that its
 *   writer knew, whatever the machines' clocks say.
 * - **Presence**: one value per key and peer. It ends with the process of that peer.
 *
 * Changes travel from neighbor to neighbor, like the news of the directory. Comparisons find what gets lost.
 */
import type { Members } from "../failure/suspicion.js";
import type { Neighbor, PeerId } from "../identity.js";
import { type Entries, type Entry, listMax } from "../message.js";
import type { PartIo } from "../part.js";
import type { PeerSelf } from "../peer-events.js";
import { canBeOutdone, type PeerState } from "../record.js";
import type { Signatures } from "../signatures.js";
import type { ComparedSet } from "../sync/comparison.js";
import { hashOf, idOfText, noVersions, type Version, Versions } from "../sync/versions.js";

/** Events of the shared state. */
export type StateEvent =
  | { readonly type: "entry"; readonly entry: Entry }
  /** This peer has received all entries that existed when it joined. Emitted once. */
  | { readonly type: "state-known" };

/** A value to set for all peers, or `undefined` to delete the key. */
export interface EntryRequest extends Pick<Entry, "kind" | "map" | "key" | "value"> {
  /** Every other value of the key wins, at whatever time it was set. */
  readonly isDefault?: boolean | undefined;
}

/** The shortest time between two sends of changes. Changes are collected meanwhile. */
const holdMs = 20;
/** A neighbor that has all entries sends them within this time. After that, a newcomer assumes that there are none. */
const hearMs = 2_000;
/** Size limit for a message. The wire allows 65,536 bytes. */
const messageMaxBytes = 32_768;
/** Size of an entry without its map, key and value. */
const overheadBytes = 150;
/** Deleted keys are remembered for a week. A peer that was away for longer may bring them back. */
const deletedMaxAgeMs = 604_800_000;
/** How often outdated entries are removed. */
const tidyMs = 60_000;
/** Time of a default value, so that all others are newer. */
const defaultTime = 1;
/** Limit for entries. Further keys are refused. */
const entriesMax = 1_000_000;

interface Held {
  /** A hash of the entry's name, for comparisons. */
  readonly id: PeerId;
  entry: Entry;
  version: Version;
  /** Neighbors that have not been sent this entry yet. */
  untold: readonly Neighbor[];
}

/** One peer's copy of the shared state. */
export class SharedState implements ComparedSet {
  readonly #self: PeerSelf;
  readonly #members: Pick<Members, "get">;
  readonly #signatures: Signatures;
  readonly #neighbors: () => readonly Neighbor[];
  readonly #io: PartIo<StateEvent>;
  /** By name: see {@link nameOf}. */
  readonly #entries = new Map<string, Held>();
  readonly #byId = new Map<PeerId, Held>();
  readonly #versions = new Versions();
  /** Entries that wait to be sent. */
  readonly #news = new Set<Held>();
  #toldAt = Number.NEGATIVE_INFINITY;
  #isKnown = false;
  /** Whether a neighbor has sent all its entries. */
  #isTold = false;
  /** When a newcomer stops waiting for the entries of others. */
  #knownBy = Number.POSITIVE_INFINITY;

  constructor(
    self: PeerSelf,
    members: Pick<Members, "get">,
    signatures: Signatures,
    neighbors: () => readonly Neighbor[],
    io: PartIo<StateEvent>,
  ) {
    this.#self = self;
    this.#members = members;
    this.#signatures = signatures;
    this.#neighbors = neighbors;
    this.#io = io;
  }

  /** Whether this peer has received all entries that existed when it joined. */
  get isKnown(): boolean {
    return this.#isKnown;
  }

  /** See {@link ComparedSet}. A newcomer shows nothing, so neighbors send it everything. */
  get versions(): Versions {
    return this.#isKnown ? this.#versions : noVersions;
  }

  /** See {@link ComparedSet}. */
  isOver(): boolean {
    return false;
  }

  /** Number of entries, deleted keys included. */
  get size(): number {
    return this.#entries.size;
  }

  /** All entries in no order, deleted keys included. */
  *all(): Iterable<Entry> {
    for (const { entry } of this.#entries.values()) yield entry;
  }

  /** There is no other peer, so there is nothing to wait for. */
  alone(now: number): void {
    this.#known(now);
  }

  /** A new neighbor sends all entries if it has them. In a new network no peer does, so the wait has a limit. */
  neighborUp(now: number): void {
    if (this.#isKnown || this.#knownBy !== Number.POSITIVE_INFINITY) return;
    this.#knownBy = now + hearMs;
    this.#io.timers.setBy("entries", this.#knownBy);
  }

  /** Sets a value for all peers. @returns false if there are too many keys */
  set(now: number, request: EntryRequest): boolean {
    const known = this.#entries.get(nameOf({ ...request, origin: this.#self.contact.id }))?.entry;
    if (request.isDefault) return known !== undefined || this.#say(now, request, defaultTime);
    return this.#say(now, request, Math.max(now, (known?.time ?? 0) + 1));
  }

  /**
   * Adds entries that were saved to a disk, with their old times. Entries older than a week count only if their map is
   * empty here: others may have forgotten that the key was deleted.
   */
  restore(now: number, entries: readonly Entry[]): void {
    const maps = new Set(Array.from(this.all(), ({ map }) => map));
    for (const { kind, map, key, time, value } of entries) {
      if (kind !== "latest" || (maps.has(map) && now - time >= deletedMaxAgeMs)) continue;
      const { contact, epoch } = this.#self;
      const entry = { kind, map, key, origin: contact.id, epoch, time, value };
      // Known entries keep their origin and signature.
      if ((this.#entries.get(nameOf(entry))?.entry.time ?? 0) >= time || !this.#isNews(now, entry)) continue;
      this.#take(now, this.#signatures.sign(entry));
    }
  }

  /** Reads entries from a neighbor. @returns false if one is forged */
  receive(now: number, neighbor: Neighbor, { entries, isAll }: Entries): boolean {
    for (const entry of entries) {
      const held = this.#entries.get(nameOf(entry));
      const hasIt = held?.entry.time === entry.time && held.entry.origin === entry.origin;
      if (hasIt) held.untold = held.untold.filter((other) => other !== neighbor);
      const own = this.#outdoneBy(now, entry);
      if (own === undefined && !this.#isNews(now, entry)) continue;
      const verdict = this.#signatures.judge(entry);
      if (verdict === "forged") return false;
      if (verdict !== "believed") continue;
      if (own === undefined) this.#take(now, entry, neighbor);
      else this.#say(now, own, Math.max(now, entry.time + 1));
    }
    if (isAll) this.#isTold = true;
    this.met(now);
    return true;
  }

  /**
   * The directory may have grown. Presence entries of a peer count only once its record is here, so a newcomer has
   * received everything only then.
   */
  met(now: number): void {
    if (this.#isKnown || !this.#isTold) return;
    for (const { kind, origin, epoch } of this.all()) {
      if (kind === "presence" && (this.#members.get(origin)?.epoch ?? 0) < epoch) return;
    }
    this.#known(now);
  }

  /** See {@link ComparedSet}. */
  tell(_now: number, { link }: Neighbor, ids: Iterable<PeerId>, isAll: boolean): number {
    const entries = Array.from(ids, (id) => this.#byId.get(id)?.entry).filter((entry) => entry !== undefined);
    for (const message of entriesMessages(entries, isAll && this.#isKnown)) this.#io.send(link, message);
    return entries.reduce((bytes, entry) => bytes + bytesOf(entry), 0);
  }

  timeout(now: number, name: "entries" | "tidy"): void {
    if (name === "tidy") this.#tidy(now);
    else this.#flush(now);
  }

  #known(now: number): void {
    if (this.#isKnown) return;
    this.#isKnown = true;
    this.#knownBy = Number.POSITIVE_INFINITY;
    this.#io.emit(now, { type: "state-known" });
  }

  #flush(now: number): void {
    if (this.#knownBy <= now) this.#known(now);
    this.#io.timers.set("entries", this.#knownBy);
    this.#toldAt = now;
    const byNeighbor = new Map<Neighbor, PeerId[]>(this.#neighbors().map((neighbor) => [neighbor, []]));
    for (const { id, untold } of this.#news) for (const neighbor of untold) byNeighbor.get(neighbor)?.push(id);
    this.#news.clear();
    for (const [neighbor, ids] of byNeighbor) this.tell(now, neighbor, ids, false);
  }

  /** Signs and stores a value of this peer. */
  #say(now: number, { kind, map, key, value }: EntryRequest, time: number): boolean {
    const { contact, epoch } = this.#self;
    return this.#take(now, this.#signatures.sign({ kind, map, key, origin: contact.id, epoch, time, value }));
  }

  /**
   * This peer's own presence value, if `entry` hides it from others. `entry` dates from an earlier run of this peer,
   * when its clock was ahead. The value must be set again, with a later time.
   */
  #outdoneBy(now: number, entry: Entry): Entry | undefined {
    const { contact, epoch } = this.#self;
    if (entry.kind !== "presence" || entry.origin !== contact.id || entry.epoch === epoch) return undefined;
    const own = this.#entries.get(nameOf(entry))?.entry;
    return own?.epoch === epoch && isNewer(entry, own) && canBeOutdone(now, entry.time) ? own : undefined;
  }

  /** Whether an entry is newer than the known one, and not outdated. */
  #isNews(now: number, entry: Entry): boolean {
    const { kind, map, origin, epoch, time } = entry;
    if (map.includes("\0")) return false;
    const known = this.#entries.get(nameOf(entry))?.entry;
    if (known !== undefined && !isNewer(entry, known)) return false;
    if (!canBeOutdone(now, time) || (known === undefined && this.#entries.size >= entriesMax)) return false;
    // Without this check, entries that others have forgotten would circulate forever. A newcomer skips it, because it
    // may hear of an entry before it hears of the peer.
    if (this.#isKnown && this.#isOver(now, entry)) return false;
    return kind === "latest" || (this.#members.get(origin)?.epoch ?? epoch) <= epoch;
  }

  #take(now: number, entry: Entry, from?: Neighbor): boolean {
    const name = nameOf(entry);
    const version = hashOf(entry.origin, entry.epoch, [entry.time]);
    const untold = this.#neighbors().filter((neighbor) => neighbor !== from);
    let held = this.#entries.get(name);
    if (held === undefined) {
      if (this.#entries.size >= entriesMax) return false;
      held = { id: idOfText(name), entry, version, untold };
      this.#entries.set(name, held);
      this.#byId.set(held.id, held);
    } else {
      this.#versions.remove(held.id, held.version);
      Object.assign(held, { entry, version, untold });
    }
    this.#versions.add(held.id, version);
    if (untold.length > 0) {
      this.#news.add(held);
      this.#io.timers.setBy("entries", Math.max(now, this.#toldAt + holdMs));
    }
    this.#io.timers.setBy("tidy", now + tidyMs);
    this.#io.emit(now, { type: "entry", entry });
    return true;
  }

  /** Whether an entry was deleted long ago, or belongs to a peer that was forgotten or has restarted. */
  #isOver(now: number, { kind, origin, epoch, time, value }: Entry): boolean {
    if (value === undefined && now - time >= deletedMaxAgeMs) return true;
    return kind === "presence" && now - time >= tidyMs && this.#members.get(origin)?.epoch !== epoch;
  }

  #tidy(now: number): void {
    this.#io.timers.set("tidy", this.#entries.size === 0 ? Number.POSITIVE_INFINITY : now + tidyMs);
    for (const [name, { id, entry, version }] of this.#entries) {
      if (!this.#isOver(now, entry)) continue;
      this.#entries.delete(name);
      this.#byId.delete(id);
      this.#versions.remove(id, version);
    }
  }
}

/** Whether a `presence` entry counts: its peer is alive or suspect, and has not restarted. */
export function isPresent({ epoch }: Entry, origin: PeerState | undefined): origin is PeerState {
  return origin?.epoch === epoch && (origin.status === "alive" || origin.status === "suspect");
}

/** Packs entries into messages. `isAll`: these are all entries. The last message says so, even if it is empty. */
export function* entriesMessages(all: Iterable<Entry>, isAll: boolean): Iterable<Entries> {
  let entries: Entry[] = [];
  let bytes = 0;
  for (const entry of all) {
    const itsBytes = bytesOf(entry);
    if (bytes + itsBytes > messageMaxBytes || entries.length === listMax) {
      yield { type: "entries", isAll: false, entries };
      entries = [];
      bytes = 0;
    }
    entries.push(entry);
    bytes += itsBytes;
  }
  if (isAll || entries.length > 0) yield { type: "entries", isAll, entries };
}

/** The later value wins. Of two with the same time, the one of the higher peer id wins. */
function isNewer(entry: Entry, known: Entry): boolean {
  if (entry.time !== known.time) return entry.time > known.time;
  return entry.origin === known.origin ? entry.epoch > known.epoch : entry.origin > known.origin;
}

/** The unique name of an entry. No map name contains U+0000, so names can't collide. */
function nameOf({ kind, map, key, origin }: Pick<Entry, "kind" | "map" | "key" | "origin">): string {
  return `${kind === "latest" ? "" : origin}\0${map}\0${key}`;
}

function bytesOf({ map, key, value }: Entry): number {
  return overheadBytes + 3 * (map.length + key.length) + (value?.length ?? 0);
}
