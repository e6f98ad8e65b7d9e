/**
 * BullMQ's job schedulers, as schedules of the queue. BullMQ lets applications replace the rule for due times, so the
 * worker that starts a run names the time of the next one, and the leader only stores it.
 */

import type { IQueueBackend, JobsOptions, RepeatableOptions } from "bullmq";
import {
  checkedScheduleName,
  countSchedules,
  type EntryRecord,
  idOf,
  nextDueAt,
  type ResultOf,
  readScheduleRange,
  runKeyOf,
  type ScheduleEntry,
  type Send,
} from "../../durable/queue/internal.ts";
import { CallOrder } from "./call-order.ts";
import type { Connection } from "./connection.ts";
import { codedError } from "./errors.ts";
import { clampedInteger, durationOf, rangeOf, recordOf } from "./translate.ts";

type Methods =
  | "addJobScheduler"
  | "updateJobSchedulerNextMillis"
  | "removeJobScheduler"
  | "getJobScheduler"
  | "getJobSchedulerData"
  | "isJobScheduler"
  | "getJobSchedulersRange"
  | "getJobSchedulersCount";

/** A scheduler's fields, under BullMQ's names. `ic` counts its runs, and `opts` is its template's options as JSON. */
type Fields = RepeatableOptions & { readonly ic: number; readonly opts: string };

interface Scheduler {
  readonly fields: Fields;
  readonly data: string;
  readonly nextAt: number;
  /** The due time of the last run that has started. That run's job may be deleted, so this is the only record of it. */
  readonly previousAt: number | undefined;
}

interface StoredScheduler extends Scheduler {
  readonly runId: string;
  /**
   * The key of the next run's job. It may disagree with `nextAt`, if the sides of a partition gave one run two times.
   */
  readonly runKey: string | undefined;
  /** Whether the next run has yet to start. */
  readonly isPending: boolean;
  /** The number of that run, which BullMQ compares with `limit`. */
  readonly runCount: number;
}

/**
 * An upsert polls while a worker advances the scheduler. It gives up in the end, because the last run of a scheduler
 * with a `limit` never advances it.
 */
const advancePollMs = 50;
const advancePollsMax = 100;

async function read(send: Send, name: string): Promise<StoredScheduler | undefined> {
  const { value, records } = await send("schedule", { name });
  if (value === undefined) return undefined;
  const {
    adapter = { name, ic: 1 },
    template,
    nextAt,
    run,
  }: ScheduleEntry = JSON.parse((records![0] as EntryRecord).value);
  const { previousAt, ...fields } = adapter as Fields & Pick<Scheduler, "previousAt">;
  return {
    fields,
    previousAt,
    data: Buffer.from(template.base64, "base64").toString(),
    nextAt,
    runId: idOf(run),
    runCount: JSON.parse(template.settings || "{}").adapter?.repeat?.count ?? 1,
    ...value,
  };
}

/** The interval's next time after a run. If that has passed, it is the next multiple of the interval plus the offset. */
function afterRun(previous: number, everyMs: number, offset: number, now: number): number {
  return previous + everyMs >= now ? previous + everyMs : nextSlot(everyMs, offset, now);
}

function nextSlot(everyMs: number, offset: number, now: number): number {
  return nextDueAt({ everyMs }, now - (now % everyMs) + offset - everyMs, now)!;
}

/**
 * When the next run of a pattern is due after an upsert. Applications upsert at each start, which must neither drop a run
 * that fell into their restart, nor repeat one that has started since BullMQ computed `byPattern` at `calledAt`.
 */
function patternDueAt(
  { pattern, tz, startDate = 0 }: RepeatableOptions,
  byPattern: number,
  old: StoredScheduler | undefined,
  calledAt: number,
  now: number,
): number {
  if (!old?.isPending || old.fields.pattern !== pattern || old.fields.tz !== tz) return byPattern;
  const isOverdue = old.nextAt <= calledAt && startDate <= old.nextAt;
  const { previousAt = 0 } = old;
  // A promoted run starts before it is due, and says nothing about the times before it.
  const hasRun = previousAt <= now ? byPattern <= previousAt : byPattern === previousAt;
  return isOverdue || hasRun ? old.nextAt : byPattern;
}

