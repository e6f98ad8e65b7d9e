/** The queue's events as the entries of a Redis stream, which is what `QueueEvents` reads. */
import type { StreamReadRaw } from "bullmq";
import { type CommandOptions, type EventHead, type EventRecord, idsPerMs } from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import type { Connection } from "./connection.ts";
import { connectionClosedError } from "./errors.ts";
import { isUnchangeable } from "./outage.ts";
import type { OpenQueue } from "./queues.ts";
import { clampedInteger, stateOf } from "./translate.ts";

type Fields = Record<string, string | number | undefined>;
type Entry = [id: string, fields: string[]];

/** The queue whose events a stream gets. */
interface Source {
  readonly queue: OpenQueue;
  listening?: Promise<void>;
  /** Set once it listens. */
  stop?: () => void;
}

const streamIdOf = (id: number): string => `${Math.floor(id / idsPerMs)}-${id % idsPerMs}`;

function eventIdOf(streamId: string): number {
  const [ms, count = 0] = streamId.split("-");
  return clampedInteger("lastEventId", Number(ms) * idsPerMs + Number(count));
}

function fieldsOf({ head, data }: EventRecord): Fields[] {
  const {
    type: event,
    id,
    key,
    from,
    priority = 0,
    label,
    dueAt,
    attempts,
    dedupeKey,
    kept,
    dropped,
  }: EventHead = JSON.parse(head);
  const jobId = key ?? id;
  const prev = from && stateOf(from, priority);
  switch (event) {
    case "added":
      return [{ event, jobId, name: label }];
    case "delayed":
      return [{ event, jobId, delay: dueAt }];
    case "running":
      return [{ event: "active", jobId, prev }];
    case "progress":
      return [{ event, jobId, data: data || "null" }];
    case "completed":
      return [{ event, jobId, returnvalue: data || "null", prev }];
    case "failed": {
      const failed = { event, jobId, failedReason: data, prev };
      return attempts === undefined
        ? [failed]
        : [failed, { event: "retries-exhausted", jobId, attemptsMade: attempts }];
    }
    case "removed":
      return [{ event, jobId, prev: prev === "waiting" ? "wait" : prev }];
    case "deduplicated":
      return [{ event, jobId: kept, deduplicationId: dedupeKey, deduplicatedJobId: dropped }];
    case "custom":
      return data === "" ? [] : [JSON.parse(data)];
    default:
      return [{ event, jobId, prev }];
  }
}

/** Appends the stream entries of one event. @param after - the ID of the last entry that the reader already has */
function addEntries(entries: Entry[], event: EventRecord, after: number): void {
  const all = fieldsOf(event);
  let left = all.length;
  for (const fields of all) {
    // One event can become two entries, and the first takes the ID before the event's. A file of release 0.6 does not
    // leave that ID free, so both entries may then have the same one.
    const id = Math.max(event.id - --left, event.previousId + 1);
    const strings: string[] = [];
    for (const name in fields) if (fields[name] !== undefined) strings.push(name, String(fields[name]));
    if (id > after) entries.push([streamIdOf(id), strings]);
  }
}

/** Publishes a custom event, whose fields the queue passes on without reading them. @returns its stream ID */
export async function emitEvent({ send }: Connection, fields: Fields): Promise<string> {
  const head = JSON.stringify({ type: "custom" } satisfies EventHead);
  const { value } = await send("emit", {}, [
    { type: "event", id: 0, previousId: 0, head, data: JSON.stringify(fields) },
  ]);
  return streamIdOf(value!);
}

/**
 * Buffers the events for one `QueueEvents`, which reads each page before the next can arrive. So the buffer stays
 * small.
 */
export class EventStream {
  readonly #connection: Connection;
  readonly #onError: (error: Error) => void;
  readonly #entries: Entry[] = [];
  #subscribing: Promise<void> | undefined;
  /** The subscription to the queue with the plain name. */
  #early: Promise<void> | undefined;
  #source: Source | undefined;
  #wake: (() => void) | undefined;

  constructor(connection: Connection, onError: (error: Error) => void) {
    this.#connection = connection;
    this.#onError = onError;
    connection.onClose(() => this.#wake?.());
  }

  /**
   * Resolves once no event can be missed, and at once before the first read. It does not wait for missing replicas,
   * because their machines may start only when this one is ready.
   */
  async ready(): Promise<void> {
    const subscribing = this.#subscribing;
    if (subscribing === undefined) return;
    const { group } = (await this.#connection.ready()).endpoint;
    // A failure is that of `subscribing` too.
    const isBlocked = this.#early!.then(() => isUnchangeable(group)).catch(() => false);
    await Promise.race([subscribing, isBlocked.then((blocked) => (blocked ? undefined : subscribing))]);
  }

  /** Waits for the next entries, or until the connection closes. Only the first call's ID counts, and `$` means now. */
  async read(streamId: string): Promise<StreamReadRaw> {
    this.#subscribing ??= this.#subscribe(streamId === "$" ? undefined : eventIdOf(streamId));
    await this.#subscribing;
    if (this.#entries.length === 0 && this.#connection.closing === undefined)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    if (this.#entries.length === 0) throw connectionClosedError();
    return [[this.#connection.plainName, this.#entries.splice(0)]];
  }

  /**
   * Finding the database's queue takes calls, and the replicas for them. Meanwhile, jobs may be added or start again. So
   * the stream begins on the queue with the plain name, which most databases have, and is read only if that was right.
   */
  async #subscribe(after: number | undefined): Promise<void> {
    const connection = this.#connection;
    const listen = (queue: OpenQueue, options: CommandOptions): Promise<void> => this.#listen(queue, options, after);
    try {
      this.#early = connection.useInBackground("listen", listen, "plain");
      await Promise.all([this.#early, connection.useInBackground("listen", listen)]);
    } catch (error) {
      this.#subscribing = undefined;
      this.#leaveSource();
      if (!connection.isEnding) throw error;
    }
  }

  /** Makes a queue the source of the entries, unless it is that already. */
  #listen(queue: OpenQueue, options: CommandOptions, after: number | undefined): Promise<void> {
    if (this.#source?.queue !== queue) {
      this.#leaveSource();
      this.#source = { queue };
    }
    this.#source.listening ??= this.#follow(this.#source, options, after);
    return this.#source.listening;
  }

  async #follow(source: Source, options: CommandOptions, after: number | undefined): Promise<void> {
    const connection = this.#connection;
    const { endpoint } = source.queue;
    const { value: lastId } = await endpoint.client.command(connection, "subscribe", {}, options);
    if (this.#source !== source) return;
    // A reader that starts at an earlier ID must expect that old events were trimmed, so its first gap is not an error.
    let expectsGap = after !== undefined;
    source.stop = endpoint.listeners.add(after ?? lastId!, (events, hasGap) => {
      if (hasGap && !expectsGap)
        this.#onError(
          new HearsayError(
            "overflow",
            `this process has missed events of the queue ${JSON.stringify(connection.name)}`,
          ),
        );
      expectsGap = false;
      for (const event of events) addEntries(this.#entries, event, after ?? 0);
      if (this.#entries.length > 0) this.#wake?.();
    });
    connection.onClose(source.stop);
  }

  #leaveSource(): void {
    this.#source?.stop?.();
    this.#source = undefined;
    this.#entries.length = 0;
  }
}
