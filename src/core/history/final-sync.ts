import type { ComponentContext } from "../component.js";
import type { Neighbor, PeerId } from "../model/identity.js";
import type { InventoryList } from "../model/message.js";
import type { CatchUp, CatchUpTarget } from "./catch-up.js";
import type { HistorySources } from "./gaps.js";

/** The timeout of the sync. It is long enough for a frozen neighbor to be declared dead. */
const syncMaxMs = 5_000;

/** What the final sync needs from the other components. */
export interface FinalSyncSources extends Pick<HistorySources, "fetch" | "gaps"> {
  readonly catchUp: Pick<CatchUp, "isDone" | "isReached" | "addMissing">;
  /** All peers in the member list. */
  origins(): Iterable<PeerId>;
  isSubscribed(): boolean;
  /** Whether some peer is not a neighbor. */
  hasDistantPeers(): boolean;
  /** Calls back when neighbors have also listed the messages that were still on their way to them. */
  poll(now: number, end: () => void): void;
}

/** A sync that has begun. */
export interface SyncWait {
  isDone(): boolean;
  /** The timeout for this sync. */
  readonly limitMs: number;
}

/**
 * Before a graceful shutdown, fetches the messages that neighbors have and this peer has not delivered yet.
 *
 * It is done once the drain poll has ended, every neighbor has sent its inventory, and no listed message is awaited.
 * It gets only what has reached the neighbors if a publisher is suspect, the member list is incomplete, or all neighbors
 * leave first.
 *
 * Specification: docs/internals/protocol/topics.md#polls
 */
export class FinalSync {
  readonly #sources: FinalSyncSources;
  readonly #io: ComponentContext<never>;
  readonly #missing = new Map<string, CatchUpTarget>();
  /** The origins that each neighbor has yet to list. */
  readonly #asked = new Map<Neighbor, Set<PeerId>>();
  #isPolling = false;

  constructor(sources: FinalSyncSources, io: ComponentContext<never>) {
    this.#sources = sources;
    this.#io = io;
  }

  begin(now: number): SyncWait {
    const { catchUp, fetch, gaps, origins, isSubscribed, hasDistantPeers, poll } = this.#sources;
    // A peer that has not caught up would wait for the entire history, which is pointless without a subscription.
    if (!catchUp.isDone && !isSubscribed()) return { isDone: () => true, limitMs: syncMaxMs };
    for (const neighbor of this.#io.neighbors) this.#asked.set(neighbor, new Set(origins()));
    fetch.hurry(now);
    gaps.askAbout(Array.from(origins(), (origin) => ({ origin, epoch: 0 })));
    const isDone = (): boolean => this.#isDone;
    if (!isSubscribed() || !hasDistantPeers()) return { isDone, limitMs: syncMaxMs };
    this.#isPolling = true;
    poll(now, () => {
      this.#isPolling = false;
    });
    return { isDone, limitMs: this.#io.load.scale(syncMaxMs) };
  }

  /** Adds targets from a neighbor's inventory. */
  onInventory(now: number, neighbor: Neighbor, { epochs }: InventoryList): void {
    if (!this.#isAwaited(neighbor)) return;
    const { catchUp, fetch } = this.#sources;
    for (const item of epochs) {
      this.#asked.get(neighbor)?.delete(item.origin);
      if (catchUp.addMissing(this.#missing, item) && this.#isPolling) fetch.expedite(now, item);
    }
  }

  #isAwaited(neighbor: Neighbor): boolean {
    return this.#isPolling || (this.#asked.get(neighbor)?.size ?? 0) > 0;
  }

  get #isDone(): boolean {
    if (this.#io.neighbors.some((one) => this.#isAwaited(one))) return false;
    return [...this.#missing.values()].every((target) => this.#sources.catchUp.isReached(target));
  }
}
