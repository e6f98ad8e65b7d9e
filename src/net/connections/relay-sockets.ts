/**
 * Connects two peers that can't dial each other, through a third: see `core/nat/reverse-dials.ts`.
 *
 * Both dial the relay, and send the name of their meeting. The relay joins the two sockets. From then on it only copies
 * bytes, and the two peers treat the result like any connection, with TLS of their own.
 */

import { connect, type Socket, type TcpNetConnectOpts } from "node:net";
import { meetingBytes, meetingNameOf, meetingPreamble } from "../../wire/meeting.js";
import { sharedLookup } from "../addresses/shared-lookup.js";

/** A meeting is given up if its sockets have not come within this time. */
const waitMs = 3_000;
/** Limit for the sockets that wait, and for the meetings that were announced. Beyond it, the oldest goes. */
const waitingMax = 256;

/** One side of a meeting at this relay. */
interface Guest {
  readonly socket: Socket;
  readonly timer: NodeJS.Timeout;
  /** Undefined until all of it has come. */
  name: string | undefined;
}

/** The meetings of one driver: those that it hosts, and those that it goes to. */
export class Meetings {
  readonly #sockets = new Set<Socket>();
  /** Oldest first. */
  readonly #guests = new Set<Guest>();
  /** Meetings that a member has asked for, on a link that proves who it is. Strangers get no others. */
  readonly #announced = new Set<string>();
  readonly #joined = new Map<Socket, Socket>();
  #isUnref = false;

  /** Sockets that are no connection of the driver. */
  get size(): number {
    return this.#sockets.size;
  }

  /** A member has asked this relay for a meeting. Its socket may have come before. */
  host(name: string): void {
    this.#announced.add(name);
    if (this.#announced.size > waitingMax) this.#announced.delete(this.#announced.values().next().value!);
    this.#join(name);
  }

  /** Takes an accepted socket whose first bytes are those of a meeting. */
  receive(socket: Socket, first: Uint8Array): void {
    this.#keep(socket);
    const guest: Guest = { socket, name: undefined, timer: setTimeout(() => socket.destroy(), waitMs).unref() };
    this.#guests.add(guest);
    socket.once("close", () => this.#remove(guest));
    if (this.#guests.size > waitingMax) {
      const oldest = this.#guests.values().next().value!;
      this.#remove(oldest);
      oldest.socket.destroy();
    }
    let held: Uint8Array = new Uint8Array(0);
    const take = (bytes: Uint8Array) => {
      held = Buffer.concat([held, bytes]);
      if (held.length < meetingBytes) return;
      socket.off("data", take).pause();
      if (held.length > meetingBytes) socket.unshift(held.subarray(meetingBytes));
      guest.name = meetingNameOf(held);
      this.#join(guest.name);
    };
    socket.on("data", take).resume();
    take(first);
  }

  /**
   * Goes to a meeting at a relay.
   *
   * @param speaksFirst - whether this side begins the connection. The other side waits for its first bytes
   * @param done - gets the socket, which the caller then owns, or the error
   */
  visit(relay: TcpNetConnectOpts, name: string, speaksFirst: boolean, done: (result: Socket | Error) => void): void {
    const socket = connect({ ...relay, lookup: sharedLookup(relay.port), allowHalfOpen: true }).setNoDelay(true);
    let failure: Error = Object.assign(new Error("the other peer did not connect to the relay"), { code: "ETIMEDOUT" });
    const timer = setTimeout(() => socket.destroy(), waitMs).unref();
    const ended = () => socket.destroy();
    const closed = () => {
      clearTimeout(timer);
      done(failure);
    };
    const met = () => {
      clearTimeout(timer);
      this.#sockets.delete(socket);
      done(socket.off("end", ended).off("close", closed));
    };
    this.#keep(socket);
    socket.on("end", ended).on("close", closed);
    socket.on("error", (error) => {
      failure = error;
    });
    socket.write(meetingPreamble(name), (error) => {
      if (!error && speaksFirst && !socket.destroyed) met();
    });
    if (speaksFirst) return;
    socket.once("data", (first: Uint8Array) => {
      socket.pause().unshift(first);
      met();
    });
  }

  /** Stops or continues the copying, as if the process did. */
  setFrozen(isFrozen: boolean): void {
    for (const [from, to] of this.#joined) isFrozen ? from.unpipe(to) : from.pipe(to);
  }

  unref(): void {
    this.#isUnref = true;
    for (const socket of this.#sockets) socket.unref();
  }

  destroy(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #join(name: string): void {
    const [one, other] = [...this.#guests].filter((guest) => guest.name === name && !guest.socket.destroyed);
    if (one === undefined || other === undefined || !this.#announced.delete(name)) return;
    this.#copy(one, other.socket);
    this.#copy(other, one.socket);
  }

  #copy(guest: Guest, to: Socket): void {
    const from = guest.socket;
    this.#remove(guest);
    this.#joined.set(from, to);
    from.pipe(to);
    from.once("close", (hadError) => {
      this.#joined.delete(from);
      if (hadError || !from.readableEnded) to.destroy();
    });
  }

  #remove(guest: Guest): void {
    clearTimeout(guest.timer);
    this.#guests.delete(guest);
  }

  #keep(socket: Socket): void {
    this.#sockets.add(socket);
    if (this.#isUnref) socket.unref();
    // 'close' follows each error.
    socket.on("error", () => {}).once("close", () => this.#sockets.delete(socket));
  }
}
