/** One entry of a shared map, as a peer holds it. */
import type { Entry } from "../model/message.ts";
import type { PeerState } from "../model/record.ts";

/** `unsigned` means that this peer wrote the entry and has yet to sign it. All other entries count as `signed`. */
export type ProofState = "unsigned" | "signed";

/**
 * The slot of one key. It stays the same object while its entry changes.
 *
 * `EntryStore` owns the entry and its flags. To save memory, three other classes each keep one field of their own here:
 * `MapReplica` has `shown`, the API's `SharedMaps` has `view`, and each `ReplicationStream` has one bit of
 * `queuedSlots`.
 */
export class StoredEntry {
  readonly entry: Entry;
  readonly proof: ProofState = "signed";
  /** Whether this peer's file had the current entry. */
  readonly isRestored: boolean = false;
  readonly isRemoved: boolean = false;
  /** The first 32 bits of the entry's id. */
  readonly word: number;
  /** The entry as the application sees it. Undefined for a deleted key, and while its owner is not present. */
  shown: Entry | undefined = undefined;
  /** The application's object for `shown`. The core never uses it. */
  view: unknown = undefined;
  /** Bit mask of the neighbors, by `Neighbor.slot`, whose send queues hold this entry. */
  queuedSlots = 0;

  constructor(entry: Entry, word: number) {
    this.entry = entry;
    this.word = word;
  }
}

/** The fields that say which key an entry belongs to. */
export type EntryName = Pick<Entry, "kind" | "map" | "key" | "origin">;

/** The internal map for lists of live presence keys (`roster.ts`). An application's map cannot have an empty name. */
export const rosterMap = "";

/** Size of an entry on the wire without its map, key and value. */
const overheadBytes = 150;
/**
 * Size limit for a page of entries. The wire allows 65,536 bytes, which leaves room for the last entry to overshoot.
 */
export const pageMaxBytes = 32_768;

/** The unique name of an entry. No map name contains U+0000, so names can't collide. */
export function nameOf({ kind, map, key, origin }: EntryName): string {
  return `${kind === "latest" ? "" : origin}\0${map}\0${key}`;
}

/** Upper limit for the size of an entry on the wire. */
export function bytesOf({ map, key, value }: Entry): number {
  return overheadBytes + 3 * (map.length + key.length) + (value?.length ?? 0);
}

/** Whether two entries have the same bytes as their value, or both have none. */
export function haveSameValue({ value: one }: Pick<Entry, "value">, { value: other }: Pick<Entry, "value">): boolean {
  if (one === undefined || other === undefined) return one === other;
  return one.length === other.length && one.every((byte, index) => byte === other[index]);
}

/**
 * Whether an entry wins over another of the same key.
 *
 * @param isOtherSigned - true also for a write of this peer that it has yet to sign
 */
export function isLater(entry: Entry, other: Entry, isOtherSigned: boolean = other.proof !== undefined): boolean {
  if (entry.time !== other.time) return entry.time > other.time;
  const isSigned = entry.proof !== undefined;
  if (isSigned !== isOtherSigned) return isSigned;
  return entry.origin === other.origin ? entry.epoch > other.epoch : entry.origin > other.origin;
}

/** Whether a `presence` entry counts: its peer is alive or suspect, and has not restarted. */
export function isPresent({ epoch }: Pick<Entry, "epoch">, origin: PeerState | undefined): origin is PeerState {
  return origin?.epoch === epoch && (origin.status === "alive" || origin.status === "suspect");
}

/** Cuts entries into pages, each of which fits one message. */
export function* pagesOf(entries: Iterable<Entry>): Iterable<Entry[]> {
  let page: Entry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    page.push(entry);
    bytes += bytesOf(entry);
    if (bytes < pageMaxBytes) continue;
    yield page;
    page = [];
    bytes = 0;
  }
  if (page.length > 0) yield page;
}
