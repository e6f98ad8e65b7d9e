/** Which replicas have held a job, and what became of each copy. */

import { computedMs, hadOutage } from "../common/checks/conditions.ts";
import { type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.ts";
import { copiesOf, replicasOf, transitMs } from "./conditions.ts";
import { isDamaged, sharersOf } from "./volumes.ts";
import { pollMs } from "./watch-holdings.ts";

/** A job in the memory of one replica, and in its file if it has one. */
export interface Copy {
  readonly holder: ProcessRecord;
  readonly from: LineOf;
  /** When the holder deleted the job or exited. Undefined if the holder still has the job. */
  readonly until: LineOf<"holds" | "exited"> | undefined;
}

/** All copies of a job that were recorded. */
export function copiesOfJob(history: History, id: string): Copy[] {
  return history.processes.flatMap((holder) =>
    holder.holdings
      .filter(({ stored }) => stored.includes(id))
      .map((from) => {
        const deletion = holder.holdings.find((line) => isBefore(from, line) && line.deleted.includes(id));
        return { holder, from, until: deletion ?? holder.exited };
      }),
  );
}

/**
 * A copy of a lost job that no fault has destroyed, and that its holder was not entitled to give up. A bug can't
 * excuse itself by deleting a job or by leaving with it, because a copy that was once recorded must be accounted for.
 */
export function unexplainedCopy(history: History, id: string, audit: LineOf): Copy | undefined {
  const copies = copiesOfJob(history, id).filter(({ from }) => isBefore(from, audit));
  return copies.find((copy) => {
    const { until } = copy;
    if (!isBefore(until, audit)) return true;
    if (until!.event === "exited" && isExitExplained(history, id, copy, copies)) return false;
    return !wasPassedOn(history, copy, copies);
  });
}

function isExitExplained(history: History, id: string, copy: Copy, copies: readonly Copy[]): boolean {
  const { holder, from, until } = copy;
  const { slot, ending, killed, storageEvents } = holder;
  const isAbrupt = killed !== undefined || ending?.how !== "drain";
  if (storageEvents.some(({ unsaved }) => unsaved.includes(id))) return true;
  if (slot.store === "memory") return isAbrupt;
  // The job may never have reached the file.
  const isFresh = until!.at - from.at <= lagMs(history, from.at, until!.at) + 2 * (slot.syncMs ?? 0);
  if ((isAbrupt && isFresh) || hadOutage(history, until!.at, until!.at)) return true;
  const later = sharersOf(history, holder).filter(({ spawned }) => isBefore(holder.spawned, spawned));
  const reader = later.find(({ ready }) => ready !== undefined);
  const users = [holder, ...later.filter(({ spawned }) => isBefore(spawned, reader?.spawned))];
  if (reader === undefined || users.some(isDamaged)) return true;
  return copies.some((one) => one.holder === reader);
}

/**
 * Whether a holder was entitled to give up its copy. A replica that stays may do so as a standby, once the leader and
 * `copies` followers have the job. A draining replica needs only one other holder.
 */
function wasPassedOn(history: History, { holder, from, until }: Copy, copies: readonly Copy[]): boolean {
  const atMs = until!.at;
  const marginMs = lagMs(history, atMs - transitMs(history), atMs + transitMs(history));
  // An outage can delay the leader's permission to drop the copy for any time.
  const [fromMs, toMs] = [
    hadOutage(history, atMs, atMs) ? storedSinceMs(history, holder, from) : atMs - marginMs,
    atMs + marginMs,
  ];
  const isDraining = holder.ending?.how === "drain" && isBefore(holder.ending, until);
  const others = replicasOf(history).filter((other) => {
    const { started, killed, exited } = other;
    if (other === holder || started!.at > toMs || (exited?.at ?? toMs) < fromMs) return false;
    // The last changes before a kill are not recorded.
    if (killed !== undefined && killed.at <= toMs) return true;
    return copies.some((one) => one.holder === other && one.from.at <= toMs && (one.until?.at ?? toMs) >= fromMs);
  });
  return others.length > (isDraining ? 0 : copiesOf(history).min);
}

/** Since when a holder may have had a job. A frozen process records its new jobs only when it runs again. */
function storedSinceMs({ outages }: History, { spawned }: ProcessRecord, from: LineOf): number {
  const stop = outages.find(
    ({ at, outage }) =>
      ["freeze", "suspend"].includes(outage.do) &&
      outage.slot === spawned.slot &&
      at <= from.at &&
      from.at <= at + outage.forMs + pollMs,
  );
  return (stop ?? from).at;
}

function lagMs(history: History, fromMs: number, toMs: number): number {
  return transitMs(history) + computedMs(history.processes, fromMs, toMs);
}
