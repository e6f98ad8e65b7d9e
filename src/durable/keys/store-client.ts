/**
 * One use of a store by this process. It works on the JSON texts of values, so shards can compare them without parsing.
 */

import { HearsayError } from "../../peer/api/errors.ts";
import {
  type ArgsOf,
  badOption,
  type CommandName,
  type CommandOptions,
  checkedKey,
  durationMaxMs,
  type Endpoint,
  integer,
  keyMaxBytes,
  lockPrefix,
  processOf,
  queueClosedError,
  type ResultOf,
  type StagedJob,
  stageJob,
  storeOfQueue,
  titleOf,
  type ValueRecord,
} from "../queue/internal.ts";
import type { JobOptions, Queue } from "../queue/types.ts";
import { OpenCalls } from "./open-calls.ts";
import type { LockProcess, LockStatus } from "./store-status.ts";
import { checkedSizeOf, commandOf, jobsAmong, keysWrittenBy, type Step } from "./transaction.ts";
import type {
  AtomicResult,
  Counter,
  DeleteOptions,
  IncrementOptions,
  KeyCallOptions,
  ListOptions,
  SetOptions,
} from "./types.ts";

/** The part of a message that a value leaves for its key, and for the rest of its call. */
const callBytes = 2_048;
/** Upper bound for the JSON of a command's arguments besides a key, in which a character takes at most six bytes. */
const argsBytes = 192;
/** A reply to `clearKeys` has a key. Counting that with the command keeps the replies to a batch within their limit. */
const clearBytes = argsBytes + 12 * keyMaxBytes;

/** The commands and routes of operators forward what was left out, so here `undefined` stands for the default. */
type Forwarded<Options> = { readonly [Name in keyof Options]?: Options[Name] | undefined };

/** A key as it is stored. */
export interface KeyText {
  /** JSON. Undefined if the key is absent. */
  readonly text: string | undefined;
  /** 0 if the key is absent. */
  readonly version: number;
  readonly ttlMs?: number | undefined;
}

/** A key of {@link StoreClient.list}. */
export interface ListedText extends KeyText {
  readonly key: string;
  readonly text: string;
}

/** @throws HearsayError `bad-option` unless an application can have this key */
export function checkedStoreKey(key: string): string {
  if (checkedKey("the key", key).startsWith(lockPrefix))
    throw new HearsayError("bad-option", "a key can't begin with the character U+0000");
  return key;
}

/** @throws HearsayError `bad-option` */
export function checkedVersion({ ifVersion }: Forwarded<DeleteOptions>): number | undefined {
  return integer("ifVersion", ifVersion, 0, Number.MAX_SAFE_INTEGER);
}

/** @throws HearsayError `bad-option` */
export function checkedTtl({ ttlMs }: Forwarded<SetOptions>): number | undefined {
  return ttlMs === undefined ? undefined : checkedDuration(ttlMs);
}

function checkedDuration(ttlMs: number): number {
  if (typeof ttlMs === "number" && ttlMs > 0 && ttlMs <= durationMaxMs) return Math.ceil(ttlMs);
  throw badOption("ttlMs", "a number of milliseconds above 0, and up to 100 years", ttlMs);
}

/** Checks the calls of a store, and sends them to its leader. Errors are those of `Keys`. */
export class StoreClient {
  readonly name: string;
  /** The queue that holds the store, for its status and its recovery. */
  readonly queue: Queue;
  readonly endpoint: Endpoint;
  readonly openCalls: OpenCalls;
  /** Undefined instead of false, so that commands leave it out. */
  readonly #evicts: true | undefined;
  #isClosed = false;

  /** @param evicts - whether its writes make room in a full store */
  constructor(queue: Queue, endpoint: Endpoint, evicts = false) {
    this.#evicts = evicts || undefined;
    this.name = storeOfQueue(queue.name)!;
    this.queue = queue;
    this.endpoint = endpoint;
    this.openCalls = new OpenCalls(queue.name);
  }

  /**
   * The limit for the JSON of a value, in bytes of UTF-8. It follows from the smallest `maxPayloadBytes` of the
   * replicas.
   */
  get valueMaxBytes(): number {
    return this.endpoint.group.jobMaxBytes - callBytes;
  }

  async read(key: string, options: KeyCallOptions = {}): Promise<KeyText> {
    const { value, records } = await this.#sendKey("getKey", { key: checkedStoreKey(key) }, options);
    const record = records?.[0] as ValueRecord | undefined;
    return { text: record?.value, version: record?.version ?? 0, ttlMs: record && value };
  }

