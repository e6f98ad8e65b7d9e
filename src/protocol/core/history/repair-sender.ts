/**
 * Sends neighbors the batches that they ask for, a little at a time and in turns.
 *
 * The uplink window paces them. A second window for each neighbor limits the signatures that it must verify at once.
 */

import { intersect, noRanges, subtract, union } from "../collections/ranges.ts";
import type { ComponentContext } from "../component.ts";
import type { ConnectionPool } from "../links/connection-pool.ts";
import { type Batch, lastOfBatch } from "../model/batch.ts";
import type { Neighbor } from "../model/identity.ts";
import { epochKey, type InventoryList, type Ranges, type Repair, type Want } from "../model/message.ts";
import { noSignatures, type Signatures } from "../model/signatures.ts";
import type { Timer } from "../timing/timers.ts";
import type { History, Retained } from "./history.ts";

/** Events of the repair sender. */
export type RepairSenderEvent =
  /** A neighbor was sent a batch that it had asked for. */
  | { readonly type: "served"; readonly neighbor: Neighbor; readonly batch: Batch }
  /** Half of a neighbor's window is in use. Probe it, and pass the ack to {@link RepairSender.confirmed}. */
  | { readonly type: "unconfirmed"; readonly neighbor: Neighbor };

type ServedLinks = Pick<ConnectionPool, "backlogOn" | "isSpareCopy">;

interface Requester {
  /** The requested sequence numbers by epoch. Only messages that we have are added, which bounds the size. */
  readonly wants: Map<string, Want>;
  /** Sequence numbers sent since the window was last empty, by epoch. Repeated requests for them are ignored. */
  readonly sent: Map<string, Ranges>;
  /** Limit for the bytes in flight to this neighbor. */
  windowBytes: number;
  /** The delay of the fastest ack so far, which is about the round-trip time of the link. */
  quickestMs: number;
  /** Bytes that the neighbor has not confirmed. */
  openBytes: number;
  /** `openBytes` broken down by send time, so that a probe's ack can release what was sent before that probe. */
  open: { at: number; bytes: number }[];
}

/** Limit for the bytes sent to all neighbors within one millisecond. */
const sentMaxBytes = 262_144;
/** Verifying a signature costs CPU, so it counts as this many bytes toward {@link sentMaxBytes}. */
const checkBytes = 16_384;
/** Bytes sent to one neighbor before the next one has its turn. */
const turnBytes = 32_768;
/** The window of a new neighbor: bytes that may be in flight to it. */
const windowStartBytes = 524_288;
/** Bounds for the window. At the maximum, 64 MB take four seconds if a round trip takes 250 ms. */
const windowMinBytes = 131_072;
const windowMaxBytes = 4_194_304;
/** The window doubles if an ack took at most this much longer than the fastest one. */
const promptMs = 200;
/** The window halves if an ack took at least this much longer than the fastest one. */
const lateAckMs = 1_000;
/** Upper limit for the round-trip time of an idle link. */
const farthestMs = 500;
/** The size of a repair without its payload. */
const overheadBytes = 100;
/**
 * The minimum weight of a signed batch in the window. The receiver verifies everything from one read without yielding,
 * so 512 KiB of small batches would block it for seconds on a busy machine.
 */
const signatureBytes = 8_192;

/**
 * Serves repair requests round-robin, with a window per neighbor that probe acks reopen.
 *
 * Invariants:
 * - A repeated request does not resend batches that are still unacknowledged.
 * - A batch from direct fan-out is verified before it is sent.
 *
 * Specification: docs/internals/protocol/anti-entropy.md#message-repair
 */
export class RepairSender {
  readonly #history: History;
  readonly #io: ComponentContext<RepairSenderEvent>;
  readonly #timer: Timer;
  /** The neighbors in round-robin order: each moves to the end when it is served. */
  readonly #requesters = new Map<Neighbor, Requester>();
  readonly #signatures: Signatures;
  readonly #links: ServedLinks | undefined;
  readonly #verified = new WeakSet<Batch>();
  #at = 0;
  #sentBytes = 0;