/**
 * When the next run of an interval is due after an upsert. An unchanged interval keeps its phase. That includes one
 * whose run has started, and is about to advance it. Only an interval that has ended loses its old offset.
 */
function intervalDueAt(
  { every = 0, offset = 0, startDate }: RepeatableOptions,
  old: StoredScheduler | undefined,
  now: number,
): number {
  if (old?.fields.every === every) {
    if (old.isPending) return old.nextAt;
    const { limit, endDate, offset: oldOffset = 0 } = old.fields;
    const hasEnded = old.runCount >= (limit ?? Number.POSITIVE_INFINITY) || now > (endDate || Number.POSITIVE_INFINITY);
    return afterRun(old.nextAt, every, offset || (hasEnded ? 0 : oldOffset), now);
  }
  if (startDate) return Math.max(startDate, now);
  return offset ? nextSlot(every, offset, now) : now;
}

/**
 * Reads a scheduler for an upsert. If a run has started since the upsert began, this waits until that run's worker has
 * stored the next due time, which only the worker can compute.
 */
async function readAdvanced(
  connection: Connection,
  name: string,
  begunAt: number,
): Promise<StoredScheduler | undefined> {
  for (let polls = 0; ; polls++) {
    const old = await read(connection.send, name);
    const hasJustStarted = old?.isPending === false && begunAt <= old.nextAt && old.nextAt <= connection.clock.now();
    if (!hasJustStarted || polls === advancePollsMax) return old;
    // On a test clock the worker needs no time, and each read gives it a turn.
    if (connection.lease.testClock === undefined) await connection.clock.sleep(advancePollMs);
  }
}

function stringsOf({ fields, data }: Scheduler): Record<string, string> {
  const given = Object.entries({ ...fields, data }).filter(
    ([, value]) => value !== undefined && value !== null && value !== "{}",
  );
  return Object.fromEntries(given.map(([name, value]) => [name, String(value)]));
}

/**
 * Drops the fields that are null or NaN, as the Redis backend does. BullMQ uses both for values that it has not
 * computed.
 */
function withoutNulls<Value>(value: Value): Value {
  return JSON.parse(JSON.stringify(value), (_name, one) => one ?? undefined);
}

