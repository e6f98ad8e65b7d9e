/** The public types of `hearsay/keys`. */
import type { PayloadOf } from "../../peer/api/topics/topic-types.ts";
import type { JobOptions } from "../queue/types.ts";

/** Options of `openKeys`. */
export interface KeysOptions {
  /**
   * The store's budget: its keys and the JSON of their values, plus 160 bytes for each key. A write beyond it fails with
   * `busy`, unless it may {@link evict}. It applies while a process that passes it runs, and the largest value wins.
   *
   * Default: a part of the space that the other stores and queues leave on the smallest disk among the voters.
   */
  readonly maxBytes?: number | undefined;
  /**
   * Makes the store a cache: if it is full, a write through this handle deletes the least recently written keys until it
   * fits. Reading does not protect a key, but `expire` counts as a write. Locks and other stores are never touched. A
   * value that would not fit into the empty store fails with `busy`, and evicts nothing.
   *
   * Any key of the store can be evicted, whoever has written it. A handle without the option evicts nothing, and gets
   * `busy` from a full store. Default false.
   */
  readonly evict?: boolean | undefined;
  /** The name of another network whose whole database the data directory accepts, after a renaming. Default: none. */
  readonly adoptFrom?: string | undefined;
}

/** Options of every call of a store. */
export interface KeyCallOptions {
  /**
   * How long the call waits for the store, before it fails with `timeout`. A write may still take effect. Default
   * 30,000.
   */
  readonly waitMs?: number | undefined;
  /** Ends the wait with `aborted`. A write may still take effect. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of {@link Keys.delete} and {@link Keys.expire}. */
export interface DeleteOptions extends KeyCallOptions {
  /**
   * Writes only if the key has this version. 0 stands for an absent key. An explicit `undefined` is refused, because it
   * is what a refused write returns. Default: any version.
   */
  readonly ifVersion?: number;
}

/** Options of {@link Keys.set}. */
export interface SetOptions extends DeleteOptions {
  /** The key expires this long after the write. Default: never, even if its previous value would have. */
  readonly ttlMs?: number | undefined;
}

/** Options of {@link Keys.increment} and {@link Keys.incrementAndGet}. */
export interface IncrementOptions extends DeleteOptions {
  /** An integer, which may be negative. Default 1. */
  readonly by?: number | undefined;
  /**
   * Applies only if this call creates the counter, so later calls don't extend the window of a rate limit. Default: it
   * never expires.
   */
  readonly ttlMs?: number | undefined;
}

/** Options of {@link Keys.list}. `waitMs` applies to each page. */
export interface ListOptions extends KeyCallOptions {
  /** Lists only the keys that begin with this. An explicit `undefined` is refused. Default: all, as with `""`. */
  readonly prefix?: string;
  /** Begins after this key. An explicit `undefined` is refused. Default: at the first, as with `""`. */
  readonly after?: string;
}

/**
 * The options of one call, in which `ifVersion`, `prefix` and `after` can't be `undefined`. An optional property says
 * that only with the compiler's `exactOptionalPropertyTypes`.
 *
 * @typeParam Given - the type that the caller passes
 * @typeParam Known - all options of the call
 */
export type Defined<Given, Known> = Given & {
  readonly [Name in keyof Given]: Name extends keyof Known
    ? Name extends "ifVersion" | "prefix" | "after"
      ? NonNullable<Given[Name]>
      : unknown
    : never;
};

/** A step of {@link Keys.atomic} that only makes a condition. */
export interface CheckStep {
  /** The key. */
  readonly check: string;
  /** The version that it must have. 0 stands for an absent key. */
  readonly version: number;
}

/** A step of {@link Keys.atomic} that writes a key, as {@link Keys.set} does. */
export interface SetStep<Value = unknown> extends Omit<SetOptions, keyof KeyCallOptions> {
  /** The key. */
  readonly set: string;
  /** Its new value. */
  readonly value: Value;
}

/** A step of {@link Keys.atomic} that deletes a key, which may be absent. */
export interface DeleteStep extends Omit<DeleteOptions, keyof KeyCallOptions> {
  /** The key. */
  readonly delete: string;
}

/** The queue to which a transaction adds a job: a `Queue` from `openQueue`, in the same deployment as the keys. */
export interface TargetQueue<Payload = unknown> {
  /** The name that was passed to `openQueue`. */
  readonly name: string;
  /** Tells the compiler the type of the payloads. @throws HearsayError as `Queue.addJson` does */
  addJson(data: Payload): Promise<string>;
}

/** A step of {@link Keys.atomic} that adds a job, as `Queue.add` does, also with the `defaults` of the queue's handle. */
// biome-ignore lint/suspicious/noExplicitAny: the default must fit a queue with any type of payload.
export interface AddStep<Payload = any> extends JobOptions {
  /** The queue. */
  readonly add: TargetQueue<Payload>;
  /**
   * The job's payload. The compiler passes no type from one field of an object to the next, so it compares JSON with the
   * queue's type only if you name the type, as in `json<Order>(order)`.
   */
  readonly payload: PayloadOf<Payload>;
}

/** Any step of {@link Keys.atomic}. */
export type AtomicStep<Value = unknown> = CheckStep | SetStep<Value> | DeleteStep | AddStep;

/** A step as the caller passes it: without unknown fields, and with the payload that its own queue takes. */
type ExactStep<Step> = Step extends { readonly add: TargetQueue<infer Payload> }
  ? Defined<Step, AddStep> & AddStep<Payload>
  : Defined<Step, Step extends SetStep ? SetStep : Step extends DeleteStep ? DeleteStep : CheckStep>;

/** What {@link Keys.atomic} has done. */
export interface AtomicResult {
  /** The version of each key that it has set. It is higher than all earlier versions of the store. */
  readonly version: number;
  /** For each step with `add`, in order: the ID of its job, or of the job that has its `key` or `dedupeKey`. */
  readonly ids: string[];
}

/** Options of {@link Keys.lock}. */
export interface LockOptions {
  /** How long to wait for another holder. With 0, the call fails as soon as it finds the lock held. Default: no limit. */
  readonly waitMs?: number | undefined;
  /** Ends the wait with `aborted`. It has no effect once the lock is held. */
  readonly signal?: AbortSignal | undefined;
  /**
   * How long the lock outlasts its last renewal, and so how long others wait for a holder that is frozen or cut off. It
   * ends sooner if the holder has provably exited. At least 1,000. Default: the peer's `maxPauseMs`, and at least 8,000.
   */
  readonly ttlMs?: number | undefined;
}

/** What {@link Keys.get} finds. */
export interface KeyState<Value = unknown> {
  /** Undefined if the key is absent. */
  readonly value: Value | undefined;
  /** 0 if the key is absent. Each write gets a higher version than all earlier ones of the store. */
  readonly version: number;
  /** The time that the key has left. Undefined if it never expires. */
  readonly ttlMs?: number | undefined;
}

/** What {@link Keys.incrementAndGet} has left in a key. */
export interface Counter extends KeyState<number> {
  /** The sum. */
  readonly value: number;
}

/** A key of {@link Keys.list}. */
export interface KeyEntry<Value = unknown> extends KeyState<Value> {
  /** The name of the key. */
  readonly key: string;
  readonly value: Value;
}

/** A held lock. It renews itself until it is released or lost, and `Peer.drain` waits until then. */
export interface Lock extends AsyncDisposable {
  /** The name that was passed to `lock`. */
  readonly name: string;
  /**
   * The fencing token, which is higher than that of every earlier holder. A holder can freeze between looking at
   * `signal` and acting, so an outside resource is safe only if it refuses tokens below the highest that it has seen.
   */
  readonly token: number;
  /** Aborts when the lock is released, or could not be renewed in time. That is before anyone else can get it. */
  readonly signal: AbortSignal;
  /**
   * Aborts when the peer begins to drain, while the lock is still held and all calls still work. A holder that would not
   * finish by itself must release the lock then. For a lock that is taken during a drain, it aborts a moment after
   * `lock` has resolved. At the latest, it aborts together with {@link signal}.
   */
  readonly closingSignal: AbortSignal;
  /** Frees the lock. Never rejects: a lock that can't be released expires. */
  release(): Promise<void>;
}

/**
 * A linearizable store of JSON values. A call that is resent after a failover takes effect once.
 *
 * A read of a key waits for this handle's earlier writes of that key, so you need not await them.
 *
 * All calls reject with a `HearsayError`: `bad-option`, `timeout`, `aborted`, `closed`, or `busy` if too many calls are
 * open. Writes also reject with `bad-payload` for a value that JSON would change, `too-large` for one past the limit,
 * and `busy` if the store is full.
 */
export interface Keys<Value = unknown> extends AsyncDisposable {
  /** The name of the store. */
  readonly name: string;
  /** Reads a key. */
  get<Read extends Value = Value>(key: string, options?: KeyCallOptions): Promise<KeyState<Read>>;
  /**
   * Writes a key. The value comes back equal, or is refused with the path of the part that would change. An object with
   * `toJSON`, such as a `Date`, comes back in the form that this method gives it. Bytes are refused.
   *
   * @returns its new version, or undefined if `ifVersion` did not match
   */
  set<Options extends SetOptions = SetOptions>(
    key: string,
    value: Value,
    options?: Defined<Options, SetOptions>,
  ): Promise<number | undefined>;
  /** Deletes a key. @returns false if it was absent, or if `ifVersion` did not match */
  delete<Options extends DeleteOptions = DeleteOptions>(
    key: string,
    options?: Defined<Options, DeleteOptions>,
  ): Promise<boolean>;
  /**
   * Adds to an integer. An absent key counts as 0.
   *
   * @returns the sum, or undefined if `ifVersion` did not match
   * @throws HearsayError `bad-option` as a rejection, if the value or the sum is not a safe integer
   */
  increment<Options extends IncrementOptions & { readonly ifVersion?: never } = Omit<IncrementOptions, "ifVersion">>(
    key: string,
    options?: Defined<Options, IncrementOptions>,
  ): Promise<number>;
  increment<Options extends IncrementOptions>(
    key: string,
    options: Defined<Options, IncrementOptions>,
  ): Promise<number | undefined>;
  /**
   * Like {@link increment}, but returns the counter as {@link get} would. Its `ttlMs` tells when the window of a rate
   * limit ends.
   *
   * @returns undefined if `ifVersion` did not match
   */
  incrementAndGet<
    Options extends IncrementOptions & { readonly ifVersion?: never } = Omit<IncrementOptions, "ifVersion">,
  >(key: string, options?: Defined<Options, IncrementOptions>): Promise<Counter>;
  incrementAndGet<Options extends IncrementOptions>(
    key: string,
    options: Defined<Options, IncrementOptions>,
  ): Promise<Counter | undefined>;
  /**
   * Changes when a key expires, without sending or rewriting its value. Like any write, it gives the key a new version. A
   * full store takes it too.
   *
   * @param ttlMs - the key expires this long after the call. With `Infinity`, it never does
   * @returns its new version, or undefined if the key is absent or `ifVersion` did not match
   */
  expire<Options extends DeleteOptions = DeleteOptions>(
    key: string,
    ttlMs: number,
    options?: Defined<Options, DeleteOptions>,
  ): Promise<number | undefined>;
  /**
   * The keys in ascending order, read in pages. Each page is linearizable, and a key that exists all the while is
   * listed once. A string is a prefix. `list(undefined)` is refused, because a missing prefix must not list all keys.
   */
  list<Read extends Value = Value, Options extends ListOptions = ListOptions>(
    ...options: [] | [options: Defined<Options, ListOptions> | string]
  ): AsyncGenerator<KeyEntry<Read>, void, void>;
  /**
   * Runs a transaction: all steps take effect together, or none does. A step is `{ check: key, version }`,
   * `{ set: key, value }`, `{ delete: key }` or `{ add: queue, payload }`.
   *
   * Each `version` and `ifVersion` is compared with the store as it was before the transaction. Of several writes to one
   * key, the last counts. A job that is a duplicate is left out, as by `add`, and fails nothing. The call resolves once
   * the `copies` of the store and of each queue have it. While a queue lacks copies, later calls overtake it.
   *
   * @param steps - at most 1,000. Their keys, values and jobs, plus 320 bytes for each step, may be as large as one value
   * @returns undefined if a version did not match
   * @throws HearsayError as a rejection: `bad-option` for a queue in memory or of another deployment; `busy` if the store
   *   or a queue is full; `too-large`
   */
  atomic<Steps extends readonly AtomicStep<Value>[] | []>(
    steps: Steps & { readonly [At in keyof Steps]: ExactStep<Steps[At]> },
    options?: KeyCallOptions,
  ): Promise<AtomicResult | undefined>;
  /**
   * Takes a lock. Waiting processes take turns. Locks have names of their own, apart from keys, and are not reentrant.
   *
   * @throws HearsayError `timeout` as a rejection, with the `detail.code` `held` if another caller still has the lock
   *   after `waitMs`. It is `unavailable` if the store has not answered within a `waitMs` above 0, or for 30 s
   */
  lock(name: string, options?: LockOptions): Promise<Lock>;
  /** Waits for the open calls, and releases the locks of this handle. The keys stay. */
  close(): Promise<void>;
}
