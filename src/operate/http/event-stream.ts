/**
 * Sends events to many listeners at once, as server-sent events.
 *
 * Listeners have no queues of their own. Each reads from its own position in one ring of recent events, when its socket
 * is writable. A slow listener loses the events that the ring forgets. It is told their number, and continues with the
 * oldest remembered event. A listener that reads nothing is disconnected.
 *
 * Messages are collected only while there are listeners, and a minute longer, for listeners that come back. All other
 * events are always collected, so that an incident can still be seen afterwards.
 */
import { now } from "../../peer/net/platform/clock.ts";
import { inNextTurn } from "../../peer/net/platform/next-turn.ts";
import { EventRing, frameOf, type RingLimits } from "./event-ring.ts";
import { RequestFailure } from "./request-failure.ts";
import type { StreamEvent } from "./schemas.ts";
import type { Subject } from "./subject.ts";

/** Limits of the stream. */
export interface StreamLimits extends RingLimits {
  /** Limit of listeners. Further ones are refused. */
  readonly clientsMax: number;
  /** A listener is disconnected if events wait for it, but it has read nothing for this time. */
  readonly stuckMs: number;
  /** A client gets a heartbeat after this time without events. */
  readonly pingMs: number;
  /** Messages are still collected for this time after the last listener has gone. */
  readonly lingerMs: number;
}

/** The default limits. */
export const streamLimits: StreamLimits = {
  clientsMax: 256,
  entriesMax: 8_192,
  bytesMax: 8_388_608,
  stuckMs: 30_000,
  pingMs: 15_000,
  lingerMs: 60_000,
};

/** What a listener asks for. */
export interface StreamRequest {
  /** Wanted types of events; undefined for all. */
  readonly types: ReadonlySet<string> | undefined;
  /** The last event that the listener got on an earlier connection. */
  readonly lastEventId: string | undefined;
  /** Number of earlier events to send first, without messages. Ignored if `lastEventId` is known. */
  readonly past: number;
}

/** Where the events of one listener go: what the stream needs of a `ServerResponse`. */
export interface StreamResponse {
  readonly destroyed: boolean;
  writeHead(status: number, headers: Readonly<Record<string, string>>): unknown;
  /** False if the response is full. The event `drain` follows. */
  write(text: string): boolean;
  on(event: "close" | "drain" | "error", listener: () => void): unknown;
  destroy(): unknown;
}

interface Client {
  readonly response: StreamResponse;
  readonly types: ReadonlySet<string> | undefined;
  /** Earlier events that must be sent first. */
  readonly past: StreamEvent[];
  /** Number of the next event to send. */
  next: number;
  /** When backpressure began on the client's socket. Undefined while the socket is writable. */
  fullSince: number | undefined;
  writtenAt: number;
}

type StreamSubject = Pick<Subject, "kind" | "listen" | "listenToMessages">;

const writeBytes = 16_384;
/** Events within this time are sent together. */
const batchWindowMs = 25;
/** The number of listeners to write to in one turn of the event loop. */
const clientsPerTurn = 16;

/** Number of earlier events in one write. */
const replayBatchSize = 50;
/** Number of events to keep for later listeners. */
const replayMax = 1_000;
/** Events that are not kept for replay, because they are frequent and soon irrelevant: tags may change every second. */
const unretainedTypes: ReadonlySet<StreamEvent["type"]> = new Set(["update"]);

/** All listeners of one endpoint. */
export class EventStream {
  readonly #subject: StreamSubject;
  readonly #limits: StreamLimits;
  readonly #clients = new Set<Client>();
  readonly #headers: Readonly<Record<string, string>>;
  readonly #retained: StreamEvent[] = [];
  readonly #stopListening: () => void;
  #ring: EventRing;
  /** Undefined while no messages are collected. */
  #stopMessages: (() => void) | undefined;
  #idleSince = 0;
  #timer: NodeJS.Timeout | undefined;
  #isPumping = false;
  #pumpedAt = 0;
  #dropped = 0;
  #isClosed = false;

  /** @param headers - added to each answer */
  constructor(subject: StreamSubject, headers: Readonly<Record<string, string>>, limits: StreamLimits = streamLimits) {
    this.#subject = subject;
    this.#headers = headers;
    this.#limits = limits;
    this.#ring = new EventRing(limits);
    this.#stopListening = subject.listen((event) => this.#onEvent(event));
  }

