/**
 * Decides which queued call runs next.
 *
 * A call never overtakes an earlier one of its sender. Messages, changes and events also keep their order across
 * senders. Questions and replies may pass, or one peer's burst would make the requests to and from all others time out.
 * So may the messages of a loop that prefers losing messages to falling behind, but only while there is a backlog.
 *
 * The ordered and the passing calls each get half of the time, and senders of passing calls take turns of one slice.
 * Alternating by count would slow a stream of cheap calls down to the rate of an expensive one.
 */
import { Queue } from "../../core/collections/queue.js";
import { sliceMs } from "./handler-slices.js";

/** What determines the order of a call. */
export interface OrderedCall {
  /** The id of the peer that has caused it. A call without one waits for all earlier calls, unless it may pass. */
  readonly sender?: string | undefined;
  /** Whether it waits for the calls of its sender only. Its owner limits the number of such calls. */
  readonly mayPass?: boolean;
  /** Whether it may pass as well, from the moment that the queue has a backlog. It must have a sender. */
  readonly mayPassBacklog?: boolean;
  /** Calls of one group reach the application after equally many microtasks, so they need none between them. */
  readonly group?: object | undefined;
}

/** A call's position in the queue. */
export interface Place<Call> {
  /** Undefined when it is done. */
  call: Call | undefined;
  /** The next place of the same sender. */
  next: Place<Call> | undefined;
  /** Whether it waits for the calls of its sender only. */
  mayPass: boolean;
}

/** The calls of one peer. In each of its queues, the first place is never done. */
export class CallOrder<Call extends OrderedCall> {
  /** In the order of arrival. */
  readonly #places = new Queue<Place<Call>>();
  /** Those that no later message overtakes. */
  readonly #ordered = new Queue<Place<Call>>();
  /** Those that may pass, and are the first of their sender. */
  readonly #passing = new Queue<Place<Call>>();
  readonly #bySender = new Map<string, { first: Place<Call>; last: Place<Call> }>();
  /** Those that may pass once there is a backlog. */
  #awaitingBacklog: Place<Call>[] = [];
  #hasBacklog = false;
  #finished = 0;
  /** Whose time the running call uses. Undefined if no other call competed with it. */
  #share: "ordered" | "passing" | undefined;
  /** How much longer the passing calls have run than the ordered ones. At most one group's time, either way. */
  #passingLeadMs = 0;
  /** Alternates on a tie. Without a clock, every choice is a tie. */
  #isPassingNext = false;
  /** The passing call that continues its sender's turn, and the length of that turn so far. */
  #inTurn: Place<Call> | undefined;
  #turnMs = 0;

  /** Includes calls that are done, as long as an earlier one is not. */
  get size(): number {
    return this.#places.size;
  }

  /** The call that was pushed last, unless it is done. */
  get last(): Call | undefined {
    return this.#places.at(this.#places.size - 1)?.call;
  }

  /** Whether {@link next} has had to choose between two calls. */
  get isContended(): boolean {
    return this.#share !== undefined;
  }

  /** Whether calls have had to wait for a later slice, since the queue was last empty. */
  get hasBacklog(): boolean {
    return this.#hasBacklog;
  }

  /** Makes a function that says whether all calls that wait now are done. */
  watermark(): () => boolean {
    const count = this.#finished + this.#places.size;
    return () => this.#finished >= count;
  }

  push(call: Call): void {
    const { sender, mayPass = false } = call;
    const place: Place<Call> = { call, next: undefined, mayPass };
    const earlier = sender === undefined ? undefined : this.#bySender.get(sender);
    if (earlier !== undefined) {
      earlier.last.next = place;
      earlier.last = place;
    } else {
      if (sender !== undefined) this.#bySender.set(sender, { first: place, last: place });
      if (mayPass) this.#passing.push(place);
    }
    if (!mayPass || sender === undefined) this.#ordered.push(place);
    this.#places.push(place);
    if (!call.mayPassBacklog) return;
    if (this.#hasBacklog) this.#letPass(place);
    else this.#awaitingBacklog.push(place);
  }

  /** The slice has ended, so the calls that are left are a backlog. */
  markBacklog(): void {
    if (this.size === 0) return;
    this.#hasBacklog = true;
    for (const place of this.#awaitingBacklog.splice(0)) this.#letPass(place);
  }

  /** A call has used up a slice, and has more to do. The passing calls of other senders must not wait for all of that. */
  requeue(place: Place<Call>): void {
    if (this.#passing.first !== place) return;
    this.#passing.push(this.#passing.shift()!);
    dropDone(this.#passing);
  }

  /** Chooses a call. Report its time, including that of the rest of its group, to {@link charge}. */
  next(): Place<Call> | undefined {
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
  nextOfGroup(place: Place<Call>): Place<Call> | undefined {
    const { group } = place.call!;
    if (place.next?.call?.group === group) return place.next;
    const other = this.#passing.at(this.#passing.first === place ? 1 : 0);
    return other?.call?.group === group ? other : undefined;
  }

  finish(place: Place<Call>): void {
    const { sender } = place.call!;
    const { next } = place;
    place.call = place.next = undefined;
    if (next !== undefined) this.#bySender.get(sender!)!.first = next;
    else if (sender !== undefined) this.#bySender.delete(sender);
    if (next?.mayPass) {
      this.#passing.push(next);
      if (this.#share === "passing") this.#inTurn = next;
    }
    dropDone(this.#passing);
    dropDone(this.#ordered);
    this.#finished += dropDone(this.#places);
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
    // Neither side saves up time while it has nothing to run.
    if (this.size === 0 || (!this.isContended && this.#passingLeadMs < 0)) this.#passingLeadMs = 0;
  }

  /** The call also keeps its place among the ordered ones, and runs at whichever place comes first. */
  #letPass(place: Place<Call>): void {
    if (place.call === undefined) return;
    place.mayPass = true;
    if (this.#bySender.get(place.call.sender!)!.first === place) this.#passing.push(place);
  }

  /** The oldest ordered call, or the first call that it waits for. Without any, the oldest call of all. */
  #nextOrdered(): Place<Call> | undefined {
    const place = this.#ordered.first;
    const call = place?.call;
    if (call?.sender !== undefined) return this.#bySender.get(call.sender)!.first;
    return call?.mayPass ? place : this.#places.first;
  }
}

/** Removes the places at the front that are done. @returns their number */
function dropDone<Call>(places: Queue<Place<Call>>): number {
  const { size } = places;
  while (places.first !== undefined && places.first.call === undefined) places.shift();
  return size - places.size;
}
