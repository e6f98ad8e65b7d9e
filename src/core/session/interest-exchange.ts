/**
 * Release 0.3 has no table of topics. It asks each process for its interest, and is told of each change.
 *
 * Current peers use the exchange with each other only as a round trip: its answer shows that a link works again, and
 * comes behind the batches that were held back.
 */
import type { InterestPage, StraightMessage, StraightReceipt } from "../model/message.js";
import { TopicSet } from "../topics/topic-set.js";
import type { Writable } from "../writable.js";
import { applyPage, type OwnInterest } from "./interest.js";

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

/** The interests of this process and one other. */
export class InterestExchange {
  /** What the other process has told, and its version. Undefined if it was not asked. */
  readonly theirs: TopicSet | undefined = undefined;
  readonly version: number = 0;
  readonly isAsking: boolean = false;
  /** Whether it is told the changes of this peer's interest. */
  readonly isWatching: boolean = false;
  /** The versions of this peer's interest that it has acknowledged, and of which a relay has warned it. */
  readonly ackedVersion: number = 0;
  readonly warnedVersion: number = 0;
  readonly isBeingWarned: boolean = false;
  readonly #writable: Writable<InterestExchange> = this;
  readonly #own: OwnInterest;
  readonly #session: SessionParts;
  #outdatedBelow = 0;
  /** A new interest counts only when it is whole. */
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

  /** Asks for the interest, now and at each change. */
  request(now: number): void {
    if (this.isAsking) return;
    this.#writable.isAsking = true;
    this.#session.broadcastIn.sendAck("interest");
    this.#session.broadcastOut.expectAck(now);
  }

  /** Tells this peer's interest, now and at each change. */
  sendOwn(now: number, pages: readonly InterestPage[] = this.#own.whole()): void {
    this.#writable.isWatching = true;
    for (const page of pages) this.#session.sendControl(page);
    if (this.isUnacked) this.#session.broadcastOut.expectAck(now);
  }

  /** Asks for the batches that are held back. An interest without changes does that: its ack comes behind them. */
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

  /** The other interest has a version that no link has brought. Until one does, the process reads everything. */
  markOutdated(now: number, version: number): void {
    if (version <= this.version) return;
    this.#outdatedBelow = Math.max(this.#outdatedBelow, version);
    this.request(now);
  }

  /** The table serves again. */
  end(): void {
    this.#writable.theirs = undefined;
    this.#writable.isWatching = this.#writable.isAsking = false;
    this.#outdatedBelow = 0;
  }
}
