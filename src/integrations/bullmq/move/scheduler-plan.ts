/**
 * Decides what the target's scheduler and the source's next run become. The application may have upserted the scheduler
 * on the target already. That definition then stays, and the times are those that one queue would have had.
 */
import type { JobJson, JobsOptions, RepeatableOptions, RepeatOptions } from "bullmq";
import { isPending } from "./side.ts";

/** A worker plans the following run from these options of the run that it starts. */
export type RunOptions = JobsOptions & { repeat?: RepeatOptions & { count?: number } };

/** What a backend needs to store a scheduler. */
export interface Definition {
  readonly rule: RepeatableOptions;
  /** The template's data, as JSON. */
  readonly data: string;
  readonly opts: JobsOptions;
  readonly runOptions: RunOptions;
}

/** A scheduler as one queue has it. */
export interface Scheduler extends Definition {
  /** The time in the ID of its latest run. */
  readonly next: number;
  /** The number of runs that it has planned. */
  readonly iterations: number;
  readonly run: JobJson | undefined;
  readonly state: string;
}

/** The times of the source's scheduler that it does not store itself. */
export interface Times {
  /** When its run is due, if that is delayed. */
  readonly dueAt: number | undefined;
  /** A pattern's next time from now. It is set only if the target's next upsert would drop the overdue run. */
  readonly followingAt: number | undefined;
}

/** The changes that move one scheduler. */
export interface Plan {
  /** The scheduler that the target gets, and the number of its next run, from 1. */
  readonly creates?: { readonly definition: Definition; readonly nextAt: number; readonly count: number } | undefined;
  /** Whether that takes the place of a scheduler which the target has. */
  readonly replaces?: boolean;
  /** The time of the target's run that takes the place of the source's, and gets its changes. */
  readonly editsRunAt?: number;
  /** Whether the source's run moves as a job of its own. */
  readonly keepsRun: boolean;
}

const countOf = ({ runOptions }: Definition): number => runOptions.repeat?.count ?? 1;

/** A run's job may have been deleted, but a scheduler advances only when a run starts. */
const hasStarted = ({ iterations, state }: Scheduler): boolean => iterations > 1 || !isPending(state);

const hasEnded = ({ state }: Scheduler): boolean => !isPending(state) && state !== "active";

/** Whether two schedulers name the same times. */
export function haveSameTimes(one: Scheduler, other: Scheduler): boolean {
  const { every } = one.rule;
  return haveSameRule(one, other) && (!every || (one.next - other.next) % every === 0);
}

function haveSameRule({ rule: one }: Scheduler, { rule: other }: Scheduler): boolean {
  return one.every ? one.every === other.every : one.pattern === other.pattern && (one.tz ?? "") === (other.tz ?? "");
}

/** The latest time at which an interval can have been created. */
function createdBy({ next, iterations, rule: { every = 0 }, run }: Scheduler): number {
  return Math.min(next - (iterations - 1) * every, run?.timestamp ?? next);
}

/**
 * A scheduler stays listed after its last run. It is a leftover that must not displace the source's if it had ended
 * before the source planned its run, or if its next run was deleted.
 */
function isLeftover(own: Scheduler, source: Scheduler, now: number): boolean {
  if (!hasEnded(own) || own.next === source.next) return false;
  return own.next < Math.min(source.run!.timestamp, source.next) || (own.run === undefined && own.next > now);
}

/**
 * @param source - a scheduler whose run is pending or has stalled
 * @param own - the target's scheduler with the same ID
 */
export function planOf(source: Scheduler, times: Times, own: Scheduler | undefined, now: number): Plan {
  if (own === undefined || isLeftover(own, source, now))
    return { ...continued(source, countOf(source), source.next, times, true, now), replaces: own !== undefined };
  // An upsert with another rule replaces the next run, unless a worker has taken it.
  if (!haveSameRule(source, own)) return { keepsRun: source.run!.attemptsStarted > 0 };
  if (own.next === source.next) return { keepsRun: false, ...(isPending(own.state) && { editsRunAt: own.next }) };
  // A run that starts late stands for all the times that it has missed.
  const isOwed = source.next <= now && !hasStarted(own);
  if (haveSameTimes(source, own) && own.next > source.next) return { keepsRun: isOwed && own.next > now };
  if (hasEnded(own) || !followsSource(source, own)) return { keepsRun: false };
  const count = countOf(own) + Number(own.state === "active");
  if (count > (own.rule.limit ?? count)) return { keepsRun: false };
  const { data, opts, runOptions } = own;
  const rule = { ...own.rule, offset: runOptions.repeat?.offset || source.rule.offset || 0 };
  const isRunOwed = isOwed || haveSameTimes(source, own);
  return { ...continued({ rule, data, opts, runOptions }, count, source.next, times, isRunOwed, now), replaces: true };
}

/** Whether the target's scheduler must give up its next time for that of the source. */
function followsSource(source: Scheduler, own: Scheduler): boolean {
  // The first upsert of an interval sets its phase, and later ones keep it.
  if (source.rule.every) return createdBy(source) <= createdBy(own);
  // The source has run the time that the target still plans. A time between two seconds comes from `immediately`.
  return source.iterations > 1 && own.next % 1_000 === 0;
}

/**
 * Continues a scheduler at the time of the source's run.
 *
 * @param isOwed - whether that run must still happen if it is overdue
 */
function continued(
  { rule, data, opts, runOptions }: Definition,
  count: number,
  next: number,
  { dueAt, followingAt }: Times,
  isOwed: boolean,
  now: number,
): Plan {
  const definition = { rule, data, opts, runOptions };
  const { every, limit = Number.POSITIVE_INFINITY, endDate = Number.POSITIVE_INFINITY } = rule;
  const postponedTo = isOwed && dueAt !== undefined && dueAt > now ? dueAt : undefined;
  // No backend starts an interval in the past, and starting it now would shift all its runs. So an overdue run moves as
  // a job of its own.
  const afterOverdue = every ? intervalAfter(next, every, rule.offset, postponedTo ?? now) : followingAt;
  if (next > now || afterOverdue === undefined || (!every && postponedTo)) {
    // A run for a time in the past would wait at once, and a waiting job can't be delayed.
    const nextAt = next > now ? next : (postponedTo ?? next);
    return { creates: { definition, nextAt, count }, editsRunAt: nextAt, keepsRun: false };
  }
  const isLast = isOwed && (count >= limit || now > endDate);
  const creates = { definition, nextAt: afterOverdue, count: count + Number(isOwed) };
  return { creates: isLast ? undefined : creates, keepsRun: isOwed };
}

/** The time that follows an interval's run which starts at `at`. After a missed time, backends go by the offset. */
function intervalAfter(next: number, every: number, offset: number | undefined, at: number): number {
  const phase = offset && next + every < at ? offset : next;
  return phase + (Math.floor((at - phase) / every) + 1) * every;
}
