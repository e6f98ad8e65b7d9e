/** What one object of BullMQ has instead of a connection to Redis: an open queue, and its calls in progress. */
import { json } from "../api/messages/payload.js";
import type { Peer } from "../api/peer.js";
import type { CommandOptions } from "../queue/client/client.js";
import type { Send } from "../queue/client/paging.js";
import { queuePrefix } from "../queue/group/members.js";
import type { Clock } from "./clock.js";
import { connectionClosedError } from "./errors.js";
import type { OpenQueue, Queues } from "./queues.js";

const presencePrefix = "client/";
const forever = Number.POSITIVE_INFINITY;
/** Counted per peer, so that a simulated run does not depend on the runs before it. */
const connectionCounts = new WeakMap<Peer, number>();

/** It is open until {@link close} begins, and ends when its calls have settled. */
export class Connection {
  /** BullMQ's prefix, a colon, and its name for the queue. */
  readonly name: string;
  readonly queues: Queues;
  readonly clock: Clock;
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
  readonly #presenceKey: string;
  #opening: Promise<OpenQueue> | undefined;
  #open: OpenQueue | undefined;
  #calls = 0;
  #isEnded = false;
  #onIdle: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(queues: Queues, name: string) {
    this.queues = queues;
    this.name = name;
    this.clock = queues.clock;
    const number = (connectionCounts.get(queues.peer) ?? 0) + 1;
    connectionCounts.set(queues.peer, number);
    this.#presenceKey = presencePrefix + number;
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
    return this.#background.signal.aborted || this.queues.peer.isDraining;
  }

  /** Opens the queue, once. After an error, such as a locked file, the next call tries again. */
  ready(): Promise<OpenQueue> {
    this.#opening ??= this.queues.open(this.name).then(
      (open) => {
        this.#open = open;
        this.onClose(this.queues.peer.onDrain(() => this.#background.abort()));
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

  onClose(cleanUp: () => void): void {
    if (this.#closing === undefined) this.#cleanUps.push(cleanUp);
    else cleanUp();
  }

  /** Lists this connection in {@link clients} of all processes. */
  announce(client: string): void {
    const { peer, hooks } = this.queues;
    if (this.isEnding) return;
    const presence = peer.presence(queuePrefix + this.name);
    presence.track(this.#presenceKey, json({ client }));
    this.onClose(() => hooks.schedule.isEnded || presence.untrack(this.#presenceKey));
  }

  /** The announced connections to this queue. */
  async clients(): Promise<{ id: string; address: string; client: string }[]> {
    const presence = this.queues.peer.presence(queuePrefix + this.name);
    await this.use(() => presence.ready());
    return presence
      .list()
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
    // The calls have already got the error of a queue that could not be opened.
    await Promise.allSettled([this.#opening]);
    if (this.#calls > 0 && !isForced)
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    this.#isEnded = true;
    this.#open?.endpoint.client.abort(this);
    await this.#open?.handle.close();
  }

  #sender(options: CommandOptions): Send {
    return (name, args, records) =>
      this.use(({ endpoint }) => endpoint.client.command(this, name, args, { ...options, records }));
  }
}
