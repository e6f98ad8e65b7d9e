/**
 * What connections of both dialects have in common: a socket, and an owner that feeds the core.
 *
 * A *link* is what the core knows. A *connection* is the socket below it. It may outlive the link for a moment, until
 * all sent bytes are out.
 *
 * Where a network runs on one machine, a connection can be blocked, to simulate a broken cable: see wires.ts.
 */

import type { Socket } from "node:net";
import { isLoopbackAddress } from "../../../protocol/classic/loopback.ts";
import type { ClassicMessage } from "../../../protocol/core/classic.ts";
import type { Dialect, DownReason, LinkId } from "../../../protocol/core/effects.ts";
import { type Address, canonicalIp } from "../../../protocol/core/model/address.ts";
import type { Message } from "../../../protocol/core/model/message.ts";
import { outerIpOf } from "../addresses/outer-ip.ts";
import { downReasonOf } from "../addresses/socket-address.ts";
import { isDenial } from "../platform/permissions.ts";
import { warnOnce } from "../platform/process-warning.ts";
import type { Proof } from "../security/security.ts";
import { onBytes } from "./direct-reads.ts";
import type { Refusal } from "./refusals.ts";

/** A message on a link: native or classic, like the dialect of the link. */
export type AnyMessage = Message | ClassicMessage;

/** Receives the events of a connection. Only `onRefusal` can be called during a core input. */
export interface ConnectionOwner {
  /** Messages that arrived together. Feed them to the core while the link {@link Connection.isOpen | is open}. */
  onMessages(from: Connection, messages: readonly AnyMessage[]): void;
  /** The other side will send nothing more. */
  onEnded(connection: Connection): void;
  /** The link is gone. The owner tells the core, if the core still knows the link. */
  onDown(connection: Connection, reason: DownReason): void;
  onClosed(connection: Connection): void;
  onRefusal(refused: Refusal): void;
}

/**
 * One socket, and the link that it carries.
 *
 * It starts *attached* to its link, and is *detached* when the core closes the link or is told that it is down.
 * Messages flow only while it is attached and not aborted. Independently of that, fault injection can *block* it.
 *
 * Specification: docs/internals/protocol/connections.md.
 */
export abstract class Connection {
  readonly remote: Address;
  /** Whether the other side has dialed. */
  readonly isInbound: boolean;
  protected readonly socket: Socket;
  protected isUnref = false;
  #link: LinkId;
  #proof: Proof | undefined;
  #isAttached = true;
  /**
   * Whether this side destroyed the socket during a core input. Inputs can't nest, so the core is notified only when
   * the socket emits `close`.
   */
  #isAborted = false;
  #failure: DownReason | undefined;
  #isBlocked = false;
  /** Delayed until {@link unblock}: the dial, and the report that the socket has closed. */
  #deferredDial: (() => void) | undefined;
  #deferredClose: (() => void) | undefined;

  constructor(
    owner: Pick<ConnectionOwner, "onClosed" | "onDown">,
    socket: Socket,
    link: LinkId,
    remote: Address,
    isInbound: boolean,
  ) {
    this.#link = link;
    this.remote = remote;
    this.isInbound = isInbound;
    this.socket = socket;
    onBytes(socket, this.take.bind(this));
    socket.on("end", () => this.remoteEnded());
    socket.on("error", (error) => {
      this.#failure ??= downReasonOf(error);
      if (isDenial(error)) warnOnce("the runtime denied a connection: --allow-net must cover all peers and seeds");
    });
    socket.on("close", () => {
      const reportClose = () => {
        owner.onClosed(this);
        owner.onDown(this, this.#failure ?? "closed");
      };
      if (this.#isBlocked) this.#deferredClose = reportClose;
      else reportClose();
    });
  }

  abstract readonly dialect: Dialect;

  /** Changes only before the link is up: see {@link reattach}. */
  get link(): LinkId {
    return this.#link;
  }

  /** What the TLS handshake has proven about the other side; undefined without encryption. */
  get proof(): Proof | undefined {
    return this.#proof;
  }

  /** Whether the core uses this link, or is still waiting for its dial. */
  get isAttached(): boolean {
    return this.#isAttached;
  }

  /** Whether the core may still send messages here, and receive them. */
  get isOpen(): boolean {
    return this.#isAttached && !this.#isAborted;
  }

  /** Whether TCP has not connected yet. */
  get isConnecting(): boolean {
    return this.socket.connecting || this.#deferredDial !== undefined;
  }

  /** The IP of this side; undefined before the socket has one. */
  get localIp(): string | undefined {
    return canonicalIp(this.socket.localAddress ?? "");
  }

  /** Like {@link localIp}, but undefined if the other side is on this machine. */
  get outerIp(): string | undefined {
    // Asking a dialed socket for its other side is a system call, which a local network would make for every text.
    return isLoopbackAddress(this.remote) ? undefined : outerIpOf(this.socket);
  }

  /** Records that the other side's certificate has been verified. */
  authenticate(proof: Proof): void {
    this.#proof = proof;
  }

  /** Separates the connection from its link, so that the core gets no further events. The socket stays as it is. */
  detach(): void {
    this.#isAttached = false;
  }

  /** Lets a later dial reuse a handshake that the core had given up on: see `TlsHandshakes`. */
  reattach(link: LinkId): void {
    this.#link = link;
    this.#isAttached = true;
  }

  /** Handles received bytes. Decoded messages may refer to them, so the caller must not reuse the buffer. */
  abstract take(bytes: Uint8Array): void;

  /** Sends a message. Ignored when the link is broken, or this side has ended it. */
  abstract send(message: AnyMessage): void;

  /** This side sends nothing more, but still reads. */
  abstract end(): void;

  /** Sends what is waiting, and closes. Ignores everything that still arrives. */
  abstract close(): void;

  /** Closes the connection because its deadline has passed. */
  abstract expire(): void;

  protected abstract remoteEnded(): void;

  /**
   * Blocks the connection in both directions, and reports nothing about the socket until {@link unblock}: see wires.ts.
   *
   * @param later - called by {@link unblock}
   */
  block(later?: () => void): void {
    this.#deferredDial ??= later;
    if (this.#isBlocked) return;
    this.#isBlocked = true;
    this.socket.cork();
    this.socket.pause();
  }

  /** Ends {@link block}. Everything that was delayed continues. */
  unblock(): void {
    if (!this.#isBlocked) return;
    this.#isBlocked = false;
    this.#deferredDial?.();
    this.#deferredDial = undefined;
    this.socket.uncork();
    this.socket.resume();
    this.#reportClose();
  }

  pauseReading(): void {
    this.socket.pause();
  }

  resumeReading(): void {
    if (!this.#isBlocked) this.socket.resume();
  }

  unref(): void {
    this.isUnref = true;
    this.socket.unref();
  }

  destroy(): void {
    this.#isBlocked = false;
    this.socket.destroy();
    this.#reportClose();
  }

  /** Destroys the socket without calling the core, so it is safe during a core input. */
  protected abort(reason: DownReason): void {
    this.#failure = reason;
    this.#isAborted = true;
    this.#isBlocked = false;
    this.socket.destroy();
  }

  #reportClose(): void {
    const deferredClose = this.#deferredClose;
    this.#deferredClose = undefined;
    deferredClose?.();
  }
}
