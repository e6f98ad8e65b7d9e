import type { ComponentContext } from "../component.ts";
import { type PooledConnection, transferPauseMs } from "../links/connection.ts";
import type { MessageId } from "../model/batch.ts";
import type { Direct, Straight, StraightMessage } from "../model/message.ts";
import { queuedBytesOf } from "../session/broadcast-receiver.ts";
import type { Session, SessionContext } from "../session/session.ts";
import type { SessionTable } from "../session/session-table.ts";
import type { FanoutSubject } from "../session/subject.ts";
import { stallResolutionMs } from "../timing/ack-delay.ts";
import { longAgo, type Timer } from "../timing/timers.ts";
import { type FanoutEvent, relayEventOf } from "./events.ts";
import type { InterestRounds } from "./interest-rounds.ts";
import { decodePosition, encodePosition } from "./positions.ts";
import type { FanoutSources } from "./route-selector.ts";
import { holdMs } from "./sender.ts";
import type { SubscriptionTimes } from "./subscription-times.ts";
import type { TreeBackpressure } from "./tree-backpressure.ts";
import type { ZoneForwarder } from "./zone-forwarder.ts";
import type { ZoneRelays } from "./zone-relays.ts";

/** Limit for all frames that wait for their publisher's peer record. */
const earlyMaxBytes = 16_777_216;

/** What the receiver needs from the rest of direct fan-out. */
interface ReceiverSources extends FanoutSources {
  readonly rounds: InterestRounds;
  readonly subscriptionTimes: SubscriptionTimes;
  readonly trees: TreeBackpressure;
  readonly zoneRelays: ZoneRelays;
  readonly forwarder: ZoneForwarder;
}

/**
 * Handles the incoming frames of direct fan-out: passes each to its session, and emits the new batches and gaps.
 *
 * The application must learn of a peer before it gets that peer's messages. If a batch arrives ahead of its publisher's
 * peer record, the connection's frames are therefore buffered until the record arrives or the connection closes.
 *
 * Invariants:
 * - The frames of one connection are handled in order.
 * - A `straight` frame is accepted only on a connection to its batch's origin, or with a valid signature from a zone
 *   relay.
 *
 * Specification: docs/internals/protocol/broadcast.md#direct-fan-out
 */
export class FanoutReceiver {
  readonly #sources: ReceiverSources;
  readonly #context: SessionContext;
  readonly #table: SessionTable;
  readonly #io: ComponentContext<FanoutEvent>;
  readonly #checkTimer: Timer;
  /** The frames that wait for a peer record. */
  readonly #early = new Map<PooledConnection, StraightMessage[]>();
  #earlyBytes = 0;
  #hasLeft = false;

  constructor(sources: ReceiverSources, io: ComponentContext<FanoutEvent>) {
    this.#sources = sources;
    this.#context = sources.sessions.context;
    this.#table = sources.sessions.table;
    this.#io = io;
    this.#checkTimer = io.timers.get("check-readers");
  }

  get isBuffering(): boolean {
    return this.#early.size > 0;
  }

  /** Whether a message is still expected directly from its publisher, so that fetching it would create a duplicate. */
  isComing(now: number, { origin, epoch, seq }: MessageId, knownSince = longAgo): boolean {
    const session = this.#table.find(origin, epoch);
    if (session?.link === undefined || !session.isPresent) return false;
    const { retainedSeq, retainedAt } = session.broadcastIn;
    const since = seq === retainedSeq + 1 ? Math.max(retainedAt, knownSince) : retainedAt;
    return retainedSeq > 0 && seq > retainedSeq && now < since + this.#io.load.scale(3 * holdMs);
  }

  /**
   * Whether a message may still be queued at its publisher, behind data that is arriving. On a slow link, one batch takes
   * longer than {@link isComing} allows, and the queue can hold more than any history retains.
   *
   * @param batchMaxMs - how long one batch may take. Bulk data of another kind must not hide a loss for longer
   */
  isInTransfer(now: number, { origin, epoch, seq }: MessageId, batchMaxMs: number): boolean {
    const session = this.#table.find(origin, epoch);
    if (session?.link === undefined || !session.isPresent) return false;
    const { retainedSeq, retainedAt } = session.broadcastIn;
    if (seq <= retainedSeq || now >= retainedAt + batchMaxMs) return false;
    return now < this.#io.load.after(this.#context.links.lastDownloadFrom(origin), transferPauseMs);
  }

