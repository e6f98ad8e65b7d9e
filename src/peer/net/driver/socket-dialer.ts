/** The outbound side of a driver: turns the core's dials into links. */

import { type Server, Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Dialect, LinkId } from "../../../protocol/core/effects.ts";
import { type Address, isLoopback, joinAddress, splitAddress } from "../../../protocol/core/model/address.ts";
import { distrustNotice } from "../../../protocol/wire/native.ts";
import { lookupOthers } from "../addresses/lookup-others.ts";
import { downReasonOf, isLocalIp, leadsBack, localAddressFor } from "../addresses/socket-address.ts";
import type { Connection } from "../connections/connection.ts";
import { endWith } from "../connections/end-with.ts";
import { TlsHandshakes } from "../handshakes/tls-handshakes.ts";
import { isolated } from "../platform/async-context.ts";
import { now } from "../platform/clock.ts";
import { systemRandom } from "../platform/random.ts";
import type { Security } from "../security/security.ts";
import { type DriverContext, keepAliveMs } from "./context.ts";
import type { CoreLoop } from "./core-loop.ts";
import type { LinkEvents } from "./link-events.ts";

/**
 * A dial may first wait for a relay, or behind another TLS handshake with the same address. It then connects, completes
 * TLS if there is a secret or certificate, and comes up.
 *
 * The core gets the link id at once, and the outcome in a later input, unless it has closed the link by then.
 *
 * Specification: docs/internals/protocol/connections.md, "Handshake" and "Relayed connections".
 */
export class SocketDialer {
  readonly #context: DriverContext;
  readonly #loop: Readonly<CoreLoop>;
  readonly #links: LinkEvents;
  /** Used to skip this process's own address when a name resolves to several. */
  readonly #server: Pick<Server, "address">;
  readonly #random = systemRandom();
  readonly #handshakes = new TlsHandshakes();
  /** Relayed dials that have no socket yet, and that the core has not closed. */
  readonly #awaitingRelay = new Set<LinkId>();

  constructor(context: DriverContext, server: Pick<Server, "address">) {
    this.#context = context;
    this.#loop = context.loop;
    this.#links = context.links;
    this.#server = server;
  }

  dial(address: Address, dialect: Dialect): LinkId {
    const link = this.#context.table.nextLink();
    isolated(() =>
      this.#connect(link, address, dialect, dialect === "native" ? this.#context.options.security : undefined),
    );
    return link;
  }

  dialThroughRelay(relay: Address, name: string): LinkId {
    const link = this.#context.table.nextLink();
    this.#awaitingRelay.add(link);
    this.connectToRelay(relay, name, true, (relayed) => {
      const at = this.#loop.isStopped ? 0 : this.#loop.inputTime();
      const isWanted = this.#awaitingRelay.delete(link) && !this.#loop.isStopped;
      if (!(relayed instanceof Error)) {
        if (isWanted) this.#connect(link, relay, "native", this.#context.options.security, relayed);
        else relayed.destroy();
      } else if (isWanted) {
        this.#loop.core.linkDown(at, link, downReasonOf(relayed));
        this.#loop.flush();
      }
    });
    return link;
  }

