/**
 * The topics on which this process has published unretained messages.
 *
 * A session counts the messages that a known subscriber misses. But we may not know of a subscription yet, because its
 * process was frozen or partitioned from us. So each newly discovered subscriber is told what was published before we
 * knew of it. Only the subscriber can tell whether it should have received that: see `subscription-times.ts`.
 */

import { type Batch, unretainedSeqMin } from "../model/batch.ts";
import type { Tally } from "../session/loss-reporter.ts";
import type { Session } from "../session/session.ts";
import type { Sessions } from "../session/sessions.ts";

/** Bounds memory: at this many topics, the older half is merged into one record without topic names. */
const topicsMax = 1_024;

interface PublishedTopic extends Tally {
  /**
   * The sessions that get this topic's messages. While a session's process is absent, it counts them as lost instead.
   */
  readers: readonly Session[];
  /** The sessions that were readers of this topic earlier. */
  formerReaders?: WeakSet<Session>;
}

/**
 * Finds the unretained messages that a subscriber was never sent. It keeps one tally for each recent topic, and queues
 * a loss report whenever a session becomes a reader of that topic.
 *
 * Specification: docs/internals/protocol/broadcast.md#loss-reports
 */
export class PublishedTopics {
  readonly #sessions: Sessions;
  readonly #topics = new Map<string, PublishedTopic>();
  #forgotten: Tally | undefined;
  /** The list of present sessions at the last review, and all sessions reviewed so far. */
  #present: readonly Session[] | undefined;
  readonly #reviewed = new WeakSet<Session>();

  constructor(sessions: Sessions) {
    this.#sessions = sessions;
  }

  /** Counts a batch that goes to these readers. Call {@link reviewNewSessions} first. */
  add(now: number, batch: Batch, readers: readonly Session[]): void {
    const { topics, count, seq } = batch;
    if (topics.length === 1) this.#count(now, topics[0]!, seq, count, readers);
    else for (const [index, { topic }] of batch.messages.entries()) this.#count(now, topic, seq + index, 1, readers);
  }

  /** Reviews the sessions that have appeared since the last call. */
  reviewNewSessions(now: number): void {
    const { table } = this.#sessions;
    const present = table.present(now);
    if (present === this.#present) return;
    this.#present = present;
    for (const session of [...present, ...table.absent]) this.reviewIfNew(now, session);
  }

  /** Reviews a session that is present or tracks losses, unless that was done before. */
  reviewIfNew(now: number, session: Session): void {
    if (this.#reviewed.has(session)) return;
    this.#reviewed.add(session);
    if (this.#forgotten !== undefined) session.losses.add(undefined, this.#forgotten);
    this.review(now, session);
  }

  /** Updates which topics a process reads. While its subscriptions are unknown, it counts as a reader of all topics. */
  review(now: number, session: Session): void {
    if (!this.#reviewed.has(session)) return;
    const { table, context } = this.#sessions;
    const { losses, interest, process } = session;
    const { pending } = losses;
    for (const [topic, entry] of this.#topics) {
      const isReader = reads(session, topic);
      if (isReader === entry.readers.includes(session)) continue;
      const { readers, formerReaders, ...tally } = entry;
      const others = readers.filter((other) => other !== session && table.all.has(other));
      entry.readers = isReader ? [...others, session] : others;
      // Some of these messages were delivered to a former reader or counted as lost, so the number skipped is unknown.
      if (formerReaders?.has(session)) tally.count = 0;
      if (isReader) losses.add(topic, tally);
      else entry.formerReaders = (formerReaders ?? new WeakSet<Session>()).add(session);
    }
    for (const topic of pending.keys()) if (topic !== undefined && !reads(session, topic)) losses.cancel(topic);
    if (pending.size === 0) return;
    const mustAsk = interest.theirs === undefined && context.topics.needsDirectQuery(process.id);
    if (mustAsk) interest.request(now);
    context.checkBy(now);
  }

  #count(now: number, topic: string, seq: number, count: number, candidates: readonly Session[]): void {
    let entry = this.#topics.get(topic);
    if (entry === undefined) {
      if (this.#topics.size >= topicsMax) this.#forgetOlderHalf();
      const readers = candidates.concat(this.#sessions.table.absent).filter((session) => reads(session, topic));
      entry = { count: 0, first: seq, last: seq, firstAt: now, lastAt: now, readers };
      this.#topics.set(topic, entry);
    }
    entry.count += count;
    entry.last = seq + count - 1;
    entry.lastAt = now;
  }

  #forgetOlderHalf(): void {
    const older = [...this.#topics].sort(([, a], [, b]) => a.last - b.last).slice(0, topicsMax / 2);
    for (const [topic] of older) this.#topics.delete(topic);
    const { last, lastAt } = older.at(-1)![1];
    this.#forgotten = { count: 0, first: unretainedSeqMin, last, firstAt: lastAt, lastAt };
  }
}

/** Whether messages on this topic are sent to the session, or counted as lost while its process is absent. */
function reads({ filter, isPresent }: Session, topic: string): boolean {
  return filter.reads([topic], !isPresent);
}
