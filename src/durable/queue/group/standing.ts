/**
 * Tells a queue's own replicas from those that other services lend to it.
 *
 * Data directories also store queues that their applications have never opened. Such a copy may
 * belong to an unrelated service, which stops, moves or is deleted without regard to the queue. So it may add to the
 * copies, but the queue's own files must never depend on it.
 */
import type { ReplicaMember } from "./members.ts";

/**
 * Whether the replica `other` can take the place of the draining replica `leaver`, so that the file of `leaver` may be
 * emptied.
 */
export function mayReplace(other: ReplicaMember, leaver: ReplicaMember): boolean {
  if (!leaver.replica.hasFile || leaver.replica.standing === "volunteer") return true;
  return (other.replica.standing ?? "opened") === "opened";
}