/** Builds the methods for job schedulers. The upserts and removals of one scheduler take effect in their call order. */
export function schedulers(connection: Connection): Pick<IQueueBackend, Methods> {
  const { send, sendForJob } = connection;

  /** Stores a scheduler with its next run, unless it has changed since `old` was read. */
  async function plan(
    name: string,
    { fields, data, nextAt, previousAt }: Scheduler,
    runOptions: JobsOptions,
    old: StoredScheduler | undefined,
    now: number,
    isAdvance: boolean,
  ): Promise<ResultOf<"planRun">["value"]> {
    const { endpoint } = await connection.ready();
    const delay = Math.max(0, nextAt - now);
    const opts = withoutNulls({
      ...runOptions,
      jobId: runKeyOf(name, nextAt),
      delay,
      ...(fields.pattern && { prevMillis: nextAt }),
    });
    const job = recordOf(
      { name: fields.name, data, opts, timestamp: now, repeatJobKey: name },
      undefined,
      endpoint.group,
      connection.clock.now(),
    );
    return (
      await (isAdvance ? sendForJob : send)(
        "planRun",
        {
          name,
          ifRun: old?.runId,
          ifPending: old?.isPending === true,
          nextAt,
          adapter: { ...fields, previousAt },
          isAdvance,
        },
        [job],
      )
    ).value;
  }

  const methods: Pick<IQueueBackend, Methods> = {
    async addJobScheduler(id, byPattern, data, templateOptions, given, runOptions) {
      const name = checkedScheduleName(String(id));
      const repeat = {
        ...given,
        offset: durationOf("offset", given.offset ?? 0),
        ...(given.every && { every: durationOf("every", given.every, 1) }),
      };
      const { every = 0 } = repeat;
      const { timestamp: calledAt = connection.clock.now() } = runOptions;
      // BullMQ takes its timestamp after it has computed `byPattern`, which may have passed by then.
      const begunAt = every ? calledAt : Math.min(calledAt, byPattern);
      let old = await readAdvanced(connection, name, begunAt);
      for (let takenSlots = 0; ;) {
        const now = connection.clock.now();
        const dueAt = every
          ? intervalDueAt(repeat, old, now)
          : patternDueAt(repeat, clampedInteger("the next time", byPattern), old, calledAt, now);
        // An earlier run may already have the job ID for this time. Redis would overwrite that job. Here the new run
        // moves instead, by one interval or, for a pattern, by one millisecond.
        const nextAt = dueAt + takenSlots * (every || 1);
        const offset = repeat.offset || (old?.isPending ? (old.fields.offset ?? 0) : every && nextAt % every);
        const fields = { ...repeat, offset, ic: old?.fields.ic ?? 1, opts: JSON.stringify(templateOptions) };
        const previousAt = old?.isPending === false ? old.nextAt : old?.previousAt;
        const outcome = await plan(name, { fields, data, nextAt, previousAt }, runOptions, old, now, false);
        if (outcome === "planned") return [runKeyOf(name, nextAt), Math.max(0, nextAt - now)];
        if (outcome === "taken" && !every && !old?.isPending)
          throw codedError(-10, "Cannot create job scheduler iteration - job ID already exists. addJobScheduler");
        takenSlots = outcome === "taken" ? takenSlots + 1 : 0;
        if (outcome === "changed") old = await readAdvanced(connection, name, begunAt);
      }
    },

    async updateJobSchedulerNextMillis(name, byPattern, _data, runOptions, startedId) {
      const now = connection.clock.now();
      const old = await read(sendForJob, name);
      // A retried or stalled run starts more than once, and must advance the scheduler only the first time.
      if (old === undefined || (old.runKey !== startedId && runKeyOf(name, old.nextAt) !== startedId)) return null;
      const { every, offset = 0, ic } = old.fields;
      const nextAt = every ? afterRun(old.nextAt, every, offset, now) : clampedInteger("the next time", byPattern);
      const outcome = await plan(
        name,
        { fields: { ...old.fields, ic: ic + 1 }, data: old.data, nextAt, previousAt: old.nextAt },
        runOptions,
        old,
        now,
        true,
      );
      return outcome === "planned" ? runKeyOf(name, nextAt) : null;
    },

    removeJobScheduler: async (name) => ((await send("removeSchedule", { name })).value ? 0 : 1),
    isJobScheduler: async (name) => (await read(send, name)) !== undefined,
    getJobSchedulersCount: () => countSchedules(send),

    async getJobScheduler(name) {
      const scheduler = await read(send, name);
      return scheduler === undefined
        ? [null, null]
        : [Object.entries(stringsOf(scheduler)).flat(), String(scheduler.nextAt)];
    },

    async getJobSchedulerData(name) {
      const scheduler = await read(send, name);
      return scheduler === undefined ? {} : stringsOf(scheduler);
    },

    async getJobSchedulersRange(start, end, isAscending) {
      const { items } = await readScheduleRange(send, rangeOf(start, end, !isAscending));
      return items.flatMap(({ name, nextAt }) => [name, String(nextAt)]);
    },
  };

  // An upsert reads before it writes, so a later change of the same scheduler could overtake it.
  const orders = new Map<string, CallOrder>();
  function inOrder<Args extends [name: string, ...rest: unknown[]], Value>(
    method: (...args: Args) => Promise<Value>,
  ): (...args: Args) => Promise<Value> {
    return (...args) => {
      const name = String(args[0]);
      const order = orders.getOrInsertComputed(name, () => new CallOrder(connection));
      return order
        .of(
          "alone",
          method,
        )(...args)
        .finally(() => order.isIdle && orders.get(name) === order && orders.delete(name));
    };
  }

  return {
    ...methods,
    addJobScheduler: inOrder(methods.addJobScheduler),
    removeJobScheduler: inOrder(methods.removeJobScheduler),
  };
}
