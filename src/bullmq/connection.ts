/** What one object of BullMQ has instead of a connection to Redis: an open queue, and its calls in progress. */
import { json } from "../api/messages/payload.js";
import type { Peer } from "../api/peer.js";
import type { CommandOptions } from "../queue/client/client.js";
import type { Send } from "../queue/client/paging.js";
import { queuePrefix } from "../queue/group/members.js";
import { Clock } from "./clock.js";
import { connectionClosedError } from "./errors.js";
import type { Lease } from "./lease.js";
import type { OpenQueue, Queues } from "./queues.js";

const presencePrefix = "client/";
const forever = Number.POSITIVE_INFINITY;
/** Counted per peer, so that a simulated run does not depend on the runs before it. */
const connectionCounts = new WeakMap<Peer, number>();
const processClock = new Clock(undefined);

/** It is open until {@link close} begins, and ends when its calls have settled. Its first call may start the peer. */
export class Connection {
  /** BullMQ's prefix, a colon, and its name for the queue. */
  readonly name: string;
  readonly lease: Lease;
  /** For calls of the application, with the usual timeout. */
  readonly send: Send = this.#sender({});
  /** For calls of a running job. A timeout would fail the job, or end its schedule. */
  readonly sendForJob: Send = this.#sender({ waitMs: forever, lane: "work" });
  /** For calls that BullMQ makes by itself. They wait for a leader, but must not hold up a close or a drain. */
  readonly sendInBackground: Send = (name, args, records) =>
    this.use(({ endpoint }) =>
      endpoint.client.command(this, name, args, { records, waitMs: forever, signal: this.#background.signal }),
    );
  readonly #background = new AbortController();
  readonly #cleanUps: (() => void)[] = [];
  /** What waits for the start of the peer. */
  readonly #startListeners: ((queues: Queues) => void)[] = [];
  #queues: Queues | undefined;
  #presenceKey = "";
  #opening: Promise<OpenQueue> | undefined;
  #open: OpenQueue | undefined;
  #calls = 0;
  #isEnded = false;
  #onIdle: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(lease: Lease, name: string) {
    this.lease = lease;
    this.name = name;
    if (lease.queues !== undefined) this.#attach(lease.queues);
  }

  /** It changes when the peer starts, so it must not be kept. */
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

  /** Whether it or its peer is closing, so that a call in the background is expected to fail. */
  get isEnding(): boolean {
    return this.#background.signal.aborted || this.#queues?.peer.isDraining === true;
  }

  /** Opens the queue, once. After an error, such as a locked file, the next call tries again. */
  ready(): Promise<OpenQueue> {
    this.#opening ??= (this.#queues?.open(this.name) ?? this.#startAndOpen()).then(
      (open) => {
        this.#open = open;
        this.onClose(this.#queues!.peer.onDrain(() => this.#background.abort()));
        return open;
      },
      (error) => {
        this.#opening = undefined;
        throw error;
      },
    );
    return this.#opening;
  }

  /** Runs a call that {@link close} waits for. Such a call may need further ones. */
  async use<Value>(call: (queue: OpenQueue) => Promise<Value>): Promise<Value> {
    if (this.#isEnded || (this.#closing !== undefined && this.#calls === 0)) throw connectionClosedError();
    this.#calls++;
    try {
      // Always awaited, so that no call overtakes one from before the queue was open.
      const queue = await this.ready();
      if (queue.endpoint.group.changes.isEnded) throw connectionClosedError();
      return await queue.endpoint.track(call(queue));
    } finally {
      if (--this.#calls === 0) this.#onIdle?.();
    }
  }

  /** Calls back once the peer runs, which may be at once. A connection that has closed by then never does. */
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
      presence.track(this.#presenceKey, json({ client }));
      this.onClose(() => hooks.schedule.isEnded || presence.untrack(this.#presenceKey));
    });
  }

  /** The announced connections to this queue. */
  async clients(): Promise<{ id: string; address: string; client: string }[]> {
    const entries = await this.use(async () => {
      const presence = this.#queues!.peer.presence(queuePrefix + this.name);
      await presence.ready();
      return presence.list();
    });
    return entries
      .filter(({ key }) => key.startsWith(presencePrefix))
      .map((entry) => ({
        id: `${entry.peer.id}/${entry.key}`,
        address: entry.peer.address,
        client: entry.json<{ client: string }>().client,
      }));
  }

  /** @param isForced - whether the calls in progress are given up */
  close(isForced = false): Promise<void> {
    this.#closing ??= this.#close(isForced);
    return this.#closing;
  }

  async #close(isForced: boolean): Promise<void> {
    this.#background.abort();
    for (const cleanUp of this.#cleanUps.splice(0)) cleanUp();
    // The calls have already got the error of a queue that could not be opened. A start is awaited only for their sake.
    if (this.#queues !== undefined) await Promise.allSettled([this.#opening]);
    if (this.#calls > 0 && !isForced)
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    this.#isEnded = true;
    this.#open?.endpoint.client.abort(this);
    await this.#open?.handle.close();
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

  #sender(options: CommandOptions): Send {
    return (name, args, records) =>
      this.use(({ endpoint }) => endpoint.client.command(this, name, args, { ...options, records }));
  }
}
