/**
 * A session is all that this process and one other process send each other. It outlives its links: each lane keeps what
 * is unacknowledged, and writes it again when the route changes. `lane.ts` has the limits, `remote-process.ts` the route.
 *
 * The lanes share the link, its dials and their kind of queue, but number apart. A broadcast has one number for all
 * readers, so it is encoded once, and numbers may be missing: dropped, or not meant for this reader. The reliable lane
 * counts for each session and without holes, which is how its receiver sees that a relayed frame is missing. One
 * numbering would also make a call wait for the broadcasts before it, and releases 0.2 and 0.3 expect these two.
 */

import { broken } from "../invariant.js";
import type { PooledConnection } from "../links/connection.js";
import type { Direct, Receipt } from "../model/message.js";
import type { AckTiming } from "../timing/ack-delay.js";
import { never } from "../timing/timers.js";
import type { Writable } from "../writable.js";
import { BroadcastReceiver } from "./broadcast-receiver.js";
import { type BatchObserver, BroadcastSender } from "./broadcast-sender.js";
import { InterestExchange } from "./interest-exchange.js";
import { transitLimits } from "./lane.js";
import { LossReporter } from "./loss-reporter.js";
import { ReliableReceiver } from "./reliable-receiver.js";
import { ReliableSender } from "./reliable-sender.js";
import { type LaneContext, type PeerProcess, RemoteProcess, type Route } from "./remote-process.js";
import { SubscriptionFilter } from "./subscription-filter.js";

/** Is told what becomes of broadcasts. */
export interface BroadcastObserver extends BatchObserver {
  /** The session's link has ended, and is about to be detached. */
  linkLost(now: number, session: Session): void;
  /** The process has ended, or runs release 0.2. */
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

/** The session with one process. */
export class Session extends RemoteProcess {
  readonly reliableOut: ReliableSender;
  readonly reliableIn: ReliableReceiver;
  readonly broadcastOut: BroadcastSender;
  readonly broadcastIn: BroadcastReceiver;
  readonly interest: InterestExchange;
  readonly filter: SubscriptionFilter;
  readonly losses: LossReporter;
  /** When it was last present, and whether it is told of the unretained broadcasts that it misses while absent. */
  readonly presentAt: number;
  readonly tracksLosses: boolean = false;
  /** When a frame of each lane last came, or the reliable lane had work. */
  readonly broadcastUsedAt: number = -never;
  readonly reliableUsedAt: number = -never;
  /** When it got its first link. */
  readonly linkedAt: number = never;
  readonly #writable: Writable<Session> = this;
  readonly #context: SessionContext;
  /** Frames of other peers that wait for the dial. Their batches are held. */
  readonly #transit: (Direct | Receipt)[] = [];

  constructor(process: PeerProcess, context: SessionContext, [sentSeq, receivedSeq]: SequenceNumbers) {
    super(process, context);
    this.#context = context;
    this.presentAt = context.links.now;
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

  /** Whether frames wait that no gossip would bring. */
  get hasReliableWork(): boolean {
    return this.reliableOut.isActive || this.#transit.length > 0;
  }

  connect(now: number): void {
    this.#context.connect(now, this);
  }

  schedule(): void {
    this.#writable.reliableUsedAt = this.#context.links.now;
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

  /** Uses this link from now on, and writes on it all that is unacknowledged. */
  attach(now: number, link: PooledConnection): void {
    const { self, epoch } = link.hello;
    if (self.id !== this.process.id || epoch !== this.process.epoch) broken("a link leads to its session's process");
    this.setLink(link);
    this.#writable.linkedAt = Math.min(this.linkedAt, now);
    this.confirmFanoutSupport();
    this.broadcastOut.linkChanged(now);
    this.routeChanged(now);
  }

  /** Gives up the link. If it is still open, it gets no new users until something arrives on it. */
  detach(now: number): void {
    if (this.link !== undefined) this.#context.links.doubt(this.link);
    this.setLink(undefined);
    this.broadcastOut.linkChanged(now);
    this.routeChanged(now);
  }

  /** A frame of the reliable lane has come on a link. If processors are short, that link was slow and is not stuck. */
  heardOn(now: number, link: PooledConnection): void {
    this.#writable.reliableUsedAt = now;
    if (link.link <= this.stuckUpTo && !this.#context.io.admission.permits("optional")) this.#useAgain(now, link);
  }

  /**
   * The process has acknowledged frames of the reliable lane. An ack returns on the route of its frames, so a link that
   * seemed stuck works after all. Its other end was busy, and would take several long turns to accept a new link.
   */
  acked(now: number, route: Route, seq: number, timing?: AckTiming): void {
    if (this.reliableOut.acked(now, seq, timing) && typeof route === "object") this.#useAgain(now, route);
  }

  #useAgain(now: number, link: PooledConnection): void {
    if (link !== this.link || link.link > this.stuckUpTo) return;
    this.stuckUpTo = -never;
    this.routeChanged(now);
  }

  /** A dial has got through, on this link if that stands. */
  dialSucceeded(now: number, link: PooledConnection | undefined): void {
    const isStuck = this.link !== undefined && this.link.link <= this.stuckUpTo;
    this.stuckUpTo = -never;
    this.provenAt = now;
    if (isStuck && link !== undefined && link !== this.link) this.attach(now, link);
  }

  /** Writes what has waited for an own route. Without one or a dial, frames in transit are left to their senders. */
  routeChanged(now: number): void {
    const route = this.ownRoute;
    if (route !== undefined || !this.isDialing) for (const frame of this.#transit.splice(0)) this.#pass(route, frame);
    if (route !== undefined) this.reliableOut.write(now);
    else if (!this.isDialing) this.reliableOut.retrySoon(now);
  }

  /** Passes on another peer's frame. Its sender takes another relay at each retry, so a small one waits for a dial. */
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
