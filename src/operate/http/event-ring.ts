/** The latest events, as bytes for the listeners. Each event is encoded once for all of them. */
import { randomBytes } from "node:crypto";
import type { StreamEvent } from "./schemas.ts";

/** One event, ready to be sent. */
export interface RingEntry {
  readonly seq: number;
  readonly type: StreamEvent["type"];
  readonly frame: string;
}

/** Limits of the ring. */
export interface RingLimits {
  readonly entriesMax: number;
  readonly bytesMax: number;
}

/** Remembers the latest events for listeners that are slow or that reconnect. */
export class EventRing {
  /** Distinguishes the events of this ring from those of another process or time. */
  readonly name = randomBytes(5).toString("hex");
  readonly #limits: RingLimits;
  readonly #entries: (RingEntry | undefined)[] = [];
  #first = 1;
  #last = 0;
  #bytes = 0;

  constructor(limits: RingLimits) {
    this.#limits = limits;
  }

  /** Number of the oldest remembered event. */
  get first(): number {
    return this.#first;
  }

  /** Number of the latest event; 0 if there was none. */
  get last(): number {
    return this.#last;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Adds an event. Beyond the limits, forgets the oldest. */
  push(event: StreamEvent): void {
    const { entriesMax, bytesMax } = this.#limits;
    const seq = ++this.#last;
    const entry = { seq, type: event.type, frame: frameOf(event, this.idOf(seq)) };
    this.#bytes += entry.frame.length;
    while (this.#first < seq && (seq - this.#first >= entriesMax || this.#bytes > bytesMax)) this.#forget();
    this.#entries[seq % entriesMax] = entry;
  }

  /** The event with this number; undefined if it is not remembered. */
  at(seq: number): RingEntry | undefined {
    const entry = this.#entries[seq % this.#limits.entriesMax];
    return entry?.seq === seq ? entry : undefined;
  }

  /** The id that a listener sends to continue after this event. */
  idOf(seq: number): string {
    return `${this.name}-${seq}`;
  }

  /** The event's number in an id; undefined if the id is not from this ring. */
  seqOf(id: string): number | undefined {
    const [name, text = ""] = id.split("-", 2);
    if (name !== this.name || !/^\d{1,15}$/.test(text)) return undefined;
    const seq = Number(text);
    return seq <= this.#last ? seq : undefined;
  }

  #forget(): void {
    const place = this.#first++ % this.#limits.entriesMax;
    this.#bytes -= this.#entries[place]?.frame.length ?? 0;
    this.#entries[place] = undefined;
  }
}

/** An event as it is sent: see https://html.spec.whatwg.org/multipage/server-sent-events.html. */
export function frameOf(event: StreamEvent, id: string | undefined): string {
  const name = id === undefined ? "" : `id: ${id}\n`;
  return `${name}event: ${event.type}\ndata: ${JSON.stringify(event)}\n\n`;
}
