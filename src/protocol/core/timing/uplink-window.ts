/**
 * Admits bulk data to the uplink.
 *
 * A control frame cannot overtake data that was already written, and on a slow link, kernels and modems buffer many
 * seconds of data. So the unacknowledged bytes of all flows share one window, which follows the queueing delay as in
 * LEDBAT (RFC 6817). Each active flow gets an equal share, and waits only for its own acks. A frozen receiver therefore
 * blocks no other flow.
 *
 * If only one flow sees a delay, the queue is on that flow's path, so only its own cap is lowered. Time spent waiting
 * for a busy process does not count as link delay: see `ack-delay.ts`.
 *
 * Control frames can still wait behind the first burst, behind the data in flight when a fast link becomes slow, and
 * behind direct messages of up to 16 KiB, which have a window per session. The window does not cover the bytes that a
 * relay copies. It yields to other traffic that keeps a router's queue full, and jitter well above {@link
 * targetDelayMs} reduces its throughput.
 */

import type { Writable } from "../writable.ts";
import { FlowStartLimiter, firstWindowBytes, InFlight, sliceMinBytes } from "./flow-start-limiter.ts";
import type { LocalLoad } from "./local-load.ts";
import { longAgo, never } from "./timers.ts";

/** The smallest window. It takes half a second at 128 kbit/s, which is an acceptable delay for control frames. */
const windowMinBytes = 8_192;
/** A flow can overshoot its share of the window by one slice, so each share is divided into this many slices. */
const slicesPerShare = 4;
/**
 * Control frames wait about this long behind bulk data, as in LEDBAT. More would overflow the queues of usual routers.
 */
const targetDelayMs = 100;
/** On a slow link even the first slice queues, which inflates the base delay. So cap it at a satellite round trip. */
const baseDelayMaxMs = 600;
/**
 * On a saturated link the window shrinks at least this often. Reductions within this time of each other are therefore
 * attributed to the same lasting queue.
 */
const lastingMs = 2_000;
/** A queue is assumed to persist for this long after its last sign. */
const standingMs = 10_000;
/** Acks within this time count as one arrival. */
const bunchMs = 50;

/** With this much in flight, the receive buffer of a stalled process may be full. Linux starts with twice as much. */
const receiveBufferMinBytes = 65_536;

/**
 * Until a path has proved slow, whole frames may exceed their share up to this size, so that bursts need no slow start.
 */
const burstBytes = 131_072;

/**
 * The window that all flows of one peer share. `usedBytes` is always the sum of their unacknowledged bytes.
 *
 * The uplink is assumed to be fast at first, so bursts are allowed. A long or lasting queue marks it as slow, which
 * forbids bursts until the window has grown again.
 *
 * Specification: docs/internals/protocol/connections.md, "The uplink window".
 */
export class UplinkWindow {
  readonly #writable: Writable<UplinkWindow> = this;
  readonly bytes: number = firstWindowBytes;
  readonly usedBytes: number = 0;
  /** The number of flows with unacknowledged bytes. */
  readonly activeCount: number = 0;
  /** The last flow whose ack has shown no queue, and the time of that ack. */
  readonly promptFlow: Flow | undefined;
  readonly promptAt: number = longAgo;
  /** Whether bursts are forbidden, because acks have shown a long or lasting queue. */
  readonly isSlow: boolean = false;
  /** When the current series of window reductions began. `queuedAt` is the time of the last one. */
  readonly queuedSince: number = 0;
  readonly queuedAt: number = longAgo;
  readonly starts = new FlowStartLimiter();
  readonly load: Pick<LocalLoad, "lagMs">;

  constructor(load: Pick<LocalLoad, "lagMs">) {
    this.load = load;
  }

  /** Opens a flow to one receiver. It needs no closing once its bytes are released. */
  open(maxBytes: number): Flow {
    return new Flow(this, maxBytes);
  }

  /** Counts bytes in flight, and flows that have any. Negative numbers release them. */
  addUsage(bytes: number, flows: number): void {
    this.#writable.usedBytes += bytes;
    this.#writable.activeCount += flows;
  }

  /** An ack has shown no queue. */
  onPromptAck(now: number, flow: Flow): void {
    this.#writable.promptFlow = flow;
    this.#writable.promptAt = now;
  }

  /** An ack has shown a queue. A long or lasting one marks the uplink as slow. */
  onQueue(now: number, isLong: boolean): void {
    if (now - this.queuedAt > lastingMs) this.#writable.queuedSince = now;
    this.#writable.isSlow ||= isLong || now - this.queuedSince > 2 * lastingMs;
    this.#writable.queuedAt = now;
  }

  /** Enlarges the window. The uplink is fast again once every flow can burst and the last queue is long past. */
  grow(now: number, bytes: number): void {
    this.#writable.bytes += bytes;
    this.#writable.isSlow &&= this.bytes < burstBytes * this.activeCount || now - this.queuedAt < standingMs;
  }

