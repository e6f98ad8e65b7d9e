/**
 * The intended differences from the last release. Empty this list when a release is pinned.
 *
 * Keep each entry as narrow as its reason, or it will excuse the next regression too. No entry excuses a new fault.
 */
import type { Accepted } from "./classes.ts";

/** A difference belongs to the first entry that matches it. */
export const accepted: readonly Accepted[] = [
  {
    subject: "messages",
    reason: "A loop that breaks reports the direct messages that have arrived while it ran, and that it leaves unread.",
    programs: /take-one .*send-two/,
    changes: ["unread message: FAULT lost in silence -> none"],
  },
  {
    subject: "shards",
    reason:
      "A host that was frozen for too long stops its tasks, until the others answer or it has declared them dead.",
    programs: /cut-and-stall/,
    changes: ["cut-and-stall, seconds with a task running twice: less"],
    amounts: [0, 10],
  },
];
