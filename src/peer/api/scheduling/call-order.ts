/**
 * Decides which queued call into the application runs next.
 *
 * A call never overtakes an earlier one from the same sender. Across senders there are two kinds:
 *
 * - *Ordered* calls keep their arrival order. These are messages, map changes and events.
 * - *Passing* calls may overtake those of other senders. These are requests and replies, which would otherwise all time
 *   out behind one peer's burst. During a backlog, the messages of a subscription that drops on overflow pass too.
 *
 * Each kind gets half of the time, and the senders of passing calls take turns of one slice. Alternating by count would
 * slow a stream of cheap calls down to the rate of an expensive one.
 *
 * Slow requests can still delay all later messages in two cases. A message waits for its own sender's earlier requests.
 * And a call without a sender waits for all earlier ones: a local event such as `handler-error`, or the acknowledgement
 * of a `publish` if this peer listens to that topic.
 */
import { Queue } from "../../../protocol/core/collections/queue.ts";
import { sliceMs } from "./handler-slices.ts";

/** What determines the order of a call. */
export interface OrderedCall {
  /**
   * The id of the peer that has caused the call. A call without a sender waits for all earlier calls, unless it may
   * pass.
   */
  readonly sender?: string | undefined;
  /**
   * Whether the call may overtake those of other senders. Such a call does not count toward `backlogMax`, so the code
   * that queues it must enforce its own limit.
   */
  readonly mayPass?: boolean;
  /** Whether the call becomes a passing call once the queue has a backlog. Requires a sender. */
  readonly mayPassBacklog?: boolean;
  /**
   * The queue normally waits some microtasks after a call, so that the next one can't reach the application first.
   * Calls with the same `group` take equally many microtasks, so they stay in order without that wait.
   */
  readonly group?: object | undefined;
}

/** A call's position in the queue. */
export interface QueueEntry<Call> {
  /** Undefined once the call has finished. */
  call: Call | undefined;
  /** The next entry from the same sender. */
  next: QueueEntry<Call> | undefined;
  /** Whether the call may overtake other senders' calls. */
  mayPass: boolean;
}

/**
 * The queued calls of one peer. An entry can be in several queues, so a finished one is only marked, and is removed
 * when it reaches the front. The first entry of each queue is always unfinished.
 */
export class CallOrder<Call extends OrderedCall> {
  /** All entries, in arrival order. */
  readonly #entries = new Queue<QueueEntry<Call>>();
  /** Entries that keep their order across senders. */
  readonly #ordered = new Queue<QueueEntry<Call>>();
  /** Passing entries that are ready to run, because their sender has no earlier one. */
  readonly #passing = new Queue<QueueEntry<Call>>();
  readonly #bySender = new Map<string, { first: QueueEntry<Call>; last: QueueEntry<Call> }>();
  /** Entries that become passing once there is a backlog. */
  #awaitingBacklog: QueueEntry<Call>[] = [];
  #hasBacklog = false;
  #finished = 0;
  /** Which kind the running call's time is charged to. Undefined if no other call competed with it. */
  #share: "ordered" | "passing" | undefined;
  /**
   * How much longer the passing calls have run than the ordered ones; negative if the ordered calls are ahead. Neither
   * kind leads by more than the duration of one group of calls.
   */
  #passingLeadMs = 0;
  /** Which kind runs next. It alternates when both have had equal time, which is always so in virtual time. */
  #isPassingNext = false;
  /** The passing call that continues its sender's turn, and the length of that turn so far. */
  #inTurn: QueueEntry<Call> | undefined;
  #turnMs = 0;

  /** Number of entries, including finished ones behind an unfinished one. */
  get size(): number {
    return this.#entries.size;
  }

  /** The call that was pushed last, unless it is done. */
  get last(): Call | undefined {
    return this.#entries.at(this.#entries.size - 1)?.call;
  }

  /** Whether {@link next} has had to choose between two calls. */
  get isContended(): boolean {
    return this.#share !== undefined;
  }

  /** Whether calls have had to wait for a later slice, since the queue was last empty. */
  get hasBacklog(): boolean {
    return this.#hasBacklog;
  }

  /** Returns a predicate that becomes true once all currently queued calls have finished. */
  barrier(): () => boolean {
    const count = this.#finished + this.#entries.size;
    return () => this.#finished >= count;
  }

