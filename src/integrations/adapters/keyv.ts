/** Adapter for Keyv, and so for `cache-manager` and Cacheable: the entries are keys in a store of `hearsay/keys`. */
import { EventEmitter } from "node:events";
import * as keyv from "keyv";
import type { Peer } from "../../index.ts";
import { jsonText } from "../../peer/api/messages/payload.ts";
import { hashMark, keyOf, Store, type StoreOptions } from "./stores/store.ts";

/** Options of {@link HearsayKeyvStore}. */
export interface KeyvStoreOptions extends StoreOptions {
  /** Keeps these entries apart from the others in the store. Keyv replaces it with its own option. Default: none. */
  readonly namespace?: string | undefined;
}

/**
 * A storage adapter for Keyv. A failed call rejects with a `HearsayError`, which Keyv emits as its `error` event.
 *
 * ```ts
 * const cache = new Keyv(new HearsayKeyvStore(peer, { maxBytes: 100_000_000, evict: true }));
 * ```
 */
export class HearsayKeyvStore extends EventEmitter implements keyv.KeyvStorageAdapter {
  /** See {@link KeyvStoreOptions.namespace}. */
  namespace: string | undefined;
  /** Tells Keyv to pass expiry times instead of durations. */
  readonly capabilities: keyv.KeyvStorageCapability;
  readonly #store: Store;

  /** @throws HearsayError `bad-option`, also if the peer has neither a data directory nor peers to join; `bad-topic` */
  constructor(peer: Peer, options: KeyvStoreOptions = {}) {
    super();
    // An older Keyv passes durations, which would count as times in 1970, so that nothing was ever stored.
    if (!("keyvStorageCapability" in keyv)) throw new Error("hearsay/keyv needs keyv 6 or newer");
    this.capabilities = keyv.keyvStorageCapability(this);
    this.#store = new Store(peer, "keyv", options, { namespace: true });
    this.namespace = options.namespace;
  }

  /** Reads an entry. */
  async get<Value>(key: string): Promise<keyv.KeyvStorageGetResult<Value>> {
    const prefix = this.#prefix;
    const stored = keyOf(prefix, key);
    const { text } = await (await this.#store.opened()).read(stored, this.#store.call);
    return text === undefined ? undefined : entryOf<Value>(prefix, stored, text)[1];
  }

  /** Reads entries. The calls travel together. */
  async getMany<Value>(keys: string[]): Promise<keyv.KeyvStorageGetResult<Value | undefined>[]> {
    return await Promise.all(keys.map((key) => this.get<Value>(key)));
  }

  /** Writes an entry. @param expires - milliseconds since 1970. A time in the past deletes the entry */
  async set(key: string, value: unknown, expires?: number): Promise<boolean> {
    const prefix = this.#prefix;
    const stored = keyOf(prefix, key);
    const ttlMs =
      typeof expires === "number" && expires !== Number.POSITIVE_INFINITY ? expires - Date.now() : undefined;
    // The iterator needs the key that a hash stands for.
    const content = stored.startsWith(hashMark, prefix.length) ? [key, value] : value;
    const text = ttlMs !== undefined && ttlMs <= 0 ? undefined : jsonText(content, "stored");
    await (await this.#store.opened()).write(stored, text, { waitMs: this.#store.call.waitMs, ttlMs });
    return true;
  }

  /** Writes entries, each by itself. If one fails, others may have been written. */
  async setMany<Value>(entries: keyv.KeyvStorageEntry<Value>[]): Promise<boolean[]> {
    return await Promise.all(entries.map(({ key, value, expires }) => this.set(key, value, expires)));
  }

  /** Whether an entry exists. It does not load the value. */
  async has(key: string): Promise<boolean> {
    const stored = keyOf(this.#prefix, key);
    return (await (await this.#store.opened()).versionOf(stored, this.#store.call)) > 0;
  }

  /** Like {@link has}, for each key. */
  async hasMany(keys: string[]): Promise<boolean[]> {
    return await Promise.all(keys.map((key) => this.has(key)));
  }

  /** Deletes an entry. @returns whether it existed */
  async delete(key: string): Promise<boolean> {
    const stored = keyOf(this.#prefix, key);
    return (await (await this.#store.opened()).delete(stored, this.#store.call)) === true;
  }

  /** Like {@link delete}, for each key. */
  async deleteMany(keys: string[]): Promise<boolean[]> {
    return await Promise.all(keys.map((key) => this.delete(key)));
  }

  /** Deletes the entries of this namespace, in steps. Without a namespace, those of all namespaces stay. */
  async clear(): Promise<void> {
    const prefix = this.#prefix;
    await (await this.#store.opened()).clear(prefix, this.#store.call);
  }

  /** The keys and values of this namespace. */
  async *iterator<Value>(): AsyncGenerator<(string | Awaited<Value> | undefined)[], void> {
    const prefix = this.#prefix;
    for await (const { key, text } of (await this.#store.opened()).list({ ...this.#store.call, prefix }))
      yield entryOf(prefix, key, text) as [string, Awaited<Value>];
  }

  /** Waits for the open calls, and closes the store. A drain of the peer does that too. */
  async disconnect(): Promise<void> {
    await this.#store.close();
  }

  /** A colon in the namespace is escaped, so that no prefix begins with another. */
  get #prefix(): string {
    return `${(this.namespace ?? "").replaceAll(/[%:]/g, encodeURIComponent)}:`;
  }
}

function entryOf<Value>(prefix: string, stored: string, text: string): [string, keyv.KeyvStorageGetResult<Value>] {
  return stored.startsWith(hashMark, prefix.length)
    ? JSON.parse(text)
    : [stored.slice(prefix.length), JSON.parse(text)];
}
