/**
 * An observer is a peer that never owns a key, such as a tool. Its record says so by a reserved tag: peers of release
 * 0.2 check the signature of such a record and pass it on, which they could not do with a new field.
 */

import { maxPauseTag } from "../max-pause.js";
import type { Tags } from "../record.js";
import { isUndialable, relaysTag } from "../undialable.js";

/** The name of the reserved tag. Applications see `PeerState.isObserver` in its place. */
export const observerTag = "hearsay.observer";

/** Whether a record is that of an observer. */
export function isObserver(record: { readonly tags: Tags }): boolean {
  return record.tags[observerTag] === "true";
}

/** The tags of an observer's record, from those of its application. */
export function withObserverTag(tags: Tags): Tags {
  return { ...tags, [observerTag]: "true" };
}

/** The tags that the application of a peer has set. */
export function applicationTags(record: { readonly tags: Tags }): Tags {
  if (!isObserver(record) && !isUndialable(record) && !(maxPauseTag in record.tags)) return record.tags;
  const { [observerTag]: _mark, [relaysTag]: _relays, [maxPauseTag]: _pause, ...others } = record.tags;
  return others;
}
