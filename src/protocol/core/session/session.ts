/**
 * A session carries all traffic between this process and one other, in a reliable lane and a drop-oldest lane.
 *
 * The lanes share a connection, but are numbered separately. A broadcast has the same number for all receivers, so that
 * it is encoded once, and a receiver may see holes. The reliable lane is numbered consecutively per session, so that
 * its receiver notices a missing frame. Shared numbering would also make requests wait for earlier broadcasts.
 */

import { broken } from "../invariant.ts";
import type { PooledConnection } from "../links/connection.ts";
import type { Direct, Receipt } from "../model/message.ts";
import type { AckTiming } from "../timing/ack-delay.ts";
import { longAgo, never } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";
import { BroadcastReceiver } from "./broadcast-receiver.ts";
import { type BatchObserver, BroadcastSender } from "./broadcast-sender.ts";
import { InterestExchange } from "./interest-exchange.ts";
import { transitLimits } from "./lane.ts";
import { LossReporter } from "./loss-reporter.ts";
import { ReliableReceiver } from "./reliable-receiver.ts";
import { ReliableSender } from "./reliable-sender.ts";
import { type LaneContext, type PeerProcess, RemoteProcess, type Route } from "./remote-process.ts";
import { SubscriptionFilter } from "./subscription-filter.ts";

/** The callbacks through which sessions report to direct fan-out. */
export interface BroadcastObserver extends BatchObserver {
  /** The session's link has ended, and is about to be detached. */
  linkLost(now: number, session: Session): void;
  /** The session's process is no longer present, for example because it has died or left. */
  lost(now: number, session: Session): void;
}

/** What all sessions of a peer share. */
export interface SessionContext extends LaneContext {
  readonly observer: BroadcastObserver;
  connect(now: number, session: Session): void;
  schedule(session: Session): void;
}

/** The last sequence numbers of a reliable lane. */
export type SequenceNumbers = readonly [sentSeq: number, receivedSeq: number];

/**
 * Holds both halves of both lanes, and moves them between connections. {@link RemoteProcess} describes the states.
 *
 * Invariants:
 * - An attached connection leads to exactly this process: the same ID and epoch.
 * - A session outlives its connections. The senders keep unacknowledged frames, and retransmit them on a new route.
 *
 * Specification: docs/internals/protocol/sessions.md
 */
export class Session extends RemoteProcess {
  readonly reliableOut: ReliableSender;
  readonly reliableIn: ReliableReceiver;
  readonly broadcastOut: BroadcastSender;
  readonly broadcastIn: BroadcastReceiver;
  readonly interest: InterestExchange;
  readonly filter: SubscriptionFilter;
  readonly losses: LossReporter;
  /** When the process was last present, and whether the unretained messages that it misses are counted. */
  readonly presentAt: number;
  readonly tracksLosses: boolean = false;
  /** When each lane was last used. This decides when the connection is idle. */
  readonly broadcastUsedAt: number = longAgo;
  readonly reliableUsedAt: number = longAgo;
  /** When an unretained batch was last sent or received. */
  readonly unretainedAt: number = longAgo;
  /** When the first connection was attached, or `never`. */
  readonly linkedAt: number = never;
  readonly #writable: Writable<Session> = this;
  readonly #context: SessionContext;
  /** Frames that we relay for other peers, queued until the dial completes. Each holds a reference to its batch. */
  readonly #transit: (Direct | Receipt)[] = [];

  constructor(process: PeerProcess, context: SessionContext, [sentSeq, receivedSeq]: SequenceNumbers) {
    super(process, context);
    this.#context = context;
    this.presentAt = context.io.clock.now;
    this.reliableOut = new ReliableSender(this, context, sentSeq);
    this.reliableIn = new ReliableReceiver(this, this.reliableOut, context, receivedSeq);
    this.losses = new LossReporter(this.reliableOut);
    this.interest = new InterestExchange(context.ownInterest, this);
    this.filter = new SubscriptionFilter(this.process, this.interest, context);
    this.broadcastIn = new BroadcastReceiver(this, this.interest, context);
    this.broadcastOut = new BroadcastSender(this, context);
  }

  /** When the reliable lane must next send an ack or retransmit, or `never`. */
  get reliableDueAt(): number {
    return Math.min(this.reliableIn.ackAt, this.reliableOut.isActive ? this.reliableOut.retryAt : never);
  }

  /** Whether reliable frames are queued, our own or relayed. Unlike broadcasts, gossip cannot deliver them. */
  get hasReliableWork(): boolean {
    return this.reliableOut.isActive || this.#transit.length > 0;
  }

