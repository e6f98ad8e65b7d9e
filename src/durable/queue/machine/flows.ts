/**
 * BullMQ's flows. A child has the address of its parent, and the parent has a row for each child. The two may be in
 * different queues, and the entry that changes a child also changes its parent. So a parent learns of each end once,
 * whichever process crashes.
 *
 * As on Redis, jobs refer to each other by name, and either may be deleted without the other.
 */
import {
  type Child,
  type ChildState,
  childrenMax,
  type FlowPlace,
  type FlowRefusal,
  type JobAddress,
  type ParentLink,
} from "../model/flows.ts";
import type { Destination, Refusal } from "../protocol/commands.ts";
import { countChildren, type StoredChild } from "./children.ts";
import { type Job, lists } from "./job.ts";
import type { Step, View } from "./step.ts";

/** A job, and its queue. */
export interface Located {
  readonly step: Step;
  readonly job: Job;
}

/** A child's parent, and the child's address as that parent sees it. */
export interface Parent extends Located {
  readonly link: ParentLink;
  readonly address: JobAddress;
}

/** The job at an address, if it is stored. Its queue then takes part in the change. */
export function locate(from: Step, address: JobAddress): Located | undefined {
  const step = from.reach(address.queue);
  const job = step?.queue.find(address.job);
  return job && { step: step!, job };
}

function linkOf({ queue }: View, job: Job): ParentLink | undefined {
  return job.values?.parent === undefined ? undefined : JSON.parse(queue.tables.parts.value(job, "parent"));
}

/** The parent of a job, if that is stored. */
export function parentOf(step: Step, child: Job, link = linkOf(step, child)): Parent | undefined {
  const parent = link && locate(step, link);
  if (parent === undefined) return undefined;
  return {
    ...parent,
    link: link!,
    address: { queue: parent.step === step ? "" : step.resource.name, job: child.name },
  };
}

/** What a parent has stored of its child. */
export function rowOf({ step, job, address }: Parent): StoredChild | undefined {
  return step.queue.tables.children.get(job, address);
}

/** Stores a child behind the others in its state. */
export function putChild({ step, job }: Located, child: Child, turn = step.queue.nextTurn()): void {
  const { children } = step.queue.tables;
  step.amend(job, () => children.put(job, { ...child, turn }, children.get(job, child)));
}

/** Deletes the row of a child. */
export function dropChild({ step, job }: Located, child: StoredChild): void {
  step.amend(job, () => step.queue.tables.children.drop(job, child));
}

/** Changes the reason for which a parent must keep waiting. */
export function setHold({ step, job }: Located, hold: Job["hold"]): void {
  if (job.hold !== hold) step.amend(job, () => (job.hold = hold));
}

const setState = (parent: Parent, state: ChildState, value = ""): void =>
  putChild(parent, { ...parent.address, state, value });

const waitsForChildren = ({ job }: Located): boolean => job.awaitsChildren && job.hold !== "removing";

/** Whether a parent waits, and has nothing left to wait for. */
export function isFree({ job }: Located): boolean {
  return job.awaitsChildren && job.hold === "" && countChildren(job, "unprocessed") === 0;
}

/** Ends the wait of a parent that has nothing left to wait for. Its own delay begins now. */
export function releaseIfFree(parent: Located): void {
  if (isFree(parent)) parent.step.release(parent.job, parent.job.delayMs);
}

/** Why a parent can't have this child. @param stored - the job that has the child's key already */
export function whyNotAdopted(step: Step, parent: Located, stored: Job | undefined): FlowRefusal | undefined {
  const earlier = stored && parentOf(step, stored);
  if (earlier !== undefined) return earlier.job === parent.job ? undefined : "other-parent";
  return countChildren(parent.job) >= childrenMax ? "full-parent" : undefined;
}

