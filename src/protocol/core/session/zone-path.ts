import type { PassTarget, Straight } from "../model/message.ts";
import type { Writable } from "../writable.ts";
import { ackEveryBytes } from "./broadcast-receiver.ts";
import { broadcastLimits, type LaneQueue } from "./lane.ts";
import type { RemoteProcess } from "./remote-process.ts";

/** How much later than its relay a member should have a batch. */
const passMarginMs = 100;

/** A batch in the queue of a lane. */
interface Queued {
  readonly frame: Straight;
  readonly publishedAt: number;
  readonly bytes: number;
}

/** The parts of `BroadcastSender` that a path uses. */
interface Lane {
  readonly queue: Pick<
    LaneQueue<Queued>,
    "first" | "next" | "bytes" | "at" | "size" | "writtenCount" | "writtenBytes" | "advance"
  >;
  readonly remote: RemoteProcess;
  write(now: number): void;
  release(now: number): void;
  retransmit(now: number): void;
  rewind(): void;
}

/**
 * Lets the drop-oldest lane to a peer of another zone write its retained batches through a *zone relay*: one frame to
 * the relay then counts as written for all of the relay's *members*.
 *
 * Only the way of the bytes changes. A member's lane keeps each batch until the member itself has acknowledged it, so
 * backpressure and retransmission work as on a direct link, and no ack of the relay stands for a member's.
 *
 * A lane has one order, although its frames may take two ways. While a relayed frame is unacknowledged, each frame names
 * its predecessor in `after`, and the member holds it back until that one has arrived.
 *
 * Invariants:
 * - A lane is a relay, a member or neither.
 * - A member that leaves its relay retransmits all unacknowledged frames, directly or through the relay's successor.
 *
 * Specification: docs/internals/protocol/broadcast.md#zone-relays
 */
export class ZonePath {
  /** The path of the relay, if this lane is a member. */
  readonly via: ZonePath | undefined = undefined;
  /** As a relay: the shortest time from publishing a batch to its ack. */
  readonly fastestAckMs: number = Number.POSITIVE_INFINITY;
  readonly lane: Lane;
  readonly #writable: Writable<ZonePath> = this;
  #members: Set<ZonePath> | undefined;
  /** Makes `ZoneRelays` look for overdue acks. Undefined until this lane first becomes a member. */
  #watch: ((now: number) => void) | undefined;
  /** Frame numbers. As a relay: the last batch that was offered to members. */
  #offeredUpTo = 0;
  /** As a member: the last batch from before it joined, the last relayed one, and the last one whose ack was requested. */
  #joinedAfter = 0;
  #passedUpTo = 0;
  #askedUpTo = 0;

  constructor(lane: Lane) {
    this.lane = lane;
  }

  get isRelay(): boolean {
    return this.#members !== undefined && this.#members.size > 0;
  }

