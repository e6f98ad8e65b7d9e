/**
 * Runs responders and workers in `HandlerQueue` order, and sheds requests that would time out while queued. The
 * queueing delay is estimated from how long each handler has blocked the event loop before.
 */
import type { QueuedCall } from "../scheduling/handler-queue.ts";
import type { Schedule } from "../scheduling/schedule.ts";

/** A wait of up to about one slice is normal, and never causes load shedding. */
const negligibleWaitMs = 10;
/** Microtasks to wait after starting an async handler, so that work after its first `await`s is measured too. */
const microtasksBetween = 4;
/**
 * Waiting between handlers costs one socket write per reply. So handlers that take less than this on average are
 * started in groups, without a wait.
 */
const cheapMs = 0.25;
const cheapCallsMin = 32;
/** The share of a caller's timeout that may be spent here. The rest is for the network, and for estimation errors. */
const timeoutShare = 0.9;
/**
 * A queue that has not emptied for this long is a standing queue, which adds delay but no throughput (Nichols and
 * Jacobson, *Controlling queue delay*, 2012). This limit is below the default timeout, so that the queue drains before
 * callers give up.
 */
const burstMaxMs = 25_000;
/** The longest wait in such a standing queue. */
const standingWaitMaxMs = 1_000;
/** These limits bound the queue's memory. They equal the limits for a dispatcher's unfinished jobs. */
const tasksMax = 100_000;
const tasksMaxBytes = 268_435_456;
/**
 * The moving average of a handler's cost spans about this many calls, or `meanSpanMs` of running time. With a shorter
 * span, one slow call could cause a whole burst to be rejected.
 */
const meanCalls = 256;
const meanSpanMs = 500;

/** How long one handler blocks the event loop. */
export class HandlerCost {
  /** Number of queued tasks for this handler. */
  waiting = 0;
  #sumMs = 0;
  /** Starts above 0 to dampen the first call, which is often slow because it loads and compiles code. */
  #calls = 4;

  get meanMs(): number {
    return this.#sumMs / this.#calls;
  }

  get isCheap(): boolean {
    return this.#calls > cheapCallsMin && this.meanMs < cheapMs;
  }

  add(tookMs: number): void {
    const weight = this.#calls > meanCalls || this.#sumMs > meanSpanMs ? 0.5 : 1;
    this.#sumMs = weight * this.#sumMs + tookMs;
    this.#calls = weight * this.#calls + 1;
  }
}

/** One call of a handler. */
export interface Task {
  readonly cost: HandlerCost;
  readonly bytes: number;
  /** The caller's timeout. If undefined, the task is exempt from load shedding. */
  readonly timeoutMs: number | undefined;
  /** Starts the task. @returns `async` if it continues in microtasks; `skipped` if no handler was called */
  begin(): "done" | "async" | "skipped";
  /**
   * Called in place of `begin` if the answer would come too late.
   *
   * @param isStanding - whether the queue has not emptied for longer than any burst lasts
   */
  refuse(isStanding: boolean): void;
}

/** A task in the queue. */
export interface QueuedTask extends QueuedCall {
  /** Undefined while the place is only reserved, and once the task has left the queue. */
  task: Task | undefined;
  addedAt: number;
  group: HandlerCost | undefined;
  hasMore: boolean;
}

/**
 * Admission control for handlers. A queue position is reserved when a request arrives, and gets its task after routing.
 * Each task is then started, refused or removed. A refused task has never started, so its caller can safely reroute it.
 */
export class RunQueue {
  readonly #schedule: Schedule;
  readonly #reserved = new Map<object, QueuedTask>();
  /** Number of waiting tasks, excluding reservations and removed tasks. */
  #size = 0;
  #bytes = 0;
  /** The expected wait of a new task: the sum of the mean costs of all waiting ones. */
  #waitMs = 0;
  /** When tasks began to pile up because a time slice ran out. Reset when the queue empties. */
  #backlogSince: number | undefined;

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /**
   * Reserves a position for a request that has not been routed yet, to keep arrival order. Safe during a core input.
   *
   * @param onTurn - called when the position is reached, as the last chance to {@link add} its task
   */
  reserve(request: object, sender: string, onTurn: () => void): void {
    this.#reserved.set(request, this.#push({ request, sender, onTurn }));
  }

