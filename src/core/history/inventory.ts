/**
 * Tells neighbors which messages this peer has seen and keeps, and reads the same from them. So this peer learns what
 * to fetch, and what nobody has any more.
 */

import type { ReplicatedSet } from "../anti-entropy/anti-entropy.js";
import { type DigestIndex, noDigests } from "../anti-entropy/digest-index.js";
import { isRanges, lastOf, noRanges, subtract } from "../collections/ranges.js";
import type { ComponentContext } from "../component.js";
import { capabilitiesOf } from "../model/capabilities.js";
import type { Neighbor, PeerId } from "../model/identity.js";
import { type EpochInventory, type InventoryList, listMax } from "../model/message.js";
import type { GapsEvent, HistorySources } from "./gaps.js";
import type { History } from "./history.js";
import { noTree } from "./repair-fetcher.js";

/** A message that a neighbor has may still arrive by itself for this long. Then this peer asks for it. */
const waitMs = 300;
/** On a link younger than this, missing messages are most likely old ones. They are fetched without a wait. */
const youngMs = 3_000;
/** If an epoch was silent for this long, this peer assumes that none of its messages is under way. */
const quietMs = 1_000;
/** Size limit for a message. The wire allows 65,536 bytes. */
const messageMaxBytes = 32_768;

/** One peer's messages, as its neighbors see them. */
export class Inventory implements ReplicatedSet {
  readonly #sources: HistorySources;
  readonly #io: ComponentContext<GapsEvent>;

  constructor(sources: HistorySources, io: ComponentContext<GapsEvent>) {
    this.#sources = sources;
    this.#io = io;
  }

  /** See {@link ReplicatedSet}. A newcomer that wants no past shows nothing, so neighbors tell it everything. */
  digestsFor(): DigestIndex {
    return this.#sources.gaps.isSkippingBacklog ? noDigests : this.#sources.history.versions;
  }

  /** See {@link ReplicatedSet}. `mayEnd`: the whole list ends the past of a newcomer. */
  tell(
    _now: number,
    neighbor: Neighbor,
    ids: Iterable<PeerId>,
    isAll: boolean,
    mayEnd = !capabilitiesOf(neighbor).watermarks,
  ): number {
    const { history, gaps, isCaughtUp } = this.#sources;
    const { link } = neighbor;
    let epochs: EpochInventory[] = [];
    let bytes = 0;
    let sentBytes = 0;
    // Includes origins without kept messages. A peer that wants no past learns from them where the past ends.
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
    // A peer that does not have the past can't tell where it ends.
    const isEnd = isAll && mayEnd && !gaps.isSkippingBacklog && isCaughtUp();
    if (isEnd || epochs.length > 0) this.#io.send(link, { type: "inventory", isAll: isEnd, epochs });
    return sentBytes;
  }

  /** Tells a neighbor what this peer has of those origins that have published. */
  offer(now: number, neighbor: Neighbor, origins: readonly PeerId[]): void {
    const publishers = origins.filter((id) => this.#sources.history.epochsOf(id).length > 0);
    this.tell(now, neighbor, publishers, false);
  }

  /** Reads what a neighbor has. @returns false if the message makes no sense */
  onInventory(now: number, neighbor: Neighbor, { isAll, epochs }: InventoryList): boolean {
    const byOrigin = new Map<PeerId, EpochInventory[]>();
    for (const item of epochs) {
      if (!isRanges(item.seen) || !isRanges(item.kept) || subtract(item.kept, item.seen).length > 0) return false;
      const its = byOrigin.get(item.origin);
      if (its === undefined) byOrigin.set(item.origin, [item]);
      else its.push(item);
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

/** What to tell of one origin: as much as fits into one message. */
function inventoryOf(origin: PeerId, history: History, neighbor: Neighbor): EpochInventory[] {
  const items: EpochInventory[] = [];
  let bytes = 0;
  for (const { epoch, seen } of history.epochsOf(origin)) {
    // Copied, because the originals change.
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
