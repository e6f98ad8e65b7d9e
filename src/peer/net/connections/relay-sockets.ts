/**
 * Connects two peers that can't dial each other through a third, the relay.
 *
 * Both dial the relay and send the same name, which identifies their *meeting*. The relay pairs the two sockets, and
 * from then on only copies bytes. The peers treat the result like any connection, with end-to-end TLS.
 */

import { connect, type Socket, type TcpNetConnectOpts } from "node:net";
import { meetingBytes, meetingNameOf, meetingPreamble } from "../../../protocol/wire/meeting.ts";
import { sharedLookup } from "../addresses/shared-lookup.ts";

/** A meeting is given up if its sockets have not come within this time. */
const waitMs = 3_000;
/** Limit for the sockets that wait, and for the meetings that were announced. Beyond it, the oldest is dropped. */
const waitingMax = 256;

/** A socket at this relay that is waiting for its counterpart. */
interface WaitingSocket {
  readonly socket: Socket;
  readonly timer: NodeJS.Timeout;
  /** The meeting's name. Undefined until the whole preamble has arrived. */
  name: string | undefined;
}

/**
 * The sockets of relayed connections, both as the relay and as an endpoint that is still connecting.
 *
 * At the relay, a socket sends its preamble, waits, and is then paired or times out. Two sockets are paired only if a
 * member has announced their meeting, and each announcement is used once.
 *
 * Specification: docs/internals/protocol/connections.md, "Relayed connections".
 */
export class RelaySockets {
  readonly #sockets = new Set<Socket>();
  /** The waiting sockets, oldest first. */
  readonly #waiters = new Set<WaitingSocket>();
  /**
   * Meetings that members have requested over established links. Only these are paired, so this is not an open relay.
   */
  readonly #announced = new Set<string>();
  readonly #paired = new Map<Socket, Socket>();
  #isUnref = false;

  /** Number of sockets held here, which are not in the driver's connection table. */
  get size(): number {
    return this.#sockets.size;
  }

  /** Records that a member has asked this relay for a meeting. The meeting's sockets may already be waiting. */
  host(name: string): void {
    this.#announced.add(name);
    if (this.#announced.size > waitingMax) this.#announced.delete(this.#announced.values().next().value!);
    this.#pair(name);
  }

  /** Takes an accepted socket whose first bytes are those of a meeting. */
  receive(socket: Socket, first: Uint8Array): void {
    this.#track(socket);
    const waiter: WaitingSocket = {
      socket,
      name: undefined,
      timer: setTimeout(() => socket.destroy(), waitMs).unref(),
    };
    this.#waiters.add(waiter);
    socket.once("close", () => this.#remove(waiter));
    if (this.#waiters.size > waitingMax) {
      const oldest = this.#waiters.values().next().value!;
      this.#remove(oldest);
      oldest.socket.destroy();
    }
    let held: Uint8Array = new Uint8Array(0);
    const take = (bytes: Uint8Array) => {
      held = Buffer.concat([held, bytes]);
      if (held.length < meetingBytes) return;
      socket.off("data", take).pause();
      if (held.length > meetingBytes) socket.unshift(held.subarray(meetingBytes));
      waiter.name = meetingNameOf(held);
      this.#pair(waiter.name);
    };
    socket.on("data", take).resume();
    take(first);
  }

  /**
   * Connects to a relay as one endpoint of a meeting.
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
    const onReady = () => {
      clearTimeout(timer);
      this.#sockets.delete(socket);
      done(socket.off("end", ended).off("close", closed));
    };
    this.#track(socket);
    socket.on("end", ended).on("close", closed);
    socket.on("error", (error) => {
      failure = error;
    });
    socket.write(meetingPreamble(name), (error) => {
      if (!error && speaksFirst && !socket.destroyed) onReady();
    });
    if (speaksFirst) return;
    socket.once("data", (first: Uint8Array) => {
      socket.pause().unshift(first);
      onReady();
    });
  }

  /** Pauses or resumes relaying, to simulate a frozen process. */
  setFrozen(isFrozen: boolean): void {
    for (const [from, to] of this.#paired) isFrozen ? from.unpipe(to) : from.pipe(to);
  }

  unref(): void {
    this.#isUnref = true;
    for (const socket of this.#sockets) socket.unref();
  }

  destroy(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #pair(name: string): void {
    const [one, other] = [...this.#waiters].filter((waiter) => waiter.name === name && !waiter.socket.destroyed);
    if (one === undefined || other === undefined || !this.#announced.delete(name)) return;
    this.#copy(one, other.socket);
    this.#copy(other, one.socket);
  }

  #copy(waiter: WaitingSocket, to: Socket): void {
    const from = waiter.socket;
    this.#remove(waiter);
    this.#paired.set(from, to);
    from.pipe(to);
    from.once("close", (hadError) => {
      this.#paired.delete(from);
      if (hadError || !from.readableEnded) to.destroy();
    });
  }

  #remove(waiter: WaitingSocket): void {
    clearTimeout(waiter.timer);
    this.#waiters.delete(waiter);
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    if (this.#isUnref) socket.unref();
    // 'close' follows each error.
    socket.on("error", () => {}).once("close", () => this.#sockets.delete(socket));
  }
}
