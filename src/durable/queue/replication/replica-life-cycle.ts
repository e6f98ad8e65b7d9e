/** The states of a replica, and the transitions between them. Whether it leads follows from what it announces. */
import { broken } from "../../../protocol/core/invariant.ts";

const successors = {
  /** The replica reads its file. */
  opening: ["joining", "ended"],
  /** The replica waits until it knows the other members, because its rank must be above theirs. */
  joining: ["serving", "draining", "displaced", "ended"],
  /** The replica is a member, and has not begun to leave. */
  serving: ["leaving", "draining", "displaced", "ended"],
  /**
   * The replica is about to drain, but keeps the lead until its successors have a copy. The others see it as serving.
   */
  leaving: ["draining", "displaced", "ended"],
  /** The replica has announced that it leaves, and asks the leader whether it may. */
  draining: ["released", "displaced", "ended"],
  /** The jobs no longer depend on the replica. It keeps serving, and asks again before it ends. */
  released: ["draining", "displaced", "ended"],
  /** Another process has the replica's file. The replica is not a member until it has retaken the file. */
  displaced: ["joining", "ended"],
  ended: [],
} as const;

/** Where a replica is between reading its file and closing it. */
export type ReplicaState = keyof typeof successors;

/** Checks a change of state. @returns the new state @throws Error if it can't follow the old one, which is a bug */
export function transition(from: ReplicaState, to: ReplicaState): ReplicaState {
  const allowed: readonly ReplicaState[] = successors[from];
  return allowed.includes(to) ? to : broken(`a replica that is ${from} can become ${to}`);
}

/** Whether a replica in this state is announced, and answers the leader. */
export function isMember(state: ReplicaState): boolean {
  return state === "serving" || state === "leaving" || state === "draining" || state === "released";
}
