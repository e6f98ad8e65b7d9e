/**
 * Keeps jobs that crash their workers from destroying every copy of a queue in memory: one voter runs no jobs. A job can
 * still destroy every copy just after that voter has failed, while all others are finishing the jobs that they have.
 */
import type { Client } from "../../deployment/service.ts";
import type { Host } from "./host.ts";

/** The workers whose crash would cost more than their own jobs, by name. */
export interface Reserve {
  /** It is given no jobs, because each other voter has a worker too. */
  readonly reserved?: string | undefined;
  /** Its process shuts down, and no replica can take the jobs. Running them there is their best chance. */
  readonly lastCopy?: string | undefined;
}

/** Chooses an idle voter, and of those the leader, whose copy is the most recent. */
export function reserveOf({ context, queue }: Pick<Host, "context" | "queue">): Reserve {
  const { copies, replicas, voting } = context.replication();
  if (replicas[0]!.hasFile) return {};
  const voters = replicas.filter(
    (one) => !one.isDraining && voting?.voters.some(({ address }) => address === one.address),
  );
  if (voters.length === 0) return { lastCopy: context.self };
  const workerAt = (peer: string): Client | undefined =>
    context.clients.find(({ id, worker }) => id === peer && worker === "active");
  const workers = voters.flatMap(({ id }) => workerAt(id)?.name ?? []);
  if (copies === 1 || workers.length < voters.length) return {};
  return { reserved: workers.find((name) => queue.busyAt(name) === 0) ?? workers[0] };
}
