/** Answers TLS handshakes on a port that several dialects share. */
import type { Socket } from "node:net";
import type { Server, TLSSocket } from "node:tls";
import { type Address, splitAddress } from "../../../protocol/core/model/address.ts";
import type { LocalLoad } from "../../../protocol/core/timing/local-load.ts";
import { distrustNotice } from "../../../protocol/wire/native.ts";
import { remoteAddress } from "../addresses/socket-address.ts";
import { endWith } from "../connections/end-with.ts";
import type { Refusal } from "../connections/refusals.ts";
import { now } from "../platform/clock.ts";
import { inNextTurn } from "../platform/next-turn.ts";
import type { Proof, Security } from "../security/security.ts";
import { HandshakeBans, type HandshakeFailure } from "./handshake-bans.ts";
import { HandshakeDeadlines } from "./handshake-deadlines.ts";

/** Timeout for the dialer's part of a handshake: one round trip, plus a margin for retransmissions. */
const handshakeTimeoutMs = 5_000;
/** Limit for the handshakes that begin in one turn of the event loop: some 5 ms of work. */
const turnHandshakesMax = 4;
/** Limit of unfinished handshakes. Beyond it, the oldest is closed: a stranger can start one with a few bytes. */
const unfinishedMax = 1_024;

/** Receives the events of a {@link TlsAcceptor}. */
export interface TlsAcceptorOwner {
  /** The other side has proven its identity. The owner must now listen to the socket. */
  onAuthenticated(socket: TLSSocket, remote: Address, proof: Proof): void;
  /** A handshake has failed, and the socket is closed. */
  onRefusal(refused: Refusal): void;
}

interface PendingHandshake {
  readonly socket: Socket;
  readonly remote: Address;
  /** The fingerprints that were accepted when the handshake began. */
  readonly fingerprints: readonly string[];
}

/**
 * Identifies a socket by both of its ends, because all connections through one relay share the remote address. A closed
 * socket no longer has an address.
 */
function keyOf(socket: Socket): string {
  return `${remoteAddress(socket)} ${socket.localPort}`;
}

/** The encrypted connections that others have opened to one port. */
export class TlsAcceptor {
  readonly #owner: TlsAcceptorOwner;
  readonly #security: Security;
  readonly #server: Server;
  /** All sockets, from the first byte of the handshake until they are closed. */
  readonly #sockets = new Set<Socket>();
  /** Unfinished handshakes by {@link keyOf}, oldest first. */
  readonly #pending = new Map<string, PendingHandshake>();
  readonly #deadlines: HandshakeDeadlines<string>;
  /** Sockets that wait for their handshake. */
  readonly #queue: Socket[] = [];
  #begunInTurn = 0;
  readonly #bans = new HandshakeBans();

  constructor(security: Security, owner: TlsAcceptorOwner, load: LocalLoad) {
    this.#deadlines = new HandshakeDeadlines(handshakeTimeoutMs, load);
    this.#security = security;
    this.#owner = owner;
    this.#server = security.listen({
      secured: (socket) => this.#secured(socket),
      failed: (socket, error) => this.#refuse(keyOf(socket), failureOf(error), { why: "handshake-failed", error }),
    });
  }

  /** When {@link expire} is due; `Infinity` if no handshake is under way. */
  get next(): number {
    return this.#deadlines.next;
  }

  /** Closes the handshakes that have timed out. */
  expire(at: number): void {
    for (const key of this.#deadlines.takeDue(at)) {
      const socket = this.#pending.get(key)?.socket;
      this.#refuse(key, "abandoned", { why: "handshake-failed", error: new Error("TLS handshake timeout") });
      socket?.destroy();
    }
  }

  /** Takes a connection that begins with TLS. Closes it at once if too many handshakes from its IP have failed. */
  answer(socket: Socket, remote: Address, first: Uint8Array): void {
    if (this.#bans.isBanned(splitAddress(remote).ip, now())) {
      socket.destroy();
      return;
    }
    this.#sockets.add(socket);
    const key = keyOf(socket);
    this.#pending.set(key, { socket, remote, fingerprints: this.#security.fingerprints });
    this.#deadlines.start(key, now());
    socket.once("close", () => {
      this.#sockets.delete(socket);
      if (this.#pending.get(key)?.socket !== socket) return;
      this.#refuse(key, "abandoned", { why: "handshake-failed", error: new Error("it hung up during the handshake") });
    });
    if (this.#pending.size > unfinishedMax) {
      const [oldest, { socket: silent }] = this.#pending.entries().next().value!;
      this.#refuse(oldest, "rejected", { why: "too-many-silent" });
      silent.destroy();
    }
    // Wrapping the socket by hand accepts any certificate on some runtimes, so pass it to the TLS server as a new
    // connection.
    socket.pause();
    socket.unshift(first);
    socket.on("error", () => {
      // `close` follows.
    });
    this.#queue.push(socket);
    this.#answerSome();
  }

  /**
   * A peer that many others dial at once would leave probes and application messages unanswered until all handshakes
   * are done. So only a few start in each turn of the event loop.
   */
  #answerSome(): void {
    while (this.#queue.length > 0 && this.#begunInTurn < turnHandshakesMax) {
      const socket = this.#queue.shift()!;
      if (socket.destroyed) continue;
      this.#server.emit("connection", socket);
      if (this.#begunInTurn++ > 0) continue;
      inNextTurn(() => {
        this.#begunInTurn = 0;
        this.#answerSome();
      });
    }
  }

  /** Closes all connections, authenticated or not. */
  destroy(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #secured(socket: TLSSocket): void {
    const key = keyOf(socket);
    const { remote, fingerprints } = this.#pending.get(key) ?? {};
    if (remote === undefined || fingerprints === undefined) {
      socket.destroy();
      return;
    }
    const verdict = this.#security.verify(socket, true, fingerprints);
    if ("why" in verdict) {
      this.#refuse(key, "rejected", verdict);
      endWith(socket, distrustNotice());
    } else {
      this.#pending.delete(key);
      this.#deadlines.stop(key);
      this.#bans.onAuthenticated(splitAddress(remote).ip);
      this.#owner.onAuthenticated(socket, remote, verdict);
    }
  }

  /** Reports once why a handshake has failed, and counts it. */
  #refuse(key: string, failure: HandshakeFailure, cause: Omit<Refusal, "remote">): void {
    const remote = this.#pending.get(key)?.remote;
    if (remote === undefined) return;
    this.#pending.delete(key);
    this.#deadlines.stop(key);
    this.#owner.onRefusal({ remote, ...cause });
    if (this.#bans.failed(splitAddress(remote).ip, failure, now())) {
      this.#owner.onRefusal({ remote, why: "too-many-handshakes" });
    }
  }
}

function failureOf({ code }: NodeJS.ErrnoException): HandshakeFailure {
  return code === "ECONNRESET" || code === "EPIPE" ? "abandoned" : "rejected";
}
