/** One connection of a Redis client: reads its requests, runs them in order, and ends it. */
import type { Socket } from "node:net";
import { inNextTurn } from "../../peer/net/platform/next-turn.ts";
import type { Piece } from "./backlog.ts";
import { dispatch } from "./commands/dispatch.ts";
import type { Host, Session, Transaction } from "./commands/session.ts";
import { type LateReply, Output } from "./output.ts";
import type { Binary } from "./resp/binary.ts";
import { error, type Protocol } from "./resp/replies.ts";
import { ProtocolError, RequestParser } from "./resp/request-parser.ts";

/** The longest pause in reading from a publisher that outruns the network. Ruby's client times out after a second. */
const slowDownMaxMs = 400;
/** Node.js reads this much at a time. */
const fullChunkBytes = 65_536;
/** An unauthenticated client must not occupy a connection slot for long, or make the server buffer its replies. */
const authLimitMs = 30_000;
const unauthenticatedUnreadMaxBytes = 65_536;
/** How long a closed connection stays, so that its client can read the last reply. */
const lingerMs = 5_000;

/** Limit for the `PUBLISH` commands of a pipeline that wait for their counts together. */
const lateRepliesMax = 1_000;
const publishes = /^(?:s?publish|exec|eval(?:sha)?)$/i;
const needsNetwork = /^(?:[ps]?subscribe|s?publish|pubsub|exec|eval(?:sha)?)$/i;

/** A client of a server. */
export class Client implements Session {
  readonly host: Host;
  readonly id: number;
  readonly address: string;
  readonly connectedAt = performance.now();
  readonly names = { channel: new Set<Binary>(), pattern: new Set<Binary>(), shard: new Set<Binary>() };
  readonly labels = { name: "", "lib-name": "", "lib-ver": "" };
  readonly silence = { isOff: false, skipsThis: false, skipsNext: false };
  activeAt = this.connectedAt;
  protocol: Protocol = 2;
  database = 0;
  isAuthenticated: boolean;
  transaction: Transaction | undefined;
  readonly #socket: Socket;
  readonly #parser = new RequestParser();
  readonly #output: Output;
  #timer: NodeJS.Timeout | undefined;
  /** Messages that the running command causes for this client. They follow its reply, as in Redis 7.2. */
  readonly #ownMessages: Piece[] = [];
  #isRunning = false;
  /** A request that waits for the peer's join, for capacity in the outbox, or for earlier replies. */
  #postponed: Binary[] | undefined;
  #hasPublished = false;
  #isPaused = false;
  #hasSentAll = false;
  #isEnding = false;

  constructor(host: Host, id: number, socket: Socket) {
    this.host = host;
    this.id = id;
    this.address = addressOf(socket);
    this.isAuthenticated = !host.hasPassword;
    this.#socket = socket;
    this.#output = new Output(socket, {
      tooSlow: (unread) => this.#drop(`it has left ${unread} unread`),
      caughtUp: () => (this.#isEnding ? this.#finish() : this.#resume()),
      counted: (bytes) => {
        host.statistics.outputBytes += bytes;
      },
    });
    socket.on("data", (chunk: Buffer) => this.#read(chunk));
    socket.once("end", () => {
      this.#hasSentAll = true;
      if (!this.#isPaused) this.end();
    });
    socket.once("close", () => {
      clearTimeout(this.#timer);
      this.#leave();
    });
    if (this.isAuthenticated) return;
    this.#timer = setTimeout(() => {
      if (!this.isAuthenticated) this.#drop(`it has not authenticated for ${authLimitMs / 1000} s`);
    }, authLimitMs).unref();
  }

  get unreadBytes(): number {
    return this.#output.unreadBytes;
  }

  reply(reply: Binary | LateReply): void {
    if (typeof reply === "string" && reply[0] === "-") this.host.statistics.errorReplies++;
    if (!this.silence.isOff && !this.silence.skipsThis) this.#output.add(reply);
  }

  confirm(confirmation: Binary): void {
    this.#output.add(confirmation);
  }

