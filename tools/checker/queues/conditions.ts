/**
 * The conditions under which a queue's guarantees apply. They follow from the faults alone, because a queue with a bug
 * may also report its own state wrongly.
 */
import {
  computedMs,
  detectionMs,
  endedAbruptly,
  gossipMs,
  hadEnding,
  hadOutage,
  listedSince,
} from "../common/checks/conditions.ts";
import { type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.ts";
import { withoutOutages } from "./outages.ts";
import { isDamaged, isDeletedWith, isProtected, volumeOf, volumesAt } from "./volumes.ts";

/** Lost copies must have been replaced after this long without a fault. */
export const repairMs: number = detectionMs;

const never = Number.POSITIVE_INFINITY;

/** The lowest and the highest `copies` of the replicas. They differ while a rollout changes the option. */
export function copiesOf({ plan }: History): { readonly min: number; readonly max: number } {
  const all = plan.slots.flatMap(({ store, queue }) => (store ? (queue ?? plan.queue!).copies : []));
  return { min: Math.min(...all), max: Math.max(...all) };
}

/** The lowest `maxJobs` of the replicas. */
export function maxJobsOf(history: History): number {
  return Math.min(
    ...replicasOf(history).map(({ slot }) => slot.queue?.maxJobs ?? history.plan.queue!.maxJobs ?? never),
  );
}

/** The timeout of a process's drain. */
export function drainMsOf({ slot }: ProcessRecord): number {
  return slot.drainMs ?? 25_000;
}

/** The processes that store jobs. */
export function replicasOf({ processes }: History): ProcessRecord[] {
  return processes.filter(({ slot, started }) => slot.store !== undefined && started !== undefined);
}

/** The replicas that had the queue open for this whole time. */
export function steadyReplicas(history: History, fromMs: number, toMs: number): ProcessRecord[] {
  return replicasOf(history).filter(
    ({ ready, ending }) => (ready?.at ?? never) <= fromMs && (ending?.at ?? never) > toMs,
  );
}

/** The replicas that a draining process could hand its jobs to. */
export function handoverTargetsOf(history: History, process: ProcessRecord): ProcessRecord[] {
  const [ending, end] = [process.ending!, process.closed ?? process.exited ?? history.last];
  if (hadOutage(history, ending.at, end.at)) return [];
  const knownBy = ending.at - transitMs(history);
  return steadyReplicas(history, knownBy, end.at).filter(
    (one) => (listedSince(process, one, ending) ?? never) <= knownBy,
  );
}

/** Enough for a dial and a few round trips between processes that compute. */
export function transitMs({ plan }: History): number {
  return 1_000 + 10 * plan.latencyMaxMs;
}

/**
 * Whether the faults between two lines could destroy a job even in a correct queue. That takes `copies` losses on
 * different machines, without time for a repair between them. A drain with too few remaining replicas or a poison job
 * can be among those losses, but these alone must never take the last copy.
 *
 * @param isUnavoidable - whether the end of a process counts like a kill, although a drain or a poison job caused it
 */
export function mayHaveLostAllCopies(
  history: History,
  from: LineOf,
  to: LineOf,
  isUnavoidable = (_process: ProcessRecord): boolean => false,
): boolean {
  if (isProtected(history)) return false;
  const copies = copiesOf(history).min;
  const losses = history.processes
    .filter((one) => isBefore(one.ending, to) && losesCopy(history, one))
    .filter(({ exited }) => isBefore(from, exited))
    .sort((one, other) => one.ending!.index - other.ending!.index);
  const holders = new Set<unknown>();
  let [lastMs, hadDestruction] = [from.at, false];
  for (const process of losses) {
    const { slot, ending, killed, exited } = process;
    if (hadRepair(history, lastMs, ending!.at)) {
      holders.clear();
      hadDestruction = false;
    }
    lastMs = Math.max(lastMs, (exited ?? to).at);
    // A process that shuts down can overlap with its successor, so that one machine has two copies.
    const overlaps = history.processes.some(
      (one) => one.slot === slot && isBefore(ending, one.started) && isBefore(one.started, exited),
    );
    holders.add(overlaps ? process : slot);
    hadDestruction ||= ending!.how === "crash" || ending!.how === "close" || (killed !== undefined && copies === 1);
    hadDestruction ||= isUnavoidable(process);
    const isFileLost = slot.store === "directory" && (isDamaged(process) || isDeletedWith(history, process));
    hadDestruction ||= isFileLost && handoverTargetsOf(history, process).length === 0;
    if (hadDestruction && holders.size >= copies) return true;
  }
  return false;
}

/** Whether the end of a process takes a copy away. */
export function losesCopy(history: History, process: ProcessRecord): boolean {
  const { slot } = process;
  if (slot.store === "directory" && isDamaged(process)) return true;
  if (slot.store === "directory" && !isDeletedWith(history, process)) return false;
  if (slot.store === undefined || process.started === undefined) return false;
  return endedAbruptly(process) || handoverTargetsOf(history, process).length < copiesOf(history).max;
}

/**
 * Whether the queue has had time to replace lost copies between two times. A replica that is down may have the only
 * copy in its file, so a repair also needs all files.
 */
export function hadRepair(history: History, fromMs: number, toMs: number): boolean {
  const copies = copiesOf(history).max;
  for (let atMs = fromMs; atMs + repairMs < toMs; atMs += 250) {
    const steady = steadyReplicas(history, atMs, atMs + repairMs).map(volumeOf);
    const hasAllFiles = volumesAt(history, atMs).every((volume) => steady.includes(volume));
    if (steady.length >= copies && hasAllFiles && !hadOutage(history, atMs, atMs + repairMs)) return true;
  }
  return false;
}

/** Whether all replicas have just had the time to merge what they know. */
export function isMergedAt(history: History, atMs: number): boolean {
  return hadRepair(history, atMs - repairMs - 1, atMs) && !hadOutage(history, atMs, atMs);
}

/** How long before a line a leader may have made the decision that caused it. */
export function lagBeforeMs(history: History, { at }: LineOf): number {
  return transitMs(history) + computedMs(history.processes, at - repairMs, at);
}

/**
 * Whether one leader may have lacked what another knew. That needs an outage, or a replica that started without seeing
 * an earlier one. A lone directory can't diverge, because it reads its whole state from its disk, and a protected one
 * waits for a majority.
 */
export function mayHaveDiverged(history: History, fromMs: number, toMs: number): boolean {
  if (hadOutage(history, fromMs, toMs)) return true;
  const replicas = replicasOf(history);
  const isLone = replicas.every(({ slot }) => slot === replicas[0]!.slot && slot.store === "directory");
  if (isLone || isProtected(history)) return false;
  return replicas.some((replica) => {
    const { at } = replica.started!;
    return at <= toMs && isUninformed(history, replica) && !hadRepair(history, at, fromMs + gossipMs);
  });
}

/** Whether a replica has opened the queue without seeing any of the earlier ones. */
export function isUninformed(history: History, replica: ProcessRecord): boolean {
  const { started, ready = history.last } = replica;
  const earlier = replicasOf(history).filter((one) => isBefore(one.started, started));
  const isKnown = (one: ProcessRecord): boolean =>
    listedSince(replica, one, ready) !== undefined && isBefore(ready, one.closed ?? one.exited);
  return earlier.length > 0 && !earlier.some(isKnown);
}

/** Whether anything but graceful rollouts has happened in this time, or shortly before. */
export function wasDisturbed(history: History, fromMs: number, toMs: number): boolean {
  const isFault = (process: ProcessRecord): boolean => !process.slot.isBystander && endedAbruptly(process);
  return hadEnding(history, fromMs, toMs, isFault) || mayHaveDiverged(history, fromMs, toMs);
}

/** Whether something that `copies` replicas knew at one line may be unknown to a leader at another. */
export function mayHaveForgotten(history: History, from: LineOf, toMs: number): boolean {
  const absent = replicasOf(history).filter(
    ({ ending, exited }) => (ending?.at ?? never) <= toMs && isBefore(from, exited),
  );
  const isTolerated =
    !absent.some(endedAbruptly) || new Set(absent.map(({ slot }) => slot)).size < copiesOf(history).min;
  // A `skip` loses no message, so it affects only the calls that are under way.
  const withoutSkips = withoutOutages(history, ({ outage }) => outage.do === "skip");
  return (
    !isTolerated ||
    mayHaveDiverged(withoutSkips, from.at, toMs) ||
    hadOutage(history, from.at, from.at + transitMs(history)) ||
    hadOutage(history, toMs, toMs)
  );
}
