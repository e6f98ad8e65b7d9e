/**
 * Removes the jobs of a flow together. Up to {@link stepRows} go in one entry. A larger flow takes several calls, and loses
 * its children first. The parents that have lost some are held, so that none of them runs with a part of its results.
 */
import { type ChildState, childStates } from "../model/flows.ts";
import type { ArgsOf, ResultOf } from "../protocol/commands.ts";
import { countChildren } from "./children.ts";
import { isLeased } from "./claims.ts";
import { abandon, detach, dropChild, isFree, type Located, locate, parentOf, rowOf, setHold } from "./flows.ts";
import type { Job } from "./job.ts";
import { type Step, stepRows } from "./step.ts";

/** A removal follows a flow for this many levels, which bounds its work and its recursion. */
const levelsMax = 1_000;

/** The unprocessed children go last, because the removal of the last one ends their parent's wait. */
const removalOrder: readonly ChildState[] = [...childStates.slice(1), "unprocessed"];

const tooDeep = {
  refusal: "too-large",
  reason: `the flow has more than ${levelsMax} levels, so remove its lower ones first`,
} as const;

/** What one entry removes below one job. */
class Removal {
  /** The turn of the last child of the root that was spared. */
  after: number;
  isTooDeep = false;
  readonly #root: Located;
  /** Whether the root stays, and so do the children that have finished or are running. */
  readonly #spares: boolean;
  #left = stepRows;

  constructor(root: Located, spares: boolean, after = 0) {
    this.#root = root;
    this.#spares = spares;
    this.after = after;
  }

  /** @returns whether it has finished */
  run(): boolean {
    const isDone = this.#removeChildren(this.#root, 0);
    this.#root.step.rowsLeft -= stepRows - this.#left;
    return isDone;
  }

  #removeChildren(parent: Located, level: number): boolean {
    const { children } = parent.step.queue.tables;
    const stays = this.#spares && level === 0;
    for (const state of this.#spares ? (["unprocessed"] as const) : removalOrder)
      for (const row of children.inState(parent.job, state, stays ? this.after : 0)) {
        this.isTooDeep = level === levelsMax;
        if (this.#left <= 0 || this.isTooDeep) return this.#interrupt(parent, stays);
        const child = locate(parent.step, row);
        if (child !== undefined && this.#isRemoved(child, parent)) {
          if (!this.#removeChildren(child, level + 1)) return this.#interrupt(parent, stays);
          this.#left -= countChildren(child.job);
          abandon(child.step, child.job);
          child.step.remove(child.job);
        } else if (child !== undefined && this.#spares && !stays) {
          // This parent goes too. It forgets the spared child below, which must not end its wait meanwhile.
          setHold(parent, "removing");
        }
        this.#left--;
        if (stays) this.after = row.turn;
        else if (children.get(parent.job, row) !== undefined) dropChild(parent, row);
      }
    return true;
  }

  /** Another job may have taken the name of a deleted child, and a flow may have been made into a circle. */
  #isRemoved({ step, job }: Located, parent: Located): boolean {
    if (job === this.#root.job || parentOf(step, job)?.job !== parent.job) return false;
    return !this.#spares || !(job.state === "failed" || isLeased(this.#root.step, job));
  }

  #interrupt(parent: Located, stays: boolean): false {
    if (stays) return false;
    if (parent.job.isPending) parent.step.awaitChildren(parent.job);
    setHold(parent, "removing");
    return false;
  }
}

/** Whether a worker has a job for which this one waits. It follows the running jobs upward, which are few. */
function waitsForRunningJob(step: Step, root: Job): boolean {
  const visited = new Set<Job>();
  for (const other of step.flows.withRunningChildren())
    for (const job of other.queue.runningAt()) {
      if (job === root || !isLeased(step, job)) continue;
      for (
        let child: Located = { step: other, job }, level = 0;
        level < levelsMax && !visited.has(child.job);
        level++
      ) {
        visited.add(child.job);
        const parent = parentOf(child.step, child.job);
        if (parent === undefined || rowOf(parent)?.state !== "unprocessed") break;
        if (parent.job === root) return true;
        child = parent;
      }
    }
  return false;
}

/**
 * Removes the children of a job that is about to be removed, and theirs. Once that has begun, it also removes those that
 * have started since.
 *
 * @returns the result of the command, unless the job can go now
 */
export function removeDescendants(step: Step, job: Job): ResultOf<"removeIdle"> | undefined {
  if (countChildren(job) === 0) return undefined;
  if (step.rowsLeft <= 0) return { refusal: "deferred" };
  if (job.hold !== "removing" && countChildren(job, "unprocessed") > 0 && waitsForRunningJob(step, job))
    return { refusal: "claimed" };
  const removal = new Removal({ step, job }, false);
  return removal.run() ? undefined : removal.isTooDeep ? tooDeep : { value: true };
}

/** Answers `removeChildren`. */
export function removeChildren(step: Step, { job: name, after }: ArgsOf<"removeChildren">): ResultOf<"removeChildren"> {
  const job = step.queue.find(name);
  if (job === undefined) return {};
  if (step.rowsLeft <= 0) return { refusal: "deferred" };
  const removal = new Removal({ step, job }, true, after);
  return removal.run() ? {} : removal.isTooDeep ? tooDeep : { value: removal.after };
}

/** Answers `leaveParent`. */
export function leaveParent(step: Step, { job: name }: ArgsOf<"leaveParent">): ResultOf<"leaveParent"> {
  const job = step.queue.find(name);
  if (job === undefined) return { refusal: "missing" };
  if (job.values?.parent !== undefined && parentOf(step, job) === undefined) return { value: "no-parent" };
  if (!abandon(step, job)) return { value: "kept" };
  step.annotate(job, "parent", "");
  return { value: "left" };
}

/**
 * Deletes a job for `clean`, `drain` or `obliterate`. As on Redis, a parent that loses its last child in this way is deleted
 * too if it is in the same queue, and otherwise stops waiting without an event.
 */
export function purgeWithParents(step: Step, first: Job): void {
  for (let job: Job | undefined = first, level = 0; job !== undefined; level++) {
    const parent: Located | undefined = job.values?.parent === undefined ? undefined : detach(step, job);
    step.purge(job);
    if (level > 0) step.rowsLeft--;
    // A job may be its own parent, which is then gone.
    if (parent === undefined || !isFree(parent)) return;
    if (parent.step !== step) parent.step.release(parent.job, 0, true);
    job = parent.step === step && level < levelsMax ? parent.job : undefined;
  }
}
