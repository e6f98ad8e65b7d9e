/** What the adapters share that keep a library's data in a store of `hearsay/keys`. */
import { createHash } from "node:crypto";
import type { KeyCallOptions, KeysOptions } from "../../../durable/keys/index.ts";
import { checkCanStore, checkStoreName, openStore, type StoreClient } from "../../../durable/keys/internal.ts";
import { keyMaxBytes } from "../../../durable/queue/internal.ts";
import type { Peer } from "../../../index.ts";
import { checkNames, type Known } from "../../../peer/api/options/option-names.ts";

/** The options that each of these adapters has. `maxBytes` and `evict` are those of `openKeys`. */
export interface StoreOptions extends Pick<KeysOptions, "maxBytes" | "evict"> {
  /** The name of the store, which the whole network shares. Default: the name of the library. */
  readonly name?: string | undefined;
  /** How long a call waits for the store, before it fails with `timeout`. Default 30,000. */
  readonly waitMs?: number | undefined;
}

const known = { name: true, maxBytes: true, evict: true, waitMs: true } satisfies Known<StoreOptions>;

/** The libraries want their store at once, so it opens in the background, and the first calls wait for that. */
export class Store {
  /** The options for each call. */
  readonly call: KeyCallOptions;
  readonly #open: () => Promise<StoreClient>;
  #opening: Promise<StoreClient> | undefined;

  /**
   * @param more - its keys are the names of the adapter's own options
   * @throws HearsayError `bad-option`, `bad-topic`, `closed`
   */
  constructor(peer: Peer, library: string, options: StoreOptions, more: object = {}) {
    checkNames(options, { ...known, ...more });
    const { name = library, maxBytes, evict, waitMs } = options;
    checkCanStore(peer);
    checkStoreName(name);
    this.call = { waitMs };
    this.#open = () => openStore(peer, name, { maxBytes, evict });
    void this.opened();
  }

  /** If the store can't be opened, the waiting calls get the error, and the next one tries again. */
  opened(): Promise<StoreClient> {
    if (this.#opening !== undefined) return this.#opening;
    this.#opening = this.#open();
    this.#opening.catch(() => {
      this.#opening = undefined;
    });
    return this.#opening;
  }

  /** Waits for the open calls. Later ones fail with `closed`. */
  async close(): Promise<void> {
    await (await this.opened()).close();
  }
}

/** Marks a key that stands for another. */
export const hashMark = "\u0001";

/**
 * The store's key for one of a library. That may be a long URL or any text of a request, so a key that the store can't
 * hold is replaced by its hash. So is one that begins with the mark, which could otherwise pose as another's hash.
 */
export function keyOf(prefix: string, key: string): string {
  const whole = prefix + key;
  const fits = 3 * whole.length <= keyMaxBytes || Buffer.byteLength(whole) <= keyMaxBytes;
  if (fits && whole.isWellFormed() && !whole.startsWith(hashMark, prefix.length)) return whole;
  return prefix + hashMark + createHash("sha256").update(whole, "utf16le").digest("base64url");
}
