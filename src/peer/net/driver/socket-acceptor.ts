/** The inbound side of a driver: turns accepted sockets into links. */

import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Dialect } from "../../../protocol/core/effects.ts";
import type { Address } from "../../../protocol/core/model/address.ts";
import type { LocalLoad } from "../../../protocol/core/timing/local-load.ts";
import { distrustNotice } from "../../../protocol/wire/native.ts";
import { remoteAddress } from "../addresses/socket-address.ts";
import type { Connection } from "../connections/connection.ts";
import { endWith } from "../connections/end-with.ts";
import type { Refusal } from "../connections/refusals.ts";
import { type DetectionOwner, ProtocolDetection } from "../handshakes/protocol-detection.ts";
import { TlsAcceptor, type TlsAcceptorOwner } from "../handshakes/tls-acceptor.ts";
import { now } from "../platform/clock.ts";
import type { Proof } from "../security/security.ts";
import type { DriverContext } from "./context.ts";
import type { CoreLoop } from "./core-loop.ts";
import type { LinkEvents } from "./link-events.ts";

/**
 * One port serves all protocols. The dialer speaks first, so a socket waits in {@link ProtocolDetection} for its first
 * bytes. It then becomes a link, begins a TLS handshake, is relayed, or is refused.
 *
 * The core learns of a socket only when its dialect is known and its TLS handshake, if any, has been verified.
 *
 * Specification: docs/internals/protocol/README.md, "Preamble", and security.md, "TLS".
 */
export class SocketAcceptor implements DetectionOwner, TlsAcceptorOwner {
  readonly #context: DriverContext;
  readonly #loop: Readonly<CoreLoop>;
  readonly #links: LinkEvents;
  /** Undefined if only the classic dialect is enabled. */
  readonly #detection: ProtocolDetection | undefined;
  /** Undefined without a secret or certificate. */
  readonly #tlsAcceptor: TlsAcceptor | undefined;

  constructor(context: DriverContext, load: LocalLoad) {
    this.#context = context;
    this.#loop = context.loop;
    this.#links = context.links;
    const { security, dialects, undecidedMax = 256, undecidedLifeMs = 3_000 } = context.options;
    if (security !== undefined) this.#tlsAcceptor = new TlsAcceptor(security, this, load);
    if (dialects?.includes("native")) {
      this.#detection = new ProtocolDetection(this, { undecidedMax, undecidedLifeMs }, load);
    }
  }

  /** Number of sockets whose protocol is not known yet. */
  get undetected(): number {
    return this.#detection?.size ?? 0;
  }

  /** When {@link expire} is due; `Infinity` if no socket is waiting. */
  get next(): number {
    return Math.min(
      this.#detection?.next ?? Number.POSITIVE_INFINITY,
      this.#tlsAcceptor?.next ?? Number.POSITIVE_INFINITY,
    );
  }

  expire(at: number): void {
    this.#detection?.expire(at);
    this.#tlsAcceptor?.expire(at);
  }

  destroyUndetected(): void {
    this.#detection?.clear();
  }

  /** Destroys all inbound TLS sockets, including those of established links. */
  destroyEncrypted(): void {
    this.#tlsAcceptor?.destroy();
  }

  accept(socket: Socket): void {
    if (this.#context.table.isUnref) socket.unref();
    this.#context.faults.run(() => {
      const remote = remoteAddress(socket);
      if (remote === undefined || this.#loop.isStopped) socket.destroy();
      else if (this.#detection === undefined) this.#establish(socket, remote, "classic");
      else {
        this.#detection.add(socket, remote, now());
        // A relayed socket is handed over paused.
        socket.resume();
        this.#loop.onDeadlineStarted();
      }
    });
  }

  onDetected(socket: Socket, remote: Address, dialect: Dialect | "tls" | "meeting", first: Uint8Array): void {
    if (this.#context.faults.isFrozen) socket.pause();
    this.#context.faults.run(() => this.#route(socket, remote, dialect, first));
  }

  onAuthenticated(socket: TLSSocket, remote: Address, proof: Proof): void {
    if (this.#loop.isStopped) socket.destroy();
    else if (this.#context.faults.isFrozen) this.#context.faults.run(() => this.onAuthenticated(socket, remote, proof));
    else this.#establish(socket, remote, "native", proof);
  }

  onRefusal(refusal: Refusal): void {
    this.#links.onRefusal(refusal);
  }

  #route(socket: Socket, remote: Address, dialect: Dialect | "tls" | "meeting", first: Uint8Array): void {
    const { dialects, security, acceptsPlain } = this.#context.options;
    const isPlain = dialect === "native" && security !== undefined;
    if (dialect === "meeting") this.#context.relays.receive(socket, first);
    else if (dialect === "tls" && this.#tlsAcceptor !== undefined) {
      this.#tlsAcceptor.answer(socket, remote, first);
      this.#loop.onDeadlineStarted();
    } else if (dialect !== "tls" && dialects?.includes(dialect) && (!isPlain || acceptsPlain)) {
      this.#establish(socket, remote, dialect).take(first);
    } else {
      this.#links.onRefusal({
        remote,
        why: isPlain ? "not-encrypted" : dialect === "tls" ? "encrypted" : "not-spoken",
      });
      if (isPlain || dialect === "tls") endWith(socket, distrustNotice());
      else socket.destroy();
    }
  }

  #establish(socket: Socket, remote: Address, dialect: Dialect, proof?: Proof): Connection {
    if (dialect === "native") this.#context.ownIp?.connected(socket);
    const connection = this.#links.open(this.#context.table.nextLink(), socket, remote, dialect, true);
    if (proof !== undefined) connection.authenticate(proof);
    if (dialect === "classic") this.#context.deadlines.startLifetime(connection, now());
    this.#links.onUp(connection);
    this.#loop.onDeadlineStarted();
    return connection;
  }
}