/** Makes a job the child of a parent. It is new, or has had the key of a new job, and may then have finished. */
export function adopt(step: Step, child: Job, link: ParentLink): void {
  const parent = parentOf(step, child, link);
  step.annotate(child, "parent", JSON.stringify(link));
  if (parent === undefined) return;
  if (child.state === "completed") setState(parent, "processed", step.queue.tables.parts.value(child, "result"));
  // The parent keeps what it has learned from this child's failure.
  else if (!child.hasEnded || rowOf(parent) === undefined) setState(parent, "unprocessed");
}

/**
 * A large flow is added in several entries, between which its first children may finish. So a parent is held until it has
 * its last child. As on Redis, it then keeps waiting if one was refused, and no other is left to end that wait.
 */
export function noteSibling(parent: Located, { hasLaterSibling }: FlowPlace, isRefused: boolean): void {
  const { hold, list } = parent.job;
  if (list === lists.gone || hold === "removing" || hold === "importing") return;
  const lacksChild = isRefused || hold === "lacking";
  setHold(parent, !hasLaterSibling ? "" : lacksChild ? "lacking" : "adding");
  if (!lacksChild) releaseIfFree(parent);
}

/** Tells the parent of a job how that has ended. @param text - its result or its error */
export function childEnded(step: Step, child: Job, outcome: "completed" | "failed", text: string): void {
  const parent = parentOf(step, child);
  const row = parent && rowOf(parent);
  if (parent === undefined || row?.state !== "unprocessed") return;
  const rule = outcome === "completed" ? outcome : parent.link.onFailure;
  if (rule === undefined) return;
  if (rule === "completed") setState(parent, "processed", text);
  else if (rule === "fail") setState(parent, "failed");
  else if (rule === "forget") dropChild(parent, row);
  else setState(parent, "ignored", text);
  if (rule === "fail") doom(parent);
  else if (rule !== "continue") releaseIfFree(parent);
  else if (waitsForChildren(parent)) parent.step.release(parent.job, parent.job.delayMs);
}

/** The worker that gets the parent fails it, so that its own listeners and its retention apply. */
function doom(parent: Parent): void {
  const { step, job, address } = parent;
  if (job.state === "failed") return;
  step.annotate(job, "failedChild", JSON.stringify(address));
  if (waitsForChildren(parent)) step.release(job, job.delayMs);
  else if (job.isDelayed) step.release(job, 0);
}

/** Makes a finished job count as unprocessed again, because it is retried. A parent that no longer waits goes on. */
export function childRevived(step: Step, child: Job): void {
  const parent = parentOf(step, child);
  const state = parent && rowOf(parent)?.state;
  if (state !== undefined && state !== "unprocessed" && (state === "processed") === (child.state === "completed"))
    setState(parent!, "unprocessed");
}

/** Makes the parent of a job forget it, unless it has been processed. @returns the parent if so */
export function detach(step: Step, child: Job): Parent | undefined {
  const parent = parentOf(step, child);
  const row = parent && rowOf(parent);
  if (row?.state !== "unprocessed") return undefined;
  dropChild(parent!, row);
  return parent;
}

/** Like {@link detach}. A parent that has lost its last child is due at once, as on Redis. @returns whether it has lost one */
export function abandon(step: Step, child: Job): boolean {
  const parent = detach(step, child);
  if (parent !== undefined && isFree(parent)) parent.step.release(parent.job, 0);
  return parent !== undefined;
}

/** Why the children of a running job keep it from going where its worker asks. */
export function refusalByChildren({ queue }: View, job: Job, destination: Destination): Refusal | undefined {
  const hasUnprocessed = countChildren(job, "unprocessed") > 0;
  if (destination.to === "completed" && hasUnprocessed) return "has-children";
  if (destination.to !== "completed" && destination.to !== "children") return undefined;
  if (countChildren(job, "failed") > 0) return "failed-child";
  if (destination.to !== "children") return undefined;
  const names = destination.child;
  const isAwaited = (address: JobAddress): boolean => queue.tables.children.get(job, address)?.state === "unprocessed";
  return (names === undefined ? hasUnprocessed : names.some(isAwaited)) ? undefined : "no-children";
}
