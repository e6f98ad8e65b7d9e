/**
 * A copy's history: the terms whose logs it contains, oldest first.
 *
 * A leader applies a change before its followers have it. If it is then cut off, the next leader continues without that
 * change, and callers see a queue in which it has never happened. Merging it later would undo what they were told. So a
 * copy is *superseded* by a more recent copy that contains all of its confirmed changes. If the older copy has
 * confirmed changes that the other lacks, both sides of a partition have continued, and the copies have *diverged*.
 *
 * An empty history gives no information about a copy. Standbys, damaged files and files of release 0.6 have one.
 */
import { isBinding, type KnownList, type VoterList } from "../consensus/voter-list.ts";
import type { TermSpan } from "./records.ts";

/** The spans of one copy. */
export type History = readonly TermSpan[];

/**
 * How another copy relates to the local copy. It is `behind` if the local copy supersedes it, and `ahead` if it
 * supersedes the local copy.
 */
export type Relation = "behind" | "ahead" | "diverged";

/** The history says nothing about a copy that has been away for more elections than this. */
const spansMax = 32;

/** The history of a copy whose first snapshot has not arrived completely. Any complete copy supersedes it. */
export const partialHistory: History = [{ term: 0, leader: "", position: 0, confirmed: 0 }];

const isSameTerm = (one: TermSpan, other: TermSpan): boolean => one.term === other.term && one.leader === other.leader;

/** Compares histories by their last term and position. The result is positive if the first is more recent. */
export function compareHistories(one: History, other: History): number {
  const [last, otherLast] = [one.at(-1), other.at(-1)];
  if (last === undefined || otherLast === undefined) return one.length - other.length;
  return last.term - otherLast.term || last.position - otherLast.position;
}

/** Whether a copy has got only a part of its first snapshot. */
export function isPartial(history: History): boolean {
  return history.at(-1)?.term === 0;
}

/** Whether one copy has had every change that another has, confirmed or not. */
export function containsAll(later: History, earlier: History): boolean {
  const last = earlier.at(-1);
  const same = later.find((span) => last !== undefined && isSameTerm(span, last));
  return same !== undefined && !isPartial(earlier) && same.position >= last!.position;
}

/** Whether a history has dropped every term that an earlier one might share with it. */
export function hasOutgrown(later: History, earlier: History): boolean {
  const term = earlier.at(-1)?.term ?? 0;
  return later.length === spansMax && term > 0 && term < later[0]!.term;
}

function containsConfirmed(later: History, earlier: History): boolean {
  const confirmed = earlier.filter((span) => span.confirmed > 0);
  return confirmed.every((span) => {
    const same = later.find((one) => isSameTerm(one, span));
    if (same !== undefined) return same.position >= span.confirmed;
    // The later history has dropped its oldest spans. If it contains the last confirmed span, it is taken to contain
    // those too.
    return later.length === spansMax && span.term <= later[0]!.term && span !== confirmed.at(-1);
  });
}

/** A copy's list of voters, as the consensus compares it. */
export function knownListOf(copy: { voters: VoterList; history: History }, copyId: string | undefined): KnownList {
  const { voters: list, history } = copy;
  const droppedBelow = history.length === spansMax ? history[0]!.term : 0;
  const hasSeen = (term: number): boolean => term < droppedBelow || history.some((span) => span.term === term);
  const term = history.at(-1)?.term ?? 0;
  const isFromVoter = term > 0 && list.voters.some(({ id }) => id === copyId);
  return { list, hasSeen, isFromVoter };
}

/**
 * Whether every change from one voter list to the other was decided by a majority. If so, the copies that have these
 * lists can't have diverged.
 */
export function shareOneLog(one: VoterList, other: VoterList): boolean {
  return isBinding(one) && isBinding(other) && one.lineage === other.lineage && one.since === other.since;
}

/**
 * Whether two histories prove that their copies belong to different logs: neither has dropped a term, and they have no
 * term in common. The voter lists can't prove that, because a queue that was founded again adopts the original queue's
 * list before the two are merged.
 */
export function areUnrelated(one: History, other: History): boolean {
  const isWhole = (history: History): boolean => history.length > 0 && history.length < spansMax && !isPartial(history);
  return isWhole(one) && isWhole(other) && !one.some((span) => other.some((same) => isSameTerm(span, same)));
}

/**
 * Compares another replica's history with this replica's, to decide which copy wins a merge.
 *
 * @param isOneLog - see {@link shareOneLog}. It matters only if the histories have no term in common, for example after
 *   a file was damaged
 */
export function relationOf(own: History, other: History, isOneLog = false): Relation {
  const lead = compareHistories(own, other);
  if (isOneLog && lead !== 0 && !own.some((span) => other.some((same) => isSameTerm(span, same))))
    return lead > 0 ? "behind" : "ahead";
  if (own.length === 0 || other.length === 0) return "diverged";
  if (lead >= 0) return containsConfirmed(own, other) ? "behind" : "diverged";
  return containsConfirmed(other, own) ? "ahead" : "diverged";
}

/** The history of a copy that results from merging two copies with these histories. */
export function unionOf(one: History, other: History): History {
  const spans = one.filter((span) => !other.some((same) => isSameTerm(same, span)));
  for (const span of other) {
    const { position, confirmed } = one.find((same) => isSameTerm(same, span)) ?? span;
    spans.push({
      ...span,
      position: Math.max(position, span.position),
      confirmed: Math.max(confirmed, span.confirmed),
    });
  }
  return spans.sort((a, b) => a.term - b.term).slice(-spansMax);
}
