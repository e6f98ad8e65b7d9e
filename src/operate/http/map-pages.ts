/** The shared maps of a running peer, for the admin endpoint. */
import { readText } from "../../peer/api/messages/payload.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { isInternal } from "../../peer/api/topics/topic.ts";
import type { PeerWatch } from "../../peer/observe/peer-watch.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { Entry } from "../../protocol/core/model/message.ts";
import type { EntriesAnswer, EntriesQuery, EntryAnswer, MapAnswer, PeerRef } from "./schemas.ts";

/** A presence entry, with whether its writer was declared dead. Such an entry is no longer valid, but says what was lost. */
export interface Presence extends Pick<EntryAnswer, "map" | "text" | "writer"> {
  readonly isDead: boolean;
}

/** The shared maps of a peer. */
export interface MapPages {
  /** Number of stored entries, with deleted ones. */
  readonly entriesHeld: number;
  /** Maps with entries, sorted by {@link mapKeyOf}. */
  maps(): MapAnswer[];
  entries(query: EntriesQuery): Omit<EntriesAnswer, "observer">;
  /** At most `limit` entries with this key, of the presence lists whose names begin with `prefix`. */
  presences(prefix: string, key: string, limit: number): Presence[];
}

/** Limit for the values on one page. */
const pageMaxBytes = 1_048_576;

/** Reads the shared maps of a peer. `finder` makes a function that finds a peer by its id. */
export function mapPagesOf(
  peer: Peer,
  { inspection }: Pick<PeerWatch, "inspection">,
  finder: () => (id: PeerId) => PeerRef,
): MapPages {
  return {
    get entriesHeld() {
      return inspection.entriesHeld;
    },
    maps() {
      const maps = new Map<string, MapAnswer>();
      for (const { kind, map: name, time } of current(peer, inspection.entries())) {
        const key = mapKeyOf({ kind, name });
        const map = maps.get(key) ?? { kind, name, entries: 0, writtenAt: 0 };
        map.entries++;
        map.writtenAt = Math.max(map.writtenAt, time);
        maps.set(key, map);
      }
      return [...maps.values()].sort((a, b) => (mapKeyOf(a) < mapKeyOf(b) ? -1 : 1));
    },
    presences(prefix, key, limit) {
      const writers = new Map(peer.peers().map((state) => [state.id, state]));
      const find = finder();
      const found: Presence[] = [];
      for (const entry of inspection.entries()) {
        const { kind, map, value, origin, epoch } = entry;
        if (kind !== "presence" || entry.key !== key || value === undefined || !map.startsWith(prefix)) continue;
        const writer = writers.get(origin);
        if (writer?.epoch !== epoch || writer.status === "left") continue;
        found.push({ map, text: fieldsOf(value).text, writer: find(origin), isDead: writer.status === "dead" });
        if (found.length === limit) break;
      }
      return found;
    },
    entries(query) {
      const counts = { latest: 0, presence: 0 };
      const first = new SmallestByKey<Entry>(query.limit + 1);
      let matching = 0;
      for (const entry of current(peer, inspection.entries())) {
        counts[entry.kind]++;
        if (!matches(entry, query)) continue;
        matching++;
        const key = entryKeyOf(entry);
        if (query.after === undefined || key > query.after) first.add(key, entry);
      }
      const all = first.sorted();
      const page: Entry[] = [];
      let bytes = 0;
      for (const [, entry] of all.slice(0, query.limit)) {
        if (bytes >= pageMaxBytes) break;
        page.push(entry);
        bytes += entry.value!.length;
      }
      const next = page.length === all.length ? null : all[page.length - 1]![0];
      const find = finder();
      return { counts, matching, entries: page.map((entry) => answerOf(entry, find)), next };
    },
  };
}

/** The key by which maps are sorted. */
export function mapKeyOf({ kind, name }: Pick<MapAnswer, "kind" | "name">): string {
  return `${kind} ${name}`;
}

/** The key by which entries are sorted. Without escaped slashes, two entries could have the same key. */
function entryKeyOf({ kind, map, key, origin }: Entry): string {
  const place = `${kind}/${encodeURIComponent(map)}/${key}`;
  return kind === "latest" ? place : `${place}/${origin}`;
}

/** The entries that are currently valid. Skips deleted entries, and the presence entries of peers that are gone. */
function* current(peer: Peer, entries: Iterable<Entry>): Iterable<Entry> {
  const epochs = new Map<PeerId, number>();
  for (const { id, epoch, status } of peer.peers()) {
    if (id !== undefined && (status === "alive" || status === "suspect")) epochs.set(id, epoch);
  }
  for (const entry of entries) {
    // Queues, stores and shards announce their members through maps of their own, which are not the application's.
    if (isInternal(entry.map)) continue;
    const isOver = entry.kind === "presence" && epochs.get(entry.origin) !== entry.epoch;
    if (entry.value !== undefined && !isOver) yield entry;
  }
}

function matches(entry: Entry, { kind, map, key, search }: EntriesQuery): boolean {
  if (kind !== undefined && entry.kind !== kind) return false;
  if (map !== undefined && entry.map !== map) return false;
  if (key !== undefined && entry.key !== key) return false;
  return search === undefined || `${entry.map} ${entry.key}`.toLowerCase().includes(search.toLowerCase());
}

function answerOf({ kind, map, key, value, origin, time }: Entry, find: (id: PeerId) => PeerRef): EntryAnswer {
  return { kind, map, key, ...fieldsOf(value!), writer: find(origin), writtenAt: time };
}

/** Bytes in an answer: as text if they are UTF-8, otherwise in base64. */
export function fieldsOf(bytes: Uint8Array): Pick<EntryAnswer, "text" | "base64"> {
  try {
    return { text: readText(bytes), base64: null };
  } catch {
    return { text: null, base64: Buffer.from(bytes).toString("base64") };
  }
}

/** Selects the first entries by key without a full sort, which could block a peer that has a million entries. */
class SmallestByKey<One> {
  readonly #max: number;
  #found: [key: string, one: One][] = [];
  /** The largest key that is kept. Larger keys can be skipped at once. */
  #last: string | undefined;

  constructor(max: number) {
    this.#max = max;
  }

  add(key: string, one: One): void {
    if (this.#last !== undefined && key > this.#last) return;
    this.#found.push([key, one]);
    if (this.#found.length < 2 * this.#max) return;
    this.#found = this.sorted();
    this.#last = this.#found.at(-1)![0];
  }

  sorted(): [key: string, one: One][] {
    return this.#found.sort(([a], [b]) => (a < b ? -1 : 1)).slice(0, this.#max);
  }
}
