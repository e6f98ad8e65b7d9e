/**
 * Keeps the names of a long list of peers from using all resolver threads.
 *
 * Node.js runs only two lookups at a time by default, and queues the rest. A table of peers may be full of names that no
 * longer resolve, or only slowly, and the application's own lookups would wait behind them. So such names leave it a
 * thread. Names that have resolved quickly have a lane of their own, or dials to live members would wait behind the others.
 */
import { isIP } from "node:net";
import { lruSet } from "../../../protocol/core/collections/lru.ts";
import { Queue } from "../../../protocol/core/collections/queue.ts";
import { type Address, splitAddress } from "../../../protocol/core/model/address.ts";
import { resolverThreads } from "./resolver-threads.ts";

/**
 * Up to this many names, or as many as there are threads, are resolved side by side. So one that hangs does not delay the
 * join through another.
 */
const fewNames = 4;
/**
 * In a list of up to this many names, the first lookups run at least two at a time. One after the other, a few slow
 * names would outlast the dial to a live member, and its peer would start alone. The application's own lookup waits for
 * one at most.
 */
const someNames = 16;
/** The most names that are remembered: two of the longest lists. */
const namesMax = 20_000;
/** A lookup that succeeds within this time is quick. */
const quickMs = 250;
/** A lookup that has waited this long for its turn fails unstarted, because its dial has timed out. This bounds a lane. */
const waitMaxMs = 5_000;
/** A lookup that has run this long is stuck. A resolver waits 5 s for a lost answer, as long as a join lasts. */
const stuckMs = 500;
/** After a lookup has overtaken stuck ones and got stuck too, none is overtaken for this long. */
const cautionMs = 60_000;

/**
 * Runs a limited number of lookups at a time, oldest first. Names that hang must not hold up the others, so those overtake
 * them, one at a time. If one of those gets stuck too, the list probably has many slow names, which must not take that
 * thread as well.
 */
class Lane {
  readonly #width: number;
  readonly #mayOvertake: boolean;
  readonly #waiting = new Queue<() => void>();
  #running = 0;
  #stuck = 0;
  #cautiousUntil = Number.NEGATIVE_INFINITY;

  /** @param width - how many lookups run at a time, apart from one that overtakes */
  constructor(width: number, mayOvertake = true) {
    this.#width = width;
    this.#mayOvertake = mayOvertake;
  }

  async run<Result>(name: string, lookUp: () => Promise<Result>): Promise<Result> {
    const since = performance.now();
    if (this.#hasRoom && this.#waiting.size === 0) this.#running++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    let isStuck = false;
    const timer = setTimeout(() => {
      isStuck = true;
      if (++this.#stuck > this.#width) this.#cautiousUntil = performance.now() + cautionMs;
      this.#startNext();
    }, stuckMs);
    try {
      if (performance.now() - since < waitMaxMs) return await lookUp();
      throw Object.assign(new Error(`${name} was not resolved, because other names took too long`), {
        code: "EAI_AGAIN",
      });
    } finally {
      clearTimeout(timer);
      this.#running--;
      if (isStuck) this.#stuck--;
      this.#startNext();
    }
  }

  get #hasRoom(): boolean {
    if (this.#running < this.#width) return true;
    const areAllStuck = this.#running === this.#width && this.#stuck === this.#width;
    return this.#mayOvertake && areAllStuck && performance.now() >= this.#cautiousUntil;
  }

  #startNext(): void {
    if (this.#waiting.size === 0 || !this.#hasRoom) return;
    this.#running++;
    this.#waiting.shift()!();
  }
}

type Lanes = Readonly<Record<"first" | "quick" | "other", Lane>>;

/** Slow names get all threads but two: one is for overtaking them, and one is for the application. */
function lanesFor(threads: number): Lanes {
  const width = Math.max(1, threads - 2);
  const other = new Lane(width);
  return { first: width >= 2 ? other : new Lane(2, false), quick: new Lane(1), other };
}

/** Created for the first long list, because a program may set the size of the thread pool after its imports. */
let lanes: Lanes | undefined;
/** The lane of each name from a long list. All peers of the process share them, as they share the threads. */
const laneOf = new Map<string, Lane>();

/** Takes note of a list of peers. If it has many names, they use the lanes from now on. */
export function limitLookups(addresses: readonly Address[]): void {
  const names = new Set(addresses.map((address) => splitAddress(address).ip).filter((host) => isIP(host) === 0));
  const threads = resolverThreads();
  if (names.size <= Math.max(fewNames, threads)) return;
  lanes ??= lanesFor(threads);
  const laneOfNew = names.size <= someNames ? lanes.first : lanes.other;
  for (const name of names) lruSet(laneOf, name, laneOf.get(name) ?? laneOfNew, namesMax);
}

/** Calls `lookUp` when it is the name's turn, which is at once unless a long list has named it. */
export function inLane<Result>(name: string, lookUp: () => Promise<Result>): Promise<Result> {
  const lane = laneOf.get(name);
  if (lane === undefined) return lookUp();
  const { first, quick, other } = lanes!;
  if (lane === first) laneOf.set(name, other);
  return lane.run(name, async () => {
    const begunAt = performance.now();
    let next = other;
    try {
      const result = await lookUp();
      if (performance.now() - begunAt < quickMs) next = quick;
      return result;
    } finally {
      lruSet(laneOf, name, next, namesMax);
    }
  });
}
