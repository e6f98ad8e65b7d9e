/**
 * The commands of workers that ask for each job, and then say where it goes, as BullMQ's do.
 *
 * A claim is an attempt like an assigned one, so failovers, drains and crashes treat both alike. It also has a token,
 * which fences a late result, and a lease, which frees a job that a running process has abandoned. Only the leader's
 * server times leases, so that a renewal needs no entry.
 */
import type { AttributeName } from "../model/attributes.ts";
import { type AttributeRecord, errorCharactersMax, keyOf, type Outcome } from "../model/records.ts";
import { truncate } from "../model/truncate.ts";
import { itemBytes } from "../protocol/batch.ts";
import type { ArgsOf, CommandContext, Destination, History, Refusal, ResultOf } from "../protocol/commands.ts";
import { failureDeletions, isOver, resume, stall, storable } from "./attempts.ts";
import { evictForFinished, fits, nothing, runningReserve, trim } from "./capacity.ts";
import { nextToClaim } from "./dispatch.ts";
import { refusalByChildren } from "./flows.ts";
import type { Job } from "./job.ts";
import { whyViewTooLarge } from "./parts.ts";
import type { Queue } from "./queue.ts";
import { countStarts, limitedMsOf } from "./rate-limit.ts";
import { nameBytes } from "./selections.ts";
import type { Step } from "./step.ts";

const minuteMs = 60_000;

/** Answers `claim`. */
export function claim(step: Step, { terms, only, added }: ArgsOf<"claim">, context: CommandContext): ResultOf<"claim"> {
  const { queue, state, head, limits } = step;
  const { token, claimer, leaseMs, at, rateLimit, maxCrashes } = terms;
  if (head.unattached?.includes(context.number)) return { refusal: "unattached" };
  // A worker whose result is refused tries to fail the job next, with the same token. If the claim that came with that
  // result got the same job again, the token would be valid for failing it.
  if (terms.followsFinish && (head.skipped?.includes(context.number) || step.refusedTokens.includes(token)))
    return { value: {} };
  step.ask();
  const limitedMs = limitedMsOf(step, rateLimit);
  if (limitedMs > 0) return { value: { limitedMs } };
  const worker = state.workers.find(({ name }) => name === context.member);
  if (worker === undefined || (only === undefined && worker.awaited !== undefined)) return {};
  const job = nextToClaim(
    step,
    worker,
    only && (only.length === 0 && worker.awaited ? worker.awaited : { names: only, added }),
  );
  if (job === undefined) return {};
  const { parts } = queue.tables;
  const mayNotFit = job.bytes + limits.pageBytes / 2 > context.freeBytes;
  if (mayNotFit && itemBytes(undefined, parts.view(job, limits.jobMaxBytes)) > context.freeBytes)
    return { refusal: "deferred" };
  // BullMQ never fails the run of a schedule for having stalled.
  const isOverCrashLimit = job.isStalled && job.crashes > maxCrashes && !queue.entries.schedule(job.schedule);
  if (!isOverCrashLimit && job.values?.failedChild === undefined) countStarts(step, 1, rateLimit);
  step.start(job, worker.name, () => {
    job.token = token;
    job.claimer = claimer;
    job.leaseMs = Math.max(1, Math.ceil(leaseMs));
    job.claimedAt = Math.max(0, Math.floor(at));
    job.claims++;
    job.delayMs = job.startedAt = 0;
  });
  step.outcome.claimed.push(job);
  return { value: isOverCrashLimit ? { isOverCrashLimit } : undefined, records: parts.view(job, limits.jobMaxBytes) };
}

/** Why a `finish` or a renewal with this token is refused. Undefined if the sender holds the job's claim. */
export function whyFenced(job: Job | undefined, token: string | undefined, member: string): Refusal | undefined {
  if (job === undefined) return "missing";
  if (!job.isRunning) return token === undefined ? "wrong-state" : "unclaimed";
  return token === undefined || (job.token === "" ? job.detail === member : job.token === token)
    ? undefined
    : "claimed";
}

/** Answers `finish`. */
export function finish(step: Step, args: ArgsOf<"finish">, context: CommandContext): ResultOf<"finish"> {
  const result = tryToFinish(step, args, context);
  if (result.refusal !== undefined) step.refusedTokens.push(args.token);
  return result;
}

function tryToFinish(step: Step, args: ArgsOf<"finish">, { member, records }: CommandContext): ResultOf<"finish"> {
  const { job: name, token, claim, destination } = args;
  const { queue } = step;
  const job = claim === undefined ? queue.find(name) : queue.get(keyOf(name));
  if (job === undefined) return { refusal: "missing" };
  let values: readonly Pick<AttributeRecord, "name" | "value">[] = records as readonly AttributeRecord[];
  const reason = values.length > 0 ? whyViewTooLarge(job, values, step.limits.jobMaxBytes) : undefined;
  if (reason !== undefined && destination.to === "completed") return { refusal: "too-large", reason };
  // A worker that was taken for dead gets its job back if the job is still waiting.
  if (claim !== undefined && job.isPending && !isOver(job, claim) && !queue.groups.holdBack(job))
    resume(step, job, member, claim);
  const refusal = refusalByChildren(step, job, destination) ?? whyFenced(job, token, member);
  if (refusal !== undefined) return { refusal };
  if (claim === undefined || job.detail !== member) {
    if (job.isClaimed) step.order("revoke", job);
    else step.interrupt(job);
  }
  const data = values.find(({ name }) => name === "result" || name === "error")?.value ?? "";
  // A failure must always be recorded, even if its error and stack don't fit together with the payload, or into a queue
  // whose jobs are all failing. The error of an earlier attempt is then deleted, because it would pass for this one's.
  const isFailure = destination.to !== "completed" && values.length > 0;
  if (isFailure && (reason !== undefined || !fits(step, nothing, runningReserve))) values = failureDeletions(job);
  if (!("keep" in destination) || destination.keep.count !== 0)
    for (const { name, value } of values) step.annotate(job, name as AttributeName, value);
  job.endedVersion = job.version;
  job.isStalled = false;
  if (destination.to === "waiting") putBack(step, job, destination);
  else if (destination.to === "children") step.awaitChildren(job, () => job.attempts--);
  else end(step, job, destination, data);
  return {};
}

