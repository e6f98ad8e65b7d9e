import type { ComponentContext } from "../component.ts";
import type { PeerConfig } from "../config.ts";
import { transferPauseMs } from "../links/connection.ts";
import type { Batch } from "../model/batch.ts";
import type { Forward } from "../model/message.ts";
import { isObserver } from "../model/reserved-tags.ts";
import { queuedBytesOf } from "../session/broadcast-receiver.ts";
import type { BroadcastSender, OutboundBatch } from "../session/broadcast-sender.ts";
import type { RemoteProcess } from "../session/remote-process.ts";
import type { Session } from "../session/session.ts";
import type { Sessions } from "../session/sessions.ts";
import { longAgo, never, type Timer } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";
import { Backpressure } from "./backpressure.ts";
import type { BandwidthEstimator } from "./bandwidth-estimator.ts";
import type { FanoutSources } from "./route-selector.ts";
import { TreeBackpressure } from "./tree-backpressure.ts";

/** How long a retained batch is buffered for a peer that does not subscribe to it. */
export const holdMs = 250;
/** Only one reader is asked for an immediate ack at first. If it takes this long, others are asked too. */
const askAllAfterMs = 250;

/** A batch has its first ack. `readers` is 0 if an unretained batch turned out to have no subscriber. */
export type FanoutSenderEvent = { readonly type: "fanout-acked"; readonly batch: Batch; readonly readers: number };

/**
 * Queues each batch in the sessions of its readers, obtains its first ack, and applies backpressure.
 *
 * An awaited batch first asks one reader for an ack, and others after a timeout. It is settled by the first ack, or
 * when no reader remains.
 *
 * Invariants:
 * - Frame numbers increase, and a batch has the same number in every session.
 * - `fanout-acked` is emitted at most once per batch.
 * - Subscriptions decide when a retained batch is written, never whether.
 *
 * Specification: docs/internals/protocol/broadcast.md#acknowledgements-and-backpressure
 */
export class FanoutSender {
  readonly trees: TreeBackpressure;
  readonly #sessions: Sessions;
  readonly #bandwidth: BandwidthEstimator;
  readonly #io: ComponentContext<FanoutSenderEvent>;
  readonly #holdTimer: Timer;
  readonly #askTimer: Timer;
  readonly #askRestTimer: Timer;
  readonly #checkTimer: Timer;
  /** Awaited batches for which only one reader has been asked so far, oldest first. */
  readonly #awaited = new Set<Writable<OutboundBatch>>();
  /** A batch for which several readers have been asked, but not all. Undefined once it has an ack. */
  #partlyAsked: OutboundBatch | undefined;
  readonly #backpressure: Backpressure;
  #lastNumber = 0;
  /** The reader that sent the last awaited ack, and so is likely to respond quickly. */
  #lastAcker: BroadcastSender | undefined;