  connect(now: number): void {
    this.#context.connect(now, this);
  }

  schedule(): void {
    this.#writable.reliableUsedAt = this.#context.io.clock.now;
    this.#context.schedule(this);
  }

  /** Records whether the process receives this peer's broadcasts. */
  updatePresence(now: number, isPresent: boolean): void {
    if (this.isPresent) this.#writable.presentAt = now;
    this.setPresent(isPresent);
  }

  /** From now on, counts the unretained messages that the process misses while it is absent. */
  trackLosses(): void {
    this.#writable.tracksLosses = true;
  }

  /** The drop-oldest lane has used the connection, which postpones closing it as idle. */
  markBroadcastUse(now: number): void {
    this.#writable.broadcastUsedAt = now;
  }

  /** See {@link unretainedAt}. */
  markUnretainedUse(now: number): void {
    this.#writable.unretainedAt = now;
  }

  /** Switches to this connection, and retransmits all unacknowledged frames on it. */
  attach(now: number, link: PooledConnection): void {
    const { self, epoch } = link.hello;
    if (self.id !== this.process.id || epoch !== this.process.epoch) broken("a link leads to its session's process");
    this.setLink(link);
    this.#writable.linkedAt = Math.min(this.linkedAt, now);
    this.markReached();
    this.broadcastOut.linkChanged(now);
    this.routeChanged(now);
  }

  /** Stops using the connection. If it is still open, the pool avoids it until something arrives on it. */
  detach(now: number): void {
    if (this.link !== undefined) this.#context.links.doubt(this.link);
    this.setLink(undefined);
    this.broadcastOut.linkChanged(now);
    this.routeChanged(now);
  }

  /**
   * A reliable frame has arrived. Under CPU load, that is enough to conclude that a stuck-looking link was just slow.
   * Using it again saves the waiting requests a new handshake.
   */
  heardOn(now: number, link: PooledConnection): void {
    this.#writable.reliableUsedAt = now;
    if (link.link <= this.stuckUpTo && !this.#context.io.admission.permits("optional")) this.#useAgain(now, link);
  }

  /**
   * Handles an ack of the reliable lane. An ack returns on the route that its frames took, so it shows that a
   * connection that seemed stuck works. That connection is used again, because the other process was only busy, and
   * would be just as slow to accept a new one.
   */
  acked(now: number, route: Route, seq: number, timing?: AckTiming): void {
    if (this.reliableOut.acked(now, seq, timing) && typeof route === "object") this.#useAgain(now, route);
  }

  #useAgain(now: number, link: PooledConnection): void {
    if (link !== this.link || link.link > this.stuckUpTo) return;
    this.stuckUpTo = longAgo;
    this.routeChanged(now);
  }

  /** A dial has succeeded. `link` is its connection, or undefined if the pool has not kept it. */
  dialSucceeded(now: number, link: PooledConnection | undefined): void {
    const isStuck = this.link !== undefined && this.link.link <= this.stuckUpTo;
    this.stuckUpTo = longAgo;
    this.provenAt = now;
    if (isStuck && link !== undefined && link !== this.link) this.attach(now, link);
  }

  /**
   * Sends the frames that were waiting for a direct route. If there is neither a route nor a dial in progress, the
   * frames that we relay for other peers are dropped, and their senders retransmit them.
   */
  routeChanged(now: number): void {
    const route = this.ownRoute;
    if (route !== undefined || !this.isDialing) for (const frame of this.#transit.splice(0)) this.#pass(route, frame);
    if (route !== undefined) this.reliableOut.write(now);
    else if (!this.isDialing) this.reliableOut.retrySoon(now);
  }

  /**
   * Relays another peer's frame. Its sender picks a new relay for each retry, so dropping the frame while we dial could
   * repeat forever. Small frames are therefore queued.
   */
  forward(now: number, frame: Direct | Receipt): void {
    const { frames, frameBytes } = transitLimits;
    const isSmall = frame.type === "receipt" || frame.batch.payloadBytes <= frameBytes;
    this.#writable.reliableUsedAt = now;
    if (frame.type === "direct") frame.batch.hold?.();
    this.#transit.push(frame);
    this.connect(now);
    const route = this.ownRoute;
    const waits = route === undefined && this.isDialing && isSmall && this.#transit.length <= frames;
    if (!waits) this.#pass(route, this.#transit.pop());
  }

  #pass(route: Route | undefined, frame: Direct | Receipt | undefined): void {
    if (route !== undefined && frame !== undefined) this.#context.send(route, frame);
    if (frame?.type === "direct") frame.batch.release?.();
  }
}
