/**
 * A connection of the classic protocol, whose messages have no framing. Input that could be a complete message is
 * treated as complete after a short silence, or at once if the sender half-closes, as Hearsay does.
 */

import type { Socket } from "node:net";
import { fromOutside } from "../../../protocol/classic/loopback.ts";
import type { ClassicMessage } from "../../../protocol/core/classic.ts";
import type { LinkId } from "../../../protocol/core/effects.ts";
import { type Address, isWildcard, splitAddress, withIp } from "../../../protocol/core/model/address.ts";
import { answerTo, ClassicReader, type ClassicReading, encodeClassic } from "../../../protocol/wire/classic.ts";
import { hasNodeSockets } from "../../api/js-runtime.ts";
import { type AnyMessage, Connection, type ConnectionOwner } from "./connection.ts";

/** With more unsent bytes than this, the other side is evidently not reading, and the connection is reset. */
const maxUnreadBytes = 262_144;

/** After this many silences in a row, about a second by default, not even a retransmission is on its way. */
const stallSilences = 7;

/** Receives the events of a classic connection. */
export interface ClassicOwner extends ConnectionOwner {
  /** Like {@link ConnectionOwner.onMessages}, for classic texts. */
  onTexts(from: ClassicConnection, messages: readonly ClassicMessage[]): void;
  /**
   * The input so far may be a complete message. Call {@link ClassicConnection.onSilence} if nothing follows shortly.
   */
  awaitSilence(connection: ClassicConnection): void;
  /** Cancels the wait that {@link awaitSilence} started. */
  cancelSilence(connection: ClassicConnection): void;
}

/**
 * A short-lived classic connection. An inbound connection reads requests, and an outbound connection reads the reply to
 * its own request.
 *
 * See docs/classic.md, "Message format".
 */
export class ClassicConnection extends Connection {
  readonly dialect = "classic";
  readonly #owner: ClassicOwner;
  /** Undefined on a dialed link until the first message is sent, which decides what answer to expect. */
  #reader: ClassicReader | undefined;
  #hasSpoken = false;
  /** Silences since the last bytes. */
  #silences = 0;

  constructor(owner: ClassicOwner, socket: Socket, link: LinkId, remote: Address, isInbound: boolean) {
    super(owner, socket, link, remote, isInbound);
    this.#owner = owner;
    if (isInbound) this.#reader = new ClassicReader({ expects: "requests", remoteIp: splitAddress(remote).ip });
  }

  take(bytes: Uint8Array): void {
    if (!this.isAttached || this.#reader === undefined) return;
    this.#owner.cancelSilence(this);
    this.#silences = 0;
    this.#read(this.#reader.push(bytes));
    if (this.isAttached && this.#reader.waiting) this.#owner.awaitSilence(this);
  }

  /** Nothing has arrived for a moment, so the buffered input is taken as a complete message. */
  onSilence(): void {
    if (this.#reader === undefined) return;
    const isStalled = ++this.#silences >= stallSilences;
    this.#read(this.#reader.quiet(isStalled));
    if (this.isAttached && this.#reader.waiting && !isStalled) this.#owner.awaitSilence(this);
  }

  send(anyMessage: AnyMessage): void {
    if (!this.isOpen || this.socket.writableEnded) return;
    const message = this.#addressed(anyMessage as ClassicMessage);
    if (!this.isInbound) {
      const expects = answerTo(message);
      const ownPort = message.type === "registration" ? splitAddress(message.address).port : undefined;
      this.#reader = new ClassicReader({ expects, remoteIp: "", ownPort });
    }
    this.socket.write(encodeClassic(message));
    if (this.socket.writableLength > maxUnreadBytes) {
      // Answers pile up because the other side does not read. 'close' follows, and tells the core.
      this.#owner.onRefusal({ remote: this.remote, why: "does-not-read" });
      this.abort("reset");
    }
  }

  end(): void {
    this.socket.end();
  }

  close(): void {
    this.#owner.cancelSilence(this);
    // A seed hangs up on a slow sender, whose unfinished text would otherwise vanish without a warning.
    const refusal = this.isInbound ? this.#reader!.end().refusal : undefined;
    if (refusal !== undefined) this.#owner.onRefusal({ remote: this.remote, refusal, expects: "requests" });
    // If the kernel has all that was sent, a half-close before the close would only cost a system call and a turn. But
    // closing with unread bytes resets the connection, which could discard a reply.
    const isFlushed =
      hasNodeSockets && this.socket.writableLength === 0 && (!this.isInbound || this.socket.readableEnded);
    if (this.socket.connecting || isFlushed) this.socket.destroy();
    else this.socket.destroySoon();
  }

  expire(): void {
    if (this.isAttached && this.isInbound) {
      const { refusal } = this.#reader!.end();
      const why = this.#hasSpoken ? "stayed-too-long" : "took-too-long";
      this.#owner.onRefusal({ remote: this.remote, why, ...(refusal && { refusal, expects: "requests" }) });
    }
    this.#owner.onClosed(this);
    this.#owner.onDown(this, "timeout");
    this.socket.destroy();
  }

  /**
   * A peer that does not know its own IP yet registers with the local IP of this connection. One that knows only a
   * loopback address asks another machine for a link with that IP too.
   */
  #addressed(message: ClassicMessage): ClassicMessage {
    if (message.type === "connect-request") {
      const { outerIp } = this;
      return outerIp === undefined ? message : { ...message, from: fromOutside(message.from, outerIp) };
    }
    const { localAddress } = this.socket;
    if (message.type !== "registration" || !isWildcard(message.address) || localAddress === undefined) return message;
    return { ...message, address: withIp(message.address, localAddress.replace(/%.*$/, "")) ?? message.address };
  }

  protected remoteEnded(): void {
    this.#owner.cancelSilence(this);
    if (this.isAttached && this.#reader !== undefined) this.#read(this.#reader.end());
    if (!this.isAttached) this.socket.destroySoon();
    else if (this.isInbound) this.#owner.onEnded(this);
    else {
      this.#owner.onDown(this, "closed");
      this.socket.destroySoon();
    }
  }

  #read(reading: ClassicReading): void {
    if (reading.messages.length > 0) {
      this.#hasSpoken = true;
      this.#owner.onTexts(this, reading.messages);
    }
    if (reading.refusal === undefined || !this.isOpen) return;
    this.#owner.onRefusal({ remote: this.remote, refusal: reading.refusal, expects: this.#reader!.expects });
    this.#owner.cancelSilence(this);
    this.#owner.onDown(this, "garbage");
    this.socket.destroySoon();
  }
}
