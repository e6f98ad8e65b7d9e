/** Runs one connection's `StreamRepair` on real sockets: it has the keys, the address, the last bytes and the timer. */

import type { RemoteInfo } from "node:dgram";
import type { Socket } from "node:net";
import { type Datagram, StreamRepair, tailMaxBytes } from "../../../protocol/core/links/stream-repair.ts";
import { canonicalIp } from "../../../protocol/core/model/address.ts";
import { never } from "../../../protocol/core/timing/timers.ts";
import { decodeDatagram, encodeDatagram, fieldBytes } from "../../../protocol/wire/native/datagrams.ts";
import { isolatedTimeout } from "../platform/async-context.ts";
import { inNextTurn } from "../platform/next-turn.ts";
import { connectionIdOf, DatagramCipher } from "./cipher.ts";
import type { DatagramSocket } from "./datagram-socket.ts";

/**
 * The datagrams that accompany one TCP connection, from its first byte until its socket closes.
 *
 * Datagrams go only to the IP that TCP is connected to, so no peer can direct them at a third party. The side that has
 * dialed sends them to the dialed port. The other side learns the port from them, because a NAT may have chosen it.
 */
export class DatagramPath {
  /** The body of the frame with which this side offers to take datagrams. */
  readonly offer: Buffer;
  readonly #datagrams: DatagramSocket;
  readonly #socket: Socket;
  readonly #isInbound: boolean;
  readonly #take: (bytes: Uint8Array) => void;
  readonly #repair: StreamRepair;
  readonly #incoming: DatagramCipher;
  #outgoing: DatagramCipher | undefined;
  readonly #ip: string;
  #port: number | undefined;
  /** The last bytes written. Each is at its offset modulo the length. */
  readonly #tail = new Uint8Array(tailMaxBytes);
  #written = 0;
  #timer: NodeJS.Timeout | undefined;
  #timerAt = never;

  /** @param take - gets the incoming stream in order, from whichever source has had each byte first */
  constructor(datagrams: DatagramSocket, socket: Socket, isInbound: boolean, take: (bytes: Uint8Array) => void) {
    this.#datagrams = datagrams;
    this.#socket = socket;
    this.#isInbound = isInbound;
    this.#take = take;
    this.#ip = socket.remoteAddress!;
    if (!isInbound) this.#port = socket.remotePort;
    this.#repair = new StreamRepair((datagram) => this.#send(datagram), datagrams.watch);
    this.offer = datagrams.offer((packet, from) => this.#receive(packet, from));
    this.#incoming = new DatagramCipher(this.offer);
    socket.once("close", () => {
      datagrams.withdraw(this.offer);
      this.#repair.close();
      clearTimeout(this.#timer);
    });
  }

  /** The other side's offer has arrived. Only the first counts, because packet numbers must not start over. */
  accept(offer: Uint8Array): void {
    if (this.#outgoing !== undefined || this.#socket.destroyed) return;
    const theirs = Buffer.from(offer);
    this.#outgoing = new DatagramCipher(theirs);
    this.#repair.open(performance.now(), connectionIdOf(theirs) + connectionIdOf(this.offer), !this.#isInbound);
  }

  /** These bytes were written to the socket. */
  wrote(pieces: readonly Uint8Array[]): void {
    const before = this.#written;
    for (const piece of pieces) {
      this.#written += piece.length;
      const kept = piece.length > tailMaxBytes ? piece.subarray(-tailMaxBytes) : piece;
      const at = (this.#written - kept.length) % tailMaxBytes;
      if (at + kept.length <= tailMaxBytes) this.#tail.set(kept, at);
      else {
        this.#tail.set(kept.subarray(0, tailMaxBytes - at), at);
        this.#tail.set(kept.subarray(tailMaxBytes - at));
      }
    }
    const now = performance.now();
    this.#repair.wrote(now, this.#written - before);
    this.#setTimer(now);
  }

  /** The socket has delivered these bytes. */
  read(bytes: Uint8Array): void {
    const [now, before] = [performance.now(), this.#repair.taken];
    this.#repair.read(now, bytes.length);
    this.#continue(now, before, bytes);
  }

  /** Passes on the end of `bytes` by which the stream has grown. */
  #continue(now: number, takenBefore: number, bytes: Uint8Array): void {
    this.#setTimer(now);
    const fresh = this.#repair.taken - takenBefore;
    if (fresh > 0) this.#take(fresh === bytes.length ? bytes : bytes.subarray(-fresh));
  }

  /** A paused socket holds bytes back on purpose, so they are not lost, and datagrams must not bring them either. */
  get #isFlowing(): boolean {
    return !this.#socket.destroyed && !this.#socket.isPaused() && this.#socket.readableLength === 0;
  }

  #receive(packet: Buffer, from: RemoteInfo): void {
    const expected = this.#incoming.lastNumber + 1;
    const content = this.#incoming.open(packet);
    const datagram = content && decodeDatagram(content);
    if (datagram === undefined) return;
    if (this.#isInbound && from.port > 0 && canonicalIp(from.address) === canonicalIp(this.#ip)) this.#port = from.port;
    // A NAT or firewall drops datagrams for a dialer that has been silent, so only the other side can infer a loss.
    if (this.#isInbound && this.#incoming.lastNumber > expected) this.#datagrams.watch.onLoss(performance.now());
    const handle = (): void => {
      if (!this.#isFlowing) return;
      const [now, before] = [performance.now(), this.#repair.taken];
      this.#repair.receive(now, datagram);
      this.#continue(now, before, content!.subarray(fieldBytes));
    };
    // Sockets are read in any order. Only after the next poll is it certain that TCP has not brought the same bytes.
    if (datagram.kind === "repeat" && datagram.offset + datagram.length > this.#repair.taken)
      setImmediate(inNextTurn, handle);
    else handle();
  }

  #send(datagram: Datagram): void {
    if (this.#port === undefined || !this.#isFlowing) return;
    const content = encodeDatagram(datagram);
    for (let i = 0; i < datagram.length; i++)
      content[fieldBytes + i] = this.#tail[(datagram.offset + i) % tailMaxBytes]!;
    const packet = this.#outgoing!.seal(content);
    if (packet !== undefined) this.#datagrams.send(packet, this.#ip, this.#port);
  }

  #setTimer(now: number): void {
    const { nextWake } = this.#repair;
    if (nextWake === this.#timerAt || (nextWake > this.#timerAt && nextWake !== never)) return;
    // Node.js frees a cleared timer's internal list only if the timer is referenced, and would otherwise still wake up.
    clearTimeout(this.#timer?.ref());
    this.#timerAt = nextWake;
    // After a stall, timers run before sockets are read, and the ack may have arrived.
    if (nextWake !== never)
      this.#timer = isolatedTimeout(() => inNextTurn(this.#wake), Math.max(1, Math.ceil(nextWake - now)));
  }

  readonly #wake = (): void => {
    const now = performance.now();
    clearTimeout(this.#timer);
    this.#timerAt = never;
    this.#repair.wake(now);
    this.#setTimer(now);
  };
}
