/**
 * A network with `directory: "neighbors"` has no topic table. Instead, a publisher requests each peer's *interest*, its
 * set of subscriptions, and is then sent every change.
 *
 * All peers also use the exchange as a round trip: the reply shows that a connection works again, and arrives after
 * any buffered batches.
 */
import type { InterestPage, StraightMessage, StraightReceipt } from "../model/message.ts";
import { TopicSet } from "../topics/topic-set.ts";
import type { Writable } from "../writable.ts";
import { applyPage, type OwnInterest } from "./interest.ts";

/** The parts of its session that the exchange uses. */
interface SessionParts {
  sendControl(frame: StraightMessage): void;
  readonly broadcastIn: { sendAck(wants: StraightReceipt["wants"]): void };
  readonly broadcastOut: {
    expectAck(now: number): void;
    progressed(now: number): void;
    interestChanged(now: number): void;
  };
}

/**
 * Exchanges interest with one process, independently in each direction.
 *
 * The other process's interest is either unknown, requested or known. If that process *watches* this peer's interest,
 * it is sent every change and acknowledges each version. Versions never decrease, and a snapshot takes effect only with
 * its last page.
 *
 * Specification: docs/internals/protocol/broadcast.md#interest
 */
export class InterestExchange {
  /** The other process's interest, or undefined if it has sent none, and its version. */
  readonly theirs: TopicSet | undefined = undefined;
  readonly version: number = 0;
  readonly isAsking: boolean = false;
  /** Whether the process is sent each change of this peer's interest. */
  readonly isWatching: boolean = false;
  /**
   * The last version of our interest that the process has acknowledged, and the last one announced to it through a
   * relay.
   */
  readonly ackedVersion: number = 0;
  readonly warnedVersion: number = 0;
  readonly isBeingWarned: boolean = false;
  readonly #writable: Writable<InterestExchange> = this;
  readonly #own: OwnInterest;
  readonly #session: SessionParts;
  #outdatedBelow = 0;
  /** A snapshot whose last page has not arrived yet. */
  #incomplete: TopicSet | undefined;

  constructor(own: OwnInterest, session: SessionParts) {
    this.#own = own;
    this.#session = session;
  }

  get isUnacked(): boolean {
    return this.isWatching && this.ackedVersion < this.#own.version;
  }

  get isAwaited(): boolean {
    return this.isAsking || (this.isWatching && this.isUnacked);
  }

  reads(topics: readonly string[]): boolean {
    const { theirs } = this;
    return this.version < this.#outdatedBelow || (!!theirs && topics.some((one) => theirs.match("subscribes", one)));
  }

  /** Asks the other process to send its subscriptions, now and whenever they change. */
  request(now: number): void {
    if (this.isAsking) return;
    this.#writable.isAsking = true;
    this.#session.broadcastIn.sendAck("interest");
    this.#session.broadcastOut.expectAck(now);
  }

  /** Sends this peer's interest, and marks the process as watching for changes. */
  sendOwn(now: number, pages: readonly InterestPage[] = this.#own.whole()): void {
    this.#writable.isWatching = true;
    for (const page of pages) this.#session.sendControl(page);
    if (this.isUnacked) this.#session.broadcastOut.expectAck(now);
  }

  /** Makes the publisher flush its buffered batches, by sending an empty change. Its ack follows those batches. */
  askForHeld(version: number): void {
    this.#session.sendControl({ type: "interest", version, isNew: false, isLast: true, added: [], removed: [] });
  }

  /** A relayed notice that this peer's interest has changed is now in flight. */
  beginWarning(): void {
    this.#writable.isBeingWarned = true;
  }

  /** The notice about this version was acknowledged, or has failed. */
  endWarning(version: number, isAcked: boolean): void {
    this.#writable.isBeingWarned = false;
    if (isAcked) this.#writable.warnedVersion = version;
  }

  acked(now: number, version: number): void {
    if (version <= this.ackedVersion) return;
    this.#writable.ackedVersion = version;
    this.#session.broadcastOut.progressed(now);
  }

  receive(now: number, page: InterestPage): void {
    if (page.version < this.version) return;
    if (page.isNew) this.#incomplete = new TopicSet([]);
    const changed = this.#incomplete ?? this.theirs;
    if (changed !== undefined) applyPage(changed, page);
    if (!page.isLast) return;
    const isAnswer = this.isAsking && this.#incomplete !== undefined;
    this.#writable.theirs = changed;
    this.#incomplete = undefined;
    this.#writable.version = page.version;
    this.#session.broadcastOut.interestChanged(now);
    if (isAnswer) {
      this.#writable.isAsking = false;
      this.#session.broadcastOut.progressed(now);
    }
    this.#session.broadcastIn.sendAck("nothing");
  }

  /**
   * The other process has a newer version of its interest than we have received. Until that version arrives, the
   * process counts as subscribed to all topics.
   */
  markOutdated(now: number, version: number): void {
    if (version <= this.version) return;
    this.#outdatedBelow = Math.max(this.#outdatedBelow, version);
    this.request(now);
  }
}
