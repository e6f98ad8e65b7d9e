/** The UDP socket of a peer. It has the number of the listening TCP port, so one rule of a firewall can open both. */

import { randomBytes } from "node:crypto";
import type { RemoteInfo, Socket } from "node:dgram";
import { type AddressInfo, isIPv4 } from "node:net";
import { LossWatch } from "../../../protocol/core/links/loss-watch.ts";
import { offerBytes } from "../../../protocol/wire/native/datagrams.ts";
import { netDenial } from "../platform/permissions.ts";
import { connectionIdOf, isPlausible } from "./cipher.ts";

/** Takes the packets that name its connection ID. Nothing else about them has been checked but their size. */
export type PacketListener = (packet: Buffer, from: RemoteInfo) => void;

/** Passes each packet to its connection. A packet for no connection is dropped without an answer. */
export class DatagramSocket {
  readonly watch = new LossWatch();
  readonly #listeners = new Map<number, PacketListener>();
  #socket: Socket | undefined;
  #isIpv6 = false;
  #isListening = false;

  /** False until {@link listen} has succeeded. Connections that open meanwhile use TCP alone. */
  get isListening(): boolean {
    return this.#isListening;
  }

  /** A peer works without datagrams, so nothing is reported if the port is taken or the runtime denies it. */
  listen({ address, family, port }: AddressInfo): void {
    this.#isIpv6 = family === "IPv6";
    // All addresses are IPs, and the default lookup would delay each datagram by a tick.
    const lookup = (ip: string, _: unknown, done: (error: null, ip: string, family: number) => void): void =>
      done(null, ip, this.#isIpv6 ? 6 : 4);
    // A peer on loopback never loads the module.
    const socket = process
      .getBuiltinModule("node:dgram")
      .createSocket({ type: this.#isIpv6 ? "udp6" : "udp4", lookup });
    socket.on("message", (packet, from) => {
      if (isPlausible(packet)) this.#listeners.get(connectionIdOf(packet))?.(packet, from);
    });
    // An error after the bind concerns a single datagram, which is then lost.
    socket.on("error", () => this.#isListening || this.close());
    socket.on("listening", () => {
      this.#isListening = true;
    });
    this.#socket = socket;
    try {
      socket.bind({ address, port, exclusive: true }).unref();
    } catch {
      this.close();
    }
  }

  /** Makes up an offer, and passes the packets for it to the listener until {@link withdraw}. */
  offer(listener: PacketListener): Buffer {
    let offer: Buffer;
    do offer = randomBytes(offerBytes);
    while (this.#listeners.has(connectionIdOf(offer)));
    this.#listeners.set(connectionIdOf(offer), listener);
    return offer;
  }

  withdraw(offer: Buffer): void {
    this.#listeners.delete(connectionIdOf(offer));
  }

  send(packet: Buffer, ip: string, port: number): void {
    const to = this.#isIpv6 && isIPv4(ip) ? `::ffff:${ip}` : ip;
    // At a terminal, Deno would stop the process to ask for an address that it was not allowed.
    if (netDenial(to, port, "optional") === undefined) this.#socket?.send(packet, port, to);
  }

  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
    this.#isListening = false;
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
