/**
 * Publishes batches, and finds out when another peer has them.
 *
 * A batch counts as published once another peer has acknowledged it, because it then survives a crash of this
 * process. Until then it occupies a bounded send window. If the window is full or all links are congested, messages
 * wait in a bounded queue. A peer that publishes faster than its neighbors read thus gets backpressure, and its
 * memory is bounded.
 */

import { Queue } from "../collections/queue.ts";
import { includes } from "../collections/ranges.ts";
import type { ComponentContext } from "../component.ts";
import type { PublishConfig } from "../config.ts";
import type { DirectFanout } from "../fanout/direct-fanout.ts";
import type { History } from "../history/history.ts";
import type { ConnectionPool } from "../links/connection-pool.ts";
import type { Keepalive } from "../links/keepalive.ts";
import type { Batch, Content } from "../model/batch.ts";
import type { Neighbor } from "../model/identity.ts";
import type { InventoryList } from "../model/message.ts";
import type { PeerEventOf, PublishFailure } from "../peer-events.ts";
import type { Plumtree } from "../plumtree/plumtree.ts";
import { longAgo, never, type Timer } from "../timing/timers.ts";
import type { OwnEpoch } from "./own-epoch.ts";

/**
 * At first only one neighbor is asked for an acknowledgement. After this time, every neighbor that got the batch is
 * asked.
 */
const askAllAfterMs = 250;
/** Limit for the payload bytes of all queued requests. */
const waitingMaxBytes = 16_777_216;

/** One batch for the core to publish. The outcome is reported later, in an event with the same `token`. */
export interface PublishRequest {
  /** Chosen by the caller, and repeated in the resulting event. */
  readonly token: number;
  /** At least one message. All of them form one batch. Must not change afterwards, unless `isBorrowed`. */
  readonly contents: readonly Content[];
  /** Whether the payloads are the application's own, which it may change after this input. Default: false. */
  readonly isBorrowed?: boolean | undefined;
  /**
   * Whether publishing also succeeds without neighbors, or when none acknowledges in time. The messages are kept for
   * peers that join later.
   */
  readonly allowAlone: boolean;
  /**
   * Whether the request succeeds only after an acknowledgement. Otherwise it succeeds as soon as it is sent. Default:
   * true.
   */
  readonly ack?: boolean;
  /** Whether all peers get and keep the batch. If not, only those that subscribe to it get it. Default: true. */
  readonly retain?: boolean;
  /** Wall-clock time, in milliseconds since 1970. Default: the core's clock. */
  readonly publishedAt?: number;
}

/** The result of a request, with its token. */
export type PublisherEvent = PeerEventOf<"published" | "publish-failed">;

/** What the publisher needs from the other components. */
export interface PublisherSources {
  readonly own: Pick<OwnEpoch, "next" | "has" | "copiesPayloads">;
  readonly history: Pick<History, "settled">;
  readonly plumtree: Pick<Plumtree, "publish" | "keep" | "resend">;
  readonly fanout: Pick<DirectFanout, "sender" | "publish" | "publishUnretained" | "bandwidth" | "routes">;
  readonly keepalive: Pick<Keepalive, "request">;
  readonly links: Pick<ConnectionPool, "progressAt" | "pooledConnectionOf">;
  /** Whether there is no other peer. */
  isAlone(): boolean;
  /** Whether the member list shows another peer as alive or suspect, with or without a link to it. */
  listsOthers(): boolean;
  /** Whether some suspect is merely silent, and so may be paused rather than dead. */
  hasSilentSuspect(): boolean;
}

interface Waiting {
  readonly request: PublishRequest;
  readonly bytes: number;
  readonly deadline: number;
}

/** A batch that no neighbor has acknowledged yet. */
interface Sent {
  /** Undefined if the outcome has already been reported. */
  readonly token: number | undefined;
  readonly allowAlone: boolean;
  readonly batch: Batch;
  readonly sentAt: number;
  readonly deadline: number;
  /** The connected neighbors that were sent the batch. Empty if it used direct fan-out. */
  holders: readonly Neighbor[];
  /** The neighbors in `holders` that were asked for an ack. */
  asked: readonly Neighbor[];
  /** When the other holders are asked as well. */
  readonly askAllAt: number;
  /**
   * The earliest time to resend the batch. Until then, direct fan-out may still deliver it even if neighbors change.
   */
  readonly resendAt: number;
  /** How many neighbors were sent the batch, including lost ones. */
  neighbors: number;
  /** A counter for cumulative acks (see `LinkBarrier`). An ack of this mark or a higher one covers the batch. */
  mark: number;
}

