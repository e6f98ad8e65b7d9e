/**
 * The periods in which a queue must behave like a single server. They follow from the faults alone.
 *
 * A queue that needs a majority promises that for the whole run, unless it is recovered, or a voter goes back in time
 * during another fault. Other queues don't promise it if a replica loses its data during another fault, or during faults
 * among more than 2 × `copies` − 1 replicas. Their reads are also left out while a replica may answer alone.
 */

import { detectionMs, endedAbruptly } from "../../common/checks/conditions.ts";
import { type History, isBefore, type LineOf, type ProcessRecord } from "../../common/history.ts";
import {
  copiesOf,
  isMergedAt,
  isUninformed,
  losesCopy,
  repairMs,
  replicasOf,
  steadyReplicas,
  transitMs,
} from "../conditions.ts";
import { firstFatalLossOf } from "../majorities.ts";
import { isProtected, needsMajority, recoveryOf } from "../volumes.ts";

/** A span of time in a history. `toMs` may be infinite. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
  /** Replaces the usual rules for the reads that need not follow the model. */
  excusesRead?(called: LineOf, settled: LineOf): boolean;
}

/** The time for which the others can't rely on a replica. */
interface Absence extends Period {
  readonly process: ProcessRecord;
}

const never = Number.POSITIVE_INFINITY;
/** A cache. Checks ask for the periods at each start of a job, and they change only when a history grows. */
const computed = new WeakMap<History, { readonly last: LineOf; readonly periods: readonly Period[] }>();

/** Whether a period contains both lines. */
export function contains({ fromMs, toMs }: Period, from: LineOf, to: LineOf): boolean {
  return fromMs <= from.at && to.at < toMs;
}

/** Whether the single-server guarantee applies from one line to another. */
export function isSingleServer(history: History, from: LineOf, to: LineOf): boolean {
  return singleServerPeriods(history).some((period) => contains(period, from, to));
}

/** The periods in which the guarantee applies. After an exception, it applies again once all replicas have merged. */
export function singleServerPeriods(history: History): readonly Period[] {
  const { last } = history;
  if (computed.get(history)?.last !== last) computed.set(history, { last, periods: periodsOf(history) });
  return computed.get(history)!.periods;
}

function periodsOf(history: History): Period[] {
  const periods: Period[] = [];
  let fromMs = 0;
  for (const exception of exceptionsIn(history).sort((one, other) => one.fromMs - other.fromMs)) {
    if (exception.fromMs > fromMs) periods.push({ fromMs, toMs: exception.fromMs });
    if (exception.toMs < fromMs) continue;
    fromMs = exception.toMs;
    while (fromMs <= history.last.at && !isMergedAt(history, fromMs)) fromMs += 1_000;
  }
  return fromMs > history.last.at ? periods : [...periods, { fromMs, toMs: never }];
}

function exceptionsIn(history: History): Period[] {
  if (isProtected(history)) return [];
  const copies = copiesOf(history).min;
  const outages = outagesIn(history);
  const absences = replicasOf(history).flatMap((process) => absenceOf(history, process) ?? []);
  const othersThan = ({ process }: Absence): Absence[] => absences.filter((one) => one.process.slot !== process.slot);
  const recovery = recoveryOf(history);
  const exceptions: Period[] = recovery ? [{ fromMs: firstFatalLossOf(history)!.at, toMs: recovery.at }] : [];
  for (const loss of absences.filter(({ process }) => losesCopy(history, process))) {
    exceptions.push(...overlapsOf(loss, [...outages, ...othersThan(loss)]));
    if (steadyReplicas(history, loss.fromMs - transitMs(history), loss.fromMs).length === 0 || copies === 1)
      exceptions.push(loss);
  }
  if (needsMajority(history) || history.plan.slots.filter(({ store }) => store).length < 2 * copies) return exceptions;
  const strangers = replicasOf(history)
    .filter((replica) => isUninformed(history, replica))
    .map(({ started }) => ({ fromMs: started!.at, toMs: started!.at }));
  // Directories with `copies: 1` need their majority too. But each begins a deployment if it knows of none.
  if (history.plan.slots.every(({ store }) => store !== "memory")) return [...exceptions, ...strangers];
  // With at least 2 × `copies` replicas, two sets of `copies` may have no member in common, and both confirm calls.
  for (const absence of absences) {
    const earlier = othersThan(absence).filter(
      ({ fromMs, toMs }) => fromMs <= absence.fromMs && absence.fromMs <= toMs,
    );
    if (new Set(earlier.map(({ process }) => process.slot)).size + 1 >= copies) exceptions.push(absence);
  }
  return [...exceptions, ...outages, ...strangers];
}

/** The outages, each with its recovery. A wrong clock makes no replica unreachable. */
function outagesIn(history: History): Period[] {
  return history.outages
    .filter(({ outage }) => outage.do !== "clock")
    .map(({ at, outage }) => ({ fromMs: at, toMs: at + 2 * outage.forMs + detectionMs }));
}

/**
 * The absence after a replica's end lasts until its successor has caught up. A drain that leaves enough copies causes
 * none.
 */
function absenceOf(history: History, process: ProcessRecord): Absence | undefined {
  const { ending, exited, slot } = process;
  if (!isBefore(ending, history.phases.shutdown)) return undefined;
  const stayers = steadyReplicas(history, ending!.at - transitMs(history), exited?.at ?? never);
  if (!endedAbruptly(process) && !losesCopy(history, process) && stayers.length >= copiesOf(history).max)
    return undefined;
  const successor = history.processes.find((one) => one.slot === slot && one.ready && isBefore(ending, one.ready));
  return { process, fromMs: ending!.at, toMs: Math.max(successor?.ready?.at ?? 0, exited?.at ?? never) + repairMs };
}

function overlapsOf(period: Period, others: readonly Period[]): Period[] {
  return others
    .filter(({ fromMs, toMs }) => fromMs <= period.toMs && period.fromMs <= toMs)
    .map(({ fromMs, toMs }) => ({ fromMs: Math.max(fromMs, period.fromMs), toMs: Math.max(toMs, period.toMs) }));
}

/**
 * Whether a read may have been answered by a replica that believed that it was the only one. It can't know of replicas
 * that have started out of its reach, and those may be enough to confirm calls without it.
 */
export function mayBeAnsweredAlone(history: History, called: LineOf, settled: LineOf): boolean {
  const copies = copiesOf(history).min;
  const replicas = replicasOf(history).filter(({ started }) => isBefore(started, settled));
  const slotsIn = (processes: readonly ProcessRecord[]): number => new Set(processes.map(({ slot }) => slot)).size;
  const knownByMs = called.at - transitMs(history);
  return replicas.some(({ slot, exited, memberEvents }) => {
    const others = replicas.filter((one) => one.slot !== slot);
    const known = others.filter(({ started, ready, ending }) => {
      const events = memberEvents.filter(({ subject }) => subject === started!.name);
      const hasLeft = ending?.how !== "crash" && isBefore(ending, settled);
      return !hasLeft && (ready?.at ?? never) <= knownByMs && (events[0]?.at ?? never) <= knownByMs;
    });
    return isBefore(called, exited) && slotsIn(others) >= copies && slotsIn(known) < copies;
  });
}
