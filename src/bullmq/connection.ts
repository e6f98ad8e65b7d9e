/** A BullMQ object's replacement for its Redis connection: an open queue, and its calls in progress. */

import { HearsayError } from "../api/errors.js";
import { json } from "../api/messages/payload.js";
import type { Peer } from "../api/peer.js";
import { lanes, queuePrefix, type Send } from "../queue/internal.js";
import { Clock } from "./clock.js";
import { CloseDeadline } from "./close-deadline.js";
import { connectionClosedError } from "./errors.js";
import type { PeerLease } from "./lease.js";
import { type FailFast, needs, Outage } from "./outage.js";
import type { OpenQueue, Queues } from "./queues.js";

const presencePrefix = "client/";
const forever = Number.POSITIVE_INFINITY;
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
  readonly name: string;
  readonly lease: PeerLease;
  /** For calls of the application, with the usual timeout. */
  readonly send: Send = (name, args, records) =>
    this.#call(lanes[name] === "read" ? this.#reads : this.#changes, ({ endpoint }, owner) =>
      endpoint.client.command(owner, name, args, { records }),
    );
  /**
   * For the calls of a running job. They wait indefinitely, because a timeout would fail the job or end its schedule.
   */
  readonly sendForJob: Send = (name, args, records) =>
    this.use(({ endpoint }) => endpoint.client.command(this, name, args, { records, waitMs: forever, lane: "work" }));
  /** For calls that BullMQ makes by itself. They wait for a leader, but must not hold up a close or a drain. */
  readonly sendInBackground: Send = (name, args, records) =>
    this.use(({ endpoint }) =>
      endpoint.client.command(this, name, args, { records, waitMs: forever, signal: this.#background.signal }),
    );
  /** Set while a drain lets the worker take awaited jobs: see `AwaitedWork`. */
  isResumed = false;
  readonly #background = new AbortController();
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
  #open: OpenQueue | undefined;
  #calls = 0;
  #isEnded = false;
  #onIdle: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(lease: PeerLease, name: string, failFast: FailFast) {
    this.#failFast = failFast;
    this.lease = lease;
    this.name = name;
    if (lease.queues !== undefined) this.#attach(lease.queues);
  }

  /** The process's clock until the peer starts, and then the peer's. So callers must not cache it. */
  get clock(): Clock {
    return this.#queues?.clock ?? processClock;
  }

  get closing(): Promise<void> | undefined {
    return this.#closing;
  }

  /** Undefined until the queue is open. */
  get queue(): OpenQueue | undefined {
    return this.#open;
  }

  /** Whether the connection or its peer is closing. Background calls are then expected to fail. */
  get isEnding(): boolean {
    return this.#background.signal.aborted || this.#queues?.peer.isDraining === true;
  }

  /** Opens the queue, once. After an error, such as a locked file, the next call tries again. */
  ready(): Promise<OpenQueue> {
    this.#opening ??= (this.#queues?.open(this.name) ?? this.#startAndOpen()).then(
      (open) => {
        this.#open = open;
        this.onClose(this.#queues!.peer.onDrain(() => this.#background.abort()));
        if (this.#failFast !== "never" && !this.#isEnded)
          for (const outage of [this.#reads, this.#changes])
            void outage.watch(open.endpoint, this.#failFast !== "always");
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
  async use<Value>(call: (queue: OpenQueue) => Promise<Value>): Promise<Value> {
    if (this.#isEnded || (this.#closing !== undefined && this.#calls === 0)) throw connectionClosedError();
    this.#calls++;
    try {
      // Always awaited, so that no call overtakes one from before the queue was open.
      const queue = await this.ready();
      if (queue.endpoint.group.changes.isEnded) throw connectionClosedError();
      return await queue.endpoint.track(this.deadline.watch(call(queue)));
    } finally {
      if (--this.#calls === 0) this.#onIdle?.();
    }
  }

  /**
   * Like {@link use}, for a change that the application makes. The call must pass `owner` to the queue's client, so
   * that an outage or a close can abort it.
   */
  change<Value>(call: (queue: OpenQueue, owner: object) => Promise<Value>): Promise<Value> {
    return this.#call(this.#changes, call);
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
      const presence = peer.presence(queuePrefix + this.name);
      presence.track(this.#presenceKey, json({ client, since: this.clock.now() }));
      this.onClose(() => hooks.schedule.isEnded || presence.untrack(this.#presenceKey));
    });
  }

  /** The announced connections to this queue. */
  async clients(): Promise<{ id: string; address: string; client: string; ageS: number }[]> {
    const entries = await this.use(async () => {
      const presence = this.#queues!.peer.presence(queuePrefix + this.name);
      await presence.ready();
      return presence.list();
    });
    const now = this.clock.now();
    return entries
      .filter(({ key }) => key.startsWith(presencePrefix))
      .map((entry) => {
        // Release 0.6 does not send `since`.
        const { client, since = now } = entry.json<{ client: string; since?: number }>();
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
    if (this.#open === undefined) return;
    const { endpoint, handle } = this.#open;
    endpoint.client.abort(this);
    this.#reads.end(endpoint);
    this.#changes.end(endpoint);
    await handle.close();
  }

  async #startAndOpen(): Promise<OpenQueue> {
    // The backend has given its lease back, so nothing would end a peer that started now.
    if (this.#isEnded) throw connectionClosedError();
    const queues = await this.lease.start().catch((error) => {
      throw this.#isEnded ? connectionClosedError() : error;
    });
    if (this.#isEnded) throw connectionClosedError();
    this.#attach(queues);
    return queues.open(this.name);
  }

  #attach(queues: Queues): void {
    this.#queues = queues;
    const number = (connectionCounts.get(queues.peer) ?? 0) + 1;
    connectionCounts.set(queues.peer, number);
    this.#presenceKey = presencePrefix + number;
    for (const listener of this.#startListeners.splice(0)) listener(queues);
  }

  #call<Value>(outage: Outage, call: (queue: OpenQueue, owner: object) => Promise<Value>): Promise<Value> {
    return this.use((queue) => {
      outage.check();
      return call(queue, outage);
    });
  }

  #unansweredError(): HearsayError {
    const what = `a call on the queue ${JSON.stringify(this.name)} was given up, so that the close can end`;
    return new HearsayError("timeout", `${what}: ${this.#open!.endpoint.client.explain()}`);
  }
}
