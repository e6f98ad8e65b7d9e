/**
 * Lets a job that may crash this process run alone. A crash ends the jobs of all topics, so all workers of a peer share
 * this state.
 */
import type { Schedule } from "../scheduling/schedule.js";
import type { LiveQuestion } from "../calls/inbound-call.js";

/** The longest time for which slots stay empty before an isolated job, and beside it. Other jobs may run for hours. */
const isolationMaxMs = 10_000;

/** Makes one worker hand out its free slots again. It also stands for that worker. */
type Wake = () => void;

/** The isolation at one peer. None of its methods is for code that the core has called. */
export class Isolation {
  readonly #schedule: Schedule;
  /** Slots of all workers that a job or a credit has. */
  #occupied = 0;
  /** The worker whose isolated job waits until no slot is occupied. */
  #next: { readonly wake: Wake; readonly since: number } | undefined;
  /** From the credit for an isolated job until the reply to that job has arrived, or the credit comes back unused. */
  #current: { readonly dispatcher: string; since: number; job: LiveQuestion | undefined } | undefined;
  readonly #waiting = new Set<Wake>();
  #stopTimer: (() => void) | undefined;

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /** Counts slots that become occupied, or free if negative. */
  occupy(slots: number): void {
    this.#occupied += slots;
    if (this.#occupied === 0) this.#next?.wake();
  }

  /** Whether a worker must give no credit now. If so, it is woken later. */
  holdsBack(wake: Wake): boolean {
    const since = (this.#current ?? this.#next)?.since;
    return since !== undefined && this.#waits(wake, since);
  }

  /** Whether an isolated job has the peer. If so, the worker is woken after it. */
  isTaken(wake: Wake): boolean {
    if (this.#current !== undefined) this.#waiting.add(wake);
    return this.#current !== undefined;
  }

  /**
   * Reserves the peer for a job of this dispatcher. If that fails, slots stay empty until {@link withdraw}.
   *
   * @param since - when slots began to stay empty for this job
   */
  reserve(dispatcher: string, since: number, wake: Wake): boolean {
    if (this.#occupied > 0 && this.#waits(wake, since)) this.#next = { wake, since };
    else this.#current = { dispatcher, since: this.#schedule.now, job: undefined };
    return this.#current !== undefined;
  }

  /** Slots no longer stay empty for this worker, unless it reserves again before the others wake. */
  withdraw(wake: Wake): void {
    if (this.#next?.wake !== wake) return;
    this.#next = undefined;
    this.#waiting.delete(wake);
    this.#wakeAll();
  }

  /** Whether a job may come in. A credit that a paused dispatcher uses late must not break an isolation. */
  admits({ credit, process }: LiveQuestion): boolean {
    const current = this.#current;
    if (credit === "isolated") return current?.dispatcher === process && current.job === undefined;
    return current === undefined || this.#schedule.now >= current.since + isolationMaxMs;
  }

  /** The job has come for which the peer is reserved. */
  begin(job: LiveQuestion): void {
    this.#current = { dispatcher: job.process, since: this.#schedule.now, job };
  }

  /** The reply to a job has arrived, or (undefined) the isolated credit is settled. */
  end(job: LiveQuestion | undefined): void {
    if (this.#current === undefined || this.#current.job !== job) return;
    this.#current = undefined;
    this.#wakeAll();
  }

  #waits(wake: Wake, since: number): boolean {
    const leftMs = since + isolationMaxMs - this.#schedule.now;
    if (leftMs <= 0) return false;
    this.#waiting.add(wake);
    this.#stopTimer?.();
    this.#stopTimer = this.#schedule.after(leftMs, () => this.#wakeAll());
    return true;
  }

  #wakeAll(): void {
    this.#stopTimer?.();
    for (const wake of this.#waiting) wake();
    this.#waiting.clear();
  }
}
