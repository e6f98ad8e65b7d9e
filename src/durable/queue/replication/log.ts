/**
 * A leader's log: the records that it writes in its term, counted by their position. It applies each at once, and learns
 * later that it is *confirmed*, which means that a quorum has it.
 *
 * Invariants:
 *
 * - Nothing is confirmed before the leader is elected, so an unelected one never supersedes another copy.
 * - A removal gets its completion record only when it is confirmed, because a merge can't take that record back.
 * - Each record is published once, because a link computes positions by counting records.
 */

import { Queue } from "../../../protocol/core/collections/queue.ts";
import { broken } from "../../../protocol/core/invariant.ts";
import type { Writable } from "../../../protocol/core/writable.ts";
import type { Consensus } from "../consensus/consensus.ts";
import { type VoterList, wasHandedOver } from "../consensus/voter-list.ts";
import { bytesIn, type Change } from "../model/backlog.ts";
import { isForStandbys } from "../model/entries.ts";
import { type History, shareOneLog, unionOf } from "../model/history.ts";
import type { StoredJob } from "../model/job-index.ts";
import type { QueueRecord, RemovalRecord } from "../model/records.ts";
import { hasPast } from "../recovery/foundings.ts";
import { reportBroken } from "./invariants.ts";
import type { Term } from "./term.ts";

/** The limit for the removals that get their completion records in one turn of the event loop. */
const completionsMax = 16_384;

/** A replica to which the log is sent. */
export interface LogReader {
  push(change: Change, bytes: number): void;
}

