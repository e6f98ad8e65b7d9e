/**
 * The one path from the network to the application's code: messages, events, changes of maps, questions and replies.
 *
 * A call never overtakes an earlier one of its sender. Questions and replies may pass those of other senders, or one
 * peer's burst would make the requests to and from all others time out. They share the time equally with the oldest
 * calls. Alternating by count would slow a stream of cheap calls down to the rate of an expensive one.
 */
import { Queue } from "../core/collections/queue.js";
import type { HandlerSlices } from "./handler-slices.js";

/** A call that waits. */
export interface QueuedCall {
  /** The id of the peer that has caused it, if any. */
  readonly sender?: string | undefined;
  /** Whether it waits for the calls of its sender only. Its owner limits the number of such calls. */
  readonly mayPass?: boolean;
  /** The payload that it keeps in memory. */
  readonly bytes: number;
  /** Calls of one group reach the application after equally many microtasks, so they need none between them. */
  readonly group?: object | undefined;
  /** Read after {@link run} and its microtasks: whether it keeps its place, and runs again. */
  readonly hasMore?: boolean;
  /** Calls a handler or settles a promise, and never throws. @returns the microtasks that the next call must wait */
  run(): number | undefined;
  /** Called after these microtasks. @returns further ones */
  settle?(): number | undefined;
}

interface Place {
  /** Undefined when it is done. */
  call: QueuedCall | undefined;
  /** The next place of the same sender. */
  next: Place | undefined;
}

/** Which call runs next. `only` is the oldest one, if no other competes with it. */
type Choice = "passing" | "oldest" | "only";

/**
 * Code that awaits a promise runs within this many microtasks, also through generators, interceptors and some async
 * functions of its own. No runtime tells when the microtask queue is empty, and a turn per reply would cost too much.
 */
export const resumeMicrotasks = 32;
/** A group shares one write to the socket, but no slice ends within it. */
export const groupMax = 8;

/**
 * Beyond these limits, calls no longer wait for the next slice. The peer then reads its sockets only as fast as the
 * handlers work, which slows the senders down: the queue stays bounded, and nothing is dropped.
 */
export const backlogMax = { count: 100_000, bytes: 67_108_864 } as const;

/** The queue of one peer. */
export class HandlerQueue {
  readonly #slices: HandlerSlices;
  /** In the order of arrival. The first is never done. */
  readonly #places = new Queue<Place>();
  /** Those that may pass, and are the first of their sender. */
  readonly #passing = new Queue<Place>();
  readonly #lastOfSender = new Map<string, Place>();
  /** How much longer the passing calls have run than the oldest ones. At most one group's time, either way. */
  #passingLeadMs = 0;
  /** Breaks ties, which are the rule without a clock. */
  #isPassingNext = false;
  #count = 0;
  #bytes = 0;
  #finished = 0;
  #isScheduled = false;
  #isCalling = false;

  constructor(slices: HandlerSlices) {
    this.#slices = slices;
  }

  /** Makes a function that says whether all calls that wait now have been made. */
  watermark(): () => boolean {
    const count = this.#finished + this.#places.size;
    return () => this.#finished >= count;
  }

  /** Resolves when all calls that wait now have been made. */
  flush(): Promise<void> {
    return new Promise((resolve) => this.push({ bytes: 0, run: () => void resolve() }));
  }

  get isEmpty(): boolean {
    return this.#places.size === 0;
  }

  /** Whether calls wait, besides the one that runs. */
  get isBehind(): boolean {
    return this.#places.size > (this.#isCalling ? 1 : 0);
  }

  /** The call that was pushed last, unless it is done. */
  get last(): QueuedCall | undefined {
    return this.#places.at(this.#places.size - 1)?.call;
  }

  /** The core may call this. */
  push(call: QueuedCall): void {
    const { sender } = call;
    const place: Place = { call, next: undefined };
    const before = sender === undefined ? undefined : this.#lastOfSender.get(sender);
    if (sender !== undefined) this.#lastOfSender.set(sender, place);
    if (before !== undefined) before.next = place;
    else if (call.mayPass) this.#passing.push(place);
    this.#places.push(place);
    if (!call.mayPass) this.addBacklog(1, call.bytes);
    this.#schedule();
  }

