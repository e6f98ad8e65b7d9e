/**
 * TCP waits at least 200 ms before it repeats a lost packet that no other packet follows. So the unacknowledged tail of
 * a connection's bytes is repeated in datagrams, after about one round trip. The receiver takes each byte from whichever
 * source has it first. TCP still carries every byte, so datagrams may be lost, duplicated, reordered or blocked.
 *
 * This works below the frames, and knows only offsets in the stream. The driver and the simulator keep the data.
 *
 * Specification: docs/internals/protocol/datagrams.md
 */

import { longAgo, never } from "../timing/timers.ts";
import { Lateness, type LossWatch } from "./loss-watch.ts";

/** The most stream bytes in a datagram. With all headers, that fits into the smallest IPv6 packet. */
export const repeatMaxBytes = 1_150;
/** The most bytes that are repeated. A longer tail takes several packets, which reveal each other's loss to TCP. */
export const tailMaxBytes = 4 * repeatMaxBytes;
/** Datagrams have no congestion control, so they may run only this far ahead of TCP. */
export const aheadMaxBytes = 65_536;
/** A quiet peer acknowledges one read in this many bytes, and at most one in `samplePauseMs`. */
const sampleBytes = 2_048;
const samplePauseMs = 250;
/** How late the ack of a sample may be. Pauses are rarely that long, and TCP has not repeated a lost packet by then. */
const sampleWaitMs = 100;
/** Only a lossy peer acknowledges fewer bytes. Any message has more, and a heartbeat or a receipt has fewer. */
const ackedMinBytes = 48;
/** An alert peer acknowledges a stream at most once in this time. */
const ackPauseMs = 10;
/** A lossy peer begins to double its timeout only after this many repeats. */
const evenRepeats = 3;
const timeoutMaxMs = 1_000;
/** An ack that is less late shows no queue. */
const jitterMs = 15;
/** From this round trip on, waiting for an ack costs more than a lossy peer saves by it. */
const longPathMs = 10;
/** The ack of a read that is this late may have waited for TCP's timeout, so it says nothing about queues. */
const tcpTimeoutMs = 180;
/** After this many timeouts without any datagram, the path counts as closed, and is tried only every `closedMs`. */
const unansweredMax = 16;
const closedMs = 60_000;

/**
 * The kinds of datagram, in the order of their codes.
 *
 * - `repeat`: the stream's bytes from `offset` on. Without any, it is a *probe*, which only asks for an ack.
 * - `ack`: all bytes before `offset` have arrived, and TCP has just delivered the last of them.
 * - `delayed-ack`: the same after a pause, so it measures no round trip.
 * - `had`, `lacked`: the same in answer to a repeat. They say whether bytes up to the repeat's end were missing.
 */
export const datagramKinds = ["repeat", "ack", "delayed-ack", "had", "lacked"] as const;

/** A datagram, without the bytes that it repeats. */
export interface Datagram {
  readonly kind: (typeof datagramKinds)[number];
  readonly offset: number;
  /** The number of repeated bytes. */
  readonly length: number;
  /** When a repeat left, by its sender's clock. The answer returns that time. */
  readonly sentAt: number;
  /** See {@link LossWatch.hasSeenLoss}. */
  readonly hasSeenLoss: boolean;
}

/**
 * Both directions of one connection. It has no clock, timer or socket: call {@link wake} at {@link nextWake}.
 *
 * Invariants:
 * - {@link taken} only grows, and only by bytes that continue the stream.
 * - A repeat lies within the last {@link tailMaxBytes} that were written.
 * - A datagram is answered with at most one ack, or with the tail. So no two sides keep each other sending.
 */
export class StreamRepair {
  /** The incoming bytes that have arrived by either way. After each input, pass on those by which this has grown. */
  taken = 0;
  readonly #send: (datagram: Datagram) => void;
  readonly #watch: LossWatch;
  #isOpen = false;
  #samplePhase = 0;

  // The incoming direction.
  /** The bytes that TCP has delivered. */
  #streamed = 0;
  /** Since when {@link taken} has been ahead of TCP. */
  #aheadSince = never;
  #sentAckAt = longAgo;
  #ackDueAt = never;

  // The outgoing direction.
  #written = 0;
  #acked = 0;
  #ackedAt = longAgo;
  /** The end of the sample whose ack a quiet peer awaits. */
  #sampleEnd: number | undefined;
  #timeoutAt = never;
  #timedOutAt = longAgo;
  /** The timeouts since an ack last made progress, and since any datagram last came. */
  #timeouts = 0;
  #unanswered = 0;
  /** Whether TCP has delivered anything since the last timeout. */
  #hasStreamed = false;
  /** Where the last repeat began. */
  #repeatedFrom = 0;
  /** Whether the current wait is yet to be timed, and when its write left if it began with one. */
  #isTiming = false;
  #timedAt: number | undefined;
  #minRttMs: number | undefined;
  readonly #lateness = new Lateness();

  constructor(send: (datagram: Datagram) => void, watch: LossWatch) {
    this.#send = send;
    this.#watch = watch;
  }

