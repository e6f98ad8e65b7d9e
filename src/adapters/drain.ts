/** Makes `Peer.drain` wait for work that a library runs outside the peer's own handlers. */
import type { Peer } from "../index.js";

/** Keeps a drain from ending, whether it has begun or not. @returns a function that lets it go on */
export function holdDrain(peer: Peer): () => void {
  let isReleased = false;
  let resume: (() => void) | undefined;
  const removeHook = peer.onDrain(
    () =>
      isReleased ||
      new Promise<void>((resolve) => {
        resume = resolve;
      }),
  );
  return () => {
    isReleased = true;
    removeHook();
    resume?.();
  };
}

/** Tasks that may never end. A drain waits for them while their number falls, and does not fail because of them. */
export class DrainBacklog {
  readonly #peer: Peer;
  #count = 0;
  #removeHook: (() => void) | undefined;

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  /** Counts a task. @returns the function to call once at its end */
  add(): () => void {
    if (this.#count++ === 0) this.#removeHook = this.#peer.onDrain({ backlog: () => this.#count });
    return () => {
      if (--this.#count === 0) this.#removeHook?.();
    };
  }
}
