/** A BullMQ object's replacement for its Redis connection: an open queue, and its calls in progress. */

import { type CommandOptions, callNameOf, lanes, queuePrefix, type Send } from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import { json } from "../../peer/api/messages/payload.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { Clock } from "./clock.ts";
import { CloseDeadline } from "./close-deadline.ts";
import { DatabaseSearch } from "./databases.ts";
import { connectionClosedError } from "./errors.ts";
import type { PeerLease } from "./lease.ts";
import { type FailFast, needs, Outage } from "./outage.ts";
import type { OpenQueue, Queues } from "./queues.ts";
import type { RedisAddress } from "./redis-address.ts";
import { claimServer } from "./servers.ts";

/** How a call waits for the queue of its database. */
interface Search extends CommandOptions {
  readonly callName: string;
  readonly isRead?: boolean;
}

const presencePrefix = "client/";
const forever = Number.POSITIVE_INFINITY;
const patiently: Search = { callName: "a call", waitMs: forever };
/**
 * Numbers the connections for their presence keys. It counts per peer, so that earlier runs don't affect a simulation.
 */
const connectionCounts = new WeakMap<Peer, number>();
const processClock = new Clock(undefined);

/**
 * One BullMQ object's access to its queue. The first call opens the queue, and may start the peer. After {@link close},
 * the connection ends as soon as its calls have settled.
 */
