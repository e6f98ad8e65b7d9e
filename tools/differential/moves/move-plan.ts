/** Draws what happens to a queue after its program: where it moves, what runs there already, and what is killed. */
import type { Draw, NewScheduler } from "../calls/draw.ts";
import type { Call } from "../calls/program.ts";
import type { Setback } from "./setbacks.ts";

/** A new queue on one of the backends, or the queue on which the route began. */
export type Stop = "redis" | "hearsay" | "back";

/** The moves of one run. */
export interface MovePlan {
  /** The program runs on the first stop. */
  readonly route: readonly Stop[];
  /** Whether the active jobs have lost their worker. Otherwise it completes them before the move. */
  readonly killsWorker: boolean;
  /** The calls of an application that runs on the second stop before the move arrives. */
  readonly overlap: readonly Call[];
  /** Each move is first killed after these numbers of requests to the backends, and is then repeated. */
  readonly kills: readonly number[];
  /** These come before the kills. */
  readonly setbacks?: readonly Setback[];
  /** Redis evicts the pending job with this index, if the route begins there. The index wraps around. */
  readonly evicts?: number;
}

const routes: readonly (readonly Stop[])[] = [
  ["redis", "hearsay"],
  ["redis", "hearsay"],
  ["hearsay", "redis"],
  ["redis", "hearsay", "redis"],
  ["redis", "hearsay", "back"],
];

/** Draws the moves that follow a program. */
export function drawMove(draw: Draw, program: readonly Call[]): MovePlan {
  const application = draw.pick(["none", "producers", "producers", "workers", "workers"]);
  return {
    route: draw.pick(routes),
    killsWorker: draw.oneIn(2),
    overlap: application === "none" ? [] : drawOverlap(draw, program, application === "workers"),
    kills: draw.repeat(0, 3, () => draw.between(1, draw.pick([60, 150, 400]))),
    setbacks: draw.repeat(
      0,
      2,
      (): Setback =>
        draw.oneIn(2) ? ["full", draw.between(0, 6)] : ["error", draw.between(1, draw.pick([60, 150, 400]))],
    ),
    ...(draw.oneIn(4) && { evicts: draw.between(0, 20) }),
  };
}

/**
 * The application upserts its schedulers, as at each start, and then adds jobs while time passes.
 *
 * No move can undo what the target has done without knowing the source. So the target sees each ID at most once, or it
 * could drop a job that one queue would have kept. With workers it sees none, or it could run a duplicate.
 */
function drawOverlap(draw: Draw, program: readonly Call[], hasWorkers: boolean): Call[] {
  const ids = new Set<string>();
  const isFirstUse = (id: string | undefined): boolean =>
    !hasWorkers && id !== undefined && ids.size < ids.add(id).size;
  function add(): Call {
    const { opts: drawn, ...job } = draw.job();
    const { jobId, deduplication = draw.job().opts.deduplication ?? draw.job().opts.deduplication, ...opts } = drawn;
    if (isFirstUse(deduplication?.id)) return ["add", { ...job, opts: { ...opts, deduplication: deduplication! } }];
    return ["add", { ...job, opts: { ...opts, ...(isFirstUse(jobId) && { jobId: jobId! }) } }];
  }
  const pass = (): Call => ["pass", { hours: draw.pick([1, 1, 2, 3, 5, 12]) }];
  const work = (): Call => ["work", { options: {} }];
  const upserts = [0, 1].map((index): Call => ["upsertScheduler", drawUpsert(draw, program, index, hasWorkers)]);
  const later = draw.repeat(2, 10, () => draw.pick(hasWorkers ? [add, pass, work] : [add, add, add, pass])());
  return hasWorkers ? [...upserts, ...later, work()] : [...upserts.filter(() => !draw.oneIn(3)), ...later];
}

/** Usually the scheduler is the one that the program has left. */
function drawUpsert(draw: Draw, program: readonly Call[], index: number, hasWorkers: boolean): NewScheduler {
  const fresh = draw.scheduler(index);
  const earlier = program.flatMap(([name, args]) => (name === "upsertScheduler" && args.id === fresh.id ? [args] : []));
  const scheduler = draw.oneIn(4) ? fresh : (earlier.at(-1) ?? fresh);
  if (!hasWorkers) return scheduler;
  // An upsert after its end does nothing. And an interval runs at once on the target, which would count toward its limit.
  const { endHour: _endHour, limit, ...repeat } = scheduler.repeat;
  return { ...scheduler, repeat: { ...repeat, ...(limit !== undefined && repeat.pattern !== undefined && { limit }) } };
}
