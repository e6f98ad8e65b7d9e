/**
 * Limits how many flows start at once.
 *
 * TCP puts an initial window of each connection on the wire before it knows the speed of the link. On a slow uplink,
 * the last of many receivers then hears nothing for seconds, and takes the sender for dead. So only two such windows
 * are written at once. Other flows start with one slice, whose ack shows how long the queue is.
 *
 * Closing a connection does not take its window off the wire. After a stall, a process finds many connections that the
 * other side has given up, and would write a window to each in turn. So flows also start with one slice once more than
 * one window has been abandoned, however few receivers there are.
 *
 * Small frames are exempt, so that light traffic never waits for an ack. But a stream of them to many receivers fills
 * the uplink just as well, long before any one flow has enough bytes to request an ack. So they are counted together,
 * and an occasional ack on any flow confirms that the uplink has carried all that came before it.
 */
import { longAgo } from "./timers.ts";

/** About the initial window of TCP (RFC 6928). */
export const firstWindowBytes = 16_384;
/** Smaller slices would be mostly headers. */
export const sliceMinBytes = 512;
/** Frames that fit into one packet count as small. */
export const packetBytes = 1_400;
/**
 * Small frames are exempt while fewer than this many of their bytes are unconfirmed. An ack is requested whenever half
 * as many have been written.
 */
const smallMaxBytes = 2 * firstWindowBytes;
/**
 * A measurement of a link's speed is valid for this long. Linux resets the window of an idle connection just as soon.
 */
const recentMs = 200;
/**
 * An ack within this time shows that the uplink's queue has drained. Even most long-distance round trips are shorter.
 */
const promptMs = 200;
/**
 * No limit applies up to this many receivers. At most two of them can then be starved of data, and it takes three
 * accusers to declare the sender dead for its silence.
 */
const unlimitedMax = 4;

/** The state of one flow. Only {@link FlowStartLimiter} changes it. */
export class InFlight {
  trackedBytes = 0;
  untrackedBytes = 0;
  /** How many bytes the flow's recent acks allow in flight, until `admittedUntil`. */
  admittedBytes = 0;
  admittedUntil = longAgo;
  /** The pending ack request that will confirm small frames: its time, and their total bytes until then. */
  checkpoint: { readonly at: number; readonly smallBytes: number } | undefined;
}

/**
 * Counts the initial windows of all flows. A flow is limited until its acks allow a full window, or the other flows
 * have at most one window in flight.
 *
 * Specification: docs/internals/protocol/connections.md, "The uplink window".
 */
export class FlowStartLimiter {
  /** The number of connected peers. */
  #receiverCount = 0;
  #bytes = 0;
  /** What the connections that have closed since the last ack have left on the wire. */
  #abandonedBytes = 0;
  readonly #untracked: InFlight[] = [];
  #untrackedSince = 0;
  /** Whether a flow was limited since the last ack. If so, untracked bytes may still be queued, and must not expire. */
  #awaitsAck = false;
  /** Running totals of the small frames of all flows: written, covered by an ack request, and confirmed. */
  #smallBytes = 0;
  #smallRequestedBytes = 0;
  #smallConfirmedBytes = 0;

  setReceiverCount(count: number): void {
    this.#receiverCount = count;
  }

  /**
   * How many unacknowledged bytes a flow may have. The limit is at least one slice, and is infinite once the flow has
   * passed its start phase.
   */
  limitBytes(now: number, flow: InFlight): number {
    this.#expire(now);
    const othersBytes = this.#receiverCount <= unlimitedMax ? 0 : this.#bytes - onWire(flow);
    const bytes = admitted(now, flow);
    const hasStarted = bytes >= firstWindowBytes || Math.max(othersBytes, this.#abandonedBytes) <= firstWindowBytes;
    this.#awaitsAck ||= !hasStarted;
    return hasStarted ? Number.POSITIVE_INFINITY : bytes;
  }

  /** Counts bytes that await an ack. A negative number releases them. */
  track(flow: InFlight, bytes: number): void {
    this.#add(flow, bytes, 0);
  }

  /** A flow's connection has closed. Call this before its bytes are released. */
  abandon(flow: InFlight): void {
    this.#abandonedBytes += Math.min(firstWindowBytes, flow.trackedBytes);
  }

  /** Admits a frame that requests no ack, and briefly counts it as in flight. @returns false if the flow is limited */
  admitUntracked(now: number, flow: InFlight, bytes: number): boolean {
    const isSmall = bytes <= packetBytes;
    const isExempt = isSmall && this.#smallBytes - this.#smallConfirmedBytes < smallMaxBytes;
    if (!isExempt && Number.isFinite(this.limitBytes(now, flow))) return false;
    if (isSmall && this.#receiverCount > unlimitedMax) this.#smallBytes += bytes;
    if (isExempt) return true;
    if (this.#untracked.length === 0) this.#untrackedSince = now;
    if (flow.untrackedBytes === 0) this.#untracked.push(flow);
    this.#add(flow, 0, bytes);
    return true;
  }

  /** Whether the frame just written must be followed by an ack request, to confirm the small frames of all flows. */
  takeCheckpoint(now: number, flow: InFlight): boolean {
    if (this.#smallBytes - this.#smallRequestedBytes < smallMaxBytes / 2) return false;
    // A flow with a pending request may lead to a frozen receiver, so leave the request to the next flow.
    if (flow.checkpoint !== undefined && flow.trackedBytes > 0) return false;
    this.#smallRequestedBytes = this.#smallBytes;
    flow.checkpoint = { at: now, smallBytes: this.#smallBytes };
    return true;
  }

  /** Records an ack. Late ones still double the limit per round trip, because the receiver's own path may be slow. */
  acked(now: number, flow: InFlight, bytes: number, delayMs: number, ackDelayMs: number): void {
    flow.admittedBytes = admitted(now, flow) + (delayMs - ackDelayMs <= promptMs ? firstWindowBytes : bytes);
    this.#awaitsAck = false;
    this.#abandonedBytes = 0;
    flow.admittedUntil = now + recentMs + delayMs;
    const { checkpoint } = flow;
    // The delay is at least 1 ms, even if the ack came within the same millisecond.
    if (checkpoint === undefined || now - delayMs < checkpoint.at - 1) return;
    this.#smallConfirmedBytes = Math.max(this.#smallConfirmedBytes, checkpoint.smallBytes);
    flow.checkpoint = undefined;
  }

  #expire(now: number): void {
    if (this.#untracked.length === 0 || this.#awaitsAck || now - this.#untrackedSince < recentMs) return;
    for (const flow of this.#untracked.splice(0)) this.#add(flow, 0, -flow.untrackedBytes);
  }

  #add(flow: InFlight, trackedBytes: number, untrackedBytes: number): void {
    this.#bytes -= onWire(flow);
    flow.trackedBytes += trackedBytes;
    flow.untrackedBytes += untrackedBytes;
    this.#bytes += onWire(flow);
  }
}

function admitted(now: number, { admittedBytes, admittedUntil }: InFlight): number {
  return now < admittedUntil ? admittedBytes : sliceMinBytes;
}

/** The bytes of a flow that compete for the uplink. Those beyond the initial window wait in its own socket buffer. */
function onWire({ trackedBytes, untrackedBytes }: InFlight): number {
  return Math.min(firstWindowBytes, trackedBytes + untrackedBytes);
}
