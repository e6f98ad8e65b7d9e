import type { Writable } from "../writable.ts";

/**
 * The time of the current input, for code that gets no `now`, such as getters and the calls that dial, send or close.
 * Prefer an argument where the caller has the time.
 */
export class InputClock {
  readonly #writable: Writable<InputClock> = this;
  /** Milliseconds of the core's own clock. It does not advance between inputs. */
  readonly now: number = 0;

  /** Only `PeerCore` calls this, before it passes an input to the components. */
  beginInput(now: number): void {
    this.#writable.now = now;
  }
}
