/** The journal of a native peer: its events as log lines and warnings. */
import type { Peer } from "../api/peer.ts";
import { type LoggedEvent, type Reported, textsOf, watchEvents } from "./events.ts";
import { EventJournal, type JournalFormatter } from "./journal.ts";
import type { JournalOptions } from "./journal-options.ts";
import { isCausedByObserver } from "./observers.ts";

/** Writes the journal of a peer from now on. */
export function journalOf(peer: Peer, options: JournalOptions<LoggedEvent>): EventJournal<LoggedEvent> {
  const journal = new EventJournal<LoggedEvent>(options, formatterOf(peer));
  watchEvents(peer, (event) => journal.event(event));
  return journal;
}

/** Creates the formatter for one log of a peer. It remembers what it has reported, and does not repeat that. */
export function formatterOf(peer: Peer): JournalFormatter<LoggedEvent> {
  const reported: Reported = { seeds: new Set(), strangers: new Set(), isJoined: false };
  return {
    linesOf(event) {
      const line = textsOf(event).line?.(event, reported);
      return line === undefined ? [] : [line];
    },
    warningsOf(event) {
      const warning = isCausedByObserver(event, peer) ? undefined : textsOf(event).warning?.(event, reported);
      return warning === undefined ? [] : [warning];
    },
  };
}
