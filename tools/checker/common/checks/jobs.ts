/** Checks of the jobs of `dispatch` and `work`. */
import {
  type CallRecord,
  type HandlerRun,
  type History,
  isBefore,
  type LineOf,
  type ProcessRecord,
} from "../history.ts";
import { computedMs, detectionMs, gossipMs, listedSince } from "./conditions.ts";
import { blockedMs } from "./delays.ts";
import { affects, wasDisconnected } from "./outages.ts";
import { type Violation, violation } from "./violation.ts";

/** The longest backoff before a retry, and the longest time that slots are kept empty for an isolated job. */
const idleMaxMs = 5_000 + 10_000;
/** How long a retry may wait for a busy worker at which the job has not failed yet. */
const untriedWorkerMs = 30_000;

function jobsOf({ calls }: History): CallRecord[] {
  return [...calls.values()].filter(({ plan }) => plan.kind === "job");
}

function jobRunsOf({ runs }: ProcessRecord): HandlerRun[] {
  return runs.filter(({ began }) => began.reader === "worker");
}

/** A process never runs more jobs than its `concurrency`, even if its worker is replaced. */
export function* boundedConcurrency({ processes }: History): Iterable<Violation> {
  for (const process of processes) {
    let running: HandlerRun[] = [];
    for (const run of jobRunsOf(process)) {
      running = [...running.filter(({ ended }) => isBefore(run.began, ended)), run];
      if (running.length <= process.slot.concurrency) continue;
      yield violation(
        "bounded concurrency",
        `peer ${process.number} runs ${running.length} jobs`,
        running[0]!.began,
        run.began,
      );
    }
  }
}

/** No job waits next to an idle worker that its dispatcher can reach. */
export function* noIdleWorker(history: History): Iterable<Violation> {
  const workers = history.processes.filter((one) => one.slot.concurrency > 0);
  for (const job of jobsOf(history)) {
    for (const [from, to] of waitsOf(history, job)) {
      const allowedMs = idleMaxMs + (from.event === "threw" ? untriedWorkerMs : 0);
      // Checking the end of a long wait is enough, because a stuck worker is still idle then.
      const sinceMs = to.at - allowedMs - blockedMs(history, history.processes, to.at - allowedMs, to.at);
      if (sinceMs < from.at || isHeldUpInTransit(history, job, from, sinceMs, to.at)) continue;
      const isIdle = (worker: ProcessRecord): boolean =>
        (listedSince(job.caller, worker, to) ?? to.at) <= sinceMs &&
        isBefore(to, worker.ending) &&
        !wasDisconnected(history, job.caller, worker, sinceMs, to.at) &&
        jobRunsOf(worker).every(({ began, ended }) => began.at >= to.at || (ended?.at ?? to.at) <= sinceMs);
      const idle = workers.find(isIdle);
      if (idle !== undefined)
        yield violation("no idle worker", `${job.name} waits while peer ${idle.number} is idle`, from, to);
    }
  }
}

/**
 * Whether an outage kept a job from the worker that later ran it, or kept the result of its last run from the
 * dispatcher. The dispatcher can't tell whether the job is running there, so it must not send the job elsewhere while it
 * lists that worker.
 *
 * @param wait - the line at which the wait began
 */
function isHeldUpInTransit(history: History, job: CallRecord, wait: LineOf, fromMs: number, toMs: number): boolean {
  const { caller, runs } = job;
  const next = runs.find(({ began }) => began.at > fromMs);
  const returned = runs.find(({ ended }) => ended === wait && ended.event === "returned");
  return [next, returned].some((run) => {
    if (run === undefined) return false;
    const worker = run.process;
    const last = caller.memberEvents.findLast(({ subject, at }) => subject === worker.started?.name && at <= fromMs);
    const wasListed = last?.event === "join" || last?.event === "alive";
    return wasListed && wasDisconnected(history, caller, worker, fromMs, toMs);
  });
}

/** The long intervals in which a job was open, and no handler ran it. */
function waitsOf(history: History, { called, settled, caller, runs }: CallRecord): (readonly [LineOf, LineOf])[] {
  const end = settled ?? caller.exited ?? history.last;
  const waits: (readonly [LineOf, LineOf])[] = [];
  let from: LineOf = called;
  for (const { began, ended, process } of runs.filter((run) => isBefore(run.began, end))) {
    waits.push([from, began]);
    const over = ended ?? process.exited ?? end;
    if (isBefore(from, over)) from = over;
  }
  return [...waits, [from, end] as const].filter(([one, other]) => other.at - one.at > idleMaxMs);
}

/** A job takes the first result that a surviving worker could deliver, also after that worker was frozen. */
export function* firstResultCounts(history: History): Iterable<Violation> {
  for (const { name, settled, runs, caller } of jobsOf(history)) {
    const taken = history.runs.get(settled?.runs?.[0] ?? "")?.ended;
    if (taken === undefined) continue;
    const earlier = runs.find(({ process, ended }) => {
      if (ended?.event !== "returned" || isBefore(process.ending, taken)) return false;
      const outages = history.outages.filter(
        ({ at, outage }) => at <= taken.at && affects(history.plan, outage, caller, process),
      );
      // Only after a freeze is it known when the connection works again.
      if (outages.some(({ outage }) => outage.do !== "freeze")) return false;
      const thaws = outages.map(({ at, outage }) => at + outage.forMs);
      const reachableMs = Math.max(ended.at, listedSince(caller, process, taken) ?? taken.at, ...thaws);
      return reachableMs + gossipMs + computedMs([caller, process], reachableMs, taken.at) < taken.at;
    });
    if (earlier) yield violation("first result counts", `${name} has the result of a later run`, earlier.ended!, taken);
  }
}

/** A job with spare attempts does not fail because another job has crashed its worker. */
export function* poisonFailsAlone(history: History): Iterable<Violation> {
  for (const { name, plan, caller, called, settled, runs } of jobsOf(history)) {
    if (settled?.code !== "gone" || plan.crashes || (plan.attempts ?? 1) === 1 || runs.length === 0) continue;
    const { process, began } = runs.at(-1)!;
    const { killed } = process;
    // A job is isolated for 10 s, so a later poison job may run next to it.
    if (killed?.how !== "poison" || killed.at - began.at >= detectionMs) continue;
    // After an outage, an overdue credit of either dispatcher may put a job next to an isolated one.
    const dispatchers = [caller, ...jobRunsOf(process).flatMap(({ call }) => (call.plan.crashes ? call.caller : []))];
    if (dispatchers.some((one) => wasDisconnected(history, one, process, called.at, settled.at))) continue;
    // The last attempt may have been on its way to a process that was killed later.
    const hasOtherCause = history.processes.some(
      ({ ending }) => ending?.how !== "poison" && isBefore(killed, ending) && isBefore(ending, settled),
    );
    if (hasOtherCause) continue;
    yield violation(
      "poison fails alone",
      `${name} failed because another job crashed peer ${process.number}`,
      called,
      settled,
    );
  }
}

/** The last phase dispatches one job for each unit of concurrency. All must run at once, or a slot has leaked. */
export function* allSlotsWork(history: History): Iterable<Violation> {
  const { probe } = history.phases;
  const runs = jobsOf(history).flatMap((job) => (isBefore(probe, job.called) ? job.runs : []));
  const late = runs.find(({ began }) => runs.some(({ ended }) => isBefore(ended, began)));
  if (late !== undefined)
    yield violation("calm again", `the workers can't run ${runs.length} jobs at once`, probe!, late.began);
}
