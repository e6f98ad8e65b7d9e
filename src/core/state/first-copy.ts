/**
 * A newcomer's first copy of the shared maps.
 *
 * Neighbors tell each other how many hops they are from a peer that has all entries. A newcomer copies all from a
 * neighbor at distance 0. From the others it copies only their own writes, whose signatures it need not check.
 *
 * In a new network no peer has all entries, so the distances grow to their limit (`sync/termination.ts`). Then a peer
 * copies what all its neighbors have. The wait for a silent neighbor ends with its link, not with a timer.
 */

import { isCapable, type Neighbor } from "../identity.js";
import { type CopyOffer, copiesCapability } from "../message.js";
import type { PartIo } from "../part.js";
import { searchMaxMs, Termination } from "../sync/termination.js";
import type { Timer } from "../timers.js";

/** More hops than any two peers are apart. */
const distanceMax = 12;
/** Newcomers may find each other before they find the network. So each looks this long for further neighbors. */
const searchMinMs = 2_000;
const searchStepMs = 250;
/** A neighbor that offers this many times the entries of the copied one is copied too: that one had started alone. */
const largerFactor = 1.1;

/** What the first copy needs of the rest of the peer. */
export interface FirstCopySources {
  /** Runs {@link FirstCopy.timeout}. */
  readonly timer: Timer;
  /** Number of entries that this peer holds. */
  count(): number;
  /** Whether this peer waits for a seed or a dialed peer. */
  isSearching(): boolean;
}

interface Source {
  offer: CopyOffer | undefined;
  /** The largest copy that was requested, and whether it is still under way. */
  asked: "nothing" | "own" | "all";
  isCopying: boolean;
  /** Whether the neighbor had all entries when it was asked for them. */
  isWhole: boolean;
}

/** One peer's way to its first copy. */
export class FirstCopy {
  readonly #sources: FirstCopySources;
  readonly #io: Pick<PartIo<never>, "send" | "timers">;
  readonly #count: Termination;
  readonly #neighbors = new Map<Neighbor, Source>();
  /** The largest offer of a whole copy that has arrived; undefined before the first. */
  #copiedCount: number | undefined;
  /** The neighbor that this peer catches up with now, and the offer of the last such one. */
  #ahead: Neighbor | undefined;
  #aheadCount = 0;
  #linkedAt: number | undefined;
  #hasSearched = false;

  constructor(sources: FirstCopySources, io: Pick<PartIo<never>, "send" | "timers">) {
    this.#sources = sources;
    this.#io = io;
    this.#count = new Termination(1, distanceMax, io.timers, "offer-copy", (neighbor) => this.#offer(neighbor));
  }

  /** Whether all entries from before this peer's start have arrived. */
  get isDone(): boolean {
    return this.#count.distance === 0;
  }

  neighborUp(now: number, neighbor: Neighbor): void {
    this.#offer(neighbor);
    if (this.isDone) return;
    this.#neighbors.set(neighbor, { offer: undefined, asked: "nothing", isCopying: false, isWhole: false });
    // Release 0.2 makes no offers, and counts as near.
    this.#count.neighbors.set(neighbor, isCapable(neighbor, copiesCapability) ? undefined : 0);
    if (this.#linkedAt === undefined) this.#sources.timer.set(now + searchMinMs);
    this.#linkedAt ??= now;
    this.#proceed();
  }

  neighborDown(neighbor: Neighbor): void {
    if (neighbor === this.#ahead) [this.#ahead, this.#aheadCount] = [undefined, 0];
    this.#count.neighbors.delete(neighbor);
    if (this.#neighbors.delete(neighbor)) this.#proceed();
  }

  offered(neighbor: Neighbor, offer: CopyOffer): void {
    const source = this.#neighbors.get(neighbor);
    if (source === undefined) return;
    source.offer = offer;
    this.#count.neighbors.set(neighbor, offer.distance);
    this.#proceed();
  }

  /** The last page of a copy has come. Release 0.2 makes no offers, and ends a copy only if it has all entries. */
  copied(neighbor: Neighbor): void {
    const source = this.#neighbors.get(neighbor);
    if (source === undefined) return;
    source.isCopying = false;
    if (neighbor === this.#ahead) this.#ahead = undefined;
    if (source.isWhole || !isCapable(neighbor, copiesCapability)) {
      this.#copiedCount = Math.max(this.#copiedCount ?? 0, source.offer?.count ?? this.#sources.count());
    }
    this.#proceed();
  }

  /** There is no other peer, so there is nothing to wait for. */
  alone(): void {
    this.#finish();
  }

  timeout(now: number): void {
    this.#hasSearched = !this.#sources.isSearching() || now - this.#linkedAt! >= searchMaxMs;
    this.#sources.timer.set(this.#hasSearched ? Number.POSITIVE_INFINITY : now + searchStepMs);
    this.#proceed();
  }

  #proceed(): void {
    const sources = [...this.#neighbors.values()];
    const nearest = Math.min(...sources.map(({ offer }) => offer?.distance ?? 0));
    if (this.#hasSearched && nearest > 0) this.#catchUp();
    const distance = this.#hasSearched && this.#ahead === undefined ? this.#count.next : 1;
    for (const [neighbor, source] of this.#neighbors) {
      const { offer, asked, isCopying } = source;
      if (offer === undefined || isCopying) continue;
      const isLarger = offer.distance === 0 && offer.count > (this.#copiedCount ?? -1) * largerFactor;
      const isWanted = isLarger && !sources.some((other) => other.isWhole && other.isCopying);
      if (isWanted || (distance === distanceMax && asked !== "all")) this.#ask(neighbor, source, "all");
      else if (asked === "nothing" && offer.count > 0) this.#ask(neighbor, source, "own");
    }
    const hasAll = this.#copiedCount !== undefined || distance === distanceMax;
    if (hasAll && !sources.some(({ isCopying }) => isCopying)) this.#finish();
    else this.#count.set(distance);
  }

  /** Copies a neighbor that is new too, but has more, for example from its file. Others wait for that. */
  #catchUp(): void {
    for (const [neighbor, source] of this.#neighbors) {
      const { count } = source.offer!;
      if (this.#ahead !== undefined || count <= Math.max(this.#sources.count(), this.#aheadCount) * largerFactor)
        continue;
      if (source.isCopying) continue;
      this.#ahead = neighbor;
      this.#aheadCount = count;
      this.#ask(neighbor, source, "all");
    }
  }

  #ask({ link }: Neighbor, source: Source, scope: "own" | "all"): void {
    source.asked = scope;
    source.isCopying = true;
    source.isWhole = scope === "all" && source.offer?.distance === 0;
    this.#io.send(link, { type: "copy-request", scope });
  }

  #finish(): void {
    this.#count.distance = 0;
    for (const neighbor of this.#count.end().keys()) this.#offer(neighbor);
    this.#neighbors.clear();
    this.#sources.timer.clear();
  }

  #offer(neighbor: Neighbor): void {
    if (!isCapable(neighbor, copiesCapability)) return;
    this.#io.send(neighbor.link, { type: "copy-offer", distance: this.#count.distance, count: this.#sources.count() });
  }
}
