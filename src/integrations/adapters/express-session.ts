/** Adapter for `express-session` and `@fastify/session`: each session is a key in a store of `hearsay/keys`. */
import session from "express-session";
import type { StoreClient } from "../../durable/keys/internal.ts";
import { durationMaxMs, integer } from "../../durable/queue/internal.ts";
import type { Peer } from "../../index.ts";
import { Store, type StoreOptions } from "./stores/store.ts";

/**
 * Each request touches its session, and each write waits for a disk. So a touch is skipped if it would move its end by less than
 * this share of the session's lifetime, and by less than this time.
 */
const skippedShare = 0.01;
const skippedMaxMs = 60_000;
/** A store remembers this many sessions. It then forgets them all, which costs each open request one more call. */
const knownMax = 10_000;

/** Options of {@link HearsaySessionStore}. */
export interface SessionStoreOptions extends StoreOptions {
  /** How long a session whose cookie has no expiry outlasts its last request. Default 86,400,000, which is a day. */
  readonly ttlMs?: number | undefined;
}

/** What the store reads of a session. It keeps all that `JSON.stringify` writes. */
export interface StoredSession {
  /** The session ends when its cookie expires. */
  readonly cookie?: { readonly expires?: Date | string | null | undefined } | undefined;
}

// biome-ignore lint/suspicious/noExplicitAny: each library has its own type for a session, which applications extend
type AnySession = any;

/** Gets the outcome of a call. Without a callback, the returned promise has it. */
export type SessionCallback<Value = void> = (error: unknown, value?: Value) => void;

/** A session as this process has last read or written it. */
interface Known {
  readonly version: number;
  /** By the peer's clock. */
  readonly endsAt: number;
  readonly generation: string;
}

/** `@fastify/session` gives a session another generation when it regenerates it. */
const generationOf = (id: string, data: AnySession): string => data?.__fastifySessionMetadata?.generation ?? id;
const nowAt = (client: StoreClient): number => client.endpoint.group.schedule.now;

/**
 * A store for `express-session`, and for `@fastify/session`. A session ends when its cookie expires. A request extends a
 * session only if that adds 1% of its lifetime or a minute, so the session can end that much earlier.
 *
 * ```ts
 * app.use(session({ secret, resave: false, saveUninitialized: false, store: new HearsaySessionStore(peer) }));
 * ```
 */
export class HearsaySessionStore extends session.Store {
  readonly #store: Store;
  readonly #ttlMs: number;
  readonly #known = new Map<string, Known>();

  /** @throws HearsayError `bad-option`, also if the peer has neither a data directory nor peers to join; `bad-topic` */
  constructor(peer: Peer, options: SessionStoreOptions = {}) {
    super();
    this.#ttlMs = integer("ttlMs", options?.ttlMs, 1, durationMaxMs) ?? 86_400_000;
    this.#store = new Store(peer, "express-session", options, { ttlMs: true });
  }

  /** Reads a session. It is null if there is none. */
  get(id: string, callback?: SessionCallback<AnySession>): Promise<AnySession> {
    return this.#run(callback, async (client) => (await this.#read(client, id))?.data ?? null);
  }

  /** Writes a session. One whose cookie has expired is deleted. */
  set(id: string, data: StoredSession, callback?: SessionCallback): Promise<void> {
    return this.#run(callback, async (client) => void (await this.#write(client, id, data)));
  }

  /**
   * Writes a session for `@fastify/session`, unless another request has destroyed or regenerated it. It then fails with
   * the code `ENOENT`.
   */
  compareAndSet(id: string, generation: string, data: StoredSession, callback?: SessionCallback): Promise<void> {
    return this.#run(callback, async (client) => {
      let known = this.#known.get(id);
      while (known?.generation !== generation || !(await this.#write(client, id, data, known.version))) {
        known = (await this.#read(client, id))?.known;
        if (known?.generation !== generation)
          throw Object.assign(new Error("the session has ended or was regenerated"), { code: "ENOENT" });
      }
    });
  }

