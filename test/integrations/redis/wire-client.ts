/** A Redis client that exposes the raw bytes, and servers for it. Bytes are held in strings, one per character. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import type { Peer, PeerOptions } from "../../../src/index.ts";
import { type RedisOptions, type RedisServer, serveRedis } from "../../../src/integrations/redis/index.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { atEnd, closedAtEnd } from "../../support/cleanup.ts";

export const secret = "the secret of the tests with Redis clients";

/** A request as clients send it. */
export function request(...words: string[]): string {
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
}

/** Errors begin with `-`. Maps are flat lists. */
export type Reply = string | number | null | Reply[];

/** The reply that begins at `start`, and its end. Undefined if it is not whole yet. */
export function replyAt(text: string, start: number): [Reply, number] | undefined {
  const lineEnd = text.indexOf("\r\n", start);
  if (lineEnd === -1) return undefined;
  const [mark, line] = [text[start]!, text.slice(start + 1, lineEnd)];
  let end = lineEnd + 2;
  if (mark === "+" || mark === "-") return [mark === "-" ? mark + line : line, end];
  if (mark === ":") return [Number(line), end];
  if (mark === "_" || line === "-1") return [null, end];
  if (mark === "$" || mark === "=") {
    const last = end + Number(line);
    return last + 2 > text.length ? undefined : [text.slice(end, last), last + 2];
  }
  const items: Reply[] = [];
  while (items.length < Number(line) * (mark === "%" ? 2 : 1)) {
    const item = replyAt(text, end);
    if (item === undefined) return undefined;
    items.push(item[0]);
    end = item[1];
  }
  return [items, end];
}

export class WireClient {
  readonly socket: Socket;
  readonly closed: Promise<unknown>;
  /** The received bytes that have not been consumed yet. */
  text = "";
  #wake = (): void => {};

  constructor(socket: Socket) {
    this.socket = socket.setNoDelay().setEncoding("latin1");
    this.closed = new Promise((resolve) => socket.once("close", resolve));
    socket.on("error", () => {}).on("close", () => this.#wake());
    socket.on("data", (text: string) => {
      this.text += text;
      this.#wake();
    });
    atEnd(() => socket.destroy());
  }

  write(bytes: string): void {
    this.socket.write(bytes, "latin1");
  }

  call(...words: string[]): Promise<Reply> {
    this.write(request(...words));
    return this.next();
  }

  /** Waits until the condition is true. @returns false if the connection has ended first */
  async until(condition: () => boolean): Promise<boolean> {
    while (!condition()) {
      if (this.socket.closed) return false;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return true;
  }

  async next(): Promise<Reply> {
    let found: [Reply, number] | undefined;
    const isWhole = () => {
      found = replyAt(this.text, 0);
      return found !== undefined;
    };
    if (!(await this.until(isWhole))) throw new Error(`the connection has ended after ${this.text.slice(0, 200)}`);
    this.text = this.text.slice(found![1]);
    return found![0];
  }

  async take(count: number): Promise<Reply[]> {
    const replies: Reply[] = [];
    while (replies.length < count) replies.push(await this.next());
    return replies;
  }

  /** All that comes until the server ends the connection. */
  async rest(): Promise<string> {
    await this.closed;
    return this.text;
  }
}

export async function dial({ port }: { readonly port: number }): Promise<WireClient> {
  const socket = connect(port, "127.0.0.1");
  const client = new WireClient(socket);
  await once(socket, "connect");
  return client;
}

/** A client whose subscriptions are confirmed. */
export async function subscriber(server: { readonly port: number }, ...words: string[]): Promise<WireClient> {
  const client = await dial(server);
  client.write(request(...words));
  await client.take(words.length - 1);
  return client;
}

export interface Served extends RedisServer {
  readonly peer: Peer;
  readonly warnings: string[];
}

export async function served(peer: Peer, options: RedisOptions = {}): Promise<Served> {
  const warnings: string[] = [];
  const place = options.path === undefined ? { port: 0, insecure: true } : {};
  const server = await serveRedis(peer, { ...place, onWarning: (line) => warnings.push(line), ...options });
  return { ...closedAtEnd(server), peer, warnings };
}

/** Peers with a secret, each with a server. */
export async function servedPeers(count: number, options: RedisOptions = {}, of: PeerOptions = {}): Promise<Served[]> {
  const peers = await linkedPeers(count, { secret, listen: { host: "127.0.0.1" }, ...of });
  return Promise.all(peers.map((peer) => served(peer, options)));
}

export async function servedPeer(options: RedisOptions = {}): Promise<Served> {
  return (await servedPeers(1, options))[0]!;
}
