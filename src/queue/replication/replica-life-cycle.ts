/** The states of a replica, and the transitions between them. Whether it leads follows from what it announces. */
import { broken } from "../../core/invariant.js";

const successors = {
  /** It reads its file. */
  opening: ["joining", "ended"],
  /** It waits until it knows the other members, because its rank must be above theirs. */
  joining: ["serving", "draining", "displaced", "ended"],
  /** It is a member that stays. */
  serving: ["leaving", "draining", "displaced", "ended"],
  /** It is about to drain, but keeps the lead until its successors have a copy. The others see it as serving. */
  leaving: ["draining", "displaced", "ended"],
  /** It has announced that it leaves, and asks the leader whether it may. */
  draining: ["released", "displaced", "ended"],
  /** The jobs no longer depend on it. It keeps serving, and asks again before it ends. */
  released: ["draining", "displaced", "ended"],
  /** Another process has its file. It is not a member until it has retaken the file. */
  displaced: ["joining", "ended"],
  ended: [],
} as const;

/** The name of a state. */
export type ReplicaState = keyof typeof successors;

/** @returns the new state. @throws Error if it can't follow the old one, which is a bug */
export function transition(from: ReplicaState, to: ReplicaState): ReplicaState {
  const allowed: readonly ReplicaState[] = successors[from];
  return allowed.includes(to) ? to : broken(`a replica that is ${from} can become ${to}`);
}

/** Whether a replica in this state is announced, and answers the leader. */
export function isMember(state: ReplicaState): boolean {
  return state === "serving" || state === "leaving" || state === "draining" || state === "released";
}
