/**
 * A process may tell the others how long it can stand still, as in a long computation. Like the mark of an observer
 * this is a reserved tag, which older releases verify and pass on.
 */
import type { Tags } from "./record.js";

/** The name of the reserved tag. Its value is a number of milliseconds. */
export const maxPauseTag = "hearsay.maxPauseMs";

/** Others dial a suspect a few times a second. In two minutes that fills half of the backlog of its port. */
export const maxPauseLimitMs = 120_000;

/** How long the process of a record may stand still. 0 if it has not said so. */
export function maxPauseMsOf(record: { readonly tags: Tags } | undefined): number {
  const pauseMs = Number(record?.tags[maxPauseTag]);
  return pauseMs > 0 ? Math.min(Math.ceil(pauseMs), maxPauseLimitMs) : 0;
}
