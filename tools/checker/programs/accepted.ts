/**
 * The intended differences from the last release. Empty this list when a release is pinned.
 *
 * Keep each entry as narrow as its reason, or it will excuse the next regression too. No entry excuses a new fault.
 */
import type { Accepted } from "./classes.ts";

/** A difference belongs to the first entry that matches it. */
export const accepted: readonly Accepted[] = [];
