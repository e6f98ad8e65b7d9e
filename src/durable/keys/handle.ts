/** What `openKeys` returns. */

import { jsonText } from "../../peer/api/messages/payload.ts";
import { checkNames, type Known } from "../../peer/api/options/option-names.ts";
import { Locks } from "./locks.ts";
import type { StoreClient } from "./store-client.ts";
import type {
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

/** Checks the options of each call, and turns values into JSON and back. */
export class KeysHandle<Value> implements Keys<Value> {
  readonly name: string;
  readonly #client: StoreClient;
  readonly #locks: Locks;
  #closing: Promise<void> | undefined;

  constructor(client: StoreClient) {
    this.name = client.name;
    this.#client = client;
    this.#locks = new Locks(client);
  }

  async get<Read extends Value = Value>(key: string, options: KeyCallOptions = {}): Promise<KeyState<Read>> {
    checkNames(options, call);
    const { text, version, ttlMs } = await this.#client.read(key, options);
    const value = text === undefined ? undefined : JSON.parse(text);
    return ttlMs === undefined ? { value, version } : { value, version, ttlMs };
  }

  async set(key: string, value: Value, options: SetOptions = {}): Promise<number | undefined> {
    checkNames(options, optionsOf.set);
    return await this.#client.write(key, jsonText(value), options);
  }

  async delete(key: string, options: DeleteOptions = {}): Promise<boolean> {
    checkNames(options, optionsOf.delete);
    return (await this.#client.delete(key, options)) === true;
  }

  increment(key: string, options?: IncrementOptions & { readonly ifVersion?: undefined }): Promise<number>;
  increment(key: string, options: IncrementOptions): Promise<number | undefined>;
  async increment(key: string, options: IncrementOptions = {}): Promise<number | undefined> {
    checkNames(options, optionsOf.increment);
    return await this.#client.increment(key, options);
  }

  async *list<Read extends Value = Value>(
    given: ListOptions | string = {},
  ): AsyncGenerator<KeyEntry<Read>, void, void> {
    const options = typeof given === "string" ? { prefix: given } : given;
    checkNames(options, optionsOf.list);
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