  /** Settles a promise of the application behind the calls of a sender. */
  resume(sender: string, settle: () => void, group?: object): void {
    const run = (): number => {
      settle();
      return resumeMicrotasks;
    };
    this.push({ sender, mayPass: true, bytes: 0, group, run });
  }

  /** Counts items that wait elsewhere for a call of this queue. Negative numbers take them back. */
  addBacklog(count: number, bytes: number): void {
    this.#count += count;
    this.#bytes += bytes;
    this.#slices.setUnlimited(this.#count > backlogMax.count || this.#bytes > backlogMax.bytes);
  }

  #schedule(): void {
    if (this.#isScheduled || this.isEmpty) return;
    this.#isScheduled = true;
    this.#slices.run(this.#work);
  }

  readonly #work = async (): Promise<void> => {
    let grouped = 0;
    let follower: Place | undefined;
    let choice: Choice = "only";
    let chosenAt = 0;
    // Calls that the handlers themselves cause wait for the next task.
    for (let left = this.#places.size; left > 0 || follower !== undefined; left--) {
      if (follower === undefined) {
        choice = this.#choose();
        chosenAt = this.#slices.checkedAt;
      }
      const place = follower ?? (choice === "passing" ? this.#passing : this.#places).first;
      if (place === undefined) break;
      const call = place.call!;
      this.#isCalling = true;
      let microtasks = call.run();
      const mayGroup = call.group !== undefined && !call.hasMore && ++grouped < groupMax;
      follower = mayGroup ? this.#nextOfGroup(place) : undefined;
      if (follower === undefined) grouped = 0;
      else microtasks = 0;
      do {
        if (microtasks) this.#slices.markActive();
        for (let count = microtasks ?? 0; count > 0; count--) await undefined;
        microtasks = call.settle?.();
      } while (microtasks);
      this.#isCalling = false;
      if (!call.hasMore) this.#finish(place, call);
      if (follower !== undefined) continue;
      const isOver = this.#slices.isOver();
      this.#charge(choice, this.#slices.checkedAt - chosenAt);
      if (isOver) break;
    }
    this.#isScheduled = false;
    this.#schedule();
  };

  #choose(): Choice {
    this.#isPassingNext = this.#passingLeadMs === 0 ? !this.#isPassingNext : this.#passingLeadMs < 0;
    const passing = this.#passing.first;
    if (passing === undefined || passing === this.#places.first) return "only";
    return this.#isPassingNext ? "passing" : "oldest";
  }

  #charge(choice: Choice, tookMs: number): void {
    this.#passingLeadMs += choice === "passing" ? tookMs : -tookMs;
    // Neither side saves up time while it has nothing to run.
    if (this.isEmpty || (choice === "only" && this.#passingLeadMs < 0)) this.#passingLeadMs = 0;
  }

  #nextOfGroup(place: Place): Place | undefined {
    const { group } = place.call!;
    if (place.next?.call?.group === group) return place.next;
    const other = this.#passing.at(this.#passing.first === place ? 1 : 0);
    return other?.call?.group === group ? other : undefined;
  }

  #finish(place: Place, { sender, mayPass, bytes }: QueuedCall): void {
    const { next } = place;
    place.call = place.next = undefined;
    if (next?.call?.mayPass) this.#passing.push(next);
    if (next === undefined && sender !== undefined) this.#lastOfSender.delete(sender);
    if (!mayPass) this.addBacklog(-1, -bytes);
    dropDone(this.#passing);
    this.#finished += dropDone(this.#places);
  }
}

/** Removes the places at the front that are done. @returns their number */
function dropDone(places: Queue<Place>): number {
  const { size } = places;
  while (places.first !== undefined && places.first.call === undefined) places.shift();
  return size - places.size;
}