  push(piece: Piece): void {
    if (this.#isRunning) this.#ownMessages.push(piece);
    else this.#output.add(piece);
  }

  end(): void {
    if (this.#isEnding) return;
    this.#leave();
    if (!this.#output.isWaiting) this.#finish();
  }

  disconnect(why?: string): void {
    if (this.#isEnding) return;
    this.host.hub.dropped++;
    if (why !== undefined) this.host.warn(`disconnected the Redis client ${this.title}: ${why}`);
    this.end();
  }

  refused(cause: Error): void {
    // The buffered replies report the message as published, so they must not be sent.
    this.#drop(`its message was not published: ${cause.message}`);
  }

  get title(): string {
    return this.labels.name === "" ? this.address : `${this.address} (${this.labels.name.slice(0, 64)})`;
  }

  #read(chunk: Buffer): void {
    // An ending connection is still read. Unread bytes would make the system reset it, and discard the last reply.
    if (this.#isEnding) return;
    this.activeAt = performance.now();
    this.host.statistics.inputBytes += chunk.length;
    this.#parser.push(chunk);
    if (this.#isPaused) return;
    if (this.#hasPublished && this.host.hub.bridge.outbox.isBehind) this.#slowDown();
    else this.#work();
    // Yield after a full chunk. Node.js would otherwise read up to 2 MiB in a row, and the peer's links would fill up
    // meanwhile, because their writes complete only when the event loop turns.
    if (chunk.length < fullChunkBytes || !this.#hasPublished || this.#isPaused || this.#isEnding) return;
    this.#pause();
    inNextTurn(() => this.#resume());
  }

  #work(): void {
    const { bridge } = this.host.hub;
    const publishedBefore = bridge.published;
    try {
      while (!this.#isEnding && !this.#isPaused) {
        const words = this.#postponed ?? this.#parser.next(this.isAuthenticated);
        if (words === undefined) break;
        this.#run(words);
      }
    } catch (cause) {
      this.#fail(cause as Error);
    }
    this.#hasPublished ||= bridge.published > publishedBefore;
    if (this.#hasSentAll && !this.#isPaused) this.end();
  }

  #run(words: Binary[]): void {
    this.#postponed = this.#postpones(words[0] ?? "") ? words : undefined;
    if (this.#postponed !== undefined) {
      this.#pause();
      return;
    }
    this.#isRunning = true;
    if (words.length > 0) dispatch(this, words);
    this.#isRunning = false;
    if (this.#ownMessages.length > 0) for (const piece of this.#ownMessages.splice(0)) this.#output.add(piece);
    this.silence.skipsThis = this.silence.skipsNext;
    this.silence.skipsNext = false;
    if (!this.isAuthenticated && this.unreadBytes > unauthenticatedUnreadMaxBytes) {
      this.#drop("it has not authenticated, and does not read its replies");
    }
  }

  /** Whether a command must wait. If so, this client is resumed when the wait is over. */
  #postpones(command: Binary): boolean {
    const { hub } = this.host;
    const { outbox } = hub.bridge;
    const { isWaiting, lateReplies } = this.#output;
    if (isWaiting && !(lateReplies < lateRepliesMax && /^s?publish$/i.test(command))) return true;
    if (!hub.isReady && this.isAuthenticated && needsNetwork.test(command)) void hub.ready.then(() => this.#resume());
    else if (outbox.isFull && publishes.test(command)) void outbox.queued().then(() => this.#resume());
    else return false;
    return true;
  }

  #fail(cause: Error): void {
    const message = cause instanceof ProtocolError ? `Protocol error: ${cause.message}` : cause.message;
    this.reply(error(`ERR ${message}`));
    this.disconnect(message.replace(/[^ -~]/g, "?"));
  }

  /** Stops reading while the peer's queue is full. The client's own buffers then fill, and it has to wait. */
  #slowDown(): void {
    this.#hasPublished = false;
    this.#pause();
    let timer: NodeJS.Timeout | undefined;
    const limit = new Promise((resolve) => {
      timer = setTimeout(resolve, slowDownMaxMs).unref();
    });
    void Promise.race([this.host.hub.bridge.outbox.queued(), limit]).then(() => {
      clearTimeout(timer);
      this.#resume();
    });
  }

  #pause(): void {
    this.#isPaused = true;
    this.#socket.pause();
  }

  #resume(): void {
    this.#isPaused = false;
    this.#socket.resume();
    this.#work();
  }

  /** Closes the connection at once, and discards its unsent output. */
  #drop(why: string): void {
    this.#socket.destroy();
    this.disconnect(why);
  }

  #leave(): void {
    this.#isEnding = true;
    this.host.hub.subscriptions.removeAll(this);
    this.host.clients.delete(this);
  }

  #finish(): void {
    this.#output.flushAll();
    if (this.#socket.destroyed) return;
    this.#socket.resume().end();
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#socket.destroy(), lingerMs).unref();
  }
}

/** `ip:port` of the other side, or `unix:0` like Redis' own form for a Unix socket. */
export function addressOf({ remoteAddress, remotePort = 0 }: Socket): string {
  const host = remoteAddress || "unix";
  return host.includes(":") ? `[${host}]:${remotePort}` : `${host}:${remotePort}`;
}
