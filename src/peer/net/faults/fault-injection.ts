/** Simulates faults on real sockets, for `hearsay up` and for tests: a frozen process, and cut paths (see wires.ts). */
import type { Socket } from "node:net";
import type { ClassicMessage } from "../../../protocol/core/classic.ts";
import { type Address, splitAddress } from "../../../protocol/core/model/address.ts";
import type { Connection } from "../connections/connection.ts";
import type { Wires } from "./wires.ts";

/** What fault injection needs of a driver. */
export interface FaultTarget {
  /** The listening port, which identifies the driver on its wires. */
  readonly port: number;
  connections(): Iterable<Connection>;
  /** Stops all timers and relayed traffic. */
  suspend(): void;
  /** Undoes {@link suspend}, and runs overdue timers. */
  resume(): void;
  /** Writes what the connections have collected. */
  flush(): void;
}

/**
 * The injected faults of one driver, which is running, frozen or stopped. Events that occur while it is frozen are
 * replayed in order by {@link thaw}.
 */
export class FaultInjection {
  /** Read for each input, so it has no getter. Other classes hold a `Readonly<FaultInjection>`. */
  isFrozen = false;
  readonly #target: FaultTarget;
  readonly #wires: Wires | undefined;
  readonly #deferred: (() => void)[] = [];
  #isStopped = false;

  constructor(target: FaultTarget, wires: Wires | undefined) {
    this.#target = target;
    this.#wires = wires;
    wires?.attach(target.port, () => this.#applyCuts());
  }

  /**
   * Stops the driver like a process after SIGSTOP: it reads and writes nothing, runs no timers, and does not answer new
   * connections. The core must not be called until {@link thaw}.
   */
  freeze(): void {
    if (this.#isStopped || this.isFrozen) return;
    this.isFrozen = true;
    this.#target.suspend();
    for (const connection of this.#target.connections()) connection.block();
  }

  /** Continues after {@link freeze}. The time in between has passed for the driver, too. */
  thaw(): void {
    if (!this.isFrozen) return;
    this.isFrozen = false;
    // The timer runs first. It is late, which shows the core that all unread bytes may be old.
    this.#target.resume();
    this.#applyCuts();
    this.#target.flush();
    for (const event of this.#deferred.splice(0)) this.run(event);
  }

  /** Handles an event now, or after {@link thaw} if the driver is frozen. */
  run(event: () => void): void {
    if (this.isFrozen) this.#deferred.push(event);
    else event();
  }

  /** Whether the path to the program that listens on `port` is cut. */
  isCut(port: number | undefined): boolean {
    return this.#wires?.isCut(this.#target.port, port) === true;
  }

  /** A dial has connected. Lets the other side find out which program it comes from. */
  dialed(socket: Socket, remote: Address): void {
    const wires = this.#wires;
    if (wires === undefined) return;
    const { localPort } = socket;
    if (localPort === undefined) return;
    const to = splitAddress(remote).port;
    wires.tap?.dialed(this.#target.port, localPort, to);
    wires.dialed(localPort, this.#target.port, to);
  }

  /** Shows classic texts to the wiretap, before the core gets them. */
  tapTexts({ isInbound, remote }: Connection, messages: readonly ClassicMessage[]): void {
    const tap = this.#wires?.tap;
    if (tap === undefined) return;
    const toPort = this.#target.port;
    const from = isInbound ? tap.senderOf(remote, toPort) : remote;
    for (const message of messages) tap.onText({ from, toPort, message });
  }

  /** A socket has closed. */
  closed({ isInbound, remote }: Connection): void {
    if (!isInbound || this.#wires === undefined) return;
    this.#wires.tap?.closed(remote, this.#target.port);
    // A dialer that closes writes what it has held back. So the path stays known, and cut, until this side has closed.
    this.#wires.hungUp(splitAddress(remote).port, this.#target.port);
  }

  /** The driver has closed. */
  stop(): void {
    this.#isStopped = true;
    this.#wires?.detach(this.#target.port);
  }

  /** Blocks the connections whose path is cut, and unblocks the others. */
  #applyCuts(): void {
    if (this.isFrozen || this.#isStopped) return;
    for (const connection of this.#target.connections()) {
      const { port } = splitAddress(connection.remote);
      if (this.isCut(connection.isInbound ? this.#wires?.dialerAt(port, this.#target.port) : port)) connection.block();
      else connection.unblock();
    }
  }
}
