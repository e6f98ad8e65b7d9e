/**
 * Fetches the shared maps when a peer starts.
 *
 * Neighbors tell each other how many hops they are from a peer that has all entries. A newcomer copies all entries from
 * a neighbor at distance 0. From the others it copies only their own writes, whose signatures it need not check. If no
 * peer has all entries, it copies what all its neighbors have.
 */

import { InitialSync, type Progress, type SyncRules, searchMaxMs } from "../anti-entropy/initial-sync.ts";
import type { ComponentContext } from "../component.ts";
import type { Neighbor } from "../model/identity.ts";
import type { CopyOffer } from "../model/message.ts";

/**
 * The distance limit assumes that no two peers are 12 hops apart. Newcomers may find each other before they find the
 * rest of the network, so each keeps looking for neighbors for at least two seconds.
 */
const rules: SyncRules = { timer: "check-copy", distanceMin: 1, distanceMax: 12, searchMinMs: 2_000, searchMaxMs };
/**
 * A neighbor that offers this many times more entries is copied too, because the first source may have started alone.
 */
const largerFactor = 1.1;

/** What {@link MapBootstrap} needs from the maps. */
export interface MapBootstrapSources {
  /** Number of entries that this peer holds. */
  count(): number;
  /** Whether this peer waits for a seed or a dialed peer. */
  isSearching(): boolean;
  /** The copy has ended. */
  ended(now: number): void;
}

interface Source {
  /** The number of entries that the neighbor offers. */
  count: number;
  /** The scope of the last copy requested from this neighbor: its own writes, or all entries. */
  asked: "own" | "all";
  isCopying: boolean;
  /** Whether the neighbor had all entries when it was asked for them. */
  isWhole: boolean;
}

/**
 * The initial sync of the shared maps. {@link InitialSync} describes the states. Each neighbor sends one copy at a
 * time.
 *
 * Specification: docs/internals/protocol/maps.md, "Initial sync".
 */
export class MapBootstrap extends InitialSync<Source> {
  readonly #maps: MapBootstrapSources;
  readonly #send: ComponentContext<never>["send"];
  /** The entry count of the largest full copy received so far, or -1 before the first. */
  #copiedCount = -1;
  /** The neighbor that is being copied because it has more entries, although its own sync has not finished. */
  #ahead: Neighbor | undefined;
  #aheadCount = 0;

  constructor(maps: MapBootstrapSources, io: Pick<ComponentContext<never>, "send" | "timers">) {
    super(rules, io.timers, maps.isSearching);
    this.#maps = maps;
    this.#send = io.send;
  }

  override neighborUp(now: number, neighbor: Neighbor): void {
    super.neighborUp(now, neighbor);
    if (this.isDone) this.sendStatus(neighbor);
  }

  /** A neighbor is gone. If it was sending a copy, another one is asked at once. */
  onNeighborLost(now: number, neighbor: Neighbor): void {
    if (neighbor === this.#ahead) [this.#ahead, this.#aheadCount] = [undefined, 0];
    if (this.sources.delete(neighbor)) this.decide(now);
  }

  onOffer(now: number, neighbor: Neighbor, { distance, count }: CopyOffer): void {
    if (this.isDone) return;
    this.sources.get(neighbor)!.count = count;
    this.heard(now, neighbor, distance);
  }

  /** The last page of a copy has come. */
  onCopyComplete(now: number, neighbor: Neighbor): void {
    const source = this.sources.get(neighbor);
    if (source === undefined) return;
    source.isCopying = false;
    if (neighbor === this.#ahead) this.#ahead = undefined;
    if (source.isWhole) {
      this.isVouchedFor = true;
      this.#copiedCount = Math.max(this.#copiedCount, source.count ?? this.#maps.count());
    }
    this.decide(now);
  }

  protected sendStatus(neighbor: Neighbor): void {
    const distance = this.isDone ? 0 : this.distance;
    this.#send(neighbor.link, { type: "copy-offer", distance, count: this.#maps.count() });
  }

  protected advance(next: number): Progress {
    const sources = [...this.sources.values()];
    if (this.hasSearched && sources.every(({ distance = 0 }) => distance > 0)) this.#catchUp();
    const distance = this.#ahead === undefined ? next : rules.distanceMin;
    for (const [neighbor, source] of this.sources) {
      const { count, asked, isCopying } = source;
      if (count === undefined || isCopying) continue;
      const isLarger = source.distance === 0 && count > this.#copiedCount * largerFactor;
      const isWanted = isLarger && !sources.some((other) => other.isWhole && other.isCopying);
      if (isWanted || (distance === rules.distanceMax && asked !== "all")) this.#ask(neighbor, source, "all");
      else if (asked === undefined && count > 0) this.#ask(neighbor, source, "own");
    }
    return { distance, isWaiting: sources.some(({ isCopying }) => isCopying) };
  }

  protected ended(now: number): void {
    for (const neighbor of this.sources.keys()) this.sendStatus(neighbor);
    this.#maps.ended(now);
  }

  /**
   * Copies a neighbor that is also new but has more entries, for example from its file. Meanwhile this peer reports the
   * minimum distance, so that other newcomers don't finish their sync without those entries.
   */
  #catchUp(): void {
    const countMin = Math.max(this.#maps.count(), this.#aheadCount) * largerFactor;
    for (const [neighbor, source] of this.sources) {
      if (this.#ahead !== undefined || source.isCopying || source.count! <= countMin) continue;
      this.#ahead = neighbor;
      this.#aheadCount = source.count!;
      this.#ask(neighbor, source, "all");
    }
  }

  #ask(neighbor: Neighbor, source: Partial<Source & { distance: number }>, scope: "own" | "all"): void {
    source.asked = scope;
    source.isCopying = true;
    source.isWhole = scope === "all" && source.distance === 0;
    this.#send(neighbor.link, { type: "copy-request", scope });
  }
}