  resize(bytes: number): void {
    this.#writable.bytes = bytes;
  }
}

/** The bulk data of one sender to one receiver, which acknowledges it in order. */
export class Flow {
  readonly #inFlight = new InFlight();
  readonly #uplink: UplinkWindow;
  readonly #maxBytes: number;
  #capBytes = firstWindowBytes;
  #isPathSlow = false;
  #isWaitingForProcess = false;
  #unstalledSince = longAgo;
  #queuedAt = longAgo;
  #baseDelayMs = baseDelayMaxMs;
  #baseMeasuredAt = longAgo;
  /** Whether the oldest unacknowledged slice was written to an idle uplink, so that its ack measures the base delay. */
  #isUnqueued = false;
  /** When the last two groups of acks arrived: see {@link bunchMs}. */
  #ackedAt = longAgo;
  #ackedBeforeAt = longAgo;

  constructor(uplink: UplinkWindow, maxBytes: number) {
    this.#uplink = uplink;
    this.#maxBytes = maxBytes;
  }

  /** Unacknowledged bytes. */
  get usedBytes(): number {
    return this.#inFlight.trackedBytes;
  }

  /** Whether a busy process explains the delay of the last ack, which then says nothing about the uplink. */
  get isWaitingForProcess(): boolean {
    return this.#isWaitingForProcess;
  }

  /** Since when acks have arrived without being delayed by a busy process. `never` if the latest one was delayed. */
  get unstalledSince(): number {
    return this.#unstalledSince;
  }

