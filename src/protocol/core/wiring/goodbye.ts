/**
 * A leaving peer tells its neighbors, and they tell everyone else. But after a pause or an outage, its neighbors may
 * have dropped it, so that no peer would learn that it has left. It would be declared dead, and if a new process
 * replaced it, the others would have to report a loss of unknown size. So such a peer says goodbye on all of its
 * connections. Its neighbors may also be closing, so every peer says goodbye to its successor (`fanout/handover.ts`).
 *
 * A peer that has lost contact with a process suspects that it has missed messages. Hearing from that process normally
 * clears the suspicion, because the messages can then be requested from it. A leaving process can no longer serve such
 * requests, so it lists its watermarks, and a peer accepts the goodbye only if they reveal no missed message.
 *
 * Specification: docs/internals/protocol/directory.md#leaving-without-a-neighbor
 */

import { spreadMs } from "../fanout/recent-news.ts";
import type { PooledConnection } from "../links/connection.ts";
import type { Goodbye, Hello, Watermark } from "../model/message.ts";
import type { Components } from "./components.ts";

type Parts = Pick<
  Components,
  "directory" | "handover" | "keepalive" | "links" | "neighbors" | "self" | "sessions" | "watermarks"
>;

/** @returns a function that gives the `goodbye` for a connected process, or undefined if it gets none */
export function prepareGoodbye(now: number, parts: Parts): (to: Hello) => Goodbye | undefined {
  const { directory, handover, keepalive, sessions, watermarks } = parts;
  const hasSureNeighbor = keepalive.hasSureNeighbor(now);
  // When many peers close together, each has messages that the successor is yet to get from their own publishers.
  const isComing = ({ origin, ageMs, last }: Watermark): boolean =>
    last > 0 && ageMs < spreadMs && origin !== parts.self.contact.id && directory.table.statusOf(origin) !== "dead";
  let marks: Watermark[] | undefined;
  return ({ self, epoch }) => {
    const isSuccessor = handover.hasAsked(self.id);
    if (hasSureNeighbor && !isSuccessor) return undefined;
    // Watermarks do not cover unretained messages.
    if (sessions.table.find(self.id, epoch)?.broadcastOut.mayHaveUnreportedLoss) return undefined;
    marks ??= watermarks.lastKnown(now);
    const record = directory.issueLastRecord();
    return { type: "goodbye", record, marks: isSuccessor ? marks.filter((mark) => !isComing(mark)) : marks };
  };
}

/** Handles a `goodbye`. It is ignored if the sender is a neighbor, whose last record also arrives by gossip. */
export function receiveGoodbye(now: number, parts: Parts, from: PooledConnection, { record, marks }: Goodbye): void {
  const { directory, links, neighbors, watermarks } = parts;
  const isOwn = record.id === from.hello.self.id && record.epoch === from.hello.epoch;
  if (!isOwn || !record.hasLeft || neighbors.some(({ contact }) => contact.id === record.id)) return;
  if (watermarks.revealsMissed(now, marks)) return;
  if (!directory.receiveLastRecord(now, record)) links.cut(from.link);
}