export class Connection {
  /** BullMQ's prefix, a colon, and its name for the queue. */
  readonly plainName: string;
  /** The number of the Redis database that the application has named. */
  readonly db: number;
  readonly lease: PeerLease;
  /** For calls of the application, with the usual timeout. */
  readonly send: Send = (name, args, records) => {
    const isRead = lanes[name] === "read";
    return this.#call(
      isRead ? this.#reads : this.#changes,
      { callName: callNameOf(name), isRead },
      ({ endpoint }, owner) => endpoint.client.command(owner, name, args, { records }),
    );
  };
  /**
   * For the calls of a running job. They wait indefinitely, because a timeout would fail the job or end its schedule.
   */
  readonly sendForJob: Send = (name, args, records) =>
    this.use(({ endpoint }) => endpoint.client.command(this, name, args, { records, waitMs: forever, lane: "work" }));
  /** For calls that BullMQ makes by itself. They wait for a leader, but must not hold up a close or a drain. */
  readonly sendInBackground: Send = (name, args, records) =>
    this.useInBackground(callNameOf(name), ({ endpoint }, options) =>
      endpoint.client.command(this, name, args, { ...options, records }),
    );
  /** Set while a drain lets the worker take awaited jobs: see `AwaitedWork`. */
  isResumed = false;
  readonly #background = new AbortController();
  readonly #address: RedisAddress;
  readonly #failFast: FailFast;
  readonly #reads = new Outage(needs.read);
  readonly #changes = new Outage(needs.change);
  readonly deadline: CloseDeadline = new CloseDeadline(
    () => this.clock,
    () => this.#unansweredError(),
  );
  readonly #cleanUps: (() => void)[] = [];
  readonly #startListeners: ((queues: Queues) => void)[] = [];
  #queues: Queues | undefined;
  #presenceKey = "";
  #opening: Promise<OpenQueue> | undefined;
  /** The queue with the plain name. It stays open, because it records which queue each database has. */
  #plain: OpenQueue | undefined;
  /** The queue with the jobs of this database, once that is known and open. */
  #own: OpenQueue | undefined;
  #openingOwn: Promise<OpenQueue> | undefined;
  /** The calls that wait for it. */
  #searches = 0;
  /** The owner of a worker's wait for it. */
  readonly #worker = {};
  #calls = 0;
  #isEnded = false;
  #onIdle: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(lease: PeerLease, name: string, address: RedisAddress, failFast: FailFast) {
    this.#failFast = failFast;
    this.lease = lease;
    this.plainName = name;
    this.db = address.db;
    this.#address = address;
    if (lease.queues !== undefined) this.#attach(lease.queues);
  }

  /** The process's clock until the peer starts, and then the peer's. So callers must not cache it. */
  get clock(): Clock {
    return this.#queues?.clock ?? processClock;
  }

  get closing(): Promise<void> | undefined {
    return this.#closing;
  }

  /** The name of the queue in Hearsay. */
  get name(): string {
    return this.#own?.endpoint.group.queue ?? this.plainName;
  }

  /** Undefined until the queue is open. Before the first call has been answered, it may be another database's. */
  get queue(): OpenQueue | undefined {
    return this.#own ?? this.#plain;
  }

  /** Whether the connection or its peer is closing. Background calls are then expected to fail. */
  get isEnding(): boolean {
    return this.#background.signal.aborted || this.#queues?.peer.isDraining === true;
  }

  /** Opens the queue with the plain name, once. After an error, such as a locked file, the next call tries again. */
  ready(): Promise<OpenQueue> {
    this.#opening ??= (this.#queues === undefined ? this.#startAndOpen() : this.#openPlain(this.#queues)).then(
      (open) => {
        this.#plain = open;
        this.onClose(this.#queues!.peer.onDrain(() => this.#background.abort()));
        this.#watchOutages(open);
        return open;
      },
      (error) => {
        this.#opening = undefined;
        throw error;
      },
    );
    return this.#opening;
  }

  /**
   * Runs a call that {@link close} waits for. One call may need further calls, so a closing connection accepts new ones
   * until all have settled.
   */
  async hold<Value>(call: () => Promise<Value>): Promise<Value> {
    if (this.#isEnded || (this.#closing !== undefined && this.#calls === 0)) throw connectionClosedError();
    this.#calls++;
    try {
      // Always awaited, so that no call overtakes one from before the queue was open.
      const queue = await this.ready();
      if (queue.endpoint.group.changes.isEnded) throw connectionClosedError();
      return await queue.endpoint.track(this.deadline.watch(call()));
    } finally {
      if (--this.#calls === 0) this.#onIdle?.();
    }
  }

  /** Like {@link hold}, for a call that gets the queue of this database, however long it takes to find that. */
  use<Value>(call: (queue: OpenQueue) => Promise<Value>): Promise<Value> {
    return this.hold(() => this.#withQueue(this, patiently, call));
  }

  /**
   * Like {@link use}, for a call that BullMQ makes by itself. It must pass the options on, so that a close aborts it.
   *
   * @param queue - `plain` does not wait to find this database's queue, so the call may get another database's
   */
  useInBackground<Value>(
    callName: string,
    call: (queue: OpenQueue, options: CommandOptions) => Promise<Value>,
    queue: "own" | "plain" = "own",
  ): Promise<Value> {
    const options = { callName, waitMs: forever, signal: this.#background.signal };
    return this.hold(() =>
      queue === "plain" ? call(this.#plain!, options) : this.#withQueue(this, options, (own) => call(own, options)),
    );
  }

  /**
   * The queue from which a worker takes its jobs. Like a claim, this holds up neither a close nor a drain.
   *
   * @returns undefined if the worker wants no job before the queue is known
   */
  async queueForWorker(wantsJobs: () => boolean): Promise<OpenQueue | undefined> {
    await this.ready();
    if (this.#own !== undefined || !wantsJobs()) return this.#own;
    const search = { ...patiently, signal: this.isResumed ? undefined : this.#background.signal };
    return this.#withQueue(this.#worker, search, async (queue) => queue).catch((error) => {
      if (error?.code !== "aborted" && error?.code !== "closed") throw error;
      return undefined;
    });
  }

  /** Ends the waits of {@link queueForWorker}. */
  interruptWorker(): void {
    this.#plain?.endpoint.client.abort(this.#worker);
  }

  /**
   * Like {@link use}, for a change that the application makes. The call must pass `owner` to the queue's client, so
   * that an outage or a close can abort it.
   */
  change<Value>(callName: string, call: (queue: OpenQueue, owner: object) => Promise<Value>): Promise<Value> {
    return this.#call(this.#changes, { callName }, call);
  }

  /**
   * Calls the listener once the peer runs, which may be at once. It is not called if the connection has ended by then.
   */
  onStart(listener: (queues: Queues) => void): void {
    if (this.#queues === undefined) this.#startListeners.push(listener);
    else listener(this.#queues);
  }

  onClose(cleanUp: () => void): void {
    if (this.#closing === undefined) this.#cleanUps.push(cleanUp);
    else cleanUp();
  }

  /** Lists this connection in {@link clients} of all processes. */
  announce(client: string): void {
    this.onStart(({ peer, hooks }) => {
      if (this.isEnding) return;
      const presence = peer.presence(queuePrefix + this.plainName);
      presence.track(this.#presenceKey, json({ client, since: this.clock.now(), db: this.db }));
      this.onClose(() => hooks.schedule.isEnded || presence.untrack(this.#presenceKey));
    });
  }

  /** The announced connections to this queue. */
  async clients(): Promise<{ id: string; address: string; client: string; ageS: number }[]> {
    const entries = await this.hold(async () => {
      const presence = this.#queues!.peer.presence(queuePrefix + this.plainName);
      await presence.ready();
      return presence.list();
    });
    const now = this.clock.now();
    return entries
      .filter(
        (entry) => entry.key.startsWith(presencePrefix) && (entry.json<{ db?: number }>().db ?? this.db) === this.db,
      )
      .map((entry) => {
        const { client, since } = entry.json<{ client: string; since: number }>();
        const ageS = Math.max(0, Math.floor((now - since) / 1_000));
        return { id: `${entry.peer.id}/${entry.key}`, address: entry.peer.address, client, ageS };
      });
  }

  /** @param isForced - whether the calls in progress are given up */
  close(isForced = false): Promise<void> {
    this.#closing ??= this.#close(isForced);
    return this.#closing;
  }

  async #close(isForced: boolean): Promise<void> {
    this.#background.abort();
    this.deadline.begin();
    for (const cleanUp of this.#cleanUps.splice(0)) cleanUp();
    // An error from opening the queue is ignored here, because the calls have been rejected with it. A peer that is
    // still starting can take seconds, so the close waits for it only if calls are in progress.
    if (this.#queues !== undefined) await Promise.allSettled([this.#opening]);
    if (this.#calls > 0 && !isForced)
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    this.#isEnded = true;
    if (this.#openingOwn !== undefined) await Promise.allSettled([this.#openingOwn]);
    const opened = [...new Set([this.#plain, this.#own])].filter((queue) => queue !== undefined);
    this.interruptWorker();
    for (const { endpoint } of opened) {
      endpoint.client.abort(this);
      this.#reads.end(endpoint);
      this.#changes.end(endpoint);
    }
    await Promise.all(opened.map(({ handle }) => handle.close()));
  }

  async #startAndOpen(): Promise<OpenQueue> {
    // The backend has given its lease back, so nothing would end a peer that started now.
    if (this.#isEnded) throw connectionClosedError();
    const queues = await this.lease.start().catch((error) => {
      throw this.#isEnded ? connectionClosedError() : error;
    });
    if (this.#isEnded) throw connectionClosedError();
    this.#attach(queues);
    return this.#openPlain(queues);
  }

  /** Begins to open the queue in the same turn if it can, so that a drain that follows at once waits for the calls. */
  #openPlain(queues: Queues): Promise<OpenQueue> {
    const open = (): Promise<OpenQueue> => queues.open(this.plainName);
    return claimServer(queues.hooks, this.plainName, this.#address)?.then(open) ?? open();
  }

  #attach(queues: Queues): void {
    this.#queues = queues;
    const number = (connectionCounts.get(queues.peer) ?? 0) + 1;
    connectionCounts.set(queues.peer, number);
    this.#presenceKey = presencePrefix + number;
    for (const listener of this.#startListeners.splice(0)) listener(queues);
  }

  #call<Value>(
    outage: Outage,
    search: Search,
    call: (queue: OpenQueue, owner: object) => Promise<Value>,
  ): Promise<Value> {
    return this.hold(() => {
      outage.check();
      return this.#withQueue(outage, search, (queue) => call(queue, outage));
    });
  }

  /** Runs a call on the queue of this database. It does not overtake calls that have had to wait for that queue. */
  #withQueue<Value>(owner: object, search: Search, call: (queue: OpenQueue) => Promise<Value>): Promise<Value> {
    const plain = this.#plain!;
    if (this.#own === undefined && DatabaseSearch.of(plain.endpoint, this.db).found === this.plainName)
      this.#own = plain;
    if (this.#own !== undefined && this.#searches === 0) return call(this.#own);
    return this.#findQueue(owner, search, call);
  }

  async #findQueue<Value>(owner: object, options: Search, call: (queue: OpenQueue) => Promise<Value>): Promise<Value> {
    const plain = this.#plain!;
    const search = DatabaseSearch.of(plain.endpoint, this.db);
    if (options.isRead && search.found === undefined && (await search.isUnassigned(owner, options))) {
      // A read assigns no database. But it must see the changes before it, unless they lack the replicas to proceed.
      const followsChange = this.#searches > 0 && needs.change(plain.endpoint.group);
      if (!followsChange && search.found === undefined) return call(plain);
    }
    let queue: OpenQueue;
    this.#searches++;
    try {
      queue = await plain.endpoint.track(this.#openOwn(await search.find(owner, options)));
    } finally {
      this.#searches--;
    }
    if (this.#isEnded) throw connectionClosedError();
    // A drain may have begun meanwhile.
    return queue.endpoint.track(call(queue));
  }

  /** After an error, the next call tries again. */
  #openOwn(name: string): Promise<OpenQueue> {
    if (this.#isEnded) throw connectionClosedError();
    this.#openingOwn ??= (name === this.plainName ? this.ready() : this.#queues!.open(name)).then(
      (open) => {
        this.#own = open;
        if (open !== this.#plain) this.#watchOutages(open);
        return open;
      },
      (error) => {
        this.#openingOwn = undefined;
        throw error;
      },
    );
    return this.#openingOwn;
  }

  #watchOutages({ endpoint }: OpenQueue): void {
    if (this.#failFast === "never" || this.#isEnded) return;
    for (const outage of [this.#reads, this.#changes]) void outage.watch(endpoint, this.#failFast !== "always");
  }

  #unansweredError(): HearsayError {
    const what = `a call on the queue ${JSON.stringify(this.name)} was given up, so that the close can end`;
    return new HearsayError("timeout", `${what}: ${this.queue!.endpoint.client.explain()}`);
  }
}
