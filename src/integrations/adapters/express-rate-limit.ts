/** Adapter for `express-rate-limit`: all processes count hits in one store of `hearsay/keys`. */
import type { ClientRateLimitInfo, Options, Store as RateLimitStore } from "express-rate-limit";
import { badOption } from "../../durable/queue/internal.ts";
import type { Peer } from "../../index.ts";
import { keyOf, Store, type StoreOptions } from "./stores/store.ts";

/** Options of {@link HearsayRateLimitStore}. */
export interface RateLimitStoreOptions extends StoreOptions {
  /**
   * Comes before each key. Limiters with the same prefix share their counters, and `resetAll` deletes all keys that begin
   * with it. Default: the limiter's `windowMs` and `limit`, as in `"60000/100:"`.
   */
  readonly prefix?: string | undefined;
}

function infoOf(totalHits: number, ttlMs: number | undefined): ClientRateLimitInfo {
  return { totalHits, resetTime: ttlMs === undefined ? undefined : new Date(Date.now() + ttlMs) };
}

/**
 * A store for one limiter. A client's window begins with its first hit, and each hit is one call to the store.
 *
 * ```ts
 * app.use(rateLimit({ windowMs: 60_000, limit: 100, store: new HearsayRateLimitStore(peer) }));
 * ```
 */
export class HearsayRateLimitStore implements RateLimitStore {
  /** Comes before each key. The default is known once the limiter has called {@link init}. */
  prefix: string;
  readonly #store: Store;
  /** The library's own default. */
  #windowMs = 60_000;
  readonly #hasOwnPrefix: boolean;

  /** @throws HearsayError `bad-option`, also if the peer has neither a data directory nor peers to join; `bad-topic` */
  constructor(peer: Peer, options: RateLimitStoreOptions = {}) {
    const { prefix = "default:" } = options ?? {};
    if (typeof prefix !== "string" || prefix === "") throw badOption("prefix", "a string that is not empty", prefix);
    this.#store = new Store(peer, "express-rate-limit", options, { prefix: true });
    this.prefix = prefix;
    this.#hasOwnPrefix = options.prefix !== undefined;
  }

  /** The limiter calls it with its options. */
  init({ windowMs, limit }: Pick<Options, "windowMs"> & Partial<Pick<Options, "limit">>): void {
    this.#windowMs = windowMs;
    // Otherwise the hits on a page would count toward the stricter limit of a login form.
    if (!this.#hasOwnPrefix) this.prefix = `${windowMs}/${typeof limit === "number" ? limit : "any"}:`;
  }

  /** A client's hits. Undefined if it has no window at present. */
  async get(key: string): Promise<ClientRateLimitInfo | undefined> {
    const { text, ttlMs } = await (await this.#store.opened()).read(keyOf(this.prefix, key), this.#store.call);
    return text === undefined ? undefined : infoOf(Number(text), ttlMs);
  }

  /** Counts a hit. */
  async increment(key: string): Promise<ClientRateLimitInfo> {
    const options = { waitMs: this.#store.call.waitMs, ttlMs: this.#windowMs };
    const counter = await (await this.#store.opened()).incrementAndGet(keyOf(this.prefix, key), options);
    return infoOf(counter!.value, counter!.ttlMs);
  }

  /** Takes a hit back. The count never falls below 0, even if the window has ended meanwhile. */
  async decrement(key: string): Promise<void> {
    const options = { ...this.#store.call, by: -1, ifPositive: true };
    await (await this.#store.opened()).increment(keyOf(this.prefix, key), options);
  }

  /** Forgets a client's hits. */
  async resetKey(key: string): Promise<void> {
    await (await this.#store.opened()).delete(keyOf(this.prefix, key), this.#store.call);
  }

  /** Forgets the hits of all clients of this limiter. */
  async resetAll(): Promise<void> {
    await (await this.#store.opened()).clear(this.prefix, this.#store.call);
  }

  /** Waits for the open calls, and closes the store. A drain of the peer does that too. */
  shutdown(): Promise<void> {
    return this.#store.close();
  }
}
