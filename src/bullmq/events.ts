/** The queue's events as the entries of a Redis stream, which is what `QueueEvents` reads. */
import type { StreamReadRaw } from "bullmq";
import { HearsayError } from "../api/errors.js";
import { type EventHead, type EventRecord, idsPerMs } from "../queue/internal.js";
import type { Connection } from "./connection.js";
import { connectionClosedError } from "./errors.js";
import { clampedInteger, stateOf } from "./translate.js";

type Fields = Record<string, string | number | undefined>;
type Entry = [id: string, fields: string[]];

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
  #wake: (() => void) | undefined;

  constructor(connection: Connection, onError: (error: Error) => void) {
    this.#connection = connection;
    this.#onError = onError;
    connection.onClose(() => this.#wake?.());
  }

  /** Resolves once no event can be missed. Undefined before the first read. */
  get subscribing(): Promise<void> | undefined {
    return this.#subscribing;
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

  async #subscribe(after: number | undefined): Promise<void> {
    const connection = this.#connection;
    try {
      const { value: lastId } = await connection.sendInBackground("subscribe", {});
      // A reader that starts at an earlier ID must expect that old events were trimmed, so its first gap is not an
      // error.
      let expectsGap = after !== undefined;
      const stop = connection.queue!.endpoint.listeners.add(after ?? lastId!, (events, hasGap) => {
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
      connection.onClose(stop);
    } catch (error) {
      this.#subscribing = undefined;
      if (!connection.isEnding) throw error;
    }
  }
}
