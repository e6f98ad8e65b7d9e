/**
 * Adapter for NestJS: microservices send each other requests and events, without a broker.
 *
 * Each server lists the patterns that it answers in a shared presence map. A client sends a request to one of these
 * servers, chosen at random, and learns at once if that server dies. Events go to all servers.
 */
import { setTimeout as sleep } from "node:timers/promises";
import {
  BaseRpcContext,
  ClientProxy,
  type CustomTransportStrategy,
  type ReadPacket,
  Server,
  type WritePacket,
} from "@nestjs/microservices";
import type { Observable } from "rxjs";
import type { Peer, PeerEventMap, Present, ReceivedMessage } from "../../index.ts";
import { checkNames } from "../../peer/api/options/option-names.ts";
import { DrainHold } from "./drain.ts";
import { Messenger } from "./messenger.ts";
import { RequestHold } from "./nestjs/request-hold.ts";

/** Binds a handler to this transport only: `@MessagePattern("sum", hearsayTransport)`. */
export const hearsayTransport: symbol = Symbol.for("hearsay");

/** Options of {@link ClientHearsay} and {@link ServerHearsay}. */
export interface HearsayOptions {
  /** A running peer. It stays open when the server or client is closed. */
  readonly peer: Peer;
}

/** Further options of {@link ServerHearsay}. */
export interface HearsayServerOptions extends HearsayOptions {
  /**
   * Whether `close` waits until the handlers of all received requests and events have finished. Requests that are still
   * in transit are handed back to their clients. Default: false.
   */
  readonly gracefulShutdown?: boolean;
  /** Longest wait of `close`, in milliseconds. Default: 10,000. */
  readonly gracePeriod?: number;
}

/** `connected`, or `disconnected` while there is no other peer. */
export type HearsayStatus = "connected" | "disconnected";

/** Events that `on` can listen to: those of the peer. */
export type HearsayEvents = {
  [Type in keyof PeerEventMap]: (event: PeerEventMap[Type]) => void;
};

/** Values that the client has added with `setOnDispatchHook`. */
type Metadata = Readonly<Record<string, string>> | undefined;

/** Context of a message handler, which gets it with `@Ctx()`. */
export class HearsayContext extends BaseRpcContext<[message: ReceivedMessage, metadata: Metadata, pattern?: string]> {
  /** The pattern of the request or event, as text. */
  getChannel(): string {
    return this.args[2]!;
  }

  /** The request or event as it was received. Its `origin` is the peer that sent it. */
  getMessage(): ReceivedMessage {
    return this.args[0];
  }

  /** Values that the client has added with `setOnDispatchHook`. */
  getMetadata(): Metadata {
    return this.args[1];
  }
}

/** A request or an event on the network. NestJS has already converted the pattern to text. */
interface Packet extends ReadPacket {
  readonly pattern: string;
  /** Only for requests. */
  readonly id?: string;
  readonly metadata?: Record<string, string>;
}

/** The reply that ends a call. */
interface LastReply extends WritePacket {
  /** The number of earlier replies, which lets the client detect a lost one. A local error has none. */
  readonly earlier?: number;
}

/** Presence map of all servers. Each key is a server's number, a space, and a pattern that the server answers. */
const patternsMap = "nestjs/patterns";
/** Prefix of the topic for a server's requests. The server's number follows. */
const requestTopic = "nestjs/requests/";
/**
 * Prefix of the topic on which a client tells a server the id of a request that it no longer waits for. The server's
 * number follows.
 */
const cancelTopic = "nestjs/cancel/";
/** Topic for all replies to a request, except the last. The last reply is the answer that `Peer.ask` returns. */
const replyTopic = "nestjs/replies";
const eventTopic = "nestjs/events";
/** Events of up to this size are sent undivided. */
const undividedBytesMax = 1_048_576;
/** Attempts to find a server, 10 ms apart. Other peers learn of a new server a moment after its start. */
const looksMax = 100;

/** Number of the newest server in this process. Servers may share a peer, and their numbers keep them apart. */
let lastServer = 0;
/** The entries that a draining peer has withdrawn. Its own clients still use them, to finish their work. */
const withdrawn = new WeakMap<Peer, Present[]>();

/**
 * Handles requests and events:
 * `NestFactory.createMicroservice(AppModule, { strategy: new ServerHearsay({ peer }) })`.
 */