  /** The paths of this relay's members. */
  get members(): ZonePath[] {
    return [...(this.#members ?? [])];
  }

  /** Whether this lane is a relay or a member. */
  get isUsed(): boolean {
    return this.via !== undefined || this.isRelay;
  }

  /** Whether a frame that went through the relay is unacknowledged. */
  get hasPassed(): boolean {
    return this.#isUnacked(this.#passedUpTo);
  }

  /** The `after` of the next frame: the last written one, or 0 if all of those are acknowledged. */
  get after(): number {
    const { queue } = this.lane;
    return queue.writtenCount === 0 ? 0 : queue.at(queue.writtenCount - 1)!.frame.number;
  }

  /**
   * Whether the peer should be acknowledging right now. A relay acknowledges each batch at once. A member does so when
   * it is asked or has received enough bytes, which can only be expected for frames that the relay has received.
   */
  get owesAck(): boolean {
    const { via, lane } = this;
    if (via === undefined) return this.isRelay && (this.#isUnacked(this.#offeredUpTo) || lane.queue.next !== undefined);
    if (!this.hasPassed) return false;
    if (this.#isUnacked(this.#askedUpTo) && !via.#isUnacked(Math.min(this.#askedUpTo, this.#passedUpTo))) return true;
    return lane.queue.writtenBytes - via.lane.queue.writtenBytes >= ackEveryBytes;
  }

  /** Makes this lane a member of a relay. @param watch - is called when an ack may become due */
  join(now: number, relay: ZonePath, watch: (now: number) => void): void {
    // Earlier batches go directly, because the relay may not have them queued.
    this.lane.release(now);
    relay.lane.release(now);
    this.#writable.via = relay;
    this.#watch = watch;
    relay.#members ??= new Set();
    relay.#members.add(this);
    const { queue } = this.lane;
    this.#joinedAfter = queue.at(queue.size - 1)?.frame.number ?? 0;
  }

  /** Makes a member the relay of the others. Their unacknowledged batches cross the zone's border once, on its link. */
  handOver(now: number, next: ZonePath): void {
    const { members } = this;
    // The successor can't pass on the batches that it has acknowledged or has never queued, so those go directly.
    const { first } = next.lane.queue;
    const passesAfter = Math.max(next.#joinedAfter, first === undefined ? this.#offeredUpTo : first.frame.number - 1);
    for (const member of members) {
      member.fallBack(now, false);
      member.lane.rewind();
    }
    next.#members = new Set(members.filter((member) => member !== next));
    for (const member of next.#members) {
      member.#writable.via = next;
      member.#joinedAfter = Math.max(member.#joinedAfter, passesAfter);
    }
    for (const member of members) member.lane.write(now);
  }

  /** The peer has acknowledged a batch that was published this long ago. */
  onAcked(delayMs: number): void {
    if (delayMs < this.fastestAckMs && this.isRelay) this.#writable.fastestAckMs = delayMs;
  }

  /**
   * Call this when the peer has acknowledged all that it has received. A peer in another zone gets batches through a zone
   * relay, and the link between those two can fail while both still answer us. The peer then lacks a batch that the relay
   * has long acknowledged. Each ack restarts the retransmission timeout, which takes seconds, so ask the peer to
   * acknowledge the missing batches: the shorter wait for that answer reveals the failure.
   */
  onProgress(now: number): void {
    const { via, lane } = this;
    if (via === undefined || !this.hasPassed || this.#isUnacked(this.#askedUpTo)) return;
    const { frame, publishedAt } = lane.queue.first!;
    if (!via.#isUnacked(frame.number) && now - publishedAt > via.fastestAckMs + passMarginMs)
      this.askForAck(now, this.#passedUpTo);
  }

  /** Resets {@link fastestAckMs}, because the path may have become longer since this lane last was a relay. */
  forgetAckDelays(): void {
    this.#writable.fastestAckMs = Number.POSITIVE_INFINITY;
  }

  /**
   * Returns to the direct link. If this lane is a relay, all its members do.
   *
   * @param writes - false if the caller rewinds this lane itself
   */
  fallBack(now: number, writes = true): void {
    if (this.#members !== undefined) for (const member of this.#members) member.fallBack(now);
    if (this.via === undefined) return;
    const { hasPassed } = this;
    this.via.#members!.delete(this);
    this.#writable.via = undefined;
    this.#passedUpTo = this.#askedUpTo = 0;
    if (writes && hasPassed) this.lane.retransmit(now);
    else if (writes) this.lane.write(now);
  }

  /**
   * A batch is about to be queued. If it overflows the queue, this lane falls back first, because later frames would
   * otherwise wait for a relayed one that is dropped and can't be retransmitted.
   */
  beforeQueueing(now: number, bytes: number): void {
    if (this.isUsed && this.lane.queue.bytes + bytes > broadcastLimits.queueBytes) this.fallBack(now);
  }

  /** Whether this member leaves a batch to its relay, which has yet to write it. */
  waitsForRelay({ frame }: Queued): boolean {
    return (
      this.via !== undefined && frame.isRetained && frame.number > Math.max(this.#joinedAfter, this.via.#offeredUpTo)
    );
  }

  /**
   * This relay is about to write a retained batch. Marks it as written for each member that has it next in its queue.
   * The other members are behind, and write the batch directly when they get to it.
   *
   * @returns the members to which the relay must pass the batch
   */
  takeAlong(now: number, outbound: Queued): PassTarget[] {
    const { number } = outbound.frame;
    const targets: PassTarget[] = [];
    for (const member of this.#members!) {
      const { lane } = member;
      this.#offeredUpTo = number - 1;
      if (lane.queue.next !== outbound) lane.write(now);
      this.#offeredUpTo = number;
      // The window spans two hops. It is as large as a subscriber's backlog can get, so that a burst stays relayed.
      if (lane.queue.next === outbound && lane.queue.writtenBytes < broadcastLimits.backlogBytes) {
        const isFirst = member.#passedUpTo === 0;
        targets.push({ process: lane.remote.fingerprint >>> 0, after: member.after });
        lane.queue.advance();
        member.#passedUpTo = number;
        // Nothing shows yet that the relay reaches this member.
        if (isFirst) member.askForAck(now, number);
      }
      if (lane.queue.next !== undefined) lane.write(now);
    }
    return targets;
  }

  /**
   * This lane is about to write a frame on its own link. If that must wait for a relayed one, a failure of the relay
   * would hold it up too, so the member is asked for an ack.
   *
   * @returns the frame's `after`
   */
  beforeDirectFrame(now: number): number | undefined {
    if (!this.hasPassed) return undefined;
    if (this.#askedUpTo < this.#passedUpTo) this.askForAck(now, this.#passedUpTo);
    return this.after;
  }

  /** Requests this member's ack. An ordinary request would overtake the relayed frames, and be answered too early. */
  askForAck(now: number, number: number): void {
    this.#askedUpTo = number;
    this.lane.remote.sendControl({ type: "ack-request", number });
    this.#watch!(now);
  }

  #isUnacked(number: number): boolean {
    const { first } = this.lane.queue;
    return first !== undefined && first.frame.number <= number;
  }
}
