/** A running server: its listener, its clients and its password. */
import { createHash, timingSafeEqual } from "node:crypto";
import type { Socket } from "node:net";
import type { Peer } from "../index.js";
import { Client } from "./client.js";
import type { Host, Session } from "./commands/session.js";
import { Hub } from "./hub.js";
import { type Listener, openListener } from "./listener.js";
import { type Binary, bytesOf } from "./resp/binary.js";
import { error } from "./resp/replies.js";
import type { Settings } from "./settings.js";

const warningsPerSecondMax = 10;

/** One port or Unix socket for Redis clients. */
export class Server implements Host {
  readonly hub: Hub;
  readonly clients = new Set<Session>();
  readonly maxClients: number;
  readonly startedAt = performance.now();
  readonly hasPassword: boolean;
  readonly #settings: Settings;
  readonly #passwordDigest: Buffer;
  readonly #opening: Promise<Listener>;
  port = 0;
  #lastId = 0;
  /** Warnings in the second that began with the first of them. */
  #warnings = 0;
  #closing: Promise<void> | undefined;

  private constructor(peer: Peer, settings: Settings) {
    this.maxClients = settings.maxClients;
    this.hasPassword = settings.password !== undefined;
    this.#settings = settings;
    this.#passwordDigest = digestOf(Buffer.from(settings.password ?? ""));
    this.hub = Hub.join(peer, this);
    this.#opening = this.hub.census.announced.then(() => openListener(settings, this));
  }

  /** Resolves when it listens. Throws like `serveRedis`. */
  static async start(peer: Peer, settings: Settings): Promise<Server> {
    const server = new Server(peer, settings);
    try {
      server.port = (await server.#opening).port;
    } catch (cause) {
      server.hub.leave(server);
      throw cause;
    }
    return server;
  }

  accept(socket: Socket): void {
    if (this.#closing !== undefined) {
      socket.destroy();
      return;
    }
    const client = new Client(this, ++this.#lastId, socket);
    this.clients.add(client);
    if (this.clients.size <= this.maxClients) return;
    client.reply(error("ERR max number of clients reached"));
    client.disconnect(`the limit is ${this.maxClients} clients`);
  }

  /** The time that this takes says nothing about the password. */
  isPassword(guess: Binary): boolean {
    return !this.hasPassword || timingSafeEqual(digestOf(bytesOf(guess)), this.#passwordDigest);
  }

  warn(line: string): void {
    const { onWarning } = this.#settings;
    // The application's function must not run, or throw, in the middle of a command.
    if (++this.#warnings <= warningsPerSecondMax) queueMicrotask(() => onWarning(line));
    if (this.#warnings > 1) return;
    setTimeout(() => {
      const unsaid = this.#warnings - warningsPerSecondMax;
      this.#warnings = 0;
      if (unsaid > 0) onWarning(`… and ${unsaid} more warnings about Redis clients`);
    }, 1_000).unref();
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    for (const client of this.clients) client.end();
    // `start` reports a listener that has failed.
    const listener = await this.#opening.catch(() => undefined);
    this.hub.leave(this);
    await Promise.all([listener?.close(), this.hub.bridge.outbox.queued()]);
  }
}

function digestOf(bytes: Buffer): Buffer {
  return createHash("sha256").update(bytes).digest();
}
