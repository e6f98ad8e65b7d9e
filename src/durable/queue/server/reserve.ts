/**
 * Keeps jobs that crash their workers from destroying every copy of a queue in memory.
 *
 * One voter must run no jobs. If each of the others has a worker, that is the leader. A job can still destroy every copy
 * just after a change of the leader, if the new one has yet to finish the jobs that it was given as a follower.
 */
import type { Context } from "./host.ts";

/**
 * What a crash of the leader's own process could cost, and so what its worker may run:
 *
 * - `reserved`: it may have the last copy as soon as the other workers have crashed, so it runs nothing.
 * - `last-copy`: it shuts down, and no replica can take its jobs. Running them is their best chance.
 */
export function ownRiskOf(context: Pick<Context, "replication" | "clients">): "reserved" | "last-copy" | undefined {
  const { copies, replicas, voting } = context.replication();
  const [own, ...others] = replicas;
  if (own!.hasFile) return undefined;
  const voters = others.filter(
    (one) => !one.isDraining && voting?.voters.some(({ address }) => address === one.address),
  );
  if (voters.length === 0) return own!.isDraining ? "last-copy" : undefined;
  const works = (peer: string): boolean => context.clients.some(({ id, worker }) => id === peer && worker === "active");
  return copies > 1 && voters.every(({ id }) => works(id)) ? "reserved" : undefined;
}
