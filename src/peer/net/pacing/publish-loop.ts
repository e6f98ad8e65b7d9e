/**
 * Detects a loop that awaits each `publish`: it opens its next batch in the microtasks that follow an ack.
 *
 * The rate of batches is not enough to tell. A loop that writes each batch to many readers is slow because of these
 * writes, and would never reach the rate at which they are coalesced.
 */
import { afterMicrotasks } from "../platform/next-turn.ts";

/** A few awaited calls in a row are not a loop. */
const roundsMin = 8;
/**
 * A loop yields to the event loop now and then, so a batch that does not follow an ack only halves the count. With this
 * cap, two such batches in a row end the loop.
 */
const roundsMax = 2 * roundsMin;

/** Watches the batches and acks of one publisher. */
export class PublishLoop {
  /** Read for each batch, so it has no getter. Other classes hold a `Readonly<PublishLoop>`. */
  isRunning = false;
  #rounds = 0;
  #followsAck = false;

  /** A reader's ack has arrived. */
  acked(): void {
    this.#followsAck = true;
    afterMicrotasks(this.#forgetAck);
  }

  /** The application has published the first message of a batch. */
  batchOpened(): void {
    this.#rounds = this.#followsAck ? Math.min(roundsMax, this.#rounds + 1) : this.#rounds >> 1;
    this.#followsAck = false;
    this.isRunning = this.#rounds >= roundsMin;
  }

  readonly #forgetAck = (): void => {
    this.#followsAck = false;
  };
}
