/**
 * Answers member list queries, such as those of `hearsay peers`. Each page of the answer fits into one message.
 *
 * A request has six bytes, but its answer reads every entry. A kilobyte of requests would keep a peer of a large
 * network busy until others take it for dead. So a token bucket limits the number of entries that are read.
 */

import { partitionPoint } from "../collections/binary-search.ts";
import type { Address } from "../model/address.ts";
import type { PeerId } from "../model/identity.ts";
import { type DirectoryEntry, type DirectoryPage, entryKey, pageMax } from "../model/message.ts";
import { emptyProfile, type PeerState, profileOf, recordBytes } from "../model/record.ts";
import { withDrainingTag, withRelays, withReservedTags, withTasksTag } from "../model/reserved-tags.ts";
import type { NeighborState } from "../peer-events.ts";
import { TokenBucket } from "../timing/rate-limits.ts";

/** Entries read per second on average. This takes a few percent of one CPU core. */
const entriesPerSecond = 1_000_000;
/** The entries that may be read in one burst: enough for all pages of 10,000 peers. */
const burstEntries = 1_000_000;
/** The fixed cost of a page, in entries. */
const pageCost = 2_000;

/** The largest size of an entry without its record. */
const entryBytes = 40;
/** Size limit for a page. The wire allows 65,536 bytes. */
const pageMaxBytes = 49_152;

/** Limits how many requests a peer or seed answers. */
export class PageBudget {
  readonly #budget = new TokenBucket(entriesPerSecond, burstEntries);

  /** Whether one more page may be sent from a member list with this many entries. */
  take(now: number, entries: number): boolean {
    return this.#budget.take(now, pageCost + entries);
  }
}

/**
 * Builds the page of entries that follow the key `after`. No state is kept between requests.
 *
 * @param entryOf - makes the member list entry of a peer on the page
 */
export function pageAfter<T extends { readonly id: PeerId | undefined; readonly address: Address }>(
  all: Iterable<T>,
  after: string,
  entryOf: (one: T) => DirectoryEntry,
): DirectoryPage {
  // Collects the lowest keys above `after`, in ascending order. One extra key is kept to detect whether another page
  // follows.
  const lowest: { readonly key: string; readonly one: T }[] = [];
  for (const one of all) {
    const key = entryKey(one);
    if (key <= after || (lowest.length > pageMax && key >= lowest[pageMax]!.key)) continue;
    const place = partitionPoint(lowest.length, (index) => lowest[index]!.key < key);
    lowest.splice(place, 0, { key, one });
    if (lowest.length > pageMax + 1) lowest.pop();
  }
  const entries: DirectoryEntry[] = [];
  let bytes = 0;
  for (const { one } of lowest) {
    if (entries.length === pageMax) break;
    const entry = entryOf(one);
    bytes += recordBytes(entry) + entryBytes;
    if (bytes > pageMaxBytes) break;
    entries.push(entry);
  }
  return { type: "directory-page", isLast: entries.length === lowest.length, entries };
}

/** The state of a neighbor without a record: a classic peer. */
export function stateWithoutRecord({ address, dialect, since, rttMs }: NeighborState): PeerState {
  return {
    id: undefined,
    address,
    dialect,
    status: "alive",
    epoch: 0,
    incarnation: 0,
    ...emptyProfile,
    since,
    seenAt: undefined,
    rttMs,
    isSelf: false,
    isObserver: false,
    isDialable: true,
    isDraining: false,
  };
}

/** A peer's state, and the elected tasks that it runs, as an entry of a member list page. */
export function entryOf(now: number, state: PeerState, tasks: readonly string[] = []): DirectoryEntry {
  const { id, address, dialect, status, epoch, incarnation, since, seenAt, rttMs, stableName } = state;
  const marked = withReservedTags(state.tags, { zone: state.zone, stableName, observer: state.isObserver });
  const tags = withRelays(marked, state.isDialable ? undefined : []);
  const ago = (at: number) => Math.max(0, Math.floor(now - at));
  return {
    id,
    address,
    dialect,
    status,
    epoch,
    incarnation,
    forMs: ago(since),
    seenAgoMs: seenAt === undefined ? undefined : ago(seenAt),
    rttMs: rttMs === undefined ? undefined : Math.round(rttMs),
    ...profileOf(state),
    tags: withTasksTag(state.isDraining ? withDrainingTag(tags) : tags, tasks),
  };
}