function putBack(step: Step, job: Job, destination: Extract<Destination, { to: "waiting" }>): void {
  const { isFirst, usesAttempt, staysDelayed } = destination;
  const delayMs = Math.max(0, Math.ceil(destination.delayMs));
  // A retry asks to go first because of BullMQ's `lifo`, which applies only to jobs without a priority.
  const place = isFirst && !(usesAttempt && job.priority > 0) ? "first" : "last";
  // As on Redis, a job that is retried at once goes behind the jobs that have become due while it ran.
  if (usesAttempt && delayMs === 0 && !staysDelayed) step.ask();
  step.move(job, delayMs, { place, staysDelayed, change: usesAttempt ? undefined : () => job.attempts-- });
  if (usesAttempt) step.outcome.retried++;
}

function end(step: Step, job: Job, destination: Extract<Destination, { keep: unknown }>, data: string): void {
  const { to: type, keep, historyMinutes } = destination;
  const at = Math.max(0, Math.floor(destination.at));
  const error = type === "failed" ? storable(step, truncate(data, errorCharactersMax)) : "";
  const retain = (): void => {
    job.finishedAt = at;
    job.hasFreedKey = true;
    job.detail = error;
  };
  const outcome: Outcome = type === "failed" ? { outcome: "fatal", error } : { outcome: "completed", value: data };
  const attempts = job.attempts >= (destination.attempts ?? Number.POSITIVE_INFINITY) ? job.attempts : undefined;
  step.finish(job, { type, retain: keep.count === 0 ? undefined : retain, data, outcome, attempts });
  // Applications of BullMQ see the times of their workers' clocks.
  if (keep.count !== 0) trim(step, type, keep, at, (one) => (one.finishedAt < 0 ? one.at : one.finishedAt));
  evictForFinished(step, job);
  if (historyMinutes !== undefined) countFinish(step, type, at, historyMinutes);
}

/** Whether a job runs, and its worker has not abandoned it. */
export function isLeased({ head }: Step, job: Job): boolean {
  return job.isRunning && !head.expired?.some(([id, version]) => id === job.id && version === job.version);
}

/** Answers `reclaim`. */
export function reclaim(step: Step): ResultOf<"reclaim"> {
  const { queue, head, outcome } = step;
  // Each stalled job goes to the front of the queue, so the oldest must be handled last.
  for (const [id, version] of head.expired?.toReversed() ?? []) {
    const job = queue.running.get(id);
    if (job?.version !== version) continue;
    step.order("revoke", job);
    job.endedVersion = version;
    stall(step, job);
  }
  let bytes = 0;
  const names = [...(head.stalled ?? []), ...outcome.stalled.splice(0)];
  const fitsIntoReply = (name: string): boolean => {
    bytes += nameBytes(name);
    return bytes <= step.limits.pageBytes / 2;
  };
  return { value: names.filter(fitsIntoReply) };
}

/** The counts of the jobs that have finished in a state, with those of the full minutes, latest first. */
export function finishCountsOf({ entries }: Queue, state: string): History & { minutes: number[] } {
  const history = entries.value<History>("history", state) ?? { total: 0, minuteAt: 0, minuteTotal: 0 };
  return { ...history, minutes: entries.value("history", `${state} minutes`) ?? [] };
}

/** The list of minutes is long, so it is a second entry, which changes once a minute. It is cut to fit into a message. */
function countFinish({ queue, limits }: Step, state: string, at: number, length: number): void {
  const { entries } = queue;
  let history = entries.value<History>("history", state) ?? { total: 0, minuteAt: at, minuteTotal: 0 };
  const passed = Math.min(
    length,
    limits.pageBytes,
    Math.floor(at / minuteMs) - Math.floor(history.minuteAt / minuteMs),
  );
  if (passed > 0) {
    const idle = new Array<number>(Math.ceil(passed) - 1).fill(0);
    let bytes = 0;
    const minutes = [...idle, history.total - history.minuteTotal, ...finishCountsOf(queue, state).minutes].filter(
      (count, index) => {
        bytes += String(count).length + 1;
        return index < length && bytes < limits.pageBytes;
      },
    );
    entries.set("history", `${state} minutes`, minutes);
    history = { total: history.total, minuteAt: at, minuteTotal: history.total };
  }
  entries.set("history", state, { ...history, total: history.total + 1 });
}
