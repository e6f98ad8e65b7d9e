/**
 * The intended differences from the last release. Empty this list when a release is pinned.
 *
 * Keep each entry as narrow as its reason, or it will excuse the next regression too. No entry excuses a new fault.
 */
import type { Accepted } from "./classes.js";

const ofMessages: readonly Accepted[] = [
  {
    subject: "messages",
    reason: "A reader that follows an ended one gets a waiting message if it asks for history, as subscribe does.",
    programs: /(end|take-one).* send .*(listen-history|subscribe|take-one)/,
    changes: [/^(listen-history|subscribe|take-one) after an ended (reader|pattern), earlier send: missed -> read$/],
  },
  {
    subject: "messages",
    reason: "A reader of one topic is no successor of a pattern, so an ended debug listener changes nothing for it.",
    programs: /listen-pattern .*end.* send /,
    changes: [/^(listen|subscribe-none) after an ended pattern, earlier send: missed -> read$/],
  },
  {
    subject: "messages",
    reason: "Readers that start in one turn all get a waiting message, before the first of them can end.",
    programs: /listen-pattern .*end.* send take-one \S+$/,
    changes: [/^\S+ after an ended pattern and reader, earlier send: missed -> read$/],
  },
  {
    subject: "messages",
    reason: "A reader that ends in the turn of its start has never had the waiting messages, so they wait on.",
    programs: /: (send )+\S+ end wait-20s /,
    changes: [
      /^(listen-history|subscribe|take-one) after an ended (reader|pattern), earlier send: missed -> read$/,
      /^(listen|subscribe-none) after an ended pattern, earlier send: missed -> read$/,
    ],
  },
  {
    subject: "messages",
    reason: "A loop that takes one message now gets the waiting one, and has ended when the next arrives.",
    programs: /((end|take-one).* send( wait-20s)?|send \S+ end wait-20s) take-one .*send/,
    changes: [/^take-one after an ended (reader|pattern), later send: read -> missed$/],
  },
  {
    subject: "messages",
    reason: "A message whose reader has ended waits for the next one, and is reported then or after 30 s.",
    programs: /end|take-one/,
    changes: ["seconds until the first report: more"],
    atMost: 32,
  },
  {
    subject: "messages",
    reason: "A subscription that ends reports the waiting messages that it has left unread.",
    programs: /send .*send .*take-one/,
    changes: ["unread message: FAULT lost in silence -> none"],
  },
];

/** A difference belongs to the first entry that matches it. */
export const accepted: readonly Accepted[] = [...ofMessages];