  /** Lets a session last as long as its cookie, without rewriting it. It never brings back one that has ended. */
  override touch(id: string, data: StoredSession, callback?: SessionCallback): Promise<void> {
    return this.#run(callback, async (client) => {
      const ttlMs = this.#ttlOf(data);
      if (ttlMs <= 0) return void (await this.#write(client, id, data));
      const addedMs = nowAt(client) + ttlMs - (this.#known.get(id)?.endsAt ?? Number.NEGATIVE_INFINITY);
      if (Math.abs(addedMs) < Math.min(skippedShare * ttlMs, skippedMaxMs)) return;
      this.#known.delete(id);
      await client.expire(id, ttlMs, this.#store.call);
    });
  }

  /** Deletes a session. */
  destroy(id: string, callback?: SessionCallback): Promise<void> {
    return this.#run(callback, async (client) => {
      this.#known.delete(id);
      await client.delete(id, this.#store.call);
    });
  }

  /** Reads all sessions. Each has its `id`. */
  override all(callback?: SessionCallback<AnySession[]>): Promise<AnySession[]> {
    return this.#run(callback, (client) =>
      Array.fromAsync(client.list(this.#store.call), ({ key, text }) => ({ ...JSON.parse(text), id: key })),
    );
  }

  /** Reads the IDs of all sessions. */
  ids(callback?: SessionCallback<string[]>): Promise<string[]> {
    return this.#run(callback, (client) => Array.fromAsync(client.list(this.#store.call), ({ key }) => key));
  }

  /** Counts the sessions, which reads them all. */
  override length(callback?: SessionCallback<number>): Promise<number> {
    return this.#run(callback, async () => (await this.ids()).length);
  }

  /** Deletes all keys of the store. */
  override clear(callback?: SessionCallback): Promise<void> {
    return this.#run(callback, (client) => client.clear("", this.#store.call));
  }

  /** Waits for the open calls, and closes the store. A drain of the peer does that too. */
  close(): Promise<void> {
    return this.#store.close();
  }

  /** `req.session.destroy()` passes no callback and drops the promise, whose rejection must not end the process. */
  #run<Value>(
    callback: SessionCallback<Value> | undefined,
    call: (client: StoreClient) => Promise<Value>,
  ): Promise<Value> {
    const result = this.#store.opened().then(call);
    result.then(
      (value) => callback?.(null, value),
      (error) => callback?.(error),
    );
    return result;
  }

  #ttlOf({ cookie }: StoredSession): number {
    return cookie?.expires ? new Date(cookie.expires).getTime() - Date.now() : this.#ttlMs;
  }

  async #read(client: StoreClient, id: string): Promise<{ data: AnySession; known: Known } | undefined> {
    const { text, version, ttlMs = Number.POSITIVE_INFINITY } = await client.read(id, this.#store.call);
    if (text === undefined) return void this.#known.delete(id);
    const data = JSON.parse(text);
    const known = { version, endsAt: nowAt(client) + ttlMs, generation: generationOf(id, data) };
    this.#remember(id, known);
    return { data, known };
  }

  /** @returns false if `ifVersion` did not match */
  async #write(client: StoreClient, id: string, data: StoredSession, ifVersion?: number): Promise<boolean> {
    const ttlMs = this.#ttlOf(data);
    const text = ttlMs <= 0 ? undefined : JSON.stringify(data);
    const [endsAt, generation] = [nowAt(client) + ttlMs, generationOf(id, data)];
    const version = await client.write(id, text, { waitMs: this.#store.call.waitMs, ttlMs, ifVersion });
    if (version) this.#remember(id, { version, endsAt, generation });
    else if (version === 0) this.#known.delete(id);
    return version !== undefined;
  }

  #remember(id: string, known: Known): void {
    if (this.#known.size === knownMax) this.#known.clear();
    this.#known.set(id, known);
  }
}