/** An unretained batch that no reader has acknowledged yet. */
interface Unretained extends Pick<Sent, "token" | "allowAlone" | "batch" | "deadline"> {
  /** The deadline as extended for a slow subscriber. It is cached, because computing it scans all sessions. */
  extendedTo?: number;
}

/** How long the ack of a directly sent batch may take if no immediate ack was requested. */
const delayedAckMs = 2_500;

/**
 * Applies backpressure to publish requests, sends them by direct fan-out or on a tree, and reports their outcomes.
 *
 * A request is *waiting* until there is capacity, and then *sent* until its first ack or its timeout.
 *
 * Invariants:
 * - Each request ends in exactly one `published` or `publish-failed` event.
 * - Requests are sent in order, and get their sequence numbers only then.
 * - The failure code `alone` means that nothing was sent.
 *
 * Specification: docs/internals/protocol/broadcast.md#acknowledgements-and-backpressure
 */
export class Publisher {
  readonly #config: PublishConfig;
  readonly #sources: PublisherSources;
  readonly #io: ComponentContext<PublisherEvent>;
  readonly #askTimer: Timer;
  readonly #deadlineTimer: Timer;
  readonly #waiting = new Queue<Waiting>();
  /** Messages in `#waiting`, and their payload bytes. */
  #waitingCount = 0;
  #waitingBytes = 0;
  /** The send window: unacknowledged retained batches, keyed by sequence number and ordered by `mark`. */
  readonly #sent = new Map<number, Sent>();
  #sentBytes = 0;
  /** Unacknowledged unretained batches by sequence number. They bypass the window, which a frozen reader could fill. */
  readonly #unretained = new Map<number, Unretained>();
  /** The neighbor that sent the last acknowledgement: it is alive and fast. */
  #lastAcker: Neighbor | undefined;
  #lastMark = 0;
  #hasLeft = false;

  constructor(config: PublishConfig, sources: PublisherSources, io: ComponentContext<PublisherEvent>) {
    this.#config = config;
    this.#sources = sources;
    this.#io = io;
    this.#askTimer = io.timers.add("ask-all-holders", (now) => this.askAll(now));
    this.#deadlineTimer = io.timers.add("expire-publishes", (now) => this.timeout(now));
  }

