import type { Content } from "../model/batch.ts";
import type { Session } from "../session/session.ts";
import type { Sessions } from "../session/sessions.ts";
import { encodeSubject } from "../session/subject.ts";
import { never, type Timer } from "../timing/timers.ts";

interface Round {
  readonly version: number;
  sessions: readonly Session[];
  readonly deadline: number;
  readonly end: (now: number) => void;
}

/** How long the inventory for a joining neighbor waits for publishers to flush their buffers. */
const collectMaxMs = 1_000;
/** A placeholder payload, because a frame of the reliable lane needs at least one message. */
const warning: readonly Content[] = [{ topic: "interest", payload: new Uint8Array(0) }];

/**
 * Sends this peer's interest (its subscriptions) directly to other processes, and waits for their acks.
 *
 * This reaches peers without a topic table. It also flushes publishers, which send their buffered batches before the
 * ack. A round is open until each of its processes has acknowledged or gone, or until its deadline. It calls back
 * exactly once.
 *
 * Specification: docs/internals/protocol/broadcast.md#interest
 */
export class InterestRounds {
  readonly #timer: Timer;
  readonly #open: Round[] = [];
  readonly open: readonly Readonly<Round>[] = this.#open;
  readonly #sessions: Sessions;
  /** Callers of {@link sendDirectly} whose round has not begun. */
  readonly #requested: (() => void)[] = [];

  constructor(sessions: Sessions) {
    this.#sessions = sessions;
    this.#timer = sessions.context.io.timers.add("tell-interest", (now) => this.#sendChanges(now));
  }

  /** Sends the changes of this peer's interest no later than this. */
  sendChangesBy(at: number): void {
    this.#timer.setBy(at);
  }

  /** Calls back once the peers that polls cannot reach either know this peer's interest or send it all topics. */
  sendDirectly(now: number, end: () => void): void {
    this.#requested.push(end);
    this.#sessions.context.checkBy(now);
  }

  /** Calls back once publishers have delivered the batches that they were buffering for this peer. */
  collectHeld(now: number, end: Round["end"]): void {
    const publishers = [...this.#sessions.table.all].filter(
      ({ interest, broadcastIn, link }) => (interest.isWatching || broadcastIn.retainedSeq > 0) && link !== undefined,
    );
    this.#begin(now, publishers, now + collectMaxMs, end);
  }

  /** Begins one round for all callers of {@link sendDirectly}. */
  beginRequested(now: number): void {
    if (this.#requested.length === 0) return;
    const { table, context } = this.#sessions;
    const ends = this.#requested.splice(0);
    const sessions = table.presentAmong(now, (id) => context.topics.needsDirectQuery(id));
    for (const { interest } of sessions) if (!interest.isWatching) interest.sendOwn(now);
    this.#begin(now, sessions, never, () => {
      for (const end of ends) end();
    });
  }

  /** Ends the rounds that are complete or have timed out. */
  settle(now: number): void {
    const { members, io, checkBy } = this.#sessions.context;
    // An isolated peer cannot declare anyone dead, so waiting for its suspects could take forever.
    const seemsAlive = ({ reach, process }: Session): boolean =>
      reach === "healthy" || io.neighbors.length > 0 || members.statusOf(process.id) !== "suspect";
    for (const round of this.#open.splice(0)) {
      // A suspect stays in the round, because it may be cleared.
      round.sessions = round.sessions.filter((one) => one.isPresent && !knowsVersion(one, round.version));
      if (!round.sessions.some(seemsAlive) || now >= round.deadline) round.end(now);
      else {
        this.#open.push(round);
        checkBy(round.deadline);
      }
    }
  }

  /** Notifies an unreachable publisher of a change through a relay. It then sends all topics until it can connect. */
  warn(now: number, session: Session): void {
    const { interest, reliableOut, isListed } = session;
    const { ownInterest, checkBy } = this.#sessions.context;
    const { version } = ownInterest;
    if (!isListed || !interest.isWatching || interest.isBeingWarned || knowsVersion(session, version)) return;
    interest.beginWarning();
    reliableOut.send(
      now,
      {
        kind: "message",
        orderingKey: "message",
        about: encodeSubject({ type: "interest-changed", version }),
        contents: warning,
        publishedAt: 0,
      },
      (then, isAcked) => {
        interest.endWarning(version, isAcked);
        checkBy(then);
      },
    );
  }

  /**
   * Starts a round that awaits acks of the next interest version. Rounds begun before it is sent share that version.
   */
  #begin(now: number, sessions: readonly Session[], deadline: number, end: Round["end"]): void {
    const { ownInterest, checkBy } = this.#sessions.context;
    if (sessions.length === 0) end(now);
    else {
      this.#open.push({ version: ownInterest.version + 1, sessions, deadline, end });
      this.#timer.setBy(now);
      checkBy(now);
    }
  }

  #sendChanges(now: number): void {
    const { table, dialer, context } = this.#sessions;
    const pages = context.ownInterest.takeChanges();
    for (const session of table.all) {
      if (!session.interest.isWatching) continue;
      session.interest.sendOwn(now, pages);
      dialer.connect(now, session);
    }
    const { version } = context.ownInterest;
    const awaited = new Set(this.#open.flatMap((round) => (round.version === version ? round.sessions : [])));
    for (const { interest } of awaited) if (!interest.isWatching) interest.askForHeld(version);
  }
}

/**
 * Whether a process will send us every topic in this version of our interest. A process that has never connected sends
 * all topics anyway.
 */
function knowsVersion({ reach, wasReached, interest }: Session, version: number): boolean {
  if (reach === "unreachable" && !wasReached) return true;
  return Math.max(interest.ackedVersion, interest.warnedVersion) >= version;
}
