/**
 * Time slices for the application's code. Handlers that run back to back block the event loop, so the peer can't answer
 * liveness probes. After `sliceMs`, the next handler therefore waits until the event loop has turned.
 *
 * Detecting a turn takes a `setImmediate`, which is too costly for each message. So a slice is started only once
 * handlers have accumulated `untimedMs` of running time.
 *
 * Slices can't make room for reads when other code blocks the event loop. Each turn then reads one socket receive
 * buffer per sender, which on Linux starts at 128 KiB (`net.ipv4.tcp_rmem`).
 */
import { Queue } from "../../../protocol/core/collections/queue.ts";
import type { PeerRunner } from "../runner.ts";

/**
 * The length of a slice. It is far below a probe's timeout, and long enough that the event loop turns between slices
 * cost less than 1 % of the time.
 */
export const sliceMs = 10;
/** Handlers may take this long in total before a slice begins. */
const untimedMs = 2;
/**
 * With a fixed slice, each turn would read more small messages than it delivers, even to a trivial handler, and the
 * backlog would keep the garbage collector busy. So each call extends its slice by this much, up to `sliceMaxMs`.
 */
const perCallMs = 0.02;
const sliceMaxMs = 50;
/**
 * A process that competes for a CPU spends most of a slice preempted, and its next turn may be seconds away. So after
 * a turn that took this long outside of handlers, a slice lasts for {@link sliceMaxMs} of CPU time. Handlers can
 * also block without computing, so they get half of that turn's time at most.
 */
const slowTurnMs = 200;
/** If handlers block for this long, one event loop turn cannot read all waiting input, so they pause for longer. */
const stallMs = 100;

/**
 * Runs one peer's tasks in FIFO order, and yields to the event loop when a slice is used up. It is `idle` without
 * tasks, `stepping` through them, or `paused` until the next turn. In virtual time there is no clock, and a slice never
 * ends.
 */
export class HandlerSlices {
  readonly #host: { readonly runner: PeerRunner | undefined };
  readonly #tasks = new Queue<() => void>();
  /** `stepping`: the next step is a pending microtask. `paused`: it follows the next turn of the event loop. */
  #state: "idle" | "stepping" | "paused" = "idle";
  #checkedAt = 0;
  /** The time in handlers since a slice began or ended. */
  #handlersMs = 0;
  /** Time spent outside of handlers during the last slice's turn of the event loop. */
  #othersMs = 0;
  /** CPU time at the start of the slice. Measured only after a slow turn. */
  #cpuMs: number | undefined;
  /** Undefined if the event loop has turned since the last slice began. */
  #sliceBegunAt: number | undefined;
  #sliceMs = sliceMs;
  #isUnlimited = false;
  #isCalling = false;
  /** The turn that ends the current slice. */
  #turn: Promise<void> | undefined;

  constructor(host: { readonly runner: PeerRunner | undefined }) {
    this.#host = host;
  }

  /** False in virtual time, where handlers take no time. */
  get hasClock(): boolean {
    return this.#host.runner?.monotonicMs !== undefined;
  }

  /** Monotonic time in milliseconds. Always 0 in virtual time. */
  get now(): number {
    return this.#host.runner?.monotonicMs?.() ?? 0;
  }

  /** The time of the last check, which precedes each task. Reading it saves a call of the clock. */
  get checkedAt(): number {
    return this.#checkedAt;
  }

