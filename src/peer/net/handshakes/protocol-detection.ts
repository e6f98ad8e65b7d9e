/**
 * Accepted connections that have not shown their dialect yet. The first bytes of an honest dialer follow right after
 * its connection, so honest ones stay here only for a moment.
 *
 * The number of waiting connections is limited. Beyond the limit, the connection that has been silent for the longest
 * time is closed, not the newest. So a flood of silent connections keeps honest ones out only if it is faster than
 * their first packets.
 */
import type { Socket } from "node:net";
import type { Dialect } from "../../../protocol/core/effects.ts";
import type { Address } from "../../../protocol/core/model/address.ts";
import type { LocalLoad } from "../../../protocol/core/timing/local-load.ts";
import { dialectBytes, dialectOf } from "../../../protocol/wire/dialect.ts";
import type { Refusal } from "../connections/refusals.ts";
import { HandshakeDeadlines } from "./handshake-deadlines.ts";

/** A connection that has not shown its dialect yet. */
interface PendingSocket {
  readonly socket: Socket;
  readonly remote: Address;
  /** The first bytes, still too few to tell the dialect: fewer than {@link dialectBytes}. */
  held: Uint8Array;
  /** Removes all listeners from the socket. */
  readonly removeListeners: () => void;
}

/** Receives the events of a {@link ProtocolDetection}. */
export interface DetectionOwner {
  /** The dialect is known. `first` has been read from the socket. The owner must now listen to the socket. */
  onDetected(socket: Socket, remote: Address, dialect: Dialect | "tls" | "meeting", first: Uint8Array): void;
  onRefusal(refused: Refusal): void;
}

/**
 * The sockets of one port whose protocol is unknown. Each is handed to the owner with all bytes read so far, or closed.
 *
 * Specification: docs/internals/protocol/README.md, "Preamble".
 */
export class ProtocolDetection {
  readonly #owner: DetectionOwner;
  readonly #socketsMax: number;
  readonly #sockets: HandshakeDeadlines<PendingSocket>;

  constructor(
    owner: DetectionOwner,
    limits: { readonly undecidedMax: number; readonly undecidedLifeMs: number },
    load: LocalLoad,
  ) {
    this.#owner = owner;
    this.#socketsMax = limits.undecidedMax;
    this.#sockets = new HandshakeDeadlines(limits.undecidedLifeMs, load);
  }

  get size(): number {
    return this.#sockets.size;
  }

  /** When the oldest socket times out; `Infinity` if there is none. */
  get next(): number {
    return this.#sockets.next;
  }

  add(socket: Socket, remote: Address, now: number): void {
    const onData = (bytes: Uint8Array) => this.#take(pending, bytes);
    const onClose = () => this.#remove(pending);
    const onEnd = () => this.#refuse(pending, undefined);
    const onError = () => {
      // 'close' follows.
    };
    const pending: PendingSocket = {
      socket,
      remote,
      held: new Uint8Array(0),
      removeListeners: () => socket.off("data", onData).off("end", onEnd).off("close", onClose).off("error", onError),
    };
    socket.on("data", onData).on("end", onEnd).on("close", onClose).on("error", onError);
    this.#sockets.start(pending, now);
    if (this.#sockets.size > this.#socketsMax) this.#refuse(this.#sockets.first!, "too-many-silent");
  }

  /** Closes the sockets that have timed out. */
  expire(now: number): void {
    for (const pending of this.#sockets.takeDue(now)) this.#refuse(pending, "took-too-long");
  }

  clear(): void {
    for (const { socket } of this.#sockets.takeDue(Number.POSITIVE_INFINITY)) socket.destroy();
  }

  #take(pending: PendingSocket, bytes: Uint8Array): void {
    const first = pending.held.length === 0 ? bytes : Buffer.concat([pending.held, bytes]);
    const dialect = dialectOf(first);
    if (dialect === "unknown-yet") {
      pending.held = first;
      return;
    }
    this.#remove(pending);
    this.#owner.onDetected(pending.socket, pending.remote, dialect, first);
  }

  #refuse(pending: PendingSocket, why: Refusal["why"]): void {
    this.#sockets.stop(pending);
    if (why !== undefined) this.#owner.onRefusal({ remote: pending.remote, why });
    // Keep the socket's listeners, because an 'error' event without a listener would end the process.
    pending.socket.destroy();
  }

  #remove(pending: PendingSocket): void {
    this.#sockets.stop(pending);
    pending.removeListeners();
  }
}
