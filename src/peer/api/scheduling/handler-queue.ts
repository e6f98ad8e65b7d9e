/**
 * The one path from the network to the application's code: messages, events, changes of maps, requests and replies.
 * `call-order.ts` decides their order.
 */
import { CallOrder, type OrderedCall, type QueueEntry } from "./call-order.ts";
import { type HandlerSlices, sliceMs } from "./handler-slices.ts";

/** A queued call into the application. */
export interface QueuedCall extends OrderedCall {
  /** Payload bytes that the call keeps in memory. */
  readonly bytes: number;
  /** Whether the call stays queued and runs again. Read after {@link run} and its microtasks. */
  readonly hasMore?: boolean;
  /** Calls a handler or settles a promise, and never throws. @returns the microtasks that the next call must wait */
  run(): number | undefined;
  /** Called after the microtasks that {@link run} asked for. @returns how many more microtasks to wait */
  settle?(): number | undefined;
  /** Receives the duration of this call, after it has been added to {@link HandlerQueue.usedMs}. */
  charge?(tookMs: number): void;
}

/**
 * Microtasks to wait after settling a promise, so that the awaiting code runs before the next call. This is an estimate
 * that allows for generators, interceptors and a few nested async functions. No runtime reports when its microtask
 * queue is empty, and an event loop turn per reply would be too slow.
 */
export const resumeMicrotasks = 32;
/**
 * Maximum calls that run back to back, so that their replies share one socket write. A group also ends with its slice.
 */
export const groupMax = 8;

/**
 * Beyond these limits, calls no longer wait for the next slice. The peer then reads its sockets only as fast as the
 * handlers work, which slows the senders down: the queue stays bounded, and nothing is dropped.
 */
export const backlogMax = { count: 100_000, bytes: 67_108_864 } as const;

/** After handlers have blocked the event loop, incoming data counts as delayed for equally long, up to this limit. */
const catchUpMaxMs = 100;

/**
 * Runs one peer's calls into the application, one at a time and within time slices. It is idle when empty, and
 * otherwise has exactly one task in {@link HandlerSlices}. No call is dropped, and none runs during a core input.
 *
 * The public counters are read for each message, so they have no getters. Other modules can't change them, because they
 * hold a `Readonly<HandlerQueue>`.
 */
export class HandlerQueue {
  /** The time that all calls have taken so far. */
  usedMs = 0;
  /** How many calls have begun so far. */
  begun = 0;
  /** How many times calls have blocked the event loop for a whole slice. */
  fullSlices = 0;
  readonly #slices: HandlerSlices;
  readonly #order = new CallOrder<QueuedCall>();
  #count = 0;
  #bytes = 0;
  #isScheduled = false;
  #isCalling = false;
  /** Until this time, incoming data is assumed to have waited in its socket for slow handlers. Undefined afterwards. */
  #caughtUpAt: number | undefined;

  constructor(slices: HandlerSlices) {
    this.#slices = slices;
  }

  /** Returns a predicate that becomes true once all currently queued calls have run. */
  barrier(): () => boolean {
    return this.#order.barrier();
  }

  /** Resolves when all currently queued calls have run. */
  flush(): Promise<void> {
    return new Promise((resolve) => this.push({ bytes: 0, run: () => void resolve() }));
  }

  get isEmpty(): boolean {
    return this.#order.size === 0;
  }

  /** Whether any call is queued, apart from the running one. */
  get isBehind(): boolean {
    return this.#order.size > (this.#isCalling ? 1 : 0);
  }

  /** Whether a message that arrives now has to wait for a backlog, or has waited in its socket for a handler. */
  get isBusy(): boolean {
    if (this.#order.hasBacklog || this.#slices.isPaused) return true;
    if (this.#caughtUpAt !== undefined && this.#slices.now >= this.#caughtUpAt) this.#caughtUpAt = undefined;
    return this.#caughtUpAt !== undefined;
  }

  /** The call that was pushed last, unless it is done. */
  get last(): QueuedCall | undefined {
    return this.#order.last;
  }

  /** Queues a call. Safe to call during a core input. */
  push(call: QueuedCall): void {
    this.#order.push(call);
    if (!call.mayPass) this.addBacklog(1, call.bytes);
    this.#schedule();
  }

  /** Queues the settling of an application's promise, after the earlier calls from the same sender. */
  resume(sender: string, settle: () => void, group?: object): void {
    const run = (): number => {
      settle();
      return resumeMicrotasks;
    };
    this.push({ sender, mayPass: true, bytes: 0, group, run });
  }

  /**
   * Adds items that are buffered elsewhere, such as in a subscription, to the backlog. Negative numbers remove them.
   */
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
    let follower: QueueEntry<QueuedCall> | undefined;
    let chosenAt = 0;
    let isOver = false;
    const usedBeforeMs = this.usedMs;
    this.#slices.setCalling(true);
    // Calls that the handlers themselves cause wait for the next task.
    for (let left = this.#order.size; left > 0 || follower !== undefined; left--) {
      if (follower === undefined) chosenAt = this.#slices.checkedAt;
      const entry = follower ?? this.#order.next();
      if (entry === undefined) break;
      const call = entry.call!;
      this.#isCalling = true;
      this.begun++;
      let microtasks = call.run();
      const mayGroup = call.group !== undefined && !call.hasMore && ++grouped < groupMax;
      follower = mayGroup ? this.#order.nextOfGroup(entry) : undefined;
      if (follower !== undefined && this.#slices.now - chosenAt >= sliceMs) follower = undefined;
      if (follower === undefined) grouped = 0;
      else microtasks = 0;
      // An async handler may compute after a few awaits. Wait for that, or its time would be charged to the next call.
      if (microtasks && this.#order.isContended) microtasks = resumeMicrotasks;
      do {
        if (microtasks) this.#slices.markActive();
        for (let count = microtasks ?? 0; count > 0; count--) await undefined;
        microtasks = call.settle?.();
      } while (microtasks);
      this.#isCalling = false;
      if (!call.hasMore) this.#finish(entry, call);
      if (follower !== undefined) continue;
      isOver = this.#slices.isOver();
      const tookMs = this.#slices.checkedAt - chosenAt;
      this.#order.charge(tookMs);
      this.usedMs += tookMs;
      call.charge?.(tookMs);
      if (isOver && call.hasMore) this.#order.requeue(entry);
      if (isOver) break;
    }
    this.#slices.setCalling(false);
    const blockedMs = this.usedMs - usedBeforeMs;
    if (blockedMs >= sliceMs) {
      this.fullSlices++;
      this.#caughtUpAt = this.#slices.checkedAt + Math.min(blockedMs, catchUpMaxMs);
    }
    if (isOver) this.#order.markBacklog();
    this.#isScheduled = false;
    this.#schedule();
  };

  #finish(entry: QueueEntry<QueuedCall>, { mayPass, bytes }: QueuedCall): void {
    this.#order.finish(entry);
    if (!mayPass) this.addBacklog(-1, -bytes);
  }
}
