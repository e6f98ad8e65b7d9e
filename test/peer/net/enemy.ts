/** A hostile client of the native protocol. It can send any frames in any order, as a stranger or as a neighbor. */
import { randomBytes } from "node:crypto";
import { connect, createServer, type Server, type Socket } from "node:net";
import { type Address, parseAddress, splitAddress } from "../../../src/protocol/core/model/address.ts";
import { type Contact, type PeerId, parsePeerId } from "../../../src/protocol/core/model/identity.ts";
import {
  type Hello,
  heartbeatCapability,
  type Message,
  release3Bit,
  sessionCapability,
  topicsCapability,
} from "../../../src/protocol/core/model/message.ts";
import { encodeNative, NativeReader, nativePreamble } from "../../../src/protocol/wire/native.ts";
import { environment } from "../../../src/runtime/environment.ts";
import { until } from "../../support/patience.ts";
import { serve } from "../../support/ports.ts";

/** A random ID that no peer has. */
export function strangeId(): PeerId {
  return parsePeerId(randomBytes(16).toString("hex"))!;
}

/** One hostile connection. */
export class Enemy {
  readonly self: Contact;
  readonly socket: Socket;
  /** The messages received so far. A quiet enemy may have left some unread. */
  readonly heard: Message[] = [];
  heardBytes = 0;
  isClosed = false;
  readonly #reader = new NativeReader();

  constructor(socket: Socket, address: Address, id = strangeId()) {
    this.self = { id, address };
    this.socket = socket;
    socket.on("error", () => {});
    socket.on("data", (bytes: Buffer) => {
      this.heardBytes += bytes.length;
      this.heard.push(...this.#reader.push(Uint8Array.from(bytes)).messages);
    });
    socket.on("end", () => {
      this.isClosed = true;
      socket.end();
    });
    socket.on("close", () => {
      this.isClosed = true;
    });
  }

  /** Dials a victim without sending anything. `ip` is the source address. */
  static async dial(victim: Address, own = "127.0.0.1:9" as Address, ip = "127.0.0.1"): Promise<Enemy> {
    const there = splitAddress(victim);
    const socket = connect({ port: there.port, host: there.ip, localAddress: ip, allowHalfOpen: true, noDelay: true });
    const enemy = new Enemy(socket, own);
    await new Promise<void>((resolve, reject) => socket.once("connect", resolve).once("error", reject));
    return enemy;
  }

  /** Dials a victim, and becomes its neighbor. */
  static async befriend(victim: Address, own?: Address, ip?: string): Promise<Enemy> {
    const enemy = await Enemy.dial(victim, own, ip);
    enemy.sayHello().say({ type: "neighbor-request", priority: "high" });
    await enemy.hears("neighbor-reply");
    return enemy;
  }

  /** The victim's hello, once it has arrived. */
  get victim(): Hello {
    const [hello] = this.heard;
    if (hello?.type !== "hello") throw new Error("no hello yet");
    return hello;
  }

  /** Sends the preamble and the hello. */
  sayHello(changes: Partial<Hello> = {}): this {
    this.socket.write(nativePreamble());
    const { self } = this;
    const hello: Hello = {
      type: "hello",
      version: 1,
      network: environment.network,
      capabilities: sessionCapability | heartbeatCapability | release3Bit | topicsCapability,
      self,
      epoch: 1,
    };
    return this.say({ ...hello, ...changes });
  }

  /** Sends messages. */
  say(...messages: readonly Message[]): this {
    return this.sayBytes(Buffer.concat(messages.map(encodeNative)));
  }

  /** Sends raw bytes. */
  sayBytes(bytes: Uint8Array): this {
    if (!this.socket.destroyed && this.socket.writable) this.socket.write(bytes);
    return this;
  }

  /** Waits for a message of this type. */
  async hears(type: Message["type"]): Promise<void> {
    await until(
      () => this.heard.some((message) => message.type === type) || this.isClosed,
      () => `${type} is heard; heard: ${this.heard.map((message) => message.type)}`,
    );
  }

  /** Waits until the victim has processed everything sent so far, as shown by a reply or a closed connection. */
  async isDealtWith(): Promise<void> {
    const nonce = this.heard.length + 7_000_000;
    this.say({ type: "probe", nonce });
    await until(
      () => this.isClosed || this.heard.some((message) => message.type === "ack" && message.nonce === nonce),
      "answered or hung up",
    );
  }

  /** Waits until the victim has hung up. */
  async isHungUp(): Promise<void> {
    await until(
      () => this.isClosed,
      () => `hung up; heard: ${this.heard.map(({ type }) => type)}`,
    );
  }
}

/** A hostile listener for victims to dial. */
export class Trap {
  readonly address: Address;
  /** The ID that the listener presents. A victim disconnects at once if it expected another. */
  readonly id = strangeId();
  readonly caught: Enemy[] = [];

  private constructor(server: Server) {
    this.address = parseAddress(`127.0.0.1:${(server.address() as { port: number }).port}`)!;
    server.on("connection", (socket) => {
      this.caught.push(new Enemy(socket, this.address, this.id));
    });
  }

  /** Opens a listener, which closes when the test ends. */
  static async open(): Promise<Trap> {
    const server = createServer({ allowHalfOpen: true, noDelay: true });
    await serve(server);
    return new Trap(server);
  }

  /** Waits for the next connection and its hello. */
  async catches(): Promise<Enemy> {
    const before = this.caught.length;
    await until(() => this.caught.length > before && this.caught[before]!.heard.length > 0, "somebody comes");
    return this.caught[before]!;
  }
}
