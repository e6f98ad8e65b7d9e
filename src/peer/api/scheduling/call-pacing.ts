/**
 * Keeps a loop that awaits API calls from starving the event loop. Many calls settle without I/O: when the peer is
 * alone or closed, addresses itself, or rejects an argument. Such a loop would run in microtasks forever.
 *
 * The time between calls counts toward the handlers' time slice. Once the slice is used up, a call still does its work
 * at once, but its promise settles only after the next turn of the event loop.
 */
import type { HandlerSlices } from "./handler-slices.ts";

/** Checking the time slice may cost a `setImmediate`, so it is done only once per this many calls. */
const callsPerCheck = 4;

/**
 * Delays the promises of one peer's API calls when the slice is used up, without changing the order in which they
 * settle.
 */
export class CallPacing {
  readonly #slices: HandlerSlices;
  #calls = 0;
  /** Set from the end of a slice until the event loop has turned. */
  #turn: Promise<void> | undefined;
  /** The number of unsettled promises that {@link paceMessage} has wrapped. */
  #wrappedMessages = 0;

  constructor(slices: HandlerSlices) {
    this.#slices = slices;
  }

  /** Always wraps the promise. If only some replies took the extra microtask, they would arrive out of order. */
  pace<Result>(promise: Promise<Result>): Promise<Result> {
    return this.#wrap(promise, this.#dueTurn(), 0);
  }

  /**
   * Paces the promise of a message. An extra promise for every message is too costly, so it is wrapped only if the
   * caller must yield to the event loop, or if it could overtake an earlier promise that was wrapped.
   */
  paceMessage<Result>(promise: Promise<Result>): Promise<Result> {
    const turn = this.#dueTurn();
    return turn === undefined && this.#wrappedMessages === 0 ? promise : this.#wrap(promise, turn, 1);
  }

  /** Paces a promise whose order does not matter. It is wrapped only if the caller must yield to the event loop. */
  paceUnordered<Result>(promise: Promise<Result>): Promise<Result> {
    const turn = this.#dueTurn();
    return turn === undefined ? promise : this.#wrap(promise, turn, 0);
  }

  #dueTurn(): Promise<void> | undefined {
    if (this.#turn === undefined && ++this.#calls % callsPerCheck === 0) {
      this.#turn = this.#slices.turnIfOver()?.then(() => {
        this.#turn = undefined;
      });
    }
    return this.#turn;
  }

  #wrap<Result>(promise: Promise<Result>, turn: Promise<void> | undefined, messages: 0 | 1): Promise<Result> {
    this.#wrappedMessages += messages;
    const delayed = (): Promise<Result> | undefined => {
      this.#wrappedMessages -= messages;
      return turn === this.#turn ? turn?.then(() => promise) : undefined;
    };
    return promise.then(
      (result) => delayed() ?? result,
      (error: unknown) => delayed() ?? Promise.reject(error),
    );
  }
}
