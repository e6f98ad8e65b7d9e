/**
 * Accepted connections that have not shown their dialect yet. The first bytes of an honest dialer follow right after
 * its connection, so honest ones stay here only for a moment.
 *
 * There is a limit. Beyond it, the connection that has been silent for the longest time is closed, not the newest. So a
 * flood of silent connections keeps honest ones out only if it is faster than their first packets.
 */
import type { Socket } from "node:net";
import type { Dialect } from "../../core/effects.js";
import type { Address } from "../../core/model/address.js";
import type { LocalLoad } from "../../core/timing/local-load.js";
import { dialectBytes, dialectOf } from "../../wire/dialect.js";
import { HandshakeDeadlines } from "./handshake-deadlines.js";
import type { Turned } from "../connections/refusals.js";

/** A connection that has not shown its dialect yet. */
interface Stranger {
  readonly socket: Socket;
  readonly remote: Address;
  /** The first bytes, still too few to tell the dialect: fewer than {@link dialectBytes}. */
  held: Uint8Array;
  /** Removes all listeners from the socket. */
  readonly leave: () => void;
}

/** Receives the events of a {@link ProtocolDetection}. */
export interface DetectionOwner {
  /** The dialect is known. `first` has been read from the socket. The owner must now listen to the socket. */
  decided(socket: Socket, remote: Address, dialect: Dialect | "tls" | "meeting", first: Uint8Array): void;
  turned(turned: Turned): void;
}

/**
 * The sockets of one port whose protocol is unknown. Each is handed to the owner with all bytes read so far, or closed.
 *
 * Specification: docs/internals/protocol/README.md, "Preamble".
 */
export class ProtocolDetection {
  readonly #owner: DetectionOwner;
  readonly #most: number;
  readonly #strangers: HandshakeDeadlines<Stranger>;

  constructor(
    owner: DetectionOwner,
    limits: { readonly undecidedMax: number; readonly undecidedLifeMs: number },
    load: LocalLoad,
  ) {
    this.#owner = owner;
    this.#most = limits.undecidedMax;
    this.#strangers = new HandshakeDeadlines(limits.undecidedLifeMs, load);
  }

  get size(): number {
    return this.#strangers.size;
  }

  /** When the oldest socket times out; `Infinity` if there is none. */
  get next(): number {
    return this.#strangers.next;
  }

  add(socket: Socket, remote: Address, now: number): void {
    const took = (bytes: Uint8Array) => this.#take(stranger, bytes);
    const gone = () => this.#remove(stranger);
    const ended = () => this.#turn(stranger, undefined);
    const failed = () => {
      // 'close' follows.
    };
    const stranger: Stranger = {
      socket,
      remote,
      held: new Uint8Array(0),
      leave: () => socket.off("data", took).off("end", ended).off("close", gone).off("error", failed),
    };
    socket.on("data", took).on("end", ended).on("close", gone).on("error", failed);
    this.#strangers.start(stranger, now);
    if (this.#strangers.size > this.#most) this.#turn(this.#strangers.first!, "too-many-silent");
  }

  /** Closes the sockets that have timed out. */
  expire(now: number): void {
    for (const stranger of this.#strangers.takeDue(now)) this.#turn(stranger, "took-too-long");
  }

  clear(): void {
    for (const { socket } of this.#strangers.takeDue(Number.POSITIVE_INFINITY)) socket.destroy();
  }

  #take(stranger: Stranger, bytes: Uint8Array): void {
    const first = stranger.held.length === 0 ? bytes : Buffer.concat([stranger.held, bytes]);
    const dialect = dialectOf(first);
    if (dialect === "unknown-yet") {
      stranger.held = first;
      return;
    }
    this.#remove(stranger);
    this.#owner.decided(stranger.socket, stranger.remote, dialect, first);
  }

  #turn(stranger: Stranger, why: Turned["why"]): void {
    this.#strangers.stop(stranger);
    if (why !== undefined) this.#owner.turned({ remote: stranger.remote, why });
    // Its listeners stay: an 'error' event without a listener would end the process.
    stranger.socket.destroy();
  }

  #remove(stranger: Stranger): void {
    this.#strangers.stop(stranger);
    stranger.leave();
  }
}
