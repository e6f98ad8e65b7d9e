/** The calls of which programs consist. */
import type { Job, JobsOptions, WorkerOptions } from "bullmq";
import { hourMs } from "../clock.ts";
import { type Data, dedupeIds, type Side, states, viewOf } from "../side.ts";
import type { Draw, NewJob, NewScheduler } from "./draw.ts";
import { checkStalled, expireLock, failure, fetchByHand, followData, token, workOff } from "./work.ts";

/** One kind of call. */
export interface CallKind<Args> {
  /** How often it is drawn, compared with the others. */
  readonly weight: number;
  draw(draw: Draw): Args;
  /** @param job - the job at the place `args.job`. A call whose place is empty is left out */
  run(side: Side, args: Args, job: Job<Data, unknown>): Promise<unknown>;
}

function kind<Args>(weight: number, draw: CallKind<Args>["draw"], run: CallKind<Args>["run"]): CallKind<Args> {
  return { weight, draw, run };
}

const none = (): Record<never, never> => ({});

function optionsOf({ opts, isBackdated }: NewJob): JobsOptions {
  return isBackdated ? { ...opts, timestamp: Date.now() - hourMs } : opts;
}

async function upsert({ queue, clock }: Side, { id, repeat, template }: NewScheduler): Promise<unknown> {
  const { startHour, endHour, ...rule } = repeat;
  const dateOf = (hour: number): number => clock.startOf(hour) + 120_000 + 10_000 * Number(id.slice(1));
  const dates = {
    ...(startHour !== undefined && { startDate: dateOf(startHour) }),
    ...(endHour !== undefined && { endDate: dateOf(endHour) }),
  };
  const job = await queue.upsertJobScheduler(id, { ...rule, ...dates }, template);
  return job && viewOf(job);
}

const adding = {
  add: kind(
    24,
    (draw): NewJob => {
      const job = draw.job();
      return { ...job, ...draw.maybe(job.opts.deduplication ? 0 : 10, { isBackdated: true }) };
    },
    async ({ queue }, job) => viewOf(await queue.add(job.name, job.data, optionsOf(job))),
  ),
  addBulk: kind(
    4,
    (draw) => ({ jobs: draw.repeat(1, 4, () => draw.job()) }),
    async ({ queue }, { jobs }) => (await queue.addBulk(jobs)).map(viewOf),
  ),
  upsertScheduler: kind(3, (draw) => draw.scheduler(), upsert),
  removeScheduler: kind(
    0.7,
    (draw) => ({ id: draw.pick(["s0", "s1"]) }),
    ({ queue }, { id }) => queue.removeJobScheduler(id),
  ),
};

const working = {
  fetch: kind(12, none, async (side) => {
    const job = await fetchByHand(side);
    return job && viewOf(job);
  }),
  work: kind(
    4,
    (draw): { options: Partial<WorkerOptions> } => ({
      options: {
        ...draw.maybe(25, { limiter: { max: draw.pick([1, 3]), duration: 2 * hourMs } }),
        ...draw.maybe(20, { removeOnComplete: { count: 2 }, removeOnFail: { count: 1 } }),
      },
    }),
    (side, { options }) => workOff(side, options, followData),
  ),
  complete: kind(
    6,
    (draw) => ({ ...draw.place("active"), value: draw.pick([null, 0, "", false, "ok", { a: [1] }]) }),
    async (_side, { value }, job) => void (await job.moveToCompleted(value, token, false)),
  ),
  fail: kind(
    7,
    (draw) => ({ ...draw.place("active"), isFinal: draw.oneIn(5) }),
    async (_side, { isFinal }, job) => void (await job.moveToFailed(failure("no", isFinal), token)),
  ),
  moveToDelayed: kind(
    1,
    (draw) => ({ ...draw.place("active"), hours: draw.pick([0, 1, 7]) }),
    (_side, { hours }, job) => job.moveToDelayed(Date.now() + hours * hourMs, token),
  ),
  moveToWait: kind(
    1,
    (draw) => draw.place("active"),
    async (_side, _args, job) => ({ leftMs: await job.moveToWait(token) }),
  ),
  wrongToken: kind(
    0.5,
    (draw) => draw.place("active"),
    (_side, _args, job) => job.moveToCompleted(1, "wrong", false),
  ),
  stall: kind(
    1.5,
    (draw) => draw.place("active"),
    (side, _args, job) => expireLock(job).then(() => checkStalled(side)),
  ),
};

