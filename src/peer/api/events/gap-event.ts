/** What logs and warnings say about a `gap`, and the mark of adapters that recover from one by themselves. */
import type { Gap } from "../../../protocol/core/peer-events.ts";

/**
 * An internal option of `listen` and of `on("gap")`, for an adapter that recovers from a gap. A loss for its listener
 * needs no warning. But the adapter does nothing for the application's own readers, so it must not silence theirs.
 */
export const handlesOwnGaps: unique symbol = Symbol.for("hearsay.handlesOwnGaps");

/** The option that {@link handlesOwnGaps} names. */
export interface GapOptions {
  readonly [handlesOwnGaps]?: boolean;
}

/** Describes the loss in one line. */
export function gapText({ origin, count, first, last }: Gap): string {
  if (count === 0) return `messages of ${origin} may be lost: no peer knows what it published last`;
  if (count === 1) return `1 message of ${origin} can't be recovered (#${first})`;
  return `${count} messages of ${origin} can't be recovered (#${first} to #${last})`;
}
