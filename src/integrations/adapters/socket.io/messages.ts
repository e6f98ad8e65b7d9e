/** What Socket.IO servers tell each other: the messages of `ClusterAdapter`, and sessions of clients that went away. */
import type { Adapter, ClusterMessage, ClusterResponse, ServerId } from "socket.io-adapter";
import { MessageType } from "./library.ts";

/** Socket.IO's number for a packet that brings an event. */
export const eventPacket = 2;

/** The wire form of the options that select the clients for a message. */
export type WrittenOptions = Extract<ClusterMessage, { data: { opts: unknown } }>["data"]["opts"];

/** What is kept of a client that went away, until it comes back: its ids, rooms and `socket.data`. */
export type KeptSession = Parameters<Adapter["persistSession"]>[0];

/** A client of this server went away. */
export interface SessionMessage {
  readonly uid: ServerId;
  readonly nsp: string;
  readonly type: "session";
  readonly session: KeptSession;
}

/** Announces that a client is restoring its session at this server, so the other servers drop it. */
export interface ReturnMessage {
  readonly uid: ServerId;
  readonly nsp: string;
  readonly type: "return";
  /** The session's private id. */
  readonly pid: string;
}

/** A message from one server. `place` is its sequence number among that server's recoverable packets. */
export type ServerMessage = ((ClusterMessage | ClusterResponse) & { place?: number }) | SessionMessage | ReturnMessage;

/** A parsed value that has not been validated. */
interface Unchecked {
  readonly [name: string]: Unchecked | undefined;
}

/** The check for the required fields of each message type. */
const forms: Readonly<Record<string, (body: Unchecked | undefined) => boolean>> = {
  [MessageType.BROADCAST]: (body) => hasOptions(body) && Array.isArray(body?.packet?.data),
  [MessageType.SOCKETS_JOIN]: (body) => hasOptions(body) && Array.isArray(body?.rooms),
  [MessageType.SOCKETS_LEAVE]: (body) => hasOptions(body) && Array.isArray(body?.rooms),
  [MessageType.DISCONNECT_SOCKETS]: hasOptions,
  [MessageType.FETCH_SOCKETS]: hasOptions,
  [MessageType.FETCH_SOCKETS_RESPONSE]: (body) => Array.isArray(body?.sockets),
  [MessageType.SERVER_SIDE_EMIT]: (body) => Array.isArray(body?.packet),
  [MessageType.SERVER_SIDE_EMIT_RESPONSE]: (body) => typeof body === "object",
  [MessageType.BROADCAST_CLIENT_COUNT]: (body) => typeof body?.clientCount === "number",
  [MessageType.BROADCAST_ACK]: (body) => typeof body === "object",
  [MessageType.ADAPTER_CLOSE]: () => true,
  session: (session) => typeof session?.pid === "string" && Array.isArray(session.rooms),
  return: () => true,
};

/** Validates a parsed message. @throws TypeError if it is invalid, as one from another version may be */
export function checkedMessage(read: unknown): ServerMessage {
  const message = read as Unchecked | null;
  const { uid, nsp, type, session } = message ?? {};
  const isSound = forms[String(type)]?.(message?.data ?? session);
  if (typeof uid !== "string" || typeof nsp !== "string" || !isSound)
    throw new TypeError("not a message of this version");
  return read as ServerMessage;
}

function hasOptions(body: Unchecked | undefined): boolean {
  return Array.isArray(body?.opts?.rooms) && Array.isArray(body.opts.except);
}