/** Applies a leader's records, and passes them to its file and followers. */
export class Log {
  readonly #writable: Writable<Log> = this;
  /** The number of records written. */
  readonly position: number = 0;
  /** The position of the record that has added this term to the history. Undefined until the leader is elected. */
  readonly begunAt: number | undefined;
  /** The list of the leader's own copy when the term was proposed. */
  readonly firstList: VoterList;
  readonly wasHandedOver: boolean;
  /** The position of the last record that standbys need too. */
  readonly forStandbysAt: number = 0;
  readonly #term: Term;
  readonly #consensus: Consensus;
  readonly #readers: () => readonly LogReader[];
  readonly #onChange: () => void;
  /** Set while a group is being written. */
  #group: QueueRecord[] | undefined;
  /**
   * The marked positions that are being written to the leader's own file. `#writtenAt` is the last one whose write has
   * finished or failed.
   */
  readonly #writes = new Queue<{ readonly position: number; readonly isWritten: () => boolean }>();
  #markedAt = 0;
  #publishedAt = 0;
  #writtenAt = 0;
  readonly #removals = new Queue<{
    readonly position: number;
    readonly job: StoredJob;
    readonly removal: RemovalRecord;
  }>();

  /** @param onChange - is called when there is something new to send */
  constructor(term: Term, consensus: Consensus, readers: () => readonly LogReader[], onChange: () => void) {
    this.#term = term;
    this.#consensus = consensus;
    this.firstList = consensus.list;
    this.wasHandedOver = wasHandedOver(consensus.list, consensus.self.copyId);
    this.#readers = readers;
    this.#onChange = onChange;
    for (const job of term.copy.store.removed) this.#removals.push({ position: 0, job, removal: job.removal! });
  }

  /** The position up to which the log is confirmed. */
  get confirmed(): number {
    return this.#consensus.confirmed;
  }

  /** Whether removals wait for their completion records. */
  get hasOpenRemovals(): boolean {
    return this.#removals.size > 0;
  }

  /**
   * The history of the leader's copy, up to the current position. The stored history lags behind the log, so a follower
   * could seem to be ahead of it.
   */
  get history(): History {
    const { history } = this.#term.copy.store;
    if (this.begunAt === undefined) return history;
    return history.with(-1, { ...history.at(-1)!, position: this.position, confirmed: this.confirmed });
  }

  /**
   * Whether a copy with this list can't have diverged from the leader's. A candidate adopts a later list before it has
   * merged the copy that the list came from, so until it is elected, its original list is checked too.
   */
  isOneWith(list: VoterList): boolean {
    const isOwn = this.begunAt !== undefined || shareOneLog(this.firstList, list);
    return isOwn && shareOneLog(this.#consensus.list, list);
  }

  /** See {@link Term.write}. */
  write(record: QueueRecord): boolean {
    const { copy, changes } = this.#term;
    if (changes.isEnded || !copy.store.apply(record)) return false;
    const position = ++this.#writable.position;
    if (record.type === "history" && this.begunAt !== undefined)
      this.#assert(copy.store.term === this.#term.number, "an elected leader's history ends with its term");
    if (record.type === "removal")
      this.#removals.push({ position, job: copy.store.getEvenRemoved(record)!, removal: record });
    else if (isForStandbys(record)) this.#writable.forStandbysAt = position;
    if (this.#group === undefined) this.#publish(record);
    else this.#group.push(record);
    return true;
  }

  /** See {@link Term.atomically}. */
  atomically<Value>(change: () => Value): Value {
    if (this.#group !== undefined) return change();
    const group: QueueRecord[] = [];
    this.#group = group;
    try {
      return change();
    } finally {
      this.#group = undefined;
      if (group.length > 0) this.#publish(group.length === 1 ? group[0]! : group);
    }
  }

  /**
   * Adds this term to the history, once the leader is elected. From now on, a copy that has its log supersedes those of
   * earlier terms.
   */
  begin(list: VoterList): void {
    const { copy, group, number } = this.#term;
    if (this.begunAt !== undefined || number <= copy.store.term)
      broken("a term begins once, and follows all merged ones");
    const { store, now } = copy;
    this.atomically(() => {
      if (store.foundings.length === 0 && !store.isCleared && !hasPast(store))
        this.write({ type: "foundings", list: [{ term: number, leader: group.self, at: now }] });
      const span = { term: number, leader: group.self, position: this.position + 2, confirmed: 0 };
      this.write({ type: "voters", list });
      this.write({ type: "history", spans: unionOf(store.history, [span]) });
    });
    this.#writable.begunAt = this.position;
    this.#assert(this.confirmed === 0, "nothing is confirmed before the leader is elected");
    const isNoted = store.term === number && store.history.at(-1)!.position === this.position;
    this.#assert(isNoted || this.#term.changes.isEnded, "a term's span begins at the position of its own record");
  }

  /**
   * The `mark` record, which tells a follower that it has the log up to this position.
   *
   * Under an open quorum with 2 × `copies` replicas or more, the others could continue without any replica that has a
   * change. If the power failed before the follower learned that the change was confirmed, a merge would discard it. So
   * in that case, the record declares the position confirmed at once.
   */
  markAt(position: number): QueueRecord {
    this.#assert(position <= this.#publishedAt, "a follower has only records that were published");
    const { replicas, stalled } = this.#term.group;
    const { needsMajority, copies } = this.#consensus;
    return this.#markOf(position, !needsMajority && replicas.length + stalled.length >= 2 * copies);
  }

  /**
   * Writes the current position into the history of the leader's own copy, in the same write as the records before it.
   */
  mark(): void {
    if (this.#group !== undefined) broken("no position lies within a group");
    const { position } = this;
    if (this.begunAt === undefined || position === this.#markedAt) return;
    this.#assert(position === this.#publishedAt, "each record is published once, before its position is marked");
    this.#markedAt = position;
    // Without a file, nothing reads the mark before the next `markConfirmed`.
    if (this.#term.copy.journal !== undefined) this.markConfirmed();
    this.#writes.push({ position, isWritten: this.#term.copy.barrier() });
  }

  /**
   * Notes the confirmed position in the leader's own copy, even if no record has followed. With `copies: 1`, every
   * marked position is confirmed.
   */
  markConfirmed(): void {
    this.#assert(this.confirmed <= this.#markedAt, "only a marked position is confirmed");
    if (this.begunAt !== undefined) this.#term.copy.apply(this.#markOf(this.#markedAt, this.#consensus.isSolo));
  }

  /** The last marked position whose write to the leader's own file has finished or failed. */
  takeWritten(): number {
    while (this.#writes.first?.isWritten()) this.#writtenAt = this.#writes.shift()!.position;
    return this.#writtenAt;
  }

  /**
   * Gives the confirmed removals their completion records. One record covers many jobs, since jobs finish roughly in
   * order.
   */
  completeRemovals(): void {
    const byProducer = new Map<string, number[]>();
    for (let count = 0; count < completionsMax && this.confirmed > 0 && this.#removals.size > 0; count++) {
      if (this.#removals.first!.position > this.confirmed) break;
      const { position, job, removal } = this.#removals.shift()!;
      this.#assert(
        Math.max(position, this.begunAt ?? Number.POSITIVE_INFINITY) <= this.confirmed,
        "only a confirmed removal is completed",
      );
      // A merge has discarded this removal. If the job has been removed again since, that removal may not be confirmed
      // yet.
      if (job.removal !== removal) continue;
      if (!byProducer.has(removal.producer)) byProducer.set(removal.producer, []);
      byProducer.get(removal.producer)!.push(removal.seq);
    }
    const at = this.#term.copy.now;
    for (const [producer, seqs] of byProducer) {
      seqs.sort((one, other) => one - other);
      for (let first = 0, last = 0; first < seqs.length; first = ++last) {
        while (seqs[last + 1] === seqs[last]! + 1) last++;
        this.write({ type: "done", producer, seq: seqs[first]!, last: seqs[last]!, at });
      }
    }
    if (this.#removals.size > 0 && this.#removals.first!.position <= this.confirmed && this.confirmed > 0)
      this.#onChange();
  }

  #assert(isTrue: boolean, invariant: string): void {
    if (!isTrue) reportBroken(this.#term.group.schedule, invariant);
  }

  #markOf(position: number, isConfirmed: boolean): QueueRecord {
    const confirmed = isConfirmed ? position : Math.min(position, this.confirmed);
    return { type: "mark", term: this.#term.number, position, confirmed };
  }

  #publish(change: Change): void {
    const bytes = bytesIn(change);
    this.#publishedAt += "type" in change ? 1 : change.length;
    this.#term.copy.persist(change, bytes);
    for (const reader of this.#readers()) reader.push(change, bytes);
    this.#onChange();
  }
}