  /** Like {@link read}, without the value. */
  async versionOf(key: string, options: KeyCallOptions = {}): Promise<number> {
    return (await this.#sendKey("getKey", { key: checkedStoreKey(key), isBare: true }, options)).value!;
  }

  /**
   * @param text - JSON, or undefined to delete the key
   * @returns the new version, which is 0 after a deletion. Undefined if `ifVersion` did not match
   */
  async write(key: string, text: string | undefined, options: Forwarded<SetOptions> = {}): Promise<number | undefined> {
    if (text === undefined) return (await this.delete(key, options)) === undefined ? undefined : 0;
    const record: ValueRecord = { type: "value", key: checkedStoreKey(key), version: 0, expiresAt: 0, value: text };
    const args = { ifVersion: checkedVersion(options), ttlMs: checkedTtl(options), evicts: this.#evicts };
    this.checkSize(record);
    const send = () => this.send("setKey", args, options, { boundBytes: argsBytes, records: [record] });
    return this.#valueOf(await this.openCalls.run(key.length + text.length, send, [key]));
  }

  /** @returns whether the key existed. Undefined if `ifVersion` did not match */
  async delete(key: string, options: Forwarded<DeleteOptions> = {}): Promise<boolean | undefined> {
    const args = { key: checkedStoreKey(key), ifVersion: checkedVersion(options) };
    return this.#valueOf(await this.#sendKey("deleteKey", args, options));
  }

  /** @param options - `ifPositive`: a counter that is absent or not above 0 stays as it is, and the result is undefined */
  async increment(
    key: string,
    options: Forwarded<IncrementOptions & { ifPositive: boolean }> = {},
  ): Promise<number | undefined> {
    const args = { ...this.#incrementOf(key, options), ifPositive: options.ifPositive };
    return this.#valueOf(await this.#sendKey("incrementKey", args, options)) as number | undefined;
  }

  async incrementAndGet(key: string, options: Forwarded<IncrementOptions> = {}): Promise<Counter | undefined> {
    const args = { ...this.#incrementOf(key, options), withState: true };
    const state = this.#valueOf(await this.#sendKey("incrementKey", args, options));
    if (state === undefined) return undefined;
    const [value, version, ttlMs] = state as Exclude<typeof state, number>;
    return ttlMs === 0 ? { value, version } : { value, version, ttlMs };
  }

  /** @param ttlMs - infinity for never. @returns the new version. Undefined if the key is absent, or `ifVersion` did not match */
  async expire(key: string, ttlMs: number, options: Forwarded<DeleteOptions> = {}): Promise<number | undefined> {
    // A missing argument must not keep the key for ever.
    const checked = ttlMs === Number.POSITIVE_INFINITY ? undefined : checkedDuration(ttlMs);
    const args = { key: checkedStoreKey(key), ifVersion: checkedVersion(options), ttlMs: checked };
    return this.#valueOf(await this.#sendKey("expireKey", args, options));
  }

  /** Prepares a job for {@link transact}. @throws HearsayError as `Queue.add` rejects */
  stage(queue: unknown, payload: unknown, options: JobOptions): StagedJob {
    return stageJob(queue, this.endpoint.group.hooks, payload, options);
  }

  /**
   * Runs all steps or none, and settles their jobs.
   *
   * @returns undefined if a version did not match
   */
  transact(steps: readonly Step[], options: KeyCallOptions = {}): Promise<AtomicResult | undefined> {
    const jobs = jobsAmong(steps);
    const result = this.#transact(steps, jobs, options);
    const fail = (error: unknown): void => {
      for (const job of jobs) job.settle({ error });
    };
    if (jobs.length > 0)
      result.then((done) => {
        if (done === undefined) fail(new HearsayError("aborted", "a check of the transaction has failed"));
        else for (const [at, job] of jobs.entries()) job.settle({ id: done.ids[at]! });
      }, fail);
    return result;
  }

  /** Deletes the keys with a prefix, in steps. A key that is written meanwhile may stay. `waitMs` applies to each step. */
  async clear(prefix: string, options: KeyCallOptions = {}): Promise<void> {
    if (prefix !== "") checkedKey("prefix", prefix);
    let after: string | undefined;
    do {
      const send = () => this.send("clearKeys", { prefix, after }, options, { boundBytes: clearBytes });
      after = this.#valueOf(await this.openCalls.run(prefix.length, send));
    } while (after !== undefined);
  }

  /** The held locks in ascending order of their names, read in pages. `waitMs` applies to each page. */
  async *locks(options: Forwarded<KeyCallOptions & { after: string }> = {}): AsyncGenerator<LockStatus, void, void> {
    const named = (member: string): LockProcess => {
      const { id } = processOf(member);
      return { id, address: this.endpoint.group.hooks.peer(id)?.address };
    };
    let { after } = options;
    if (after !== undefined && after !== "") checkedKey("after", after);
    do {
      const page = (await this.send("listLocks", { after }, options)).value!;
      for (const lock of page.locks) {
        const waiters = lock.waiters.map(({ member, ...place }) => ({ ...named(member), ...place }));
        yield { ...lock, holder: named(lock.holder), waiters };
      }
      after = page.after;
    } while (after !== undefined);
  }

  async *list(options: Forwarded<ListOptions> = {}): AsyncGenerator<ListedText, void, void> {
    const { prefix = "" } = options;
    let { after } = options;
    if (prefix !== "") checkedKey("prefix", prefix);
    if (after !== undefined && after !== "") checkedKey("after", after);
    const writes = this.openCalls.writesUnder(prefix);
    do {
      const send = () => this.send("listKeys", { prefix, after }, options, { after: writes });
      const { value, records = [] } = await this.openCalls.run(prefix.length, send);
      for (const { key, value: text, version, expiresAt } of records as ValueRecord[]) {
        // Without this, a test network would consider the peer idle during a long loop, and advance its virtual time.
        this.endpoint.group.schedule.slices.markActive();
        yield { key, text, version, ttlMs: expiresAt === 0 ? undefined : Math.max(1, expiresAt - value!.now) };
      }
      after = value!.after;
    } while (after !== undefined);
  }

  /** Sends a command. */
  send<Name extends CommandName>(
    name: Name,
    args: ArgsOf<Name>,
    { waitMs, signal }: KeyCallOptions,
    { boundBytes, records, after }: Pick<CommandOptions, "boundBytes" | "records" | "after"> = {},
  ): Promise<ResultOf<Name>> {
    const { endpoint } = this;
    if (this.#isClosed) return Promise.reject(queueClosedError(this.queue.name));
    const options = { waitMs, signal, records, boundBytes, after };
    return endpoint.track(endpoint.client.command(this.queue, name, args, options));
  }

  /** Waits for the open calls. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.queue.close();
  }

  async #transact(
    steps: readonly Step[],
    jobs: readonly StagedJob[],
    options: KeyCallOptions,
  ): Promise<AtomicResult | undefined> {
    const send = async (): Promise<ResultOf<"transact">> => {
      for (const { intercepting } of jobs) if (intercepting !== undefined) await intercepting;
      const [args, records] = commandOf(steps);
      return await this.send("transact", { ...args, evicts: this.#evicts }, options, { records });
    };
    const bytes = checkedSizeOf(steps, this.valueMaxBytes);
    const result = await this.openCalls.run(bytes, send, keysWrittenBy(steps));
    if (result.refusal === "queue-full") throw new HearsayError("busy", result.reason!);
    return this.#valueOf(result);
  }

  #incrementOf(key: string, options: Forwarded<IncrementOptions>): ArgsOf<"incrementKey"> {
    const by = integer("by", options.by, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER) ?? 1;
    return {
      key: checkedStoreKey(key),
      by,
      ifVersion: checkedVersion(options),
      ttlMs: checkedTtl(options),
      evicts: this.#evicts,
    };
  }

  #sendKey<Name extends "getKey" | "deleteKey" | "incrementKey" | "expireKey">(
    name: Name,
    args: ArgsOf<Name>,
    options: KeyCallOptions,
  ): Promise<ResultOf<Name>> {
    const { key } = args;
    const after = name === "getKey" ? this.openCalls.writesOf(key) : undefined;
    const send = () => this.send(name, args, options, { boundBytes: argsBytes + 6 * key.length, after });
    return this.openCalls.run(key.length, send, name === "getKey" ? [] : [key]);
  }

  /** @throws HearsayError `too-large` */
  checkSize({ key, value }: Pick<ValueRecord, "key" | "value">): void {
    const { valueMaxBytes } = this;
    const bytes = 3 * value.length <= valueMaxBytes ? 0 : Buffer.byteLength(value);
    if (bytes > valueMaxBytes)
      throw new HearsayError(
        "too-large",
        `the value of the key ${JSON.stringify(key)} has ${bytes} bytes of JSON, and the limit is ${valueMaxBytes}. Split it, or raise maxPayloadBytes on all peers`,
      );
  }

  /** A result without a value is that of a resend whose first result the replicas no longer have. */
  #valueOf<Value>({ value }: { readonly value?: Value | null | undefined }): Value | undefined {
    if (value !== undefined) return value ?? undefined;
    throw new HearsayError("timeout", `${titleOf(this.queue.name)} no longer knows whether the call has taken effect`);
  }
}
