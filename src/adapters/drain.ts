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
