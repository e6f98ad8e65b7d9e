/** The public types of `hearsay/keys`. */

/** Options of `openKeys`. */
export interface KeysOptions {
  /**
   * The store's budget of memory: its keys and the JSON of their values, plus 160 bytes for each key. A write beyond it
   * fails with `busy`. The leader's value applies.
   *
   * Default: all stores of a process share an eighth of its heap, and the smallest heap among the replicas counts.
   */
  readonly maxBytes?: number | undefined;
  /**
   * The name of another network whose file of this store the data directory accepts, after a renaming. Default: none.
   */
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

/** Options of {@link Keys.delete}. */
export interface DeleteOptions extends KeyCallOptions {
  /** Writes only if the key has this version. 0 stands for an absent key. Default: any version. */
  readonly ifVersion?: number | undefined;
}

/** Options of {@link Keys.set}. */
export interface SetOptions extends DeleteOptions {
  /** The key expires this long after the write. Default: never, even if its previous value would have. */
  readonly ttlMs?: number | undefined;
}

/** Options of {@link Keys.increment}. */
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
  /** Lists only the keys that begin with this. Default: all. */
  readonly prefix?: string | undefined;
  /** Begins after this key. Default: at the first. */
  readonly after?: string | undefined;
}

/** Options of {@link Keys.lock}. */
export interface LockOptions {
  /** How long to wait for another holder. With 0, the call fails at once if the lock is held. Default: no limit. */
  readonly waitMs?: number | undefined;
  /** Ends the wait with `aborted`. It has no effect once the lock is held. */
  readonly signal?: AbortSignal | undefined;
  /**
   * How long the lock outlasts its last renewal, and so how long others wait for a killed holder. At least 1,000.
   * Default 8,000. Raise it if the holder may block its event loop for seconds.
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

/** A key of {@link Keys.list}. */
export interface KeyEntry<Value = unknown> extends KeyState<Value> {
  /** The name of the key. */
  readonly key: string;
  readonly value: Value;
}

/** A held lock. It renews itself until it is released or lost. */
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
  /** Frees the lock. Never rejects: a lock that can't be released expires. */
  release(): Promise<void>;
}

/**
 * A linearizable store of JSON values. A call that is resent after a failover takes effect once.
 *
 * All calls reject with a `HearsayError`: `bad-option`, `timeout`, `aborted` or `closed`. Writes also reject with
 * `bad-payload` for a value that is not JSON, `too-large` for one past the limit, and `busy` if the store is full.
 */
export interface Keys<Value = unknown> extends AsyncDisposable {
  /** The name of the store. */
  readonly name: string;
  /** Reads a key. */
  get<Read extends Value = Value>(key: string, options?: KeyCallOptions): Promise<KeyState<Read>>;
  /** Writes a key. @returns its new version, or undefined if `ifVersion` did not match */
  set(key: string, value: Value, options?: SetOptions): Promise<number | undefined>;
  /** Deletes a key. @returns false if it was absent, or if `ifVersion` did not match */
  delete(key: string, options?: DeleteOptions): Promise<boolean>;
  /**
   * Adds to an integer. An absent key counts as 0.
   *
   * @returns the sum, or undefined if `ifVersion` did not match
   * @throws HearsayError `bad-option` as a rejection, if the value or the sum is not a safe integer
   */
  increment(key: string, options?: IncrementOptions & { readonly ifVersion?: undefined }): Promise<number>;
  increment(key: string, options: IncrementOptions): Promise<number | undefined>;
  /**
   * The keys in ascending order, read in pages. Each page is linearizable, and a key that exists all the while is
   * listed once.
   */
  list<Read extends Value = Value>(options?: ListOptions | string): AsyncGenerator<KeyEntry<Read>, void, void>;
  /**
   * Takes a lock. Waiting processes take turns. Locks have names of their own, apart from keys, and are not reentrant.
   *
   * @throws HearsayError `timeout` as a rejection, if it is still held after `waitMs`, or the store has not answered
   *   for 30 s
   */
  lock(name: string, options?: LockOptions): Promise<Lock>;
  /** Waits for the open calls, and releases the locks of this handle. The keys stay. */
  close(): Promise<void>;
}