  push(call: Call): void {
    const { sender, mayPass = false } = call;
    const entry: QueueEntry<Call> = { call, next: undefined, mayPass };
    const earlier = sender === undefined ? undefined : this.#bySender.get(sender);
    if (earlier !== undefined) {
      earlier.last.next = entry;
      earlier.last = entry;
    } else {
      if (sender !== undefined) this.#bySender.set(sender, { first: entry, last: entry });
      if (mayPass) this.#passing.push(entry);
    }
    if (!mayPass || sender === undefined) this.#ordered.push(entry);
    this.#entries.push(entry);
    if (!call.mayPassBacklog) return;
    if (this.#hasBacklog) this.#letPass(entry);
    else this.#awaitingBacklog.push(entry);
  }

  /** Records that calls are left at the end of a time slice. Those with `mayPassBacklog` may now overtake others. */
  markBacklog(): void {
    if (this.size === 0) return;
    this.#hasBacklog = true;
    for (const entry of this.#awaitingBacklog.splice(0)) this.#letPass(entry);
  }

  /**
   * Moves a passing call that has used up a slice to the back, so that other senders need not wait for the rest of it.
   */
  requeue(entry: QueueEntry<Call>): void {
    if (this.#passing.first !== entry) return;
    this.#passing.push(this.#passing.shift()!);
    dropDone(this.#passing);
  }

  /** Chooses a call. Report its time, including that of the rest of its group, to {@link charge}. */
  next(): QueueEntry<Call> | undefined {
    if (this.#inTurn?.call === undefined || this.#turnMs >= sliceMs) {
      this.#inTurn = undefined;
      this.#turnMs = 0;
    }
    const ordered = this.#nextOrdered();
    const passing = this.#inTurn ?? this.#passing.first;
    this.#isPassingNext = this.#passingLeadMs === 0 ? !this.#isPassingNext : this.#passingLeadMs < 0;
    if (passing === undefined || passing === ordered) this.#share = undefined;
    else this.#share = this.#isPassingNext ? "passing" : "ordered";
    return this.#share === "passing" ? passing : ordered;
  }

  /** A call of the same group that can run right after this one. */
  nextOfGroup(entry: QueueEntry<Call>): QueueEntry<Call> | undefined {
    const { group } = entry.call!;
    if (entry.next?.call?.group === group) return entry.next;
    const other = this.#passing.at(this.#passing.first === entry ? 1 : 0);
    return other?.call?.group === group ? other : undefined;
  }

  finish(entry: QueueEntry<Call>): void {
    const { sender } = entry.call!;
    const { next } = entry;
    entry.call = entry.next = undefined;
    if (next !== undefined) this.#bySender.get(sender!)!.first = next;
    else if (sender !== undefined) this.#bySender.delete(sender);
    if (next?.mayPass) {
      this.#passing.push(next);
      if (this.#share === "passing") this.#inTurn = next;
    }
    dropDone(this.#passing);
    dropDone(this.#ordered);
    this.#finished += dropDone(this.#entries);
    if (this.size > 0) return;
    this.#hasBacklog = false;
    if (this.#awaitingBacklog.length > 0) this.#awaitingBacklog = [];
  }

  /** Records how long the calls since {@link next} took. */
  charge(tookMs: number): void {
    if (this.#share === "passing") {
      this.#passingLeadMs += tookMs;
      this.#turnMs += tookMs;
    } else this.#passingLeadMs -= tookMs;
    // Reset the balance, or the kind that had nothing to run would save up time and later starve the other.
    if (this.size === 0 || (!this.isContended && this.#passingLeadMs < 0)) this.#passingLeadMs = 0;
  }

  /** Makes an entry passing. It also stays in the ordered queue, and runs from whichever queue reaches it first. */
  #letPass(entry: QueueEntry<Call>): void {
    if (entry.call === undefined) return;
    entry.mayPass = true;
    if (this.#bySender.get(entry.call.sender!)!.first === entry) this.#passing.push(entry);
  }

  /**
   * The oldest ordered call or, if that call must wait for earlier ones, the first of them. If there is no ordered
   * call, the oldest call of all.
   */
  #nextOrdered(): QueueEntry<Call> | undefined {
    const entry = this.#ordered.first;
    const call = entry?.call;
    if (call?.sender !== undefined) return this.#bySender.get(call.sender)!.first;
    return call?.mayPass ? entry : this.#entries.first;
  }
}

/** Removes finished entries from the front. @returns how many */
function dropDone<Call>(entries: Queue<QueueEntry<Call>>): number {
  const { size } = entries;
  while (entries.first !== undefined && entries.first.call === undefined) entries.shift();
  return size - entries.size;
}
