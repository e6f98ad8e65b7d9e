/** The timeouts that the driver enforces itself, independently of the core's. */

import type { LocalLoad } from "../../../protocol/core/timing/local-load.ts";
import { ClassicConnection } from "../connections/classic-connection.ts";
import type { Connection } from "../connections/connection.ts";
import { Deadlines } from "../connections/deadlines.ts";
import { HandshakeDeadlines, handshakeMaxMs } from "../handshakes/handshake-deadlines.ts";
import type { DialectOptions } from "./dialect-options.ts";

/**
 * The deadlines of one driver's connections. After starting one, call `CoreLoop.onDeadlineStarted`.
 *
 * - A native dial has a deadline for TCP, then one for TLS, which can be extended once. An established link has no
 *   deadline, because the core probes it. After the core closes a link, its socket lingers until the other side closes
 *   too.
 * - A classic connection has one deadline for life, which also removes silent and half-open connections. Only a dial
 *   that the core still waits for gets more time, because the core's own timeout does not count this process's backlog.
 *
 * Specification: docs/internals/protocol/connections.md, "Handshake".
 */
export class ConnectionDeadlines {
  /** Classic connections, and dials that have not begun a TLS handshake. */
  readonly #lifetime: HandshakeDeadlines<Connection>;
  readonly #tls: HandshakeDeadlines<Connection>;
  /** TLS handshakes that timed out here while the core, which has its own timeout, was still waiting for them. */
  readonly #extendedTls: HandshakeDeadlines<Connection>;
  readonly #lingering: Deadlines<Connection>;
  /** Classic messages have no framing, so a short silence marks the end of one. */
  readonly #silence: Deadlines<ClassicConnection>;
  /** An explicit `connectionLifeMs` is never extended. */
  readonly #mayExtend: boolean;

  constructor(options: DialectOptions, load: LocalLoad) {
    const { connectionLifeMs: lifeMs = 10_000 } = options;
    this.#lifetime = new HandshakeDeadlines(lifeMs, load, lifeMs);
    this.#tls = new HandshakeDeadlines(lifeMs, load);
    this.#extendedTls = new HandshakeDeadlines(Math.max(0, handshakeMaxMs - lifeMs), load, 0);
    this.#silence = new Deadlines(options.settleMs ?? 150);
    this.#lingering = new Deadlines(options.lingerMs ?? 1_000);
    this.#mayExtend = options.connectionLifeMs === undefined;
  }

  /** The earliest deadline; `Infinity` if there is none. */
  get next(): number {
    return Math.min(
      this.#silence.next,
      this.#lingering.next,
      this.#lifetime.next,
      this.#tls.next,
      this.#extendedTls.next,
    );
  }

  startLifetime(connection: Connection, at: number): void {
    this.#lifetime.start(connection, at);
  }

  startTls(connection: Connection, at: number): void {
    this.#lifetime.stop(connection);
    this.#tls.start(connection, at);
  }

  stopHandshake(connection: Connection): void {
    this.#lifetime.stop(connection);
    this.#tls.stop(connection);
    this.#extendedTls.stop(connection);
  }

  startLinger(connection: Connection, at: number): void {
    this.#lingering.start(connection, at);
  }

  startSilence(connection: ClassicConnection, at: number): void {
    this.#silence.start(connection, at);
  }

  stopSilence(connection: ClassicConnection): void {
    this.#silence.stop(connection);
  }

  clearSilences(): void {
    this.#silence.clear();
  }

  stopAll(connection: Connection): void {
    this.stopHandshake(connection);
    this.#lingering.stop(connection);
    if (connection instanceof ClassicConnection) this.#silence.stop(connection);
  }

  /**
   * Delivers the classic messages that a silence has completed. Call it before `expireConnections`, or a timeout would
   * discard them.
   */
  expireSilences(at: number): void {
    for (const connection of this.#silence.takeDue(at)) connection.onSilence();
  }

  /** Closes the connections that have timed out. */
  expireConnections(at: number): void {
    for (const connection of this.#tls.takeDue(at)) {
      if (connection.isAttached && this.#mayExtend) this.#extendedTls.start(connection, at);
      else connection.expire();
    }
    for (const connection of this.#extendedTls.takeDue(at)) connection.expire();
    for (const connection of this.#lifetime.takeDue(at)) {
      const isAwaited = connection instanceof ClassicConnection && !connection.isInbound && connection.isAttached;
      if (isAwaited && this.#mayExtend) this.#lifetime.start(connection, at);
      else connection.expire();
    }
    for (const connection of this.#lingering.takeDue(at)) connection.expire();
  }
}
