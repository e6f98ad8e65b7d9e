/**
 * Release 0.3 has no table of topics. It asks each process for its interest, and is told of each change.
 *
 * Current peers use the exchange with each other only as a round trip: its answer shows that a link works again, and
 * comes behind the batches that were held back.
 */
import type { InterestPage, StraightMessage, StraightReceipt } from "../../../core/model/message.js";
import { TopicSet } from "../../../core/topics/topic-set.js";
import { applyPage, type OwnInterest } from "./interest.js";

/** The drop-oldest lane of the session. */
interface Lane {
  send(frame: StraightMessage): void;
  sendAck(wants: StraightReceipt["wants"]): void;
  expectAck(now: number): void;
  progressed(now: number): void;
  interestChanged(now: number): void;
}

/** The interests of this process and one other. */
export class InterestExchange {
  /** What the other process has told, and its version. Undefined if it was not asked. */
  theirs: TopicSet | undefined = undefined;
  version = 0;
  isAsking = false;
  /** Whether it is told the changes of this peer's interest. */
  isWatching = false;
  /** The versions of this peer's interest that it has acknowledged, and of which a relay has warned it. */
  ackedVersion = 0;
  warnedVersion = 0;
  isBeingWarned = false;
  readonly #own: OwnInterest;
  readonly #lane: Lane;
  #outdatedBelow = 0;
  /** A new interest counts only when it is whole. */
  #incomplete: TopicSet | undefined;

  constructor(own: OwnInterest, lane: Lane) {
    this.#own = own;
    this.#lane = lane;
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
  ask(now: number): void {
    if (this.isAsking) return;
    this.isAsking = true;
    this.#lane.sendAck("interest");
    this.#lane.expectAck(now);
  }

  /** Tells this peer's interest, now and at each change. */
  tell(now: number, pages: readonly InterestPage[] = this.#own.whole()): void {
    this.isWatching = true;
    for (const page of pages) this.#lane.send(page);
    if (this.isUnacked) this.#lane.expectAck(now);
  }

  /** Asks for the batches that are held back. An interest without changes does that: its ack comes behind them. */
  askForHeld(version: number): void {
    this.#lane.send({ type: "interest", version, isNew: false, isLast: true, added: [], removed: [] });
  }

  acked(now: number, version: number): void {
    if (version <= this.ackedVersion) return;
    this.ackedVersion = version;
    this.#lane.progressed(now);
  }

  receive(now: number, page: InterestPage): void {
    if (page.version < this.version) return;
    if (page.isNew) this.#incomplete = new TopicSet([]);
    const changed = this.#incomplete ?? this.theirs;
    if (changed !== undefined) applyPage(changed, page);
    if (!page.isLast) return;
    const isAnswer = this.isAsking && this.#incomplete !== undefined;
    this.theirs = changed;
    this.#incomplete = undefined;
    this.version = page.version;
    this.#lane.interestChanged(now);
    if (isAnswer) {
      this.isAsking = false;
      this.#lane.progressed(now);
    }
    this.#lane.sendAck("nothing");
  }

  /** The other interest has a version that no link has brought. Until one does, the process reads everything. */
  outdate(now: number, version: number): void {
    if (version <= this.version) return;
    this.#outdatedBelow = Math.max(this.#outdatedBelow, version);
    this.ask(now);
  }

  /** The table serves again. */
  end(): void {
    this.theirs = undefined;
    this.isWatching = this.isAsking = false;
    this.#outdatedBelow = 0;
  }
}
