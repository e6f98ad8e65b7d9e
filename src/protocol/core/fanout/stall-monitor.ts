import type { ComponentContext } from "../component.ts";
import type { PeerConfig } from "../config.ts";
import { lastOfBatch } from "../model/batch.ts";
import { maxPauseMsOf } from "../model/reserved-tags.ts";
import { ackDelayMs } from "../session/broadcast-receiver.ts";
import type { Dialer } from "../session/dialer.ts";
import type { Session, SessionContext } from "../session/session.ts";
import type { SessionTable } from "../session/session-table.ts";
import { gridMs, type Sessions } from "../session/sessions.ts";
import { longAgo, never, type Timer } from "../timing/timers.ts";
import type { FanoutEvent } from "./events.ts";
import type { InterestRounds } from "./interest-rounds.ts";
import { encodePosition } from "./positions.ts";
import type { FanoutSender } from "./sender.ts";
import type { ZoneRelays } from "./zone-relays.ts";

/** If a publisher ends within this time after sending a batch, some receiver may have missed that batch. */
const recentMs = 60_000;

/**
 * Detects receivers that stop acknowledging, and lets gossip deliver what direct fan-out could not.
 *
 * It drives a session's `Reach`. After one timeout the session is stalled, and the other peers are asked to announce
 * its unacknowledged batches. After a second one it is unreachable, and its queue is left to trees and relays.
 *
 * Invariants:
 * - Announcements are requested at most once per batch.
 * - A session becomes unreachable only after a whole timeout in which its peer was not suspect.
 * - A subscriber that has declared a pause becomes unreachable only after another route has reached it.
 *
 * Specification: docs/internals/protocol/broadcast.md#incomplete-fan-out
 */
export class StallMonitor {
  readonly #config: PeerConfig;
  readonly #context: SessionContext;
  readonly #table: SessionTable;
  readonly #dialer: Dialer;
  readonly #sender: FanoutSender;
  readonly #rounds: InterestRounds;
  readonly #zoneRelays: ZoneRelays;
  readonly #io: ComponentContext<FanoutEvent>;
  readonly #checkTimer: Timer;
  /** The sessions whose peer was suspect when it last owed an ack. */
  readonly #suspects = new WeakSet<Session>();
  /** For stalled subscribers that may be paused: the state of the question that tests whether any route reaches them. */
  readonly #questions = new WeakMap<Session, "open" | "acked">();

  constructor(
    config: PeerConfig,
    sessions: Sessions,
    sender: FanoutSender,
    rounds: InterestRounds,
    zoneRelays: ZoneRelays,
    io: ComponentContext<FanoutEvent>,
  ) {
    this.#config = config;
    this.#context = sessions.context;
    this.#table = sessions.table;
    this.#dialer = sessions.dialer;
    this.#sender = sender;
    this.#rounds = rounds;
    this.#zoneRelays = zoneRelays;
    this.#io = io;
    this.#checkTimer = io.timers.get("check-readers");
  }

  /** Sends the acks and loss reports that are due, and handles the sessions whose ack is overdue. */
  check(now: number, sessions: Iterable<Session>): void {
    for (const session of sessions) {
      const { broadcastIn, broadcastOut } = session;
      if (now >= broadcastIn.ackAt) broadcastIn.sendAck("nothing");
      else if (broadcastIn.ackAt !== never) this.#context.checkBy(broadcastIn.ackAt);
      if (session.isPresent) broadcastOut.reportLosses(now);
      if (!session.isPresent || !broadcastOut.isAwaited) {
        broadcastOut.stopWait();
        continue;
      }
      // A process that resumes after a pause refutes the suspicion before it has read its backlog and acknowledged it.
      if (session.isSuspect) this.#suspects.add(session);
      else if (this.#suspects.delete(session)) broadcastOut.restartWait(now);
      if (this.#dialer.isUndialed(session)) broadcastOut.restartWait(now);
      else {
        broadcastOut.expectAck(now);
        if (session.link === undefined) this.#dialer.connect(now, session);
      }
      // A large batch can take longer than the timeout to transfer, so reported progress extends the deadline.
      const dueAt = () =>
        this.#io.load.deadline(
          Math.max(broadcastOut.waitingSince, session.link?.progressAt ?? longAgo),
          this.#stalledMsOf(session),
        );
      if (now >= dueAt()) this.#overdue(now, session);
      this.#context.checkBy(dueAt());
    }
  }

  /** A session's connection has closed, and is about to be detached. */
  onConnectionLost(now: number, session: Session): void {
    const { queue } = session.broadcastOut;
    const stalledMs = this.#stalledMsOf(session);
    // With a long backlog, acks for old batches keep resetting the timeout. Treat that as a stall, so that the next
    // connection does not have to carry the whole backlog again.
    const isBehind = queue.writtenCount > 0 && now - queue.first!.publishedAt > stalledMs;
    if (isBehind && session.reach === "healthy") this.#overdue(now, session);
    // The process may have crashed after sending a batch to only some peers.
    this.#announceFrom(now, session, 2 * stalledMs);
    if (queue.toArray().some(({ isAwaited }) => isAwaited)) this.#sender.askAll(now, true);
  }

  /** Empties the queue for a process that has ended or is unreachable. The caller schedules a {@link check}. */
  giveUp(now: number, session: Session): void {
    if (session.isPresent) this.requestAnnouncements(now, session);
    else {
      this.#announceFrom(now, session, recentMs);
      const { broadcastIn } = session;
      for (const { batch, ageMs } of broadcastIn.endEarly())
        this.#io.emit(now, { type: "unretained", batch, arrivedAt: broadcastIn.dateUnretained(now - ageMs) });
    }
    // After a partition, TCP's retransmission backoff can last as long as the partition did. Redialing is faster.
    session.detach(now);
    session.broadcastOut.giveUp(now);
  }

  /**
   * Asks the healthy receivers to announce the retained batches that this session has not acknowledged.
   *
   * Under overload all sessions stall, and a request for each would add to the load. Announcements reach every peer, so
   * one request per batch is enough.
   */
  requestAnnouncements(now: number, { broadcastOut: { queue } }: Session): void {
    const batches = queue.toArray().filter(({ frame, isAnnounced }) => frame.isRetained && !isAnnounced);
    if (batches.length === 0) return;
    this.#sender.markAnnounced(batches);
    const { origin, epoch, seq } = batches[0]!.frame.batch;
    const count = lastOfBatch(batches.at(-1)!.frame.batch) - seq + 1;
    for (const other of this.#table.all) {
      if (other.link === undefined || other.reach !== "healthy") continue;
      other.broadcastOut.release(now);
      other.sendControl({ type: "spread", seq, count });
    }
    this.#io.emit(now, { type: "incomplete", origin, epoch, seq, count });
  }

  /** How long a receiver may go without acknowledging before it is stalled. After twice that, it is unreachable. */
  #stalledMsOf({ broadcastOut: { expectedDelayMs: delayMs } }: Session): number {
    // The ack delay depends on the network size, and the receiver may know a few more peers than we do.
    const marginMs = gridMs + this.#config.links.probeTimeoutMs + (delayMs > ackDelayMs ? delayMs / 2 : 0);
    return Math.max(delayMs, ackDelayMs) + marginMs;
  }