  constructor(
    history: History,
    io: ComponentContext<RepairSenderEvent>,
    signatures: Signatures = noSignatures,
    links?: ServedLinks,
  ) {
    this.#links = links;
    this.#signatures = signatures;
    this.#history = history;
    this.#io = io;
    this.#timer = io.timers.add("send-repairs", (now) => this.timeout(now));
  }

  neighborUp(neighbor: Neighbor): void {
    this.#requesters.set(neighbor, {
      wants: new Map(),
      sent: new Map(),
      windowBytes: windowStartBytes,
      quickestMs: farthestMs,
      openBytes: 0,
      open: [],
    });
  }

  neighborDown(neighbor: Neighbor): void {
    this.#requesters.delete(neighbor);
  }

  /** A neighbor has received all that was sent before `askedAt`. */
  confirmed(now: number, neighbor: Neighbor, askedAt: number): void {
    const requester = this.#requesters.get(neighbor);
    if (requester === undefined) return;
    requester.quickestMs = Math.min(requester.quickestMs, now - askedAt);
    if (requester.openBytes === 0) return;
    const { openBytes, windowBytes } = requester;
    while (requester.open.length > 0 && requester.open[0]!.at < askedAt)
      requester.openBytes -= requester.open.shift()!.bytes;
    if (requester.openBytes === 0) requester.sent.clear();
    // The window grows only if at least half of it was in use.
    const waitedMs = now - askedAt - requester.quickestMs;
    if (waitedMs >= lateAckMs) requester.windowBytes = Math.max(windowMinBytes, windowBytes / 2);
    else if (waitedMs <= promptMs && 2 * openBytes >= windowBytes) {
      requester.windowBytes = Math.min(windowMaxBytes, 2 * windowBytes);
    }
    this.#probeIfHalfFull(now, neighbor, requester);
    // Defer to the timer. If several acks arrive together, the first would otherwise use up this millisecond's limit.
    if (requester.wants.size > 0) this.#timer.setBy(now);
  }

  onWant(now: number, neighbor: Neighbor, want: Want): void {
    const { origin, epoch } = want;
    const { wants, sent } = this.#requesters.get(neighbor)!;
    const key = epochKey(want);
    const offered = this.#history.offered(origin, epoch, neighbor);
    const seqs = subtract(intersect(want.seqs, offered), sent.get(key) ?? noRanges);
    if (seqs.length === 0) return;
    wants.set(key, { ...want, seqs: union(wants.get(key)?.seqs ?? noRanges, seqs) });
    if (!this.#timer.isOn) this.timeout(now);
  }

  /**
   * Cancels requested repairs that the neighbor has since received elsewhere. On a slow link, they would delay the
   * repairs that it still needs.
   */
  onInventory(neighbor: Neighbor, { epochs }: InventoryList): void {
    const { wants } = this.#requesters.get(neighbor)!;
    for (const item of epochs) {
      const want = wants.get(epochKey(item));
      if (want !== undefined) wants.set(epochKey(item), { ...want, seqs: subtract(want.seqs, item.seen) });
    }
  }

  /** Sends as many repairs as this millisecond's limit allows. Call it again when congestion ends. */
  timeout(now: number): void {
    if (now > this.#at) this.#sentBytes = 0;
    this.#at = now;
    this.#timer.clear();
    for (let isDone = false; !isDone;) {
      isDone = true;
      for (const [neighbor, requester] of [...this.#requesters]) {
        if (requester.wants.size === 0 || !this.#hasCapacity(neighbor, requester)) continue;
        if (this.#sentBytes >= sentMaxBytes) {
          this.#timer.set(now + 1);
          return;
        }
        isDone = false;
        this.#requesters.delete(neighbor);
        this.#requesters.set(neighbor, requester);
        this.#serve(now, neighbor, requester);
      }
    }
  }

  /** Resumes the repairs to a neighbor if progress on its link has freed capacity. */
  progressed(now: number, neighbor: Neighbor): void {
    const requester = this.#requesters.get(neighbor);
    if (requester !== undefined && requester.wants.size > 0 && this.#hasCapacity(neighbor, requester))
      this.#timer.setBy(now);
  }

  /**
   * Whether more repairs may be sent. With a backlog, the probes that reopen the window would wait behind all of it, so
   * the window is ignored, and repairs alternate with broadcasts.
   */
  #hasCapacity({ link, isCongested }: Neighbor, { openBytes, windowBytes }: Requester): boolean {
    const backlog = this.#links?.backlogOn(link) ?? "none";
    return backlog === "none" ? !isCongested && openBytes < windowBytes : backlog === "broadcasts";
  }

  /**
   * Sends a part of the neighbor's first request, and moves the rest to the end. Otherwise a few messages of one
   * publisher would wait for the whole backlog of another.
   */
  #serve(now: number, neighbor: Neighbor, requester: Requester): void {
    const [first] = requester.wants;
    const [key, want] = first!;
    const { origin, epoch } = want;
    let left: Ranges = want.seqs;
    let spare = noRanges;
    for (let bytes = 0; left.length > 0 && bytes < turnBytes && this.#sentBytes < sentMaxBytes;) {
      const [seq, last] = left as [number, number];
      const retained = this.#history.next(origin, epoch, seq);
      const isWanted = retained !== undefined && retained.batch.seq <= last;
      left = subtract(left, [seq, isWanted ? lastOfBatch(retained.batch) : last]);
      if (!isWanted) continue;
      // On a full uplink, skip a batch that another neighbor is about to forward. If that fails, we are asked again.
      if (this.#links?.isSpareCopy(neighbor.link, retained.batch))
        spare = union(spare, [seq, lastOfBatch(retained.batch)]);
      else if (this.#isGenuine(now, retained)) bytes += this.#send(now, neighbor, requester, retained);
    }
    const sent = subtract(want.seqs, union(left, spare));
    requester.sent.set(key, union(requester.sent.get(key) ?? noRanges, sent));
    requester.wants.delete(key);
    if (left.length > 0) requester.wants.set(key, { ...want, seqs: left });
    this.#probeIfHalfFull(now, neighbor, requester);
  }

  /** Verifies a batch from direct fan-out before passing it on, because a bad signature would get us disconnected. */
  #isGenuine(now: number, retained: Retained): boolean {
    const { batch, from } = retained;
    if (from !== "origin" || !this.#signatures.isSigning || this.#verified.has(batch)) return true;
    this.#sentBytes += checkBytes;
    const isGenuine = this.#signatures.verify(batch) === "believed";
    if (isGenuine) this.#verified.add(batch);
    else this.#history.discard(now, retained);
    return isGenuine;
  }

  #send(now: number, neighbor: Neighbor, requester: Requester, retained: Retained): number {
    const { batch } = retained;
    this.#io.send(neighbor.link, repairOf(now, retained));
    const bytes = batch.payloadBytes + overheadBytes;
    const weight = this.#signatures.isSigning ? Math.max(bytes, signatureBytes) : bytes;
    this.#sentBytes += bytes;
    requester.openBytes += weight;
    const last = requester.open.at(-1);
    if (last?.at === now) last.bytes += weight;
    else requester.open.push({ at: now, bytes: weight });
    this.#io.emit(now, { type: "served", neighbor, batch });
    return weight;
  }

  #probeIfHalfFull(now: number, neighbor: Neighbor, { openBytes, windowBytes }: Requester): void {
    if (2 * openBytes >= windowBytes) this.#io.emit(now, { type: "unconfirmed", neighbor });
  }
}

/** Creates the `repair` frame for a retained batch. */
export function repairOf(
  now: number,
  { batch, round, arrivedAt }: Pick<Retained, "batch" | "round" | "arrivedAt">,
): Repair {
  // Clocks count whole milliseconds, so a message could seem older than it is. Subtract one to prevent that.
  return { type: "repair", ageMs: Math.max(0, now - arrivedAt - 1), round: round + 1, batch };
}
