/** For Socket.IO: several servers act as one, without Redis. */
import { randomUUID } from "node:crypto";
import type {
  BroadcastOptions,
  ClusterAdapter as ClusterAdapterType,
  ClusterMessage,
  ClusterResponse,
  Room,
  ServerId,
  Session,
  SocketId,
} from "socket.io-adapter";
import type { Peer } from "../../index.ts";
import { checkNames } from "../../peer/api/options/option-names.ts";
import { Adapter, ClusterAdapter, MessageType } from "./socket.io/library.ts";
import { eventPacket, type KeptSession, type ServerMessage, type WrittenOptions } from "./socket.io/messages.ts";
import type { Seen } from "./socket.io/recovery.ts";
import { type NamespaceListener, Servers } from "./socket.io/servers.ts";

export { Emitter } from "./socket.io/emitter.ts";

/** A message older than this is assumed to have been held up by a partition. */
const lateMs = 1_000;

/** How servers find each other. */
export interface HearsayAdapterOptions {
  /** Servers with the same key act as one. Default: `socket.io`. */
  readonly key?: string;
  /**
   * How long `fetchSockets()` and `serverSideEmit()` wait for answers, in milliseconds. Default: 5,000. A `timeout()`
   * overrides it.
   */
  readonly requestsTimeout?: number;
  /**
   * Whether the network retains events. With false, delivery is faster, but a server that is unreachable for five
   * seconds loses events. Always true with connection state recovery. Default: true.
   */
  readonly retain?: boolean;
}

/** The adapter of one namespace: `io.of("/").adapter as HearsayAdapter`. */
export interface HearsayAdapter extends ClusterAdapterType {
  /** The rooms of all servers. Rejects if a live server has not answered in time. */
  allRooms(): Promise<Set<Room>>;
}

/**
 * Makes the adapter of one Socket.IO server:
 *
 * ```ts
 * const io = new Server({ adapter: createAdapter(peer) });
 * ```
 *
 * The peer stays open when the server is closed.
 */
export function createAdapter(peer: Peer, options: HearsayAdapterOptions = {}): (namespace: unknown) => HearsayAdapter {
  checkNames(options, { key: true, requestsTimeout: true, retain: true });
  const { key = "socket.io", requestsTimeout = 5_000, retain = true } = options;
  const servers = new WeakMap<object, Servers>();
  // Socket.IO calls this function with `new`, so it can't be an arrow function.
  return function adapterOf(namespace) {
    const { server } = namespace as { readonly server: ServerOfNamespace };
    const awayMaxMs = server.opts.connectionStateRecovery?.maxDisconnectionDuration;
    const its = servers.getOrInsertComputed(server, () => new Servers(peer, key, awayMaxMs, retain));
    return new NamespaceAdapter(namespace, its, requestsTimeout);
  };
}

interface ServerOfNamespace {
  readonly opts: { readonly connectionStateRecovery?: { readonly maxDisconnectionDuration: number } };
}

/** A pending request to other servers. */
interface Question {
  /** Takes a response. @returns whether it was the last one of its server */
  take(response: ClusterResponse): boolean;
  /** Nothing more will come from this server. */
  settle(server: ServerId): void;
}

/**
 * The adapter for one namespace of one server. Operations apply locally at once, and on other servers in the same
 * order. A request ends when every live server, according to `presence`, has answered.
 */
class NamespaceAdapter extends ClusterAdapter implements HearsayAdapter, NamespaceListener {
  protected override readonly uid: ServerId;
  readonly #servers: Servers;
  readonly #answerTimeoutMs: number;
  readonly #questions = new Map<string, Question>();
  /** The offsets of clients that are recovering their session, but are not connected yet. */
  readonly #returning = new Map<SocketId, Seen>();
  /** Clients that can recover, by the private ids of their sessions. */
  readonly #clients = new Map<string, SocketId>();

  constructor(namespace: unknown, servers: Servers, answerTimeoutMs: number) {
    super(namespace);
    this.uid = servers.id;
    this.#servers = servers;
    this.#answerTimeoutMs = answerTimeoutMs;
    // Socket.IO calls `init` only from version 4.8.2 on.
    servers.join(this.nsp.name, this);
  }