  get size(): number {
    return this.#clients.size;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Number of events that listeners lost because they were too slow. */
  get dropped(): number {
    return this.#dropped;
  }

  /**
   * Starts to send events to a listener.
   *
   * @throws {@link RequestFailure} if there are too many listeners
   */
  open(response: StreamResponse, { types, lastEventId, past }: StreamRequest): void {
    if (this.#isClosed || this.#clients.size >= this.#limits.clientsMax) {
      const message = `${this.#limits.clientsMax} listeners are connected already, which is the limit`;
      throw new RequestFailure(503, "too-many-listeners", message, { "Retry-After": "10" });
    }
    // The listener left while the application's middleware ran, so `close` will not come.
    if (response.destroyed) return;
    this.#follow();
    const seen = lastEventId === undefined ? undefined : this.#ring.seqOf(lastEventId);
    const client: Client = {
      response,
      types,
      past: seen === undefined ? this.#replayFor(types, past) : [],
      next: (seen ?? this.#ring.last) + 1,
      fullSince: undefined,
      writtenAt: now(),
    };
    response.writeHead(200, { ...this.#headers, "Content-Type": "text/event-stream" });
    response.on("close", () => this.#removeClient(client));
    response.on("drain", () => {
      client.fullSince = undefined;
      this.#pump(client);
    });
    // Errors need no handling, because a `close` event follows.
    response.on("error", () => {});
    this.#clients.add(client);
    const at = now();
    const hello: StreamEvent = { type: "hello", at, kind: this.#subject.kind, isResumed: seen !== undefined };
    const isForeign = lastEventId !== undefined && seen === undefined;
    const lost = isForeign ? frameOf({ type: "dropped", at, count: null }, undefined) : "";
    // The hello has an id, so that a listener can resume from here even if it has received no event.
    this.#write(client, `retry: 2000\n${frameOf(hello, this.#ring.idOf(client.next - 1))}${lost}`);
    this.#pump(client);
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#stopListening();
    this.#stopMessages?.();
    for (const { response } of this.#clients) response.destroy();
    this.#clients.clear();
  }

  #replayFor(types: StreamRequest["types"], count: number): StreamEvent[] {
    const wanted = this.#retained.filter(({ type }) => types === undefined || types.has(type));
    return wanted.slice(Math.max(0, wanted.length - count));
  }

  #onEvent(event: StreamEvent): void {
    if (!unretainedTypes.has(event.type)) this.#retained.push(event);
    if (this.#retained.length > replayMax) this.#retained.shift();
    if (this.#stopMessages !== undefined) this.#enqueue(event);
  }

  #enqueue(event: StreamEvent): void {
    this.#ring.push(event);
    this.#pumpSoon();
  }

  /** Starts collecting messages in addition to the other events. */
  #follow(): void {
    if (this.#stopMessages !== undefined) return;
    this.#ring = new EventRing(this.#limits);
    this.#stopMessages = this.#subject.listenToMessages?.((event) => this.#enqueue(event)) ?? (() => {});
    const everyMs = Math.max(10, Math.min(this.#limits.pingMs, this.#limits.stuckMs) / 4);
    this.#timer = setInterval(() => this.#checkClients(), everyMs);
    this.#timer.unref();
  }

  #removeClient(client: Client): void {
    this.#clients.delete(client);
    if (this.#clients.size === 0) this.#idleSince = now();
  }

  /**
   * Each write to a socket costs some 15 µs, and there may be hundreds of listeners. So events are sent together, and
   * only to some listeners at a time. This way the peer's own work never waits for long.
   */
  #pumpSoon(): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    const waitMs = Math.max(0, this.#pumpedAt + batchWindowMs - now());
    setTimeout(() => this.#pumpSome([...this.#clients]), waitMs).unref();
  }

  #pumpSome(clients: Client[]): void {
    for (const client of clients.splice(0, clientsPerTurn)) this.#pump(client);
    if (clients.length > 0) {
      inNextTurn(() => this.#pumpSome(clients));
      return;
    }
    this.#isPumping = false;
    this.#pumpedAt = now();
    for (const client of this.#clients) {
      if (client.fullSince === undefined && client.next <= this.#ring.last) {
        this.#pumpSoon();
        return;
      }
    }
  }

  #pump(client: Client): void {
    while (client.past.length > 0 && client.fullSince === undefined && !client.response.destroyed) {
      const events = client.past.splice(0, replayBatchSize);
      // These events get no ids, because a later connection can resume only from an event in the ring.
      this.#write(client, events.map((event) => frameOf(event, undefined)).join(""));
    }
    while (client.fullSince === undefined && client.next <= this.#ring.last && !client.response.destroyed) {
      let text = this.#lossOf(client);
      for (; client.next <= this.#ring.last && text.length < writeBytes; client.next++) {
        const entry = this.#ring.at(client.next);
        if (entry !== undefined && (client.types === undefined || client.types.has(entry.type))) text += entry.frame;
      }
      if (text !== "") this.#write(client, text);
    }
  }

  /** The event that tells a client how many events it has lost; empty if none. */
  #lossOf(client: Client): string {
    const { first } = this.#ring;
    if (client.next >= first) return "";
    const count = first - client.next;
    this.#dropped += count;
    client.next = first;
    return frameOf({ type: "dropped", at: now(), count }, this.#ring.idOf(first - 1));
  }

  #write(client: Client, text: string): void {
    client.writtenAt = now();
    if (!client.response.write(text)) client.fullSince = client.writtenAt;
  }

  #checkClients(): void {
    const at = now();
    for (const client of this.#clients) {
      const { fullSince, response } = client;
      if (fullSince === undefined) {
        if (at - client.writtenAt >= this.#limits.pingMs) this.#write(client, ": nothing happens\n\n");
      } else if (at - fullSince >= this.#limits.stuckMs) response.destroy();
    }
    if (this.#clients.size > 0 || at - this.#idleSince < this.#limits.lingerMs) return;
    clearInterval(this.#timer);
    this.#stopMessages?.();
    this.#stopMessages = undefined;
  }
}
