/** Chooses between the two engines of queues and stores, while there are two. */

/** Whether queues and stores use the Raft log. */
export function usesRaft(): boolean {
  return true;
}
