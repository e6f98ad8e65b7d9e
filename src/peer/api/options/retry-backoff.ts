/** The `backoff` option of `dispatch` and of queues. */
import type { Random } from "../../../protocol/core/random.ts";
import { backoffMs } from "../../../protocol/core/timing/backoff.ts";
import { HearsayError } from "../errors.ts";
import { checkNames } from "./option-names.ts";

/** Exponential backoff between the attempts of a job. Jitter shortens each delay by up to a quarter. */
export interface BackoffOptions {
  /**
   * The delay before the first retry, in milliseconds. It doubles with each further retry. Default: 100 for `dispatch`,
   * and 1,000 in a queue.
   */
  readonly initialMs?: number | undefined;
  /**
   * The longest delay, in milliseconds. Set it to `initialMs` for a delay that does not grow. Default: 5,000 for
   * `dispatch`, and 60,000 in a queue.
   */
  readonly maxMs?: number | undefined;
}

/** {@link BackoffOptions}, validated and complete. */
export interface Backoff {
  readonly initialMs: number;
  readonly maxMs: number;
}

const jitterSteps = 2 ** 20;

/** Fills in the defaults, adjusted so that they never conflict with a given value. @throws HearsayError `bad-option` */
export function checkedBackoff(options: BackoffOptions | undefined, defaults: Backoff): Backoff {
  if (options === undefined) return defaults;
  if (typeof options !== "object" || options === null) {
    throw new HearsayError("bad-option", `backoff must be { initialMs, maxMs }, not ${String(options)}`);
  }
  checkNames(options, { initialMs: true, maxMs: true });
  for (const name of ["initialMs", "maxMs"] as const) {
    const value = options[name];
    if (value === undefined || (Number.isFinite(value) && value >= 0)) continue;
    const given = typeof value === "number" ? value : typeof value;
    throw new HearsayError("bad-option", `backoff.${name} must be a finite number of 0 or more, not ${given}`);
  }
  const maxMs = options.maxMs ?? Math.max(defaults.maxMs, options.initialMs ?? 0);
  const initialMs = options.initialMs ?? Math.min(defaults.initialMs, maxMs);
  if (initialMs <= maxMs) return { initialMs, maxMs };
  throw new HearsayError("bad-option", `backoff.initialMs (${initialMs}) must not exceed backoff.maxMs (${maxMs})`);
}

/** The delay in whole milliseconds after a job has failed `failures` times, counted from 1. */
export function retryDelayMs({ initialMs, maxMs }: Backoff, failures: number, random: Random): number {
  // After 1,024 failures the factor is Infinity, and 0 times that is NaN.
  if (initialMs === 0) return 0;
  // Jitter only shortens the delay. That way, retries still spread out once the delay has reached `maxMs`, and never
  // exceed it.
  const share = 1 - random.below(jitterSteps) / jitterSteps / 4;
  return Math.ceil(share * backoffMs(failures - 1, initialMs, maxMs));
}
