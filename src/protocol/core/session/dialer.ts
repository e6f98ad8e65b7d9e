import type { ComponentContext } from "../component.ts";
import type { DownReason, LinkId } from "../effects.ts";
import { type Exchange, PendingExchanges } from "../links/pending-exchanges.ts";
import type { Contact } from "../model/identity.ts";
import type { Hello, Message } from "../model/message.ts";
import { backoffMs } from "../timing/backoff.ts";
import { longAgo, never } from "../timing/timers.ts";
import type { Session, SessionContext } from "./session.ts";

/** A peer that should be present could not be dialed. */
export type DialerEvent = { readonly type: "dial-failed"; readonly contact: Contact; readonly reason: DownReason };

interface Dial extends Exchange {
  readonly session: Session;
}

/** Long enough for TCP to recover from two lost packets. */
const dialTimeoutMs = 3_000;
/** The backoff between dials to one process, by the kind of traffic that needs the connection. */
const backoffs = {
  call: { firstMs: 100, maxMs: 1_000 },
  broadcast: { firstMs: 100, maxMs: 30_000 },
  maintenance: { firstMs: 5_000, maxMs: 30_000 },
} as const;
type Priority = keyof typeof backoffs;
/** A maintenance dial is dropped if it has not started within this time after it was last requested. */
const usefulMs = 20_000;
/**
 * All publishers learn of a new peer at once, and their simultaneous dials would delay more urgent ones. So each waits
 * a random time, such that the new peer gets about one dial per interval of this length. No dial starts in the first
 * interval, which is left for the batch that was just published.
 */
const acceptPauseMs = 150;

/**
 * Provides sessions with connections, from the pool if possible and otherwise by dialing.
 *
 * A session first waits for its backoff and a dial permit, then dials, and is attached when the hello arrives. If a
 * pooled connection seems stuck, the dial opens a channel on it, and the pool reconnects only if that is not accepted.
 *
 * Invariants:
 * - A session's `isDialing` is true exactly while it has an exchange here.
 * - A hello from another ID, epoch or network fails the dial.
 *
 * Specification: docs/internals/protocol/broadcast.md#establishing-links
 */
export class Dialer extends PendingExchanges<Dial, DialerEvent> {
  readonly #context: SessionContext;
  /** Until when a maintenance dial to a session is worthwhile. */
  readonly #usefulUntil = new WeakMap<Session, number>();
  /** The earliest time for a session's maintenance dial, drawn once so that publishers do not all dial together. */
  readonly #prepareAt = new WeakMap<Session, number>();
  /** When the first of a session's latest dials began, if all of them have failed without being accepted. */
  readonly #unansweredSince = new WeakMap<Session, number>();
  #hasLeft = false;

  constructor(context: SessionContext, io: ComponentContext<DialerEvent>) {
    super("dial-sessions", dialTimeoutMs, context.self, io);
    this.#context = context;
  }

  /** Whether the session has a connection. If it has none but the pool does, that one is attached. */
  isLinked(now: number, session: Session): boolean {
    if (session.link !== undefined) return true;
    const connection = this.#context.links.to(session.process.id, session.process.epoch);
    if (connection !== undefined) session.attach(now, connection);
    return connection !== undefined;
  }

  /** Whether a session still waits for its first dial. */
  isUndialed(session: Session): boolean {
    const { dials } = this.io.admission;
    return session.dials === 0 && dials.isWaiting(session) && !dials.isWaiting(session, "maintenance");
  }

