/**
 * Fixtures for tests with real sockets: in-process seeds and peers, raw connections, and listeners that pose as a peer
 * or seed and record every byte. All of them are closed when the test ends.
 */

import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ClassicPeerEvent } from "../../src/protocol/classic/classic-peer-core.ts";
import { type Address, joinAddress } from "../../src/protocol/core/model/address.ts";
import type { SeedEvent } from "../../src/protocol/seed/seed-core.ts";
import { ClassicPeer, type ClassicPeerOptions } from "../../src/runtime/classic-peer.ts";
import { Seed, type SeedOptions } from "../../src/runtime/create-seed.ts";
import { atEnd } from "./cleanup.ts";
import { patienceMs, until } from "./patience.ts";
import { serve } from "./ports.ts";

const loopback = "127.0.0.1";

/** One connection, from our end. */
export class Wire {
  readonly socket: Socket;
  readonly #pieces: Buffer[] = [];
  /** Whether the other side has half-closed the connection. */
  ended = false;
  /** Both sides are closed. */
  closed = false;
  /** The error that ended the connection. */
  error: string | undefined;

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on("data", (piece) => this.#pieces.push(piece));
    socket.on("end", () => {
      this.ended = true;
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      this.error = error.code ?? error.message;
    });
    socket.on("close", () => {
      this.closed = true;
    });
  }

  /** Everything received so far. */
  get bytes(): Buffer {
    return Buffer.concat(this.#pieces);
  }

  /** Everything received so far, as text. */
  get text(): string {
    return this.bytes.toString("utf8");
  }

  /** Sends data, and leaves the connection open. */
  say(text: string | Uint8Array): this {
    this.socket.write(text);
    return this;
  }

  /** Sends data in pieces, with pauses. */
  async sayInPieces(pieces: readonly (string | Uint8Array)[], pauseMs: number): Promise<this> {
    for (const piece of pieces) {
      this.socket.write(piece);
      await sleep(pauseMs);
    }
    return this;
  }

  /** Half-closes the connection. */
  end(): this {
    this.socket.end();
    return this;
  }

  /** Waits for exactly this text. */
  async hears(text: string): Promise<void> {
    await until(
      () => this.text.length >= Buffer.from(text).toString().length || this.closed,
      () => `"${text}" is heard; heard: "${this.text}"`,
    );
    if (this.text !== text) throw new Error(`expected "${text}", heard "${this.text}"`);
  }

  /** Waits until the other side has ended or broken the connection. */
  async isHungUp(): Promise<this> {
    if (this.ended || this.closed) return this;
    await new Promise<void>((resolve, reject) => {
      const limit = setTimeout(
        () => reject(new Error(`not hung up in ${patienceMs} ms; heard: "${this.text}"`)),
        patienceMs,
      );
      const done = () => {
        clearTimeout(limit);
        resolve();
      };
      this.socket.once("end", done);
      this.socket.once("close", done);
    });
    return this;
  }
}

/** Poses as a peer or a seed. It records what it receives, and sends scripted replies. */
export class Listener {
  readonly wires: Wire[] = [];
  readonly #server: Server;

  constructor(server: Server) {
    this.#server = server;
  }

  get port(): number {
    const bound = this.#server.address();
    return typeof bound === "object" && bound !== null ? bound.port : 0;
  }

  get address(): Address {
    return joinAddress(loopback, this.port)!;
  }

  /** Ends as a killed process does: connections are refused from now on. */
  close(): void {
    this.#server.close();
    for (const { socket } of this.wires) socket.destroy();
  }

  /** Everything received, as one string per connection, in order of connecting. */
  texts(): string[] {
    return this.wires.map(({ text }) => text);
  }

