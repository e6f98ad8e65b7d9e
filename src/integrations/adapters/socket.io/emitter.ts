/** Sends to the clients of Socket.IO servers, from a process that is not a server. */
import type { Room } from "socket.io-adapter";
import type { Peer } from "../../../index.ts";
import { checkNames } from "../../../peer/api/options/option-names.ts";
import { MessageType } from "./library.ts";
import { eventPacket, type ServerMessage, type WrittenOptions } from "./messages.ts";
import { Servers } from "./servers.ts";

type Rooms = Room | readonly Room[];

/** Socket.IO uses these names itself. */
const reserved = ["connect", "connect_error", "disconnect", "disconnecting", "newListener", "removeListener"];

/**
 * Has the methods of `@socket.io/redis-emitter`. An emitter does not count as a server, so requests don't wait for it.
 * Create one per process.
 *
 * ```ts
 * new Emitter(peer).to("room").emit("news", 1);
 * ```
 */
export class Emitter<Events extends Record<keyof Events, (...args: never[]) => unknown> = AnyEvents> {
  private readonly servers: Servers;
  private readonly nsp: string = "/";
  private readonly opts: WrittenOptions = { rooms: [], except: [], flags: {} };

  /** @param options - `key`: must match the servers' `key`. Default: `socket.io` */
  constructor(peer: Peer, options: { readonly key?: string } = {}) {
    checkNames(options, { key: true });
    const { key = "socket.io" } = options;
    this.servers = new Servers(peer, key);
  }

  /** An emitter for another namespace. */
  of(namespace: string): this {
    return this.with({}, namespace.replace(/^\/?/, "/"));
  }

  /** An emitter for the clients in these rooms. */
  to(rooms: Rooms): this {
    return this.with({ rooms: this.opts.rooms.concat(rooms) });
  }

  /** The same as {@link to}. */
  in(rooms: Rooms): this {
    return this.to(rooms);
  }

  /** An emitter that leaves out the clients in these rooms. */
  except(rooms: Rooms): this {
    return this.with({ except: this.opts.except.concat(rooms) });
  }

  /** An emitter whose events may be dropped if a client is not ready. */
  get volatile(): this {
    return this.with({ flags: { ...this.opts.flags, volatile: true } });
  }

  /** Sets whether the servers compress the event for their clients. */
  compress(compress: boolean): this {
    return this.with({ flags: { ...this.opts.flags, compress } });
  }

  /** @throws Error for a reserved name or an acknowledgement; TypeError for BigInts and circular values */
  emit<Name extends keyof Events>(name: Name, ...args: Parameters<Events[Name]>): true {
    if (reserved.includes(name as string)) throw new Error(`"${name as string}" is a reserved event name`);
    this.tell(MessageType.BROADCAST, { packet: { type: eventPacket, data: withoutAck([name, ...args]) } });
    return true;
  }

  /** Makes the selected sockets join these rooms. */
  socketsJoin(rooms: Rooms): void {
    this.tell(MessageType.SOCKETS_JOIN, { rooms: [rooms].flat() });
  }

  /** Makes the selected sockets leave these rooms. */
  socketsLeave(rooms: Rooms): void {
    this.tell(MessageType.SOCKETS_LEAVE, { rooms: [rooms].flat() });
  }

  /** @param close - whether the connection ends too, with its other namespaces */
  disconnectSockets(close = false): void {
    this.tell(MessageType.DISCONNECT_SOCKETS, { close });
  }

  /** Sends an event to all servers. @throws Error for an acknowledgement */
  serverSideEmit(name: string, ...args: unknown[]): void {
    this.tell(MessageType.SERVER_SIDE_EMIT, { packet: withoutAck([name, ...args]) });
  }

  /** Returns a modified copy of this emitter. The fields are not `#private`, because `Object.assign` must copy them. */
  private with(changes: Partial<WrittenOptions>, nsp = this.nsp): this {
    return Object.assign(Object.create(Object.getPrototypeOf(this)), this, { nsp, opts: { ...this.opts, ...changes } });
  }

  private tell(type: ServerMessage["type"], body: object): void {
    const { servers, nsp, opts } = this;
    servers.tell({ uid: servers.id, nsp, type, data: { ...body, opts } } as ServerMessage);
  }
}

type AnyEvents = Record<string, (...args: unknown[]) => void>;

function withoutAck(packet: unknown[]): unknown[] {
  if (typeof packet.at(-1) === "function") throw new Error("Acknowledgements are not supported");
  return packet;
}