  /** The size of the slice that may be written now. If it is 0, ask again after this flow's next ack. */
  nextSliceBytes(now: number): number {
    const limitBytes = Math.min(this.#limitBytes, this.#uplink.starts.limitBytes(now, this.#inFlight));
    return this.usedBytes < limitBytes ? sliceOf(limitBytes) : 0;
  }

  /**
   * Whether a frame may be written unfragmented. Such frames are passed to {@link take} only once enough have
   * accumulated to {@link needsAck | need an ack}.
   */
  admitWhole(now: number, bytes: number): boolean {
    const isBurst = this.#mayBurst && bytes <= burstBytes;
    const hasRoom = (isBurst && this.usedBytes < burstBytes) || this.usedBytes < this.#limitBytes;
    if (!hasRoom || (!isBurst && bytes > this.#sliceBytes)) return false;
    return this.#uplink.starts.admitUntracked(now, this.#inFlight, bytes);
  }

  /** Whether whole frames of this total size need an ack. If so, the caller requests it now. */
  needsAck(now: number, bytes: number): boolean {
    if (this.#uplink.starts.takeCheckpoint(now, this.#inFlight)) return true;
    return (bytes >= burstBytes / 4 || !this.#mayBurst) && bytes >= this.#sliceBytes;
  }

  /** Whether this flow's bytes have queued on a full uplink lately, and so delay those of other flows. */
  isCompeting(now: number): boolean {
    return this.#uplink.isSlow && now - this.#queuedAt < standingMs;
  }

  /** Counts bytes that are written. */
  take(bytes: number): void {
    const before = this.usedBytes;
    if (before === 0) this.#isUnqueued = this.#uplink.usedBytes === 0 && bytes <= this.#sliceBytes;
    this.#uplink.starts.track(this.#inFlight, bytes);
    this.#uplink.addUsage(bytes, Math.sign(this.usedBytes) - Math.sign(before));
  }

  /** Frees the window space of bytes that were acknowledged or discarded. */
  release(bytes: number): void {
    this.take(-bytes);
  }

  /** Frees all of this flow's window space, because its connection has closed. */
  abandon(): void {
    this.#uplink.starts.abandon(this.#inFlight);
    this.release(this.usedBytes);
  }

  /**
   * Adjusts the window toward the target delay on an ack, at most doubling it per round trip. Call this before
   * {@link release}.
   *
   * @param ackDelayMs - the part of the round trip that the link has not caused
   */
  measured(now: number, bytes: number, sentAt: number, ackDelayMs = 0): void {
    const uplink = this.#uplink;
    const delayMs = Math.max(1, now - sentAt);
    // The path may have become longer, so also replace an old base delay with a sample from an idle uplink.
    if (delayMs <= this.#baseDelayMs || (this.#isUnqueued && now - this.#baseMeasuredAt > standingMs)) {
      this.#baseDelayMs = Math.min(baseDelayMaxMs, delayMs);
      this.#baseMeasuredAt = now;
    }
    this.#isUnqueued = false;
    uplink.starts.acked(now, this.#inFlight, bytes, delayMs, ackDelayMs);
    if (now - this.#ackedAt > bunchMs) [this.#ackedBeforeAt, this.#ackedAt] = [this.#ackedAt, now];
    // Subtract waits that the link has not caused. A slice and its ack need four event loop turns, whose lag adds up on
    // a busy machine even without a stall.
    const queuedMs = delayMs - this.#baseDelayMs - Math.max(ackDelayMs, 4 * uplink.load.lagMs);
    const isSlowStart = queuedMs < targetDelayMs / 4 && now - uplink.queuedAt > lastingMs;
    const gain = isSlowStart ? 1 : Math.min(1, (targetDelayMs - queuedMs) / delayMs);
    const isStalled = ackDelayMs > targetDelayMs && delayMs > targetDelayMs;
    this.#isWaitingForProcess = isStalled && (gain >= 0 || this.usedBytes >= receiveBufferMinBytes);
    this.#unstalledSince = this.#isWaitingForProcess ? never : Math.min(this.#unstalledSince, now);
    if (gain >= 0) {
      uplink.onPromptAck(now, this);
      this.#grow(now, bytes * gain);
    }
    // Data for a stalled receiver queues only in its own connection, so lower this flow's cap, not the shared window.
    else if (this.#isWaitingForProcess) this.#capBytes = Math.max(windowMinBytes, this.#capBytes + bytes * gain);
    // Late acks mean a slow link only if they arrive spread out. If a whole window is acked at once, suspect jitter.
    else if (this.#ackedBeforeAt > sentAt + bunchMs) this.#shrink(now, -bytes * gain, sentAt, queuedMs);
    else {
      // A cap from a time when the link was fast would now block it. So a very long delay voids its unused part.
      if (queuedMs > baseDelayMaxMs)
        this.#capBytes = Math.min(this.#capBytes, Math.max(windowMinBytes, this.usedBytes));
      if (!this.#mayHaveQueued(now, delayMs, queuedMs)) this.#grow(now, bytes);
      else if (uplink.isSlow && uplink.promptAt < sentAt)
        uplink.resize(Math.max(windowMinBytes, uplink.bytes + bytes * gain));
    }
  }

  /**
   * Whether acks that arrive together may still indicate a queue. That happens to a flow with a small share of a full
   * uplink, and growing the window then would undo the reductions of other flows.
   */
  #mayHaveQueued(now: number, delayMs: number, queuedMs: number): boolean {
    const { usedBytes, queuedAt, isSlow } = this.#uplink;
    // Estimate how long all flows' bytes take at the rate of these acks. A longer delay is jitter, unless it is very
    // long.
    const drainMs = (bunchMs * usedBytes) / this.usedBytes;
    if (drainMs < queuedMs && queuedMs <= baseDelayMaxMs) return false;
    return now - queuedAt < (isSlow ? standingMs : Math.min(delayMs, lastingMs));
  }

  get #mayBurst(): boolean {
    return !this.#isPathSlow && !this.#uplink.isSlow;
  }

  get #sliceBytes(): number {
    return sliceOf(this.#limitBytes);
  }

  get #shareBytes(): number {
    const { bytes, activeCount } = this.#uplink;
    return bytes / (this.usedBytes > 0 ? activeCount : activeCount + 1);
  }

  get #limitBytes(): number {
    return Math.min(this.#capBytes, this.#shareBytes);
  }

  #grow(now: number, bytes: number): void {
    const uplink = this.#uplink;
    // Acks of a mostly unused window don't show that the link can carry more, so grow only if half is used (RFC 7661).
    uplink.grow(now, 2 * this.usedBytes >= this.#shareBytes ? bytes : 0);
    if (2 * this.usedBytes >= this.#capBytes) this.#capBytes = Math.min(this.#maxBytes, this.#capBytes + bytes);
    this.#isPathSlow &&= this.#capBytes < burstBytes;
  }

  #shrink(now: number, bytes: number, sentAt: number, queuedMs: number): void {
    const uplink = this.#uplink;
    // A delay above any plausible round trip must be a real queue. Shrinking unused window space would not drain it, so
    // in that case shrink from the bytes in flight.
    const isLong = queuedMs > baseDelayMaxMs;
    const shrunk = (windowBytes: number, usedBytes: number): number =>
      Math.max(windowMinBytes, (isLong ? Math.min(windowBytes, usedBytes) : windowBytes) - bytes);
    this.#capBytes = shrunk(this.#capBytes, this.usedBytes);
    this.#isPathSlow ||= isLong;
    if (uplink.promptFlow !== this && uplink.promptAt > sentAt + queuedMs / 2) return;
    // Count other flows only up to this one's bytes. Their excess waits in their own buffers, not on the link.
    uplink.resize(shrunk(uplink.bytes, Math.min(uplink.usedBytes, this.usedBytes * uplink.activeCount)));
    uplink.onQueue(now, isLong);
    this.#queuedAt = now;
  }
}

function sliceOf(limitBytes: number): number {
  return Math.max(sliceMinBytes, Math.floor(limitBytes / slicesPerShare));
}
