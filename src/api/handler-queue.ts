/**
 * The calls of message and event listeners, in the order in which their causes came. One queue serves both, so the
 * event `leave` never overtakes the last messages of that peer.
 */
import { Queue } from "../core/queue.js";
import type { HandlerSlices } from "./handler-slices.js";

/** A call that waits. */
export interface QueuedCall {
  /** The payload that it keeps in memory. */
  readonly bytes: number;
  /** Read after {@link run}: whether it must run again, for the next listener of an event. */
  readonly hasMore?: boolean;
  /** Calls one handler, and never throws. @returns true if the handler has returned a promise */
  run(): boolean | undefined;
}

/**
 * Beyond these limits, calls no longer wait for the next slice. The peer then reads its sockets only as fast as the
 * handlers work, which slows the senders down: the queue stays bounded, and nothing is dropped.
 */
const callsMax = 100_000;
const bytesMax = 67_108_864;

/** The queue of one peer. */
export class HandlerQueue {
  readonly #slices: HandlerSlices;
  readonly #calls = new Queue<QueuedCall>();
  #bytes = 0;
  #finished = 0;
  #isScheduled = false;
  #isRelieving = false;
  #isCalling = false;

  constructor(slices: HandlerSlices) {
    this.#slices = slices;
  }

  /** Makes a function that says whether all calls that wait now have been made. */
  watermark(): () => boolean {
    const count = this.#finished + this.#calls.size;
    return () => this.#finished >= count;
  }

  /** Whether calls may have to wait for a later slice. */
  get isBehind(): boolean {
    return this.#slices.hasClock && this.#calls.size > (this.#isCalling ? 1 : 0);
  }

  push(call: QueuedCall): void {
    this.#calls.push(call);
    this.#bytes += call.bytes;
    this.#schedule();
    if (!this.#isOverfull || this.#isRelieving) return;
    this.#isRelieving = true;
    void Promise.resolve().then(() => {
      while (this.#isOverfull) this.#runFirst();
      this.#isRelieving = false;
    });
  }

  get #isOverfull(): boolean {
    return this.#calls.size > callsMax || this.#bytes > bytesMax;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#calls.size === 0) return;
    this.#isScheduled = true;
    this.#slices.run(this.#drain);
  }

  readonly #drain = (): void => {
    // Calls that the handlers themselves cause wait for the next task.
    const last = this.#finished + this.#calls.size;
    while (this.#finished < last) {
      const isAsync = this.#runFirst();
      // An async handler may compute after its first `await`, which only the next task can see.
      if (this.#finished === last || (isAsync && this.#slices.hasClock) || this.#slices.isOver()) break;
    }
    this.#isScheduled = false;
    this.#schedule();
  };

  #runFirst(): boolean {
    const call = this.#calls.first!;
    this.#isCalling = true;
    const isAsync = call.run() === true;
    this.#isCalling = false;
    if (call.hasMore) return isAsync;
    this.#calls.shift();
    this.#bytes -= call.bytes;
    this.#finished++;
    return isAsync;
  }
}
