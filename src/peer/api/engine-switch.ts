/** Chooses between the two engines of queues and stores, while there are two. */

/** Whether queues and stores use the Raft log. A browser has no variables, and Deno may deny them. */
export function usesRaft(): boolean {
  try {
    return process.env.HEARSAY_ENGINE === "raft";
  } catch {
    return false;
  }
}
