/**
 * TCP repeats a lost packet within a round trip if a later one arrives, because the receiver's kernel then reports the
 * hole. If nothing follows, it waits for a timeout of at least 200 ms. That is the usual case for a request, or for a
 * broadcast at a low rate. So when the ack of a session's last frame is late, a small frame follows it: a *nudge*.
 *
 * Nudges are useless for a receiver that is merely busy, and broadcasts need prompt acks for them, which cost a frame
 * each. A peer therefore does neither until `loss-detector.ts` has shown that a frame was lost, here or nearby.
 *
 * If the repeated packet is lost too, TCP sends nothing until its timeout. Only `copies/` helps then.
 */

import type { ComponentContext } from "../component.ts";
import type { PooledConnection } from "../links/connection.ts";
import type { ConnectionPool } from "../links/connection-pool.ts";
import type { PeerId } from "../model/identity.ts";
import type { Direct } from "../model/message.ts";
import { longAgo, never, type Timer } from "../timing/timers.ts";
import { LossDetector } from "./loss-detector.ts";

/**
 * The nudges and ack requests that one detected loss allows. Nudges hide further losses, so they end when this is used
 * up, and the next loss allows them again. So about one frame in this many waits for TCP's timeout. That must stay well
 * below one in a hundred: at 5% loss, one request in 200 waits anyway, because a repeated packet is lost too.
 */
const allowanceFrames = 1_000;
/** The unused allowance expires, so that a quiet network does not pay for an old loss. */
const allowanceMs = 300_000;
/** How long an ack may take beyond the round trip. */
const marginMs = 20;
/** The nudges follow a frame after 1, 2, 4 and 8 times the first wait. By then, TCP's own timeout is near. */
const nudgesMax = 4;

/** The parts of a session that the nudger uses. */
export interface NudgedSession {
  readonly process: { readonly id: PeerId };
  readonly link: PooledConnection | undefined;
  readonly reliableOut: {
    readonly isInFlight: boolean;
    readonly minRtt: { rttMs(now: number): number | undefined };
    unacked(now: number): Iterable<Direct>;
  };
  readonly broadcastOut: { readonly isSubscriber: boolean; readonly queue: { readonly writtenCount: number } };
  readonly broadcastIn: { sendAck(wants: "receipt"): void };
}

/** Sends late calls through other peers too. */
export interface CallCopies {
  /** Whether copies are being sent. */
  isOn(now: number): boolean;
  /** How long a call waits for its ack until it is first copied. Undefined if calls are not copied. */
  callWaitMs(now: number, session: NudgedSession): number | undefined;
  /** Called at each nudge for an unacknowledged frame of the reliable lane. */
  copyCalls(now: number, session: NudgedSession): void;
}

/** The wait for the ack of a session's last frame. */
interface Wait {
  /** The time until the first nudge. */
  readonly firstMs: number;
  dueAt: number;
  nudges: number;
}

/**
 * Nudges the connections of all sessions, for a while after a packet loss.
 *
 * A nudge is a `straight-receipt` that requests one in return. Every release answers it, and the answer also reveals a
 * lost ack or reply in the other direction.
 *
 * Invariants:
 * - Without a confirmed loss, nothing is sent, and no timer runs.
 * - A nudge carries no message, so it can't duplicate or reorder one.
 *
 * Specification: docs/internals/protocol/sessions.md#packet-loss
 */
export class Nudger {
  readonly detector: LossDetector;
  readonly #delays: ComponentContext<never>["delays"];
  readonly #timer: Timer;
  readonly #waits = new Map<NudgedSession, Wait>();
  #copies: CallCopies | undefined;
  #framesLeft = 0;
  #allowedUntil = longAgo;

  constructor(links: ConnectionPool, { timers, delays }: Pick<ComponentContext<never>, "timers" | "delays">) {
    this.detector = new LossDetector(links);
    this.#delays = delays;
    this.#timer = timers.add("nudge", (now) => this.#timeout(now));
  }

