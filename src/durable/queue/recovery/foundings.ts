/**
 * Tells an outdated copy of a queue from a queue of the same name that has started by itself.
 *
 * A copy assumes that an unknown job from before its horizon has been completed and forgotten. That is wrong if new
 * machines have started the queue without the old machine, and have never seen its jobs. So each copy lists the
 * *foundings* (independent starts of the queue) whose jobs it has, and its horizon applies only to their jobs.
 *
 * A leader founds a queue if no merged copy has ever had a job or a founding. A merge may be interrupted, so it marks
 * the other copy's foundings as partial before it fetches a job, and unites the two lists at its end.
 *
 * A file of release 0.7 has no foundings. Such a copy is unrelated to a founding only if its history reaches
 * back to that term and lacks it. In any other case, the horizon applies to it in full.
 */
import { type History, isPartial } from "../model/history.ts";
import type { Founding } from "../model/records.ts";

/** Where the jobs of a copy come from. A `Store` is one. */
export interface Origin {
  readonly foundings: readonly Founding[];
  readonly history: History;
  readonly horizon: number;
  readonly isBlank: boolean;
}

const foundingsMax = 16;

/**
 * A placeholder for foundings that were not recorded. A file of release 0.7 has none.
 */
const unnamed: Founding = { term: 0, leader: "", at: 0 };

const isSame = (one: Pick<Founding, "term" | "leader">, other: Founding): boolean =>
  one.term === other.term && one.leader === other.leader;

const foundingsOf = ({ foundings }: Origin): readonly Founding[] => (foundings.length > 0 ? foundings : [unnamed]);

/** Whether a copy has ever had a job: it has a job or a completion record, or has dropped such a record. */
export function hasPast({ isBlank, horizon }: Origin): boolean {
  return !isBlank || horizon >= 0;
}

/** Whether a new copy has got only some of the jobs: as a follower from a snapshot, or as a leader from a merge. */
export function isHalfFilled({ history, foundings }: Origin): boolean {
  return isPartial(history) || (history.length === 0 && foundings.some(({ partialAt }) => partialAt !== undefined));
}

/**
 * Whether a history may descend from a founding. That is ruled out only if the history reaches back to the founding's
 * time, and lacks its term.
 */
function mayStemFrom(history: History, founding: Founding): boolean {
  const earlier = history.filter(({ term }) => term > 0 && term <= founding.term);
  return earlier.length === 0 || earlier.some((span) => isSame(span, founding));
}

/** The foundings of the other copy whose jobs this one has not seen, or not all. */
function unseenBy(own: Origin, other: Origin): Founding[] {
  const seen = foundingsOf(own).filter(({ partialAt = -1 }) => partialAt <= own.horizon);
  return foundingsOf(other).filter((founding) => {
    if (seen.some((one) => isSame(one, founding))) return false;
    if (other.foundings.every((one) => isSame(one, unnamed)))
      return !seen.some((one) => mayStemFrom(other.history, one));
    return !(seen.some((one) => isSame(one, unnamed)) && mayStemFrom(own.history, founding));
  });
}

function hasSeenNone(own: Origin, other: Origin): boolean {
  return unseenBy(own, other).length === foundingsOf(other).length;
}

/**
 * Whether two copies that have both had jobs are unrelated: `own` has seen none of `other`'s foundings, and has one
 * that `other` lacks.
 */
export function isStranger(own: Origin, other: Origin): boolean {
  return hasPast(own) && hasPast(other) && hasSeenNone(own, other) && unseenBy(other, own).length > 0;
}

/**
 * The time up to which the copy `own` may take a job of `other` for completed and forgotten, if it does not know that
 * job. -1 if it may take none. That is usually its horizon, but `own` can't have completed the jobs of a founding that it
 * has never seen. Jobs don't record their founding, so the time is lowered to just before the earliest unseen founding.
 */
export function horizonFor(own: Origin, other: Origin): number {
  if (own.horizon < 0 || hasSeenNone(own, other)) return -1;
  return Math.min(own.horizon, ...unseenBy(own, other).map(({ at }) => at - 1));
}

/**
 * The list of foundings that the copy `own` stores when it merges the copy `other`. It then has the jobs of both, so it
 * lists the foundings of both. A copy that has never had a job adds none, unless the other one has none to list.
 *
 * @param partialAt - the time at which an unfinished merge began. The added foundings are marked with it, or after an
 *   interruption, the jobs that the merge has yet to fetch would count as completed and forgotten
 */
export function unitedFoundings(own: Origin, other: Origin, partialAt?: number): readonly Founding[] {
  const marked = (one: Founding): Founding => (partialAt === undefined ? one : { ...one, partialAt });
  if (!hasPast(other)) return hasPast(own) || own.foundings.length > 0 ? own.foundings : other.foundings;
  if (!hasPast(own)) return foundingsOf(other).map(marked);
  const unseen = unseenBy(own, other);
  if (unseen.length === 0) return own.foundings;
  const all = [
    ...foundingsOf(own).filter((one) => !unseen.some((same) => isSame(same, one))),
    ...unseen.map(marked),
  ].sort((a, b) => a.term - b.term);
  return all.length > foundingsMax ? [unnamed, ...all.slice(1 - foundingsMax)] : all;
}