  /** Suspends time slicing while the backlog exceeds its limits. Safe to call during a core input. */
  setUnlimited(isUnlimited: boolean): void {
    this.#isUnlimited = isUnlimited;
    if (isUnlimited && this.#state === "paused") this.#stepSoon(false);
  }

  /** Marks the start and the end of a task's handler calls, which run in microtasks and so block the event loop. */
  setCalling(isCalling: boolean): void {
    this.#isCalling = isCalling;
  }

  /** Uses up the slice, so that the next handler waits for a turn of the event loop. */
  cutShort(): void {
    if (!this.hasClock) return;
    if (this.#sliceBegunAt === undefined) this.#beginSlice(this.now);
    this.#sliceMs = 0;
    this.#cpuMs = undefined;
  }

  /** See `PeerRunner.markActive`. */
  markActive(): void {
    this.#host.runner?.markActive?.();
  }

  /** Whether tasks wait for the next turn of the event loop. */
  get isPaused(): boolean {
    return this.#state === "paused";
  }

  /**
   * Whether the slice is used up. Call it between two handlers: the time since the last call counts as handler time.
   */
  isOver(): boolean {
    return this.#check(true);
  }

  /**
   * Like {@link isOver}, but ignores {@link setUnlimited}: a producer must yield even then. @returns the turn to await
   */
  turnIfOver(): Promise<void> | undefined {
    return this.#check(true, false) ? this.#turn : undefined;
  }

  /**
   * Runs a task after the current code, and after earlier tasks, in a slice that has time left. Each task gets a
   * microtask of its own, so the time of an async function that it resumes is counted before the next task.
   */
  run(task: () => void): void {
    this.#tasks.push(task);
    if (this.#state === "idle") this.#stepSoon(false);
  }

  /**
   * Resolves a promise at once, if no task is queued and the slice has time left.
   *
   * @returns false if the caller must use {@link run} instead
   */
  tryResume<Value>(resolve: (value: Value) => void, value: Value): boolean {
    const { hasClock } = this;
    if (hasClock && (this.#state !== "idle" || this.#check(false))) return false;
    resolve(value);
    if (hasClock) this.#stepSoon(true);
    return true;
  }

  readonly #step = (followsTask: boolean): void => {
    const isOver = this.#check(followsTask);
    if (this.#tasks.size === 0) this.#state = "idle";
    else if (isOver) this.#state = "paused";
    else {
      try {
        this.#tasks.shift()!();
      } finally {
        this.#stepSoon(true);
      }
    }
  };

  #stepSoon(followsTask: boolean): void {
    this.#state = "stepping";
    void Promise.resolve(followsTask).then(this.#step);
  }

  #check(wasBusy: boolean, isUnlimited: boolean = this.#isUnlimited): boolean {
    const now = this.#host.runner?.monotonicMs?.();
    if (now === undefined) return false;
    if (wasBusy) this.#handlersMs += now - this.#checkedAt;
    this.#checkedAt = now;
    if (this.#sliceBegunAt !== undefined) {
      if (now - this.#sliceBegunAt >= this.#sliceMs) return !isUnlimited && !this.#wasPreempted();
      this.#sliceMs = Math.min(sliceMaxMs, this.#sliceMs + perCallMs);
      return false;
    }
    if (this.#handlersMs < untimedMs) return false;
    // If a long handler were followed by a fresh slice, a second one could run and double the stall. So its time counts
    // against the new slice. This applies only to queued handlers: other callers may just have been idle.
    const hasBlocked = this.#isCalling || this.#state === "stepping";
    const usedMs = hasBlocked && this.#handlersMs >= sliceMs ? this.#handlersMs : 0;
    this.#beginSlice(now, usedMs);
    return usedMs > 0 && !isUnlimited;
  }

  #wasPreempted(): boolean {
    if (this.#cpuMs === undefined || 2 * this.#handlersMs >= this.#othersMs) return false;
    return this.#host.runner!.cpuMs!() - this.#cpuMs < sliceMaxMs;
  }

  /** @param usedMs - the time that handlers have already had */
  #beginSlice(now: number, usedMs = 0): void {
    const runner = this.#host.runner!;
    const begunAt = now - usedMs;
    this.#handlersMs = usedMs;
    this.#cpuMs = this.#othersMs >= slowTurnMs ? runner.cpuMs?.() : undefined;
    this.#sliceBegunAt = begunAt;
    this.#sliceMs = sliceMs;
    this.#turn = runner.nextTurn();
    void this.#turn.then(() => {
      this.#othersMs = runner.monotonicMs!() - begunAt - this.#handlersMs;
      // Pause for reads only if handlers caused the stall. If other work makes turns long, pausing would starve them.
      if (this.#handlersMs < Math.max(stallMs, this.#othersMs) || runner.readBreak === undefined) this.#endSlice();
      else {
        this.#turn = runner.readBreak(this.#handlersMs);
        void this.#turn.then(() => this.#endSlice());
      }
    });
  }

  #endSlice(): void {
    this.#handlersMs = 0;
    this.#sliceBegunAt = undefined;
    if (this.#state !== "paused") return;
    this.#beginSlice(this.#host.runner!.monotonicMs!());
    this.#state = "stepping";
    this.#step(false);
  }
}
