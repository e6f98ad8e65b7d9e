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
import type { Peer, PeerEventMap, ReceivedMessage } from "../index.js";
import { Messenger } from "./messenger.js";
import { warnOfUnknownOptions } from "./unknown-options.js";

/** Binds a handler to this transport only: `@MessagePattern("sum", hearsayTransport)`. */
export const hearsayTransport: symbol = Symbol.for("hearsay");

/** Options of {@link ClientHearsay} and {@link ServerHearsay}. */
export interface HearsayOptions {
  /** A running peer. It stays open when the server or client is closed. */
  readonly peer: Peer;
}

/** Further options of {@link ServerHearsay}. */
export interface HearsayServerOptions extends HearsayOptions {
  /** Whether `close` waits until all received requests and events are handled. Default: false. */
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

/** Presence map of all servers. Each key is a server's number, a space, and a pattern that the server answers. */
const patternsMap = "nestjs/patterns";
/** Prefix of the topic for a server's requests. The server's number follows. */
const requestTopic = "nestjs/requests/";
/** Topic for all replies to a request, except the last. The last reply is the answer that `Peer.ask` returns. */
const replyTopic = "nestjs/replies";
const eventTopic = "nestjs/events";
/** Version 0.2 reads events of up to this size, but only undivided ones. */
const undividedBytesMax = 1_048_576;
/** Attempts to find a server, 10 ms apart. Other peers learn of a new server a moment after its start. */
const looksMax = 100;

/** Number of the newest server in this process. Servers may share a peer, and their numbers keep them apart. */
let lastServer = 0;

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

  constructor(options: HearsayServerOptions) {
    super();
    warnOfUnknownOptions("ServerHearsay", options, ["peer", "gracefulShutdown", "gracePeriod"]);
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
    void this.#messenger.close();
    const { gracefulShutdown = false, gracePeriod = 10_000 } = this.#options;
    if (!gracefulShutdown) return;
    // No server has this number. Each peer's refusal comes after the requests that it has already sent to this one.
    const roundTrip = this.#peer.ask(`${requestTopic}0`, "", { timeoutMs: 1_000 });
    await Promise.race([
      Promise.allSettled([roundTrip, ...this.#unfinished]),
      sleep(gracePeriod, undefined, { ref: false }),
    ]);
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
    const stop = this.#peer.answer(requestTopic + id, (question) => this.#answer(question));
    const patterns = this.#peer.presence(patternsMap);
    const answered = [...this.messageHandlers].filter(([, receiver]) => receiver.isEventHandler !== true);
    for (const [pattern] of answered) patterns.track(`${id} ${pattern}`);
    signal.addEventListener("abort", () => {
      stop();
      // `untrack` throws if the peer is closed. Its entries are gone then.
      if (this.#peer.peers().length > 0) for (const [pattern] of answered) patterns.untrack(`${id} ${pattern}`);
    });
    this.#messenger.listen(eventTopic, (json, message) => {
      const packet = JSON.parse(json.toString()) as Packet;
      if (this.getHandlerByPattern(packet.pattern) === null) return undefined;
      return () => this.#handle(packet, message, async () => {}).catch((error) => this.handleError(error));
    });
    followStatus(this.#peer, signal, this._status$);
  }

  /** Resolves with the last reply. Earlier replies are sent one by one, each after the previous one has arrived. */
  async #answer(question: ReceivedMessage): Promise<string> {
    const packet = question.json<Packet>();
    const send = (reply: WritePacket) =>
      this.#peer.send(question.origin, replyTopic, JSON.stringify({ ...reply, id: packet.id }));
    return JSON.stringify(await this.#handle(packet, question, send));
  }

  /** Runs a handler to its end, which `close` waits for. Resolves with the last reply, and sends the others. */
  #handle(packet: Packet, message: ReceivedMessage, send: (reply: WritePacket) => Promise<void>): Promise<WritePacket> {
    const context = new HearsayContext([message, packet.metadata, packet.pattern]);
    let replies: ReturnType<Server["send"]> | undefined;
    const handling = new Promise<WritePacket>((resolve, reject) => {
      const respond = async (reply: WritePacket) => (reply.isDisposed ? resolve(reply) : send(reply).catch(reject));
      const run = async () => {
        const result = await this.getHandlerByPattern(packet.pattern)!(packet.data, context);
        replies = this.send(this.transformToObservable(result), respond);
      };
      // NestJS has these hooks from version 11.1 on.
      if (this.onProcessingStartHook === undefined) run().catch(reject);
      else this.onProcessingStartHook(this.transportId, context, () => run().catch(reject));
    }).finally(() => {
      // If a reply can't be sent, no further ones are needed.
      replies?.unsubscribe();
      this.#unfinished.delete(handling);
      this.onProcessingEndHook?.(this.transportId, context);
    });
    this.#unfinished.add(handling);
    return handling;
  }
}

/**
 * Sends requests and events:
 * `ClientsModule.register([{ name: "MATH", customClass: ClientHearsay, options: { peer } }])`.
 */
export class ClientHearsay extends ClientProxy<HearsayEvents> {
  readonly #peer: Peer;
  readonly #messenger: Messenger;
  #isConnected = false;

  constructor(options: HearsayOptions) {
    super();
    warnOfUnknownOptions("ClientHearsay", options, ["peer"]);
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

  /** Closes the client. Requests that still wait for a reply fail. */
  async close(): Promise<void> {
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
    const end = (reply: WritePacket) => {
      if (this.routingMap.delete(request.id)) callback({ ...reply, isDisposed: true });
    };
    this.routingMap.set(request.id, callback);
    const stop = new AbortController();
    this.#ask(request, stop.signal).then(end, (error: unknown) => end({ err: error }));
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
  async #ask(packet: ReadPacket, signal: AbortSignal): Promise<WritePacket> {
    const pattern = this.normalizePattern(packet.pattern);
    const request = JSON.stringify({ ...packet, pattern });
    const patterns = this.#peer.presence(patternsMap);
    const closed = new Set<string>();
    for (let looks = 1; ; ) {
      const able = patterns.list().filter(({ key, peer }) => {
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
      const { answers, missing } = await this.#peer.ask(requestTopic + Number.parseInt(key, 10), request, how);
      if (answers.length > 0) return answers[0]!.json();
      const { reason, message } = missing[0]!;
      if (reason !== "no-handler") throw new Error(`request ${pattern} to ${peer.address} failed: ${message}`);
      closed.add(peer.id + key);
    }
  }
}

/** NestJS 10 has no status. */
function followStatus(peer: Peer, signal: AbortSignal, status: { next(status: HearsayStatus): void } | undefined) {
  status?.next("connected");
  peer.on("alone", () => status?.next("disconnected"), { signal });
  peer.on("link", () => status?.next("connected"), { signal });
}
