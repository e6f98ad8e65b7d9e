/**
 * CPU cores that processes share, as under a fair scheduler with very short time slices (processor sharing). Each
 * process that has work gets the same share, and at most one core.
 *
 * All these processes are served at the same rate, so one number says how much service each has had. A task ends when
 * this number reaches its finish tag, as in fair queuing (Demers, Keshav, Shenker, SIGCOMM 1989).
 */
import { Heap } from "../../protocol/core/collections/heap.ts";
import { never } from "../../protocol/core/timing/timers.ts";

/** The pending work of one process. Only the machine writes its numeric fields. */
export interface Task {
  /** The finish tag: the task ends when the machine's cumulative service reaches this value. */
  endsAtMs: number;
  /** Orders tasks that end at the same time by their start. */
  order: number;
  place: number;
  /** Called when the work is done. It may start the task again. */
  done(): void;
}

/** The cores of one machine. Times use the event queue's clock, but with fractions of a millisecond. */
export class Machine {
  readonly #cores: number;
  readonly #schedule: (at: number) => void;
  readonly #tasks = new Heap<Task>(
    (a, b) => a.endsAtMs < b.endsAtMs || (a.endsAtMs === b.endsAtMs && a.order < b.order),
  );
  /** The number of competing programs, which always have work. */
  #programs = 0;
  /** The time up to which service has been counted. It may be up to a millisecond ahead of the queue. */
  #clock = 0;
  /** Cumulative service: the CPU time that a task would have received if it had run since the start. */
  #serviceMs = 0;
  #started = 0;
  #scheduledAt = never;

  /** @param schedule - asks for a call of {@link run} at this time */
  constructor(cores: number, schedule: (at: number) => void) {
    this.#cores = cores;
    this.#schedule = schedule;
  }

  /** Starts a task that is not running. Its `done` is never called within this call. */
  start(now: number, task: Task, costMs: number): void {
    this.#advance(now);
    task.endsAtMs = this.#serviceMs + costMs;
    task.order = this.#started++;
    this.#tasks.add(task);
    this.#scheduleNext(now);
  }

  /** Stops a running task. @returns the work that is left, in milliseconds */
  stop(now: number, task: Task): number {
    this.#advance(now);
    this.#tasks.remove(task);
    this.#scheduleNext(now);
    return Math.max(0, task.endsAtMs - this.#serviceMs);
  }

  /** Sets the number of competing CPU-bound programs. */
  setPrograms(now: number, programs: number): void {
    this.#advance(now);
    this.#programs = programs;
    this.#scheduleNext(now);
  }

  /** Ends all tasks that end within this millisecond. */
  run(now: number): void {
    if (now !== this.#scheduledAt) return;
    try {
      for (let at = this.#nextEnd; at < now + 1; at = this.#nextEnd) {
        const task = this.#tasks.remove(this.#tasks.items[0]!);
        this.#clock = at;
        this.#serviceMs = Math.max(this.#serviceMs, task.endsAtMs);
        task.done();
      }
    } finally {
      this.#scheduledAt = never;
      this.#scheduleNext(now);
    }
  }

  /** The slowdown from contention: elapsed milliseconds per millisecond of CPU time. */
  get #stretch(): number {
    return Math.max(1, (this.#tasks.items.length + this.#programs) / this.#cores);
  }

  get #nextEnd(): number {
    const first = this.#tasks.items[0];
    return first === undefined ? never : this.#clock + Math.max(0, first.endsAtMs - this.#serviceMs) * this.#stretch;
  }

  #advance(now: number): void {
    if (now <= this.#clock) return;
    this.#serviceMs = this.#tasks.items.length === 0 ? 0 : this.#serviceMs + (now - this.#clock) / this.#stretch;
    this.#clock = now;
  }

  #scheduleNext(now: number): void {
    if (this.#scheduledAt === now) return;
    const at = Math.max(now, Math.floor(this.#nextEnd));
    if (at >= this.#scheduledAt) return;
    this.#scheduledAt = at;
    this.#schedule(at);
  }
}
