/** What `openKeys` returns. */

import { jsonText } from "../../peer/api/messages/payload.ts";
import { checkNarrowing, missingValueError } from "../../peer/api/options/narrowing.ts";
import { checkNames, type Known } from "../../peer/api/options/option-names.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { Locks } from "./locks.ts";
import type { StoreClient } from "./store-client.ts";
import type {
  Counter,
  DeleteOptions,
  IncrementOptions,
  KeyCallOptions,
  KeyEntry,
  KeyState,
  Keys,
  ListOptions,
  Lock,
  LockOptions,
  SetOptions,
} from "./types.ts";

const call = { waitMs: true, signal: true } satisfies Known<KeyCallOptions>;
const optionsOf = {
  delete: { ...call, ifVersion: true } satisfies Known<DeleteOptions>,
  set: { ...call, ifVersion: true, ttlMs: true } satisfies Known<SetOptions>,
  increment: { ...call, ifVersion: true, ttlMs: true, by: true } satisfies Known<IncrementOptions>,
  list: { ...call, prefix: true, after: true } satisfies Known<ListOptions>,
} as const;
const versionCheck = { ifVersion: "any version" };
const listRange = { prefix: "all keys", after: "a list from the first key" };

/** Checks the options of each call, and turns values into JSON and back. */
export class KeysHandle<Value> implements Keys<Value> {
  readonly name: string;
  readonly #client: StoreClient;
  readonly #locks: Locks;
  #closing: Promise<void> | undefined;

  /** @param drainedPeer - the peer whose drain waits for this handle's locks, if any */
  constructor(client: StoreClient, drainedPeer: Peer | undefined) {
    this.name = client.name;
    this.#client = client;
    this.#locks = new Locks(client, drainedPeer);
  }

  async get<Read extends Value = Value>(key: string, options: KeyCallOptions = {}): Promise<KeyState<Read>> {
    checkNames(options, call);
    const { text, version, ttlMs } = await this.#client.read(key, options);
    const value = text === undefined ? undefined : JSON.parse(text);
    return ttlMs === undefined ? { value, version } : { value, version, ttlMs };
  }

  async set(key: string, value: Value, options: SetOptions = {}): Promise<number | undefined> {
    checkNames(options, optionsOf.set);
    checkNarrowing(options, versionCheck);
    return await this.#client.write(key, jsonText(value, "stored"), options);
  }

  async delete(key: string, options: DeleteOptions = {}): Promise<boolean> {
    checkNames(options, optionsOf.delete);
    checkNarrowing(options, versionCheck);
    return (await this.#client.delete(key, options)) === true;
  }

  increment(key: string, options?: IncrementOptions & { readonly ifVersion?: never }): Promise<number>;
  increment(key: string, options: IncrementOptions): Promise<number | undefined>;
  async increment(key: string, options: IncrementOptions = {}): Promise<number | undefined> {
    checkNames(options, optionsOf.increment);
    checkNarrowing(options, versionCheck);
    return await this.#client.increment(key, options);
  }

  incrementAndGet(key: string, options?: IncrementOptions & { readonly ifVersion?: never }): Promise<Counter>;
  incrementAndGet(key: string, options: IncrementOptions): Promise<Counter | undefined>;
  async incrementAndGet(key: string, options: IncrementOptions = {}): Promise<Counter | undefined> {
    checkNames(options, optionsOf.increment);
    checkNarrowing(options, versionCheck);
    return await this.#client.incrementAndGet(key, options);
  }

  async expire(key: string, ttlMs: number, options: DeleteOptions = {}): Promise<number | undefined> {
    checkNames(options, optionsOf.delete);
    checkNarrowing(options, versionCheck);
    return await this.#client.expire(key, ttlMs, options);
  }

  async *list<Read extends Value = Value>(
    ...args: [given?: ListOptions | string]
  ): AsyncGenerator<KeyEntry<Read>, void, void> {
    const given = args.length === 0 ? {} : args[0];
    if (given === undefined || given === null)
      throw missingValueError("the prefix", given, "call list() without an argument for all keys");
    const options = typeof given === "string" ? { prefix: given } : given;
    checkNames(options, optionsOf.list);
    checkNarrowing(options, listRange);
    for await (const { key, text, version, ttlMs } of this.#client.list(options)) {
      const value = JSON.parse(text);
      yield ttlMs === undefined ? { key, value, version } : { key, value, version, ttlMs };
    }
  }

  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return this.#locks.take(name, options);
  }

  close(): Promise<void> {
    this.#closing ??= this.#locks.releaseAll().then(() => this.#client.close());
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