  /** Resolves when the other servers know of the close. */
  override async close(): Promise<void> {
    await this.#servers.leave(this.nsp.name, this);
  }

  override serverCount(): Promise<number> {
    const count = (): number => 1 + this.#servers.others().length;
    return this.#servers.introduction?.then(count) ?? Promise.resolve(count());
  }

  /** Called by `Servers` with each message from another server. */
  receive(message: ServerMessage, offset: string | undefined, delayMs: number): void {
    if (delayMs > lateMs && "data" in message && "opts" in message.data) {
      const { flags, rooms, except } = message.data.opts;
      if (flags?.volatile && !("requestId" in message.data)) return;
      // A late message was meant only for the clients that were connected when it was sent.
      for (const id of rooms.length > 0
        ? rooms.flatMap((room) => [...(this.rooms.get(room) ?? [])])
        : this.sids.keys()) {
        const socket = this.nsp.sockets.get(id);
        if (socket?.handshake.issued > Date.now() - delayMs && !socket.recovered) except.push(id);
      }
    }
    if (message.type === MessageType.ADAPTER_CLOSE) this.lost(message.uid);
    else if (message.type === "return") this.#letGo(message.pid);
    else if (message.type !== "session") this.onMessage(message as ClusterMessage, offset);
  }

  /** Called by `Servers` when another server is gone. */
  lost(server: ServerId): void {
    this.#whenIntroduced(() => {
      for (const question of this.#questions.values()) question.settle(server);
    });
  }

  override broadcast(packet: Packet, opts: BroadcastOptions): Promise<void> {
    // A packet with an id is for a local socket, which waits for the acknowledgement.
    const isForAll = !opts.flags?.local && packet.id === undefined;
    const offset = isForAll
      ? this.#tell({ type: MessageType.BROADCAST, data: { packet, opts: written(opts) } })
      : undefined;
    // Don't modify the packet, because a parent namespace passes the same object to all of its children.
    const sent = offset === undefined ? packet : { ...packet, data: [...packet.data, offset] };
    Adapter.prototype.broadcast.call(this, sent, opts);
    return Promise.resolve();
  }

  override broadcastWithAck(
    packet: Packet,
    opts: BroadcastOptions,
    clientCountCallback: (clientCount: number) => void,
    ack: (...args: unknown[]) => void,
  ): void {
    // The caller of `remoteSocket.emitWithAck()` expects exactly one acknowledgement. So report a total of one client,
    // even if that client's server dies.
    let wanted = 1;
    const isForOne = "expectSingleResponse" in (opts.flags ?? {});
    const count = (clients: number) => clientCountCallback(isForOne ? Math.max(wanted--, 0) : clients);
    if (opts.flags?.local) {
      void this.serverCount().then((servers) => {
        for (let other = 1; other < servers; other++) count(0);
      });
    } else {
      const clients = new Map<ServerId, number>();
      const acknowledged = new Map<ServerId, number>();
      const take = (response: ClusterResponse) => {
        const { uid } = response;
        if (response.type === MessageType.BROADCAST_CLIENT_COUNT) clients.set(uid, response.data.clientCount);
        if (response.type === MessageType.BROADCAST_ACK) {
          acknowledged.set(uid, (acknowledged.get(uid) ?? 0) + 1);
          ack(response.data.packet);
        }
        return (acknowledged.get(uid) ?? 0) === clients.get(uid);
      };
      // The caller waits for as many clients as are reported to it, so the clients of a dead server must not count.
      const settled = (server: ServerId) => count(acknowledged.get(server) ?? 0);
      const { requestId } = this.#ask(opts.flags?.timeout, take, settled);
      this.#tell({ type: MessageType.BROADCAST, data: { packet, requestId, opts: written(opts) } });
    }
    Adapter.prototype.broadcastWithAck.call(this, packet, opts, count, ack);
  }

  override async addSockets(opts: BroadcastOptions, rooms: Room[]): Promise<void> {
    if (!opts.flags?.local) this.#tell({ type: MessageType.SOCKETS_JOIN, data: { opts: written(opts), rooms } });
    Adapter.prototype.addSockets.call(this, opts, rooms);
  }

  override async delSockets(opts: BroadcastOptions, rooms: Room[]): Promise<void> {
    if (!opts.flags?.local) this.#tell({ type: MessageType.SOCKETS_LEAVE, data: { opts: written(opts), rooms } });
    Adapter.prototype.delSockets.call(this, opts, rooms);
  }

  override async disconnectSockets(opts: BroadcastOptions, close: boolean): Promise<void> {
    if (!opts.flags?.local) this.#tell({ type: MessageType.DISCONNECT_SOCKETS, data: { opts: written(opts), close } });
    Adapter.prototype.disconnectSockets.call(this, opts, close);
  }

  /** @throws Error as a rejection, if a live server has not answered in time */
  override async fetchSockets(opts: BroadcastOptions, call = "fetchSockets"): Promise<unknown[]> {
    const own = Adapter.prototype.fetchSockets.call(this, opts);
    if (opts.flags?.local) return own;
    // Once the servers are known, don't await: another message could be sent between this call and its request.
    if (this.#servers.introduction !== undefined) await this.#introduced(opts.flags?.timeout);
    const others: unknown[] = [];
    const { requestId, silent } = this.#ask(opts.flags?.timeout, (response) => {
      if (response.type === MessageType.FETCH_SOCKETS_RESPONSE) others.push(...response.data.sockets);
      return true;
    });
    this.#tell({ type: MessageType.FETCH_SOCKETS, data: { opts: written(opts), requestId } });
    if ((await silent) > 0) throw new Error(`timeout reached while waiting for ${call} response`);
    return [...(await own), ...others];
  }

  async allRooms(): Promise<Set<Room>> {
    const sockets = (await this.fetchSockets({ rooms: new Set() }, "allRooms")) as { rooms: Iterable<Room> }[];
    return new Set(sockets.flatMap(({ rooms }) => [...rooms]));
  }

  /** @throws TypeError if JSON can't encode a value. It is thrown synchronously, as Socket.IO ignores a rejection */
  override serverSideEmit(packet: unknown[]): Promise<void> {
    const ack = packet.at(-1);
    if (typeof ack !== "function") {
      this.#tell({ type: MessageType.SERVER_SIDE_EMIT, data: { packet } });
      return Promise.resolve();
    }
    if (this.#servers.introduction !== undefined) {
      return this.#introduced().then(
        () => this.serverSideEmit(packet),
        (error) => ack(error, []),
      );
    }
    const responses: unknown[] = [];
    const { requestId, silent } = this.#ask(undefined, (response) => {
      if (response.type === MessageType.SERVER_SIDE_EMIT_RESPONSE) responses.push(response.data.packet);
      return true;
    });
    this.#tell({ type: MessageType.SERVER_SIDE_EMIT, data: { packet: packet.slice(0, -1), requestId } });
    return silent.then((missing) => {
      const text = `timeout reached: only ${responses.length} responses received out of ${responses.length + missing}`;
      ack(missing > 0 ? new Error(text) : null, responses);
    });
  }

  override persistSession(session: KeptSession): void {
    try {
      this.#servers.tell({ uid: this.uid, nsp: this.nsp.name, type: "session", session });
    } catch (error) {
      // Socket.IO calls this when a client disconnects, so the application could not catch an error.
      process.emitWarning(
        `a client can't recover, since its socket.data can't be serialized as JSON: ${error}`,
        "HearsayWarning",
      );
    }
  }

  /** Null when the client was away for too long, or is not known. */
  override async restoreSession(pid: string, offset: string): Promise<Session> {
    await this.#servers.past;
    this.#letGo(pid);
    this.#servers.tell({ uid: this.uid, nsp: this.nsp.name, type: "return", pid });
    const found = await this.#servers.recovery?.find(this.nsp.name, pid, offset);
    // Socket.IO handles null, although its types don't allow it.
    if (found === undefined) return null as unknown as Session;
    const { session } = found;
    const { packets, seen } = this.#servers.recovery!.missed(this.nsp.name, session.rooms, found.seen);
    this.#returning.set(session.sid, seen);
    return { ...session, missedPackets: packets };
  }

  override addAll(id: SocketId, rooms: Set<Room>): void {
    super.addAll(id, rooms);
    const socket = this.nsp.sockets.get(id);
    // A socket joins the room named after its id when it has connected.
    if (socket === undefined || !rooms.has(id)) return;
    if (socket.pid !== undefined) this.#clients.set(socket.pid, id);
    const seen = this.#returning.get(id);
    if (seen === undefined) return;
    // The client has also missed the packets that were sent since its session was found.
    this.#returning.delete(id);
    const { packets } = this.#servers.recovery!.missed(this.nsp.name, this.sids.get(id)!, seen);
    for (const content of packets) socket.packet({ type: eventPacket, data: content });
  }

  override delAll(id: SocketId): void {
    this.#returning.delete(id);
    this.#clients.delete(this.nsp.sockets.get(id)?.pid);
    super.delAll(id);
  }

  protected override onResponse(response: ClusterResponse): void {
    this.#whenIntroduced(() => {
      const question = this.#questions.get(response.data.requestId);
      if (question?.take(response)) question.settle(response.uid);
    });
  }

  /** Runs a task once the list of servers is complete. Until then, requests don't know which servers to wait for. */
  #whenIntroduced(task: () => void): void {
    const { introduction } = this.#servers;
    if (introduction === undefined) task();
    else void introduction.then(task);
  }

  protected override doPublish(message: ClusterMessage): Promise<string> {
    return Promise.resolve(this.#servers.tell(message) ?? "");
  }

  protected override doPublishResponse(requester: ServerId, response: ClusterResponse): Promise<void> {
    return this.#servers.send(requester, response);
  }

  /**
   * Ends the stale connection of a client that has reconnected before its server noticed the disconnect. That saves its
   * session for all servers.
   */
  #letGo(pid: string): void {
    const id = this.#clients.get(pid);
    if (id !== undefined) this.nsp.sockets.get(id)?.client.close();
  }

  #tell(message: Parameters<NamespaceAdapter["publish"]>[0]): string | undefined {
    return this.#servers.tell({ ...message, uid: this.uid, nsp: this.nsp.name } as ClusterMessage);
  }

  /** Resolves when the list of servers is complete. Rejects after `timeoutMs`. */
  #introduced(timeoutMs: number = this.#answerTimeoutMs): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new Error("timeout reached while waiting for the list of servers")),
        timeoutMs,
      );
      void Promise.resolve(this.#servers.introduction).then(() => {
        clearTimeout(timer);
        resolve();
      });
    });
  }

  /**
   * Waits for the responses of all other servers. `silent` resolves when none is pending, or after `timeoutMs`, with
   * the number of live servers that have not answered. `settled` is called for each server when nothing more will come
   * from it.
   */
  #ask(
    timeoutMs = this.#answerTimeoutMs,
    take: Question["take"],
    settled: Question["settle"] = () => {},
  ): { readonly requestId: string; readonly silent: Promise<number> } {
    const requestId = randomUUID();
    const waiting = new Set<ServerId>();
    const silent = new Promise<number>((resolve) => {
      const end = () => {
        clearTimeout(timer);
        this.#questions.delete(requestId);
        resolve(waiting.size);
      };
      const timer = setTimeout(end, timeoutMs);
      const settle = (server: ServerId) => {
        if (!waiting.delete(server)) return;
        if (waiting.size === 0) end();
        settled(server);
      };
      const begin = (): void => {
        for (const server of this.#servers.others()) waiting.add(server);
        if (waiting.size === 0) end();
      };
      this.#questions.set(requestId, { take: (response) => waiting.has(response.uid) && take(response), settle });
      const { introduction } = this.#servers;
      if (introduction === undefined) return begin();
      // A broadcast can't wait for the list of servers: later ones would overtake it.
      const startedLater = this.#servers.startedLater();
      void introduction.then(() => {
        begin();
        for (const server of [...waiting].filter(startedLater)) settle(server);
      });
    });
    return { requestId, silent };
  }
}

/** What Socket.IO broadcasts. */
type Packet = Readonly<Record<"data", unknown[]>> & { readonly id?: number };

function written({ rooms, except = new Set(), flags = {} }: BroadcastOptions): WrittenOptions {
  return { rooms: [...rooms], except: [...except], flags };
}