  /** Registers the copies, which are constructed after the sessions. */
  useCopies(copies: CallCopies): void {
    this.#copies = copies;
  }

  /** A packet of this peer was lost. The cause may be near this peer, so all its sessions are nudged. */
  allow(now: number): void {
    this.#framesLeft = allowanceFrames;
    this.#allowedUntil = now + allowanceMs;
  }

  /** A frame of the reliable lane is being written on the session's own connection. Its receiver acks it unasked. */
  wroteDirect(now: number, session: NudgedSession, publishedAt: number): void {
    this.detector.wrote(now, publishedAt);
    if (this.#watchesCalls(now)) this.#startWait(now, session, this.#copies?.callWaitMs(now, session));
  }

  /** A broadcast is being written. `stampedAt` includes its age. @returns whether it must request a prompt ack */
  wroteBroadcast(now: number, session: NudgedSession, stampedAt: number): boolean {
    this.detector.wrote(now, stampedAt);
    if (!this.#watchesBroadcasts(now, session)) return false;
    // In a stream, each batch reveals the loss of the one before. Only the last needs an ack, which its nudge requests.
    const isInStream = this.#waits.has(session);
    this.#startWait(now, session);
    if (!isInStream) this.#framesLeft--;
    return !isInStream;
  }

  #isAllowed(now: number): boolean {
    return this.#framesLeft > 0 && now < this.#allowedUntil;
  }

  /** Calls are copied at their nudges. So they are also nudged after a loss that another peer has found. */
  #watchesCalls(now: number): boolean {
    return this.#isAllowed(now) || this.#copies?.isOn(now) === true;
  }

  #watchesBroadcasts(now: number, { broadcastOut }: NudgedSession): boolean {
    return this.#isAllowed(now) && broadcastOut.isSubscriber;
  }

  #startWait(now: number, session: NudgedSession, callWaitMs?: number): void {
    const firstMs = callWaitMs ?? this.#waits.get(session)?.firstMs ?? this.#firstWaitMs(now, session);
    this.#waits.set(session, { firstMs, dueAt: now + firstMs, nudges: 0 });
    this.#timer.setBy(now + firstMs);
  }

  /** This uses the shortest round trip, because the usual timeouts grow with the very delays that loss causes. */
  #firstWaitMs(now: number, { process, reliableOut }: NudgedSession): number {
    const rttMs = this.#delays.baseRttMs(process.id) ?? reliableOut.minRtt.rttMs(now);
    return rttMs === undefined ? this.#delays.pathTimeoutMs(marginMs, 2) : marginMs + Math.ceil(rttMs);
  }

  #timeout(now: number): void {
    let next = never;
    for (const [session, wait] of this.#waits) {
      if (wait.dueAt > now || this.#nudge(now, session, wait)) next = Math.min(next, wait.dueAt);
      else this.#waits.delete(session);
    }
    this.#timer.set(next);
  }

  /** Sends a nudge if the ack is still missing. @returns whether to keep waiting */
  #nudge(now: number, session: NudgedSession, wait: Wait): boolean {
    const { link, reliableOut, broadcastOut } = session;
    const isCallLate = reliableOut.isInFlight && this.#watchesCalls(now);
    const isUnacked = isCallLate || (this.#watchesBroadcasts(now, session) && broadcastOut.queue.writtenCount > 0);
    // Behind a backlog, more packets follow anyway.
    if (!isUnacked || link?.queue.backlog !== "none" || link.isCongested) return false;
    // After a stall, timers run before sockets are read, so the ack may have arrived already.
    if (now - wait.dueAt > marginMs) {
      wait.dueAt = now + 1;
      return true;
    }
    session.broadcastIn.sendAck("receipt");
    if (isCallLate) this.#copies?.copyCalls(now, session);
    this.#framesLeft--;
    wait.dueAt = now + wait.firstMs * 2 ** wait.nudges;
    return ++wait.nudges < nudgesMax;
  }
}
