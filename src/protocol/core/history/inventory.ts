/**
 * An inventory lists the messages that a peer has seen, and those that it still retains. Neighbors exchange inventories
 * to learn what they can fetch, and what is no longer available.
 */

import type { ReplicatedSet } from "../anti-entropy/anti-entropy.ts";
import { type DigestIndex, noDigests } from "../anti-entropy/digest-index.ts";
import { isRanges, lastOf, noRanges, subtract } from "../collections/ranges.ts";
import type { ComponentContext } from "../component.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import { type EpochInventory, type InventoryList, listMax } from "../model/message.ts";
import type { GapsEvent, HistorySources } from "./gaps.ts";
import type { History } from "./history.ts";
import { noTree } from "./repair-fetcher.ts";

/** A message that a neighbor lists may already be in flight to us, so wait this long before requesting it. */
const waitMs = 300;
/** On a link younger than this, missing messages are most likely old ones. They are fetched without a wait. */
const youngMs = 3_000;
/** If an epoch was silent for this long, this peer assumes that none of its messages is in flight. */
const quietMs = 1_000;
/** Size limit for a message. The wire allows 65,536 bytes. */
const messageMaxBytes = 32_768;

/**
 * The history's side of anti-entropy: sends and handles `inventory` frames. It has no state of its own.
 *
 * Specification: docs/internals/protocol/anti-entropy.md#message-repair
 */
export class Inventory implements ReplicatedSet {
  readonly #sources: HistorySources;
  readonly #io: ComponentContext<GapsEvent>;

  constructor(sources: HistorySources, io: ComponentContext<GapsEvent>) {
    this.#sources = sources;
    this.#io = io;
  }

  /** A joining peer that wants no replay shows an empty digest, so that neighbors list everything for it to skip. */
  digestsFor(): DigestIndex {
    return this.#sources.gaps.isSkippingBacklog ? noDigests : this.#sources.history.versions;
  }

  /**
   * Sends the inventory of these origins. With `mayEnd`, a complete inventory is marked as final, which tells a joining
   * neighbor that it now knows all messages to catch up on.
   */
  sendItems(_now: number, neighbor: Neighbor, ids: Iterable<PeerId>, isAll: boolean, mayEnd = false): number {
    const { history, gaps, isCaughtUp } = this.#sources;
    const { link } = neighbor;
    let epochs: EpochInventory[] = [];
    let bytes = 0;
    let sentBytes = 0;
    // Include origins without retained messages, so that a peer that wants no replay knows which numbers to skip.
    const origins = isAll ? new Set(Array.from(history.allEpochs(), ({ origin }) => origin)) : ids;
    for (const id of origins) {
      const its = inventoryOf(id, history, neighbor);
      const itsBytes = its.reduce((sum, item) => sum + bytesOf(item), 0);
      if (bytes + itsBytes > messageMaxBytes || epochs.length + its.length > listMax) {
        this.#io.send(link, { type: "inventory", isAll: false, epochs });
        epochs = [];
        bytes = 0;
      }
      epochs.push(...its);
      bytes += itsBytes;
      sentBytes += itsBytes;
    }
    // Until we have caught up ourselves, our inventory may be incomplete, and must not be marked as final.
    const isEnd = isAll && mayEnd && !gaps.isSkippingBacklog && isCaughtUp();
    if (isEnd || epochs.length > 0) this.#io.send(link, { type: "inventory", isAll: isEnd, epochs });
    return sentBytes;
  }

  /** Sends a neighbor the inventory of these origins, omitting those with no known messages. */
  offer(now: number, neighbor: Neighbor, origins: readonly PeerId[]): void {
    const publishers = origins.filter((id) => this.#sources.history.epochsOf(id).length > 0);
    this.sendItems(now, neighbor, publishers, false);
  }

  /** Handles a neighbor's inventory. @returns false if it is invalid */
  onInventory(now: number, neighbor: Neighbor, { isAll, epochs }: InventoryList): boolean {
    const byOrigin = new Map<PeerId, EpochInventory[]>();
    for (const item of epochs) {
      if (!isRanges(item.seen) || !isRanges(item.kept) || subtract(item.kept, item.seen).length > 0) return false;
      byOrigin.getOrInsertComputed(item.origin, () => []).push(item);
    }
    for (const [origin, its] of byOrigin) {
      for (const item of its) this.#learn(now, neighbor, item);
      this.#sources.gaps.onInventory(now, neighbor, origin, its);
    }
    if (isAll) this.#sources.gaps.onBacklogKnown(now);
    return true;
  }

  #learn(now: number, neighbor: Neighbor, item: EpochInventory): void {
    const { history, fetch, gaps } = this.#sources;
    const { origin, epoch, seen, kept } = item;
    if (gaps.isSkippingBacklog) {
      gaps.skipBacklog(now, item, seen.length > 0 ? [1, lastOf(seen)] : noRanges);
      if (!history.epoch(origin, epoch)?.kept.size) return;
    }
    fetch.onInventory(now, neighbor, item, kept);
    const lacking = subtract(kept, history.seen(origin, epoch));
    const heardAt = history.epoch(origin, epoch)?.heardAt ?? Number.NEGATIVE_INFINITY;
    const isOld = now - neighbor.since < youngMs && now - heardAt > quietMs;
    fetch.add(now, neighbor, item, lacking, noTree, isOld ? 0 : waitMs);
  }
}

/** The inventory of one origin, truncated to fit into one frame. */
function inventoryOf(origin: PeerId, history: History, neighbor: Neighbor): EpochInventory[] {
  const items: EpochInventory[] = [];
  let bytes = 0;
  for (const { epoch, seen } of history.epochsOf(origin)) {
    // The history mutates `bounds` in place, so the frame needs a copy.
    const item = { origin, epoch, seen: seen.bounds.slice(), kept: history.offered(origin, epoch, neighbor) };
    bytes += bytesOf(item);
    if (bytes > messageMaxBytes) break;
    items.push(item);
  }
  return items.length > 0 ? items : [{ origin, epoch: 0, seen: noRanges, kept: noRanges }];
}

/** Approximate size: 16 bytes for the id, 6 for the epoch, and some 4 for each bound. */
function bytesOf({ seen, kept }: EpochInventory): number {
  return 24 + 4 * (seen.length + kept.length);
}