  /** Waits for a closed connection, past or future, whose data starts with `head`. Returns that data. */
  async hears(head: string | RegExp, after = 0): Promise<string> {
    const heard = () =>
      this.wires.slice(after).find(({ text, ended, closed }) => {
        return (ended || closed) && (typeof head === "string" ? text.startsWith(head) : head.test(text));
      });
    await until(
      () => heard() !== undefined,
      () => `"${head}" is heard; heard: ${JSON.stringify(this.texts())}`,
    );
    return heard()!.text;
  }
}

/** Computes a listener's reply from the data received on a connection so far. Undefined means no reply. */
export type Answer = (text: string) => string | Uint8Array | undefined;

/** What a seed or a classic peer has reported. */
interface Told<Event> {
  readonly port: number;
  readonly address: Address;
  readonly events: Event[];
  readonly lines: string[];
  readonly warnings: string[];
}

export type SeedOnStage = Told<SeedEvent> & { readonly seed: Seed };
export type PeerOnStage = Told<ClassicPeerEvent> & { readonly peer: ClassicPeer };

/** Options that select a free port, and the lists in which their callbacks record the output. */
function recording<Event>() {
  const told = { events: [] as Event[], lines: [] as string[], warnings: [] as string[] };
  const defaults = {
    port: 0,
    host: loopback,
    onEvent: (event: Event) => told.events.push(event),
    onLine: (line: string) => told.lines.push(line),
    onWarning: (line: string) => told.warnings.push(line),
  };
  return { told, defaults };
}

/** A seed on a free port. */
export async function startSeed(options: Partial<SeedOptions> = {}): Promise<SeedOnStage> {
  const { told, defaults } = recording<SeedEvent>();
  const seed = await Seed.start({ ...defaults, ...options });
  atEnd(() => seed.crash());
  return { seed, port: seed.port, address: joinAddress(loopback, seed.port)!, ...told };
}

/** A classic peer on a free port. By default it publishes nothing. */
export async function startClassicPeer(
  seeds: readonly Address[],
  options: Partial<ClassicPeerOptions> = {},
): Promise<PeerOnStage> {
  const { told, defaults } = recording<ClassicPeerEvent>();
  const peer = await ClassicPeer.start({ ...defaults, seeds, ...options, config: { messages: 0, ...options.config } });
  atEnd(() => peer.crash());
  return { peer, port: peer.port, address: joinAddress(loopback, peer.port)!, ...told };
}

const wires: Wire[] = [];

/** A raw connection. */
export async function openWire(port: number, ip = loopback): Promise<Wire> {
  const socket = connect({ port, host: ip, allowHalfOpen: true, noDelay: true });
  const wire = new Wire(socket);
  if (wires.push(wire) === 1) atEnd(forgetWires);
  await once(socket, "connect");
  return wire;
}

/** Sends data on a new connection and half-closes it. Returns everything received until the other side closes. */
export async function askOnce(port: number, text: string | Uint8Array, ip = loopback): Promise<string> {
  const wire = await openWire(port, ip);
  await wire.say(text).end().isHungUp();
  return wire.text;
}

/** A listener on a free port. Closes each connection after its answer, or when the other side does. */
export async function startListener(answer: Answer = () => undefined): Promise<Listener> {
  const server = createServer({ allowHalfOpen: true, noDelay: true });
  const listener = new Listener(server);
  server.on("connection", (socket) => {
    const wire = new Wire(socket);
    listener.wires.push(wire);
    let answered = false;
    socket.on("data", () => {
      const reply = answered ? undefined : answer(wire.text);
      if (reply === undefined) return;
      answered = true;
      socket.write(reply);
    });
    socket.on("end", () => socket.end());
  });
  await serve(server);
  return listener;
}

/** A listener that accepts links and answers liveness requests, as a peer does. */
export function listenAsPeer(): Promise<Listener> {
  return startListener((text) => {
    if (text.startsWith("New Connect Request From:")) return "New Connect Accepted";
    const [, timestamp, ip] = /^Liveness Request:([^:]*):([^:]*)$/.exec(text) ?? [];
    return timestamp === undefined ? undefined : `Liveness Reply:${timestamp}:${ip}:${loopback}`;
  });
}

/** A listener that answers registrations with these peers, and the asker last. */
export function listenAsSeed(listed: readonly Address[]): Promise<Listener> {
  return startListener((text) => {
    const [, port] = /^[\d.]+:(\d+)$/.exec(text) ?? [];
    return port === undefined ? undefined : [...listed, `${loopback}:${port}`].join(",");
  });
}

/** Closes all raw connections and drops the references to them, for memory measurements. */
export function forgetWires(): void {
  for (const { socket } of wires.splice(0)) socket.destroy();
}