const changingJobs = {
  promote: kind(
    2,
    (draw) => draw.place("delayed"),
    (_side, _args, job) => job.promote(),
  ),
  changeDelay: kind(
    2,
    (draw) => ({ ...draw.place("delayed"), hours: draw.pick([0, 1, 4, 90]) }),
    (_side, { hours }, job) => job.changeDelay(hours * hourMs),
  ),
  changePriority: kind(
    2,
    (draw) => {
      const to: { priority?: number; lifo?: boolean } = {
        ...draw.maybe(85, { priority: draw.pick([0, 1, 2]) }),
        ...draw.maybe(25, { lifo: true }),
      };
      return { ...draw.place("waiting", "prioritized", "delayed"), to };
    },
    (_side, { to }, job) => job.changePriority(to),
  ),
  retry: kind(
    2,
    (draw) => ({
      ...draw.place("failed", "failed", "completed"),
      options: draw.maybe(30, { resetAttemptsMade: true }),
    }),
    (_side, { job: [state], options }, job) => job.retry(state === "completed" ? state : "failed", options),
  ),
  remove: kind(
    2,
    (draw) => draw.place(),
    ({ queue }, _args, job) => queue.remove(job.id!),
  ),
  updateData: kind(
    1,
    (draw) => ({ ...draw.place(), data: draw.data() }),
    (_side, { data }, job) => job.updateData(data),
  ),
  updateProgress: kind(
    1,
    (draw) => ({ ...draw.place(), value: draw.pick([50, "half", { a: 1 }, true]) }),
    (_side, { value }, job) => job.updateProgress(value),
  ),
  log: kind(
    1,
    (draw) => ({ ...draw.place(), range: draw.range(), keep: draw.pick([0, 1, null, null, null, null]) }),
    async ({ queue }, { range, keep }, job) => {
      const counts = [await job.log("one"), await job.log("two")];
      if (keep !== null) await job.clearLogs(keep);
      return [counts, await queue.getJobLogs(job.id!, ...range)];
    },
  ),
  removeOwnDedupeKey: kind(
    0.5,
    (draw) => draw.place(),
    (_side, _args, job) => job.removeDeduplicationKey(),
  ),
};

const changingQueue = {
  promoteJobs: kind(0.7, none, ({ queue }) => queue.promoteJobs()),
  retryJobs: kind(
    1,
    (draw) => ({ state: draw.pick(["failed", "failed", "completed"]), ...draw.maybe(30, { count: 1 }) }),
    ({ queue }, options) => queue.retryJobs(options),
  ),
  clean: kind(
    2,
    (draw) => ({
      hours: draw.pick([0, 0, 2, 20]),
      limit: draw.pick([0, 0, 1, 2, 1_000]),
      state: draw.pick(["completed", "completed", "failed", "wait", "delayed", "prioritized", "active", "paused"]),
    }),
    async ({ queue }, { hours, limit, state }) => ({ ids: await queue.clean(hours * hourMs, limit, state) }),
  ),
  drain: kind(
    0.5,
    (draw) => ({ withDelayed: draw.oneIn(2) }),
    ({ queue }, { withDelayed }) => queue.drain(withDelayed),
  ),
  pause: kind(0.8, none, ({ queue }) => queue.pause()),
  resume: kind(2, none, ({ queue }) => queue.resume()),
  concurrency: kind(
    1,
    (draw) => ({ limit: draw.pick([1, 3, 0, 0]) }),
    ({ queue }, { limit }) => (limit > 0 ? queue.setGlobalConcurrency(limit) : queue.removeGlobalConcurrency()),
  ),
  globalRateLimit: kind(
    1.5,
    (draw) => ({ max: draw.pick([1, 3, 0]), hours: draw.pick([2, 5]) }),
    ({ queue }, { max, hours }) =>
      max > 0 ? queue.setGlobalRateLimit(max, hours * hourMs) : queue.removeGlobalRateLimit(),
  ),
  rateLimit: kind(
    0.7,
    (draw) => ({ hours: draw.pick([2, 4, 0]) }),
    ({ queue }, { hours }) => (hours > 0 ? queue.rateLimit(hours * hourMs) : queue.removeRateLimitKey()),
  ),
  removeDedupeKey: kind(
    0.5,
    (draw) => ({ id: draw.pick(dedupeIds) }),
    ({ queue }, { id }) => queue.removeDeduplicationKey(id),
  ),
  obliterate: kind(
    0.15,
    (draw) => ({ force: draw.oneIn(2) }),
    ({ queue }, { force }) => queue.obliterate({ force }),
  ),
};

const reading = {
  getJobs: kind(
    2,
    (draw) => ({
      types: [draw.pick([...states, "wait"]), ...draw.repeat(0, 1, () => draw.pick(states))],
      range: draw.range(),
    }),
    async ({ queue }, { types, range }) => ({ ids: (await queue.getJobs(types, ...range)).map(({ id }) => id) }),
  ),
  getState: kind(
    1.5,
    (draw) => draw.place(),
    (_side, _args, job) =>
      Promise.all([
        job.getState(),
        job.isWaiting(),
        job.isDelayed(),
        job.isActive(),
        job.isCompleted(),
        job.isFailed(),
      ]),
  ),
  getCounts: kind(
    1.5,
    (draw) => ({ hours: draw.pick([0, 2, 11]) }),
    async ({ queue }, { hours }) => ({
      counts: await queue.getJobCounts(),
      pending: await queue.count(),
      byPriority: await queue.getCountsPerPriority([0, 1, 2, 3]),
      dueSoon: await queue.getDelayedCount(Date.now() + (hours + 0.5) * hourMs),
      isMaxed: await queue.isMaxed(),
      schedulers: await queue.getJobSchedulersCount(),
      limit: { leftMs: await queue.getRateLimitTtl() },
      exported: await queue.exportPrometheusMetrics(),
    }),
  ),
};

/** By name. The sides share a clock, so `pass` does nothing on either: whoever runs the program moves that clock. */
export const callKinds = {
  ...adding,
  ...working,
  ...changingJobs,
  ...changingQueue,
  ...reading,
  pass: kind(
    7,
    (draw) => ({ hours: draw.pick([1, 1, 2, 3, 5, 12, 61]) as number }),
    async () => {},
  ),
};