  receive(now: number, connection: PooledConnection, frame: StraightMessage): void {
    const { self, members, links, topics, ownInterest } = this.#context;
    const { self: sender, epoch } = connection.hello;
    const origin = sender.id;
    // Without a secret, anyone can send a hello with this peer's own ID.
    if (this.#hasLeft || origin === self.contact.id) return;
    const isEarly = frame.type === "straight" && members.get(origin) === undefined;
    if ((isEarly || this.#early.size > 0) && this.#buffer(connection, frame, isEarly)) return;
    const session = this.#table.onLink(now, connection);
    const { broadcastIn, broadcastOut, interest } = session;
    const queuedBytes = broadcastOut.queue.bytes;
    session.markBroadcastUse(now);
    if (!session.isPresent) this.#table.invalidate(origin);
    switch (frame.type) {
      case "straight": {
        if (!frame.isRetained) session.markUnretainedUse(now);
        if (frame.batch.origin === origin && frame.batch.epoch === epoch)
          this.#receiveInOrder(now, session, frame, false);
        else if (frame.after !== undefined && connection.capabilities.zoneRelays)
          this.#receivePassed(now, session, frame);
        // The signature is not verified here, so a batch from another origin could be a forgery.
        else links.cut(connection.link);
        if (ownInterest.changed.size > 0) {
          this.#sources.rounds.sendChangesBy(now + holdMs);
          topics.announce(now + holdMs);
        }
        if (frame.heard > 0) broadcastOut.acked(now, frame.heard);
        break;
      }
      case "straight-receipt":
        if (frame.version > 0) interest.acked(now, frame.version);
        broadcastOut.acked(now, frame.heard);
        if (frame.wants === "receipt") broadcastIn.sendAck("nothing");
        else if (frame.wants === "interest" && !(connection.isCongested && interest.isWatching)) interest.sendOwn(now);
        break;
      case "interest":
        // The reply tells the peer that it has all earlier batches, so it must not overtake those at a zone relay.
        if (broadcastOut.zonePath.via !== undefined) broadcastOut.zonePath.fallBack(now);
        interest.receive(now, frame);
        break;
      case "ack-request":
        broadcastIn.requestAck(frame.number);
        break;
      case "pass-failed":
        this.#sources.zoneRelays.onPassFailed(now, session, frame.process);
        break;
      case "dropped": {
        const gap = broadcastIn.receiveDrop(frame);
        if (gap !== undefined) this.#io.emit(now, { type: "gap", gap });
        break;
      }
      case "spread":
        this.#io.emit(now, { type: "incomplete", origin, epoch, seq: frame.seq, count: frame.count });
        break;
    }
    if (broadcastOut.queue.bytes < queuedBytes) this.#io.emit(now, { type: "fanout-capacity" });
    if (this.#sources.rounds.open.length > 0) this.#sources.rounds.settle(now);
  }

  /** Handles a frame that arrived in the reliable lane. */
  receiveRelayed(now: number, subject: FanoutSubject, frame: Direct): void {
    const { origin: id, epoch, address } = frame.batch;
    const session = this.#table.open({ id, epoch, address });
    session.markReached();
    switch (subject.type) {
      case "position":
        this.#receivePosition(now, session, frame);
        break;
      case "loss-report":
        this.#receiveLosses(now, session, frame);
        break;
      case "interest-changed":
        session.interest.markOutdated(now, subject.version);
        this.#checkTimer.setBy(now);
        break;
      case "relayed-batch": {
        const batch = session.broadcastIn.receiveRelayed(subject.seq, frame.batch);
        if (batch !== undefined)
          this.#io.emit(now, { type: "unretained", batch, arrivedAt: session.broadcastIn.dateUnretained(now) });
        break;
      }
    }
  }

  /** Handles the buffered frames of publishers whose records have arrived. */
  releaseBuffered(now: number): void {
    for (const connection of [...this.#early.keys()]) {
      if (this.#context.members.get(connection.hello.self.id) === undefined) continue;
      for (const frame of this.#takeEarly(connection)) this.receive(now, connection, frame);
    }
  }

  /** Discards the connection's buffered frames. */
  onConnectionClosed(connection: PooledConnection): void {
    this.#takeEarly(connection);
  }

  leave(): void {
    this.#hasLeft = true;
  }

  #receivePassed(now: number, relay: Session, frame: Straight): void {
    const publisher = this.#sources.forwarder.publisherOf(relay, frame);
    if (publisher === undefined) return;
    // The ack goes to the publisher, over a connection that must not close as idle.
    this.#sources.sessions.dialer.isLinked(now, publisher);
    publisher.markBroadcastUse(now);
    this.#receiveInOrder(now, publisher, frame, true);
  }

  /** Accepts a frame unless it must wait for its predecessor, and then the frames that have waited for it. */
  #receiveInOrder(now: number, publisher: Session, frame: Straight, isPassed: boolean): void {
    const { broadcastIn } = publisher;
    if (broadcastIn.holdBack(frame, isPassed)) return;
    this.#accept(now, publisher, frame, isPassed);
    for (let next = broadcastIn.takeEarly(); next !== undefined; next = broadcastIn.takeEarly())
      this.#accept(now, publisher, next.frame, next.isPassed);
  }

  #accept(now: number, publisher: Session, frame: Straight, isPassed: boolean): void {
    const { broadcastIn } = publisher;
    const { batch, ageMs, forward } = frame;
    if (frame.passTo !== undefined && !isPassed) this.#sources.forwarder.pass(now, publisher, frame);
    if (!broadcastIn.receive(now, frame, isPassed)) return;
    if (frame.isRetained) {
      this.#table.present(now);
      const isForAll = (frame.audience | 0) === this.#table.audience;
      this.#io.emit(now, { type: "fanout-received", batch, ageMs, isForAll });
      if (forward !== undefined) this.#io.emit(now, relayEventOf(batch, forward));
    } else this.#io.emit(now, { type: "unretained", batch, arrivedAt: broadcastIn.dateUnretained(now - ageMs) });
  }

  #receivePosition(now: number, session: Session, frame: Direct): void {
    const position = decodePosition(frame);
    if (position === "question") {
      const isBusy = this.#context.links.stalledMs > stallResolutionMs;
      // The publisher asks again, so an answer needs no retry.
      session.reliableOut.send(now, encodePosition({ seq: this.#sources.frontier(frame.batch), isBusy }), () => {});
    } else if (position !== undefined) {
      this.#sources.trees.onPosition(now, session, position);
      this.#io.emit(now, { type: "fanout-capacity" });
    }
  }

  #receiveLosses(now: number, session: Session, frame: Direct): void {
    const { broadcastIn, losses, process } = session;
    const isOutOfReach = this.#sources.isDirectoryKnown() && (!session.isListed || session.isSuspect);
    for (const loss of losses.receive(frame)) {
      const gap =
        loss.kind === "dropped"
          ? broadcastIn.receiveDrop({ type: "dropped", number: loss.number, count: loss.count, seq: loss.last })
          : this.#sources.subscriptionTimes.gapOf(now, process, loss, isOutOfReach);
      if (gap !== undefined) this.#io.emit(now, { type: "gap", gap });
    }
  }

  /** Buffers a frame until its publisher's peer record arrives, if necessary. @returns whether it was buffered */
  #buffer(connection: PooledConnection, frame: StraightMessage, isEarly: boolean): boolean {
    const early = this.#early.get(connection);
    if (early === undefined && !isEarly) return false;
    if (early === undefined) this.#early.set(connection, [frame]);
    else early.push(frame);
    this.#earlyBytes += earlyBytesOf(frame);
    if (this.#earlyBytes > earlyMaxBytes) this.#context.links.cut(connection.link);
    return true;
  }

  #takeEarly(connection: PooledConnection): StraightMessage[] {
    const early = this.#early.get(connection) ?? [];
    this.#early.delete(connection);
    for (const frame of early) this.#earlyBytes -= earlyBytesOf(frame);
    return early;
  }
}

function earlyBytesOf(frame: StraightMessage): number {
  if (frame.type === "straight") return queuedBytesOf(frame.batch) + 512 * frame.batch.topics.length;
  return frame.type === "interest" ? 512 * (1 + frame.added.length + frame.removed.length) : 100;
}
