/**
 * What clients may have missed, for Socket.IO's "connection state recovery".
 *
 * Each server keeps the packets of the last minutes, and the sessions of clients that went away. So a client can come
 * back to any server, even if its previous server has ended.
 *
 * Servers hear packets of different senders in different orders. So the offset that goes to the client with each packet
 * holds each sender's sequence number: `k3_Zx9` + `1f` is the 51st packet of the server whose short name is `k3_Zx9`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { MessageType } from "./library.ts";
import { eventPacket, type KeptSession, type ServerMessage } from "./messages.ts";

/** The last sequence number seen from each server, by its short name. */
export type Seen = ReadonlyMap<string, number>;

/** A client's session, and what it had seen. */
export interface FoundSession {
  readonly session: KeptSession;
  readonly seen: Seen;
}

/** Packets that a client has missed, each with its offset. */
export interface Missed {
  readonly packets: unknown[][];
  /** The client's position after it has received these packets. */
  readonly seen: Seen;
}

interface KeptPacket {
  readonly server: string;
  readonly place: number;
  readonly nsp: string;
  readonly content: readonly unknown[];
  readonly rooms: ReadonlySet<string>;
  readonly except: ReadonlySet<string>;
  /** In milliseconds since 1970. */
  readonly at: number;
}

/** Characters of a server's short name: the end of its id. */
export const shortNameLength = 6;
/** A server may take this long to notice a disconnect, so packets are retained this much longer than sessions. */
const unnoticedMs = 60_000;
/** Maximum number of retained packets. Clients that have missed older ones can't recover. */
const packetsMax = 100_000;
/** How long to wait for a session, because a client may reconnect before its old server has reported it gone. */
const waitMs = 300;
/** The polling interval during that wait. */
const lookMs = 10;

/**
 * Whether a message is replayed to clients that miss it. Volatile messages and those with acknowledgements only go to
 * connected clients.
 */
export function canBeMissed(message: ServerMessage): boolean {
  if (message.type !== MessageType.BROADCAST || message.data.requestId !== undefined) return false;
  const { type, id } = message.data.packet as { readonly type: number; readonly id?: number };
  return type === eventPacket && id === undefined && message.data.opts.flags?.volatile === undefined;
}

/** The packets and sessions that one server keeps, of all servers and namespaces. */
export class Recovery {
  readonly #sessionMaxMs: number;
  /** The retained packets. Those of each server are in sequence. */
  readonly #packets = new Map<string, KeptPacket>();
  readonly #sessions = new Map<string, { readonly nsp: string; readonly session: KeptSession; readonly at: number }>();
  /** The last sequence number of each server that has packets here, or is in `#lost`. */
  readonly #seen = new Map<string, number>();

  /** The last packet of each server that was evicted at the capacity limit, until it would have expired. */
  readonly #lost = new Map<string, Pick<KeptPacket, "place" | "at">>();

  /** @param sessionMaxMs - how long a client may be away */
  constructor(sessionMaxMs: number) {
    this.#sessionMaxMs = sessionMaxMs;
  }

  /** The time before which messages have expired, in milliseconds since 1970. */
  get #since(): number {
    return Date.now() - this.#sessionMaxMs - unnoticedMs;
  }

  /** Retains a message that a client may miss. @returns the offset to send to clients with it */
  take(message: ServerMessage, at = Date.now()): string | undefined {
    this.#forget();
    // A new server receives the replayed messages of other servers in any order.
    if (message.type === "session" && at >= (this.#sessions.get(message.session.pid)?.at ?? 0)) {
      const { nsp, session } = message;
      // Sessions expire in insertion order, so move this one to the end.
      this.#sessions.delete(session.pid);
      this.#sessions.set(session.pid, { nsp, session, at });
    }
    if (message.type !== MessageType.BROADCAST) return undefined;
    const { uid, nsp, place } = message;
    // The packet is not recoverable, or its server has recovery turned off.
    if (place === undefined) return writeOffset(this.#seen);
    const { opts, packet } = message.data;
    const server = uid.slice(-shortNameLength);
    const content = [...(packet as { readonly data: readonly unknown[] }).data];
    const kept = { server, place, nsp, content, rooms: new Set(opts.rooms), except: new Set(opts.except), at };
    this.#packets.set(`${server}${place}`, kept);
    this.#seen.set(server, Math.max(place, this.#seen.get(server) ?? 0));
    return writeOffset(this.#seen);
  }

  /** The client with this session has come back to another server. */
  drop(pid: string): void {
    this.#sessions.delete(pid);
  }

  /** The session of a reconnecting client. Undefined if it was away for too long, or its offset is invalid. */
  async find(nsp: string, pid: string, offset: string): Promise<FoundSession | undefined> {
    const seen = readOffset(offset);
    for (let waitedMs = 0; seen !== undefined && waitedMs <= waitMs; waitedMs += lookMs) {
      this.#forget();
      const kept = this.#sessions.get(pid);
      // The client may already have packets that are still in flight to this server, and must not get them twice.
      const isAhead = [...seen].some(([server, place]) => place > (this.#seen.get(server) ?? place));
      if ([...this.#lost].some(([server, { place }]) => place > (seen.get(server) ?? 0))) return undefined;
      if (kept?.nsp === nsp && kept.at >= this.#since + unnoticedMs && !isAhead) return { session: kept.session, seen };
      await sleep(lookMs);
    }
    return undefined;
  }

  /** The packets that were sent to any of these rooms after `since`. */
  missed(nsp: string, rooms: Iterable<string>, since: Seen): Missed {
    const its = [...rooms];
    const seen = new Map(since);
    const packets: unknown[][] = [];
    for (const packet of this.#packets.values()) {
      const { server, place } = packet;
      if (place <= (seen.get(server) ?? 0)) continue;
      seen.set(server, place);
      const isFor = packet.rooms.size === 0 || its.some((room) => packet.rooms.has(room));
      if (packet.nsp !== nsp || !isFor || its.some((room) => packet.except.has(room))) continue;
      packets.push([...packet.content, writeOffset(seen)]);
    }
    return { packets, seen };
  }

  #forget(): void {
    const since = this.#since;
    for (const [name, { server, place, at }] of this.#packets) {
      const isOver = at < since;
      if (!isOver && this.#packets.size <= packetsMax) break;
      this.#packets.delete(name);
      // After an eviction, offsets must still name the server, to show that a client has not missed the packet.
      if (!isOver) this.#lost.set(server, { place, at });
      else if (this.#seen.get(server) === place) this.#seen.delete(server);
    }
    for (const [server, { place, at }] of this.#lost) {
      if (at >= since) continue;
      this.#lost.delete(server);
      if (this.#seen.get(server) === place) this.#seen.delete(server);
    }
    for (const [pid, { at }] of this.#sessions) {
      if (at >= since + unnoticedMs) break;
      this.#sessions.delete(pid);
    }
  }
}

function writeOffset(seen: Seen): string {
  return Array.from(seen, ([server, place]) => server + place.toString(36)).join(".");
}

function readOffset(offset: string): Seen | undefined {
  const seen = offset
    .split(".")
    .map((one) => [one.slice(0, shortNameLength), Number.parseInt(one.slice(shortNameLength), 36)] as const);
  return seen.every(([, place]) => place > 0) ? new Map(seen) : undefined;
}
