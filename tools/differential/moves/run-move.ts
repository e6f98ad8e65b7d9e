/**
 * Checks that a move has the result that one queue would have had. That queue is the twin: it gets the same calls, and
 * stays on Redis.
 *
 * 1. A program fills the source, on Redis or on Hearsay. Its active jobs complete, or lose their worker.
 * 2. In most runs, an application starts on the target. It upserts its schedulers, adds jobs, and may run workers.
 * 3. The move has up to two setbacks, neither of which may leave a queue paused.
 * 4. The move is killed up to three times, and then runs to its end. Some routes continue to Redis, or back.
 * 5. The report must be complete, and the pending jobs, schedulers and limits must equal the twin's.
 * 6. Two weeks pass, in which the same jobs must run in the same hours.
 *
 * No move can undo what the target has done without knowing the source. So the application uses each job ID and
 * deduplication ID at most once, and none if it has workers. The runs of intervals before the move are not compared.
 */
import { moveQueue } from "../../../src/integrations/bullmq/index.ts";
import type { Backend } from "../backends.ts";
import { runOnBoth, type Setting, situationOf } from "../calls/pair.ts";
import { type Call, perform } from "../calls/program.ts";
import { type Follower, readHidden, type Situation } from "../calls/situation.ts";
import { checkStalled, expireLock, fetchByHand, token } from "../calls/work.ts";
import { hourMs } from "../clock.ts";
import { type Difference, firstDifference } from "../compare.ts";
import { type Data, type JobView, queueName, type Side, type Snapshot, viewOf } from "../side.ts";
import { backlogOf, type Groups } from "./backlog.ts";
import { killMove, moveOptions } from "./killed-move.ts";
import type { MovePlan } from "./move-plan.ts";
import { setBack } from "./setbacks.ts";

/** The hours after the last move at which a worker comes. */
const laterHours = [0, 1, 2, 3, 4, 5, 7, 10, 15, 20, 30, 60, 90, 210, 330, 335];
/** The low 12 bits of a delayed job's score order the jobs within a millisecond. */
const scoresPerMs = 0x1000;

function labelsOf(jobs: readonly JobView[]): string[] {
  return jobs.map(({ data, name, deferredFailure }) => `${data.n ?? name}${deferredFailure ? " fails" : ""}`).sort();
}

/** Completes all jobs that can start now. @returns them */
async function succeedAll(side: Side): Promise<JobView[]> {
  const ran: JobView[] = [];
  for (let job = await fetchByHand(side); job !== undefined; job = await fetchByHand(side)) {
    ran.push(viewOf(job));
    await job.moveToCompleted(0, token, false);
  }
  return ran;
}

async function liftLimits({ queue }: Side): Promise<void> {
  await queue.resume();
  await queue.removeGlobalRateLimit();
  await queue.removeGlobalConcurrency();
  await queue.removeRateLimitKey();
}

/** One run of the workload `moves`, from the end of its program. */
class MoveRun {
  readonly #setting: Setting;
  readonly #plan: MovePlan;
  readonly #twin: Side;
  /** What the workers of the twin and of the target have run during the overlap. */
  readonly #ran: readonly [JobView[], JobView[]] = [[], []];
  readonly #history: readonly Situation[];
  #hasWorkers: boolean;
  readonly #ignoredHolders = new Set<string>();
  readonly #stalled: JobView[] = [];
  /** All that the twin has had. */
  readonly #followers: Follower[];

  constructor(setting: Setting, plan: MovePlan, twin: Side, history: readonly Situation[]) {
    this.#history = history;
    this.#followers = history.flatMap(({ followers }) => followers);
    this.#setting = setting;
    this.#plan = plan;
    this.#twin = twin;
    this.#hasWorkers = plan.overlap.some(([name]) => name === "work");
  }