  /** Since when the other machine has accepted none of a session's dials. `never` unless one is waiting for that now. */
  unansweredSince(session: Session): number {
    const dial = this.all.find((one) => one.session === session);
    if (!dial?.links.some((link) => this.#context.links.isConnecting(link))) return never;
    return this.#unansweredSince.get(session) ?? session.dialedAt;
  }

  /** Gives a session a link if it needs one. */
  connect(now: number, session: Session): void {
    const { dials } = this.io.admission;
    const priority = this.#priorityOf(now, session);
    if (priority === undefined) dials.withdraw(session);
    else
      dials.request(
        now,
        session,
        priority,
        (then) => this.#dial(then, session, priority),
        this.#dialAt(session, priority),
      );
  }

  /**
   * Connects ahead of time at low priority, so that later messages need neither a handshake nor a tree.
   *
   * @param dialers - how many peers may want a link to that process at once
   */
  prepare(now: number, session: Session, dialers = 0): void {
    this.#usefulUntil.set(session, now + usefulMs);
    if (dialers > 0) {
      const firstAt = Math.max(now, this.io.delays.caughtUpAt(session.process.id));
      if (!this.#prepareAt.has(session))
        this.#prepareAt.set(session, firstAt + acceptPauseMs + this.io.random.below(acceptPauseMs * dialers));
    }
    if (!this.io.admission.dials.isWaiting(session)) this.connect(now, session);
  }

  /** Opens a link to a second responder while calls wait for a slow first one. */
  hedge(now: number, session: Session): void {
    if (this.#hasLeft || session.isDialing || now < this.#backoffEndsAt(session, "maintenance")) return;
    if (this.all.length < 2 && !this.isLinked(now, session)) this.#begin(now, session);
  }

  /** The priority of a session's dial, or undefined if it needs none. */
  #priorityOf(now: number, session: Session): Priority | undefined {
    if (this.#hasLeft) return undefined;
    const isServed = this.isLinked(now, session);
    if (session.isDialing) return undefined;
    if (session.hasReliableWork && session.ownRoute === undefined) return "call";
    if (isServed) return undefined;
    if (session.isPresent && session.broadcastOut.needsLink) return "broadcast";
    return now < (this.#usefulUntil.get(session) ?? longAgo) && session.isListed ? "maintenance" : undefined;
  }

  /** Ends the dial of a session, if it has one. */
  cancel(session: Session): void {
    const dial = this.all.find((one) => one.session === session);
    if (dial !== undefined) this.close(dial);
  }

  /** Handles the hello on a dialed link. The connection stays in the pool. */
  receive(now: number, link: LinkId, message: Message): void {
    const dial = this.on(link)!;
    const { session } = dial;
    if (message.type !== "hello" || !this.#isFrom(session, message)) {
      this.fail(now, dial, "closed");
      return;
    }
    const isIdle = !session.hasReliableWork && !session.broadcastOut.isAwaited;
    session.dialSucceeded(now, this.#context.links.pooledConnectionOf(link));
    // An unused connection would close with its channel, so send an empty ack to mark it as used on both sides.
    if (this.isLinked(now, session) && isIdle) {
      session.broadcastIn.sendAck("nothing");
      session.markBroadcastUse(now);
    }
    session.routeChanged(now);
    this.close(dial);
    this.connect(now, session);
  }

  override fail(now: number, dial: Dial, reason: DownReason): void {
    const { session } = dial;
    const isAccepted = this.isConnected(dial);
    session.dialFailed(isAccepted);
    if (isAccepted) this.#unansweredSince.delete(session);
    else if (!this.#unansweredSince.has(session)) this.#unansweredSince.set(session, session.dialedAt);
    super.fail(now, dial, reason);
  }

  override remove(dial: Dial): void {
    dial.session.dialEnded();
    this.io.admission.dials.release(this.io.clock.now, dial.session);
    super.remove(dial);
  }

  leave(): void {
    this.#hasLeft = true;
    this.closeAll();
  }

  protected override deadlineOf(dial: Dial): number {
    if (!this.isConnected(dial)) return super.deadlineOf(dial);
    return this.io.delays.handshakeDeadline(dial.session.process.id, dial.progressAt, dial.timeoutMs);
  }

  protected failed(now: number, { session, state }: Dial, reason: DownReason): void {
    if (state === "dialing" && session.reliableOut.isActive && session.isListed)
      this.io.emit(now, { type: "dial-failed", contact: this.#contactOf(session), reason });
    session.routeChanged(now);
    this.connect(now, session);
  }

  /** Dials with a granted permit. @returns false if the session no longer needs a dial of this priority */
  #dial(now: number, session: Session, priority: Priority): boolean {
    if (priority !== this.#priorityOf(now, session)) {
      this.connect(now, session);
      return false;
    }
    // Time spent waiting for our own permit must not count toward the receiver's ack timeout.
    if (priority === "broadcast" && session.dials === 0 && session.reach === "healthy")
      session.broadcastOut.restartWait(now);
    this.#begin(now, session);
    return true;
  }

  #begin(now: number, session: Session): void {
    const { id, address } = this.#contactOf(session);
    this.#usefulUntil.delete(session);
    // An ack has reset this count, so earlier failures say nothing about the path any more.
    if (session.dials === 0) this.#unansweredSince.delete(session);
    session.dialStarted(now);
    // The pool may hold a connection to another epoch of this peer, which must not be reused.
    const isFresh = this.#context.links.to(id, session.process.epoch) === undefined;
    this.begin(now, this.io.dial(address, id, isFresh), { session });
  }

  #dialAt(session: Session, priority: Priority): number {
    const at = this.#backoffEndsAt(session, priority);
    return priority === "maintenance" ? Math.max(at, this.#prepareAt.get(session) ?? at) : at;
  }

  #backoffEndsAt({ dials, dialedAt, isListed, reliableOut }: Session, priority: Priority): number {
    const { firstMs, maxMs } = backoffs[priority];
    // A requester that is missing from the member list is probably gone, so back off further.
    const limitMs = reliableOut.isActive && !isListed ? 8 * maxMs : maxMs;
    return dials === 0 ? longAgo : dialedAt + backoffMs(dials - 1, firstMs, limitMs);
  }

  /**
   * The member list's address for a process, which may have changed. An unlisted process keeps the one that it gave us.
   */
  #contactOf({ process }: Session): Contact {
    const record = this.#context.members.get(process.id);
    return record?.epoch === process.epoch ? record : process;
  }

  #isFrom({ process }: Session, { self, epoch, network }: Hello): boolean {
    return self.id === process.id && epoch === process.epoch && network === this.self.network;
  }
}
