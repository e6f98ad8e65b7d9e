/**
 * Decides when a job may be retried on a worker where it has failed, although untried workers exist.
 *
 * The untried workers may be busy for hours, so the job can't wait for them indefinitely. But a broken worker always
 * has a free slot, and would use up the attempts of a whole backlog. So each such retry is the probe of a half-open
 * circuit breaker: the next retry is allowed at once after a success, and with exponential backoff after a failure.
 */
import { backoffMs } from "../../../../protocol/core/timing/backoff.ts";

/**
 * How long a retry waits for an untried worker. This covers many round trips, so an untried worker with a free slot
 * always gets the job.
 */
const preferenceMs = 1_000;
/**
 * If the last attempt fails, the job has failed for good. So that attempt goes to a worker where the job has already
 * failed only if the untried workers have taken no job for this long.
 */
const lastPreferenceMs = 30_000;
/**
 * Caps the backoff between probes. As long as jobs take less time than this, a broken worker wastes at most about one
 * attempt for each job that a healthy worker finishes.
 */
const probeIntervalMaxMs = 600_000;

/**
 * The circuit breaker for one worker of one queue. It is closed until a retry probes the worker, and closes again at
 * any success. In between, each failed probe doubles the wait for the next.
 */
export class RetryBreaker {
  #failedProbes = 0;
  #probedAt: number | undefined;
  #isProbing = false;

  /** Whether a probe has failed since the worker's last success. */
  get isFailing(): boolean {
    return this.#failedProbes > 0;
  }

  /** The time from which the worker may get a retry that has been waiting for other workers since `since`. */
  admitsAt(since: number, isLastAttempt: boolean): number {
    const dueAt = since + (isLastAttempt ? lastPreferenceMs : preferenceMs);
    if (this.#probedAt === undefined) return dueAt;
    return Math.max(dueAt, this.#probedAt + backoffMs(this.#failedProbes, preferenceMs, probeIntervalMaxMs));
  }

  /** The worker is being sent a job that has already failed there. */
  probed(now: number): void {
    this.#probedAt = now;
    this.#isProbing = true;
  }

  /** Closes the breaker, because a job has succeeded on the worker. */
  succeeded(): void {
    this.#failedProbes = 0;
    this.#probedAt = undefined;
    this.#isProbing = false;
  }

  /** Records an error of the worker's handler. Only a failed probe increases the backoff. */
  failed(): void {
    if (this.#isProbing) this.#failedProbes++;
    this.#isProbing = false;
  }
}