  #overdue(now: number, session: Session): void {
    this.#zoneRelays.doubt(now, session);
    session.broadcastOut.restartWait(now);
    // No other route would reach a suspect or a paused process either, so keep its queue.
    if (session.reach === "healthy" || session.isSuspect || this.#mayBePaused(session)) {
      if (session.reach === "healthy") {
        session.markStalled();
        this.#questions.delete(session);
      } else if (!session.isSuspect) this.#tryOtherRoutes(now, session);
      session.broadcastOut.markLagging();
      this.requestAnnouncements(now, session);
      return;
    }
    session.markUnreachable();
    this.giveUp(now, session);
    this.#checkTimer.setBy(now);
    this.#rounds.warn(now, session);
    // The reply to this request will show that a connection works again.
    session.interest.request(now);
    this.#context.connect(now, session);
  }

  /**
   * Whether a pause that a stalled subscriber has declared may explain its silence. The suspicion can arrive later than
   * the second timeout, and a relay holds less than the queue does. A paused process still accepts dials.
   */
  #mayBePaused(session: Session): boolean {
    const { reach, broadcastOut, isOutOfReach, process } = session;
    if (reach !== "stalled" || !broadcastOut.isSubscriber || isOutOfReach) return false;
    return maxPauseMsOf(this.#context.members.get(process.id)) > 0 && this.#questions.get(session) !== "acked";
  }

  /**
   * Tells a cut link from a pause, so that relaying need not wait until the declared pause has passed. It sends a
   * question in the reliable lane, which tries a new connection and relays. Only the ack matters, not the answer.
   */
  #tryOtherRoutes(now: number, session: Session): void {
    if (this.#questions.has(session)) return;
    this.#questions.set(session, "open");
    session.detach(now);
    session.reliableOut.send(now, encodePosition("question"), (then, isAcked) => {
      if (isAcked) this.#onReached(then, session);
      else this.#questions.delete(session);
    });
  }

  /**
   * The question was acknowledged. If the process runs while its port leaves a dial unanswered, the link is cut.
   * Otherwise it may have just resumed, and needs time to read its backlog.
   */
  #onReached(now: number, session: Session): void {
    this.#questions.set(session, "acked");
    if (session.reach !== "stalled") return;
    const since = this.#dialer.unansweredSince(session);
    const isCut = since !== never && now >= this.#io.load.deadline(since, this.#config.links.probeTimeoutMs);
    if (isCut && session.link === undefined) {
      session.broadcastOut.expireWait();
      this.#checkTimer.setBy(now);
    } else session.broadcastOut.restartWait(now);
  }

  /**
   * Announces the batches received from a process, if the last one is so recent that other peers may have missed it.
   */
  #announceFrom(now: number, { process: { id: origin, epoch }, broadcastIn }: Session, withinMs: number): void {
    if (now - broadcastIn.retainedAt >= withinMs) return;
    this.#io.emit(now, { type: "incomplete", origin, epoch, seq: 1, count: broadcastIn.retainedSeq });
  }
}