export class ServerHearsay extends Server<HearsayEvents, HearsayStatus> implements CustomTransportStrategy {
  override transportId: symbol = hearsayTransport;
  readonly #peer: Peer;
  readonly #messenger: Messenger;
  readonly #options: HearsayServerOptions;
  /** Requests and events that are still being handled. */
  readonly #unfinished = new Set<Promise<unknown>>();
  /** The holds of the requests that are being handled, by {@link keyOf}. */
  readonly #holds = new Map<string, RequestHold>();
  #stopAnswering: (() => void) | undefined;
  /** Functions that stop watching for departed clients. The watch outlives `close` while a request is open. */
  readonly #lingering: (() => void)[] = [];

  constructor(options: HearsayServerOptions) {
    super();
    checkNames(options, { peer: true, gracefulShutdown: true, gracePeriod: true });
    this.#peer = options.peer;
    this.#messenger = new Messenger(options.peer);
    this.#options = options;
  }

  /** Starts the server. Calls back when other peers can reach it, or with the error. */
  listen(callback: (error?: unknown) => unknown): void {
    try {
      this.#begin();
    } catch (error) {
      void this.close();
      callback(error);
      return;
    }
    callback();
  }

  /** Takes no more requests: clients ask another server. Received ones are still answered while the peer is open. */
  async close(): Promise<void> {
    const { gracePeriod = 10_000 } = this.#options;
    await Promise.race([this.#finish(), sleep(gracePeriod, undefined, { ref: false })]);
  }

  async #finish(): Promise<void> {
    const stopAnswering = this.#stopAnswering;
    await this.#messenger.close();
    stopAnswering?.();
    // Requests that are on their way must be refused before the peer closes, or they fail.
    if (this.#options.gracefulShutdown) await Promise.allSettled([this.#messenger.roundTrip(), ...this.#unfinished]);
  }

  override on<Type extends keyof HearsayEvents>(type: Type, listener: HearsayEvents[Type]): void {
    this.#peer.on(type, listener, { signal: this.#messenger.signal });
  }

  /** Returns the peer. */
  override unwrap<Wanted = Peer>(): Wanted {
    return this.#peer as Wanted;
  }

  #begin(): void {
    const { signal } = this.#messenger;
    const id = ++lastServer;
    const stopRequests = this.#peer.answer(requestTopic + id, (question) => this.#answer(question), {
      awaitOnDrain: false,
    });
    const stopWatching = this.#watchClients(id);
    this.#stopAnswering = (): void => {
      stopRequests();
      this.#lingering.push(stopWatching);
      this.#endLingering();
    };
    const patterns = this.#peer.presence(patternsMap);
    const answered = [...this.messageHandlers].filter(([, receiver]) => receiver.isEventHandler !== true);
    const keys = answered.map(([pattern]) => `${id} ${pattern}`);
    const withdraw = (): void => {
      // `untrack` throws if the peer is closed. Its entries are gone then.
      if (this.#peer.peers().length > 0) for (const key of keys) patterns.untrack(key);
    };
    signal.addEventListener("abort", withdraw);
    for (const key of keys) patterns.track(key);
    const removeHook = this.#peer.onDrain(() => {
      const own = patterns.list().filter(({ key, peer }) => peer.isSelf && keys.includes(key));
      withdrawn.set(this.#peer, [...(withdrawn.get(this.#peer) ?? []), ...own]);
      withdraw();
      const hold = new DrainHold(this.#peer, "NestJS requests in transit");
      this.#messenger.roundTrip().then(hold.release, hold.release);
    });
    signal.addEventListener("abort", () => removeHook());
    this.#messenger.listen(eventTopic, (json, message) => {
      const packet = JSON.parse(json.toString()) as Packet;
      if (this.getHandlerByPattern(packet.pattern) === null) return undefined;
      return () => {
        const hold = new DrainHold(this.#peer, nameOf(packet));
        return this.#track(this.#handle(packet, message, hold, async () => {}))
          .finally(hold.release)
          .catch((error) => this.handleError(error));
      };
    });
    followStatus(this.#peer, signal, this._status$);
  }

  /** Tells each open request when its client unsubscribes, dies or leaves. @returns a function that stops this */
  #watchClients(id: number): () => void {
    const stop = new AbortController();
    const stopCancels = this.#peer.answer(cancelTopic + id, (question) => {
      this.#holds.get(keyOf(question, question.text()))?.onClientGone();
    });
    for (const type of ["dead", "leave"] as const) {
      const ended = ({ peer }: PeerEventMap[typeof type]): void => {
        for (const hold of this.#holds.values()) if (hold.isFrom(peer)) hold.onClientGone();
      };
      this.#peer.on(type, ended, { signal: stop.signal });
    }
    return () => {
      stopCancels();
      stop.abort();
    };
  }

  #endLingering(): void {
    if (this.#holds.size === 0) for (const stop of this.#lingering.splice(0)) stop();
  }

  /** Makes a graceful `close` wait for a promise, and returns that promise. */
  #track<Value>(work: Promise<Value>): Promise<Value> {
    const forget = (): void => void this.#unfinished.delete(work);
    this.#unfinished.add(work);
    work.then(forget, forget);
    return work;
  }

  #holdFor(question: ReceivedMessage, packet: Packet): RequestHold {
    const key = keyOf(question, packet.id);
    const hold = new RequestHold(this.#peer, nameOf(packet), question);
    this.#holds.set(key, hold);
    void hold.released.then(() => {
      this.#holds.delete(key);
      this.#endLingering();
    });
    return hold;
  }

  /** Resolves with the last reply. Earlier replies are sent one by one, each after the previous one has arrived. */
  async #answer(question: ReceivedMessage): Promise<string> {
    const packet = question.json<Packet>();
    const hold = this.#holdFor(question, packet);
    let earlier = 0;
    let sending = Promise.resolve();
    // After one failure, no later reply goes out.
    const send = (reply: WritePacket): Promise<void> => {
      hold.onStreamed();
      sending = sending.then(async () => {
        const json = JSON.stringify({ ...reply, id: packet.id });
        await (await this.#peer.enqueue(replyTopic, json, { to: question.origin })).sent;
        earlier++;
      });
      return sending;
    };
    const handling = this.#handle(packet, question, hold, send);
    void this.#track(Promise.race([handling, hold.unread]));
    try {
      const last = await handling;
      await sending;
      return JSON.stringify({ ...last, earlier } satisfies LastReply);
    } finally {
      hold.release();
    }
  }

  /** Runs a handler to its end. Resolves with the last reply, and sends the others. */
  #handle(
    packet: Packet,
    message: ReceivedMessage,
    hold: DrainHold,
    send: (reply: WritePacket) => Promise<void>,
  ): Promise<WritePacket> {
    const context = new HearsayContext([message, packet.metadata, packet.pattern]);
    let replies: ReturnType<Server["send"]> | undefined;
    return new Promise<WritePacket>((resolve, reject) => {
      const respond = async (reply: WritePacket) => (reply.isDisposed ? resolve(reply) : send(reply).catch(reject));
      const run = async () => {
        const result = await this.getHandlerByPattern(packet.pattern)!(packet.data, context);
        replies = this.send(this.transformToObservable(result), respond);
      };
      const start = () => hold.run(run).catch(reject);
      // NestJS has these hooks from version 11.1 on.
      if (this.onProcessingStartHook === undefined) void start();
      else this.onProcessingStartHook(this.transportId, context, start);
    }).finally(() => {
      // If a reply can't be sent, no further ones are needed.
      replies?.unsubscribe();
      this.onProcessingEndHook?.(this.transportId, context);
    });
  }
}

