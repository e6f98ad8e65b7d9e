/**
 * Lets a job that may crash this process run alone. A crash ends the jobs of all topics, so all workers of a peer share
 * this state.
 */

import type { Schedule } from "../../scheduling/schedule.ts";
import type { InboundCall } from "../inbound-call.ts";

/**
 * How long new jobs are held back before an isolated job, and again while it runs. Jobs may run for hours, so without
 * this timeout one of them could block all others.
 */
const isolationMaxMs = 10_000;

/** Makes one worker grant its free slots again. The function also serves as that worker's identity. */
type Wake = () => void;

/**
 * A peer is unreserved, emptying its slots for an isolated job (`#next`), reserved by a credit (`#current`), or running
 * that job (`#current.job`). It runs at most one isolated job at a time. No method may be called during a core input.
 *
 * Specification: docs/internals/protocol/calls.md, "Isolation".
 */
export class Isolation {
  readonly #schedule: Schedule;
  /** Slots held by jobs or credits, across all workers. */
  #occupied = 0;
  /** The worker whose isolated job waits until no slot is occupied. */
  #next: { readonly wake: Wake; readonly since: number } | undefined;
  /**
   * The reservation. It lasts from the credit until the job's reply is acknowledged, or the credit is returned unused.
   */
  #current: { readonly dispatcher: string; since: number; job: InboundCall | undefined } | undefined;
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

  /** Whether an isolated job currently keeps a worker from granting credits. If so, the worker is woken later. */
  holdsBack(wake: Wake): boolean {
    const since = (this.#current ?? this.#next)?.since;
    return since !== undefined && this.#waits(wake, since);
  }

  /** Whether the peer is reserved for an isolated job. If so, the worker is woken when that ends. */
  isTaken(wake: Wake): boolean {
    if (this.#current !== undefined) this.#waiting.add(wake);
    return this.#current !== undefined;
  }

  /**
   * Reserves the peer for this dispatcher's isolated job. Returns false if it must first wait for other jobs to finish.
   * No new credits are then granted, until {@link withdraw} or a timeout.
   *
   * @param since - when the peer began to hold back other jobs for this one
   */
  reserve(dispatcher: string, since: number, wake: Wake): boolean {
    if (this.#occupied > 0 && this.#waits(wake, since)) this.#next = { wake, since };
    else this.#current = { dispatcher, since: this.#schedule.now, job: undefined };
    return this.#current !== undefined;
  }

  /** Cancels this worker's pending reservation, and wakes the workers that it has kept from granting credits. */
  withdraw(wake: Wake): void {
    if (this.#next?.wake !== wake) return;
    this.#next = undefined;
    this.#waiting.delete(wake);
    this.#wakeAll();
  }

  /** Whether to accept a job. A paused dispatcher may use an old credit while another job must be running alone. */
  admits({ credit, process }: InboundCall): boolean {
    const current = this.#current;
    if (credit === "isolated") return current?.dispatcher === process && current.job === undefined;
    return current === undefined || this.#schedule.now >= current.since + isolationMaxMs;
  }

  /** The isolated job for which the peer is reserved has arrived. */
  begin(job: InboundCall): void {
    this.#current = { dispatcher: job.process, since: this.#schedule.now, job };
  }

  /**
   * Ends the reservation when this job's reply is acknowledged. With `undefined`, ends it only if no job has arrived.
   */
  end(job: InboundCall | undefined): void {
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
