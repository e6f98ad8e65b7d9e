import type { ComponentContext } from "../component.ts";
import type { LinkConfig } from "../config.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import type { InventoryList } from "../model/message.ts";
import type { CatchUp, CatchUpTarget } from "./catch-up.ts";
import type { HistorySources } from "./gaps.ts";

/** The timeout of the sync. It is long enough for a frozen neighbor to be declared dead. */
const syncMaxMs = 5_000;

/** What the final sync needs from the other components. */
export interface FinalSyncSources extends Pick<HistorySources, "fetch" | "gaps"> {
  readonly catchUp: Pick<CatchUp, "isDone" | "isReached" | "addMissing">;
  /** All peers in the member list. */
  origins(): Iterable<PeerId>;
  isSubscribed(): boolean;
  /** Whether some other peer is alive, and not suspect. */
  hasLivePeers(): boolean;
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
 * Neighbors drop a process that stalls, and a supervisor often stops it just then. It would find nobody to ask, and miss
 * all messages of its stall. So after a stall, the sync also waits until some neighbor has answered, old or new.
 *
 * Specification: docs/internals/protocol/topics.md#polls
 */
export class FinalSync {
  readonly #config: LinkConfig;
  readonly #sources: FinalSyncSources;
  readonly #io: ComponentContext<never>;
  readonly #missing = new Map<string, CatchUpTarget>();
  /** The origins that each neighbor has yet to list. */
  readonly #asked = new Map<Neighbor, Set<PeerId>>();
  #isPolling = false;
  /** When a subscriber's sync began. Undefined once a neighbor has listed all origins. */
  #unansweredSince: number | undefined;

  constructor(config: LinkConfig, sources: FinalSyncSources, io: ComponentContext<never>) {
    this.#config = config;
    this.#sources = sources;
    this.#io = io;
  }

  begin(now: number): SyncWait {
    const { catchUp, fetch, isSubscribed, hasDistantPeers } = this.#sources;
    // A peer that has not caught up would wait for the entire history, which is pointless without a subscription.
    if (!catchUp.isDone && !isSubscribed()) return { isDone: () => true, limitMs: syncMaxMs };
    if (isSubscribed()) this.#unansweredSince = now;
    fetch.hurry(now);
    for (const neighbor of this.#io.neighbors) this.#ask(neighbor);
    const isDone = (): boolean => this.#isDone;
    if (!isSubscribed() || !hasDistantPeers()) return { isDone, limitMs: syncMaxMs };
    this.#poll(now);
    return { isDone, limitMs: this.#io.load.scale(syncMaxMs) };
  }

  /** Asks a new neighbor, if it replaces those that a stall has lost. */
  neighborUp(now: number, neighbor: Neighbor): void {
    if (!this.#needsAnswer) return;
    this.#ask(neighbor);
    // The poll has reached nobody, and would be repeated only after its backoff.
    if (this.#isPolling) this.#poll(now);
  }

  /** Adds targets from a neighbor's inventory. */
  onInventory(now: number, neighbor: Neighbor, { epochs }: InventoryList): void {
    if (!this.#isAwaited(neighbor)) return;
    const { catchUp, fetch } = this.#sources;
    for (const item of epochs) {
      this.#asked.get(neighbor)?.delete(item.origin);
      if (catchUp.addMissing(this.#missing, item) && this.#isPolling) fetch.expedite(now, item);
    }
    if (this.#asked.get(neighbor)?.size === 0) this.#unansweredSince = undefined;
  }

  #poll(now: number): void {
    this.#isPolling = true;
    this.#sources.poll(now, () => {
      this.#isPolling = false;
    });
  }

  #ask(neighbor: Neighbor): void {
    const origins = [...this.#sources.origins()];
    this.#asked.set(neighbor, new Set(origins));
    this.#sources.gaps.ask(neighbor, origins);
  }

  /** Whether no neighbor has answered yet, and this process has lately stalled for long enough to miss a probe. */
  get #needsAnswer(): boolean {
    if (this.#unansweredSince === undefined) return false;
    return this.#io.load.longestStallMs(this.#unansweredSince - syncMaxMs) >= this.#config.probeTimeoutMs;
  }

  #isAwaited(neighbor: Neighbor): boolean {
    return this.#isPolling || (this.#asked.get(neighbor)?.size ?? 0) > 0;
  }

  get #isDone(): boolean {
    if (this.#io.neighbors.some((one) => this.#isAwaited(one))) return false;
    if (this.#needsAnswer && this.#sources.hasLivePeers()) return false;
    return [...this.#missing.values()].every((target) => this.#sources.catchUp.isReached(target));
  }
}
