/** Reports the broken invariants of the log and the follower, and states those of the follower. */
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";
import { broken } from "../../../protocol/core/invariant.ts";
import type { VoterList } from "../consensus/voter-list.ts";
import { shareOneLog } from "../model/history.ts";
import type { QueueRecord, TermSpan } from "../model/records.ts";
import type { Store } from "../model/store.ts";
import type { Request } from "../protocol/messages.ts";

/**
 * Reports a bug without interrupting the caller. A `throw` would end the application's process if a leader ran into it,
 * and would go unnoticed in a follower, whose errors only end the session. So a real peer warns, and a simulated one
 * gets an uncaught error.
 *
 * @param invariant - what should have been true
 */
export function reportBroken({ runner }: Schedule, invariant: string): void {
  if (runner.brokenInvariant === undefined) queueMicrotask(() => broken(invariant));
  else runner.brokenInvariant(invariant);
}

/** What a follower knew just before it applied an `append`. */
export interface BeforeAppend {
  /** The term that the session has voted for. */
  readonly term: number;
  /** The highest position that the leader has sent in this session, or -1. */
  readonly position: number;
  readonly lastSpan: TermSpan | undefined;
  readonly voters: VoterList;
}

/** The first invariant that an `append` has broken, if any. The store has applied the request by now. */
export function brokenByAppend(before: BeforeAppend, request: Request<"append">, store: Store): string | undefined {
  const { position = -1, isPartial, isStandby, records = [] } = request;
  if (store.vote.term !== before.term) return "a follower takes changes only in the term of its last vote";
  if (store.term > before.term) return "a copy has no term that is later than its vote";
  if (position < 0) return undefined;
  if (isPartial || isStandby) return "neither a part of a group nor a standby has a position";
  if (position < before.position) return "a follower's position never falls within a session";
  if (hasLostConfirmed(before, store)) return "a copy keeps the changes that a majority has confirmed";
  return brokenByMark(records.at(-1), before.term, position, store);
}

/** Only a recovery may discard a confirmed change, and a recovery raises `since`. */
function hasLostConfirmed({ lastSpan, voters }: BeforeAppend, store: Store): boolean {
  if (lastSpan === undefined || lastSpan.term <= voters.since || !shareOneLog(voters, store.voters)) return false;
  const span = store.history.findLast(({ term, leader }) => term === lastSpan.term && leader === lastSpan.leader);
  return span !== undefined && span.position < lastSpan.confirmed;
}

/** The next election compares copies by their histories, so a history must say exactly what the leader counts on. */
function brokenByMark(mark: QueueRecord | undefined, term: number, position: number, store: Store): string | undefined {
  if (mark?.type !== "mark") return undefined;
  if (mark.term !== term || mark.position !== position) return "a mark has the term and the position of its request";
  if (mark.confirmed > position) return "a copy knows no confirmation beyond its position";
  const isNoted = store.term !== term || store.history.at(-1)!.position === position;
  return isNoted ? undefined : "a follower's history ends at the position that it acknowledges";
}
