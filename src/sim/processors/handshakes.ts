/**
 * The TLS handshakes of a virtual process. After TCP's handshake, three flights are exchanged, as in TLS 1.3. The
 * dialer has its link after the second, and the acceptor after the third. Each of the four steps costs a quarter of
 * `handshakeMs`.
 *
 * As in `net/handshakes/tls-handshakes.ts`, a handshake continues if the core abandons its dial. Further dials to that
 * address wait for it, and the first of them takes the connection over.
 */

import type { DownReason, LinkId } from "../../protocol/core/effects.ts";
import type { Address } from "../../protocol/core/model/address.ts";
import { LocalLoad } from "../../protocol/core/timing/local-load.ts";
import { type Endpoint, type LinkEnd, SimEvent } from "../link-ends.ts";
import type { Tcp } from "../tcp.ts";

/** The process that performs the handshakes. */
export interface HandshakeOwner<Message> extends Endpoint<Message> {
  /** Gives the core an input. */
  feed(event: SimEvent<Message>): void;
}

/** What a handshake needs of the event loop. */
interface Turn {
  charge(costMs: number): void;
  socketCall(call: () => void): void;
  close(link: LinkId): void;
}

/** The driver's `connectionLifeMs`: a handshake that takes longer has failed. */
const dialLimitMs = 10_000;
/**
 * The longest that a handshake may be extended under overload, or while the core still waits for it. As in the driver,
 * stalls don't count toward this limit.
 */
const ageMaxMs = 30_000;

/** A dialed connection that further dials to its address wait for. */
interface Handshake<Message> {
  readonly end: LinkEnd<Message>;
  readonly waiting: Set<LinkEnd<Message>>;
  readonly isConnected: boolean;
}

/** Handles the inputs of links that are not up yet. */
export class Handshakes<Message> {
  /** Handshakes that this process has begun as the dialer. */
  begun = 0;
  readonly #owner: HandshakeOwner<Message>;
  readonly #loop: Turn;
  readonly #tcp: Tcp<Message>;
  readonly #stepMs: number;
  readonly #byAddress = new Map<Address, Handshake<Message>>();
  /** Handshakes whose dial the core has given up. */
  readonly #abandoned = new Set<LinkEnd<Message>>();
  readonly #begunAt = new WeakMap<LinkEnd<Message>, number>();
  readonly #load = new LocalLoad();

  constructor(owner: HandshakeOwner<Message>, loop: Turn, tcp: Tcp<Message>, handshakeMs: number) {
    this.#owner = owner;
    this.#loop = loop;
    this.#tcp = tcp;
    this.#stepMs = handshakeMs / 4;
  }

  /** Connects a new socket, or lets it wait for a handshake with its address. */
  dial(link: LinkId): void {
    const end = this.#tcp.links.get(link)!;
    const isDirect = end.dialect === "native" && end.meeting === undefined;
    const handshake = isDirect ? this.#byAddress.get(end.remote) : undefined;
    if (handshake?.isConnected) handshake.waiting.add(end);
    else this.#connect(end);
  }

  /** Reports that the process's timer is running now, `lateByMs` after it was due. */
  timerFired(lateByMs: number): void {
    this.#load.timerFired(this.#tcp.queue.now, lateByMs);
  }

  /**
   * Called when the core closes a link.
   * @returns whether the link's handshake continues anyway
   */
  abandon(end: LinkEnd<Message>): boolean {
    if (end.seen !== "dialing") return false;
    const handshake = this.#byAddress.get(end.remote);
    handshake?.waiting.delete(end);
    if (handshake?.end !== end) return false;
    if (handshake.isConnected) this.#abandoned.add(end);
    else this.#dialNext(this.#takeWaiting(end));
    return handshake.isConnected;
  }