/**
 * Sends requests and events:
 * `ClientsModule.register([{ name: "MATH", customClass: ClientHearsay, options: { peer } }])`.
 */
export class ClientHearsay extends ClientProxy<HearsayEvents> {
  readonly #peer: Peer;
  readonly #messenger: Messenger;
  /** Calls of `emit` whose events are not sent yet. */
  readonly #emitting = new Set<Promise<void>>();
  #isConnected = false;

  constructor(options: HearsayOptions) {
    super();
    checkNames(options, { peer: true });
    const { peer } = options;
    this.#peer = peer;
    this.#messenger = new Messenger(peer);
  }

  /** Resolves when this peer knows the servers. */
  async connect(): Promise<void> {
    if (!this.#isConnected) {
      this.#messenger.listen(replyTopic, (json) => {
        const { id, ...reply } = JSON.parse(json.toString()) as WritePacket & { readonly id: string };
        return () => this.routingMap.get(id)?.(reply);
      });
      followStatus(this.#peer, this.#messenger.signal, this._status$);
      this.#isConnected = true;
    }
    await this.#peer.presence(patternsMap).ready();
  }

  /** Sends an event, and tracks it at once. NestJS first awaits `connect`, so `close` would otherwise miss it. */
  // biome-ignore lint/suspicious/noExplicitAny: the signature of `ClientProxy.emit`.
  override emit<Result = any, Input = any>(pattern: unknown, data: Input): Observable<Result> {
    const result = super.emit<Result, Input>(pattern, data);
    const emitted: Promise<void> = new Promise<void>((resolve) =>
      result.subscribe({ complete: resolve, error: resolve }),
    ).then(() => {
      this.#emitting.delete(emitted);
    });
    this.#emitting.add(emitted);
    return result;
  }

  /** Closes the client, after its events are sent. Requests whose reply has not arrived fail. */
  async close(): Promise<void> {
    await Promise.all([...this.#emitting, this.#messenger.delivered()]);
    this.#isConnected = false;
    const waiting = [...this.routingMap.values()];
    this.routingMap.clear();
    for (const callback of waiting) callback({ err: new Error("this client was closed before the reply came") });
    await this.#messenger.close();
  }

  override on<Type extends keyof HearsayEvents>(type: Type, listener: HearsayEvents[Type]): void {
    this.#peer.on(type, listener, { signal: this.#messenger.signal });
  }

  /** Returns the peer. */
  override unwrap<Wanted = Peer>(): Wanted {
    return this.#peer as Wanted;
  }

  protected override publish(packet: ReadPacket, callback: (reply: WritePacket) => void): () => void {
    const request = this.assignPacketId(packet);
    let received = 0;
    const end = ({ earlier = 0, ...last }: LastReply): void => {
      const lost = earlier - received;
      const reply =
        lost > 0
          ? { err: new Error(`request ${this.normalizePattern(packet.pattern)} has lost ${lost} of its values`) }
          : last;
      if (this.routingMap.delete(request.id)) callback({ ...reply, isDisposed: true });
    };
    this.routingMap.set(request.id, (reply: WritePacket) => {
      received++;
      callback(reply);
    });
    const stop = new AbortController();
    const hold = new DrainHold(this.#peer, "a NestJS call", { isBacklog: true });
    void this.#ask(request, stop.signal)
      .then(end, (error: unknown) => end({ err: error }))
      .finally(hold.release);
    return () => {
      this.routingMap.delete(request.id);
      stop.abort();
    };
  }

  /** Few callers of `emit` subscribe to its result, so a failure also causes a warning. */
  protected override async dispatchEvent<Result>(packet: ReadPacket): Promise<Result> {
    const event = JSON.stringify({ ...packet, pattern: this.normalizePattern(packet.pattern) });
    const queued = this.#messenger.publish(eventTopic, event, {
      inParts: Buffer.byteLength(event) > undividedBytesMax,
    });
    queued.catch(this.#messenger.warn);
    return queued.then(() => undefined as Result);
  }

  /** Resolves with the last reply. If a server closes before it gets the request, another server is asked. */
  async #ask(packet: ReadPacket & { readonly id: string }, signal: AbortSignal): Promise<LastReply> {
    const pattern = this.normalizePattern(packet.pattern);
    const request = JSON.stringify({ ...packet, pattern });
    const patterns = this.#peer.presence(patternsMap);
    const closed = new Set<string>();
    for (let looks = 1; ;) {
      const able = [...patterns.list(), ...(withdrawn.get(this.#peer) ?? [])].filter(({ key, peer }) => {
        return key.slice(key.indexOf(" ") + 1) === pattern && !closed.has(peer.id + key);
      });
      const server = able[Math.floor(Math.random() * able.length)];
      if (server === undefined) {
        if (looks++ === looksMax) throw new Error(`there is no server that answers ${pattern}`);
        await sleep(10, undefined, { signal });
        continue;
      }
      const { key, peer } = server;
      const how = { to: peer.id!, timeoutMs: Number.POSITIVE_INFINITY, signal };
      const number = Number.parseInt(key, 10);
      const { answers, missing } = await this.#peer.ask(requestTopic + number, request, how).catch((error) => {
        // Aborting `ask` does not notify the server, whose drain would keep waiting for an idle stream. So send a
        // cancellation.
        if (signal.aborted) this.#peer.ask(cancelTopic + number, packet.id, { to: how.to }).catch(() => {});
        throw error;
      });
      if (answers.length > 0) return answers[0]!.json();
      const { reason, message } = missing[0]!;
      if (reason !== "no-handler") throw new Error(`request ${pattern} to ${peer.address} failed: ${message}`);
      closed.add(peer.id + key);
    }
  }
}

/** Identifies a request among those of all clients. */
function keyOf({ origin }: ReceivedMessage, id: string | undefined): string {
  return `${origin} ${id}`;
}

/** What the log calls a running handler. */
function nameOf({ pattern }: Packet): string {
  return `a NestJS handler of ${pattern}`;
}

/** Reports the peer's connection status to NestJS. `status` is undefined in NestJS 10, which has no such stream. */
function followStatus(peer: Peer, signal: AbortSignal, status: { next(status: HearsayStatus): void } | undefined) {
  status?.next("connected");
  peer.on("alone", () => status?.next("disconnected"), { signal });
  peer.on("link", () => status?.next("connected"), { signal });
}
