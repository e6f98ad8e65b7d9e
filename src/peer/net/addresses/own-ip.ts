/**
 * The IP at which others reach a peer that listens on all interfaces: the local end of the route to them.
 *
 * The first connection to another machine reveals that IP. From then on, the system is asked regularly for the route to
 * that machine. Connections with other local ends change nothing, so a machine with several networks keeps one address.
 */

import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { isIP } from "node:net";
import { canonicalIp, isLoopback } from "../../../protocol/core/model/address.ts";
import { isolated } from "../platform/async-context.ts";
import { netDenial } from "../platform/permissions.ts";
import { knownInterfaces } from "./interfaces.ts";
import { isBridgeIp, isEverywhere, isLocalIp, likelyIp } from "./socket-address.ts";

const discardPort = 9;
/** An IP change must be noticed before the neighbors suspect this peer, which takes them at least two seconds. */
const pollIntervalMs = 500;
/** Without a route to watch, the IP is guessed again from the interface list once in this many polls. */
const guessEvery = 10;

/** The two ends of a connection. */
export interface Ends {
  readonly localAddress?: string | undefined;
  readonly remoteAddress?: string | undefined;
}

/**
 * Tracks one peer's IP. It starts as a guess, and then follows the route to a reference machine. If both that route and
 * the IP disappear, the next connection provides a new reference.
 *
 * Specification: docs/internals/protocol/connections.md, "Address changes".
 */
export class OwnIp {
  #ip: string;
  readonly #isIPv4Only: boolean;
  readonly #onChange: (ip: string, before: string) => void;
  readonly #timer: NodeJS.Timeout;
  /** The remote IP whose route is watched. Undefined while the local IP is a guess. */
  #reference: string | undefined;
  #hasRoute = false;
  /** Whether any connection has used this local IP. */
  #isUsed = false;
  #guess: string;
  #polls = 0;
  #isStopped = false;

  /** @param onChange - never called during a call of the core */
  constructor(guess: string, isIPv4Only: boolean, onChange: (ip: string, before: string) => void) {
    this.#ip = this.#guess = guess;
    this.#isIPv4Only = isIPv4Only;
    this.#onChange = onChange;
    this.#timer = isolated(() => setTimeout(() => this.#poll(), pollIntervalMs).unref());
  }

  /** A connection to a peer or seed is up, and has not carried a hello yet. */
  connected({ localAddress = "", remoteAddress = "" }: Ends): void {
    const [local, remote] = [canonicalIp(localAddress), canonicalIp(remoteAddress)];
    if (local === undefined || remote === undefined || !this.#isUsable(local)) return;
    if (local !== this.#ip && (this.#hasRoute || isBridgeIp(local))) return;
    // A connection within this machine says nothing about routes, so it may only replace a guess that was never used.
    if (local === remote && local !== this.#ip && this.#isUsed) return;
    if (local !== remote && !this.#hasRoute) {
      this.#reference = remote;
      this.#hasRoute = true;
    }
    this.#isUsed = true;
    this.#setIp(local);
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  #poll(): void {
    this.#timer.refresh();
    const reference = this.#reference;
    if (reference !== undefined) {
      void routeTo(reference).then((local) => {
        if (reference !== this.#reference) return;
        const isKnown = local !== undefined && this.#isUsable(local);
        // If the route is unknown, keep the IP while an interface has it. After that, the next connection decides.
        this.#hasRoute = isKnown || isLocalIp(this.#ip) || knownInterfaces() === undefined;
        this.#isUsed &&= this.#hasRoute;
        if (isKnown) this.#setIp(local);
      });
    } else if (++this.#polls % guessEvery === 0) {
      const guess = likelyIp();
      if (guess === this.#guess) return;
      this.#guess = guess;
      this.#isUsed = false;
      this.#setIp(guess);
    }
  }

  #isUsable(ip: string): boolean {
    return !isLoopback(ip) && !isEverywhere(ip) && !(this.#isIPv4Only && isIP(ip) === 6);
  }

  #setIp(ip: string): void {
    const before = this.#ip;
    this.#ip = ip;
    if (ip !== before && !this.#isStopped) this.#onChange(ip, before);
  }
}

/**
 * The local IP of the route to a remote IP. It is found by connecting a UDP socket, which sends nothing. Undefined if
 * there is no route, or if the runtime or a sandbox forbids such a socket, as Deno's permissions can. The peer's IP
 * then changes only when the old one has disappeared from the interfaces.
 */
async function routeTo(ip: string): Promise<string | undefined> {
  let socket: Socket | undefined;
  try {
    if (netDenial(isIP(ip) === 6 ? "::" : "0.0.0.0", 0, "optional") ?? netDenial(ip, discardPort, "optional"))
      return undefined;
    socket = createSocket(isIP(ip) === 6 ? "udp6" : "udp4").unref();
    // Without `exclusive`, a worker of `node:cluster` would ask its primary for a shared socket.
    await Promise.all([once(socket, "listening"), socket.bind({ port: 0, exclusive: true })]);
    await Promise.all([once(socket, "connect"), socket.connect(discardPort, ip)]);
    return canonicalIp(socket.address().address);
  } catch {
    return undefined;
  } finally {
    socket?.close();
  }
}