  /** Ends the old deployment. The jobs of a killed worker stay active until the move, or the twin's check at that time. */
  async stopWorkers(source: Side): Promise<void> {
    const before = await this.#twin.snapshot();
    this.#stalled.push(...before.active);
    this.#followers.push(...(await readHidden(this.#setting.world.client, this.#twin, before)).followers);
    for (const side of [this.#twin, source]) {
      for (const job of await side.queue.getActive()) {
        this.#setting.world.clock.tick();
        // Redis would take its priority from a stalled job: see `keptPriority`.
        if (this.#plan.killsWorker && !this.#hasWorkers && job.priority === 0) await expireLock(job);
        else await job.moveToCompleted(0, token, false);
      }
      if (!this.#hasWorkers) continue;
      // The twin's workers would start the backlog before the target's can. So the old workers have kept up.
      await liftLimits(side);
      await succeedAll(side);
    }
    await this.#correctOffsets();
  }

  /** Deletes a job's hash in the source, and removes that job from the twin. It is one on which no other depends. */
  async evict(source: Side): Promise<void> {
    const { evicts } = this.#plan;
    if (evicts === undefined || source.backend.address === undefined) return;
    const { waiting, prioritized, delayed } = await this.#twin.snapshot();
    const jobs = [...waiting, ...prioritized, ...delayed].filter((job) => !job.repeatJobKey && !job.deduplicationId);
    const job = jobs[evicts % jobs.length];
    if (job === undefined) return;
    await this.#twin.queue.remove(job.id);
    this.#setting.totals.evictions += await this.#setting.world.client.del(`${source.prefix}:${queueName}:${job.id}`);
  }

  /** Runs the new deployment on the target, and on the twin. */
  async overlap(target: Side): Promise<void> {
    const { clock } = this.#setting.world;
    let hoursLeft = this.#plan.overlap.reduce((sum, [name, args]) => sum + (name === "pass" ? args.hours : 0), 0);
    for (const call of this.#plan.overlap) {
      if (call[0] === "pass") hoursLeft -= call[1].hours;
      if (call[0] === "work" && !this.#hasWorkers) continue;
      clock.tick();
      const situation = await situationOf(this.#setting, this.#twin, await this.#twin.snapshot(), call, this.#history);
      if (
        situation === undefined ||
        this.#setting.rules.some((rule) => rule.skipsOnTarget?.(situation, this.#history, hoursLeft * hourMs))
      ) {
        this.#setting.totals.leftOut++;
        // Without a scheduler of the twin, the target's workers would miss its runs.
        if (call[0] === "upsertScheduler") this.#hasWorkers = false;
        continue;
      }
      if (call[0] === "pass") await clock.pass(call[1].hours);
      else if (call[0] === "work") await this.#work(target);
      else await Promise.all([perform(this.#twin, call), perform(target, call)]);
      if (call[0] === "upsertScheduler") await this.#correctOffsets(situation);
      if (call[0] === "add" && this.#setting.rules.some((rule) => rule.ignoresHolder?.(situation)))
        this.#ignoredHolders.add(call[1].opts.deduplication!.id);
    }
  }

  /** Moves the queue, and compares the result with the twin. */
  async move(source: Side, target: Side, isFirst: boolean): Promise<Omit<Difference, "after"> | undefined> {
    const { totals, world } = this.#setting;
    for (const setback of this.#plan.setbacks ?? []) {
      world.clock.tick();
      totals.setbacks++;
      const found = await setBack(source, target, setback);
      if (found) return found;
    }
    for (const requests of this.#plan.kills) {
      world.clock.tick();
      if (await killMove(source, target, requests)) totals.kills++;
    }
    world.clock.tick();
    await checkStalled(this.#twin);
    const report = await moveQueue(source.queue, target.queue, moveOptions);
    totals.moves++;
    if (isFirst && this.#plan.overlap.length > 0) totals.overlaps++;
    if (!report.isComplete) return { where: "report", wanted: { isComplete: true }, saw: report };
    const found = isFirst && this.#hasWorkers ? await this.#compareOverlapRuns(target) : undefined;
    if (found) return found;
    return this.#compareBacklogs(target);
  }

  /**
   * Removes the limits, and calls the finished move again, as each start of the application does. Then lets two weeks
   * pass, in which each job succeeds, and compares what runs in which hour.
   */
  async compareFuture(emptied: Side, side: Side): Promise<Omit<Difference, "after"> | undefined> {
    const { totals, world } = this.#setting;
    await Promise.all([liftLimits(this.#twin), liftLimits(side)]);
    await moveQueue(emptied.queue, side.queue, moveOptions);
    const changed = await this.#compareBacklogs(side);
    if (changed) return changed;
    for (const hour of await this.#workerHours()) {
      world.clock.tick();
      await world.clock.pass(hour - world.clock.hourOf(Date.now()));
      const [wanted, saw] = await Promise.all([succeedAll(this.#twin), succeedAll(side)]);
      const found = firstDifference(labelsOf(wanted), labelsOf(saw));
      if (found) return { where: "runs", wanted: { hour, ran: found.wanted }, saw: { hour, ran: found.saw } };
      totals.laterRuns += wanted.length;
    }
    return this.#compareBacklogs(side);
  }

  /** The hours of the run at which a worker comes, from now on. */
  async #workerHours(): Promise<number[]> {
    const { rules, world } = this.#setting;
    const twin = await this.#twin.snapshot();
    const hours = laterHours.map((hour) => world.clock.hourOf(Date.now()) + hour);
    for (const job of twin.delayed.slice(twin.overdue)) {
      if (!rules.some((rule) => rule.needsWorkerOnTime?.(job, twin, Date.now()))) continue;
      const score = await world.client.zscore(`${this.#twin.prefix}:${queueName}:delayed`, job.id);
      hours.push(world.clock.hourOf(Number(score) / scoresPerMs));
    }
    return hours.sort((one, other) => one - other);
  }

  async #compareBacklogs(side: Side): Promise<Omit<Difference, "after"> | undefined> {
    const [twin, moved] = await Promise.all([this.#twin.snapshot(), side.snapshot()]);
    const groups = await this.#groupsIn(twin);
    const wanted = backlogOf(this.#twin, twin, groups);
    this.#setting.totals.movedJobs += wanted.due.length + wanted.later.length;
    return firstDifference(wanted, backlogOf(side, moved, groups));
  }

  async #groupsIn(twin: Snapshot): Promise<Groups> {
    const numbersOf = (jobs: readonly { data: Data }[]) => new Set(jobs.map(({ data }) => data.n));
    const pending = [...twin.waiting, ...twin.prioritized, ...twin.delayed];
    const { followers: parked } = await readHidden(this.#setting.world.client, this.#twin, twin);
    return {
      late: numbersOf(this.#plan.overlap.flatMap(([name, args]) => (name === "add" ? [args] : []))),
      stalled: numbersOf(this.#stalled),
      followers: numbersOf(pending.filter(({ id }) => this.#followers.some((follower) => follower.id === id))),
      ignoredHolders: this.#ignoredHolders,
      parked: numbersOf(parked),
      overdueSchedulers: new Set(twin.schedulers.flatMap(({ key, next = 0 }) => (next <= Date.now() ? key : []))),
    };
  }

  async #correctOffsets(upsert?: Situation): Promise<void> {
    const { rules, world } = this.#setting;
    for (const scheduler of await this.#twin.queue.getJobSchedulers()) {
      if (!rules.some((rule) => rule.correctsOffset?.(scheduler, upsert))) continue;
      const { key, next, every } = scheduler;
      await world.client.hset(`${this.#twin.prefix}:${queueName}:repeat:${key}`, "offset", next! % every!);
    }
  }

  async #work(target: Side): Promise<void> {
    const ran = await Promise.all([succeedAll(this.#twin), succeedAll(target)]);
    for (const index of [0, 1] as const) this.#ran[index].push(...ran[index]);
  }

  /**
   * Once the target has caught up, each job and each time of a pattern must have run once. The runs of intervals are
   * left out: the target started them without knowing their phase, which the guide warns of.
   */
  async #compareOverlapRuns(target: Side): Promise<Omit<Difference, "after"> | undefined> {
    this.#setting.world.clock.tick();
    await this.#work(target);
    const [wanted, saw] = this.#ran.map((jobs) => labelsOf(jobs.filter(({ opts }) => !opts.repeat?.every)));
    this.#setting.totals.laterRuns += wanted!.length;
    return firstDifference(wanted, saw, "runs");
  }
}

/** Runs a program on the first stop of a route, and moves its queue along the others. @returns the first difference */
export async function runMove(
  setting: Setting,
  program: readonly Call[],
  plan: MovePlan,
  open: (backend: Backend) => Side,
): Promise<Difference | undefined> {
  const { redis, hearsay } = setting.world;
  const [first, ...stops] = plan.route;
  const [twin, origin] = [open(redis), open(first === "redis" ? redis : hearsay)];
  const history: Situation[] = [];
  const difference = await runOnBoth(setting, program, twin, origin, history);
  if (difference !== undefined) return difference;
  const run = new MoveRun(setting, plan, twin, history);
  await run.stopWorkers(origin);
  await run.evict(origin);
  let [emptied, source] = [origin, origin];
  for (const [index, stop] of stops.entries()) {
    const target = stop === "back" ? origin : open(stop === "redis" ? redis : hearsay);
    if (index === 0) await run.overlap(target);
    const found = await run.move(source, target, index === 0);
    if (found !== undefined) return { after: stop === "back" ? "the move back" : `the move to ${stop}`, ...found };
    [emptied, source] = [source, target];
  }
  const found = await run.compareFuture(emptied, source);
  return found && { after: "the weeks after the move", ...found };
}
