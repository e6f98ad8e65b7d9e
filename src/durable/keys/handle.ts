/** What `openKeys` returns. */

import { HearsayError } from "../../peer/api/errors.ts";
import { jsonText } from "../../peer/api/messages/payload.ts";
import { checkNarrowing, missingValueError } from "../../peer/api/options/narrowing.ts";
import { checkNames, type Known } from "../../peer/api/options/option-names.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { badOption, integer, optionsOf as queueOptionsOf } from "../queue/internal.ts";
import { Locks } from "./locks.ts";
import { checkedStoreKey, checkedTtl, checkedVersion, type StoreClient } from "./store-client.ts";
import { checkStepCount, jobsAmong, type Step } from "./transaction.ts";
import type {
  AddStep,
  AtomicResult,
  CheckStep,
  Counter,
  DeleteOptions,
  DeleteStep,
  IncrementOptions,
  KeyCallOptions,
  KeyEntry,
  KeyState,
  Keys,
  ListOptions,
  Lock,
  LockOptions,
  SetOptions,
  SetStep,
} from "./types.ts";

const call = { waitMs: true, signal: true } satisfies Known<KeyCallOptions>;
const optionsOf = {
  delete: { ...call, ifVersion: true } satisfies Known<DeleteOptions>,
  set: { ...call, ifVersion: true, ttlMs: true } satisfies Known<SetOptions>,
  increment: { ...call, ifVersion: true, ttlMs: true, by: true } satisfies Known<IncrementOptions>,
  list: { ...call, prefix: true, after: true } satisfies Known<ListOptions>,
} as const;
const fieldsOf = {
  check: { check: true, version: true } satisfies Known<CheckStep>,
  set: { set: true, value: true, ifVersion: true, ttlMs: true } satisfies Known<SetStep>,
  delete: { delete: true, ifVersion: true } satisfies Known<DeleteStep>,
  add: { add: true, payload: true, ...queueOptionsOf.step } satisfies Known<AddStep>,
} as const;
const stepKinds = ["check", "set", "delete", "add"] as const;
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

  atomic(given: readonly unknown[], options: KeyCallOptions = {}): Promise<AtomicResult | undefined> {
    const steps: Step[] = [];
    try {
      checkNames(options, call);
      if (!Array.isArray(given)) throw badOption("the steps", "an array", given);
      checkStepCount(given.length);
      for (const step of given) steps.push(this.#checkedStep(step, `steps[${steps.length}]`));
      return this.#client.transact(steps, options);
    } catch (error) {
      for (const job of jobsAmong(steps)) job.settle({ error });
      return Promise.reject(error);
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

  #checkedStep(given: unknown, path: string): Step {
    const kinds = stepKinds.filter((kind) => kind in Object(given));
    if (kinds.length !== 1)
      throw new HearsayError("bad-option", `${path} must be an object with exactly one of ${stepKinds.join(", ")}`);
    const [kind, step] = [kinds[0]!, given as CheckStep & SetStep & DeleteStep & AddStep];
    checkNames(step, fieldsOf[kind], path);
    checkNarrowing(step, versionCheck, path);
    if (kind === "add") {
      const { add: queue, payload, ...options } = step;
      return this.#client.stage(queue, payload, options);
    }
    const key = checkedStoreKey(step[kind]);
    if (kind === "delete") return { do: kind, key, ifVersion: checkedVersion(step) };
    if (kind === "set")
      return {
        do: kind,
        key,
        text: jsonText(step.value, "stored"),
        ifVersion: checkedVersion(step),
        ttlMs: checkedTtl(step),
      };
    if (step.version === undefined)
      throw new HearsayError("bad-option", `${path} needs a version: that of the key, or 0 if it must be absent`);
    return { do: kind, key, ifVersion: integer(`${path}.version`, step.version, 0, Number.MAX_SAFE_INTEGER) };
  }
}