  constructor(
    config: PeerConfig,
    { sessions, retained }: Pick<FanoutSources, "sessions" | "retained">,
    bandwidth: BandwidthEstimator,
    io: ComponentContext<FanoutSenderEvent>,
  ) {
    this.#sessions = sessions;
    this.#bandwidth = bandwidth;
    this.#io = io;
    this.#holdTimer = io.timers.add("write-held", (now) => this.writeHeld(now));
    this.#askTimer = io.timers.add("ask-all-readers", (now) => this.askAll(now));
    this.#askRestTimer = io.timers.add("ask-remaining-readers", (now) => this.#askRest(now));
    this.#checkTimer = io.timers.get("check-readers");
    this.#backpressure = new Backpressure(config.publish.publishTimeoutMs, io.load, this.#checkTimer);
    this.trees = new TreeBackpressure(config, sessions, this.#checkTimer, (now, session, seq) => {
      const { contact, epoch } = sessions.context.self;
      const batch = retained({ origin: contact.id, epoch, seq });
      if (batch !== undefined) this.send(now, batch, true, false, [session]);
      return batch;
    });
  }

  /** Whether batches may be buffered for non-subscribers. */
  get isHolding(): boolean {
    return this.#holdTimer.isOn;
  }

  /** False while the uplink is full or a subscriber is far behind, unless that subscriber has gone silent. */
  hasCapacity(now: number): boolean {
    const { fullUntil } = this.#bandwidth;
    if (now < fullUntil) {
      this.#checkTimer.setBy(fullUntil);
      return false;
    }
    return this.trees.hasCapacity(now) && this.#backpressure.hasCapacity(now);
  }

  /**
   * Sends a batch. `wantsAck`: one reader must acknowledge it at once.
   *
   * @param forward - how the readers pass a retained batch on to the other peers
   * @param savedCopies - how many of the readers get their copy from a zone relay
   */
  send(
    now: number,
    batch: Batch,
    isRetained: boolean,
    wantsAck: boolean,
    readers: readonly Session[],
    forward?: Forward,
    savedCopies = 0,
  ): void {
    const { table, context } = this.#sessions;
    const bytes = queuedBytesOf(batch);
    let isAnnounced = false;
    let audience = table.ownFingerprint;
    if (forward !== undefined) for (const fingerprint of forward.to) audience += fingerprint;
    for (const reader of readers) {
      reader.broadcastOut.zonePath.beforeQueueing(now, bytes);
      if (reader.link === undefined) reader.connect(now);
      // In a burst, a reader that is still being dialed is listed as well, and must count only once.
      if (forward?.to.includes(reader.fingerprint >>> 0)) continue;
      if (reader.reach === "healthy") audience += reader.fingerprint;
      else isAnnounced = true;
    }
    audience >>>= 0;
    const copies = readers.length - savedCopies;
    const isAwaited = wantsAck || (isRetained && this.#bandwidth.needsPromptAck(bytes * copies));
    const asked = isAwaited ? this.#chooseAcker(readers, batch, isRetained) : undefined;
    const number = ++this.#lastNumber;
    if (isRetained) this.#bandwidth.onSent(now, bytes, copies);
    const { sentBytes, ackedBytes } = this.#bandwidth;
    const outbound: OutboundBatch = {
      frame: {
        type: "straight",
        number,
        heard: 0,
        ageMs: 0,
        audience,
        isRetained,
        wantsReceipt: false,
        forward,
        // A spread that adds a field is slow, and slows all code that reads the copy. So the fields of zones start here.
        after: undefined,
        passTo: undefined,
        batch,
      },
      publishedAt: now,
      bytes,
      trustsTable: context.topics.isReplicated && (isRetained || context.topics.isFresh),
      isAwaited,
      asked,
      readers: readers.length,
      savedCopies,
      lanes: 0,
      isAcked: false,
      ackedAt: undefined,
      isAnnounced,
      sentOffset: isRetained ? sentBytes : 0,
      inFlightBytes: isRetained ? sentBytes - ackedBytes : 0,
    };
    // A zone relay writes the batch for those of its members that have it queued, so they come first.
    const isMember = (lane: BroadcastSender): boolean => savedCopies > 0 && lane.zonePath.via !== undefined;
    if (savedCopies > 0)
      for (const { broadcastOut } of readers) if (isMember(broadcastOut)) this.#enqueue(now, broadcastOut, outbound);
    if (asked !== undefined && !isMember(asked)) this.#enqueue(now, asked, outbound);
    for (const { broadcastOut } of readers)
      if (broadcastOut !== asked && !isMember(broadcastOut)) this.#enqueue(now, broadcastOut, outbound);
    if (!isRetained)
      for (const { broadcastOut } of table.absent)
        if (broadcastOut.filter.reads(batch.topics, true)) broadcastOut.lose(outbound);
    if (outbound.isAwaited && readers.length > 0) {
      // Acks do not clear this timer, because steady traffic would then reschedule it for every batch.
      this.#askTimer.setBy(now + this.#io.load.scale(askAllAfterMs));
      this.#awaited.add(outbound);
    }
  }

  #enqueue(now: number, lane: BroadcastSender, outbound: OutboundBatch): void {
    const { isRetained } = outbound.frame;
    const reader = lane.remote;
    if (reader.reach === "unreachable") {
      if (!isRetained) lane.relay(now, outbound);
      return;
    }
    if (lane.add(now, outbound)) this.#holdTimer.setBy(now + holdMs);
    this.#backpressure.onQueued(now, lane);
    if (reader.link === undefined) reader.connect(now);
  }

  /** See `BroadcastObserver`. */
  readonly acked = (now: number, outbound: OutboundBatch, by: BroadcastSender | undefined): void => {
    if (by !== undefined) {
      if (outbound.isAwaited && by !== this.#lastAcker && !this.#isObserver(by.remote)) this.#lastAcker = by;
      const { readers, savedCopies } = outbound;
      const upload = savedCopies === 0 ? outbound : { ...outbound, readers: readers - savedCopies };
      this.#bandwidth.onAcked(now, upload, by.queue.bytes, by.remote.link?.queue.isWaitingForProcess);
    }
    this.#settle(now, outbound);
  };

  /** See `BroadcastObserver`. */
  readonly unwanted = (now: number, outbound: Writable<OutboundBatch>): void => {
    if (--outbound.readers === 0) this.#settle(now, outbound);
  };

  /** Records that the readers were asked to announce these batches, so that they are not asked again. */
  markAnnounced(batches: readonly Writable<OutboundBatch>[]): void {
    for (const outbound of batches) outbound.isAnnounced = true;
  }

  /** When an unretained batch published at `since` times out. Only its readers can ack it, so their delays count. */
  readersDeadline({ topics }: Batch, since: number, timeoutMs: number): number {
    const { delays } = this.#io;
    let deadline = longAgo;
    for (const { process, isPresent, linkedAt, isDialing, dials, broadcastOut } of this.#sessions.table.all) {
      if (!broadcastOut.filter.reads(topics)) continue;
      const isNew = linkedAt === never ? isDialing && dials === 1 : linkedAt > since;
      if (isNew) deadline = Math.max(deadline, delays.handshakeDeadline(process.id, since, timeoutMs));
      else if (isPresent && linkedAt !== never)
        deadline = Math.max(deadline, delays.deadline(process.id, since, timeoutMs));
    }
    return deadline;
  }

  /** The batches queued on connections that are currently transferring bulk data. */
  inTransfer(now: number): Set<Batch> {
    const batches = new Set<Batch>();
    for (const { link, broadcastOut } of this.#sessions.table.all) {
      if (link === undefined || now - link.progressAt >= transferPauseMs) continue;
      for (const { frame } of broadcastOut.queue.toArray()) batches.add(frame.batch);
    }
    return batches;
  }

  writeHeld(now: number): void {
    this.#holdTimer.clear();
    for (const session of this.#sessions.table.all) {
      session.broadcastOut.release(now);
      if (session.link === undefined && session.broadcastOut.needsLink) session.connect(now);
    }
  }

  /**
   * Requests acks from a few more readers if the chosen one is late, or from all readers if `isUrgent`. Under overload
   * every ack is late, and always asking all of them would triple the number of frames.
   */
  askAll(now: number, isUrgent = false): void {
    const [oldest] = this.#awaited;
    const dueAt = (oldest?.publishedAt ?? never) + this.#io.load.scale(askAllAfterMs);
    this.#askTimer.set(dueAt > now && !isUrgent ? dueAt : never);
    if (dueAt > now && !isUrgent) return;
    const isLeftOut = (session: Session): boolean =>
      session.broadcastOut.queue.size > 0 &&
      session.broadcastOut.queue.toArray().some(({ isAwaited, asked }) => isAwaited && asked !== session.broadcastOut);
    const others = [...this.#sessions.table.all].filter((session) => isUrgent || isLeftOut(session));
    const newest = [...this.#awaited].at(-1);
    for (const outbound of this.#awaited) outbound.asked = undefined;
    this.#awaited.clear();
    this.writeHeld(now);
    let left = isUrgent ? Number.POSITIVE_INFINITY : this.#bandwidth.neighborsMax;
    for (const { broadcastOut, reach } of others)
      if (left > 0 && broadcastOut.askForAck() && reach === "healthy") left--;
    if (left > 0 || this.#partlyAsked !== undefined) return;
    this.#partlyAsked = newest;
    this.#askRestTimer.set(now + this.#io.load.scale(askAllAfterMs));
  }

  /** A partition may have cut off all readers that were asked. The others would delay their acks for seconds. */
  #askRest(now: number): void {
    this.#partlyAsked = undefined;
    // Under overload every ack is late, so asking all readers would only add frames.
    if (this.#io.admission.permits("redundant")) this.askAll(now, true);
  }

  #settle(now: number, outbound: Writable<OutboundBatch>): void {
    if (outbound.isAcked) return;
    outbound.isAcked = true;
    outbound.ackedAt = now;
    outbound.isAwaited = false;
    this.#awaited.delete(outbound);
    if (outbound === this.#partlyAsked) {
      this.#partlyAsked = undefined;
      this.#askRestTimer.clear();
    }
    this.#io.emit(now, { type: "fanout-acked", batch: outbound.frame.batch, readers: outbound.readers });
  }

  #isObserver({ process }: RemoteProcess): boolean {
    return isObserver(this.#sessions.context.members.get(process.id) ?? { tags: {} });
  }

  /**
   * Chooses the reader to ask for an immediate ack. A subscriber is best, because it gets the batch immediately anyway.
   * An observer is the last choice, because it may leave at any moment.
   */
  #chooseAcker(readers: readonly Session[], { topics }: Batch, isRetained: boolean): BroadcastSender | undefined {
    const isAble = (lane: BroadcastSender): boolean => {
      const { isPresent, reach, link } = lane.remote;
      return (
        isPresent && reach === "healthy" && link?.isCongested === false && (isRetained || lane.filter.isInterestKnown)
      );
    };
    const last = readers.find(({ broadcastOut }) => broadcastOut === this.#lastAcker)?.broadcastOut;
    const quickest = last !== undefined && isAble(last) ? last : undefined;
    if (quickest?.filter.reads(topics, isRetained)) return quickest;
    const able = readers.map(({ broadcastOut }) => broadcastOut).filter(isAble);
    const lasting = able.filter(({ remote }) => !this.#isObserver(remote));
    const reading = lasting.find((lane) => lane.filter.reads(topics, isRetained));
    return reading ?? (isRetained ? quickest : undefined) ?? lasting[0] ?? able[0];
  }
}
