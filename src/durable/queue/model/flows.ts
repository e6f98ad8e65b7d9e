/** What clients and the state machine share of BullMQ's flows, in which a *parent* waits for its *children*. */

/** Deleting a job deletes the rows of all its children in one entry, so a job that has this many gets no more. */
export const childrenMax = 100_000;

/** Names a job as another job sees it. */
export interface JobAddress {
  /** Empty for the other job's own queue, so that a queue can be imported under another name. */
  readonly queue: string;
  /** Its key, or else its ID. */
  readonly job: string;
}

/**
 * What the final failure of a child does. By default, its parent keeps waiting until the child is retried or removed.
 *
 * - `fail`: the parent stops waiting, and its worker fails it.
 * - `continue`: the parent stops waiting, even for its other children, and can read the error.
 * - `ignore`: the parent no longer waits for this child, and can read the error.
 * - `forget`: the parent no longer waits for this child.
 */
export const failureRules = ["fail", "continue", "ignore", "forget"] as const;

/** The attribute `parent` of a child, as JSON. */
export interface ParentLink extends JobAddress {
  readonly onFailure?: (typeof failureRules)[number] | undefined;
}

/** The place of a new job in its flow. It travels among the job's settings, and is not stored there. */
export interface FlowPlace {
  /** The job's queue, as the queue that gets the bulk sees it. */
  readonly queue: string;
  readonly parent?: ParentLink | undefined;
  /** Whether the job begins by waiting for children. */
  readonly hasChildren?: true | undefined;
  /** Whether a later job of the flow has the same parent, which must not stop waiting before it has that child too. */
  readonly hasLaterSibling?: true | undefined;
}

/** Why a job of a flow was not added: its parent is missing or has {@link childrenMax}, or its key has another parent. */
export type FlowRefusal = "no-parent" | "full-parent" | "other-parent";

/** What a parent knows of a child, in BullMQ's words. The index of a state is its code. */
export const childStates = ["unprocessed", "processed", "ignored", "failed"] as const;

/** One of {@link childStates}. */
export type ChildState = (typeof childStates)[number];

/** A child as its parent stores it. It outlives the child's job. */
export interface Child extends JobAddress {
  readonly state: ChildState;
  /** The result of a processed child as JSON, or the error of an ignored one. Otherwise empty. */
  readonly value: string;
}

/** The name of the attributes that carry the children of a job. Their versions give their order. */
export const childAttribute = "child";
/** The name of the attribute that follows the last of those in an export. */
export const childrenEndAttribute = "childrenEnd";
/** The `detail` of a waiting state whose job waits for its children. */
export const childrenDetail = "children";

/** The value of a {@link childAttribute}. The child's own value can be as large as a job, so it is not escaped. */
export function encodeChild({ state, queue, job, value }: Child): string {
  return `${JSON.stringify([state, queue, job])}\n${value}`;
}

/** The reverse of {@link encodeChild}. @throws SyntaxError */
export function decodeChild({ value: text }: { readonly value: string }): Child {
  const end = text.indexOf("\n");
  const [state, queue, job] = JSON.parse(text.slice(0, Math.max(0, end)));
  return { state, queue, job, value: text.slice(end + 1) };
}