  /** Publishes now, or queues the request until there is capacity. */
  publish(now: number, request: PublishRequest): void {
    const { waitingMax, publishTimeoutMs } = this.#config;
    const { token, contents } = request;
    const bytes = contents.reduce((sum, { payload }) => sum + payload.length, 0);
    const waiting = { request, bytes, deadline: now + publishTimeoutMs };
    const count = this.#waitingCount;
    if (this.#hasLeft) this.#fail(now, token, "left");
    else if (count === 0 && this.#maySend(now, waiting)) {
      this.#send(now, this.#sources.own.copiesPayloads ? waiting : withOwnPayloads(waiting));
    } else if (count === 0 && this.#io.neighbors.length === 0 && this.#sources.isAlone()) {
      this.#fail(now, token, "alone");
    } else if (count >= waitingMax || this.#waitingBytes + bytes > Math.max(waitingMaxBytes, bytes)) {
      this.#fail(now, token, "busy", `${count} ${errorMessages.busy}`);
    } else {
      this.#waiting.push(withOwnPayloads(waiting));
      this.#waitingCount += contents.length;
      this.#waitingBytes += bytes;
      this.#deadlineTimer.setBy(waiting.deadline);
    }
  }

  /** Whether one of this process's retained batches is in the send window. */
  awaitsAck({ seq }: Batch): boolean {
    return this.#sent.has(seq);
  }

  /** A neighbor has received everything that was sent before this mark was requested. */
  onBarrierAcked(now: number, neighbor: Neighbor, mark: number): void {
    this.#lastAcker = neighbor;
    for (const sent of this.#sent.values()) {
      if (sent.mark > mark) break;
      if (sent.holders.includes(neighbor)) this.#acked(now, sent);
    }
    // Leave the timer set while other batches await acks. It may then fire early, which is harmless.
    if (this.#sent.size === 0) this.#clearIdleTimer();
    this.onCapacity(now);
  }

  /** A batch that was sent directly to `readers` peers has its first ack. */
  onFanoutAcked(now: number, batch: Batch, readers: number): void {
    const sent = this.#sent.get(batch.seq) ?? this.#unretained.get(batch.seq);
    if (sent === undefined) return;
    this.#settle(now, sent);
    if (sent.token !== undefined)
      this.#io.emit(now, { type: "published", token: sent.token, batch, neighbors: readers });
  }

  /**
   * A neighbor's inventory acknowledges the batches that it retains. Probes are not enough: they wait behind the
   * backlog and are lost with their channel, so each change of neighbors would resend the whole window.
   */
  onInventory(now: number, { epochs }: InventoryList): void {
    const kept = epochs.find((one) => this.#sources.own.has(one))?.kept;
    if (kept === undefined || this.#sent.size === 0) return;
    for (const sent of this.#sent.values())
      if (sent.holders.length > 0 && includes(kept, sent.batch.seq)) this.#acked(now, sent);
    this.onCapacity(now);
  }

  /**
   * A neighbor was sent a batch as a repair. If the batch is ours and still unacknowledged, this neighbor is asked for
   * the ack too, because the original receiver may have stalled.
   */
  onRepairSent(now: number, neighbor: Neighbor, batch: Batch): void {
    // Return early, because a joining peer fetches thousands of batches that were acknowledged long ago.
    if (this.#sent.size === 0 || !this.#sources.own.has(batch)) return;
    const sent = this.#sent.get(batch.seq);
    if (sent === undefined || sent.holders.includes(neighbor)) return;
    sent.neighbors++;
    this.#addHolder(now, sent, neighbor);
  }

  /** A neighbor has connected. Resends the unacknowledged batches that no current neighbor was sent. */
  neighborUp(now: number): void {
    this.#resendOrphans(now);
    this.onCapacity(now);
  }

  /** Handles the loss of a neighbor. Unacknowledged batches that no remaining neighbor was sent are resent. */
  neighborDown(now: number, neighbor: Neighbor): void {
    for (const sent of this.#sent.values()) {
      // If only the lost neighbor was asked for an ack, ask the batch's other receivers now.
      if (sent.asked.length === 1 && sent.asked[0] === neighbor) this.#askTimer.set(now);
      sent.holders = sent.holders.filter((other) => other !== neighbor);
      sent.asked = sent.asked.filter((other) => other !== neighbor);
    }
    if (this.#lastAcker === neighbor) this.#lastAcker = undefined;
    this.#resendOrphans(now);
  }

  /** Sends as many waiting requests as the capacity allows. */
  onCapacity(now: number): void {
    while (this.#waiting.first !== undefined && this.#maySend(now, this.#waiting.first))
      this.#send(now, this.#takeFirst());
  }

  /** There is no other peer. Requests with `allowAlone` succeed without an ack, and other waiting requests fail. */
  alone(now: number): void {
    for (const sent of this.#unconfirmed()) if (sent.allowAlone) this.#giveUp(now, sent);
    while (this.#waiting.size > 0) this.#endWait(now, "alone");
    this.#clearIdleTimer();
  }

  /** No other member is left to send an ack, so stop waiting. Unretained batches are settled by their sessions. */
  lastPeerEnded(now: number): void {
    for (const sent of this.#sent.values()) this.#giveUp(now, sent);
    this.#clearIdleTimer();
  }

  /** Fails all open requests, because this peer leaves. */
  leave(now: number): void {
    this.#hasLeft = true;
    while (this.#waiting.size > 0) this.#fail(now, this.#takeFirst().request.token, "left");
    for (const { token } of this.#unconfirmed()) this.#fail(now, token, "left");
    this.#sent.clear();
    this.#unretained.clear();
  }

  /** Fails overdue requests. Under overload their deadlines share wakeups, or every message would cause one. */
  timeout(now: number): void {
    const code = this.#io.neighbors.length === 0 && !this.#sources.listsOthers() ? "alone" : "timeout";
    while (this.#waiting.first !== undefined && this.#dueAt(this.#waiting.first) <= now) this.#endWait(now, code);
    if (this.#waiting.first !== undefined) this.#deadlineTimer.setBy(this.#dueAt(this.#waiting.first));
    for (const sent of this.#unconfirmed()) {
      const unretained = this.#unretained.get(sent.batch.seq);
      let dueAt = Math.max(this.#dueAt(sent), unretained?.extendedTo ?? longAgo);
      if (dueAt <= now && unretained !== undefined) {
        const { publishTimeoutMs } = this.#config;
        const since = sent.deadline - publishTimeoutMs;
        dueAt = this.#sources.fanout.sender.readersDeadline(sent.batch, since, publishTimeoutMs);
        unretained.extendedTo = dueAt;
      }
      if (dueAt <= now) this.#giveUp(now, sent);
      else this.#deadlineTimer.setBy(this.#io.load.coalesce(dueAt));
    }
    this.onCapacity(now);
  }

  /** If a neighbor has not acknowledged a batch in time, asks the other holders. */
  askAll(now: number): void {
    const neighbors = new Set<Neighbor>();
    let next = never;
    for (const sent of this.#sent.values()) {
      const { holders, asked, askAllAt } = sent;
      if (asked.length === holders.length) continue;
      if (askAllAt > now && asked.length > 0) next = Math.min(next, askAllAt);
      else {
        for (const neighbor of holders) if (!asked.includes(neighbor)) neighbors.add(neighbor);
        sent.asked = holders;
      }
    }
    this.#askTimer.set(next);
    // The newest mark covers everything sent so far.
    for (const neighbor of [...neighbors].sort((a, b) => a.slot - b.slot)) {
      this.#sources.keepalive.request(now, neighbor, this.#lastMark);
    }
  }

  /** When a request times out. Load extends this, because an early error would cause retries and even more load. */
  #dueAt({ deadline }: Pick<Waiting, "deadline">): number {
    const { publishTimeoutMs } = this.#config;
    const { load } = this.#io;
    // On a slow uplink, a large batch can exceed any fixed timeout, so upload progress restarts it.
    const since = Math.max(deadline - publishTimeoutMs, this.#sources.links.progressAt);
    return load.afterTurns(since, load.scale(publishTimeoutMs, since));
  }

  #unconfirmed(): Pick<Sent, "token" | "allowAlone" | "batch" | "deadline">[] {
    return [...this.#sent.values(), ...this.#unretained.values()];
  }

  #clearIdleTimer(): void {
    if (this.#waiting.size + this.#sent.size + this.#unretained.size === 0) this.#deadlineTimer.clear();
  }

  /** Ends the wait for an ack. The code is never `alone`, which tells the caller that nothing was sent. */
  #giveUp(now: number, sent: Pick<Sent, "token" | "allowAlone" | "batch">): void {
    this.#settle(now, sent);
    const { token, allowAlone, batch } = sent;
    if (!allowAlone) this.#fail(now, token, "timeout");
    else if (token !== undefined) this.#io.emit(now, { type: "published", token, batch, neighbors: 0 });
  }

  /**
   * Whether a request can be sent now.
   *
   * Without neighbors, requests wait, so that `alone` can still mean that nothing was sent. But they are sent if some
   * peer can take them: one with a direct connection, or one that may be paused, whose link closes long before it is
   * declared dead. The latter is treated like a slow neighbor: batches enter the window, and the next neighbor gets them.
   */
  #maySend(now: number, { request, bytes }: Waiting): boolean {
    const { windowMax, windowMaxBytes } = this.#config;
    const { neighbors } = this.#io;
    if (neighbors.length === 0 && (request.allowAlone || !this.#hasOtherReceiver(now))) return request.allowAlone;
    if (!this.#sources.fanout.sender.hasCapacity(now)) return false;
    if (request.retain === false) return true;
    const { size } = this.#sent;
    if (neighbors.length > 0 && !neighbors.some(isUncongested)) return false;
    return size < windowMax && (size === 0 || this.#sentBytes + bytes <= windowMaxBytes);
  }

  #hasOtherReceiver(now: number): boolean {
    return this.#sources.hasSilentSuspect() || this.#sources.fanout.routes.hasDirectRoute(now);
  }

  #takeFirst(): Waiting {
    const waiting = this.#waiting.shift()!;
    this.#waitingCount -= waiting.request.contents.length;
    this.#waitingBytes -= waiting.bytes;
    return waiting;
  }

  /** Ends the oldest request's wait: sends it if it has `allowAlone`, and otherwise fails it. */
  #endWait(now: number, code: "alone" | "timeout"): void {
    const waiting = this.#takeFirst();
    if (waiting.request.allowAlone) this.#send(now, waiting);
    else this.#fail(now, waiting.request.token, code, code === "timeout" ? errorMessages.slow : undefined);
  }

  #send(now: number, { request, deadline }: Waiting): void {
    const { own, plumtree, fanout } = this.#sources;
    const { contents, allowAlone, retain = true, publishedAt = now } = request;
    // With no neighbor we may be cut off, so wait for an ack before reporting success, even with `ack: false`.
    const ack = request.ack !== false || (!allowAlone && this.#io.neighbors.length === 0);
    const batch = own.next(publishedAt, contents, retain);
    if (!retain) {
      this.#sendUnretained(now, { token: request.token, allowAlone, batch, deadline }, ack);
      return;
    }
    this.#io.admission.published(now, batch.count);
    const { windowMax, windowMaxBytes } = this.#config;
    const isHalfFull =
      2 * (this.#sent.size + 1) > windowMax || 2 * (this.#sentBytes + batch.payloadBytes) > windowMaxBytes;
    const readers = fanout.publish(now, batch, ack || isHalfFull);
    if (readers !== undefined) plumtree.keep(now, batch);
    const holders = readers === undefined ? this.#gossip(now, batch) : [];
    const isAlone = allowAlone && this.#io.neighbors.length === 0;
    if (isAlone || !ack) {
      const neighbors = isAlone ? 0 : Math.max(1, readers ?? holders.length);
      this.#io.emit(now, { type: "published", token: request.token, batch, neighbors });
      if (isAlone) return;
    }
    const token = ack ? request.token : undefined;
    const askAllAt = now + this.#io.load.scale(askAllAfterMs);
    const resendAt = readers === undefined ? now : ack ? askAllAt : now + delayedAckMs;
    const mark = ++this.#lastMark;
    const neighbors = readers ?? holders.length;
    const sent: Sent = {
      token,
      allowAlone,
      batch,
      sentAt: now,
      deadline,
      holders,
      asked: [],
      askAllAt,
      resendAt,
      neighbors,
      mark,
    };
    batch.hold?.();
    this.#sent.set(batch.seq, sent);
    this.#sentBytes += batch.payloadBytes;
    this.#deadlineTimer.setBy(deadline);
    if (holders.length > 0) this.#askOne(now, sent);
    else if (readers === undefined && this.#io.neighbors.length > 0) this.#resend(now, sent);
  }

  /**
   * Sends a batch on a tree or, with low bandwidth, to one neighbor that announces it. @returns the neighbors that it
   * was sent to
   */
  #gossip(now: number, batch: Batch): readonly Neighbor[] {
    const { plumtree, fanout } = this.#sources;
    const neighbor = this.#lastAcker ?? this.#io.neighbors[0];
    if (neighbor === undefined || !fanout.bandwidth.isLowBandwidth(now)) return plumtree.publish(now, batch);
    plumtree.keep(now, batch);
    plumtree.resend(now, neighbor, batch);
    return [neighbor];
  }

  #sendUnretained(now: number, unretained: Unretained & { readonly token: number }, ack: boolean): void {
    const { token, batch, deadline } = unretained;
    const neighbors = this.#sources.fanout.publishUnretained(now, batch, ack);
    if (neighbors === 0 || !ack) this.#io.emit(now, { type: "published", token, batch, neighbors });
    else {
      this.#unretained.set(batch.seq, unretained);
      this.#deadlineTimer.setBy(deadline);
    }
  }

  /** Requests an ack from one receiver of the batch, preferably the neighbor that acknowledged most recently. */
  #askOne(now: number, sent: Sent): void {
    const { holders } = sent;
    const neighbor = this.#lastAcker !== undefined && holders.includes(this.#lastAcker) ? this.#lastAcker : holders[0]!;
    sent.asked = [neighbor];
    this.#sources.keepalive.request(now, neighbor, sent.mark);
    this.#askTimer.setBy(sent.askAllAt);
  }

  #resendOrphans(now: number): void {
    if (this.#io.neighbors.length === 0) return;
    const orphans = [...this.#sent.values()].filter(({ holders, resendAt }) => holders.length === 0 && now >= resendAt);
    if (orphans.length === 0) return;
    // Skip batches that are still queued behind a full uplink, because duplicates would keep it full.
    const inTransfer = this.#sources.fanout.sender.inTransfer(now);
    // Oldest first, because receivers deliver in order and have a limited reorder buffer.
    orphans.sort((a, b) => a.batch.seq - b.batch.seq);
    for (const sent of orphans) if (!inTransfer.has(sent.batch)) this.#resend(now, sent);
  }

  /** Sends a batch to an arbitrary neighbor, because its original route had no usable link or has failed. */
  #resend(now: number, sent: Sent): void {
    const neighbor = this.#io.neighbors[0]!;
    sent.neighbors = 1;
    this.#sources.plumtree.resend(now, neighbor, sent.batch);
    this.#addHolder(now, sent, neighbor);
  }

  /**
   * Records another receiver. Probes in flight predate this copy and cannot confirm it, so the batch gets a new mark.
   */
  #addHolder(now: number, sent: Sent, neighbor: Neighbor): void {
    sent.holders = [...sent.holders, neighbor];
    // The new mark invalidates the ack requests to the other holders, so they are asked again if this one is late.
    sent.asked = [neighbor];
    if (sent.holders.length > 1) this.#askTimer.setBy(now + this.#io.load.scale(askAllAfterMs));
    sent.mark = ++this.#lastMark;
    this.#sent.delete(sent.batch.seq);
    this.#sent.set(sent.batch.seq, sent);
    this.#sources.keepalive.request(now, neighbor, sent.mark);
  }

  /** Completes a publish after a neighbor's ack, and passes the ack delay to the bandwidth estimator. */
  #acked(now: number, sent: Sent): void {
    const { token, batch, neighbors, sentAt } = sent;
    this.#settle(now, sent);
    const upload = { bytes: batch.payloadBytes, readers: sent.holders.length, publishedAt: sentAt, isAwaited: true };
    const { links, fanout } = this.#sources;
    const isBusy = sent.holders.every(({ link }) => links.pooledConnectionOf(link)?.queue.isWaitingForProcess);
    fanout.bandwidth.onAcked(now, { ...upload, sentOffset: 0, inFlightBytes: 0 }, this.#sentBytes, isBusy);
    if (token !== undefined) this.#io.emit(now, { type: "published", token, batch, neighbors });
  }

  /** Removes a batch that was acknowledged, or has failed. */
  #settle(now: number, { batch, holders }: Pick<Sent, "batch"> & Partial<Pick<Sent, "holders">>): void {
    if (this.#unretained.delete(batch.seq)) return;
    this.#sources.history.settled(now, batch, holders !== undefined && holders.length > 0);
    this.#sent.delete(batch.seq);
    this.#sentBytes -= batch.payloadBytes;
    batch.release?.();
  }

  #fail(now: number, token: number | undefined, code: PublishFailure, message = errorMessages[code]): void {
    if (token !== undefined) this.#io.emit(now, { type: "publish-failed", token, code, message });
  }
}

/** Copies borrowed payloads, for a request whose contents outlive the current input. */
function withOwnPayloads(waiting: Waiting): Waiting {
  const { request } = waiting;
  if (!request.isBorrowed) return waiting;
  const contents = request.contents.map((content) => ({ ...content, payload: new Uint8Array(content.payload) }));
  return { ...waiting, request: { ...request, contents, isBorrowed: false } };
}

const isUncongested = (neighbor: Neighbor): boolean => !neighbor.isCongested;

const errorMessages = {
  left: "the peer has left the network",
  alone: "no other Hearsay peer was found: start one, or check the addresses of seeds and peers",
  busy: "messages are already waiting to be published: publish more slowly, or await each one",
  slow: "the neighbors are too slow to take another message",
  timeout: "no neighbor has acknowledged the message; it may still spread",
  "too-large": "the payload is too large",
};
