/** Checks that one member in trouble does not keep jobs from the other workers. */

import { computedMs, detectionMs } from "../common/checks/conditions.ts";
import { isDeclaredPause } from "../common/checks/outages.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import { type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.ts";
import { dueTimesOf, skewMs } from "./clocks.ts";
import { copiesOf, replicasOf, transitMs, wasDisturbed } from "./conditions.ts";
import { callsOf, type JobRecord, jobsOf } from "./jobs.ts";
import { mayBeLimited } from "./limits.ts";
import { mayLackMajority } from "./majorities.ts";
import { withoutOutages } from "./outages.ts";

/** How long a due job may wait next to an idle worker: half of the time for which a new leader waits for a member. */
const stallMaxMs = detectionMs / 2;
const never = Number.POSITIVE_INFINITY;

/**
 * A due job does not wait next to an idle worker. A full disk, a wrong clock and a worker in a declared pause excuse
 * nothing, except for the jobs in that worker's own slots, and while full disks take the voters' majority away. Neither
 * does the drain of the last replica.
 */
export function* dueJobsStart(history: History): Iterable<Violation> {
  const { slots } = history.plan;
  const pauses = history.outages.filter((line) => isDeclaredPause(history, line) && !slots[line.outage.slot]!.store);
  const strict = withoutOutages(
    history,
    (line) => ["full-disk", "clock"].includes(line.outage.do) || pauses.includes(line),
  );
  const lacksMajority = (fromMs: number, toMs: number): boolean => mayLackMajority(history, fromMs, toMs);
  const stalls = jobsOf(history).flatMap((job) => stallOf(strict, job, pauses, lacksMajority) ?? []);
  yield* stalls.slice(pauses.reduce((sum, { outage }) => sum + slots[outage.slot]!.concurrency, 0));
}

function stallOf(
  history: History,
  job: JobRecord,
  pauses: readonly LineOf<"outage">[],
  lacksMajority: (fromMs: number, toMs: number) => boolean,
): Violation | undefined {
  const { name, adds, runs, removes, displacers } = job;
  // A job that never starts is left to the check for lost jobs.
  if (runs.length === 0) return undefined;
  const dueMs = dueByMs(history, job);
  if (dueMs === undefined || removes.length + displacers.length > 0) return undefined;
  const end = runs[0]!.began;
  if (callsOf(history, "pause").some(({ called }) => isBefore(called, end))) return undefined;
  const boundMs = stallMaxMs + transitMs(history);
  for (let fromMs = dueMs; fromMs + boundMs < end.at; fromMs += 1_000) {
    const toMs = fromMs + boundMs + computedMs(history.processes, fromMs, fromMs + boundMs);
    const isUp = ({ ready, closed, exited }: ProcessRecord): boolean =>
      (ready?.at ?? never) <= fromMs && ((closed ?? exited)?.at ?? never) > toMs;
    const replicas = replicasOf(history).filter(isUp);
    const isPaused = ({ spawned }: ProcessRecord): boolean =>
      pauses.some(({ at, outage }) => outage.slot === spawned.slot && at <= toMs && at + outage.forMs >= fromMs);
    const worker = history.processes.find(
      (one) => isUp(one) && !isPaused(one) && takesJobs(history, one, toMs) && isIdle(one, fromMs, toMs),
    );
    if (toMs >= end.at || worker === undefined || replicas.length < copiesOf(history).max) continue;
    if (lacksMajority(fromMs, toMs)) continue;
    const heldSlots = history.processes.filter(isPaused).reduce((sum, { slot }) => sum + slot.concurrency, 0);
    if (wasDisturbed(history, fromMs, toMs) || mayBeLimited(history, fromMs, toMs, heldSlots)) continue;
    const message = `${name} waits from ${fromMs} ms while peer ${worker.number} is idle`;
    return violation("no idle worker", message, adds[0]?.settled ?? end, end);
  }
  return undefined;
}

/** When a job was due at the latest. Undefined if the history does not tell. */
function dueByMs(history: History, { adds, runs }: JobRecord): number | undefined {
  // A replica that restarts with its clock behind can't tell how long the queue was down, so delays may grow.
  const hasWrongClock = history.plan.steps.some((step) => step.do === "clock");
  if (runs[0]?.began.due) return hasWrongClock ? undefined : Math.max(0, dueTimesOf(history, runs[0].began).latestMs);
  if (adds.length === 0) return undefined;
  const { settled, plan } = adds[0]!;
  if ((plan.dedupeKey ?? plan.key) !== undefined || (plan.delayMs && hasWrongClock)) return undefined;
  return settled!.at + (plan.delayMs ? plan.delayMs + skewMs(history) : 0);
}

/**
 * Whether a process must be given jobs. A replica in memory may be kept from jobs, to protect its copy from poison
 * jobs. A draining replica keeps working only if it is the last one, and does not claim its jobs.
 */
function takesJobs(history: History, process: ProcessRecord, untilMs: number): boolean {
  const { slot, ending } = process;
  if (slot.concurrency === 0 || (slot.store === "memory" && copiesOf(history).max > 1)) return false;
  if (ending === undefined || ending.at > untilMs) return true;
  const isLast = replicasOf(history).every(
    (one) => one === process || isBefore(one.exited, ending) || one.spawned.at > untilMs,
  );
  return slot.store === "memory" && isLast && !history.plan.features?.claims;
}

function isIdle({ runs }: ProcessRecord, fromMs: number, toMs: number): boolean {
  return runs.every(({ began, ended }) => began.at > toMs || (ended?.at ?? never) < fromMs);
}
