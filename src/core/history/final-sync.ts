/**
 * Lets a draining peer get the batches that its neighbors have at that moment. While trees change, or under overload, a
 * batch can be seconds late. A peer that stays gets it then, but one that leaves never would.
 */
import type { Neighbor, PeerId } from "../identity.js";
import { epochKey, type InventoryList } from "../message.js";
import { lastOf } from "../ranges.js";
import type { CatchUpParts } from "./catch-up.js";

type FinalSyncParts = Pick<CatchUpParts, "history" | "fetch" | "gaps" | "sequencer" | "neighbors">;

/** Limit for the epochs that neighbors name. No history holds more. */
const epochsMax = 160_000;

/** One round of questions, and the wait for what the answers name. */
export class FinalSync {
  readonly #parts: FinalSyncParts;
  /** The neighbors that have not answered to the end. Their answers follow the order of the question. */
  #asked: readonly Neighbor[] = [];
  #lastOrigin: PeerId | undefined;
  readonly #named = new Map<string, { readonly origin: PeerId; readonly epoch: number; readonly last: number }>();

  constructor(parts: FinalSyncParts) {
    this.#parts = parts;
  }

  /** Asks all neighbors what they have of these peers. */
  begin(now: number, origins: readonly PeerId[]): void {
    this.#lastOrigin = origins.at(-1);
    if (this.#lastOrigin === undefined) return;
    this.#asked = [...this.#parts.neighbors()];
    this.#parts.fetch.hurry(now);
    this.#parts.gaps.askAbout(origins.map((origin) => ({ origin, epoch: 0 })));
  }

  /** The inventory has read a neighbor's list. */
  told(neighbor: Neighbor, { epochs }: InventoryList): void {
    if (!this.#asked.includes(neighbor)) return;
    for (const { origin, epoch, kept } of epochs) {
      const key = epochKey({ origin, epoch });
      const last = Math.max(lastOf(kept), this.#named.get(key)?.last ?? 0);
      if (last > 0 && this.#named.size < epochsMax) this.#named.set(key, { origin, epoch, last });
    }
    if (epochs.at(-1)?.origin === this.#lastOrigin) this.#asked = this.#asked.filter((other) => other !== neighbor);
  }

  /** Whether all that the neighbors have named was released to subscribers, or given up. */
  get isDone(): boolean {
    const { history, sequencer, neighbors } = this.#parts;
    if (this.#asked.some((neighbor) => neighbors().includes(neighbor))) return false;
    for (const named of this.#named.values()) {
      if (history.frontier(named.origin, named.epoch) < named.last || sequencer.holdsUpTo(named, named.last))
        return false;
    }
    return true;
  }
}
