/** A running server: its listener, its clients and its password. */
import { createHash, timingSafeEqual } from "node:crypto";
import type { Socket } from "node:net";
import type { Peer } from "../../index.ts";
import { Client } from "./client.ts";
import type { Host, Session } from "./commands/session.ts";
import { Hub } from "./hub.ts";
import { type Listener, openListener } from "./listener.ts";
import { type Binary, bytesOf } from "./resp/binary.ts";
import { error } from "./resp/replies.ts";
import type { Settings } from "./settings.ts";
import { Statistics } from "./statistics.ts";

const warningsPerSecondMax = 10;

/** One port or Unix socket for Redis clients. */
export class Server implements Host {
  readonly hub: Hub;
  readonly clients = new Set<Session>();
  readonly maxClients: number;
  readonly startedAt = performance.now();
  readonly hasPassword: boolean;
  readonly countsNetwork: boolean;
  readonly statistics = new Statistics();
  readonly scriptDigests = new Set<string>();
  readonly #settings: Settings;
  readonly #passwordDigest: Buffer;
  readonly #opening: Promise<Listener>;
  port = 0;
  #lastId = 0;
  /** The number of warnings in the current one-second window, which begins with its first warning. */
  #warnings = 0;
  #closing: Promise<void> | undefined;

  private constructor(peer: Peer, settings: Settings) {
    this.maxClients = settings.maxClients;
    this.hasPassword = settings.password !== undefined;
    this.countsNetwork = settings.publishCount === "network";
    this.#settings = settings;
    this.#passwordDigest = digestOf(Buffer.from(settings.password ?? ""));
    this.hub = Hub.join(peer, this);
    this.#opening = openListener(settings, this);
  }

  /** Resolves when the server listens. Throws like `serveRedis`. */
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
    const isWelcome = this.clients.size <= this.maxClients;
    this.statistics[isWelcome ? "connections" : "rejectedConnections"]++;
    if (isWelcome) return;
    client.reply(error("ERR max number of clients reached"));
    client.disconnect(`the limit is ${this.maxClients} clients`);
  }

  /** Compares in constant time, so that the duration reveals nothing about the password. */
  isPassword(guess: Binary): boolean {
    return !this.hasPassword || timingSafeEqual(digestOf(bytesOf(guess)), this.#passwordDigest);
  }

  warn(line: string): boolean {
    const { onWarning } = this.#settings;
    // The application's function must not run, or throw, in the middle of a command.
    if (++this.#warnings > warningsPerSecondMax) return false;
    queueMicrotask(() => onWarning(line));
    if (this.#warnings > 1) return true;
    setTimeout(() => {
      const unsaid = this.#warnings - warningsPerSecondMax;
      this.#warnings = 0;
      if (unsaid > 0) onWarning(`… and ${unsaid} more warnings about Redis clients`);
    }, 1_000).unref();
    return true;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    // These are the last warnings, so the rate limit must not hide them.
    const tellLoss = (line: string): void => queueMicrotask(() => this.#settings.onWarning(line));
    await this.hub.bridge.delivered();
    const clients = [...this.clients];
    for (const client of clients) client.end();
    // `start` reports a listener that has failed.
    const listener = await this.#opening.catch(() => undefined);
    this.hub.leave(this);
    const closing = listener?.close(() => {
      const count = clients.filter(({ unreadBytes }) => unreadBytes > 0).length;
      if (count > 0) tellLoss(`the Redis port has closed before ${count} of its clients had read everything`);
    });
    const doubt = await this.hub.bridge.outbox.confirm();
    if (doubt !== undefined) tellLoss(`the last messages of Redis clients may not have reached other peers: ${doubt}`);
    await closing;
  }
}

function digestOf(bytes: Buffer): Buffer {
  return createHash("sha256").update(bytes).digest();
}
