/**
 * When the guarantees of this workload apply. A run in which both sides of an outage may continue is checked only for
 * lost jobs, stopped schedulers, errors and the end of its work.
 */
import { hadOutage, listedSince } from "../common/checks/conditions.ts";
import { type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.ts";
import { replicasOf } from "../queues/conditions.ts";
import { needsMajority } from "../queues/volumes.ts";
import { type Confirmed, isConfirmed, type Operation } from "./operations.ts";

/** The number of replicas beyond `copies`. */
function sparesOf({ plan }: History): number {
  return plan.slots.filter(({ store }) => store).length - plan.queue!.copies;
}

/**
 * Whether the queue must behave like a single server. With more than 2 × `copies` − 1 replicas in memory, both sides of
 * an outage may continue. The plans never destroy a copy while another replica is unreachable.
 */
export function isSingleServer(history: History): boolean {
  return needsMajority(history) || sparesOf(history) < history.plan.queue!.copies || history.outages.length === 0;
}

/** Whether the caller may have been answered by a replica that saw too few others. */
function mayBeAnsweredAlone(history: History, { caller, called, settled }: Confirmed): boolean {
  const replicas = replicasOf(history);
  const isAloneAt = (replica: ProcessRecord, line: LineOf): boolean =>
    isBefore(line, replica.exited) &&
    listedSince(caller, replica, line) !== undefined &&
    replicas.filter(
      (one) => one === replica || (isBefore(line, one.ending) && listedSince(replica, one, line) !== undefined),
    ).length < history.plan.queue!.copies;
  return replicas.some((replica) => {
    const changes = replica.memberEvents.filter((line) => isBefore(called, line) && isBefore(line, settled));
    return isBefore(replica.started, settled) && [called, ...changes, settled].some((line) => isAloneAt(replica, line));
  });
}

/**
 * Strips a call's answer if no guarantee covers it. A leader without enough copies still answers some calls:
 *
 * - Those of running jobs. In an outage, the other replicas may have continued without it.
 * - Reads in memory, if the others are too few to continue. It may show a change that is unconfirmed, or lack a running job's.
 */
export function asGuaranteed(history: History, operation: Operation): Operation {
  if (!isConfirmed(operation)) return operation;
  const { kind, called, settled } = operation;
  const needsCopies =
    sparesOf(history) > 0
      ? (kind === "finish" || kind === "renew" || kind === "advance") && hadOutage(history, called.at, settled.at)
      : !needsMajority(history) && (kind === "get" || kind === "scheduler");
  return needsCopies && mayBeAnsweredAlone(history, operation) ? { ...operation, answer: undefined } : operation;
}
