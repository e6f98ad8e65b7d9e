/**
 * Decides which of two runs of an elected task stays when their processes meet. Each run advertises a mark, and the
 * higher mark wins.
 *
 * Specification: docs/internals/protocol/topics.md, "Marks".
 */
import { runningMark } from "../../../protocol/core/topics/task-marks.ts";

/**
 * What a run can claim for itself, from the weakest to the strongest:
 * - `frozen`: its process has just resumed from a long freeze, so another run has probably replaced it.
 * - `alone`: it knows of no earlier run, and its process has met no other. That process may only have failed to find
 *   its network, where a healthy leader runs the task.
 * - `first`: it knows of no earlier run, and other peers have confirmed that.
 * - `successor`: it may have replaced a run that it knew of.
 */
export type Standing = "frozen" | "alone" | "first" | "successor";

/** The marks of `alone` and of `first` each span this range, so that both stay below any time after 2004. */
const span = 2 ** 39;
/** Start times are counted in steps of this many milliseconds, so that the span lasts until 2109. */
const stepMs = 8;

/**
 * The mark of a run. Among successors the later run wins, because the earlier one has missed what the later one has
 * done. Among other runs of equal standing the earlier one wins, because the later one should never have started.
 */
export function markOfRun(standing: Standing, startedAt: number): number {
  if (standing === "frozen") return runningMark;
  if (standing === "successor") return runningMark + Math.floor(startedAt);
  const seniority = Math.max(1, span - Math.floor(startedAt / stepMs));
  return runningMark + (standing === "first" ? span : 0) + seniority;
}
