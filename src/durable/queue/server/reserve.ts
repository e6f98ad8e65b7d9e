/**
 * Keeps jobs that crash their workers from destroying every copy of a queue in memory: one voter runs no jobs. A job can
 * still destroy every copy just after that voter has failed, while all others are finishing the jobs that they have.
 */
import type { Client } from "../../deployment/service.ts";
import { processOf } from "../model/records.ts";
import type { Host } from "./host.ts";

/** The workers whose crash would cost more than their own jobs, by name. */
export interface Reserve {
  /** It is given no jobs, because each other voter has a worker too. */
  readonly reserved?: string | undefined;
  /** Its process shuts down, and no replica can take the jobs. Running them there is their best chance. */
  readonly lastCopy?: string | undefined;
}

/**
 * Chooses an idle voter, and of those the leader, whose copy is the most recent.
 *
 * @param vanished - the workers that have just left with unfinished jobs. A crashed process stays among the voters for a
 *   moment after its worker has gone, and must not be taken for a voter that runs no jobs
 */
export function reserveOf({ context, queue }: Pick<Host, "context" | "queue">, vanished: Iterable<string>): Reserve {
  const { copies, replicas, voting } = context.replication();
  if (replicas[0]!.hasFile) return {};
  const gone = Array.from(vanished, (name): string => processOf(name).id);
  // A new process may have the address of a voter that has crashed, but it has no copy yet.
  const voters = replicas.filter(
    (one) => !one.isDraining && voting?.voters.some(({ address, isPresent }) => isPresent && address === one.address),
  );
  if (voters.length === 0) return { lastCopy: context.self };
  const workerAt = (peer: string): Client | undefined =>
    context.clients.find(({ id, worker }) => id === peer && worker === "active");
  const workers = voters.flatMap(({ id }) => workerAt(id)?.name ?? []);
  const hasVoterWithoutWorker = voters.some(({ id }) => workerAt(id) === undefined && !gone.includes(id));
  if (copies === 1 || hasVoterWithoutWorker) return {};
  return { reserved: workers.find((name) => queue.busyAt(name) === 0) ?? workers[0] };
}