  /** Handles an input of a link that the core does not have yet. */
  input(event: SimEvent<Message>, end: LinkEnd<Message>): void {
    if (this.#stepMs === 0 || end.dialect !== "native") this.#owner.feed(event);
    else if (end.meeting !== undefined) {
      // A relay only forwards bytes, and does no TLS. Each of its two clients is charged for its half of the handshake
      // at once.
      if (event.kind === "up" && end.isDialer) this.#loop.charge(2 * this.#stepMs);
      this.#owner.feed(event);
    } else if (end.isDialer) this.#asDialer(event, end);
    else this.#asAcceptor(event, end);
  }

  #asDialer({ kind, reason }: SimEvent<Message>, end: LinkEnd<Message>): void {
    if (kind === "up") this.#begin(end);
    else if (kind === "flight") this.#complete(end);
    else if (kind !== "flight-limit") this.#fail(end, reason ?? "reset");
    else if (this.#deadlineOf(end) > this.#tcp.queue.now) this.#setLimit(end, this.#deadlineOf(end));
    else this.#fail(end, "timeout");
  }

  #deadlineOf(end: LinkEnd<Message>): number {
    const since = this.#begunAt.get(end)!;
    const latestAt = this.#load.after(since, ageMaxMs);
    return this.#abandoned.has(end) ? Math.min(latestAt, this.#load.deadline(since, dialLimitMs)) : latestAt;
  }

  #asAcceptor({ kind }: SimEvent<Message>, end: LinkEnd<Message>): void {
    if (kind === "up") return;
    if (kind !== "flight") this.#loop.close(end.id);
    else if (!end.hasSentFlight) this.#sendFlight(end);
    else {
      this.#loop.charge(this.#stepMs);
      this.#owner.feed(new SimEvent("up", this.#owner, end));
    }
  }

  #begin(end: LinkEnd<Message>): void {
    this.begun++;
    this.#begunAt.set(end, this.#tcp.queue.now);
    const handshake = this.#byAddress.get(end.remote);
    if (!handshake?.isConnected) {
      this.#byAddress.set(end.remote, { end, waiting: handshake?.waiting ?? new Set(), isConnected: true });
    }
    this.#sendFlight(end);
    this.#setLimit(end, this.#tcp.queue.now + dialLimitMs);
  }

  #setLimit(end: LinkEnd<Message>, at: number): void {
    this.#tcp.queue.schedule(new SimEvent("flight-limit", this.#owner, end), at);
  }

  #complete(end: LinkEnd<Message>): void {
    this.#sendFlight(end);
    const waiting = this.#takeWaiting(end);
    const isAbandoned = this.#abandoned.delete(end);
    const successor = isAbandoned ? waiting.shift() : undefined;
    if (successor !== undefined) this.#tcp.takeOver(end, successor);
    this.#dialNext(waiting);
    if (isAbandoned && successor === undefined) this.#loop.close(end.id);
    else this.#owner.feed(new SimEvent("up", this.#owner, end));
  }

  #fail(end: LinkEnd<Message>, reason: DownReason): void {
    this.#dialNext(this.#takeWaiting(end));
    this.#tcp.close(this.#owner, end.id);
    if (this.#abandoned.delete(end)) return;
    // `close` has marked the link as gone, but the core must still get its `linkDown`.
    end.seen = "dialing";
    this.#owner.feed(new SimEvent<Message>("down", this.#owner, end, undefined, reason));
  }

  #takeWaiting(end: LinkEnd<Message>): LinkEnd<Message>[] {
    const handshake = this.#byAddress.get(end.remote);
    if (handshake?.end !== end) return [];
    this.#byAddress.delete(end.remote);
    return [...handshake.waiting];
  }

  /** Connects the first of the dials that have waited. The others now wait for that one. */
  #dialNext([end, ...others]: LinkEnd<Message>[]): void {
    if (end === undefined) return;
    this.#byAddress.set(end.remote, { end, waiting: new Set(others), isConnected: false });
    this.#connect(end);
  }

  #connect(end: LinkEnd<Message>): void {
    this.#loop.socketCall(() => this.#tcp.connect(this.#owner, end.id));
  }

  #sendFlight(end: LinkEnd<Message>): void {
    end.hasSentFlight = true;
    this.#loop.charge(this.#stepMs);
    this.#loop.socketCall(() => this.#tcp.sendFlight(end));
  }
}