  /** Opens this side of a relayed connection. `done` is never called synchronously. */
  connectToRelay(relay: Address, name: string, speaksFirst: boolean, done: (relayed: Socket | Error) => void): void {
    const { ip, port } = splitAddress(this.#context.options.reroute?.(relay) ?? relay);
    const to = { host: ip, port, ...localAddressFor(ip, this.#context.options.localIp) };
    const report = (relayed: Socket | Error) => this.#context.faults.run(() => done(relayed));
    if (this.#isForbidden(ip))
      process.nextTick(report, new Error("this peer was given no secret, so it connects only to this machine"));
    else
      isolated(() =>
        this.#context.relays.visit(
          { ...to, keepAlive: true, keepAliveInitialDelay: keepAliveMs },
          name,
          speaksFirst,
          report,
        ),
      );
  }

  /** The core has closed a link, which may still be waiting for a socket. */
  cancel(link: LinkId): void {
    this.#handshakes.cancel(link);
    this.#awaitingRelay.delete(link);
  }

  /** Whether the connection is in a TLS handshake that another dial could take over. */
  isHandshaking(connection: Connection): boolean {
    return this.#handshakes.isUnderWay(connection);
  }

  /**
   * Called when a handshake has ended. The first dial that was queued behind it now connects, and the other dials queue
   * behind that dial.
   */
  dialQueued(connection: Connection): void {
    this.#context.faults.run(() => {
      if (this.#loop.isStopped) return;
      const [link, ...others] = this.#handshakes.end(connection);
      if (link === undefined) return;
      this.#connect(link, connection.remote, "native", this.#context.options.security);
      this.#handshakes.handOver(this.#context.table.byLink.get(link)!, others);
    });
  }

  /** @param relayed - a socket that already leads to the other side, through the relay at `address` */
  #connect(link: LinkId, address: Address, dialect: Dialect, security: Security | undefined, relayed?: Socket): void {
    if (security !== undefined && relayed === undefined && this.#handshakes.queue(address, link)) return;
    const { ip, port } = splitAddress(this.#context.options.reroute?.(address) ?? address);
    const lookup = lookupOthers(
      port,
      this.#random,
      (found) => leadsBack(this.#server.address(), found, port),
      (ips) => this.#onResolved(address, ips),
    );
    const to = { host: ip, port, lookup, ...localAddressFor(ip, this.#context.options.localIp) };
    const isCut = relayed === undefined && this.#context.faults.isCut(port);
    // `tls.connect` normally creates its own socket and dials at once. If fault injection has cut the path, give it a
    // socket that dials only after the path is repaired.
    const isOwnSocket = security === undefined || isCut;
    const plain =
      relayed ?? (isOwnSocket ? new Socket({ allowHalfOpen: true }).setNoDelay(dialect === "native") : undefined);
    const socket = security?.dial(plain === undefined ? to : { socket: plain }) ?? plain!;
    const connection = this.#links.open(link, socket, address, dialect, false);
    const isForbidden = this.#isForbidden(ip);
    if (isForbidden) this.#links.onRefusal({ remote: address, why: "other-machine" });
    if (isForbidden || !this.#context.options.dialects?.includes(dialect)) {
      // With a secret, the classic dialect is off. Otherwise attackers could break encrypted links to force plain text.
      process.nextTick(() => this.#links.onDown(connection, "untrusted"));
      socket.destroy();
      return;
    }
    if (isCut) connection.block(() => (connection.isAttached ? plain!.connect(to) : socket.destroy()));
    else if (relayed === undefined) plain?.connect(to);
    // `unref` must follow `connect`. Until then the socket has no handle, so `unref` would take effect only once the
    // connection is established.
    if (this.#context.table.isUnref) connection.unref();
    this.#context.deadlines.startLifetime(connection, now());
    this.#loop.onDeadlineStarted();
    if (security !== undefined) this.#secure(connection, socket as TLSSocket, security, relayed !== undefined);
    else if (relayed === undefined) socket.once("connect", () => this.#onConnected(connection, socket));
    else this.#onConnected(connection, socket);
  }

  /** Follows the TLS handshake of a dial, and verifies the other side's certificate. */
  #secure(connection: Connection, socket: TLSSocket, security: Security, isRelayed: boolean): void {
    const { link, remote: address, dialect } = connection;
    const { fingerprints } = security;
    if (isRelayed) this.#startTlsDeadline(connection);
    else {
      socket.once("connect", () => {
        this.#handshakes.begin(connection);
        this.#startTlsDeadline(connection);
      });
    }
    socket.once("secureConnect", () => {
      this.#onHandshakeComplete(connection);
      const verdict = security.verify(socket, false, fingerprints);
      if (!("why" in verdict)) {
        connection.authenticate(verdict);
        this.#onConnected(connection, socket);
      } else {
        this.#links.onRefusal({ remote: address, ...verdict });
        // Ends without a reset, so that the other side gets this side's certificate, and can name the cause too.
        this.#links.onDown(connection, "untrusted");
        endWith(socket, distrustNotice());
      }
      this.dialQueued(connection);
    });
    socket.once("error", (error) => {
      if (downReasonOf(error) !== "untrusted") return;
      if (!this.#context.options.acceptsPlain)
        this.#links.onRefusal({ remote: address, why: "handshake-failed", error });
      else if (!isRelayed && connection.isAttached && connection.proof === undefined && !this.#loop.isStopped) {
        // The other side does not encrypt, and that is allowed. For the core, the link stays the same.
        connection.detach();
        this.#connect(link, address, dialect, undefined);
      }
    });
  }

  #startTlsDeadline(connection: Connection): void {
    this.#context.deadlines.startTls(connection, now());
    this.#loop.onDeadlineStarted();
  }

  /** A handshake is complete. If the core has given up on it, the next dial to that address gets the connection. */
  #onHandshakeComplete(connection: Connection): void {
    // Run overdue timers first, because the core may abandon this dial in one of them.
    if (!this.#loop.isStopped && !this.#context.faults.isFrozen) this.#loop.inputTime();
    const link = this.#handshakes.complete(connection);
    if (link === undefined || this.#loop.isStopped) return;
    this.#context.table.reassign(connection, link);
  }

  /** Tells the core all addresses that a name stands for. */
  #onResolved(name: Address, ips: readonly string[]): void {
    if (this.#loop.isStopped || this.#context.faults.isFrozen) return;
    const { port } = splitAddress(name);
    const addresses = ips.map((ip) => joinAddress(ip, port)!);
    this.#loop.call((core, at) => core.resolved?.(at, name, addresses));
  }

  #onConnected(connection: Connection, socket: Socket): void {
    this.#context.faults.dialed(socket, connection.remote);
    this.#context.faults.run(() => {
      if (connection.dialect === "native") {
        socket.setKeepAlive(true, keepAliveMs);
        this.#context.ownIp?.connected(socket);
      }
      if (connection.isAttached) this.#links.onUp(connection);
      else connection.close();
    });
  }

  /** Unless a secret or `insecure` is given, only this machine may be dialed. */
  #isForbidden(ip: string): boolean {
    return this.#context.options.isConfined === true && !isLoopback(ip) && !isLocalIp(ip);
  }
}