  get nextWake(): number {
    return Math.min(this.#timeoutAt, this.#ackDueAt);
  }

  /**
   * The other side takes datagrams. Until then, bytes are only counted.
   *
   * @param salt - a random unsigned integer that both sides know. Connections often carry the same messages, and
   * would otherwise all take their samples at the same moment
   * @param greets - whether to send a first ack, from which the other side learns where to send
   */
  open(now: number, salt: number, greets: boolean): void {
    this.#samplePhase = salt % sampleBytes;
    this.#isOpen = true;
    this.#acked = this.#written;
    this.#watch.streams.add(this);
    if (greets) this.#sendAck(now, "delayed-ack");
  }

  close(): void {
    this.#isOpen = false;
    this.#timeoutAt = this.#ackDueAt = never;
    this.#watch.streams.delete(this);
  }

  /** This many bytes were given to TCP. */
  wrote(now: number, length: number): void {
    const from = this.#written;
    this.#written += length;
    this.#watch.onWrite(length);
    if (this.#timeoutAt !== never || !this.#isUsable(now)) return;
    if (this.#deservesAck(now, length)) {
      // All earlier bytes are acknowledged, or were written while this peer was quiet. An ack will say if any lack.
      this.#acked = Math.max(this.#acked, from);
      this.#awaitAck(now);
      if (length <= tailMaxBytes && this.#isWorthCopying(now)) this.#repeatTail(now, from);
    } else if (this.#isSampled(from, this.#written) && now - this.#ackedAt >= samplePauseMs) {
      this.#acked = Math.max(this.#acked, from);
      this.#sampleEnd = this.#written;
      this.#timeoutAt = now + (this.#minRttMs ?? 0) + sampleWaitMs;
    } else return;
    this.#isTiming = true;
    this.#timedAt = now;
  }

  /** TCP has delivered this many bytes. */
  read(now: number, length: number): void {
    const from = this.#streamed;
    this.#streamed += length;
    this.#hasStreamed = true;
    // A datagram can overtake TCP on another route, so a short lead shows no loss.
    if (now - this.#aheadSince >= jitterMs) this.#watch.onLoss(now);
    if (this.#streamed >= this.taken) this.#aheadSince = never;
    if (this.#streamed <= this.taken) return;
    this.taken = this.#streamed;
    if (!this.#isUsable(now)) return;
    const pauseMs = now - this.#sentAckAt;
    if (!this.#deservesAck(now, length)) {
      if (this.#isSampled(from, this.#streamed) && pauseMs >= samplePauseMs) this.#sendAck(now, "ack");
    } else if (pauseMs >= ackPauseMs) this.#sendAck(now, "ack");
    else this.#ackDueAt = this.#sentAckAt + ackPauseMs;
  }

  /** An authentic datagram has arrived. */
  receive(now: number, datagram: Datagram): void {
    if (!this.#isOpen) return;
    this.#unanswered = 0;
    if (datagram.hasSeenLoss) this.#watch.onReport(now);
    if (datagram.kind === "repeat") this.#onRepeat(now, datagram);
    else if (datagram.offset <= this.#written) this.#onAck(now, datagram);
  }

  /** Asks for an ack. That also measures the round trip, and reports this peer's losses. */
  probe(now: number): void {
    if (this.#timeoutAt !== never || !this.#isUsable(now)) return;
    this.#isTiming = true;
    this.#repeat(now, this.#written);
  }

  wake(now: number): void {
    if (now >= this.#ackDueAt) this.#sendAck(now, "delayed-ack");
    if (now < this.#timeoutAt) return;
    const hasTail = this.#written - this.#acked <= tailMaxBytes && this.#ackedAt !== longAgo;
    const isRepeated = hasTail && this.#watch.isLossy(now) && this.#repeatTail(now, this.#acked);
    if (!isRepeated) this.#repeat(now, this.#sampleEnd ?? this.#written);
    this.#sampleEnd = undefined;
    this.#timedOutAt = now;
    this.#timeouts++;
    // If TCP is silent too, the whole path is out, and repairs will be needed when it returns.
    if (this.#hasStreamed) this.#unanswered++;
    this.#hasStreamed = false;
    const goesOn = this.#timeouts < unansweredMax && this.#watch.isAlert(now);
    this.#timeoutAt = goesOn ? now + this.#timeoutMs(now) : never;
  }

  #isUsable(now: number): boolean {
    return this.#isOpen && (this.#unanswered < unansweredMax || now - this.#timedOutAt >= closedMs);
  }

  #deservesAck(now: number, length: number): boolean {
    return this.#watch.isAlert(now) && length >= (this.#watch.isLossy(now) ? 1 : ackedMinBytes);
  }

  /**
   * The round trip that an alert peer allows for. A quiet one has so few samples that they may all be from its busy
   * start, so they don't count.
   */
  get #tripMs(): number {
    return this.#lateness.meanMs === undefined ? 0 : this.#minRttMs!;
  }

  /** Both sides apply this rule, so the sender knows which ack to expect without asking for it. */
  #isSampled(from: number, to: number): boolean {
    return ((from + this.#samplePhase) % sampleBytes) + to - from >= sampleBytes;
  }

  /** A copy doubles the traffic, which an uplink with a queue can't afford. */
  #isWorthCopying(now: number): boolean {
    const { meanMs = never } = this.#watch.lateness;
    return this.#tripMs >= longPathMs && meanMs < jitterMs + this.#tripMs && this.#watch.isLossy(now);
  }

  #onRepeat(now: number, { offset, length, sentAt }: Datagram): void {
    const end = offset + length;
    if (end - this.#streamed > aheadMaxBytes) return;
    const isLacking = end > this.taken;
    if (isLacking && offset <= this.taken) {
      this.taken = end;
      this.#aheadSince = Math.min(this.#aheadSince, now);
    }
    this.#sendAck(now, isLacking ? "lacked" : "had", sentAt);
  }

  #onAck(now: number, { kind, offset, sentAt }: Datagram): void {
    const hasTail = this.#written - offset <= tailMaxBytes;
    // Only a timeout makes `lacked` a loss. A copy or an early probe may just have overtaken TCP.
    const isLoss = kind === "lacked" && hasTail && this.#timeouts > 0;
    const lateMs = now - (this.#timedAt ?? now) - (this.#minRttMs ?? 0);
    if (kind === "ack" && this.#timeouts > 0 && lateMs >= jitterMs) this.#watch.onSpuriousTimeout();
    this.#watch.onAck();
    this.#ackedAt = now;
    this.#time(now, kind, sentAt, isLoss || this.#watch.isAlert(now));
    // Unless the last repeat has already carried the missing bytes, they follow at once.
    if (isLoss && offset < this.#repeatedFrom && this.#repeatTail(now, offset)) {
      this.#acked = offset;
      this.#timeoutAt = now + this.#tripMs + this.#timeoutMs(now);
    } else if (offset > this.#acked) {
      this.#acked = offset;
      this.#timeouts = 0;
      if (offset >= (this.#sampleEnd ?? 0)) {
        this.#timeoutAt = never;
        this.#sampleEnd = undefined;
        if (this.#deservesAck(now, this.#written - offset)) this.#awaitAck(now);
      }
    }
    if (isLoss) this.#watch.onLoss(now);
  }

  #awaitAck(now: number): void {
    this.#isTiming = true;
    this.#timedAt = undefined;
    this.#timeouts = 0;
    this.#timeoutAt = Math.max(now, this.#ackedAt + ackPauseMs) + this.#tripMs + this.#timeoutMs(now);
  }

  /**
   * A full uplink or a starved host makes both estimates rise. Alone, a connection's own would remember one pause for a
   * minute, because its samples are seconds apart, and the shared one would let a busy receiver slow all repairs down.
   */
  #timeoutMs(now: number): number {
    const firstMs = Math.min(this.#lateness.limitMs, this.#watch.lateness.limitMs);
    const doublings = this.#timeouts - (this.#watch.isLossy(now) ? evenRepeats : 0);
    if (doublings <= 0) return firstMs;
    const baseMs = firstMs + this.#tripMs;
    return Math.max(baseMs, Math.min(timeoutMaxMs, baseMs * 2 ** doublings));
  }

  /** Takes one sample for each wait. After a pause, a receiver answers all repeats at once. */
  #time(now: number, kind: Datagram["kind"], sentAt: number, isAlert: boolean): void {
    const since = kind === "ack" || kind === "delayed-ack" ? this.#timedAt : sentAt;
    if (!this.#isTiming || since === undefined) return;
    const ms = now - since;
    if (ms < 0 || (kind === "ack" && ms >= (this.#minRttMs ?? 0) + tcpTimeoutMs)) return;
    this.#isTiming = false;
    this.#timedAt = undefined;
    if (kind === "delayed-ack") return;
    this.#minRttMs = Math.min(this.#minRttMs ?? never, ms);
    if (!isAlert) return;
    this.#lateness.add(ms - this.#minRttMs);
    this.#watch.lateness.add(ms - this.#minRttMs);
  }

  /** @returns false if the peer can't afford it */
  #repeatTail(now: number, from: number): boolean {
    const isAllowed = this.#watch.takeCredit(this.#written - from);
    if (isAllowed) this.#repeat(now, from, this.#written);
    return isAllowed;
  }

  /** Repeats a range of bytes. Without an end, it sends a probe. */
  #repeat(now: number, from: number, end = from): void {
    this.#repeatedFrom = from;
    const hasSeenLoss = this.#watch.hasSeenLoss(now);
    let offset = from;
    do {
      const length = Math.min(repeatMaxBytes, end - offset);
      this.#send({ kind: "repeat", offset, length, sentAt: now, hasSeenLoss });
      offset += length;
    } while (offset < end);
  }

  #sendAck(now: number, kind: Datagram["kind"], sentAt = 0): void {
    this.#sentAckAt = now;
    this.#ackDueAt = never;
    this.#watch.onAck();
    this.#send({ kind, offset: this.taken, length: 0, sentAt, hasSeenLoss: this.#watch.hasSeenLoss(now) });
  }
}