  /**
   * Adds a task, or refuses it at once. The task takes the position that was reserved for its request, unless the queue
   * has already passed that position.
   */
  add(task: Task, request?: object): QueuedTask | undefined {
    const now = this.#now();
    if (this.#size > 0 && this.#schedule.slices.isPaused) this.#backlogSince ??= now;
    if (this.#isFullFor(task, now)) {
      task.refuse(this.#isStanding(now));
      return undefined;
    }
    const queued = (request && this.#reserved.get(request)) ?? this.#push();
    queued.task = task;
    queued.addedAt = now;
    queued.group = task.cost.isCheap ? task.cost : undefined;
    this.#count(task, 1);
    return queued;
  }

  /** Takes a task out, unless it has begun. */
  remove(queued: QueuedTask): void {
    if (queued.task !== undefined) this.#count(queued.task, -1);
    queued.task = undefined;
    if (this.#size === 0) this.#backlogSince = undefined;
  }

  #isFullFor({ timeoutMs, cost, bytes }: Task, now: number): boolean {
    if (timeoutMs === undefined) return false;
    if (this.#size >= tasksMax || this.#bytes + bytes > tasksMaxBytes) return true;
    if (this.#backlogSince === undefined || this.#waitMs <= negligibleWaitMs) return false;
    if (this.#isStanding(now) && this.#waitMs > standingWaitMaxMs) return true;
    // Count the handler's cost twice, because the request may have waited in its socket while another one ran.
    return this.#waitMs + 2 * cost.meanMs > timeoutShare * timeoutMs;
  }

  #isStanding(now: number): boolean {
    return this.#backlogSince !== undefined && now - this.#backlogSince > burstMaxMs;
  }

  #count({ cost, bytes }: Task, step: 1 | -1): void {
    cost.waiting += step;
    this.#size += step;
    this.#bytes += step * bytes;
    this.#waitMs = this.#size === 0 ? 0 : this.#waitMs + step * cost.meanMs;
  }

  /** The monotonic time. It is always 0 in virtual time, where handlers take no time and no call waits. */
  #now(): number {
    return this.#schedule.runner.monotonicMs?.() ?? 0;
  }

  #push(reservation?: { readonly request: object; readonly sender: string; onTurn(): void }): QueuedTask {
    let cost: HandlerCost | undefined;
    let startedAt = 0;
    const queued: QueuedTask = {
      sender: reservation?.sender,
      mayPass: true,
      bytes: 0,
      group: undefined,
      hasMore: false,
      task: undefined,
      addedAt: 0,
      run: () => {
        reservation?.onTurn();
        cost = queued.task?.cost;
        startedAt = this.#now();
        const outcome = this.#begin(queued, startedAt);
        if (outcome === "skipped") cost = undefined;
        // If the handler was replaced meanwhile, the request has just been rerouted, and has a new task at this
        // position.
        queued.hasMore = queued.task !== undefined;
        if (reservation !== undefined && !queued.hasMore) this.#reserved.delete(reservation.request);
        return outcome === "async" ? microtasksBetween : 0;
      },
      settle: () => void (cost && this.#measure(cost, this.#now() - startedAt)),
    };
    this.#schedule.queue.push(queued);
    return queued;
  }

  #begin(queued: QueuedTask, now: number): ReturnType<Task["begin"]> {
    const { task, addedAt } = queued;
    this.remove(queued);
    if (task === undefined || this.#schedule.isEnded) return "skipped";
    const { timeoutMs = Number.POSITIVE_INFINITY, cost } = task;
    const waitedMs = now - addedAt;
    if (waitedMs <= negligibleWaitMs || waitedMs + cost.meanMs <= timeoutShare * timeoutMs) return task.begin();
    task.refuse(this.#isStanding(now));
    return "skipped";
  }

  #measure(cost: HandlerCost, tookMs: number): void {
    const beforeMs = cost.meanMs;
    cost.add(tookMs);
    this.#waitMs += cost.waiting * (cost.meanMs - beforeMs);
  }
}
